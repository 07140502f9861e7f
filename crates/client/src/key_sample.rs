//! Finds out how a topic's producers hash keys, so that a record or tombstone joins the others of its key.

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_types::{StableSort, TopicPartition};

use crate::{Client, ClientError, ConsumerRecord, KeyHash, OffsetAt, ReadRequest};

const MAX_PARTITIONS: usize = 6;
const MAX_RECORDS_PER_PARTITION: i64 = 50;

/// The hash that explains the most keys of a sample, and Java's in a tie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyFit {
    pub hash: KeyHash,
    /// The distinct keys of the sample. A key counts once for each partition that has it.
    pub keys: usize,
    /// The keys that the hash puts into another partition.
    pub misses: usize,
}

impl KeyFit {
    /// `keys` are partitions and the keys that they have.
    pub fn of<'a>(keys: impl Iterator<Item = (i32, &'a [u8])>, partition_count: i32) -> KeyFit {
        let keys = BTreeSet::from_iter(keys);
        let fit = |hash: KeyHash| {
            let misses = keys.iter().filter(|(index, key)| hash.partition(key, partition_count) != *index).count();
            KeyFit { hash, keys: keys.len(), misses }
        };
        let [java, others @ ..] = KeyHash::ALL.map(fit);
        others.into_iter().fold(java, |best, other| if other.misses < best.misses { other } else { best })
    }
}

impl Client {
    /// The hash that fits the topic's latest records. The partitions to which `key` may belong are sampled first.
    ///
    /// # Errors
    /// As for [`recent_records`](Client::recent_records).
    pub async fn fit_key_hash(&self, topic: &str, partition_count: i32, key: &[u8]) -> Result<KeyFit, ClientError> {
        let records =
            self.recent_records(topic, &KeyHash::ALL.map(|hash| hash.partition(key, partition_count))).await?;
        Ok(KeyFit::of(records.iter().filter_map(|it| Some((it.partition, it.key.as_deref()?))), partition_count))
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
        ranges.stable_sort_by_key(|(.., at)| !preferred.contains(&at.partition));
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

    #[test]
    fn each_hash_is_recognized_by_its_check_value() {
        assert_eq!(KeyFit::of([].into_iter(), 997), KeyFit { hash: KeyHash::Murmur2, keys: 0, misses: 0 });
        for (hash, key, value) in [
            (KeyHash::Murmur2, "abc", 479_470_107),
            (KeyHash::Crc32, "123456789", 0xcbf4_3926_u32),
            (KeyHash::Fnv1a, "foobar", 0xbf9c_f968_u32.wrapping_neg()),
        ] {
            let keys = [((value % 997) as i32, key.as_bytes()), (0, b"placed by hand")];
            assert_eq!(KeyFit::of(keys.into_iter(), 997), KeyFit { hash, keys: 2, misses: 1 });
        }
    }
}
