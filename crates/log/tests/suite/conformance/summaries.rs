//! Opening a log without reading its sealed segments.

use std::path::Path;

use raftsman_log::fs::FileSystem;
use raftsman_log::{LogError, ScrubVerdict};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};

use super::compaction::flush_and_checkpoint;
use super::lost_segments::remove;
use super::rig::{DIRECTORY, NOW, Rig, marker, small_segments};

/// A closed log in which every segment has aborted transactions and a new leader epoch.
fn closed(transactions: i32) -> Rig {
    let mut rig = Rig::new(small_segments());
    rig.fs.set_now(NOW);
    for i in 0..transactions {
        let builder = BatchBuilder::new(Compression::None).producer(ProducerId(7), ProducerEpoch(0), i);
        let mut builder = builder.transactional(true);
        builder.append(NOW.0 + i64::from(i), None, Some(b"value"), &[]);
        rig.append(builder.build(0, LeaderEpoch(-1)), i / 3);
        rig.append(marker(7, 0, i % 2 == 0), i / 3);
    }
    rig.log.close(NOW).unwrap();
    flush_and_checkpoint(&mut rig.log);
    rig
}

fn summarized() -> Rig {
    let mut rig = closed(100);
    rig.write_summaries();
    rig
}

fn reopen(rig: &mut Rig, clean: bool) {
    rig.open_again(clean, rig.log.recovery_point());
}

fn base_offset(name: &str) -> Offset {
    name[..20].parse().unwrap()
}

#[test]
fn opening_reads_no_file_of_a_summarized_segment() {
    for clean in [true, false] {
        let mut rig = summarized();
        let expected = (rig.log.aborted_transactions(0, 200).unwrap(), rig.log.spans_from(0).unwrap());
        let last_base = base_offset(rig.file_names(".log").last().unwrap());
        let sealed = rig.file_names("").into_iter().filter(|it| it.starts_with('0') && base_offset(it) < last_base);
        let paths = Vec::from_iter(sealed.map(|name| Path::new(DIRECTORY).join(name)));
        paths.iter().for_each(|path| rig.fs.set_unreadable(path, 0..1 << 20).unwrap());
        reopen(&mut rig, clean);
        assert_eq!((rig.log.incomplete_segments().count(), rig.log.wants_summaries(true)), (0, false));
        paths.iter().for_each(|path| rig.fs.set_unreadable(path, 0..0).unwrap());
        assert_eq!((rig.log.aborted_transactions(0, 200).unwrap(), rig.log.spans_from(0).unwrap()), expected);
        assert_eq!(rig.log.offset_for_timestamp(NOW.0 + 40).unwrap().map(|found| found.0), Some(80));
    }
}

#[test]
fn a_segment_that_was_removed_or_truncated_is_found_at_startup() {
    let changes: [fn(&Rig, &str); 2] =
        [|rig, name| drop(remove(rig, name)), |rig, name| rig.file(name).set_length(90).unwrap()];
    for (change, is_before_summary) in changes.into_iter().flat_map(|change| [(change, false), (change, true)]) {
        let mut rig = if is_before_summary { closed(100) } else { summarized() };
        change(&rig, &rig.file_names(".log")[5]);
        if is_before_summary {
            rig.write_summaries();
        }
        assert!(matches!(rig.try_open(true, 200), Err(LogError::CorruptBelowRecoveryPoint { .. })));
    }
}

#[test]
fn a_file_that_a_program_has_overwritten_is_checked_at_startup() {
    for suffix in [".index", ".timeindex", ".txnindex", ".snapshot"] {
        let mut rig = summarized();
        let name = &rig.file_names(suffix)[5];
        let content = rig.content(name);
        rig.fs.set_now(WallTime(NOW.0 + 1));
        rig.replace(name, &vec![0x7f; content.len()]);
        rig.write_summaries();
        reopen(&mut rig, true);
        assert_ne!(rig.content(name), vec![0x7f; content.len()], "{name} was not rebuilt");
        assert!(rig.log.wants_summaries(true), "{name}");
    }
}

#[test]
fn silent_corruption_is_found_by_reads_and_the_scrubber() {
    let mut rig = summarized();
    let [segment, index] = [(".log", 5), (".txnindex", 9)].map(|(suffix, i)| rig.file_names(suffix)[i].clone());
    let expected = rig.log.aborted_transactions(0, 200).unwrap();
    [&segment, &index].into_iter().for_each(|name| rig.replace(name, &vec![0; rig.content(name).len()]));
    reopen(&mut rig, true);
    let at = base_offset(&segment);
    assert_eq!(rig.log.read(at, 100, 200, true).unwrap_err().corrupt_segment(), Some(at));
    let verdict = rig.log.begin_scrub(at).unwrap().run(&mut |_| std::ops::ControlFlow::Continue(())).unwrap();
    assert!(matches!(verdict, ScrubVerdict::Corrupt(_)));
    rig.log.aborted_transactions(base_offset(&index), 200).unwrap_err();
    assert_eq!(rig.log.restore_side_files().unwrap(), 1);
    assert_eq!(rig.log.aborted_transactions(0, 200).unwrap(), expected);
}

#[test]
fn other_leader_epochs_than_the_summaries_had_are_checked_against_the_batches() {
    let mut rig = summarized();
    let text = String::from_utf8(rig.content("leader-epoch-checkpoint")).unwrap();
    rig.replace("leader-epoch-checkpoint", text.replace("\n5 30\n", "\n5 33\n").as_bytes());
    reopen(&mut rig, true);
    assert_eq!(rig.log.epoch_of(30), Some(LeaderEpoch(5)));
}

#[test]
fn a_large_log_rewrites_the_file_only_after_several_rolls() {
    let mut rig = closed(400);
    assert!(rig.log.wants_summaries(false));
    rig.write_summaries();
    let summarized = rig.log.segment_count();
    while !rig.log.wants_summaries(false) {
        rig.append(marker(7, 0, true), 999);
        rig.log.flush(NOW).unwrap();
    }
    assert_eq!(rig.log.segment_count() - summarized, summarized / 32 + 1);
    assert!(rig.fs.exists(&Path::new(DIRECTORY).join("segment-summaries")).unwrap());
}
