//! Chooses partitions, so that a record goes to the same partition as the existing records with its key.

use std::collections::BTreeSet;

use bytes::Bytes;
use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_client::{Client, KeyHash, KeySample, ProducerRecord};
use raftsman_types::ErrorCode;

#[derive(Debug, Args)]
#[command(next_help_heading = "Partitions")]
pub struct PlacementArguments {
    /// The partition. By default, the key decides.
    #[arg(short, long, group = "placement")]
    pub partition: Option<i32>,
    /// How keys are hashed: murmur2 as by Java, crc32 as by librdkafka, or fnv1a as by Sarama. By default, the hash
    /// that clearly fits the topic's latest records, or else murmur2.
    #[arg(long, value_name = "HASH", value_parser = ["auto", "murmur2", "crc32", "fnv1a"], group = "placement")]
    pub partitioner: Option<String>,
    /// With --records, put each record into the partition that its line names.
    #[arg(long, group = "placement")]
    pub keep_partitions: bool,
}

pub struct Placement<'a> {
    arguments: &'a PlacementArguments,
    topic: &'a str,
    /// The topic's number of partitions when the command started.
    partitions: i32,
    client: &'a Client,
    /// Whether the producer's properties name a partitioner, which then decides.
    has_class: bool,
    /// The hash that the flag names.
    hash: Option<KeyHash>,
    /// The topic's keys, read for the first key that is sent.
    sample: Option<KeySample>,
    /// The hash for keys about which the sample says nothing.
    fallback: KeyHash,
    /// The original partitions and keys of the first copies, until they have decided the `fallback`.
    copied_keys: Option<BTreeSet<(i32, Bytes)>>,
    has_seen_key: bool,
    has_moved_copy: bool,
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
        let is_fixed = hash.is_some() || has_class || arguments.partition.is_some() || arguments.keep_partitions;
        Placement {
            arguments,
            topic,
            partitions,
            client,
            has_class,
            hash,
            sample: None,
            fallback: KeyHash::Murmur2,
            copied_keys: (!is_fixed && partitions > 1).then(BTreeSet::new),
            has_seen_key: false,
            has_moved_copy: false,
        }
    }

    /// The client learns of the topic, and of added partitions, only while records are sent.
    fn count(&self) -> i32 {
        self.client.metadata().partition_count(self.topic).max(self.partitions)
    }

    /// Infers the original topic's key hash from a copied record, so that a copy into an empty topic with the same
    /// number of partitions uses the same hash. Returns whether the hash is still ambiguous, in which case later
    /// records must be examined before this one is placed.
    pub fn learn_from_copy(&mut self, record: &ProducerRecord) -> bool {
        let Some(keys) = &mut self.copied_keys else { return false };
        keys.extend(record.partition.zip(record.key.clone()));
        let sample = KeySample::of(keys.iter().cloned(), self.partitions);
        let misses = sample.misses(KeyHash::Murmur2);
        let has_rival = KeyHash::ALL.into_iter().any(|hash| sample.misses(hash) < misses);
        if sample.evident_hash().is_some() || (misses > 0 && !has_rival) {
            self.fallback = sample.evident_hash().unwrap_or(KeyHash::Murmur2);
            self.stop_learning();
            return false;
        }
        has_rival
    }

    /// Like [`learn_from_copy`](Self::learn_from_copy), but there is no doubt if the topic's own keys decide.
    pub async fn needs_later_keys(&mut self, record: &ProducerRecord) -> Result<bool, Failure> {
        if !self.learn_from_copy(record) {
            return Ok(false);
        }
        if self.sample.is_none() {
            self.sample = self.read_sample(record.key.as_deref().unwrap_or_default()).await?;
        }
        if self.sample.as_ref().is_some_and(|sample| sample.evident_hash().is_some()) {
            self.stop_learning();
        }
        Ok(self.copied_keys.is_some())
    }

    pub fn stop_learning(&mut self) {
        self.copied_keys = None;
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
        let count = self.count();
        // Records of one partition stay in order.
        let like_original = record.partition.map(|partition| partition % count.max(1));
        let partition = match &record.key {
            _ if self.arguments.keep_partitions => return Ok(record.partition),
            _ if self.arguments.partition.is_some() || self.has_class => return Ok(self.arguments.partition),
            Some(key) if count > 1 => match self.hash_for(key).await? {
                // librdkafka does not hash an empty key.
                KeyHash::Crc32 if key.is_empty() && like_original.is_some() => like_original,
                hash => Some(hash.partition(key, count)),
            },
            _ => like_original,
        };
        if let (Some(from), Some(to)) = (record.partition, partition)
            && from != to
            && !std::mem::replace(&mut self.has_moved_copy, true)
        {
            complain!("Records change partitions, the first from {from} to {to}; --keep-partitions prevents that.");
        }
        Ok(partition)
    }

    async fn hash_for(&mut self, key: &Bytes) -> Result<KeyHash, Failure> {
        if self.hash.is_none() && !std::mem::replace(&mut self.has_seen_key, true) {
            if self.sample.is_none() {
                self.sample = self.read_sample(key).await?;
            }
            self.report_hash();
        }
        // Added partitions move keys, as with any producer.
        let sampled = self.sample.as_ref().and_then(|sample| match sample.may_have_grown() {
            true => sample.evident_hash(),
            false => sample.hash_for(key),
        });
        Ok(self.hash.or(sampled).unwrap_or(self.fallback))
    }

    /// `None` if the user may not read the topic.
    async fn read_sample(&self, key: &[u8]) -> Result<Option<KeySample>, Failure> {
        match self.client.sample_keys(self.topic, self.count(), key).await {
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Ok(None),
            sample => Ok(Some(sample?)),
        }
    }

    /// Reports the hash that was inferred from the sample, unless it is clearly the hash of the Java client.
    fn report_hash(&self) {
        let Placement { topic, fallback, .. } = *self;
        let Some(sample) = &self.sample else {
            let why = format!("you may not read {topic} to see how its producers hash keys");
            return complain!(
                "WARN keys are hashed with {}, because {why}; --partitioner sets the hash",
                fallback.name()
            );
        };
        let hash = sample.evident_hash().unwrap_or(fallback);
        let (keys, misses) = (sample.key_count(), sample.misses(hash));
        if misses > 0 {
            complain!(
                "WARN {misses} of {keys} recent keys of {topic} are not in the partition that the hash {} gives them, \
                 so a record may miss the others of its key; see --partition and --partitioner",
                hash.name()
            );
        } else if hash != KeyHash::Murmur2 && keys > 0 {
            complain!("Keys are hashed with {}, like the latest records of {topic}.", hash.name());
        }
    }
}
