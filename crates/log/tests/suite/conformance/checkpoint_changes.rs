//! Tests of the `.changes` files, to which updates of large checkpoint files are appended.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use raftsman_log::dir::{CheckpointEntry, LogDirectory};
use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs, Survival};
use raftsman_types::{Offset, TopicPartition};

const FILE: &str = "/data/log-start-offset-checkpoint";
const CHANGES: &str = "/data/log-start-offset-checkpoint.changes";

fn name(partition: i32) -> TopicPartition {
    TopicPartition { topic: "t".repeat(100).into(), partition }
}

fn open(fs: &MemoryFs) -> LogDirectory {
    LogDirectory::open(Arc::new(fs.clone()), "/data").unwrap()
}

/// Creates a checkpoint file in which every log start offset is 10. The file is large enough for a few updates to go to
/// its change log before a merge.
fn filled() -> (MemoryFs, LogDirectory) {
    let fs = MemoryFs::new();
    let directory = open(&fs);
    directory.write_log_start_offsets(&(0..43).map(|partition| (name(partition), 10)).collect()).unwrap();
    (fs, directory)
}

fn start(directory: &LogDirectory, partition: i32) -> Option<Offset> {
    directory.read_log_start_offsets().unwrap().get(&name(partition)).copied()
}

fn has_changes(fs: &MemoryFs) -> bool {
    fs.exists(Path::new(CHANGES)).unwrap()
}

#[test]
fn a_change_log_is_merged_before_it_outgrows_its_file() {
    let (fs, directory) = filled();
    let exists = [11, 12, 13, 14, 15, 16].map(|offset| {
        directory.update_log_start_offsets(&[(name(0), offset)]).unwrap();
        assert_eq!(start(&directory, 0), Some(offset));
        has_changes(&fs)
    });
    assert_eq!(exists, [true, true, true, true, false, true]);
}

#[test]
fn a_completed_update_survives_any_fault_and_power_cut() {
    let faults = [Fault::PowerCut, Fault::TornWrite(105), Fault::Error(ErrorKind::StorageFull)];
    let survivals = [Survival::Lost, Survival::All, Survival::Prefix(104), Survival::Zeros];
    for (fault, survival) in faults.into_iter().flat_map(|fault| survivals.map(|survival| (fault, survival))) {
        for skip in 0.. {
            let (fs, directory) = filled();
            fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault });
            let mut possible = vec![10];
            // Going back to offset 10 restores the checkpoint file's original content.
            for offset in [11, 10, 12, 13, 14, 15, 16, 17] {
                if directory.update_log_start_offsets(&[(name(0), offset)]).is_ok() {
                    possible.clear();
                }
                possible.push(offset);
            }
            let has_happened = fs.disarm();
            fs.crash_with(|_| survival);
            let directory = open(&fs);
            let found = start(&directory, 0).unwrap();
            assert!(possible.iter().take(2).any(|offset| *offset == found), "{fault:?} {survival:?} {skip}: {found}");
            directory.update_log_start_offsets(&[(name(1), 20)]).unwrap();
            assert_eq!([0, 1, 2].map(|partition| start(&directory, partition)), [found, 20, 10].map(Some));
            if !has_happened {
                break;
            }
        }
    }
}

#[test]
fn a_recreated_partition_does_not_depend_on_the_change_log() {
    let (fs, directory) = filled();
    let path = directory.partition_path(&name(0).topic, 0);
    fs.create_directories(&path).unwrap();
    directory.retire_partitions(&[path]).unwrap();
    assert_eq!((start(&directory, 0), has_changes(&fs)), (None, true));
    directory.update_checkpoints(&[(name(0), CheckpointEntry::default())]).unwrap();
    assert_eq!((start(&directory, 0), has_changes(&fs)), (None, false));
}

#[test]
fn corrupt_changes_and_those_of_another_file_are_ignored() {
    let (fs, directory) = filled();
    directory.update_log_start_offsets(&[(name(0), 11), (name(1), 12)]).unwrap();
    fs.open(Path::new(CHANGES), OpenMode::ReadWrite).unwrap().write_all_at(b"9", 103).unwrap();
    assert_eq!((start(&directory, 0), start(&directory, 1)), (Some(10), Some(12)));
    fs.open(Path::new(FILE), OpenMode::Truncate).unwrap().write_all_at(b"0\n0\n", 0).unwrap();
    assert_eq!(directory.read_log_start_offsets().unwrap(), BTreeMap::new());
}

#[test]
fn the_next_update_restores_the_offsets_of_a_removed_change_log() {
    let (fs, directory) = filled();
    directory.update_log_start_offsets(&[(name(0), 11)]).unwrap();
    fs.remove_file(Path::new(CHANGES)).unwrap();
    directory.update_log_start_offsets(&[(name(1), 12)]).unwrap();
    assert_eq!((start(&directory, 0), start(&directory, 1)), (Some(11), Some(12)));
}
