//! A producer for directed scenarios. It writes one record at a time, to one partition on chosen brokers.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{
    Acks, Client, NewTopic, PartitionMetadata, Producer, ProducerOptions, ProducerRecord, ReadRequest,
};
use raftsman_env::time::{sleep, timeout};
use raftsman_sim_env::{millis, uptime};
use raftsman_types::TopicPartition;

use crate::cluster::{Cluster, NodeId};

pub struct Writer {
    pub at: TopicPartition,
    pub value_bytes: usize,
    admin: Client,
    producer: Producer,
    sent: usize,
    /// The time, offset and key of each acknowledged record.
    acked: Vec<(Duration, Option<i64>, Bytes)>,
}

impl Writer {
    /// Creates the topic. The first replica leads.
    pub async fn new(
        cluster: &Cluster,
        topic: &str,
        replicas: &[NodeId],
        acks: Acks,
        settings: &[(&str, &str)],
    ) -> Self {
        cluster.create_topic_on(topic, vec![replicas.to_vec()], settings).await;
        let options = ProducerOptions { acks, is_idempotent: acks == Acks::All, ..ProducerOptions::default() };
        Writer {
            at: TopicPartition { topic: topic.into(), partition: 0 },
            value_bytes: 100,
            admin: cluster.admin(),
            producer: Producer::new(cluster.admin(), options),
            sent: 0,
            acked: Vec::new(),
        }
    }

    pub async fn write(&mut self, records: usize) {
        for _ in 0..records {
            self.sent += 1;
            let key = Bytes::from(self.sent.to_string());
            let record = ProducerRecord {
                topic: self.at.topic.clone(),
                partition: Some(0),
                timestamp_ms: None,
                key: Some(key.clone()),
                value: Some(vec![b'x'; self.value_bytes].into()),
                headers: Vec::new(),
            };
            let acked = self.producer.send(record).await.unwrap().await.unwrap();
            self.acked.push((uptime(), acked.offset, key));
            sleep(millis(0..6)).await;
        }
    }

    pub async fn write_while<T>(&mut self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            result = work => result,
            () = self.write(usize::MAX) => unreachable!(),
        }
    }

    pub async fn expect_writes_within(&mut self, limit: Duration) {
        assert!(timeout(limit, self.write(3)).await.is_ok(), "writes have not continued within {limit:?}");
    }

    /// Allows the loss of the records that were acknowledged in the last `duration`.
    pub fn forget_last(&mut self, duration: Duration) {
        self.acked.retain(|(at, ..)| *at + duration < uptime());
    }

    /// Waits until a broker describes the partition as `wanted`.
    pub async fn expect_state(&self, limit: Duration, wanted: impl Fn(&PartitionMetadata) -> bool) {
        let started = uptime();
        loop {
            let metadata = self.admin.describe_topics(Some(&[&self.at.topic])).await.unwrap();
            let state = metadata.partition(&self.at.topic, 0);
            if state.is_some_and(&wanted) {
                return;
            }
            assert!(uptime() - started < limit, "after {limit:?} the partition is still {state:?}");
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Checks that the partition accepts writes, and that every acknowledged record is at its offset.
    pub async fn finish(mut self) {
        self.expect_writes_within(Duration::from_secs(10)).await;
        // Records with `acks=1` are not yet committed.
        sleep(Duration::from_millis(200)).await;
        let log = read_keys(&self.admin, &self.at).await;
        let is_stored = |offset: Option<i64>, key| match offset {
            Some(offset) => log.get(&offset) == Some(key),
            None => log.values().any(|stored| stored == key),
        };
        let lost = Vec::from_iter(self.acked.iter().filter(|(_, offset, key)| !is_stored(*offset, key)));
        assert!(lost.is_empty(), "{} of {} records are lost, first {:?}", lost.len(), self.acked.len(), lost[0]);
    }
}

/// The keys of a partition's committed records, by offset.
pub async fn read_keys(client: &Client, at: &TopicPartition) -> BTreeMap<i64, Bytes> {
    let mut keys = BTreeMap::new();
    let mut request = ReadRequest { from: 0, max_bytes: 1 << 20, max_wait: Duration::ZERO, read_committed: false };
    loop {
        let read = client.read_records(at, request).await.unwrap();
        keys.extend(read.records.into_iter().map(|record| (record.offset, record.key.unwrap())));
        if read.next >= read.end {
            return keys;
        }
        request.from = read.next;
    }
}

impl Cluster {
    /// Creates a topic with the given replicas for each partition.
    pub async fn create_topic_on(&self, name: &str, assignments: Vec<Vec<NodeId>>, settings: &[(&str, &str)]) {
        let configs = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let topic =
            NewTopic { name: name.to_owned(), partitions: None, replication_factor: None, assignments, configs };
        self.admin().create_topic(&topic, false).await.unwrap();
    }
}
