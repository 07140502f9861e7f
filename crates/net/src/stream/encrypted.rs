use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use raftsman_env::time::timeout;
use raftsman_tls::{ClientTls, ServerTls, Side, explain_io, is_certificate_error};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::socket::Socket;
use crate::certificate_failures::CertificateRejected;
use crate::log_rate::log_failed_dial;

/// The first two bytes of a TLS connection: the type of a handshake record, and the major version.
pub(crate) const TLS_HANDSHAKE: [u8; 2] = [22, 3];
/// The first two bytes of a TLS record that reports an error.
pub(crate) const TLS_ALERT: [u8; 2] = [21, 3];
/// The fatal TLS alert `unexpected_message`, sent to plaintext clients so that they can tell that the port uses TLS.
const UNEXPECTED_MESSAGE: [u8; 7] = [21, 3, 3, 0, 2, 2, 10];

/// The maximum size of a client's handshake, including its certificates.
const MAX_HANDSHAKE_BYTES: usize = 32 << 10;
/// The most encrypted bytes that are read in one system call.
const MAX_READ_BYTES: usize = 128 << 10;
/// The maximum number of encrypted bytes that are buffered for writing. This buffer is not charged to any memory
/// budget.
const MAX_UNSENT_BYTES: usize = 64 << 10;
/// How long a client has to read the TLS alert after a failed handshake, before the socket is closed.
const LINGER: Duration = Duration::from_secs(1);

/// A socket after its TLS handshake.
pub(super) struct Encrypted {
    tls: TlsStream<Socket>,
    /// An error deferred to the next read, because the last read had bytes to return first.
    failure: Option<io::Error>,
}

impl Encrypted {
    pub(super) async fn accept(mut socket: Socket, tls: &ServerTls) -> io::Result<Box<Encrypted>> {
        socket.allowance = Some(MAX_HANDSHAKE_BYTES);
        // Wait for the first byte before allocating TLS state, so that a silent client costs no memory.
        let mut first = [0];
        if socket.tcp.peek(&mut first).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        if first[0] != TLS_HANDSHAKE[0] {
            socket.write_all(&UNEXPECTED_MESSAGE).await?;
            linger(socket).await;
            return Err(rejection("plaintext on a TLS port: the client has to use TLS (security.protocol, or https)"));
        }
        match Box::pin(TlsAcceptor::from(tls.config()).accept(socket).into_fallible()).await {
            Ok(accepted) => Ok(Encrypted::new(accepted.into())),
            Err((error, socket)) => {
                linger(socket).await;
                Err(match explain_io(&error, Side::Server) {
                    Some(why) if is_certificate_error(&error) => {
                        io::Error::new(ErrorKind::PermissionDenied, CertificateRejected(why))
                    }
                    why => why.map_or(error, rejection),
                })
            }
        }
    }

    pub(super) async fn connect(socket: Socket, tls: &ClientTls, host: &str) -> io::Result<Box<Encrypted>> {
        let name = tls.server_name(host).map_err(rejection)?;
        match Box::pin(TlsConnector::from(tls.config()).connect(name, socket)).await {
            Ok(connected) => Ok(Encrypted::new(connected.into())),
            Err(error) => Err(match explain_io(&error, Side::Client) {
                Some(why) => rejection(why),
                None => io::Error::new(
                    error.kind(),
                    "the peer has closed the connection during the TLS handshake: it is a port without TLS, or its \
                     node is stopping",
                ),
            }),
        }
    }

    fn new(mut tls: TlsStream<Socket>) -> Box<Encrypted> {
        match &mut tls {
            TlsStream::Client(tls) => tls.get_mut().1.set_buffer_limit(Some(MAX_UNSENT_BYTES)),
            TlsStream::Server(tls) => tls.get_mut().1.set_buffer_limit(Some(MAX_UNSENT_BYTES)),
        }
        tls.get_mut().0.allowance = None;
        Box::new(Encrypted { tls, failure: None })
    }

    pub(super) fn socket(&mut self) -> &mut Socket {
        self.tls.get_mut().0
    }

    pub(super) fn certified_user(&self, tls: &ServerTls) -> io::Result<Option<String>> {
        tls.peer_principal(self.tls.get_ref().1.peer_certificates()).map_err(rejection)
    }

    /// Replaces a TLS error with a readable explanation, and logs it on the client side.
    fn explain(&mut self, error: io::Error) -> io::Error {
        let is_client = matches!(self.tls, TlsStream::Client(_));
        let Some(why) = explain_io(&error, if is_client { Side::Client } else { Side::Server }) else { return error };
        if is_client {
            let address = self.socket().tcp.peer_addr();
            log_failed_dial(&address.map_or_else(|_| "a node".to_owned(), |address| address.to_string()), &why);
        }
        rejection(why)
    }
}

fn rejection(why: impl ToString) -> io::Error {
    io::Error::new(ErrorKind::PermissionDenied, why.to_string())
}

/// Waits up to [`LINGER`] for the peer to close first. Closing a socket with unread bytes would reset the connection,
/// and the peer might then lose the TLS alert that explains the failure.
async fn linger(mut socket: Socket) {
    let closing = async {
        socket.shutdown().await?;
        while socket.read(&mut [0; 512]).await? > 0 {}
        io::Result::Ok(())
    };
    // The result is ignored, because the socket is closed in any case.
    let _ = timeout(LINGER, closing).await;
}

impl AsyncRead for Encrypted {
    /// Fills the buffer with the plaintext of all TLS records that have arrived, as far as it fits.
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let start = buf.filled().len();
        while self.failure.is_none() && buf.remaining() > 0 {
            let before = buf.filled().len();
            self.socket().read_bytes = buf.remaining().min(MAX_READ_BYTES);
            match Pin::new(&mut self.tls).poll_read(cx, buf) {
                Poll::Pending if before == start => return Poll::Pending,
                Poll::Ready(Ok(())) if buf.filled().len() > before => {}
                Poll::Pending | Poll::Ready(Ok(())) => break,
                // Treat a close without `close_notify` as a normal EOF, because many clients omit that alert. Kafka's
                // protocol and HTTP detect truncated messages on their own.
                Poll::Ready(Err(error)) if error.kind() == ErrorKind::UnexpectedEof => break,
                Poll::Ready(Err(error)) => self.failure = Some(self.explain(error)),
            }
        }
        Poll::Ready(self.failure.take_if(|_| buf.filled().len() == start).map_or(Ok(()), Err))
    }
}

impl AsyncWrite for Encrypted {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tls).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tls).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tls).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tls).poll_shutdown(cx)
    }
}

impl Drop for Encrypted {
    fn drop(&mut self) {
        // Send `close_notify` if that does not block. Otherwise OpenSSL clients log an error.
        let _ = Pin::new(&mut self.tls).poll_shutdown(&mut Context::from_waker(Waker::noop()));
    }
}
