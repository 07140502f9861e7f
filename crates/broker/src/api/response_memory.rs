//! Makes the responses whose size follows the cluster wait for the response budget. Fetches reserve their own memory.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use raftsman_net::{ResponseBudget, ResponseFuture};
use raftsman_protocol::ApiKey;
use raftsman_types::Principal;

use super::registry::{Api, Call};
use super::{CloseReason, Context};

/// A smaller response never waits, so that clients find their leaders, and health checks work, while memory is short.
const SMALL_RESPONSE_BYTES: usize = 64 << 10;

/// Serves a request. The size of a response is known only once it is built, so one that does not fit into the budget
/// is dropped, and built again when its memory is reserved.
pub(super) fn serve<S: Send + Sync + 'static>(
    api: &'static Api<S>,
    context: Arc<Context<S>>,
    call: Call,
    budget: &Arc<ResponseBudget>,
) -> ResponseFuture {
    if !only_describes(api.key) || context.caller.principal == Principal::Node {
        return (api.begin)(context, call);
    }
    let mut memory = budget.reservation();
    Box::pin(async move {
        loop {
            let mut reply = (api.begin)(context.clone(), call.clone()).await?;
            let bytes = reply.frame.as_ref().map_or(0, |frame| frame.len());
            if bytes <= SMALL_RESPONSE_BYTES || memory.fill(bytes) {
                memory.keep(bytes);
                reply.memory = Some(memory);
                return Ok(reply);
            }
            drop(reply);
            memory.wait().await;
            if context.connection.is_closed.load(Ordering::Relaxed) {
                return Err(CloseReason::already_logged("the client has gone"));
            }
        }
    })
}

/// Whether a request can be handled twice. A new API of this kind is covered by its name.
fn only_describes(key: ApiKey) -> bool {
    let name = key.name();
    matches!(key, ApiKey::Metadata | ApiKey::OffsetFetch) || name.starts_with("List") || name.contains("Describe")
}
