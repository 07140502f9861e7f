//! Lets Fetch and ShareFetch requests wait until memory is available for their responses.

use std::time::Duration;

use raftsman_env::time::{Instant, timeout_at};
use raftsman_net::Reservation;

/// How long a fetch may wait for response memory beyond its own deadline. Without the extra time, a client's fetches
/// would keep timing out and losing their place in the queue for memory. The wait is long enough for the broker to free
/// memory by closing a stalled connection, and shorter than the request timeouts of clients.
const GRACE: Duration = Duration::from_secs(8);

/// Waits until `memory` is reserved for the response, for at most `GRACE` beyond the fetch's `deadline`. Returns false
/// on timeout, and the client then gets an empty response.
pub(crate) async fn await_memory(memory: &mut Reservation, deadline: Instant) -> bool {
    let until = deadline + GRACE;
    Instant::now() < until && timeout_at(until, memory.wait()).await.is_ok()
}
