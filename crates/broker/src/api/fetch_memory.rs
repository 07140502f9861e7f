//! Waits for the response budget, for Fetch and ShareFetch.

use std::time::Duration;

use raftsman_net::Reservation;
use tokio::time::Instant;

/// How long a fetch may wait for memory beyond its own deadline. With only that deadline, it would
/// keep losing its place in the queue. This is longer than closing a stalled connection takes, and
/// shorter than the request timeouts of clients.
const GRACE: Duration = Duration::from_secs(8);

/// Waits until memory is reserved. Returns false if the client has to get an empty response first.
pub(crate) async fn await_memory(memory: &mut Reservation, deadline: Instant) -> bool {
    let until = deadline + GRACE;
    Instant::now() < until && tokio::time::timeout_at(until, memory.wait()).await.is_ok()
}
