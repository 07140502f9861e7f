use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use socket2::{Domain, SockRef, Socket, Type};

use super::socket::ListeningSocket;

/// A loopback port that stays allocated while no process listens on it.
///
/// An idle TCP connection keeps the port allocated, and new clients get "connection refused". The two alternatives
/// would make clients hang: a listening socket queues them, and macOS ignores connects to a socket that is bound but
/// not listening.
#[derive(Debug)]
pub struct ReservedPort {
    address: SocketAddr,
    accepted: TcpStream,
    _peer: TcpStream,
}

impl ReservedPort {
    /// Reserves a port of 127.0.0.1. With port 0, the system chooses a free port.
    ///
    /// # Errors
    /// The port is in use, or the process has no file descriptor left.
    pub fn new(port: u16) -> io::Result<ReservedPort> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        // Set SO_REUSEADDR only for an explicit port. With port 0, it would let macOS choose a port that is already
        // reserved.
        socket.set_reuse_address(port != 0)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into())?;
        socket.listen(128)?;
        let listener = std::net::TcpListener::from(socket);
        let address = listener.local_addr()?;
        let peer = TcpStream::connect(address)?;
        loop {
            // Accept until the connection from `peer` arrives. Clients of the port's previous owner may connect first.
            let (accepted, from) = listener.accept()?;
            // Set SO_LINGER to zero, so that closing sends a reset. A connection in TIME_WAIT would block the port.
            let has_no_linger = SockRef::from(&accepted).set_linger(Some(Duration::ZERO));
            if from == peer.local_addr()? {
                return has_no_linger.map(|()| ReservedPort { address, accepted, _peer: peer });
            }
        }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Opens a listening socket on the port. The port stays reserved after that socket is closed.
    ///
    /// # Errors
    /// Another socket listens on the port.
    pub fn listen(&self) -> io::Result<ListeningSocket> {
        // The idle connection `accepted` keeps the port reserved. On Linux, another socket can bind the port only while
        // that connection has SO_REUSEADDR set, so set the option just for the bind.
        SockRef::from(&self.accepted).set_reuse_address(true)?;
        let socket = ListeningSocket::bind_address(self.address);
        SockRef::from(&self.accepted).set_reuse_address(false)?;
        socket
    }
}
