//! Reads records together with the outcome of their transactions.

use std::time::Duration;

use raftsman_client::{Client, ClientError, ConsumerRecord, ReadRecords, ReadRequest};
use raftsman_types::TopicPartition;
use tokio::time::{Instant, sleep};

/// How long a read waits for records that the leader loads from the bucket, and how often it asks.
/// A request that waited at the leader would hold up all others on its connection.
const MAX_LOADING: Duration = Duration::from_secs(10);
const LOADING_PAUSE: Duration = Duration::from_millis(20);

/// Where records come from: the cluster, or a test.
pub(super) trait Read {
    async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError>;
}

impl Read for Client {
    async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
        self.read_records(at, request).await
    }
}

/// What a `read_committed` consumer does with a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    /// Also a record outside of any transaction.
    Committed,
    Aborted,
    /// It is in an open transaction, or behind the start of one.
    HeldBack,
}

/// [`ReadRecords`] with each record's status.
pub(super) struct Piece {
    pub records: Vec<(ConsumerRecord, Status)>,
    pub next: i64,
    pub end: i64,
}

/// Only a `read_committed` request is told of aborted transactions, so any other takes two.
pub(super) async fn piece(read: &impl Read, at: &TopicPartition, request: ReadRequest) -> Result<Piece, ClientError> {
    // This one is first, or a record that is compacted between the two would count as aborted.
    let committed = loaded(read, at, ReadRequest { read_committed: true, ..request }, MAX_LOADING).await?;
    if request.read_committed {
        let records = committed.records.into_iter().map(|record| (record, Status::Committed)).collect();
        return Ok(Piece { records, next: committed.next, end: committed.end });
    }
    let offsets: Vec<i64> = committed.records.into_iter().map(|record| record.offset).collect();
    let all = loaded(read, at, request, MAX_LOADING).await?;
    let mut piece = Piece { records: Vec::new(), next: all.next, end: all.end };
    for record in all.records {
        let status = match record.offset {
            offset if offsets.binary_search(&offset).is_ok() => Status::Committed,
            offset if offset >= committed.end => Status::HeldBack,
            offset if offset < committed.next => Status::Aborted,
            // The first response was shorter and does not tell.
            offset => return Ok(Piece { next: offset, ..piece }),
        };
        piece.records.push((record, status));
    }
    Ok(piece)
}

/// Repeats a read that comes back empty before the end: the leader is loading from the bucket.
async fn loaded(
    read: &impl Read,
    at: &TopicPartition,
    request: ReadRequest,
    at_most: Duration,
) -> Result<ReadRecords, ClientError> {
    let deadline = Instant::now() + at_most;
    while Instant::now() < deadline {
        let part = read.read(at, request).await?;
        if part.next > request.from || request.from >= part.end {
            return Ok(part);
        }
        sleep(LOADING_PAUSE).await;
    }
    let what = format!("timed out reading offset {} of {at} from object storage; try again later", request.from);
    Err(ClientError::TimedOut { ms: at_most.as_millis(), what })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::Status::*;
    use super::*;
    use crate::console::schemas::sample::record;

    /// Offset 1 is aborted, and a transaction is open from 3 on. A `read_committed` response ends
    /// before this offset.
    struct Fake(i64);

    impl Read for Fake {
        async fn read(&self, _: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
            let (next, end) = if request.read_committed { (self.0, 3) } else { (4, 4) };
            let offsets = (0..next).filter(|offset| !request.read_committed || *offset != 1);
            let records = offsets.map(|offset| ConsumerRecord { offset, ..record(None, b"") }).collect();
            Ok(ReadRecords { records, next, end })
        }
    }

    /// Returns this many empty responses first.
    struct Loading(Cell<usize>);

    impl Read for Loading {
        async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
            match self.0.replace(self.0.get().saturating_sub(1)) {
                0 => Fake(3).read(at, request).await,
                _ => Ok(ReadRecords { records: Vec::new(), next: request.from, end: 3 }),
            }
        }
    }

    #[tokio::test]
    async fn records_that_are_being_loaded_do_not_pass_for_the_end() {
        let at = TopicPartition { topic: "t".into(), partition: 0 };
        let from = |from| ReadRequest { from, max_bytes: 1, max_wait: Duration::ZERO, read_committed: true };
        assert_eq!(piece(&Loading(Cell::new(3)), &at, from(0)).await.unwrap().records.len(), 2);
        let hanging = Loading(Cell::new(usize::MAX));
        assert!(piece(&hanging, &at, from(3)).await.unwrap().records.is_empty());
        let error = loaded(&hanging, &at, from(0), 2 * LOADING_PAUSE).await.unwrap_err();
        assert!(error.to_string().contains("timed out reading offset 0 of t-0 from object storage"), "{error}");
    }

    #[tokio::test]
    async fn no_record_passes_for_committed_or_aborted_without_proof() {
        for (read_committed, fake, expected, next) in [
            (false, Fake(3), &[Committed, Aborted, Committed, HeldBack][..], 4),
            (false, Fake(2), &[Committed, Aborted], 2),
            (true, Fake(3), &[Committed, Committed], 3),
        ] {
            let request = ReadRequest { from: 0, max_bytes: 1, max_wait: Duration::ZERO, read_committed };
            let piece = piece(&fake, &TopicPartition { topic: "t".into(), partition: 0 }, request).await.unwrap();
            let statuses: Vec<Status> = piece.records.iter().map(|(_, status)| *status).collect();
            assert_eq!((&statuses[..], piece.next), (expected, next));
        }
    }
}
