//! Reads records together with the outcome of their transactions.

use std::time::Duration;

use raftsman_types::TopicPartition;
use tokio::time::{Instant, sleep};

use crate::{Client, ClientError, ConsumerRecord, ReadRecords, ReadRequest};

/// How often a read asks for records that the leader loads from the bucket. A request that waited at the leader
/// would hold up all others on its connection.
const LOADING_PAUSE: Duration = Duration::from_millis(20);

/// Where records come from: the cluster, or a test.
pub trait Read {
    fn read(&self, at: &TopicPartition, request: ReadRequest)
    -> impl Future<Output = Result<ReadRecords, ClientError>>;
}

impl Read for Client {
    async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
        self.read_records(at, request).await
    }
}

/// What a `read_committed` consumer does with a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// Also a record outside of any transaction.
    Committed,
    Aborted,
    /// It is in an open transaction, or behind the start of one.
    HeldBack,
}

/// [`ReadRecords`] with each record's status.
#[derive(Debug)]
pub struct Piece {
    pub records: Vec<(ConsumerRecord, Status)>,
    pub next: i64,
    pub end: i64,
}

/// Only a `read_committed` request is told of aborted transactions, so any other can take two.
///
/// # Errors
/// As for [`Client::read_records`], or the leader has not loaded the records within `max_loading`.
pub async fn read_piece(
    read: &impl Read,
    at: &TopicPartition,
    request: ReadRequest,
    max_loading: Duration,
) -> Result<Piece, ClientError> {
    // This one is first, or a record that is compacted between the two would count as aborted.
    let committed = loaded(read, at, ReadRequest { read_committed: true, ..request }, max_loading).await?;
    let has_all_offsets = committed.records.len() as i64 == (committed.next - request.from).max(1);
    if request.read_committed || has_all_offsets {
        let records = committed.records.into_iter().map(|record| (record, Status::Committed)).collect();
        return Ok(Piece { records, next: committed.next, end: committed.end });
    }
    let all = loaded(read, at, request, max_loading).await?;
    let mut piece = Piece { records: Vec::new(), next: all.next, end: all.end };
    for record in all.records {
        let Some(status) = status(&committed, record.offset) else {
            return Ok(Piece { next: record.offset, ..piece });
        };
        piece.records.push((record, status));
    }
    Ok(piece)
}

/// The status of consecutive records of one partition, which a `read_uncommitted` consumer has received.
///
/// # Errors
/// As for [`read_piece`].
pub async fn statuses(
    read: &impl Read,
    records: &[ConsumerRecord],
    max_loading: Duration,
) -> Result<Vec<Status>, ClientError> {
    let mut found = Vec::with_capacity(records.len());
    while let Some(next) = records.get(found.len()) {
        let at = TopicPartition { topic: next.topic.clone(), partition: next.partition };
        let request =
            ReadRequest { from: next.offset, max_bytes: 1 << 20, max_wait: Duration::ZERO, read_committed: true };
        let committed = loaded(read, &at, request, max_loading).await?;
        let unknown = &records[found.len()..];
        found.extend(unknown.iter().map_while(|record| status(&committed, record.offset)));
    }
    Ok(found)
}

/// `None` if the `read_committed` response is too short to tell.
fn status(committed: &ReadRecords, offset: i64) -> Option<Status> {
    if committed.records.binary_search_by_key(&offset, |record| record.offset).is_ok() {
        Some(Status::Committed)
    } else if offset >= committed.end {
        Some(Status::HeldBack)
    } else {
        (offset < committed.next).then_some(Status::Aborted)
    }
}

/// Repeats a read that comes back empty before the end: the leader is loading from the bucket.
async fn loaded(
    read: &impl Read,
    at: &TopicPartition,
    request: ReadRequest,
    at_most: Duration,
) -> Result<ReadRecords, ClientError> {
    let started = Instant::now();
    loop {
        let part = read.read(at, request).await?;
        if part.next > request.from || request.from >= part.end {
            return Ok(part);
        }
        if started.elapsed() >= at_most {
            let from = request.from;
            let what = format!("timed out reading offset {from} of {at} from object storage; try again later");
            return Err(ClientError::TimedOut { ms: at_most.as_millis(), what });
        }
        sleep(LOADING_PAUSE).await;
    }
}
