//! TCP sockets, for the crate `net`. A simulated socket has no options, and is not registered with a runtime.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::net::{Shutdown, SocketAddr};
use std::os::fd::{AsRawFd, RawFd};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};

use crate::simulation::{self, Sockets};

fn sockets() -> &'static dyn Sockets {
    simulation::running().sockets()
}

/// Closes a simulated socket when it is dropped.
#[derive(Debug)]
pub struct SimulatedSocket(RawFd);

impl Drop for SimulatedSocket {
    fn drop(&mut self) {
        if let Some(simulation) = simulation::current() {
            simulation.sockets().close(self.0);
        }
    }
}

/// A listening socket that is not registered with a runtime.
#[derive(Debug)]
pub enum BoundSocket {
    Real(std::net::TcpListener),
    Simulated(Arc<SimulatedSocket>),
}

impl BoundSocket {
    /// Listens on `address`. Outside a simulation, the function `bind` creates the socket.
    ///
    /// # Errors
    /// The port is in use, or the address is not one of this machine.
    pub fn new(address: SocketAddr, bind: fn(SocketAddr) -> io::Result<std::net::TcpListener>) -> io::Result<Self> {
        match simulation::current() {
            None => bind(address).map(BoundSocket::Real),
            Some(_) => Ok(BoundSocket::Simulated(Arc::new(SimulatedSocket(sockets().listen(address)?)))),
        }
    }

    pub fn try_clone(&self) -> io::Result<BoundSocket> {
        match self {
            BoundSocket::Real(real) => real.try_clone().map(BoundSocket::Real),
            BoundSocket::Simulated(socket) => Ok(BoundSocket::Simulated(socket.clone())),
        }
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            BoundSocket::Real(real) => real.local_addr(),
            BoundSocket::Simulated(socket) => Ok(sockets().local_address(socket.0)),
        }
    }

    /// Registers the socket with the current runtime.
    pub fn attach(self) -> io::Result<TcpListener> {
        match self {
            BoundSocket::Real(real) => {
                real.set_nonblocking(true)?;
                tokio::net::TcpListener::from_std(real).map(TcpListener::Real)
            }
            BoundSocket::Simulated(socket) => Ok(TcpListener::Simulated(socket)),
        }
    }
}

#[derive(Debug)]
pub enum TcpListener {
    Real(tokio::net::TcpListener),
    Simulated(Arc<SimulatedSocket>),
}

impl TcpListener {
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        match self {
            TcpListener::Real(real) => real.accept().await.map(|(stream, peer)| (TcpStream::Real(stream), peer)),
            TcpListener::Simulated(listener) => {
                let socket = SimulatedSocket(poll_fn(|cx| sockets().poll_accept(listener.0, cx)).await);
                let peer = sockets().peer_address(socket.0)?;
                Ok((TcpStream::Simulated(socket), peer))
            }
        }
    }
}

#[derive(Debug)]
pub enum TcpStream {
    Real(tokio::net::TcpStream),
    Simulated(SimulatedSocket),
}

/// A connection that is not registered with a runtime, so that it can move to another one.
#[derive(Debug)]
pub enum DetachedSocket {
    Real(std::net::TcpStream),
    Simulated(SimulatedSocket),
}

impl DetachedSocket {
    /// Registers the socket with the current runtime.
    pub fn attach(self) -> io::Result<TcpStream> {
        match self {
            DetachedSocket::Real(real) => tokio::net::TcpStream::from_std(real).map(TcpStream::Real),
            DetachedSocket::Simulated(socket) => Ok(TcpStream::Simulated(socket)),
        }
    }
}

impl TcpStream {
    /// Connects to the first address that accepts the connection.
    pub async fn connect(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
        if simulation::current().is_none() {
            return tokio::net::TcpStream::connect(addresses).await.map(TcpStream::Real);
        }
        let mut last = io::ErrorKind::InvalidInput.into();
        for address in addresses {
            let socket = SimulatedSocket(sockets().connect(*address));
            match poll_fn(|cx| sockets().poll_connected(socket.0, cx)).await {
                Ok(()) => return Ok(TcpStream::Simulated(socket)),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// The operating system's socket, for its options and for zero-copy sends.
    #[inline]
    pub fn real(&self) -> Option<&tokio::net::TcpStream> {
        match self {
            TcpStream::Real(real) => Some(real),
            TcpStream::Simulated(_) => None,
        }
    }

    /// The descriptor of a simulated socket is valid only for [`Sockets`].
    pub fn descriptor(&self) -> RawFd {
        match self {
            TcpStream::Real(real) => real.as_raw_fd(),
            TcpStream::Simulated(socket) => socket.0,
        }
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.real().map_or_else(|| Ok(sockets().local_address(self.descriptor())), |real| real.local_addr())
    }

    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.real().map_or_else(|| sockets().peer_address(self.descriptor()), |real| real.peer_addr())
    }

    pub async fn peek(&self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(real) = self.real() {
            return real.peek(buffer).await;
        }
        let mut buffer = ReadBuf::new(buffer);
        poll_fn(|cx| sockets().poll_peek(self.descriptor(), cx, &mut buffer)).await?;
        Ok(buffer.filled().len())
    }

    pub fn poll_read_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            TcpStream::Real(real) => real.poll_read_ready(cx),
            TcpStream::Simulated(socket) => sockets().poll_peek(socket.0, cx, &mut ReadBuf::new(&mut [0])),
        }
    }

    /// Whether the peer has closed its side of the connection. There may still be unread bytes.
    pub fn has_peer_closed(&self) -> bool {
        let Some(real) = self.real() else { return sockets().has_peer_closed(self.descriptor()) };
        let ready = pin!(real.ready(Interest::READABLE)).poll(&mut Context::from_waker(Waker::noop()));
        matches!(ready, Poll::Ready(Ok(ready)) if ready.is_read_closed())
    }

    pub fn detach(self) -> io::Result<DetachedSocket> {
        match self {
            TcpStream::Real(real) => real.into_std().map(DetachedSocket::Real),
            TcpStream::Simulated(socket) => Ok(DetachedSocket::Simulated(socket)),
        }
    }

    /// Writes a few bytes to a new connection without waiting, and closes it.
    pub fn close_with(self, bytes: &[u8]) -> io::Result<()> {
        match self.detach()? {
            DetachedSocket::Real(mut real) => io::Write::write_all(&mut real, bytes),
            DetachedSocket::Simulated(socket) => {
                match sockets().poll_write(socket.0, &mut Context::from_waker(Waker::noop()), &[IoSlice::new(bytes)]) {
                    Poll::Ready(written) => written.map(drop),
                    Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
                }
            }
        }
    }
}

impl AsyncRead for TcpStream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            TcpStream::Real(real) => Pin::new(real).poll_read(cx, buffer),
            TcpStream::Simulated(socket) => sockets().poll_read(socket.0, cx, buffer),
        }
    }
}

impl AsyncWrite for TcpStream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            TcpStream::Real(real) => Pin::new(real).poll_write(cx, bytes),
            TcpStream::Simulated(socket) => sockets().poll_write(socket.0, cx, &[IoSlice::new(bytes)]),
        }
    }

    #[inline]
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            TcpStream::Real(real) => Pin::new(real).poll_write_vectored(cx, bytes),
            TcpStream::Simulated(socket) => sockets().poll_write(socket.0, cx, bytes),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            TcpStream::Real(real) => Pin::new(real).poll_shutdown(cx),
            TcpStream::Simulated(socket) => {
                sockets().shutdown(socket.0, Shutdown::Write);
                Poll::Ready(Ok(()))
            }
        }
    }
}
