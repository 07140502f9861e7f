use raftsman_metadata::RemoteLogUse;
use raftsman_tiering::{Bucket, Copier, ListedBackups, SnapshotName, is_incomplete};

use crate::leader::{DELAY_MS, ListLeader, State, at_once};

/// A log of three records that is not tiered, after its first backup.
fn backed_up(adjust: impl FnOnce(&mut State)) -> (ListLeader, Copier) {
    let leader = ListLeader::default();
    let mut copier = leader.copier(1);
    adjust(&mut leader.state.lock());
    let outcome =
        leader.after(&mut copier, |state| (state.end, state.is_untiered, state.has_backups) = (3, true, true));
    assert_eq!(outcome.is_err(), leader.state.lock().is_full);
    (leader, copier)
}

fn take_snapshot(leader: &ListLeader) -> String {
    let key = format!("cluster/backups/0000000000000-{}-0.snapshot", leader.state.lock().metadata_version);
    at_once(leader.bucket.put(&key, Vec::new())).expect("it is in memory");
    key
}

#[test]
fn compaction_during_an_upload_never_commits_a_mixture_of_two_states() {
    // Without and with an earlier compaction: an incremental copy, and a replacement.
    for removed in [&[][..], &[3]] {
        let (leader, mut copier) = backed_up(|state| state.is_compacted = true);
        leader.state.lock().removed.extend(removed);
        leader.state.lock().during_put = Some(|state| (state.end, state.removed) = (8, [0, 3, 5].into()));
        leader.after(&mut copier, |state| state.end = 7).unwrap();
        let copied = leader.offsets(&leader.remote()).unwrap();
        assert!(copied == [0, 1, 2] || copied == [1, 2, 4, 6, 7], "{copied:?}");
        leader.after(&mut copier, |_| ()).unwrap();
        assert_eq!(leader.offsets(&leader.remote()).unwrap(), [1, 2, 4, 6, 7]);
        assert!(!leader.state.lock().is_paused);
    }
}

#[test]
fn the_delay_of_a_replaced_backup_begins_after_the_upload() {
    let (leader, mut copier) = backed_up(|state| state.is_compacted = true);
    let replaced = leader.remote();
    leader.state.lock().during_put = Some(|state| state.now_ms += DELAY_MS);
    leader.after(&mut copier, |state| (state.end, state.removed) = (5, [3].into())).unwrap();
    assert_eq!((leader.remote().end, leader.offsets(&replaced).unwrap()), (5, vec![0, 1, 2]));
}

#[test]
fn a_replacement_does_not_end_within_a_transaction_that_compaction_may_have_used() {
    let (leader, mut copier) = backed_up(|state| state.is_compacted = true);
    leader.after(&mut copier, |state| (state.end, state.unstable, state.removed) = (7, 2, [3].into())).unwrap();
    assert_eq!(leader.remote().end, 3);
    assert!(leader.state.lock().is_paused);
    leader.after(&mut copier, |state| state.unstable = 0).unwrap();
    assert_eq!(leader.offsets(&leader.remote()).unwrap(), [0, 1, 2, 4, 5, 6]);
}

#[test]
fn compacted_records_leave_the_bucket_when_the_topic_stops_being_compacted() {
    for is_untiered in [true, false] {
        let (leader, mut copier) = backed_up(|state| state.is_compacted = true);
        leader.state.lock().removed.insert(0);
        leader.after(&mut copier, |state| (state.is_compacted, state.is_untiered) = (false, is_untiered)).unwrap();
        assert_eq!(leader.remote().usage == RemoteLogUse::Backup, is_untiered);
        assert_eq!(leader.offsets(&leader.remote()).unwrap(), [1, 2]);
    }
}

#[test]
fn a_corrupt_backup_is_replaced_and_never_emptied() {
    for suffix in [".manifest", ".log"] {
        let (leader, _) = backed_up(|_| ());
        let (before, mut copier) = (leader.remote(), leader.copier(2));
        at_once(leader.delete(leader.keys(suffix))).unwrap();
        for _ in 0..3 {
            leader.after(&mut copier, |state| state.is_full = true).unwrap_err();
            assert_eq!((leader.remote(), leader.state.lock().is_paused), (before.clone(), false));
        }
        leader.after(&mut copier, |state| state.is_full = false).unwrap();
        leader.after(&mut copier, |_| ()).unwrap();
        assert_eq!((leader.offsets(&leader.remote()).unwrap(), leader.keys("").len()), (vec![0, 1, 2], 7));
    }
}

#[test]
fn a_backup_is_incomplete_until_its_first_copy_has_finished() {
    let (leader, mut copier) = backed_up(|state| state.is_full = true);
    leader.state.lock().end = 20;
    leader.state.lock().is_full = false;
    while leader.remote().end < 20 {
        assert!(is_incomplete(&leader.remote()));
        at_once(copier.round(&leader)).unwrap();
    }
    assert!(!is_incomplete(&leader.remote()));
}

#[test]
fn objects_stay_as_long_as_a_listed_backup_refers_to_them() {
    let changes: [fn(&mut State); 3] = [
        |state| (state.start, state.end) = (3, 4),
        |state| (state.start, state.is_full) = (3, true),
        |state| state.has_backups = false,
    ];
    for change in changes {
        let (leader, mut copier) = backed_up(|_| ());
        let (listed, snapshot) = (leader.remote(), take_snapshot(&leader));
        let mut wait =
            || (0..3).for_each(|_| assert!(leader.after(&mut copier, change).is_ok() || leader.state.lock().is_full));
        wait();
        assert_eq!(leader.offsets(&listed).unwrap(), [0, 1, 2]);
        take_snapshot(&leader);
        at_once(leader.delete(vec![snapshot])).unwrap();
        wait();
        assert!(leader.keys(".log").len() <= 1);
    }
}

#[test]
fn snapshots_are_ordered_by_generation_and_version_whatever_the_clock_says() {
    let leader = ListLeader::default();
    let names = [(1, "9"), (2, "3"), (9, "4-2"), (4, "10-2"), (3, "2-3")];
    let keys = names.map(|(time, rest)| format!("cluster/backups/{time:013}-{rest}.snapshot"));
    keys.iter().for_each(|key| at_once(leader.put(key, Vec::new())).unwrap());
    let listed = at_once(SnapshotName::list(&leader, "cluster")).unwrap();
    assert_eq!(Vec::from_iter(listed.iter().map(|name| name.key("cluster"))), keys);
}

#[test]
fn erased_values_leave_the_backup_of_a_large_log_after_the_delay() {
    let (leader, mut copier) = backed_up(|state| (state.is_compacted, state.bytes) = (true, 1 << 30));
    leader.after(&mut copier, |state| (state.removed, state.compacted_upto) = ([0].into(), 1)).unwrap();
    leader.state.lock().now_ms -= 1;
    leader.after(&mut copier, |state| (state.removed, state.compacted_upto) = ([0, 1].into(), 2)).unwrap();
    assert_eq!(leader.offsets(&leader.remote()).unwrap(), [1, 2]);
    leader.after(&mut copier, |_| ()).unwrap();
    assert_eq!(leader.offsets(&leader.remote()).unwrap(), [2]);
}

#[test]
fn rejected_deletions_do_not_hold_up_a_backlog() {
    let (leader, mut copier) = backed_up(|_| ());
    leader.after(&mut copier, |state| state.end = 4).unwrap();
    leader.after(&mut copier, |state| (state.end, state.rejects_deletes) = (40, true)).unwrap_err();
    assert_eq!(leader.remote().end, 40);
}

#[test]
fn restored_metadata_keeps_later_backups_before_its_own_first_snapshot() {
    let (leader, mut copier) = backed_up(|_| ());
    let earlier = leader.remote();
    leader.after(&mut copier, |state| (state.end, state.metadata_version) = (4, 100)).unwrap();
    take_snapshot(&leader);
    let (listed, mut copier) = (leader.remote(), leader.copier(2));
    leader.after(&mut copier, |state| (state.remote, state.metadata_version) = (Some(earlier), 10)).unwrap();
    assert_eq!(leader.offsets(&listed).unwrap(), [0, 1, 2, 3]);
}

#[test]
fn only_leftover_snapshots_of_an_earlier_release_let_retention_continue() {
    let leader = ListLeader::default();
    for (name, is_protected) in [("5", false), ("6-0", true)] {
        at_once(leader.put(&format!("cluster/backups/0000000000000-{name}.snapshot"), Vec::new())).unwrap();
        let listed = at_once(ListedBackups::load(&leader, "cluster")).unwrap();
        assert_eq!((listed.may_need(9), listed.without_legacy_leftovers().may_need(9)), (true, is_protected));
    }
}
