//! Chooses partitions, so that a record joins the others of its key.

use clap::Args;
use raftsman_client::{Client, KeyFit, KeyHash, ProducerRecord};
use raftsman_schemas::readable::Primitive;
use raftsman_types::ErrorCode;

use super::readable_records;
use super::reader::Draft;
use crate::failure::Failure;
use crate::output::complain;

/// So many copied keys do not all fit a hash by chance.
const MIN_COPIED_KEYS: usize = 12;

#[derive(Debug, Args)]
#[command(next_help_heading = "Partitions")]
pub struct PlacementArguments {
    /// The partition. By default, the key decides.
    #[arg(short, long, group = "placement")]
    pub partition: Option<i32>,
    /// How keys are hashed: murmur2 as by Java, crc32 as by librdkafka, or fnv1a as by Sarama. By default, the hash
    /// that fits the topic's latest records, or else murmur2.
    #[arg(long, value_name = "HASH", value_parser = ["auto", "murmur2", "crc32", "fnv1a"], group = "placement")]
    pub partitioner: Option<String>,
    /// With --records, put each record into the partition that its line names.
    #[arg(long, group = "placement")]
    pub keep_partitions: bool,
}

pub struct Placement<'a> {
    arguments: &'a PlacementArguments,
    topic: &'a str,
    /// When the command started.
    partitions: i32,
    client: &'a Client,
    /// Whether the producer's properties name a partitioner, which then decides.
    has_class: bool,
    /// Set by the flag or by the first key.
    hash: Option<KeyHash>,
    /// The hash for a topic that has no keys yet.
    fallback: KeyHash,
    has_seen_tombstone: bool,
}

impl<'a> Placement<'a> {
    pub fn new(
        arguments: &'a PlacementArguments,
        topic: &'a str,
        partitions: i32,
        client: &'a Client,
        has_class: bool,
    ) -> Self {
        let hash = arguments.partitioner.as_deref().and_then(KeyHash::from_name);
        Placement {
            arguments,
            topic,
            partitions,
            client,
            has_class,
            hash,
            fallback: KeyHash::Murmur2,
            has_seen_tombstone: false,
        }
    }

    /// The client learns of the topic, and of added partitions, only while records are sent.
    fn count(&self) -> i32 {
        self.client.metadata().partition_count(self.topic).max(self.partitions)
    }

    /// A copy into an empty topic with as many partitions keeps the hash of the original.
    pub fn learn_from_copies(&mut self, drafts: &[Draft]) {
        let keys = drafts.iter().filter_map(|Draft { record, .. }| Some((record.partition?, record.key.as_deref()?)));
        let fit = KeyFit::of(keys, self.count());
        if fit.keys >= MIN_COPIED_KEYS && fit.misses == 0 {
            self.fallback = fit.hash;
        }
    }

    pub fn check(&self, record: &ProducerRecord) -> Result<(), String> {
        match record.partition {
            _ if !self.arguments.keep_partitions => Ok(()),
            Some(partition) if partition < self.count() => Ok(()),
            Some(partition) => Err(format!("topic {} has no partition {partition} for --keep-partitions", self.topic)),
            None => Err("the record names no partition for --keep-partitions".to_owned()),
        }
    }

    /// `record` has a partition if it is a copy. `None` leaves the choice to the producer.
    pub async fn partition(&mut self, record: &ProducerRecord) -> Result<Option<i32>, Failure> {
        self.check(record).map_err(Failure::Message)?;
        if let (Some(key), None, None) = (&record.key, &record.value, record.partition)
            && !std::mem::replace(&mut self.has_seen_tombstone, true)
        {
            self.warn_of_binary_keys(key).await?;
        }
        let count = self.count();
        Ok(match &record.key {
            _ if self.arguments.keep_partitions => record.partition,
            _ if self.arguments.partition.is_some() || self.has_class || count < 2 => self.arguments.partition,
            // Records of one partition stay in order.
            None => record.partition.map(|partition| partition % count),
            Some(key) => {
                let hash = match self.hash {
                    Some(hash) => hash,
                    None => self.fitting_hash(key, count).await?,
                };
                Some(self.hash.insert(hash).partition(key, count))
            }
        })
    }

    /// `consume` shows a binary number like the text that a user then types as the key.
    async fn warn_of_binary_keys(&self, key: &[u8]) -> Result<(), Failure> {
        let recent = readable_records(self.client, self.topic).await?;
        let mut keys = recent.iter().filter_map(|record| record.key.as_deref()).peekable();
        if !key.contains(&0)
            && Primitive::guess(key).is_none()
            && keys.peek().is_some()
            && keys.all(|it| Primitive::guess(it).is_some())
        {
            complain!(
                "WARN the keys of {} are binary, so a tombstone with a text key deletes nothing in any partition; set \
                 the value to null in a line of `consume --json`, and send it with --records",
                self.topic
            );
        }
        Ok(())
    }

    async fn fitting_hash(&self, key: &[u8], count: i32) -> Result<KeyHash, Failure> {
        let (topic, fallback) = (self.topic, self.fallback);
        let KeyFit { hash, keys, misses } = match self.client.fit_key_hash(topic, count, key).await {
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                let why = format!("you may not read {topic} to see how its producers hash keys");
                complain!("WARN keys are hashed with {}, because {why}; --partitioner sets the hash", fallback.name());
                return Ok(fallback);
            }
            fit => fit?,
        };
        if misses > 0 {
            complain!(
                "WARN {misses} of {keys} recent keys of {topic} are not in the partition that the hash {} gives them, \
                 so a record may miss the others of its key; see --partition and --partitioner",
                hash.name()
            );
        } else if hash != KeyHash::Murmur2 {
            complain!("Keys are hashed with {}, like the latest records of {topic}.", hash.name());
        }
        Ok(if keys == 0 { fallback } else { hash })
    }
}
