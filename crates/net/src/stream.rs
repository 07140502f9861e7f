use std::collections::HashSet;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// A connection, accepted or dialled. No other type reads from a socket or writes to one.
pub struct Stream {
    // Dropped before the socket is closed, so that the list never has a closed socket.
    _registration: Option<Registration>,
    /// Bytes that were read by one protocol and belong to the next.
    unread: Bytes,
    socket: TcpStream,
    /// On a dialled stream, when its login has to be repeated.
    pub(crate) renew_session_at: Option<tokio::time::Instant>,
}

/// A [`Stream`] that belongs to no runtime, on its way to another thread.
pub(crate) struct DetachedStream(std::net::TcpStream);

impl Stream {
    /// Turns off Nagle's algorithm, because small messages must not wait for more.
    pub(crate) fn new(socket: TcpStream) -> io::Result<Stream> {
        socket.set_nodelay(true)?;
        Ok(Stream { _registration: None, unread: Bytes::new(), socket, renew_session_at: None })
    }

    /// The next reads return these bytes first.
    pub(crate) fn put_back(&mut self, bytes: Bytes) {
        self.unread = bytes;
    }

    /// Reads bytes and leaves them in the socket.
    pub(crate) async fn peek(&self, buffer: &mut [u8]) -> io::Result<usize> {
        self.socket.peek(buffer).await
    }

    /// Whether the peer has neither sent anything nor closed the connection. If it has, a byte may
    /// be lost.
    pub(crate) fn is_quiet(&self) -> bool {
        self.socket.try_read(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// Splits a dialled stream, so that two tasks can use it.
    pub(crate) fn into_split(self) -> (impl AsyncRead + Send + Unpin, impl AsyncWrite + Send + Unpin) {
        self.socket.into_split()
    }

    /// Takes a stream from which nothing was read out of its runtime.
    pub(crate) fn detach(self) -> io::Result<DetachedStream> {
        self.socket.into_std().map(DetachedStream)
    }
}

impl DetachedStream {
    /// Adds the stream to the caller's runtime, and to `open` for as long as it is open.
    pub(crate) fn attach(self, open: &Arc<OpenSockets>) -> io::Result<Stream> {
        let socket = TcpStream::from_std(self.0)?;
        let descriptor = socket.as_raw_fd();
        open.sockets.lock().insert(descriptor);
        let registration = Registration { descriptor, open: Arc::clone(open) };
        Ok(Stream { _registration: Some(registration), unread: Bytes::new(), socket, renew_session_at: None })
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            return Pin::new(&mut self.socket).poll_read(cx, buf);
        }
        let length = self.unread.len().min(buf.remaining());
        buf.put_slice(&self.unread[..length]);
        self.unread.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

/// The open sockets of one network thread, so that other threads can close them.
#[derive(Default)]
pub(crate) struct OpenSockets {
    sockets: Mutex<HashSet<RawFd>>,
}

impl OpenSockets {
    /// Shuts down all connections. Clients notice it at once, even while the thread is blocked.
    pub(crate) fn hang_up(&self) -> usize {
        let sockets = self.sockets.lock();
        for descriptor in sockets.iter() {
            // SAFETY: a socket is open while it is in the list: it is taken out, under this lock,
            // before it is closed.
            #[expect(unsafe_code, reason = "the descriptor belongs to a thread that stands still")]
            let socket = unsafe { BorrowedFd::borrow_raw(*descriptor) };
            if let Err(error) = SockRef::from(&socket).shutdown(std::net::Shutdown::Both) {
                // The client has already disconnected.
                tracing::debug!("a connection had ended already: {error}");
            }
        }
        sockets.len()
    }
}

struct Registration {
    descriptor: RawFd,
    open: Arc<OpenSockets>,
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.open.sockets.lock().remove(&self.descriptor);
    }
}
