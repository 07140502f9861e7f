//! Console requests with a large body take turns, because a parsed body takes many times its size.

use std::time::Duration;

use axum::body::HttpBody;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use futures::StreamExt;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::console::answer::Failure;

const SMALL_BYTES: u64 = 32 << 10;
/// For the wait, and then for the request, so that a stalled upload does not keep its turn.
const TIMEOUT: Duration = Duration::from_secs(60);
static TURN: Semaphore = Semaphore::const_new(1);

pub(super) async fn run(request: Request, next: Next) -> Result<Response, Failure> {
    if request.body().size_hint().upper().is_some_and(|bytes| bytes <= SMALL_BYTES) {
        return Ok(next.run(request).await);
    }
    let Ok(_turn) = timeout(TIMEOUT, TURN.acquire()).await else {
        // The body is discarded, so that the client gets the error instead of a reset connection.
        let mut chunks = request.into_body().into_data_stream();
        let _ = timeout(TIMEOUT, async { while let Some(Ok(_)) = chunks.next().await {} }).await;
        return Err(Failure::new(StatusCode::SERVICE_UNAVAILABLE, "this node is busy with large requests: try again"));
    };
    let late = |_| Failure::new(StatusCode::GATEWAY_TIMEOUT, "the request timed out: check whether it took effect");
    timeout(TIMEOUT, next.run(request)).await.map_err(late)
}
