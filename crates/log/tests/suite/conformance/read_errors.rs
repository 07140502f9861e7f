//! Any bytes of any file become unreadable, for a while or for good. An intact copy of the log is the model.

use std::ops::ControlFlow;
use std::path::Path;

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use raftsman_log::{LogConfig, LogError, PreviousShutdown, ScrubVerdict};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::repair::{open_for_repair, repair_from};
use super::rig::{DIRECTORY, NOW, Rig, marker};

const END: Offset = 90;

/// A closed log with transactions, whose segments have several disk blocks.
fn filled(value_bytes: usize) -> Rig {
    let mut rig = Rig::new(LogConfig { segment_bytes: 20_000, index_interval_bytes: 1000, ..LogConfig::default() });
    for round in 0..30 {
        for sequence in [2 * round, 2 * round + 1] {
            let builder = BatchBuilder::new(Compression::None).producer(ProducerId(7), ProducerEpoch(0), sequence);
            let value = vec![7; value_bytes];
            rig.append(
                builder.transactional(true).append(NOW.0, None, Some(&value), &[]).build(0, LeaderEpoch::NONE),
                round / 8,
            );
        }
        rig.append(marker(7, 0, round % 2 == 0), round / 8);
    }
    rig.log.flush(NOW).expect("flushed");
    rig.log.on_recovery_point_checkpointed(END).expect("noted");
    rig.restart();
    rig
}

/// Does the work of the scrubber and the repair. Returns the number of bytes that were fetched from `model`.
fn heal(rig: &mut Rig, model: &Rig) -> usize {
    let (mut offset, mut fetched) = (0, 0);
    while offset < END {
        let scrub = rig.log.begin_scrub(offset).expect("online");
        let verdict = scrub.run(&mut |_| ControlFlow::Continue(())).expect("a verdict");
        if verdict != ScrubVerdict::Intact || rig.log.corrupt_segments().any(|base| base == offset) {
            let mut repair = rig.log.begin_repair(offset, NOW).expect("begun").expect("it exists");
            match repair.scan().expect("scanned") {
                true => fetched += repair_from(&mut rig.log, repair, &model.log).expect("repaired"),
                false => rig.log.rebuild_indexes(offset).expect("rebuilt"),
            }
        }
        offset = scrub.offsets.end;
    }
    rig.log.restore_side_files().expect("restored");
    fetched
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_read_error_is_repaired_and_a_passing_one_loses_nothing(
        value_bytes in 900..1500usize,
        faults in prop::collection::vec(any::<(bool, Index, Index)>(), 1..3),
        restart in prop::option::of((any::<bool>(), 0..=END)),
        passes: bool,
    ) {
        let (model, mut rig) = (filled(value_bytes), filled(value_bytes));
        let mut bad = Vec::new();
        for (is_segment, file, position) in faults {
            let name = file.get(&rig.file_names(if is_segment { ".log" } else { "" })).clone();
            let position = position.index(model.content(&name).len().max(1)) as u64;
            let path = Path::new(DIRECTORY).join(name);
            rig.fs.set_unreadable(&path, position..position + 1).unwrap();
            bad.push(path);
        }
        let open = |rig: &mut Rig| match restart {
            Some((true, _)) => open_for_repair(rig, PreviousShutdown::Clean, END),
            Some((false, recovery_point)) => open_for_repair(rig, PreviousShutdown::Unclean, recovery_point),
            None => Ok(()),
        };
        let opened = open(&mut rig);
        let last = model.file_names(".log").pop().unwrap();
        let is_bad = |suffix: &str| bad.iter().any(|path| path.to_string_lossy().ends_with(suffix));
        // A log whose end or leader epochs are unknown does not open. The broker copies it from the leader.
        let may_fail = is_bad(&last) || (is_bad(".log") && is_bad("leader-epoch-checkpoint"));
        // Nor does a log whose unreadable block looks like a torn write, because recovery must not truncate it.
        let looks_torn = matches!(&opened, Err(LogError::Storage(error)) if error.operation == "truncate");
        prop_assert!(opened.is_ok() || may_fail || looks_torn, "{opened:?} {bad:?}");
        if opened.is_ok() {
            for offset in (0..END).step_by(7) {
                match rig.log.read(offset, 1, END, true) {
                    Ok(read) => prop_assert_eq!(read.chunks, model.log.read(offset, 1, END, true).unwrap().chunks),
                    Err(error) => prop_assert!(error.corrupt_segment().is_some(), "{error}"),
                }
            }
        }
        let passes = passes || opened.is_err();
        for path in bad.iter().filter(|_| passes) {
            // The file may have been removed as corrupt.
            let _ = rig.fs.set_unreadable(path, 0..0);
        }
        opened.or_else(|_| open(&mut rig)).unwrap();
        prop_assert_eq!(rig.log.log_end_offset(), END);
        prop_assert!(heal(&mut rig, &model) == 0 || !passes);
        for _ in 0..2 {
            prop_assert!(rig.all() == model.all());
            let aborted = |rig: &Rig| rig.log.aborted_transactions(0, END).unwrap();
            prop_assert_eq!(aborted(&rig), aborted(&model), "{:?}", bad);
            prop_assert_eq!(rig.log.active_producers(), model.log.active_producers());
            rig.restart();
        }
    }
}
