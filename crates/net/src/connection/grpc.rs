use std::convert::Infallible;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use raftsman_types::Caller;
use tokio::io::{AsyncRead, AsyncWrite};
use tower::ServiceExt;
use tower::util::BoxCloneSyncService;

use crate::liveness::{Liveness, PING_INTERVAL, PING_TIMEOUT};

/// The gRPC services of the inter-broker listener.
pub type GrpcService = BoxCloneSyncService<Request<Incoming>, Response<tonic::body::Body>, Infallible>;

/// The HTTP/2 flow-control window per stream. It is large because replication sends messages of up to 256 KiB for many
/// partitions concurrently.
const WINDOW_BYTES: u32 = 4 << 20;
const MAX_STREAMS: u32 = 256;

/// Serves HTTP/2 on a connection until it ends.
pub(crate) async fn serve_grpc<S>(
    socket: S,
    caller: Caller,
    service: GrpcService,
    silence_limit: Duration,
) -> Result<(), hyper::Error>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let service = service.map_request(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(caller.clone());
        request
    });
    hyper::server::conn::http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(2 * WINDOW_BYTES)
        .max_frame_size(64 << 10)
        .max_concurrent_streams(MAX_STREAMS)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .serve_connection(TokioIo::new(Liveness::new(socket, silence_limit)), TowerToHyperService::new(service))
        .await
}
