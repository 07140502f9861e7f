//! Recent batches are read from memory, within a budget that all logs share.

use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget};
use raftsman_log::{CacheBudget, LogConfig};
use raftsman_types::Offset;

use super::rig::{NOW, Rig, batch, stored_batch};

fn cached(tail_cache_bytes: usize) -> Rig {
    Rig::new(LogConfig { tail_cache_bytes, ..LogConfig::default() })
}

/// Whether reading from `from` works when no file can be read.
fn is_in_memory(rig: &mut Rig, from: Offset) -> bool {
    rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip: 0, fault: Fault::PowerCut });
    // This sync triggers the injected power cut, after which all file reads fail.
    assert!(raftsman_log::fs::FileSystem::sync_directory(&rig.fs, std::path::Path::new("/data")).is_err());
    rig.log.read(from, 100_000, Offset::MAX, true).is_ok()
}

#[test]
fn the_tail_is_read_without_a_file() {
    let mut rig = cached(10_000);
    rig.append_batches(5, 3);
    for from in 0..15 {
        let data = rig.log.read(from, 100_000, 12, true).expect("readable");
        if from < 12 {
            assert_eq!(data.next_offset, 12);
        }
    }
    assert!(is_in_memory(&mut rig, 7));
}

#[test]
fn the_cache_keeps_the_newest_within_its_limit() {
    let size = batch(3, 10).len();
    let mut rig = cached(size * 3 + 10);
    rig.append_batches(10, 3);
    let end = rig.log.log_end_offset();
    assert_eq!(rig.all().len(), 10);
    assert!(is_in_memory(&mut rig, end - 9));
    let mut rig = cached(size * 3 + 10);
    rig.append_batches(10, 3);
    assert!(!is_in_memory(&mut rig, end - 12));
}

#[test]
fn logs_share_one_budget_and_give_it_back() {
    let size = batch(3, 10).len();
    let budget = Arc::new(CacheBudget::new(size * 4 + 10));
    let mut rigs = [cached(1 << 20), cached(1 << 20)];
    for rig in &mut rigs {
        rig.log.set_cache_budget(Arc::clone(&budget));
        rig.append_batches(10, 3);
        assert!(budget.used_bytes() <= size * 4 + 10);
        assert_eq!(rig.all().len(), 10);
    }
    let [mut first, second] = rigs;
    assert!(budget.used_bytes() > 0);
    first.log.release_files();
    drop(second);
    assert_eq!(budget.used_bytes(), 0);
    first.append_batches(1, 3);
    assert!((size + 1..size + 200).contains(&budget.used_bytes()), "a batch costs more than its bytes");
    first.log.truncate_to(30).expect("truncated");
    assert_eq!(budget.used_bytes(), 0);
}

#[test]
fn an_unshared_batch_is_not_copied() {
    let mut rig = cached(1 << 20);
    let own = batch(3, 0);
    let at = own.as_ptr();
    let info = rig.append(own, 0);
    assert_eq!(info.bytes.as_ptr(), at);
    let shared = batch(3, 1);
    let keep = shared.clone();
    let info = rig.append(shared, 0);
    assert_ne!(info.bytes.as_ptr(), keep.as_ptr());
    assert_eq!(keep, batch(3, 1), "a shared buffer must not be modified");
    let data = rig.log.read(0, 1 << 20, Offset::MAX, true).expect("readable");
    assert_eq!(data.chunks[0].as_ptr(), at, "the tail cache returns the same buffer");
    rig.log.flush(NOW).expect("flushed");
}

#[test]
fn a_small_batch_does_not_keep_its_request_in_memory() {
    for (before, behind) in [(1 << 20, 0), (0, 1 << 20), (1000, 1000)] {
        let (mut rig, batch) = (cached(1 << 20), batch(3, 0));
        let request = Bytes::from([&vec![0; before][..], &batch, &vec![0; behind]].concat());
        let (memory, last_reference) = (request.as_ptr_range(), request.slice(before..before + batch.len()));
        drop(request);
        assert!(!memory.contains(&rig.append(last_reference, 0).bytes.as_ptr()), "{before} and {behind}");
    }
}

#[test]
fn a_follower_does_not_keep_the_leaders_frame_in_memory() {
    let (mut rig, batch) = (cached(1 << 20), stored_batch(3, 0, 0));
    let frame = Bytes::from([&batch[..], &[0; 100]].concat());
    rig.log.append_as_follower(frame.slice(..batch.len()), NOW).expect("appended");
    assert!(frame.is_unique());
    assert!(is_in_memory(&mut rig, 0));
}

#[test]
fn a_short_read_does_not_keep_all_that_was_read_from_the_file() {
    let mut rig = cached(0);
    rig.append_batches(100, 3);
    let mut data = rig.log.read(0, 1 << 20, 3, true).expect("readable");
    let chunk = data.chunks.remove(0).try_into_mut().expect("a buffer of its own");
    assert_eq!(chunk.capacity(), batch(3, 0).len());
}

#[test]
fn limits_hold_in_memory_as_on_disk() {
    for tail_cache_bytes in [0, 1 << 20] {
        let mut rig = cached(tail_cache_bytes);
        rig.append_batches(6, 2);
        let size = rig.all()[0].size_in_bytes();
        let read = |max, upto, one| rig.log.read(3, max, upto, one).expect("readable");
        assert_eq!(read(size * 2, Offset::MAX, false).next_offset, 6);
        assert_eq!(read(size * 2, 5, false).next_offset, 4);
        assert_eq!(read(1, Offset::MAX, false).next_offset, 3);
        assert_eq!(read(1, Offset::MAX, true).next_offset, 4);
        assert_eq!(read(0, Offset::MAX, true).next_offset, 4);
        assert_eq!(read(0, Offset::MAX, false).next_offset, 3);
        assert_eq!(read(1 << 20, 3, true).next_offset, 3);
        assert_eq!(read(size * 2 + size / 2, Offset::MAX, true).len(), size * 2);
        assert_eq!(rig.log.read(12, 100, Offset::MAX, true).expect("the end").next_offset, 12);
    }
}

#[test]
fn small_batches_of_a_busy_log_share_their_memory() {
    let mut rig = cached(1 << 20);
    let appends = Vec::from_iter((0..2_000).map(|seed| rig.append(batch(1, seed), 0).bytes));
    let buffers =
        |appends: &[Bytes]| 1 + appends.windows(2).filter(|two| two[0].as_ptr_range().end != two[1].as_ptr()).count();
    assert_eq!(buffers(&appends[..20]), 20, "a quiet log reserves nothing");
    assert!(buffers(&appends[1_000..]) < 20);
    assert_eq!(rig.content("00000000000000000000.log"), appends.concat());
}
