//! Reads a part of a partition with single requests, for tools that browse it. A
//! [`Consumer`](crate::Consumer) reads continuously instead.

use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use raftsman_types::{ErrorCode, TopicPartition};

use crate::connection::check;
use crate::consumer::records_of;
use crate::{Client, ClientError, ConsumerRecord, Lane};

/// The last version with topic names.
const FETCH_VERSION: i16 = 12;

/// The range of a partition to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadRequest {
    /// The first offset.
    pub from: i64,
    /// A soft limit on the bytes to read. At least one whole batch is always read.
    pub max_bytes: i32,
    /// How long the leader may wait for records if there are none.
    pub max_wait: Duration,
    /// Whether records of open and aborted transactions are left out.
    pub read_committed: bool,
}

/// The result of a [`ReadRequest`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadRecords {
    /// The records from the first offset on, without transaction markers.
    pub records: Vec<ConsumerRecord>,
    /// The offset of the next read.
    pub next: i64,
    /// The offset after the last record that can be read.
    pub end: i64,
}

impl Client {
    /// Reads a part of a partition with one request to its leader, including delayed records that are not due.
    ///
    /// # Errors
    /// `OFFSET_OUT_OF_RANGE` if the partition does not have the first offset, another error, a
    /// batch that cannot be read, or no server responded.
    pub async fn read_records(&self, at: &TopicPartition, read: ReadRequest) -> Result<ReadRecords, ClientError> {
        records(at, read, self.fetch_partition(at, read).await?)
    }

    /// Like [`read_records`](Self::read_records), without decoding the batches.
    pub(super) async fn fetch_partition(
        &self,
        at: &TopicPartition,
        read: ReadRequest,
    ) -> Result<PartitionData, ClientError> {
        self.retried("reading records", async || {
            let seen = self.metadata();
            let done = self.read_once(at, read).await;
            if done.as_ref().is_err_and(ClientError::is_retriable) {
                // The leader may have moved. If no server responds, the next attempt reports it.
                let _ = self.refresh(seen.version, &[&at.topic]).await;
            }
            done
        })
        .await
    }

    async fn read_once(&self, at: &TopicPartition, read: ReadRequest) -> Result<PartitionData, ClientError> {
        let mut metadata = self.metadata();
        if metadata.leader(&at.topic, at.partition).is_none() {
            metadata = self.refresh(metadata.version, &[&at.topic]).await?;
        }
        let Some(known) = metadata.partition(&at.topic, at.partition) else {
            let code = ErrorCode::UnknownTopicOrPartition.code();
            return Err(ClientError::server(code, None, || format!("partition {at} does not exist")));
        };
        let Some(leader) = known.leader else {
            let code = ErrorCode::LeaderNotAvailable.code();
            return Err(ClientError::server(code, None, || format!("partition {at} has no leader")));
        };
        let connection = self.connection(leader, Lane::Fetch).await?;
        let max_wait = read.max_wait + self.options().request_timeout;
        let request = request(at, read, known.leader_epoch);
        let response = connection.request_slow(&request, FETCH_VERSION, max_wait).await?;
        check(response.error_code, None, || format!("reading {at}"))?;
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let data = data.ok_or_else(|| self.empty_response("Fetch"))?;
        check(data.error_code, None, || format!("reading {at} from offset {}", read.from))?;
        Ok(data)
    }
}

fn request(at: &TopicPartition, read: ReadRequest, current_leader_epoch: i32) -> FetchRequest {
    let partition = FetchPartition {
        partition: at.partition,
        current_leader_epoch,
        fetch_offset: read.from,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        partition_max_bytes: read.max_bytes,
        ..FetchPartition::default()
    };
    let topic = FetchTopic { topic: Str::from(at.topic.clone()), partitions: vec![partition], ..FetchTopic::default() };
    FetchRequest {
        replica_id: -1,
        max_wait_ms: i32::try_from(read.max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: 1,
        max_bytes: read.max_bytes,
        isolation_level: i8::from(read.read_committed),
        session_epoch: -1,
        ignores_delay: true,
        topics: vec![topic],
        ..FetchRequest::default()
    }
}

fn records(at: &TopicPartition, read: ReadRequest, data: PartitionData) -> Result<ReadRecords, ClientError> {
    let end = if read.read_committed { data.last_stable_offset } else { data.high_watermark };
    let Some(bytes) = data.records.filter(|bytes| !bytes.is_empty()) else {
        return Ok(ReadRecords { records: Vec::new(), next: read.from, end });
    };
    let aborted = data.aborted_transactions.unwrap_or_default();
    let (records, next) = records_of(at, bytes.into_contiguous(), read.from, aborted)?;
    Ok(ReadRecords { records, next, end })
}
