//! Tests the repair of corrupt and missing objects in tiered storage.

use std::ops::Range;

use raftsman_tiering::Bucket;
use raftsman_types::Offset;

use super::{AT, TIERED, Tiering, await_condition, read_at};
use crate::{FetchError, SkipOutcome};

impl Tiering {
    fn first_key(&self, suffix: &str) -> String {
        self.bucket.memory.objects().into_keys().find(|key| key.ends_with(suffix)).unwrap()
    }

    fn flip_last_bit(&self, suffix: &str) {
        let key = self.first_key(suffix);
        let mut bytes = self.bucket.memory.objects()[&key].to_vec();
        *bytes.last_mut().unwrap() ^= 1;
        self.block_on(self.leader, self.bucket.put(&key, vec![bytes.into()])).unwrap();
    }

    fn await_unrecoverable(&self, offsets: Range<Offset>) {
        await_condition("the offsets are reported", || {
            let findings = self.manager(self.leader).repair_status().findings;
            findings.iter().any(|finding| finding.is_unrecoverable && finding.offsets == Some(offsets.clone()))
        });
    }

    fn await_repair(&self) {
        await_condition("the object is repaired", || {
            let status = self.manager(self.leader).repair_status();
            status.repaired == 1 && status.findings.is_empty()
        });
    }

    fn skip(&self, offsets: Range<Offset>) -> SkipOutcome {
        self.block_on(self.leader, self.manager(self.leader).skip_corrupt(AT, offsets))
    }

    fn assert_skips(&self, offsets: Range<Offset>) {
        assert_eq!(self.skip(offsets.clone()), SkipOutcome { skipped: vec![offsets], obstacle: None });
    }
}

#[test]
fn the_next_leader_reports_a_corrupt_object_and_skips_only_its_corrupt_batch() {
    let mut tiering = Tiering::start(2, &TIERED[..2]);
    tiering.disable_rolling_by_age();
    [1, 2].into_iter().for_each(|value| tiering.write(&[value]));
    tiering.set(&TIERED);
    tiering.await_off_disks();
    tiering.write_to_bucket(&[3]);
    tiering.flip_last_bit(".log");
    tiering.fetch(read_at(0)).unwrap_err();
    tiering.await_unrecoverable(1..2);
    tiering.elect(2, &[1, 2]);
    tiering.await_unrecoverable(1..2);
    assert_eq!(tiering.fetch(read_at(0)), Err(FetchError::Corrupt));
    assert_eq!(tiering.skip(0..1), SkipOutcome::default());
    tiering.assert_skips(1..2);
    tiering.elect(1, &[1, 2]);
    assert_eq!(tiering.read(0), [1, 3]);
    tiering.await_no_garbage();
}

#[test]
fn a_missing_object_is_repaired_from_a_replica() {
    let tiering = Tiering::start(2, &TIERED[..2]);
    tiering.set(&[("internal.segment.bytes", "100")]);
    [1, 2].into_iter().for_each(|value| tiering.write(&[value]));
    let leader = tiering.manager(1).partition(AT).unwrap();
    await_condition("a segment is uploaded", || tiering.measures().is_some_and(|measures| measures.log.end > 0));
    tiering.block_on(1, tiering.bucket.delete(vec![tiering.first_key(".log")])).unwrap();
    // Empty the leader's segment file, so that only the follower still has the first record.
    std::fs::write(tiering.path(1).join(format!("orders-0/{:020}.log", 0)), []).unwrap();
    let paused = tiering.manager(1).inner.core.findings.repairs.blocking_lock();
    tiering.block_on(1, leader.tiering().examine_object(0)).unwrap();
    await_condition("the object is repaired", || tiering.manager(1).repair_status().repaired == 1);
    tiering.set(&TIERED);
    tiering.await_off_disks();
    assert_eq!(tiering.read(0), [1, 2]);
    drop(paused);
}

#[test]
fn a_corrupt_index_is_rebuilt_with_its_aborted_transactions() {
    let tiering = Tiering::start(1, &TIERED[..2]);
    tiering.write_in_transaction(7, 0, 1);
    tiering.write_in_transaction(8, 0, 2);
    tiering.write_in_transaction(9, 0, 3);
    tiering.end_transaction(7, false);
    // Use small segments, so that the other two transaction markers are uploaded in later objects.
    tiering.set(&[("internal.segment.bytes", "150")]);
    tiering.end_transaction(8, true);
    tiering.end_transaction(9, false);
    tiering.set(&TIERED);
    tiering.await_off_disks();
    tiering.flip_last_bit(".meta");
    let _may_be_repaired = tiering.fetch(read_at(0));
    tiering.await_repair();
    assert_eq!(tiering.read(0), [2]);
}

#[test]
fn adjacent_indexes_are_rebuilt_with_a_transaction_across_them() {
    let tiering = Tiering::start(1, &TIERED[..2]);
    tiering.set(&[("internal.segment.bytes", "100")]);
    tiering.write_in_transaction(7, 0, 1);
    tiering.write(&[2]);
    tiering.end_transaction(7, false);
    tiering.set(&TIERED);
    tiering.await_off_disks();
    let indexes = tiering.bucket.memory.objects().into_keys().filter(|key| key.ends_with(".meta"));
    indexes.for_each(|key| tiering.flip_last_bit(&key));
    await_condition("the indexes are rebuilt", || (0..3).all(|offset| tiering.fetch(read_at(offset)).is_ok()));
    assert_eq!(tiering.read(0), [2]);
}

#[test]
fn a_flipped_bit_in_a_manifest_is_corrected() {
    let tiering = Tiering::start(1, &TIERED);
    tiering.write_to_bucket(&[1, 2]);
    tiering.await_no_garbage();
    tiering.flip_last_bit(".manifest");
    tiering.write(&[3]);
    tiering.await_repair();
    tiering.await_off_disks();
    assert_eq!(tiering.read(0), [1, 2, 3]);
}

#[test]
fn the_records_of_a_corrupt_manifest_are_skipped_and_uploads_continue() {
    let tiering = Tiering::start(1, &TIERED);
    tiering.write_to_bucket(&[1, 2]);
    tiering.await_no_garbage();
    tiering.block_on(1, tiering.bucket.put(&tiering.first_key(".manifest"), vec![vec![7; 50].into()])).unwrap();
    tiering.write(&[3]);
    tiering.await_unrecoverable(0..2);
    tiering.assert_skips(0..2);
    tiering.await_off_disks();
    assert_eq!(tiering.read(0), [3]);
}

#[test]
fn an_outage_is_neither_reported_as_corruption_nor_skipped() {
    let tiering = Tiering::start(1, &TIERED);
    tiering.write_to_bucket(&[1]);
    tiering.fail(Some(".log"));
    assert_eq!(tiering.fetch(read_at(0)), Err(FetchError::Bucket));
    let outcome = tiering.skip(0..1);
    assert!(outcome.skipped.is_empty() && outcome.obstacle.is_some());
    assert_eq!(tiering.manager(1).repair_status().findings, []);
    tiering.fail(None);
    assert_eq!(tiering.read(0), [1]);
}
