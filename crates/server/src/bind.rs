//! Binds the listening sockets. This comes first at startup, so that a port in use is reported
//! immediately.

use std::io;

use raftsman_config::Endpoint;
use raftsman_net::listener::ListeningSocket;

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

pub fn bind(listener: &Endpoint) -> Result<ListeningSocket, BindError> {
    ListeningSocket::bind(&listener.host, listener.port).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => BindError::InUse { listener: listener.clone(), port: listener.port },
        _ => BindError::Refused { listener: listener.clone(), error },
    })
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
        let has_ipv6 = std::net::TcpListener::bind("[::1]:0").is_ok();
        for wildcard in ["A://:0", "A://0.0.0.0:0"] {
            let bound = bind(&endpoint(wildcard)).unwrap();
            let port = bound.local_addr().unwrap().port();
            std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
            assert_eq!(std::net::TcpStream::connect(("::1", port)).is_ok(), has_ipv6, "{wildcard}");
        }
    }
}
