use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_tiering::{Bucket, RemoteReadError, StoredLog};

use crate::leader::{DELAY_MS, ListLeader, at_once, prefix};

const PIECES: i64 = 1000;

fn long_log() -> ListLeader {
    let leader = ListLeader::default();
    leader.state.lock().end = PIECES;
    leader.state.lock().now_ms = PIECES;
    leader.run(&mut leader.copier(1));
    leader
}

fn keys(leader: &ListLeader) -> BTreeSet<String> {
    leader.bucket.objects().into_keys().collect()
}

fn named(leader: &ListLeader, log: &raftsman_metadata::RemoteLog) -> BTreeSet<String> {
    let stored = at_once(StoredLog::open(&leader.bucket, prefix(), log)).expect("the manifests are there");
    stored.objects().iter().map(|(name, _)| prefix().key(name)).collect()
}

#[test]
fn a_read_loads_four_objects_at_most_and_the_manifest_stays_small() {
    let leader = long_log();
    for offset in [0, 1, 128, 129, 500, PIECES - 1] {
        let (read, loaded) = leader.read_remote(|reader| reader.read(offset, 1000, true));
        assert_eq!((read.unwrap().next_offset, loaded <= 4), (offset + 1, true), "{loaded} objects");
        let (found, loaded) = leader.read_remote(|reader| reader.find(offset, PIECES));
        assert_eq!((found.unwrap().0, loaded <= 4), (offset, true), "{loaded} objects");
    }
    assert_eq!(leader.read_remote(|reader| reader.largest_timestamp()), (PIECES - 1, 1));
    let manifest = prefix().key(&format!("{}.manifest", leader.remote().manifest.unwrap()));
    assert!(leader.bucket.objects()[&manifest].len() < 24_000);
}

#[test]
fn a_faster_reader_gets_more_blocks_loaded_ahead_and_each_the_next_index() {
    let leader = long_log();
    // The manifest, pages, and an index for each piece.
    let cases = [
        (0..PIECES, 0, 10, 2 + 11),
        (0..PIECES, 500, 4, 2 + 5),
        (0..PIECES, u64::MAX, 1, 2 + 2),
        (125..PIECES, 0, 10, 3 + 11),
        (0..3, 0, 3, 2 + 3),
    ];
    for (range, pace_ms, blocks, small_objects) in cases {
        let read = leader.read_remote(|reader| {
            let ahead = reader.ahead(range.clone(), Duration::from_millis(pace_ms));
            let missing = ahead.iter().find(|address| address.block_bytes().is_none());
            missing.cloned().map_or(Ok(ahead.len()), |address| Err(RemoteReadError::Missing(address)))
        });
        assert_eq!(read, (blocks, small_objects), "{range:?}, {pace_ms} ms");
    }
}

#[test]
fn objects_outlive_their_last_use_by_the_delay_and_no_longer() {
    let leader = long_log();
    // The start moves within a page, past whole pages, and to the end. Each time another leads.
    for (epoch, start) in (2..).zip([1, 70, 71, 600, PIECES]) {
        let (before, mut copier) = (named(&leader, &leader.remote()), leader.copier(epoch));
        let now_ms = leader.state.lock().now_ms;
        leader.state.lock().retention_ms = Some(now_ms - start);
        leader.run(&mut copier);
        assert_eq!(leader.remote().start, start);
        leader.state.lock().retention_ms = None;
        leader.state.lock().now_ms += DELAY_MS - 1;
        leader.run(&mut copier);
        assert!(keys(&leader).is_superset(&before));
        leader.state.lock().now_ms += 1;
        leader.run(&mut copier);
        assert_eq!(keys(&leader), named(&leader, &leader.remote()));
        assert_eq!(keys(&leader).iter().filter(|key| key.ends_with(".log")).count() as i64, PIECES - start);
    }
}

#[test]
fn expired_pieces_stay_while_they_are_needed() {
    let leader = ListLeader::default();
    let mut copier = leader.copier(1);
    for end in 1..=PIECES {
        leader.after(&mut copier, |state| state.end = end).unwrap();
    }
    leader.state.lock().retention_ms = Some(1);
    for first in [0, 1, 70, 600, PIECES] {
        leader.after(&mut copier, |state| state.first_needed = Some(first)).unwrap();
        assert_eq!(leader.remote().start, first);
    }
}

#[test]
fn manifests_that_wait_for_their_deletion_do_not_all_list_each_other() {
    let leader = ListLeader::default();
    let mut copier = leader.copier(1);
    for end in 1..=PIECES {
        leader.state.lock().end = end;
        leader.run(&mut copier);
    }
    assert!(leader.bucket.objects().values().all(|object| object.len() < 20_000));
    leader.state.lock().now_ms += DELAY_MS;
    leader.run(&mut copier);
    assert_eq!(keys(&leader), named(&leader, &leader.remote()));
}

#[test]
fn only_orphans_of_this_epoch_and_earlier_ones_are_deleted() {
    let leader = long_log();
    let mut copier = leader.copier(2);
    let others = ["00000000000000000005-3-1.log", "notes.txt", "5-1-1/nested.log"].map(|name| prefix().key(name));
    let orphans = ["00000000000000000005-1-x.log", "00000000000000000005-2-x.manifest"].map(|name| prefix().key(name));
    for key in others.iter().chain(&orphans) {
        at_once(leader.bucket.put(key, Vec::new())).unwrap();
    }
    leader.state.lock().now_ms += DELAY_MS;
    leader.run(&mut copier);
    assert_eq!(&keys(&leader) - &named(&leader, &leader.remote()), others.into());
}

#[test]
fn a_slow_upload_of_a_page_does_not_shorten_the_delay_of_retired_pieces() {
    let leader = ListLeader::default();
    let mut copier = leader.copier(1);
    leader.after(&mut copier, |state| state.end = 100).unwrap();
    // An hour is more than the leader allows for the commit of a manifest when it reads the retired pieces.
    leader.state.lock().during_put = Some(|state| state.now_ms += 3_600_000);
    leader.after(&mut copier, |state| state.retention_ms = Some(1)).unwrap();
    leader.run(&mut copier);
    assert_eq!((leader.remote().start, leader.keys(".log").len()), (100, 100));
    leader.after(&mut copier, |_| ()).unwrap();
    assert_eq!(leader.keys(".log").len(), 0);
}

#[test]
fn a_slow_upload_of_the_manifest_does_not_shorten_the_delay_of_retired_pieces() {
    let leader = ListLeader::default();
    let mut copier = leader.copier(1);
    leader.after(&mut copier, |state| state.end = 3).unwrap();
    leader.state.lock().during_put = Some(|state| state.now_ms += DELAY_MS);
    leader.after(&mut copier, |state| state.retention_ms = Some(1)).unwrap();
    leader.run(&mut copier);
    let mut successor = leader.copier(2);
    leader.run(&mut successor);
    assert_eq!((leader.remote().start, leader.keys(".log").len()), (3, 3));
    leader.after(&mut successor, |_| ()).unwrap();
    assert_eq!(leader.keys(".log").len(), 0);
}
