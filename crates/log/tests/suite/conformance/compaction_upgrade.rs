//! Logs that Kafka or a release before 0.4.0 has compacted.

use raftsman_records::{RecordBatch, patch_base_offset_and_epoch, rewrite_batch};
use raftsman_types::{LeaderEpoch, WallTime};

use super::compaction::{compact, compacted, flush_and_checkpoint, keyed, newest_of_each_key, table};
use super::rig::{NOW, Rig, small_segments, stored_batch};

fn add_segment(rig: &mut Rig) {
    rig.append(keyed(&[("filler", Some(""))]), 0);
    rig.log.roll_if_due(WallTime(i64::MAX / 2)).expect("rolled");
    flush_and_checkpoint(&mut rig.log);
}

#[test]
fn a_value_that_an_earlier_release_left_is_removed_before_its_tombstone_expires() {
    let mut rig = Rig::new(compacted());
    rig.append(keyed(&[("key", Some("old"))]), 0);
    let tombstone = RecordBatch::parse(keyed(&[("key", None)])).unwrap();
    let records: Vec<_> = tombstone.records().map(Result::unwrap).collect();
    let mut expired = rewrite_batch(&tombstone, &records, Some(0)).unwrap().to_vec();
    patch_base_offset_and_epoch(&mut expired, 1, LeaderEpoch(0));
    rig.log.append_as_follower(expired.into(), NOW).unwrap();
    add_segment(&mut rig);
    let first_dirty_after_restart = |rig: &mut Rig| {
        rig.restart();
        rig.log.restore_compacted_upto(3);
        rig.log.compaction_due(3, NOW).unwrap().map(|plan| plan.first_dirty)
    };

    assert_eq!(first_dirty_after_restart(&mut rig), Some(0), "the checkpoint alone is not trusted");
    compact(&mut rig.log, NOW);
    assert_eq!(newest_of_each_key(&rig.log)["key"].0, 1, "the tombstone outlasts the full pass");
    assert_eq!(first_dirty_after_restart(&mut rig), None, "there is only one full pass");
    add_segment(&mut rig);
    compact(&mut rig.log, NOW);
    assert!(!newest_of_each_key(&rig.log).contains_key("key"), "{:?}", table(&rig.log));
}

#[test]
fn an_epoch_may_start_anywhere_in_a_received_gap_under_any_policy() {
    let mut rig = Rig::new(small_segments());
    for (offset, epoch) in [(0, 0), (20, 2), (22, 3)] {
        rig.log.append_as_follower(stored_batch(2, offset, epoch), NOW).unwrap();
    }
    rig.restart();
    let bounds = |epoch| {
        let (_, earliest) = rig.log.end_offset_for(LeaderEpoch(epoch)).unwrap();
        (earliest, rig.log.end_of_gap_at(earliest).unwrap())
    };
    assert_eq!([0, 1, 2, 3].map(bounds), [(2, Some(20)), (2, Some(20)), (22, None), (24, None)]);
}
