use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs};
use std::sync::Arc;

use raftsman_env::net::BoundSocket;
use raftsman_tls::ServerTls;
use socket2::{Domain, Protocol, Socket, Type};

/// The length of the accept queue. With Kafka's default of 50, connections are dropped when thousands of clients
/// reconnect at the same time.
const BACKLOG: i32 = 1024;

/// A bound, listening TCP socket. Clients wait in the accept queue until an [`Acceptor`](super::Acceptor) serves it.
#[derive(Debug)]
pub struct ListeningSocket {
    pub(super) socket: BoundSocket,
    pub(super) https: Option<Arc<ServerTls>>,
}

impl ListeningSocket {
    /// Listens on a host given by name or address. As in Java, an empty host and `0.0.0.0` mean all IPv6 and IPv4
    /// addresses. IPv6 is included because many clients resolve localhost to ::1.
    ///
    /// # Errors
    /// The port is in use, or the host is not this machine.
    pub fn bind(host: &str, port: u16) -> io::Result<ListeningSocket> {
        if matches!(host, "" | "0.0.0.0") {
            // Fall back to IPv4 if the machine has no IPv6, or another listener uses this port on an IPv6 address.
            return ListeningSocket::bind_address((Ipv6Addr::UNSPECIFIED, port).into())
                .or_else(|_| ListeningSocket::bind_address((Ipv4Addr::UNSPECIFIED, port).into()));
        }
        let mut last = io::Error::new(io::ErrorKind::NotFound, "the host does not resolve");
        for address in (host, port).to_socket_addrs()? {
            match ListeningSocket::bind_address(address) {
                Ok(bound) => return Ok(bound),
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => return Err(error),
                // Try the host's next address. A machine without IPv6 can still bind the host's IPv4 address.
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// Listens on an address, with an [inherited](super::inherit_sockets) socket if there is one.
    ///
    /// # Errors
    /// The port is in use, or the address is not one of this machine.
    pub fn bind_address(address: SocketAddr) -> io::Result<ListeningSocket> {
        Ok(ListeningSocket { socket: BoundSocket::new(address, ListeningSocket::listen)?, https: None })
    }

    fn listen(address: SocketAddr) -> io::Result<TcpListener> {
        if let Some(socket) = super::inherited::take(address) {
            return Ok(socket);
        }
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

    /// Enables HTTPS on this socket if `https` is set. Only [`serve_http`](super::serve_http) uses this setting. Kafka
    /// and gRPC listeners configure TLS with a [`ListenerSecurity`](crate::ListenerSecurity).
    pub fn with_tls(self, https: Option<Arc<ServerTls>>) -> ListeningSocket {
        ListeningSocket { https, ..self }
    }

    /// Duplicates the socket's handle. The port stays open until both handles are dropped.
    ///
    /// # Errors
    /// The process has no file descriptor left.
    pub fn try_clone(&self) -> io::Result<ListeningSocket> {
        Ok(ListeningSocket { socket: self.socket.try_clone()?, https: self.https.clone() })
    }

    pub fn has_tls(&self) -> bool {
        self.https.is_some()
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}

impl From<TcpListener> for ListeningSocket {
    fn from(socket: TcpListener) -> ListeningSocket {
        ListeningSocket { socket: BoundSocket::Real(socket), https: None }
    }
}
