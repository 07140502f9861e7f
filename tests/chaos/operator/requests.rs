//! Requests that are retried until they succeed, so that the model knows the outcome of each.

use std::collections::BTreeSet;
use std::error::Error;
use std::ops::Range;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raftsman_client::{
    ByPartition, Client, ClientOptions, Connection, ElectionType, Lane, OffsetAt, PartitionMetadata, ReadRequest,
    TopicMetadata,
};
use raftsman_protocol::Str;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use raftsman_records::{ControlRecordType, RecordBatch, split_batches};
use raftsman_testkit::{Access, Tools, WAIT_TIMEOUT, timed_out};
use raftsman_types::{ErrorCode, TopicPartition};
use tokio::runtime::{Builder, Runtime};

use super::model::{Content, Isolation, Records};

/// The last version with topic names.
const FETCH_VERSION: i16 = 12;
const LIST_OFFSETS_VERSION: i16 = 3;
/// The replica id for which followers respond to ListOffsets.
const DEBUGGING_REPLICA_ID: i32 = -2;
const FETCH_BYTES: i32 = 1 << 20;
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

pub type Attempt<T> = Result<T, Box<dyn Error>>;

pub struct Requests {
    pub access: Access,
    pub tools: Tools,
    pub runtime: Runtime,
}

/// Pairs the partitions of a topic with one item each.
pub fn partitions<T>(topic: &str, items: impl IntoIterator<Item = T>) -> impl Iterator<Item = (TopicPartition, T)> {
    (0..).map(move |partition| TopicPartition { topic: topic.into(), partition }).zip(items)
}

/// Fails unless a request has succeeded for all its partitions.
pub fn all<T>(results: ByPartition<T>) -> Attempt<()> {
    Ok(results.into_values().try_for_each(|result| result.map(drop))?)
}

/// The result of a request for one partition.
fn only<T>(results: ByPartition<T>) -> Attempt<T> {
    Ok(results.into_values().next().ok_or("the answer has no partition")??)
}

pub async fn describe(client: &Client, topic: &str) -> Attempt<TopicMetadata> {
    let described = client.describe_topics(Some(&[topic])).await?.topics.remove(topic);
    Ok(described.filter(|topic| !topic.partitions.is_empty()).ok_or("the topic does not exist")?)
}

/// Also makes the brokers known to the client.
async fn partition_state(client: &Client, at: &TopicPartition) -> Attempt<PartitionMetadata> {
    let metadata = client.topic(&at.topic).await?;
    let state = metadata.topics.get(&at.topic).and_then(|topic| topic.partitions.get(at.partition as usize));
    Ok(state.ok_or("the partition does not exist")?.clone())
}

pub async fn list_offset(client: &Client, partition: &TopicPartition, at: OffsetAt) -> Attempt<i64> {
    Ok(only(client.list_offsets([partition.clone()], at).await)?.ok_or("there is no such offset")?.offset)
}

fn content(key: Option<Bytes>, value: Option<Bytes>) -> Content {
    let text = |bytes: Bytes| String::from_utf8_lossy(&bytes).into_owned();
    Content { key: key.map(text).unwrap_or_default(), value: value.map(text) }
}

impl Requests {
    pub fn new(access: Access) -> Requests {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime starts");
        Requests { tools: Tools::at(access.clone()), access, runtime }
    }

    pub fn client(&self, api_timeout: Duration) -> Client {
        self.access.client(ClientOptions { api_timeout, ..ClientOptions::default() }).expect("the addresses are valid")
    }

    /// Each attempt gets a new client, without cached metadata.
    pub fn retry<T>(&self, what: &str, attempt: impl AsyncFn(&Client) -> Attempt<T>) -> T {
        let began = Instant::now();
        loop {
            match self.runtime.block_on(attempt(&self.client(WAIT_TIMEOUT / 4))) {
                Ok(result) => return result,
                Err(error) => assert!(began.elapsed() < WAIT_TIMEOUT, "{}: {error}", timed_out(what, WAIT_TIMEOUT)),
            }
            std::thread::sleep(RETRY_BACKOFF);
        }
    }

    pub fn offset(&self, partition: &TopicPartition, at: OffsetAt) -> i64 {
        self.retry(&format!("the offsets of {partition}"), async |client| list_offset(client, partition, at).await)
    }

    /// The offsets from the lowest to the highest log start offset of a partition's replicas.
    pub fn replica_starts(&self, partition: &TopicPartition) -> Range<i64> {
        self.retry(&format!("the log start offsets of {partition}"), async |client| {
            let mut starts = BTreeSet::new();
            for node in &partition_state(client, partition).await?.replicas {
                starts.insert(replica_start(&*client.connection(*node, Lane::Fetch).await?, partition).await?);
            }
            Ok(starts.first().zip(starts.last()).map(|(first, last)| *first..*last).ok_or("there is no replica")?)
        })
    }

    pub fn has_tiered_records(&self, partition: &TopicPartition) -> bool {
        self.retry(&format!("the tiered offsets of {partition}"), async |client| {
            let found = only(client.list_offsets([partition.clone()], OffsetAt::LatestTiered).await)?;
            Ok(found.is_some_and(|found| found.offset >= 0))
        })
    }

    pub fn elect_preferred(&self, partition: &TopicPartition) {
        self.retry(&format!("the preferred leader of {partition}"), async |client| {
            let result = client.elect_leaders(ElectionType::Preferred, Some(std::slice::from_ref(partition))).await?;
            let state = partition_state(client, partition).await?;
            if state.leader == Some(state.replicas[0]) { Ok(()) } else { Err(format!("{state:?}: {result:?}").into()) }
        });
    }

    /// Reads from the leader all that it offers, which must reach `end`.
    pub fn read(&self, partition: &TopicPartition, isolation: Isolation, end: i64) -> Records {
        self.retry(&format!("a read of {partition} ({isolation:?}) up to offset {end}"), async |client| {
            let (mut records, began) = (Records::new(), Instant::now());
            let mut from = list_offset(client, partition, OffsetAt::Earliest).await?;
            while began.elapsed() < WAIT_TIMEOUT / 4 {
                let read_committed = isolation == Isolation::Committed;
                let request = ReadRequest { from, max_bytes: FETCH_BYTES, max_wait: RETRY_BACKOFF, read_committed };
                let read = client.read_records(partition, request).await?;
                records.extend(read.records.into_iter().map(|r| (r.offset, content(r.key, r.value))));
                from = read.next;
                if from >= end.max(read.end) {
                    return Ok(records);
                }
            }
            Err(format!("it stops at offset {from}").into())
        })
    }

    /// Reads what one replica has of these offsets (KIP-392).
    pub fn read_replica(&self, at: &TopicPartition, node: i32, isolation: Isolation, offsets: Range<i64>) -> Records {
        let batches = self.read_batches(at, Some(node), isolation, offsets.clone());
        let records = batches.iter().filter(|batch| !batch.is_control()).flat_map(RecordBatch::records);
        let records = records.map(|record| record.expect("records are well-formed"));
        records.filter(|it| it.offset >= offsets.start).map(|it| (it.offset, content(it.key, it.value))).collect()
    }

    /// Reads the markers and the visible batches from one replica, or without a `node` from the leader.
    pub fn read_batches(
        &self,
        partition: &TopicPartition,
        node: Option<i32>,
        isolation: Isolation,
        Range { start, end }: Range<i64>,
    ) -> Vec<RecordBatch> {
        let what = format!("a read of {partition} ({isolation:?}) on broker {node:?} up to offset {end}");
        self.retry(&what, async |client| {
            let leader = partition_state(client, partition).await?.leader;
            let connection = client.connection(node.or(leader).ok_or("there is no leader")?, Lane::Fetch).await?;
            let (mut batches, mut from) = (Vec::new(), start.max(replica_start(&connection, partition).await?));
            while from < end {
                let isolation_level = (isolation == Isolation::Committed).into();
                let request = FetchRequest { isolation_level, ..fetch(partition, from) };
                let response = connection.request(&request, FETCH_VERSION).await?;
                let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
                let data = data.ok_or("the answer has no partition")?;
                let mut upcoming = data.aborted_transactions.unwrap_or_default();
                let mut aborting = BTreeSet::new();
                let mut next = from;
                for batch in data.records.into_iter().flat_map(|bytes| split_batches(bytes.into_contiguous(), false)) {
                    let batch = batch?;
                    next = batch.last_offset() + 1;
                    aborting.extend(upcoming.extract_if(.., |it| it.first_offset < next).map(|it| it.producer_id));
                    let producer_id = batch.header().producer_id.0;
                    if batch.control_record()?.is_some_and(|marker| marker.control_type == ControlRecordType::Abort) {
                        aborting.remove(&producer_id);
                    }
                    if batch.is_control() || !aborting.contains(&producer_id) {
                        batches.push(batch);
                    }
                }
                if next <= from {
                    return Err(format!("it stops at offset {from}: {}", ErrorCode::from_code(data.error_code)).into());
                }
                from = next;
            }
            Ok(batches)
        })
    }
}

async fn replica_start(connection: &Connection, partition: &TopicPartition) -> Attempt<i64> {
    let partitions = vec![ListOffsetsPartition {
        partition_index: partition.partition,
        timestamp: OffsetAt::Earliest.timestamp(),
        ..Default::default()
    }];
    let topics = vec![ListOffsetsTopic { name: Str::copy_from(&partition.topic), partitions }];
    let request = ListOffsetsRequest { replica_id: DEBUGGING_REPLICA_ID, topics, ..Default::default() };
    let response = connection.request(&request, LIST_OFFSETS_VERSION).await?;
    Ok(response.topics.iter().flat_map(|topic| &topic.partitions).next().ok_or("the answer has no partition")?.offset)
}

fn fetch(partition: &TopicPartition, fetch_offset: i64) -> FetchRequest {
    let partitions = vec![FetchPartition {
        partition: partition.partition,
        fetch_offset,
        partition_max_bytes: FETCH_BYTES,
        ..Default::default()
    }];
    let topics = vec![FetchTopic { topic: Str::copy_from(&partition.topic), partitions, ..Default::default() }];
    FetchRequest { replica_id: -1, max_wait_ms: 500, min_bytes: 1, session_epoch: -1, topics, ..Default::default() }
}
