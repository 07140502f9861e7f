//! Reads records within a response's part of the memory budget, for Fetch and ShareFetch.

use raftsman_net::Reservation;
use raftsman_replica::{FetchError, FetchRead, Fetched};

/// Reads with `fetch`, and accounts for the records. `memory` must have reserved `read.max_bytes`. A first
/// batch that is larger is read only once its size is reserved too.
///
/// Also returns whether the budget has space for the records. If not, the caller must drop them.
pub(crate) async fn read_reserved<F: Future<Output = Result<Fetched, FetchError>>>(
    memory: &mut Reservation,
    read: FetchRead,
    fetch: impl Fn(FetchRead) -> F,
) -> Result<(Fetched, bool), FetchError> {
    let max_bytes = read.max_bytes.max(read.at_least_one.into());
    let mut fetched = fetch(FetchRead { max_bytes, at_least_one: false, ..read }).await?;
    let has_more =
        fetched.diverging.is_none() && !fetched.is_pending && fetched.next_offset < fetched.end_for(read.isolation);
    if read.at_least_one && fetched.chunks.is_empty() && has_more {
        // A batch from object storage has no known size, but is in the cache already.
        if !memory.reserve_batch(fetched.oversized_bytes.unwrap_or(0)) {
            return Ok((fetched, false));
        }
        fetched = fetch(read).await?;
    }
    let fits = memory.fill(fetched.bytes());
    Ok((fetched, fits))
}
