use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use raftsman_env::task::Executor;
use raftsman_env::time::{Instant, Sleep, sleep_until};
use raftsman_types::Caller;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::service::Routes;
use tower::ServiceExt;

use crate::liveness::{KeepAlive, Liveness};
use crate::stream::Stream;
use crate::threads::serve::GrpcSession;

/// How many bytes a peer must send before the handshake timeout: the HTTP/2 preface and the header of the SETTINGS
/// frame. After that, keep-alive pings detect an unresponsive peer.
const BEGINNING_BYTES: usize = 24 + 9;
/// How long a gRPC peer may be unresponsive before the controller closes its connection.
const SILENCE_LIMIT: Duration = Duration::from_secs(4);
const PING_AFTER: Duration = Duration::from_secs(2);
const MAX_STREAMS: u32 = 1024;

/// An HTTP/2 connection to a controller. It counts against the limits until it is dropped.
pub(super) struct GrpcConnection {
    stream: GrpcStream,
    caller: Caller,
    session: GrpcSession,
}

/// Fails if the peer does not start HTTP/2 in time, or becomes unresponsive.
struct GrpcStream {
    stream: Liveness<Stream>,
    /// The progress and deadline of the HTTP/2 handshake, or `None` once the peer has started HTTP/2.
    beginning: Option<Beginning>,
}

/// The state of a peer that has not started HTTP/2 yet.
struct Beginning {
    missing_bytes: usize,
    until: Pin<Box<Sleep>>,
}

impl GrpcConnection {
    /// Wraps a stream in a connection that fails if the peer has not started HTTP/2 by `until`.
    pub(super) fn new(stream: Stream, caller: Caller, session: GrpcSession, until: Instant) -> GrpcConnection {
        let until = Box::pin(sleep_until(until));
        let stream = Liveness::new(
            stream,
            KeepAlive { silence_limit: SILENCE_LIMIT, ping_interval: PING_AFTER, min_idle: PING_AFTER },
        );
        let beginning = Some(Beginning { missing_bytes: BEGINNING_BYTES, until });
        GrpcConnection { stream: GrpcStream { stream, beginning }, caller, session }
    }

    /// Serves gRPC until the connection ends.
    pub(super) async fn serve(self, routes: Routes) {
        let GrpcConnection { stream, caller, session } = self;
        let service = routes.map_request(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(caller.clone());
            request
        });
        let mut server = http2::Builder::new(Executor);
        server.auto_date_header(false);
        // Raft cancels requests for as long as a connection lasts, so resets must not add up to a limit.
        server.max_concurrent_streams(MAX_STREAMS).max_local_error_reset_streams(None);
        tokio::select! {
            biased;
            () = session => {}
            served = server.serve_connection(TokioIo::new(stream), TowerToHyperService::new(service)) => {
                if let Err(error) = served {
                    tracing::debug!("a gRPC connection has failed: {error}");
                }
            }
        }
    }
}

impl AsyncRead for GrpcStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        let Some(beginning) = &mut self.beginning else { return read };
        if read.is_pending() {
            // Poll the timer, so that the task wakes at the deadline even if no bytes arrive.
            ready!(beginning.until.as_mut().poll(cx));
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the HTTP/2 handshake timed out")));
        }
        beginning.missing_bytes = beginning.missing_bytes.saturating_sub(buf.filled().len() - before);
        if beginning.missing_bytes == 0 {
            self.beginning = None;
        }
        read
    }
}

impl AsyncWrite for GrpcStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
