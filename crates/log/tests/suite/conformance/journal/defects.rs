//! Tests of journals that are corrupt, incomplete, or older than the segments.

use raftsman_log::dir::CleanShutdown;
use raftsman_types::BrokerEpoch;

use super::*;

const BLOCK: usize = 4096;

fn put(fs: &MemoryFs, path: &Path, bytes: &[u8]) {
    fs.open(path, OpenMode::Truncate).expect("opened").write_all_at(bytes, 0).expect("written");
}

/// Replays the journal. Returns whether the directory has become stale, and where the second log ends.
fn restart(fs: &MemoryFs) -> (bool, Offset) {
    let files = replay(fs).expect("replayed");
    (files.read_generation().expect("read") < GENERATION, open_log(&files, 1, 0).expect("opened").log_end_offset())
}

#[test]
fn a_truncated_or_zeroed_journal_makes_the_directory_stale_if_frames_are_lost() {
    for (length, expected) in [(0, (true, 1)), (BLOCK, (true, 2)), (2 * BLOCK + 40, (true, 3)), (4 * BLOCK, (false, 4))]
    {
        for is_zeroed in [false, true] {
            let World { fs, .. } = World::journalled();
            fs.crash();
            let path = journal_files(&fs).remove(0);
            let mut bytes = content(&fs, &path);
            bytes[length..].fill(0);
            put(&fs, &path, if is_zeroed { &bytes } else { &bytes[..length] });
            assert_eq!(restart(&fs), expected, "{length} {is_zeroed}");
        }
    }
}

#[test]
fn a_missing_journal_file_makes_the_directory_stale() {
    for (missing, end) in [(0..1, 1), (1..2, 4), (0..2, 1)] {
        let World { fs, .. } = World::journalled();
        fs.crash();
        journal_files(&fs)[missing].iter().for_each(|path| fs.remove_file(path).expect("removed"));
        assert_eq!(restart(&fs), (true, end));
    }
}

#[test]
fn records_of_zeros_in_a_reused_file_are_no_defect() {
    let mut world = World::journalled();
    let log = &mut world.replicas[1].log;
    log.set_config(LogConfig::default());
    log.append_as_leader(keyed(&[("zeros", Some(&"\0".repeat(5 * BLOCK)))]), LeaderEpoch(0), NOW).expect("appended");
    world.produce(1).and_then(|()| world.turn()).and_then(|()| world.turn()).expect("nothing fails");
    world.produce(5).expect("flushed");
    world.fs.crash();
    assert_eq!(restart(&world.fs), (false, 11));
}

#[test]
fn the_remedy_for_a_corrupt_frame_keeps_the_earlier_frames() {
    let World { fs, .. } = World::journalled();
    fs.crash();
    let path = journal_files(&fs).remove(0);
    let mut bytes = content(&fs, &path);
    bytes[BLOCK + 70] ^= 1;
    put(&fs, &path, &bytes);
    let error = replay(&fs).expect_err("it is corrupt").to_string();
    assert!(error.contains("corrupt at byte 4096") && error.contains("seek=4096`"), "{error}");
    assert!(!has_known_version(&fs) && journal_files(&fs).len() == 2);
    put(&fs, &path, &bytes[..BLOCK]);
    assert_eq!(restart(&fs), (true, 2));
}

#[test]
fn a_journal_without_its_mark_still_restores_records() {
    let World { fs, .. } = World::journalled();
    fs.crash();
    put(&fs, Path::new("/data/meta.properties"), b"version=1\n");
    assert_eq!(restart(&fs), (true, 4));
}

#[test]
fn an_old_journal_never_changes_newer_segments() {
    for case in ["stopped", "stopped and marked", "beside the new one", "instead of the new one"] {
        let mut world = World::journalled();
        let fs = world.fs.clone();
        let old: Vec<_> = journal_files(&fs).into_iter().map(|path| (content(&fs, &path), path)).collect();
        world.produce(9).and_then(|()| world.compact()).and_then(|()| world.cut(2)).expect("nothing fails");
        world.produce(1).and_then(|()| world.turn()).and_then(|()| world.turn()).expect("nothing fails");
        if case.starts_with("stopped") {
            world.files.journal().remove().expect("removed");
            world.files.mark_clean_shutdown(CleanShutdown { broker_epoch: BrokerEpoch(1) }).expect("marked");
        }
        fs.kill();
        match case {
            "stopped and marked" => put(&fs, Path::new("/data/meta.properties"), b"version=1+journal\n"),
            "instead of the new one" => {
                journal_files(&fs).iter().for_each(|path| fs.remove_file(path).expect("removed"))
            }
            _ => {}
        }
        old.iter().for_each(|(bytes, path)| put(&fs, path, bytes));
        let segments = || [0, 1].map(|i| content(&fs, Path::new(&format!("/data/t-{i}/{:020}.log", 0))));
        let before = segments();
        assert_eq!(restart(&fs), (case != "stopped", 14), "{case}");
        assert!(segments() == before && journal_files(&fs).is_empty(), "{case}");
    }
}

#[test]
fn a_lost_segment_that_the_journal_continues_makes_the_directory_stale() {
    for is_removed in [false, true] {
        let World { fs, .. } = World::journalled();
        fs.crash();
        let path = Path::new("/data/t-0/00000000000000000000.log");
        if is_removed {
            fs.remove_file(path).expect("removed")
        } else {
            put(&fs, path, b"")
        }
        assert_eq!(restart(&fs), (true, 4));
    }
}
