//! A connection's bytes, with or without TLS.

mod encrypted;
mod open_sockets;
mod socket;

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, Bytes};
use raftsman_env::net::{DetachedSocket, TcpStream};
use raftsman_env::runtime::Handle;
use raftsman_env::time::Instant;
use raftsman_tls::{ClientTls, ServerTls};
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};

use self::encrypted::Encrypted;
pub(crate) use self::encrypted::{TLS_ALERT, TLS_HANDSHAKE};
pub(crate) use self::open_sockets::OpenSockets;
use self::socket::Socket;
use crate::provisional::ProvisionalAuth;

const LIMITED_UNSENT_BYTES: u32 = 64 << 10;

/// An incoming or outgoing connection, with or without TLS. All socket reads and writes go through this type. With TLS,
/// written bytes may stay in a buffer until the stream is flushed.
pub struct Stream {
    /// Bytes that were pushed back for the next read, such as an HTTP/2 preface that the Kafka frame reader consumed.
    unread: Bytes,
    transport: Transport,
    /// When an outgoing connection has to re-authenticate.
    pub(crate) renew_session_at: Option<Instant>,
    /// Set if the peer was authenticated during this controller's startup, against credentials from disk that may be
    /// stale. Reads fail if those credentials turn out to be stale.
    pub(crate) provisional: Option<ProvisionalAuth>,
}

enum Transport {
    Plain(Socket),
    Tls(Box<Encrypted>),
}

/// A [`Stream`] that is not registered with any Tokio runtime, so that it can be moved to another thread's runtime.
pub(crate) struct DetachedStream(DetachedSocket);

type Halves = (Box<dyn AsyncRead + Send + Unpin>, Box<dyn AsyncWrite + Send + Unpin>);

impl Stream {
    /// Wraps a TCP socket and turns off Nagle's algorithm, so that small messages are sent immediately.
    pub(crate) fn new(socket: TcpStream) -> io::Result<Stream> {
        socket.real().map(|real| real.set_nodelay(true)).transpose()?;
        Ok(Stream::over(Transport::Plain(Socket::new(socket))))
    }

    fn over(transport: Transport) -> Stream {
        Stream { unread: Bytes::new(), transport, renew_session_at: None, provisional: None }
    }

    /// Performs the server's side of a TLS handshake on a stream from which nothing was read.
    ///
    /// # Errors
    /// [`io::ErrorKind::PermissionDenied`] if the client is rejected or does not use TLS.
    pub(crate) async fn accept_tls(self, tls: &ServerTls) -> io::Result<Stream> {
        Ok(Stream::over(Transport::Tls(Encrypted::accept(self.into_socket()?, tls).await?)))
    }

    /// Performs the client's side of a TLS handshake with `host`.
    ///
    /// # Errors
    /// [`io::ErrorKind::PermissionDenied`] if either side rejects the handshake. With TLS 1.3, a rejected client
    /// certificate is reported only by the first read.
    pub(crate) async fn connect_tls(self, tls: &ClientTls, host: &str) -> io::Result<Stream> {
        Ok(Stream::over(Transport::Tls(Encrypted::connect(self.into_socket()?, tls, host).await?)))
    }

    /// Returns the user name from the client's certificate, or `None` if the client presented no certificate.
    ///
    /// # Errors
    /// No rule of `ssl.principal.mapping.rules` matches the subject.
    pub(crate) fn certified_user(&self, tls: &ServerTls) -> io::Result<Option<String>> {
        match &self.transport {
            Transport::Plain(_) => Ok(None),
            Transport::Tls(encrypted) => encrypted.certified_user(tls),
        }
    }

    /// Pushes bytes back into the stream, so that the next reads return them first.
    pub(crate) fn put_back(&mut self, bytes: Bytes) {
        self.unread = bytes;
    }

    /// Peeks at the raw bytes in the socket, without decrypting or consuming them.
    pub(crate) async fn peek(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.socket().tcp.peek(buffer).await
    }

    /// Whether the peer has neither sent anything nor closed the connection. If this returns false, do not use the
    /// stream again, because the check may have consumed a byte.
    pub(crate) fn is_quiet(&mut self) -> bool {
        Pin::new(self).poll_read(&mut Context::from_waker(Waker::noop()), &mut ReadBuf::new(&mut [0])).is_pending()
    }

    /// The underlying socket, for its options and state. A simulated connection has none.
    pub(crate) fn tcp(&mut self) -> Option<&tokio::net::TcpStream> {
        self.socket().tcp.real()
    }

    /// Whether the peer has closed its side of the connection. There may still be unread bytes.
    pub(crate) fn has_peer_closed(&mut self) -> bool {
        self.socket().tcp.has_peer_closed()
    }

    /// Sets whether the send buffer accepts only [`LIMITED_UNSENT_BYTES`] beyond what is in flight.
    pub(crate) fn limit_unsent_bytes(&mut self, is_limited: bool) {
        let bytes = if is_limited { LIMITED_UNSENT_BYTES } else { 0 };
        if let Some(Err(error)) = self.tcp().map(|tcp| crate::platform::limit_unsent_bytes(tcp, bytes)) {
            tracing::debug!("a send buffer cannot be limited: {error}");
        }
    }

    /// Calls `write` with the socket's file descriptor once the socket is writable, for zero-copy sends. Fails on a
    /// stream with TLS.
    pub(crate) fn poll_write_with(
        &mut self,
        cx: &mut Context<'_>,
        write: impl Fn(BorrowedFd<'_>) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        let Transport::Plain(Socket { tcp: TcpStream::Real(tcp), .. }) = &self.transport else {
            return Poll::Ready(Err(io::Error::other("a zero-copy response cannot be sent with TLS")));
        };
        loop {
            ready!(tcp.poll_write_ready(cx))?;
            match tcp.try_io(Interest::WRITABLE, || write(tcp.as_fd())) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                written => return Poll::Ready(written),
            }
        }
    }

    /// Splits an outgoing connection into a read half and a write half, so that two tasks can use it.
    pub(crate) fn into_split(self) -> Halves {
        match self.transport {
            Transport::Plain(socket) => match socket.into_tcp() {
                TcpStream::Real(real) => boxed_halves(real.into_split()),
                simulated => boxed_halves(tokio::io::split(simulated)),
            },
            Transport::Tls(encrypted) => boxed_halves(tokio::io::split(encrypted)),
        }
    }

    /// Deregisters the stream from its Tokio runtime. Nothing may have been read from the stream yet.
    pub(crate) fn detach(self) -> io::Result<DetachedStream> {
        self.into_socket()?.into_tcp().detach().map(DetachedStream)
    }

    /// Registers the socket with the I/O driver of `runtime` instead of its current runtime.
    pub(crate) fn move_to(&mut self, runtime: &Handle) -> io::Result<()> {
        self.socket().move_to(runtime)
    }

    fn socket(&mut self) -> &mut Socket {
        match &mut self.transport {
            Transport::Plain(socket) => socket,
            Transport::Tls(encrypted) => encrypted.socket(),
        }
    }

    fn writer(&mut self) -> Pin<&mut (dyn AsyncWrite + Unpin)> {
        match &mut self.transport {
            Transport::Plain(socket) => Pin::new(&mut socket.tcp),
            Transport::Tls(encrypted) => Pin::new(&mut **encrypted),
        }
    }

    fn into_socket(self) -> io::Result<Socket> {
        match self.transport {
            Transport::Plain(socket) => Ok(socket),
            Transport::Tls(_) => Err(io::Error::other("TLS has begun already")),
        }
    }
}

fn boxed_halves(halves: (impl AsyncRead + Send + Unpin + 'static, impl AsyncWrite + Send + Unpin + 'static)) -> Halves {
    (Box::new(halves.0), Box::new(halves.1))
}

impl DetachedStream {
    /// Registers the stream with the caller's runtime, and lists it in `open` until it closes.
    pub(crate) fn attach(self, open: &Arc<OpenSockets>) -> io::Result<Stream> {
        Ok(Stream::over(Transport::Plain(Socket::listed(self.0.attach()?, open))))
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.provisional.as_ref().is_some_and(|auth| auth.outcome() == Some(false)) {
            let why = "the credentials changed while this node was down: the peer has to authenticate again";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, why)));
        }
        if !self.unread.is_empty() {
            let length = self.unread.len().min(buf.remaining());
            buf.put_slice(&self.unread[..length]);
            self.unread.advance(length);
            return Poll::Ready(Ok(()));
        }
        match &mut self.transport {
            Transport::Plain(socket) => Pin::new(&mut socket.tcp).poll_read(cx, buf),
            Transport::Tls(encrypted) => Pin::new(encrypted).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.writer().poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.writer().poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writer().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writer().poll_shutdown(cx)
    }
}
