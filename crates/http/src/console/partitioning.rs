//! Finds out how a topic's producers hash keys, so that a record or tombstone joins the others of its key.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{KeyHash, OffsetAt, ReadRequest};
use raftsman_metadata::{Operation, Resource};
use raftsman_types::{StableSort, TopicPartition};

use super::response::Failure;
use super::user::ConsoleUser;
use super::{Shared, lag, topics};

const MAX_PARTITIONS: usize = 6;
const MAX_RECORDS_PER_PARTITION: i64 = 50;

/// Returns the key's partition and the hash that has chosen it. `partitioner` is a hash's name or `auto`.
pub(super) async fn choose(
    console: &Shared,
    user: &ConsoleUser,
    topic: &str,
    key: &[u8],
    partitioner: &str,
) -> Result<(i32, KeyHash), Failure> {
    let image = console.metadata.load();
    let count = topics::find(&image, topic)?.partitions.len() as i32;
    let candidates = KeyHash::ALL.map(|hash| hash.partition(key, count));
    let may_read = console.authorizer.permits(&image, &user.caller, Operation::Read, Resource::Topic(topic));
    let unknown =
        || Failure::bad_request(format!("partitioner must be auto, murmur2, crc32 or fnv1a, not {partitioner:?}"));
    let hash = match partitioner {
        "auto" if !may_read || candidates == [candidates[0]; 3] => KeyHash::Murmur2,
        "auto" => {
            let partitions = (0..count).map(|partition| TopicPartition { topic: topic.into(), partition }).collect();
            best_fit(&recent_keys(console, user, partitions, &candidates).await?, count)
        }
        name => KeyHash::ALL.into_iter().find(|hash| hash.name() == name).ok_or_else(unknown)?,
    };
    Ok((hash.partition(key, count), hash))
}

/// The latest keys of a few partitions, beginning with the `preferred` ones.
async fn recent_keys(
    console: &Shared,
    user: &ConsoleUser,
    partitions: Vec<TopicPartition>,
    preferred: &[i32],
) -> Result<BTreeSet<(i32, Bytes)>, Failure> {
    let image = console.metadata.load();
    let starts = lag::offsets(&user.client, &image, partitions.clone(), OffsetAt::Earliest).await;
    let mut ends = Vec::from_iter(lag::offsets(&user.client, &image, partitions, OffsetAt::Latest).await);
    ends.retain(|(at, end)| starts.get(at).is_some_and(|start| start < end));
    ends.stable_sort_by_key(|(at, _)| !preferred.contains(&at.partition));
    let mut keys = BTreeSet::new();
    for (at, end) in ends.into_iter().take(MAX_PARTITIONS) {
        let from = starts[&at].max(end - MAX_RECORDS_PER_PARTITION);
        let request = ReadRequest { from, max_bytes: 64 << 10, max_wait: Duration::ZERO, read_committed: false };
        let records = user.client.read_records(&at, request).await?.records;
        keys.extend(records.into_iter().filter_map(|record| Some((at.partition, record.key?))));
    }
    Ok(keys)
}

/// The hash that explains the most keys, and Java's in a tie.
fn best_fit(keys: &BTreeSet<(i32, Bytes)>, count: i32) -> KeyHash {
    let misses = |hash: &KeyHash| keys.iter().filter(|(index, key)| hash.partition(key, count) != *index).count();
    KeyHash::ALL.into_iter().min_by_key(misses).unwrap_or(KeyHash::Murmur2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_hash_is_recognized_by_its_check_value() {
        assert_eq!(best_fit(&BTreeSet::new(), 997), KeyHash::Murmur2);
        for (hash, key, value) in [
            (KeyHash::Murmur2, "abc", 479_470_107),
            (KeyHash::Crc32, "123456789", 0xcbf4_3926_u32),
            (KeyHash::Fnv1a, "foobar", 0xbf9c_f968_u32.wrapping_neg()),
        ] {
            assert_eq!(best_fit(&[((value % 997) as i32, key.into())].into(), 997), hash);
        }
    }
}
