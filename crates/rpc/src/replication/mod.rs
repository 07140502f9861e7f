//! Both ends of the `Replication` service.
//!
//! On the wire this is ordinary gRPC, compatible with the generated client and server. tonic's codec
//! would copy each record twice on either side, so leader frames use `encode` and `decode` instead.

mod decode;
mod encode;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::future::poll_fn;
use std::task::{Context, Poll};

use tonic::body::Body;
use tonic::codec::{BufferSettings, EncodeBody};
use tonic::codegen::http::header::{CONTENT_TYPE, TE};
use tonic::codegen::http::{Request, Response};
use tonic::codegen::tokio_stream::{Stream, StreamExt};
use tonic::codegen::{BoxFuture, Service, StdError};
use tonic::metadata::GRPC_CONTENT_TYPE;
use tonic::server::NamedService;
use tonic::{Status, Streaming};
use tonic_prost::{ProstDecoder, ProstEncoder};

pub use self::decode::LeaderFrameReader;
use self::encode::LeaderBody;
use crate::replica::FollowerFrame;
use crate::replica::replication_server::{Replication, ReplicationServer, SERVICE_NAME};

const REPLICATE: &str = "/raftsman.replica.v1.Replication/Replicate";
/// Before each gRPC message: the compression flag and the length.
const PREFIX_BYTES: usize = 5;
/// The largest frame that a follower may send. It has positions and acks, but no records.
const MAX_FOLLOWER_FRAME_BYTES: usize = 4 << 20;

/// Serves `Replicate` without copying large batches, and passes other methods to the generated server.
#[derive(Clone)]
pub struct Server<T>(pub T);

impl<T> NamedService for Server<T> {
    const NAME: &'static str = SERVICE_NAME;
}

impl<T: Replication + Clone> Service<Request<Body>> for Server<T> {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Response<Body>, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let service = self.0.clone();
        if request.uri().path() != REPLICATE {
            return ReplicationServer::new(service).call(request);
        }
        let decoder = ProstDecoder::new(BufferSettings::default());
        let request = request.map(|body| Streaming::new_request(decoder, body, None, Some(MAX_FOLLOWER_FRAME_BYTES)));
        Box::pin(async move {
            let frames = match service.replicate(tonic::Request::from_http(request)).await {
                Ok(response) => response.into_inner(),
                Err(status) => return Ok(status.into_http()),
            };
            let mut response = Response::new(Body::new(LeaderBody::new(Box::pin(frames))));
            response.headers_mut().insert(CONTENT_TYPE, GRPC_CONTENT_TYPE);
            Ok(response)
        })
    }
}

/// Opens a follower's stream to a leader.
///
/// # Errors
/// The leader's status, or a transport error as the source of a status.
pub async fn replicate(
    mut channel: impl Service<Request<Body>, Response = Response<Body>, Error: Into<StdError>>,
    frames: impl Stream<Item = FollowerFrame> + Send + 'static,
    max_frame_bytes: usize,
) -> Result<LeaderFrameReader, Status> {
    let body = EncodeBody::new_client(ProstEncoder::new(BufferSettings::default()), frames.map(Ok), None, None);
    let request = Request::post(REPLICATE).header(TE, "trailers").header(CONTENT_TYPE, GRPC_CONTENT_TYPE);
    let request = request.body(Body::new(body)).map_err(transport_error)?;
    poll_fn(|cx| channel.poll_ready(cx)).await.map_err(transport_error)?;
    let response = channel.call(request).await.map_err(transport_error)?;
    decode::check_status(response.headers())?;
    if !response.status().is_success() {
        return Err(Status::unavailable(format!("unexpected HTTP status {}", response.status())));
    }
    Ok(LeaderFrameReader::new(response.into_body(), max_frame_bytes))
}

fn transport_error(error: impl Into<StdError>) -> Status {
    Status::from_error(error.into())
}
