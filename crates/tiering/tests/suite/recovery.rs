//! Tiered logs with old metadata, a full bucket, or a policy that changes during a round.

use raftsman_metadata::RemoteLog;
use raftsman_tiering::{Bucket, Copier, CopyError};

use crate::leader::{DELAY_MS, ListLeader, at_once, prefix};

/// Four records that only the bucket has, and the remote log after the first two.
fn tiered() -> (ListLeader, Copier, RemoteLog) {
    let leader = ListLeader::default();
    let mut copier = leader.copier(1);
    leader.after(&mut copier, |state| state.end = 2).expect("a round");
    let earlier = leader.remote();
    leader.after(&mut copier, |state| state.end = 4).expect("a round");
    leader.state.lock().start = 4;
    (leader, copier, earlier)
}

#[test]
fn old_metadata_catches_up_with_the_bucket() {
    for (start, is_old_manifest_deleted) in [(4, false), (4, true), (1, true)] {
        let (leader, mut copier, earlier) = tiered();
        if is_old_manifest_deleted {
            leader.after(&mut copier, |_| ()).unwrap();
        }
        let mut copier = leader.copier(2);
        let first =
            leader.after(&mut copier, |state| (state.remote, state.start, state.end) = (Some(earlier), start, 5));
        assert_eq!(first.is_ok(), start == 4);
        leader.after(&mut copier, |_| ()).unwrap();
        assert_eq!(leader.offsets(&leader.remote()).unwrap(), [0, 1, 2, 3, 4]);
    }
}

#[test]
fn metadata_from_before_tiering_keeps_the_records_until_tiering_is_enabled_again() {
    let (leader, ..) = tiered();
    let mut copier = leader.copier(2);
    let rejected =
        leader.after(&mut copier, |state| (state.remote, state.is_untiered, state.has_backups) = (None, true, true));
    assert!(matches!(rejected, Err(CopyError::UnknownTieredRecords(_))));
    leader.after(&mut copier, |state| state.is_untiered = false).unwrap();
    assert_eq!(leader.offsets(&leader.remote()).unwrap(), [0, 1, 2, 3]);
}

#[test]
fn a_piece_with_offsets_that_nothing_else_has_is_no_orphan() {
    // The pieces are below the local log, or beyond it.
    for local in [4, 2] {
        let (leader, _, earlier) = tiered();
        at_once(leader.delete(leader.keys(".manifest").split_off(1))).unwrap();
        let mut copier = leader.copier(2);
        leader
            .after(&mut copier, |state| (state.remote, state.start, state.end) = (Some(earlier), local, local))
            .unwrap();
        assert_eq!(leader.keys(".log").len(), 4);
    }
}

#[test]
fn retention_frees_a_full_bucket_after_the_delay() {
    let (leader, mut copier, _) = tiered();
    leader.state.lock().is_full = true;
    leader.after(&mut copier, |state| state.retention_ms = Some(state.now_ms + DELAY_MS - 3)).unwrap_err();
    assert_eq!((leader.remote().start, leader.keys(".log").len()), (3, 4));
    leader.after(&mut copier, |state| state.retention_ms = None).unwrap_err();
    assert_eq!(leader.keys(".log").len(), 1);
    leader.after(&mut copier, |state| (state.is_full, state.end) = (false, 5)).unwrap();
    assert_eq!(leader.offsets(&leader.remote()).unwrap(), [3, 4]);
}

#[test]
fn retention_that_is_raised_during_a_round_deletes_nothing() {
    let (leader, mut copier, _) = tiered();
    leader.state.lock().during_put = Some(|state| state.retention_ms = None);
    let outcome = leader.after(&mut copier, |state| state.retention_ms = Some(state.now_ms + DELAY_MS - 3));
    assert_eq!((outcome, leader.remote().start), (Err(CopyError::Superseded), 0));
}

#[test]
fn retention_is_reported_and_objects_stay_while_deletion_is_suspended() {
    let (leader, mut copier, _) = tiered();
    let retention_ms = leader.state.lock().now_ms + DELAY_MS - 3;
    leader.after(&mut copier, |state| state.retention_ms = Some(retention_ms)).unwrap();
    assert_eq!(leader.state.lock().deletions, [format!("0..3 retention.ms={retention_ms}")]);
    let mut copier = leader.copier(2);
    leader.after(&mut copier, |state| (state.retention_ms, state.keeps_objects) = (None, true)).unwrap();
    assert_eq!(leader.keys(".log").len(), 4);
    leader.after(&mut copier, |state| state.keeps_objects = false).unwrap();
    assert_eq!(leader.keys(".log").len(), 1);
}

#[test]
fn an_unknown_object_without_a_writer_id_is_kept() {
    let (leader, _, _) = tiered();
    let keys = ["3-1-7-1-9.manifest", "3-1-7-1-9-42.manifest"].map(|name| prefix().key(name));
    keys.iter().for_each(|key| at_once(leader.put(key, Vec::new())).unwrap());
    leader.after(&mut leader.copier(2), |_| ()).unwrap();
    assert_eq!(keys.map(|key| leader.keys(".manifest").contains(&key)), [true, false]);
}

#[test]
fn an_upload_that_arrived_late_is_deleted_after_a_gap_in_the_backup() {
    let leader = ListLeader::default();
    let mut copier = leader.copier(1);
    leader.after(&mut copier, |state| (state.is_untiered, state.has_backups, state.end) = (true, true, 2)).unwrap();
    let late = prefix().key("0-1-7-1-9-42.meta");
    at_once(leader.put(&late, Vec::new())).unwrap();
    leader.after(&mut copier, |_| ()).unwrap();
    assert!(leader.keys(".meta").contains(&late), "the prefix is not listed without a reason");
    leader.after(&mut copier, |state| (state.start, state.end) = (3, 4)).unwrap();
    leader.after(&mut copier, |_| ()).unwrap();
    assert!(!leader.keys(".meta").contains(&late));
}
