//! Writes and reads records that have names.

use std::time::Duration;

use raftsman_client::{Client, Consumer, ConsumerOptions, ConsumerRecord, Found, OffsetReset, ProducerRecord, StartAt};
use raftsman_sim_env::uptime;
use raftsman_types::TopicPartition;

use crate::cluster::{Cluster, RECOVERY_LIMIT};

#[derive(Debug, Clone, Copy)]
pub struct Topic {
    pub name: &'static str,
    pub partitions: i32,
}

impl Topic {
    pub fn partition(self, partition: i32) -> TopicPartition {
        TopicPartition { topic: self.name.into(), partition }
    }

    pub fn record(self, partition: i32, name: &str) -> ProducerRecord {
        let key = Some(name.to_owned().into());
        ProducerRecord { topic: self.name.into(), partition: Some(partition), key, ..ProducerRecord::default() }
    }

    pub fn found(record: &ConsumerRecord) -> Found {
        let name = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned();
        Found { partition: record.partition, offset: record.offset, name }
    }

    /// Options for reading committed records from the start, with fetches that end before the client gives them up.
    pub fn consumer_options(client: &Client) -> ConsumerOptions {
        let default = ConsumerOptions::default();
        let max_wait = default.max_wait.min(client.options().request_timeout / 2);
        ConsumerOptions { offset_reset: OffsetReset::Earliest, read_committed: true, max_wait, ..default }
    }

    pub async fn consumer(self, client: Client) -> Consumer {
        let options = ConsumerOptions { offset_reset: OffsetReset::Fail, ..Topic::consumer_options(&client) };
        let consumer = Consumer::new(client, options);
        let start = |partition| (self.partition(partition), StartAt::Offset(0));
        consumer.assign((0..self.partitions).map(start).collect()).await.unwrap();
        consumer
    }

    /// The committed records up to the last stable offsets.
    pub async fn read(self, cluster: &Cluster) -> Vec<Found> {
        let (mut consumer, mut log, started) = (self.consumer(cluster.admin()).await, Vec::new(), uptime());
        loop {
            assert!(uptime() - started < RECOVERY_LIMIT, "{} was not read to its end", self.name);
            let is_at_end = consumer.is_at_end().await.unwrap();
            let records = consumer.poll(Duration::from_millis(100)).await.unwrap();
            if is_at_end && records.is_empty() {
                return log;
            }
            log.extend(records.iter().map(Topic::found));
        }
    }
}
