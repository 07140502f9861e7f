use std::convert::Infallible;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use raftsman_env::task::Executor;
use raftsman_types::Caller;
use tokio::io::{AsyncRead, AsyncWrite};
use tower::ServiceExt;
use tower::util::BoxCloneSyncService;

use crate::liveness::{KeepAlive, Liveness};

/// The gRPC services of the inter-broker listener.
pub type GrpcService = BoxCloneSyncService<Request<Incoming>, Response<tonic::body::Body>, Infallible>;

/// The HTTP/2 flow-control window per stream. It is large because replication sends messages of up to 256 KiB for many
/// partitions concurrently.
const WINDOW_BYTES: u32 = 4 << 20;
const MAX_STREAMS: u32 = 256;
/// Longer than the interval of the clients' pings, so that only one side of an idle connection pings.
const PING_AFTER: Duration = Duration::from_millis(750);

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
    let keep_alive = KeepAlive { silence_limit, ping_interval: PING_AFTER, min_idle: PING_AFTER };
    hyper::server::conn::http2::Builder::new(Executor)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(2 * WINDOW_BYTES)
        .auto_date_header(false)
        .max_frame_size(64 << 10)
        .max_concurrent_streams(MAX_STREAMS)
        .serve_connection(TokioIo::new(Liveness::new(socket, keep_alive)), TowerToHyperService::new(service))
        .await
}
