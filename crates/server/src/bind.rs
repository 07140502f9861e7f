//! Binds the listening sockets. This comes first at a start, so that a port in use is reported at
//! once.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs};

use socket2::{Domain, Protocol, Socket, Type};

use crate::config::Endpoint;

/// Connections that may wait to be accepted. Kafka's default of 50 is too small: some are dropped
/// when thousands of clients reconnect at the same time.
const BACKLOG: i32 = 1024;

/// Why a listener cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    #[error(
        "port {port} of listener {listener} is in use: stop the process that uses it, or change the port in listeners"
    )]
    InUse { listener: Endpoint, port: u16 },
    /// Usually because the host is not a name or address of this machine.
    #[error(
        "listener {listener} cannot be opened: {error}; its host must be a name or address of this machine, or empty for all"
    )]
    Refused { listener: Endpoint, error: io::Error },
}

pub fn bind(listener: &Endpoint) -> Result<TcpListener, BindError> {
    listen(&listener.host, listener.port).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => BindError::InUse { listener: listener.clone(), port: listener.port },
        _ => BindError::Refused { listener: listener.clone(), error },
    })
}

pub(crate) fn listen(host: &str, port: u16) -> io::Result<TcpListener> {
    // Both mean all IPv6 and IPv4 addresses, as in Java. Many clients find ::1 for localhost.
    if matches!(host, "" | "0.0.0.0") {
        // The machine may have no IPv6, or another listener may have this port of an IPv6 address.
        return open((Ipv6Addr::UNSPECIFIED, port).into()).or_else(|_| open((Ipv4Addr::UNSPECIFIED, port).into()));
    }
    let mut last = io::Error::new(io::ErrorKind::NotFound, "the host does not resolve");
    for address in (host, port).to_socket_addrs()? {
        match open(address) {
            Ok(bound) => return Ok(bound),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => return Err(error),
            // Try the next address: a machine without IPv6 can still bind the IPv4 one.
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn open(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // Lets a restarted node bind its port while old connections are still in TIME_WAIT.
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(!address.ip().is_unspecified())?;
    }
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(text: &str) -> Endpoint {
        Endpoint::parse(text).unwrap()
    }

    #[test]
    fn the_error_for_a_port_in_use_names_the_port() {
        let first = bind(&endpoint("PLAINTEXT://127.0.0.1:0")).unwrap();
        let port = first.local_addr().unwrap().port();
        for host in ["127.0.0.1", ""] {
            let error = bind(&endpoint(&format!("PLAINTEXT://{host}:{port}"))).unwrap_err().to_string();
            assert!(error.contains(&format!("port {port}")) && error.contains("in use"), "{error}");
        }
    }

    #[test]
    fn a_host_of_another_machine_is_refused() {
        let error = bind(&endpoint("PLAINTEXT://192.0.2.1:0")).unwrap_err();
        assert!(matches!(error, BindError::Refused { .. }), "{error}");
    }

    #[test]
    fn a_wildcard_takes_ipv4_and_ipv6() {
        let has_ipv6 = TcpListener::bind("[::1]:0").is_ok();
        for wildcard in ["A://:0", "A://0.0.0.0:0"] {
            let bound = bind(&endpoint(wildcard)).unwrap();
            let port = bound.local_addr().unwrap().port();
            std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
            assert_eq!(std::net::TcpStream::connect(("::1", port)).is_ok(), has_ipv6, "{wildcard}");
        }
    }
}
