//! Checks a group that looks stalled in the samples. Lag also counts offsets that no consumer can receive:
//! transaction markers, and aborted, deleted or delayed records.

use std::time::Duration;

use raftsman_client::{OffsetAt, ReadRecords, ReadRequest};
use raftsman_metadata::{Operation, Resource};
use raftsman_types::{ErrorCode, TopicPartition};

use super::user::ConsoleUser;
use super::{Shared, lag};

/// A larger lag is assumed to include records.
const MAX_READ_OFFSETS: i64 = 100;
const MAX_READ_BYTES: i32 = 64 << 10;

/// Whether a consumer would receive a record among `count` offsets. `None` if that is unknown.
pub(super) async fn has_records(
    console: &Shared,
    user: &ConsoleUser,
    at: &TopicPartition,
    from: i64,
    count: i64,
) -> Option<bool> {
    if count > MAX_READ_OFFSETS {
        return Some(true);
    }
    let image = console.metadata.load();
    if !console.authorizer.permits(&image, &user.caller, Operation::Read, Resource::Topic(&at.topic)) {
        return (count > 1).then_some(true);
    }
    let end = from.saturating_add(count);
    let request = ReadRequest { from, max_bytes: MAX_READ_BYTES, max_wait: Duration::ZERO, read_committed: true };
    match user.client.read_records(at, request).await {
        Ok(read) => finds_records(&read, end),
        Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
            let starts = lag::offsets(&user.client, &image, vec![at.clone()], OffsetAt::Earliest).await;
            starts.get(at).map(|start| *start < end)
        }
        Err(error) => {
            tracing::debug!(target: super::LOGGER, "the console cannot check the lag in {at}: {error}");
            None
        }
    }
}

/// Records behind an open transaction count, because a hanging transaction stalls its consumers.
fn finds_records(read: &ReadRecords, end: i64) -> Option<bool> {
    if !read.records.is_empty() || read.end < end { Some(true) } else { (read.next >= end).then_some(false) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::schemas::sample::record;

    #[test]
    fn a_trailing_transaction_marker_is_no_stall() {
        for (count, next, end, expected) in
            [(0, 2, 2, Some(false)), (1, 2, 2, Some(true)), (0, 1, 1, Some(true)), (0, 1, 2, None)]
        {
            let read = ReadRecords { records: vec![record(None, b""); count], next, end };
            assert_eq!(finds_records(&read, 2), expected, "{read:?}");
        }
    }
}
