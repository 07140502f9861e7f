//! Detects how a topic's producers hash keys, so that a new record or tombstone goes to its key's partition.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use raftsman_types::TopicPartition;

use crate::{Client, ClientError, ConsumerRecord, KeyHash, OffsetAt, ReadRequest};

const MAX_PARTITIONS: usize = 6;
const MAX_RECORDS_PER_PARTITION: i64 = 50;

/// A hash is evident only if the odds against a chance match are at least this high.
const MIN_ODDS: u64 = 1_000;
/// One in this many keys may contradict an evident hash, for example because its partition was chosen manually.
const KEYS_PER_MISS: usize = 10;

/// Keys and the partitions that have them.
#[derive(Debug, Clone)]
pub struct KeySample {
    keys: BTreeSet<(i32, Bytes)>,
    partition_count: i32,
    evident_hash: Option<KeyHash>,
    may_have_grown: bool,
}

impl KeySample {
    /// Ignores empty keys, which librdkafka spreads at random.
    pub fn of(keys: impl Iterator<Item = (i32, Bytes)>, partition_count: i32) -> KeySample {
        let keys = BTreeSet::from_iter(keys.filter(|(_, key)| !key.is_empty()));
        let may_have_grown = keys.iter().all(|(index, key)| {
            (index.saturating_add(1)..=partition_count).any(|count| KeyHash::Murmur2.partition(key, count) == *index)
        });
        let sample = KeySample { keys, partition_count, evident_hash: None, may_have_grown };
        let best = KeyHash::ALL.into_iter().min_by_key(|hash| sample.misses(*hash));
        KeySample { evident_hash: best.filter(|hash| sample.is_evident(*hash)), ..sample }
    }

    fn is_evident(&self, hash: KeyHash) -> bool {
        let (keys, misses) = (self.key_count(), self.misses(hash));
        // Each miss cancels a hit.
        let hits = u32::try_from(keys.saturating_sub(2 * misses)).unwrap_or(u32::MAX);
        misses * KEYS_PER_MISS <= keys
            && u64::from(self.partition_count.unsigned_abs()).saturating_pow(hits) >= MIN_ODDS
    }

    /// A key counts once for each partition that has it.
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// How many keys the hash puts into another partition.
    pub fn misses(&self, hash: KeyHash) -> usize {
        self.keys.iter().filter(|(index, key)| hash.partition(key, self.partition_count) != *index).count()
    }

    /// The hash that matches nearly all keys, and too many for chance. Java's hash wins a tie.
    pub fn evident_hash(&self) -> Option<KeyHash> {
        self.evident_hash
    }

    /// Whether Java's hash may have placed all keys before partitions were added. A key that fits another hash is then
    /// no evidence.
    pub fn may_have_grown(&self) -> bool {
        self.may_have_grown
    }

    /// The evident hash, or else a hash that matches all sampled keys, provided that the sample contains `key`.
    pub fn hash_for(&self, key: &Bytes) -> Option<KeyHash> {
        let has_key = |hash: &KeyHash| self.keys.contains(&(hash.partition(key, self.partition_count), key.clone()));
        self.evident_hash.or_else(|| KeyHash::ALL.into_iter().filter(has_key).find(|hash| self.misses(*hash) == 0))
    }
}

impl Client {
    /// The keys of the topic's latest records. The partitions to which `key` may belong are sampled first.
    ///
    /// # Errors
    /// As for [`recent_records`](Client::recent_records).
    pub async fn sample_keys(&self, topic: &str, partition_count: i32, key: &[u8]) -> Result<KeySample, ClientError> {
        let records =
            self.recent_records(topic, &KeyHash::ALL.map(|hash| hash.partition(key, partition_count))).await?;
        Ok(KeySample::of(records.into_iter().filter_map(|it| Some((it.partition, it.key?))), partition_count))
    }

    /// The latest records of a few partitions, beginning with the `preferred` ones. Skips offline partitions.
    ///
    /// # Errors
    /// The client may not read the topic, or a leader does not respond.
    pub async fn recent_records(&self, topic: &str, preferred: &[i32]) -> Result<Vec<ConsumerRecord>, ClientError> {
        let metadata = self.describe_topics(Some(&[topic])).await?;
        let online = metadata.topics.values().flat_map(|it| &it.partitions).filter(|it| it.leader.is_some());
        let partitions = Vec::from_iter(online.map(|it| TopicPartition { topic: topic.into(), partition: it.index }));
        let starts = self.plan_at(partitions.clone(), OffsetAt::Earliest).await?;
        let ends = self.plan_at(partitions, OffsetAt::Latest).await?;
        let ranges = ends.into_iter().filter_map(|(at, (end, _))| Some((starts.get(&at)?.0, end, at)));
        let mut ranges = Vec::from_iter(ranges.filter(|(start, end, _)| start < end));
        ranges.sort_by_key(|(.., at)| !preferred.contains(&at.partition));
        let mut records = Vec::new();
        for (start, end, at) in ranges.into_iter().take(MAX_PARTITIONS) {
            let from = start.max(end - MAX_RECORDS_PER_PARTITION);
            let request = ReadRequest { from, max_bytes: 64 << 10, max_wait: Duration::ZERO, read_committed: false };
            records.extend(self.read_records(&at, request).await?.records);
        }
        Ok(records)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(hash: KeyHash, keys: usize, partitions: i32) -> impl Iterator<Item = (i32, Bytes)> {
        (0..keys)
            .map(|number| Bytes::from(format!("key-{number}")))
            .map(move |it| (hash.partition(&it, partitions), it))
    }

    #[test]
    fn each_hash_is_recognized_by_its_check_value() {
        for (hash, key, value) in [
            (KeyHash::Murmur2, "abc", 479_470_107),
            (KeyHash::Crc32, "123456789", 0xcbf4_3926_u32),
            (KeyHash::Fnv1a, "foobar", 0xbf9c_f968_u32.wrapping_neg()),
        ] {
            let keys = [((value % 997) as i32, Bytes::from(key)), (0, "by hand".into())];
            assert_eq!(KeySample::of(keys.iter().cloned(), 997).hash_for(&key.into()), None);
            let sample = KeySample::of(keys.into_iter().take(1), 997);
            assert_eq!(sample.hash_for(&key.into()), Some(hash));
            assert_eq!(sample.hash_for(&"another".into()), None);
        }
    }

    #[test]
    fn added_partitions_are_told_from_another_hash() {
        for (before, after) in [(1, 2), (3, 5), (6, 12)] {
            let keys = written(KeyHash::Murmur2, 20, before).chain(written(KeyHash::Murmur2, 5, after));
            assert!(KeySample::of(keys, after).may_have_grown());
            assert!(!KeySample::of(written(KeyHash::Crc32, 20, after), after).may_have_grown());
        }
    }

    #[test]
    fn a_hash_is_evident_only_beyond_chance() {
        for hash in KeyHash::ALL {
            let empty_keys = (0..3).map(|partition| (partition, Bytes::new()));
            assert_eq!(KeySample::of(written(hash, 9, 3).chain(empty_keys), 3).evident_hash(), Some(hash));
            let by_hand = (0..6).map(|partition| (partition, Bytes::from("by hand")));
            assert_eq!(KeySample::of(written(hash, 60, 6).chain(by_hand), 6).evident_hash(), Some(hash));
            assert_eq!(KeySample::of(written(hash, 3, 6), 6).evident_hash(), None);
        }
        for keys in 0..60 {
            assert_eq!(KeySample::of(written(KeyHash::Murmur2, keys, 3), 4).evident_hash(), None, "{keys}");
        }
    }
}
