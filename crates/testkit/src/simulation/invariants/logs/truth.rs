use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_records::{Record, RecordBatch, split_batches};
use raftsman_types::{Offset, ProducerId, TopicIdPartition};

use super::marker::LoggedMarker;
use crate::simulation::invariants::violation::{Checked, Violation};

/// A record of a compacted topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyedRecord {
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

/// The fields of a batch that the rules compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchMark {
    pub base: i64,
    pub last: i64,
    pub epoch: i32,
    pub crc: u32,
}

impl BatchMark {
    pub fn of(batch: &RecordBatch) -> BatchMark {
        let (epoch, crc) = (batch.header().partition_leader_epoch.0, batch.header().crc);
        BatchMark { base: batch.base_offset(), last: batch.last_offset(), epoch, crc }
    }
}

/// Every record that was ever committed, which means that some leader's high watermark has passed
/// it. It only grows.
#[derive(Debug, Default)]
pub struct Truth {
    partitions: BTreeMap<TopicIdPartition, PartitionTruth>,
}

/// The committed records of one partition.
#[derive(Debug, Default)]
pub struct PartitionTruth {
    pub(crate) batches: Vec<BatchMark>,
    /// The identifier of each record, by offset; see [`known_by`].
    pub values: BTreeMap<Offset, Bytes>,
    /// The keys and values of a compacted topic's records.
    pub(crate) keyed: BTreeMap<Offset, KeyedRecord>,
    /// In a compacted topic, the offset of each key's newest record outside of open and aborted
    /// transactions.
    pub(super) newest: BTreeMap<Bytes, Offset>,
    /// Keys and offsets of the records in open transactions.
    pending: BTreeMap<ProducerId, Vec<(Bytes, Offset)>>,
    /// Records of aborted transactions.
    pub(super) aborted: BTreeSet<Offset>,
    /// The offset after the last transactional batch or marker.
    pub(crate) transactional_end: Offset,
    /// The offset after the last batch outside a transaction.
    pub(crate) plain_end: Offset,
    pub(crate) has_markers: bool,
    pub(crate) has_tombstones: bool,
}

/// The bytes that identify a record: its value, or for a tombstone a header.
pub(crate) fn known_by(record: &Record) -> Bytes {
    let header = || record.headers.first().and_then(|header| header.value.clone());
    record.value.clone().or_else(header).unwrap_or_default()
}

impl PartitionTruth {
    /// The offset after the last committed record.
    pub fn end(&self) -> Offset {
        self.batches.last().map_or(0, |batch| batch.last + 1)
    }

    /// The batches that hold offsets from `from` on.
    pub fn batches_from(&self, from: Offset) -> &[BatchMark] {
        let first = self.batches.partition_point(|batch| batch.last < from);
        &self.batches[first..]
    }

    /// Whether a record is the newest of its key.
    pub(crate) fn is_newest(&self, offset: Offset) -> bool {
        self.keyed.get(&offset).and_then(|record| self.newest.get(record.key.as_ref()?)) == Some(&offset)
    }

    /// Whether a record may be gone from a compacted log: there is a newer one of its key, it is a
    /// tombstone, or its transaction was aborted. Markers may be gone, too.
    pub fn may_be_compacted_away(&self, offset: Offset) -> bool {
        self.keyed.get(&offset).is_some_and(|record| {
            let newest = record.key.as_ref().and_then(|key| self.newest.get(key));
            record.value.is_none() || self.aborted.contains(&offset) || newest.is_some_and(|newest| *newest > offset)
        })
    }
}

impl PartitionTruth {
    fn end_transaction(&mut self, marker: &LoggedMarker) {
        self.has_markers = true;
        for (key, offset) in self.pending.remove(&marker.producer.id).unwrap_or_default() {
            if marker.end == TransactionEnd::Committed {
                let newest = self.newest.entry(key).or_default();
                *newest = offset.max(*newest);
            } else {
                self.aborted.insert(offset);
            }
        }
    }
}

impl Truth {
    pub fn partition(&self, at: TopicIdPartition) -> &PartitionTruth {
        static NONE: PartitionTruth = PartitionTruth {
            batches: Vec::new(),
            values: BTreeMap::new(),
            keyed: BTreeMap::new(),
            newest: BTreeMap::new(),
            pending: BTreeMap::new(),
            aborted: BTreeSet::new(),
            transactional_end: 0,
            plain_end: 0,
            has_markers: false,
            has_tombstones: false,
        };
        self.partitions.get(&at).unwrap_or(&NONE)
    }

    pub fn partitions(&self) -> impl Iterator<Item = (&TopicIdPartition, &PartitionTruth)> {
        self.partitions.iter()
    }

    /// Adds batches that a leader's high watermark has passed. They must follow the committed end
    /// without a gap. `keyed` is for compacted topics.
    pub fn extend(&mut self, at: TopicIdPartition, marks: &[BatchMark], bytes: &[Bytes], keyed: bool) -> Checked {
        let truth = self.partitions.entry(at).or_default();
        let end = truth.end();
        for mark in marks {
            if mark.base != truth.end() {
                let what = format!("{at}: a batch at {} is committed after {}", mark.base, truth.end());
                return Err(Violation::new("no gaps among committed records", what));
            }
            truth.batches.push(*mark);
        }
        for batch in bytes.iter().flat_map(|chunk| split_batches(chunk.clone(), false)) {
            let unreadable =
                |e: &dyn std::fmt::Display| Violation::new("committed records are readable", e.to_string());
            let batch = batch.map_err(|e| unreadable(&e))?;
            if batch.base_offset() < end || batch.last_offset() >= truth.end() {
                continue;
            }
            match batch.is_transactional() {
                true => truth.transactional_end = batch.last_offset() + 1,
                false => truth.plain_end = batch.last_offset() + 1,
            }
            if let Some(marker) = LoggedMarker::of(at, &batch)? {
                truth.end_transaction(&marker);
            }
            if batch.is_control() {
                continue;
            }
            let transaction = batch.is_transactional().then(|| batch.header().producer_id);
            for record in batch.records() {
                let record = record.map_err(|e| unreadable(&e))?;
                truth.values.insert(record.offset, Bytes::copy_from_slice(&known_by(&record)));
                truth.has_tombstones |= record.value.is_none();
                if keyed {
                    let says = KeyedRecord::of(&record);
                    match (&says.key, transaction) {
                        (Some(key), None) => drop(truth.newest.insert(key.clone(), record.offset)),
                        (Some(key), Some(producer)) => {
                            truth.pending.entry(producer).or_default().push((key.clone(), record.offset));
                        }
                        (None, _) => {}
                    }
                    truth.keyed.insert(record.offset, says);
                }
            }
        }
        Ok(())
    }
}
