use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use raftsman_env::net::{DetachedSocket, TcpStream};
use raftsman_env::runtime::Handle;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

use super::open_sockets::{OpenSockets, Registration};

/// A TCP socket for use below TLS. It buffers reads, and limits the size of a client's TLS handshake.
pub(super) struct Socket {
    // The socket's entry in [`OpenSockets`]. Declared before `tcp`, so that it is removed before the socket closes.
    registration: Option<Registration>,
    pub(super) tcp: TcpStream,
    /// The size of each read from the socket. rustls asks for only 4 KiB at a time, and with such small reads the
    /// system calls would cost more than the decryption.
    pub(super) read_bytes: usize,
    /// Bytes received from the socket that rustls has not read yet. The buffer is freed when it is empty.
    read_ahead: BytesMut,
    /// How many more bytes the client may send before its TLS handshake is rejected as too large. `None` outside a
    /// server-side handshake.
    pub(super) allowance: Option<usize>,
}

impl Socket {
    pub(super) fn new(tcp: TcpStream) -> Socket {
        Socket { registration: None, tcp, read_bytes: 0, read_ahead: BytesMut::new(), allowance: None }
    }

    /// Creates a socket that is listed in `open` until it closes.
    pub(super) fn listed(tcp: TcpStream, open: &Arc<OpenSockets>) -> Socket {
        let registration = Some(open.register(tcp.descriptor()));
        Socket { registration, ..Socket::new(tcp) }
    }

    pub(super) fn into_tcp(self) -> TcpStream {
        self.tcp
    }

    pub(super) fn move_to(&mut self, runtime: &Handle) -> io::Result<()> {
        self.registration = None;
        let Some(real) = self.tcp.real() else { return Ok(()) };
        let twin = real.as_fd().try_clone_to_owned()?;
        let _entered = runtime.enter();
        self.tcp = DetachedSocket::Real(twin.into()).attach()?;
        Ok(())
    }

    fn poll_read_directly(&mut self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.allowance == Some(0) {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::PermissionDenied, "its TLS handshake is too long")));
        }
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.tcp).poll_read(cx, buf))?;
        self.allowance = self.allowance.map(|left| left.saturating_sub(buf.filled().len() - before));
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.read_ahead.is_empty() {
            if self.read_bytes <= buf.remaining() {
                return self.poll_read_directly(cx, buf);
            }
            ready!(self.tcp.poll_read_ready(cx))?;
            let mut received = BytesMut::with_capacity(self.read_bytes);
            ready!(pin!(self.tcp.read_buf(&mut received)).poll(cx))?;
            self.read_ahead = received;
        }
        let length = self.read_ahead.len().min(buf.remaining());
        buf.put_slice(&self.read_ahead[..length]);
        self.read_ahead.advance(length);
        if self.read_ahead.is_empty() {
            self.read_ahead = BytesMut::new();
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}
