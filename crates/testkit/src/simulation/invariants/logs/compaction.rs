use std::collections::BTreeMap;
use std::fmt::Display;

use bytes::Bytes;
use raftsman_metadata::{ConfigResource, MetadataImage};
use raftsman_records::split_batches;
use raftsman_types::{BrokerEpoch, BrokerId, Offset, TopicIdPartition};

use super::truth::{BatchMark, KeyedRecord, PartitionTruth};
use crate::simulation::invariants::violation::{Checked, Violation};

const RULE: &str = "CompactionKeepsNewest";

/// Decodes chunks of a log into records by offset.
pub fn records_of(at: TopicIdPartition, chunks: &[Bytes]) -> Result<BTreeMap<Offset, KeyedRecord>, Violation> {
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
pub fn check(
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
        // A repair ends a segment with an empty batch if compaction has removed the last batch on the other replicas.
        let is_filler = own.base == own.last
            && !held.contains_key(&own.last)
            && committed.is_some_and(|batch| (batch.last, batch.epoch) == (own.last, own.epoch));
        if committed.map(shape) != Some(shape(own)) && !is_filler {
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
