//! Tests of commits that overlap, so that their frames become durable in any order.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

const BLOCK: u64 = 4096;

/// Returns a world with three durable frames, and two rounds that have begun.
fn overlapping() -> (World, [Round; 2]) {
    let mut world = World::journalled();
    world.replicas.iter_mut().for_each(|replica| replica.log.set_config(LogConfig::default()));
    let rounds = [(); 2].map(|()| world.append().map(|()| world.begin_round()).expect("appended"));
    (world, rounds)
}

fn inject(world: &World, target: FaultTarget, skip: u64, fault: Fault) {
    world.fs.inject(FaultPlan { target, skip, fault });
}

fn end_after_crash(world: &World) -> Result<Offset, DirectoryError> {
    world.fs.crash();
    let files = replay(&world.fs)?;
    assert_eq!(files.read_generation().expect("read"), GENERATION, "the journal is distrusted");
    Ok(open_log(&files, 1, 0).expect("opened").log_end_offset())
}

fn corrupt_frame(world: &World, number: u64) {
    let file = world.fs.open(&journal_files(&world.fs)[0], OpenMode::ReadWrite).expect("opened");
    file.write_all_at(b"corrupt", number * BLOCK + 60).and_then(|()| file.sync_data()).expect("written");
}

#[test]
fn a_commit_waits_for_no_later_one_and_repeats_no_batch_of_an_earlier_one() {
    let (mut world, [first, second]) = overlapping();
    assert!(!world.replicas[1].log.has_unqueued_records());
    let before = world.fs.changes();
    world.finish_round(first).expect("flushed");
    assert_eq!((world.fs.changes() - before, world.replicas[1].flushed.end), (2, 5));
    world.finish_round(second).expect("flushed");
    let journal = content(&world.fs, &journal_files(&world.fs)[0]);
    let value = world.replicas[1].written[&4].1.as_bytes();
    let has_value = |frame: &[u8]| frame.windows(value.len()).any(|bytes| bytes == value);
    assert_eq!(journal.chunks(BLOCK as usize).filter(|frame| has_value(frame)).count(), 1);
    assert_eq!(end_after_crash(&world).expect("replayed"), 6);
}

#[test]
fn a_frame_after_a_missing_one_is_neither_acknowledged_nor_replayed() {
    let (mut world, [_first, second]) = overlapping();
    inject(&world, FaultTarget::Write, 1, Fault::PowerCut);
    world.finish_round(second).expect_err("the first frame is not durable");
    assert_eq!(end_after_crash(&world).expect("a missing frame is no corruption"), 4);
}

#[test]
fn an_overlapping_frame_reveals_the_corruption_of_frames_that_were_durable_before_it() {
    let (mut world, [_first, second]) = overlapping();
    inject(&world, FaultTarget::Write, 1, Fault::PowerCut);
    world.finish_round(second).expect_err("the first frame is not durable");
    world.fs.crash();
    corrupt_frame(&world, 2);
    let error = end_after_crash(&world).expect_err("an acknowledged frame is corrupt").to_string();
    assert!(error.contains("corrupt at byte 8192"), "{error}");
}

#[test]
fn a_failed_sync_fails_the_overlapping_commits() {
    for skip in [0, 1] {
        let (mut world, [first, second]) = overlapping();
        inject(&world, FaultTarget::Sync, skip, Fault::Error(ErrorKind::Other));
        world.finish_round(second).expect_err("one of the two syncs fails");
        world.finish_round(first).expect_err("a second sync proves nothing");
    }
}

#[test]
fn a_write_that_lacked_space_is_repeated_before_a_later_frame_counts() {
    let (mut world, [first, second]) = overlapping();
    inject(&world, FaultTarget::Write, 0, Fault::Error(ErrorKind::StorageFull));
    world.finish_round(first).expect_err("the write fails");
    world.append().expect("appended");
    let third = world.begin_round();
    world.finish_round(third).and_then(|()| world.finish_round(second)).expect("there is space again");
    assert_eq!(end_after_crash(&world).expect("replayed"), 7);
}

#[test]
fn threads_that_commit_concurrently_lose_nothing_even_with_one_file_descriptor() {
    for has_descriptors in [true, false] {
        let mut world = World::journalled();
        world.replicas.iter_mut().for_each(|replica| replica.log.set_config(LogConfig::default()));
        let rounds = [(); 8].map(|()| world.append().map(|()| world.begin_round().1).expect("appended"));
        world.fs.set_handles_left(if has_descriptors { u64::MAX } else { 0 });
        let journal = world.files.journal();
        std::thread::scope(|scope| {
            for commit in rounds {
                scope.spawn(|| journal.finish_commit(commit).expect("durable"));
            }
        });
        world.fs.set_handles_left(u64::MAX);
        assert_eq!(end_after_crash(&world).expect("replayed"), 12);
    }
}

/// Begins and finishes rounds in a random order, between rotations, truncations and a full disk, until the power fails.
#[test]
fn random_histories_keep_every_flushed_record() {
    let mut out_of_order = 0;
    for seed in 0..60 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut world = World::journalled();
        let mut rounds: Vec<Round> = Vec::new();
        let last_steps = rng.random_range(10..60);
        for step in 0..last_steps + 8 {
            if step == last_steps {
                inject(&world, FaultTarget::AnyChange, rng.random_range(0..6), Fault::PowerCut);
            }
            // A step may fail. `verify` checks what the others have promised.
            drop(match rng.random_range(0..20) {
                0 => world.turn(),
                1 => world.cut_last(rng.random_range(1..4)),
                2 if step < last_steps => {
                    inject(&world, FaultTarget::Write, rng.random_range(0..3), Fault::Error(ErrorKind::StorageFull));
                    Ok(())
                }
                3..11 if !rounds.is_empty() => {
                    let index = rng.random_range(0..rounds.len());
                    out_of_order += usize::from(index > 0);
                    world.finish_round(rounds.remove(index))
                }
                _ => world.append().map(|()| rounds.push(world.begin_round())),
            });
        }
        let survivals = [Survival::Lost, Survival::All, Survival::Prefix(40), Survival::Zeros];
        world.fs.crash_with(|_| survivals[seed as usize % survivals.len()]);
        world.verify(seed % 11, &format!("seed {seed}"));
    }
    assert!(out_of_order > 100, "{out_of_order}");
}
