use std::collections::HashMap;

use bytes::Bytes;
use raftsman_records::{BatchError, BatchHeader, NO_SEQUENCE, Record, RecordBatch, empty_batch, rewrite_batch};
use raftsman_types::{Offset, ProducerEpoch, ProducerId, WallTime};

use super::key_offsets::KeyOffsets;
use crate::producer::LastBatches;

/// Kafka's rules for the records that compaction keeps.
#[derive(Debug)]
pub(crate) struct RetentionRules<'a> {
    /// The offset map: the newest offset of each key in the dirty part of the log, up to `keys_end`.
    pub(crate) keys: &'a KeyOffsets,
    pub(crate) keys_end: Offset,
    /// The most recent batches of each producer in the log's producer state.
    pub(crate) last_batches: &'a HashMap<ProducerId, LastBatches>,
    /// Tombstones and transaction markers at or after this offset are kept even after `delete.retention.ms`.
    pub(crate) deletions_kept_from: Offset,
    pub(crate) delete_retention_ms: i64,
    pub(crate) now: WallTime,
}

/// Facts about a batch that depend on the surrounding batches.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct BatchContext {
    /// Whether the batch is data of an aborted transaction, or a marker whose transaction has no data left.
    pub(crate) is_obsolete: bool,
    /// Whether this is the last batch of the group of segments being merged. Compaction keeps at least this batch's
    /// header, which preserves the end offset of the merged segment.
    pub(crate) ends_group: bool,
    /// Whether this is the first or last batch of a leader epoch. Compaction keeps at least an empty batch in its
    /// place, because a new replica derives the epochs' start offsets from the batches.
    pub(crate) bounds_epoch: bool,
}

/// What compaction keeps of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Retained {
    All,
    /// The rewritten batch, with fewer records or a new delete horizon.
    Part(Bytes),
    Nothing,
}

impl RetentionRules<'_> {
    /// Decides what to keep of a batch.
    ///
    /// # Errors
    /// The batch cannot be rewritten.
    pub(crate) fn retain(&self, batch: &RecordBatch, context: BatchContext) -> Result<Retained, BatchError> {
        let header = batch.header();
        let is_marker = header.is_control();
        let past_horizon = self.is_past_horizon(header);
        let drop_all = context.is_obsolete && (!is_marker || past_horizon);
        if header.base_offset >= self.keys_end && !context.is_obsolete {
            return Ok(Retained::All);
        }
        let mut retained = Vec::new();
        let mut has_tombstone = false;
        if !drop_all {
            for record in batch.records() {
                // A malformed record in a batch with a valid CRC was sent that way by the client. Keep the whole batch,
                // because `Compaction::read_keys` could not read all of its keys.
                let Ok(record) = record else { return Ok(Retained::All) };
                if is_marker || self.should_retain_record(&record, past_horizon) {
                    has_tombstone |= record.value.is_none();
                    retained.push(record);
                }
            }
        }
        if retained.is_empty() {
            return Ok(self.retain_header(batch, context));
        }
        // A tombstone's retention starts only when the older records of its key are removed.
        let has_deletion =
            if is_marker { context.is_obsolete } else { has_tombstone && header.last_offset() < self.keys_end };
        let starts_horizon = has_deletion && !header.has_delete_horizon();
        if retained.len() == header.record_count as usize && !starts_horizon {
            return Ok(Retained::All);
        }
        let horizon = starts_horizon.then(|| self.now.0.saturating_add(self.delete_retention_ms));
        rewrite_batch(batch, &retained, horizon).map(Retained::Part)
    }

    /// Returns whether the batch's tombstones or its obsolete marker may be removed.
    pub(crate) fn is_past_horizon(&self, header: &BatchHeader) -> bool {
        header.last_offset() < self.deletions_kept_from
            && header.delete_horizon_ms().is_some_and(|horizon| horizon <= self.now.0)
    }

    /// Decides what to keep of a batch that has no records left.
    fn retain_header(&self, batch: &RecordBatch, context: BatchContext) -> Retained {
        let header = batch.header();
        let needs_marker = header.is_transactional() && !header.is_control();
        let kept = if self.keeps_header(batch) || (context.ends_group && !needs_marker) {
            *header
        } else if context.bounds_epoch || context.ends_group {
            // This batch may stay indefinitely. With a producer ID, it would keep its marker from expiring.
            BatchHeader {
                attributes: 0,
                producer_id: ProducerId::NONE,
                producer_epoch: ProducerEpoch::NONE,
                base_sequence: NO_SEQUENCE,
                ..*header
            }
        } else {
            return Retained::Nothing;
        };
        if header.record_count == 0 && kept == *header { Retained::All } else { Retained::Part(empty_batch(&kept)) }
    }

    fn should_retain_record(&self, record: &Record, past_horizon: bool) -> bool {
        if record.offset >= self.keys_end {
            return true;
        }
        // Drop a record without a key. It was written before compaction was enabled, because compacted topics reject
        // such records.
        let Some(key) = &record.key else { return false };
        let is_newest = self.keys.newest(key).is_none_or(|newest| record.offset >= newest);
        is_newest && (record.value.is_some() || !past_horizon)
    }

    /// Returns whether the batch's header must be kept even if all its records are removed, because it is needed to
    /// rebuild an active producer's sequence numbers or epoch.
    fn keeps_header(&self, batch: &RecordBatch) -> bool {
        let header = batch.header();
        let Some(last) = self.last_batches.get(&header.producer_id) else { return false };
        if !header.has_producer_id() {
            return false;
        }
        if last.data.is_empty() {
            return header.is_control() && header.producer_epoch == last.epoch;
        }
        last.data.contains(&header.last_offset())
    }
}

#[cfg(test)]
mod tests {
    use raftsman_records::{BatchBuilder, Compression, end_transaction_marker, patch_base_offset_and_epoch};
    use raftsman_types::LeaderEpoch;

    use super::*;

    const RETENTION_MS: i64 = 1_000;

    fn at(offset: Offset, bytes: &[u8]) -> RecordBatch {
        let mut bytes = bytes.to_vec();
        patch_base_offset_and_epoch(&mut bytes, offset, LeaderEpoch(0));
        RecordBatch::parse(bytes.into()).expect("whole")
    }

    fn batch(offset: Offset, records: &[(&str, Option<&str>)]) -> RecordBatch {
        let mut builder = BatchBuilder::new(Compression::Lz4).producer(ProducerId(1), ProducerEpoch(0), 0);
        for (key, value) in records {
            builder.append(5, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
        }
        at(offset, &builder.build(0, LeaderEpoch(0)))
    }

    fn keys(newest: &[(&str, Offset)]) -> KeyOffsets {
        let mut keys = KeyOffsets::new(1 << 16, 0.9, 100, &[3; 16]);
        assert!(newest.iter().all(|(key, offset)| keys.put(key.as_bytes(), *offset)));
        keys
    }

    fn retain(
        keys: &KeyOffsets,
        now: i64,
        last: Option<LastBatches>,
        batch: &RecordBatch,
        context: BatchContext,
    ) -> Retained {
        let last_batches = last.into_iter().map(|last| (ProducerId(1), last)).collect();
        let now = WallTime(now);
        let rules = RetentionRules {
            keys,
            keys_end: 100,
            last_batches: &last_batches,
            deletions_kept_from: 50,
            delete_retention_ms: RETENTION_MS,
            now,
        };
        rules.retain(batch, context).expect("readable")
    }

    fn plain(keys: &KeyOffsets, now: i64, batch: &RecordBatch) -> Retained {
        retain(keys, now, None, batch, BatchContext::default())
    }

    fn part(retained: Retained) -> RecordBatch {
        let Retained::Part(bytes) = retained else { panic!("a part should stay, not {retained:?}") };
        RecordBatch::parse(bytes).expect("whole")
    }

    fn offsets(batch: &RecordBatch) -> Vec<Offset> {
        batch.records().map(|record| record.expect("readable").offset).collect()
    }

    #[test]
    fn only_the_newest_record_of_a_key_stays() {
        let records = batch(10, &[("a", Some("1")), ("b", Some("2")), ("a", Some("3"))]);
        let newest = keys(&[("a", 12), ("b", 50)]);
        assert_eq!(offsets(&part(plain(&newest, 0, &records))), [12]);
        assert_eq!(plain(&keys(&[("a", 50), ("b", 50)]), 0, &records), Retained::Nothing);
        assert_eq!(offsets(&part(plain(&keys(&[("a", 12), ("b", 11)]), 0, &records))), [11, 12]);
        assert_eq!(plain(&keys(&[]), 0, &batch(10, &[("a", Some("1"))])), Retained::All);
    }

    #[test]
    fn records_after_the_known_keys_are_kept() {
        let newest = keys(&[("a", 99)]);
        assert_eq!(
            offsets(&part(plain(&newest, 0, &batch(98, &[("a", Some("0")), ("a", None), ("a", Some("2"))])))),
            [99, 100]
        );
        assert_eq!(plain(&newest, 0, &batch(100, &[("a", None)])), Retained::All);
    }

    #[test]
    fn a_tombstone_is_kept_for_delete_retention_ms() {
        let tombstone = batch(10, &[("a", None)]);
        let newest = keys(&[("a", 10)]);
        let marked = part(plain(&newest, 500, &tombstone));
        assert_eq!(marked.header().delete_horizon_ms(), Some(500 + RETENTION_MS));
        assert_eq!(offsets(&marked), [10]);
        assert_eq!(plain(&newest, 500 + RETENTION_MS - 1, &marked), Retained::All, "its time does not begin anew");
        assert_eq!(plain(&newest, 500 + RETENTION_MS, &marked), Retained::Nothing);
        assert_eq!(plain(&keys(&[("a", 20)]), 500, &tombstone), Retained::Nothing, "a newer record follows");
    }

    #[test]
    fn tombstones_and_markers_that_a_replica_lacks_are_kept() {
        let none = keys(&[]);
        let spent = BatchContext { is_obsolete: true, ..BatchContext::default() };
        for (offset, expected) in [(49, Retained::Nothing), (50, Retained::All)] {
            let tombstone = part(plain(&none, 0, &batch(offset, &[("a", None)])));
            assert_eq!(plain(&none, RETENTION_MS, &tombstone), expected);
            for commit in [false, true] {
                let marker = at(offset, &end_transaction_marker(ProducerId(1), ProducerEpoch(0), commit, 0, 5));
                let marked = part(retain(&none, 0, None, &marker, spent));
                assert_eq!(retain(&none, RETENTION_MS, None, &marked, spent), expected);
            }
        }
    }

    #[test]
    fn the_last_sequences_of_a_producer_are_kept() {
        let records = batch(10, &[("a", Some("1")), ("b", Some("2"))]);
        let newer = keys(&[("a", 50), ("b", 50)]);
        let last = |data: &[Offset]| Some(LastBatches { data: data.to_vec(), epoch: ProducerEpoch(0) });
        let left = part(retain(&newer, 0, last(&[11, 70]), &records, BatchContext::default()));
        assert_eq!((left.header().record_count, left.header().last_sequence()), (0, 1));
        assert_eq!(retain(&newer, 0, last(&[11]), &left, BatchContext::default()), Retained::All);
        assert_eq!(retain(&newer, 0, last(&[70]), &left, BatchContext::default()), Retained::Nothing);
        assert_eq!(retain(&newer, 0, last(&[]), &left, BatchContext::default()), Retained::Nothing);
    }

    #[test]
    fn the_last_batch_of_a_segment_keeps_its_header() {
        let newer = keys(&[("a", 50)]);
        let context = BatchContext { ends_group: true, ..BatchContext::default() };
        let left = part(retain(&newer, 0, None, &batch(10, &[("a", Some("1"))]), context));
        assert_eq!((left.header().record_count, left.last_offset()), (0, 10));
    }

    #[test]
    fn a_header_that_only_marks_a_boundary_belongs_to_no_transaction() {
        let builder = BatchBuilder::new(Compression::None).producer(ProducerId(1), ProducerEpoch(0), 0);
        let data = at(10, &builder.transactional(true).append(5, Some(b"a"), None, &[]).build(0, LeaderEpoch(0)));
        for ends_group in [false, true] {
            let context = BatchContext { is_obsolete: true, ends_group, bounds_epoch: !ends_group };
            let left = part(retain(&keys(&[]), 0, None, &data, context));
            assert!(!left.header().is_transactional() && left.last_offset() == 10);
        }
    }

    #[test]
    fn aborted_data_is_removed_before_its_marker() {
        let none = keys(&[]);
        let spent = BatchContext { is_obsolete: true, ..BatchContext::default() };
        assert_eq!(retain(&none, 0, None, &batch(10, &[("a", Some("1"))]), spent), Retained::Nothing);
        assert_eq!(retain(&none, 0, None, &batch(200, &[("a", Some("1"))]), spent), Retained::Nothing);
        let marker = at(11, &end_transaction_marker(ProducerId(1), ProducerEpoch(0), false, 0, 5));
        assert_eq!(plain(&none, 0, &marker), Retained::All, "data of it is left");
        let marked = part(retain(&none, 100, None, &marker, spent));
        assert_eq!(marked.header().delete_horizon_ms(), Some(100 + RETENTION_MS));
        assert!(marked.control_record().expect("readable").is_some());
        assert_eq!(retain(&none, 100 + RETENTION_MS - 1, None, &marked, spent), Retained::All);
        assert_eq!(retain(&none, 100 + RETENTION_MS, None, &marked, spent), Retained::Nothing);
        let known_by_it = Some(LastBatches { data: Vec::new(), epoch: ProducerEpoch(0) });
        let left = part(retain(&none, 100 + RETENTION_MS, known_by_it, &marked, spent));
        assert!(left.is_control() && left.header().record_count == 0);
    }

    #[test]
    fn unreadable_batches_are_kept_unchanged() {
        let mut bytes = batch(10, &[("a", Some("1"))]).bytes().to_vec();
        bytes.truncate(70);
        let length = (70 - 12i32).to_be_bytes();
        bytes[8..12].copy_from_slice(&length);
        assert_eq!(plain(&keys(&[("a", 50)]), 0, &at(10, &bytes)), Retained::All);
    }
}
