//! Transactions that update and delete keys, and a `read_committed` consumer that rewinds. Every response is compared
//! with what was committed, allowing for compaction, retention and DeleteRecords.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{
    Client, ClientError, OffsetAt, ProducerOptions, ProducerRecord, ReadRecords, ReadRequest, TransactionOptions,
    TransactionalProducer,
};
use raftsman_env::random::random_range;
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, millis, one_in, uptime};
use raftsman_types::{ErrorCode, TopicPartition};
use tokio::sync::oneshot;

use super::client;
use crate::cluster::{Cluster, RECOVERY_LIMIT};

const PARTITIONS: i32 = 2;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// How far the clocks of two machines may differ during a scenario.
pub const MAX_CLOCK_SKEW: Duration = Duration::from_millis(400);

pub struct StoredLog {
    shared: Rc<Shared>,
    clients: Vec<oneshot::Receiver<()>>,
}

struct Shared {
    partitions: Vec<Partition>,
    is_stopping: Cell<bool>,
    sent: Cell<u32>,
}

struct Partition {
    at: TopicPartition,
    is_compacted: bool,
    retention: Option<Duration>,
    /// The records by offset, from just before their commit on.
    committed: RefCell<BTreeMap<i64, Written>>,
    /// The highest offset that DeleteRecords was called with.
    deleted_below: Cell<i64>,
}

#[derive(Debug)]
struct Written {
    key: Option<Bytes>,
    value: Option<Bytes>,
    sent: Duration,
}

impl StoredLog {
    /// Creates the topic, and starts the clients.
    pub async fn start(cluster: &mut Cluster, topic: &str, settings: &[(&str, &str)]) -> StoredLog {
        cluster.create_topic(topic, PARTITIONS, settings).await;
        let retention_ms = settings.iter().find(|(key, _)| *key == "retention.ms");
        let partition = |partition| Partition {
            at: TopicPartition { topic: topic.into(), partition },
            is_compacted: settings.contains(&("cleanup.policy", "compact")),
            retention: retention_ms.map(|(_, ms)| Duration::from_millis(ms.parse().unwrap())),
            committed: RefCell::default(),
            deleted_below: Cell::new(0),
        };
        let partitions = (0..PARTITIONS).map(partition).collect();
        let shared = Rc::new(Shared { partitions, is_stopping: Cell::new(false), sent: Cell::new(0) });
        let mut log = StoredLog { shared, clients: Vec::new() };
        log.resume(cluster);
        log.expect_commits().await;
        log
    }

    pub fn partitions(&self) -> Vec<TopicPartition> {
        self.shared.partitions.iter().map(|partition| partition.at.clone()).collect()
    }

    pub fn resume(&mut self, cluster: &mut Cluster) {
        self.shared.is_stopping.set(false);
        for id in ["writer-1", "writer-2"] {
            let writing = self.shared.clone().write(client(cluster, id, REQUEST_TIMEOUT));
            self.clients.push(cluster.client_process().spawn(writing));
        }
        let reading = self.shared.clone().rewind(client(cluster, "reader", REQUEST_TIMEOUT));
        self.clients.push(cluster.client_process().spawn(reading));
    }

    /// Calls DeleteRecords now and then, until [`StoredLog::stop`].
    pub fn keep_deleting(&mut self, cluster: &mut Cluster) {
        let deleting = self.shared.clone().delete(client(cluster, "deleter", REQUEST_TIMEOUT));
        self.clients.push(cluster.client_process().spawn(deleting));
    }

    /// Stops the clients. No transaction stays open.
    pub async fn stop(&mut self) {
        self.shared.is_stopping.set(true);
        futures::future::try_join_all(self.clients.drain(..)).await.unwrap();
    }

    /// Waits until each partition has new committed records.
    pub async fn expect_commits(&self) {
        let started = uptime();
        for partition in &self.shared.partitions {
            let before = partition.end();
            while partition.end() == before {
                assert!(uptime() - started < RECOVERY_LIMIT, "nothing is committed to {}", partition.at);
                sleep(Duration::from_millis(50)).await;
            }
        }
    }

    /// Accepts the loss of the records from `offset` on.
    pub fn forget_from(&self, at: &TopicPartition, offset: i64) {
        self.shared.partitions[at.partition as usize].committed.borrow_mut().split_off(&offset);
    }

    /// Accepts the deletion of all records so far.
    pub fn allow_deletion(&self) {
        self.shared.partitions.iter().for_each(|partition| partition.deleted_below.set(i64::MAX));
    }

    /// Returns the log start offsets, and checks that the records below them were due for deletion.
    pub async fn check_starts(&self, cluster: &Cluster) -> Vec<i64> {
        let client = cluster.admin();
        futures::future::join_all(self.shared.partitions.iter().map(|partition| partition.start(&client))).await
    }

    /// Reads the whole topic from its current leaders. Call it after [`StoredLog::stop`]. Returns the number of
    /// committed records that compaction, retention and DeleteRecords have removed.
    pub async fn verify(&self, cluster: &Cluster) -> usize {
        let (client, mut removed) = (cluster.admin(), 0);
        for partition in &self.shared.partitions {
            removed += partition.verify(&client).await;
        }
        removed
    }
}

impl Shared {
    fn any_partition(&self) -> &Partition {
        &self.partitions[random_range(..self.partitions.len())]
    }

    /// The faults are shorter than the clients' timeouts, so every error is a failure.
    async fn write(self: Rc<Self>, client: Client) {
        let options = TransactionOptions {
            transactional_id: format!("{}-{}", self.partitions[0].at.topic, client.options().client_id),
            producer: ProducerOptions { request_timeout: REQUEST_TIMEOUT, ..ProducerOptions::default() },
            ..TransactionOptions::default()
        };
        let mut producer = TransactionalProducer::start(client, options).await.unwrap();
        while !self.is_stopping.get() {
            let (mut transaction, mut written) = (producer.begin().await.unwrap(), Vec::new());
            for _ in 0..choose(&[1, 3, 8]) {
                let partition = self.any_partition();
                let record = self.next_record(&partition.at);
                let sent = Written { key: record.key.clone(), value: record.value.clone(), sent: uptime() };
                written.push((partition, transaction.send(record).await.unwrap().await.unwrap().offset.unwrap(), sent));
                sleep(millis(0..80)).await;
            }
            if one_in(3) {
                transaction.abort().await.unwrap();
                continue;
            }
            for (partition, offset, record) in written {
                let other = partition.committed.borrow_mut().insert(offset, record);
                assert!(other.is_none(), "offset {offset} of {} was acknowledged twice", partition.at);
            }
            transaction.commit().await.unwrap();
        }
    }

    /// The range of keys moves, so that deleted keys are not written again.
    fn next_record(&self, at: &TopicPartition) -> ProducerRecord {
        let number = self.sent.replace(self.sent.get() + 1);
        ProducerRecord {
            topic: at.topic.clone(),
            partition: Some(at.partition),
            key: Some((number / 16 + random_range(..4_u32)).to_string().into()),
            value: (!one_in(3)).then(|| format!("{number:0100}").into()),
            ..ProducerRecord::default()
        }
    }

    async fn rewind(self: Rc<Self>, client: Client) {
        let mut ends = [0; PARTITIONS as usize];
        while !self.is_stopping.get() {
            let partition = self.any_partition();
            let end = &mut ends[partition.at.partition as usize];
            let from = if one_in(4) { *end } else { random_range(0..=*end) };
            *end = match partition.read(&client, from).await {
                Some(read) => read.end.max(*end),
                None => partition.start(&client).await.max(*end),
            };
            sleep(millis(0..150)).await;
        }
    }

    async fn delete(self: Rc<Self>, client: Client) {
        while !self.is_stopping.get() {
            let partition = self.any_partition();
            let offset = random_range(0..=partition.end() / 2);
            partition.deleted_below.set(offset.max(partition.deleted_below.get()));
            let deleted = client.delete_records(&[(partition.at.clone(), offset)].into()).await;
            match deleted.into_values().next().unwrap() {
                // As in Kafka, the request waits for every live replica, even one whose disk is full.
                Err(ClientError::Server { code: ErrorCode::RequestTimedOut, .. }) => {}
                start => assert!(start.unwrap() >= offset, "{} starts below {offset}", partition.at),
            }
            sleep(millis(500..4000)).await;
        }
    }
}

impl Partition {
    fn end(&self) -> i64 {
        self.committed.borrow().last_key_value().map_or(0, |(offset, _)| offset + 1)
    }

    fn may_be_deleted(&self, offset: i64) -> bool {
        let sent = self.committed.borrow().range(..=offset).next_back().map_or(Duration::ZERO, |(_, it)| it.sent);
        offset < self.deleted_below.get() || self.retention.is_some_and(|time| sent + time < uptime() + MAX_CLOCK_SKEW)
    }

    async fn start(&self, client: &Client) -> i64 {
        let listed = client.list_offsets([self.at.clone()], OffsetAt::Earliest).await;
        let start = listed.into_values().next().unwrap().unwrap().unwrap().offset;
        assert!(start == 0 || self.may_be_deleted(start - 1), "{} has lost the records below {start}", self.at);
        start
    }

    /// Makes one request and checks the response. Returns `None` if the offset has been deleted.
    async fn read(&self, client: &Client, from: i64) -> Option<ReadRecords> {
        let max_bytes = choose(&[1, 1000, 100_000]);
        let request = ReadRequest { from, max_bytes, max_wait: millis(50..200), read_committed: true };
        let is_deleted =
            |error: &ClientError| error.code() == Some(ErrorCode::OffsetOutOfRange) && self.may_be_deleted(from);
        let read = match client.read_records(&self.at, request).await {
            Err(error) if is_deleted(&error) => return None,
            read => read.unwrap(),
        };
        self.check(from..read.next, &read);
        Some(read)
    }

    fn check(&self, offsets: Range<i64>, read: &ReadRecords) {
        let committed = self.committed.borrow();
        for record in &read.records {
            let written = committed.get(&record.offset);
            let is_same = written.is_some_and(|it| it.key == record.key && it.value == record.value);
            assert!(is_same, "{record:?} was read, but {written:?} was committed");
        }
        for (offset, written) in committed.range(offsets) {
            let is_obsolete =
                || written.value.is_none() || committed.range(offset + 1..).any(|it| it.1.key == written.key);
            let is_read = read.records.iter().any(|record| record.offset == *offset);
            assert!(is_read || (self.is_compacted && is_obsolete()), "{} lacks offset {offset}", self.at);
        }
    }

    async fn verify(&self, client: &Client) -> usize {
        let (started, mut start) = (uptime(), self.start(client).await);
        let (mut position, mut records) = (start, Vec::new());
        while position < self.end() {
            assert!(uptime() - started < RECOVERY_LIMIT, "{} cannot be read at offset {position}", self.at);
            if let Some(read) = self.read(client, position).await {
                position = read.next;
                records.extend(read.records);
            } else {
                start = self.start(client).await;
                (position, records) = (start, Vec::new());
            }
        }
        let committed = self.committed.borrow();
        let found = BTreeMap::from_iter(records.iter().map(|it| (&it.key, &it.value)));
        for (key, value) in BTreeMap::from_iter(committed.range(start..).map(|(_, it)| (&it.key, &it.value))) {
            assert_eq!(found.get(key).copied().unwrap_or(&None), value, "the value of {key:?} in {}", self.at);
        }
        committed.len() - records.len()
    }
}
