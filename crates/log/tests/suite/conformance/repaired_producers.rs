//! The producer state of a log that lacks batches, before and after its repair.

use std::io::ErrorKind;
use std::path::Path;

use raftsman_log::PreviousShutdown;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_types::{Offset, ProducerId};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::repair::{open_for_repair, repair_from, scanned};
use super::rig::{DIRECTORY, NOW, Rig, batch, producer_batch, small_segments};

const FULL: Fault = Fault::Error(ErrorKind::StorageFull);

/// Producers take turns, and each stops after three batches, so that later batches do not make up for lost ones.
fn filled(batches: i64) -> Rig {
    let mut rig = Rig::new(small_segments());
    for i in 0..batches {
        rig.append(producer_batch(i / 3, 0, 2 * (i % 3) as i32, 2), 0);
    }
    close(&mut rig);
    rig
}

/// Closes the log, and returns its end offset.
pub fn close(rig: &mut Rig) -> Offset {
    let end = rig.log.log_end_offset();
    rig.log.flush(NOW).expect("flushed");
    rig.log.on_recovery_point_checkpointed(end).expect("noted");
    rig.log.close(NOW).expect("closed");
    end
}

pub fn restart(rig: &mut Rig) {
    let end = close(rig);
    open_for_repair(rig, PreviousShutdown::Clean, end).expect("opened");
}

pub fn base_offsets(rig: &Rig, suffix: &str) -> Vec<Offset> {
    rig.file_names(suffix).iter().map(|name| name.trim_end_matches(suffix).parse().expect("an offset")).collect()
}

pub fn remove_snapshots_above(rig: &Rig, offset: Offset) {
    for offset in base_offsets(rig, ".snapshot").into_iter().filter(|it| *it > offset) {
        rig.fs.remove_file(&Path::new(DIRECTORY).join(format!("{offset:020}.snapshot"))).expect("removed");
    }
}

/// Corrupts the header of the batch at `index` in a segment.
fn change_producer_id(rig: &Rig, base_offset: Offset, index: usize) {
    let position = index * producer_batch(0, 0, 0, 2).len() + 50;
    rig.file(&format!("{base_offset:020}.log")).write_all_at(&[99], position as u64).expect("written");
}

fn sequences(rig: &Rig) -> Vec<(ProducerId, i32)> {
    rig.log.active_producers().iter().map(|producer| (producer.id, producer.last_sequence)).collect()
}

/// Appends batches without a producer ID, or restarts the log after a shutdown or a kill.
pub fn random_step(rig: &mut Rig, random: &mut StdRng) {
    match random.random_range(0..3) {
        0 => (0..random.random_range(1..12)).for_each(|seed| _ = rig.append(batch(3, seed), 0)),
        1 => restart(rig),
        _ => {
            rig.log.flush(NOW).expect("flushed");
            open_for_repair(rig, PreviousShutdown::Unclean, rig.log.log_end_offset()).expect("opened");
        }
    }
}

/// Repairs a segment with a fault after `skip` changes. If it occurs, `stop` ends the process, and the reopened log
/// repairs what is still corrupt. Returns whether it occurred.
fn repair_with_fault(
    rig: &mut Rig,
    source: &Rig,
    base: Offset,
    (skip, fault): (u64, Fault),
    stop: fn(&MemoryFs),
) -> bool {
    rig.log.flush(NOW).expect("flushed");
    let (end, repair) = (rig.log.log_end_offset(), scanned(&mut rig.log, base));
    rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault });
    let outcome = repair_from(&mut rig.log, repair, &source.log);
    if !rig.fs.disarm() {
        outcome.expect("repaired");
        return false;
    }
    stop(&rig.fs);
    open_for_repair(rig, PreviousShutdown::Unclean, end).expect("opened");
    let mut repair = rig.log.begin_repair(base, NOW).expect("begun").expect("the segment exists");
    if repair.scan().expect("scanned") {
        repair_from(&mut rig.log, repair, &source.log).expect("repaired");
    }
    true
}

#[test]
fn the_producer_state_is_complete_or_known_to_be_incomplete_in_random_histories() {
    for seed in 0..200 {
        let random = &mut StdRng::seed_from_u64(seed);
        let batches = random.random_range(15..40);
        let (mut source, mut rig) = (filled(batches), filled(batches));
        source.open_again(true, 2 * batches);
        let segments = base_offsets(&rig, ".log");
        let base_offset = segments[random.random_range(0..segments.len() - 1)];
        rig.file(&format!("{base_offset:020}.log")).set_length(random.random_range(0..400)).unwrap();
        let has_snapshots = random.random_bool(0.3);
        if !has_snapshots {
            remove_snapshots_above(&rig, base_offset);
        }
        open_for_repair(&mut rig, PreviousShutdown::Clean, 2 * batches).unwrap();
        for _ in 0..random.random_range(1..5) {
            assert_eq!(rig.log.lacks_producer_state(), !has_snapshots, "seed {seed}");
            assert_eq!(sequences(&rig) == sequences(&source), has_snapshots, "seed {seed}");
            random_step(&mut rig, random);
        }
        repair_with_fault(&mut rig, &source, base_offset, (random.random_range(0..80), FULL), MemoryFs::kill);
        for _ in 0..4 {
            assert!(!rig.log.lacks_producer_state(), "seed {seed}");
            assert_eq!(sequences(&rig), sequences(&source), "seed {seed}");
            random_step(&mut rig, random);
        }
    }
}

/// A log whose first segment lost batches and their snapshot. The later snapshots lack those batches, as if release
/// 0.5.0 had written them since.
fn written_while_corrupt() -> Rig {
    let (mut rig, mut forgetful) = (filled(24), Rig::new(small_segments()));
    let end = base_offsets(&rig, ".log")[1];
    for i in 0..24 {
        let is_lost = (4..end).contains(&(2 * i));
        let (id, epoch, sequence) = if is_lost { (-1, -1, -1) } else { (i / 3, 0, 2 * (i % 3) as i32) };
        forgetful.append(producer_batch(id, epoch, sequence, 2), 0);
    }
    close(&mut forgetful);
    rig.file(&format!("{:020}.log", 0)).set_length(200).expect("truncated");
    remove_snapshots_above(&rig, 0);
    forgetful.file_names(".snapshot")[1..].iter().for_each(|name| rig.replace(name, &forgetful.content(name)));
    open_for_repair(&mut rig, PreviousShutdown::Clean, 48).expect("opened");
    rig.append_batches(10, 3);
    restart(&mut rig);
    rig.fs.open_volume(Path::new("/data")).and_then(|volume| volume.sync()).expect("synced");
    rig
}

#[test]
fn a_fault_at_any_step_of_a_repair_loses_no_producer_state() {
    let mut source = filled(24);
    source.open_again(true, 48);
    let (crash, kill): (fn(&MemoryFs), _) = (MemoryFs::crash, MemoryFs::kill);
    for (fault, stop) in [(Fault::PowerCut, crash), (FULL, crash), (FULL, kill)] {
        for skip in 0.. {
            let mut rig = written_while_corrupt();
            let has_failed = repair_with_fault(&mut rig, &source, 0, (skip, fault), stop);
            for _ in 0..2 {
                assert_eq!(sequences(&rig), sequences(&source), "{fault:?} after {skip} changes");
                restart(&mut rig);
            }
            if !has_failed {
                assert!(skip > 5);
                break;
            }
        }
    }
}

#[test]
fn a_shutdown_does_not_hide_that_the_last_segment_lacks_producer_state() {
    let (mut source, mut rig) = (filled(3), filled(3));
    source.open_again(true, 6);
    remove_snapshots_above(&rig, 0);
    change_producer_id(&rig, 0, 1);
    open_for_repair(&mut rig, PreviousShutdown::Unclean, 6).unwrap();
    drop(scanned(&mut rig.log, 0));
    restart(&mut rig);
    assert!(rig.log.lacks_producer_state());

    let repair = scanned(&mut rig.log, 0);
    repair_from(&mut rig.log, repair, &source.log).unwrap();
    restart(&mut rig);
    assert_eq!(sequences(&rig), sequences(&source));
}

#[test]
fn the_replay_after_a_repair_prefers_a_snapshot_to_a_corrupt_header() {
    let (mut source, mut rig) = (filled(36), filled(36));
    source.open_again(true, 72);
    let later = base_offsets(&rig, ".log")[2];
    rig.file(&format!("{:020}.log", 0)).set_length(200).unwrap();
    change_producer_id(&rig, later, 2);
    open_for_repair(&mut rig, PreviousShutdown::Clean, 72).unwrap();
    for base_offset in [0, later] {
        assert_eq!(rig.log.corrupt_segments().next(), Some(base_offset));
        let repair = scanned(&mut rig.log, base_offset);
        repair_from(&mut rig.log, repair, &source.log).unwrap();
        assert_eq!(sequences(&rig), sequences(&source));
    }
    restart(&mut rig);
    assert_eq!(sequences(&rig), sequences(&source));
}

#[test]
fn a_truncation_notices_that_its_replay_has_ended_at_a_corrupt_header() {
    let mut rig = filled(6);
    restart(&mut rig);
    rig.file(&format!("{:020}.log", 0)).write_all_at(&[9], 16).unwrap();
    rig.log.truncate_to(10).unwrap();
    assert!(rig.log.lacks_producer_state());
    assert_eq!(Vec::from_iter(rig.log.corrupt_segments()), [0]);
}
