use std::collections::BTreeMap;
use std::fmt::Display;

use bytes::Bytes;
use raftsman_metadata::{ConfigResource, MetadataImage};
use raftsman_records::{Record, split_batches};
use raftsman_types::{BrokerEpoch, BrokerId, Offset, TopicIdPartition};

use super::truth::{BatchMark, PartitionTruth};
use crate::simulation::invariants::violation::{Checked, Violation};

const RULE: &str = "CompactionKeepsNewest";

/// A record of a compacted topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KeyedRecord {
    pub key: Option<Bytes>,
    /// `None` is a tombstone.
    pub value: Option<Bytes>,
}

impl KeyedRecord {
    pub fn of(record: &Record) -> KeyedRecord {
        let copied = |bytes: &Option<Bytes>| bytes.as_ref().map(|bytes| Bytes::copy_from_slice(bytes));
        KeyedRecord { key: copied(&record.key), value: copied(&record.value) }
    }
}

/// Decodes chunks of a log into records by offset.
pub(crate) fn records_of(at: TopicIdPartition, chunks: &[Bytes]) -> Result<BTreeMap<Offset, KeyedRecord>, Violation> {
    let unreadable = |why: String| Violation::new("logs are readable", format!("{at}: {why}"));
    let mut records = BTreeMap::new();
    for batch in chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)) {
        let batch = batch.map_err(|error| unreadable(error.to_string()))?;
        for record in batch.records() {
            let record = record.map_err(|error| unreadable(error.to_string()))?;
            records.insert(record.offset, KeyedRecord::of(&record));
        }
    }
    Ok(records)
}

/// Checks a range of a compacted log. It must hold only committed records, unchanged, and may
/// lack only tombstones and records that a newer one of their key replaces. A key whose newest
/// record is a tombstone must not end with a value.
pub(crate) fn check(
    holder: impl Display,
    at: TopicIdPartition,
    (batches, held): (&[BatchMark], &BTreeMap<Offset, KeyedRecord>),
    truth: &PartitionTruth,
    (from, upto): (Offset, Offset),
) -> Checked {
    let broken = |what: String| Err(Violation::new(RULE, format!("{at}: {holder} {what}")));
    let first = batches.partition_point(|batch| batch.last < from);
    for own in batches[first..].iter().take_while(|batch| batch.base < upto) {
        let committed = truth.batches_from(own.base).first();
        let shape = |batch: &BatchMark| (batch.base, batch.last, batch.epoch);
        if committed.map(shape) != Some(shape(own)) {
            return broken(format!("has {own:?} where {committed:?} is committed"));
        }
    }
    let mut held_values = BTreeMap::new();
    for (offset, committed) in truth.keyed.range(from..upto.max(from)) {
        match held.get(offset) {
            Some(own) if own == committed => {}
            Some(own) => return broken(format!("has {own:?} at {offset} where {committed:?} is committed")),
            None if truth.may_be_compacted_away(*offset) => {}
            None => return broken(format!("lacks {committed:?} at {offset}, the newest of its key")),
        }
        if truth.aborted.contains(offset) {
            continue;
        }
        if held.contains_key(offset) {
            held_values.insert(&committed.key, committed.value.as_ref().and(Some(offset)));
        } else if let Some(Some(older)) = held_values.get(&committed.key)
            && committed.key.as_ref().and_then(|key| truth.newest.get(key)) == Some(offset)
        {
            return broken(format!("lacks the tombstone at {offset}, but has the deleted value at {older}"));
        }
    }
    Ok(())
}

/// Checks a broker whose compaction has just removed records: its metadata must have its current
/// registration, and say that the topic is compacted.
pub(crate) fn check_policy(node: i32, epoch: BrokerEpoch, at: TopicIdPartition, image: &MetadataImage) -> Checked {
    let topic = image.topic(at.topic_id).filter(|_| image.broker_epoch(BrokerId(node)) == Some(epoch));
    match topic.and_then(|topic| image.config(&ConfigResource::topic(&*topic.name), "cleanup.policy")) {
        Some(policy) if policy.contains("compact") => Ok(()),
        policy => {
            let what = format!("{at}: broker {node} compacts, and its current cleanup.policy is {policy:?}");
            Err(Violation::new("CompactionFollowsPolicy", what))
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_records::{BatchBuilder, Compression};
    use raftsman_types::{LeaderEpoch, TopicId, Uuid};

    use super::super::truth::Truth;
    use super::*;

    const AT: TopicIdPartition = TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition: 0 };

    /// Batches of one record each: key and value.
    fn log(records: &[(&str, Option<&str>)]) -> (Vec<BatchMark>, Vec<Bytes>) {
        let batch = |(offset, (key, value)): (usize, &(&str, Option<&str>))| {
            let mut builder = BatchBuilder::new(Compression::None);
            builder.append(1, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
            builder.build(offset as i64, LeaderEpoch(0))
        };
        let mark = |offset: i64| BatchMark { base: offset, last: offset, epoch: 0, crc: 0 };
        ((0..records.len() as i64).map(mark).collect(), records.iter().enumerate().map(batch).collect())
    }

    /// The result of the check for a replica that holds the offsets `kept`.
    fn judged(records: &[(&str, Option<&str>)], kept: &[i64]) -> Checked {
        let (marks, chunks) = log(records);
        let mut truth = Truth::default();
        truth.extend(AT, &marks, &chunks, true).expect("a log without gaps");
        let mut held = records_of(AT, &chunks).expect("readable");
        held.retain(|offset, _| kept.contains(offset));
        let marks: Vec<BatchMark> = marks.into_iter().filter(|mark| kept.contains(&mark.base)).collect();
        check(1, AT, (&marks, &held), truth.partition(AT), (0, records.len() as i64))
    }

    #[test]
    fn older_records_of_a_key_and_tombstones_may_go() {
        let records = [("a", Some("1")), ("b", Some("2")), ("a", Some("3")), ("b", None)];
        assert_eq!(judged(&records, &[0, 1, 2, 3]), Ok(()));
        assert_eq!(judged(&records, &[2, 3]), Ok(()));
        assert_eq!(judged(&records, &[2]), Ok(()));
    }

    #[test]
    fn the_newest_of_a_key_may_not() {
        let records = [("a", Some("1")), ("b", Some("2")), ("a", Some("3"))];
        assert_eq!(judged(&records, &[0, 2]).expect_err("b is gone").rule, RULE);
        assert_eq!(judged(&records, &[0, 1]).expect_err("a's newest is gone").rule, RULE);
    }

    #[test]
    fn a_deleted_value_must_not_outlast_its_tombstone() {
        let records = [("a", Some("1")), ("a", Some("2")), ("a", None), ("b", Some("3"))];
        assert_eq!(judged(&records, &[0, 2, 3]), Ok(()));
        for kept in [[0, 3], [1, 3]] {
            assert_eq!(judged(&records, &kept).expect_err("a is visible again").rule, RULE);
        }
        // A lagging follower never receives a tombstone that a newer value has replaced.
        assert_eq!(judged(&[("a", Some("1")), ("a", None), ("a", Some("2"))], &[0, 2]), Ok(()));
    }

    #[test]
    fn what_is_held_is_what_was_committed() {
        let (marks, chunks) = log(&[("a", Some("1"))]);
        let mut truth = Truth::default();
        truth.extend(AT, &marks, &chunks, true).expect("a log without gaps");
        let other = records_of(AT, &log(&[("a", Some("2"))]).1).expect("readable");
        assert!(check(1, AT, (&marks, &other), truth.partition(AT), (0, 1)).is_err(), "another value");
        let held = records_of(AT, &chunks).expect("readable");
        let wider = [BatchMark { last: 3, ..marks[0] }];
        assert!(check(1, AT, (&wider, &held), truth.partition(AT), (0, 1)).is_err(), "another batch");
        assert_eq!(check(1, AT, (&marks, &held), truth.partition(AT), (0, 1)), Ok(()));
    }
}
