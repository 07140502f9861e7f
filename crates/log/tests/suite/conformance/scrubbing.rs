//! Scrubbing must detect corruption of a segment and its offset and time indexes, without false positives.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use raftsman_log::fs::{FileSystem, RealFs};
use raftsman_log::{Log, LogConfig, ScrubVerdict};
use raftsman_types::{LeaderEpoch, Offset};

use super::rig::{DIRECTORY, NOW, Rig, TOPIC_ID, batch, batch_at, small_segments};

/// Scrubs all segments. Returns the verdicts other than `Intact`, and the number of offsets visited.
fn scrub(log: &Log) -> (Vec<ScrubVerdict>, Offset) {
    let (mut verdicts, mut visited, mut offset) = (Vec::new(), 0, 0);
    loop {
        let segment = log.begin_scrub(offset).expect("opened");
        let verdict = segment.run(&mut |header| {
            visited += header.next_offset() - header.base_offset;
            ControlFlow::Continue(())
        });
        verdicts.extend(Some(verdict.expect("read")).filter(|verdict| *verdict != ScrubVerdict::Intact));
        if segment.is_active {
            return (verdicts, visited);
        }
        offset = segment.offsets.end;
    }
}

fn filled() -> Rig {
    let mut rig = Rig::new(small_segments());
    for (i, timestamp) in [5, 9, 7, 7, 20, 30, 25, 40, 41, 42, 10, 50, 60].into_iter().enumerate() {
        rig.append(batch_at(2, i as i64, timestamp), i as i32 / 4);
    }
    rig.restart();
    assert_eq!(scrub(&rig.log), (Vec::new(), 26));
    rig
}

#[test]
fn every_flipped_bit_in_a_segment_is_corruption() {
    let rig = filled();
    let names = rig.file_names(".log");
    assert!(names.len() > 2);
    for name in names {
        let content = rig.content(&name);
        for bit in 0..content.len() * 8 {
            let mut flipped = content.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            rig.replace(&name, &flipped);
            assert!(matches!(scrub(&rig.log).0[..], [ScrubVerdict::Corrupt(_)]), "bit {bit} of {name}");
        }
        rig.replace(&name, &content);
    }
}

#[test]
fn truncated_and_removed_files_are_found() {
    for suffix in [".log", ".index", ".timeindex"] {
        let rig = filled();
        let name = &rig.file_names(suffix)[0];
        let (content, path) = (rig.content(name), Path::new(DIRECTORY).join(name));
        let is_found = || match &scrub(&rig.log).0[..] {
            [ScrubVerdict::Corrupt(_)] => suffix == ".log",
            [ScrubVerdict::WrongIndex(index)] => *index == path,
            _ => false,
        };
        for length in 0..content.len() {
            rig.replace(name, &content[..length]);
            assert!(is_found(), "{name} with {length} bytes");
        }
        rig.fs.remove_file(&path).expect("removed");
        assert!(is_found(), "without {name}");
    }
}

#[test]
fn flipped_bits_in_indexes_are_found_unless_the_entry_is_still_true() {
    let rig = filled();
    // Skip the `harmless` bits. Flipping one changes the entry's offset to another that Kafka's rules allow: an offset
    // index entry may name a later batch, and a time index entry may name either record of its batch.
    for (suffix, entry_bytes, harmless) in [(".index", 8, 25..28), (".timeindex", 12, 88..89)] {
        let name = &rig.file_names(suffix)[0];
        let (content, path) = (rig.content(name), Path::new(DIRECTORY).join(name));
        assert!(content.len() >= 2 * entry_bytes);
        for bit in 0..content.len() * 8 {
            if harmless.contains(&(bit % (8 * entry_bytes))) {
                continue;
            }
            let mut flipped = content.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            rig.replace(name, &flipped);
            assert_eq!(scrub(&rig.log).0, [ScrubVerdict::WrongIndex(path.clone())], "bit {bit} of {name}");
        }
        rig.replace(name, &content);
    }
}

#[test]
fn deferred_writes_and_later_appends_are_no_corruption() {
    let mut rig = Rig::deferring(LogConfig::default());
    rig.append_batches(3, 2);
    let segment = rig.log.begin_scrub(0).expect("opened");
    rig.append_batches(3, 2);
    assert_eq!(segment.run(&mut |_| ControlFlow::Continue(())).expect("read"), ScrubVerdict::Intact);
    assert_eq!(scrub(&rig.log), (Vec::new(), 12));
}

#[test]
fn real_files_are_read_in_windows_with_and_without_direct_io() {
    for fs in [RealFs::new(), RealFs::portable()] {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("t-0");
        let mut log =
            Log::open(Arc::new(fs), path.clone(), TOPIC_ID, LogConfig::default(), true, 0, NOW).expect("opened").0;
        for seed in 0..25 {
            log.append_as_leader(batch(4_000, seed), LeaderEpoch(0), NOW).expect("appended");
        }
        assert!(log.size_in_bytes() > 2 << 20);
        assert_eq!(scrub(&log), (Vec::new(), 100_000));
        let file = std::fs::File::options().write(true).open(path.join("00000000000000000000.log")).expect("opened");
        file.set_len(log.size_in_bytes() - 1).expect("truncated");
        assert!(matches!(scrub(&log), (verdicts, 96_000) if matches!(verdicts[..], [ScrubVerdict::Corrupt(_)])));
    }
}
