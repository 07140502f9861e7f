//! Reads records together with the outcome of their transactions.

use std::time::Duration;

use raftsman_env::time::{Instant, sleep};
use raftsman_types::TopicPartition;

use crate::{Client, ClientError, ConsumerRecord, ReadRecords, ReadRequest};

/// The polling interval for records that the leader loads from object storage. A request that waited at the leader
/// would block all others on its connection.
const LOADING_PAUSE: Duration = Duration::from_millis(20);

/// A source of records: the cluster, or a test double.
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
    /// Includes non-transactional records.
    Committed,
    Aborted,
    /// The record is at or after the start of an open transaction.
    HeldBack,
}

/// [`ReadRecords`] with each record's status.
#[derive(Debug)]
pub struct Piece {
    pub records: Vec<(ConsumerRecord, Status)>,
    pub next: i64,
    pub end: i64,
}

/// Reads records with their status. Only `read_committed` responses list aborted transactions, so a
/// `read_uncommitted` read may need two requests.
///
/// # Errors
/// As for [`Client::read_records`], or the leader has not loaded the records within `max_loading`.
pub async fn read_piece(
    read: &impl Read,
    at: &TopicPartition,
    request: ReadRequest,
    max_loading: Duration,
) -> Result<Piece, ClientError> {
    // Read the committed records first, or a record compacted between the two reads would appear aborted.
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

/// Retries a read that returns nothing before the log end, which means that the leader is loading from object storage.
async fn loaded(
    read: &impl Read,
    at: &TopicPartition,
    request: ReadRequest,
    max_loading: Duration,
) -> Result<ReadRecords, ClientError> {
    let started = Instant::now();
    loop {
        let part = read.read(at, request).await?;
        if part.next > request.from || request.from >= part.end {
            return Ok(part);
        }
        if started.elapsed() >= max_loading {
            let from = request.from;
            let what = format!("timed out reading offset {from} of {at} from object storage; try again later");
            return Err(ClientError::TimedOut { ms: max_loading.as_millis(), what });
        }
        sleep(LOADING_PAUSE).await;
    }
}
