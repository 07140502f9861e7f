//! Tests of rebuilding derived files, such as indexes and snapshots, that are corrupted while the log is open.

use std::path::Path;

use raftsman_log::fs::FileSystem;
use raftsman_log::{LogConfig, ReadError};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::rig::{DIRECTORY, NOW, Rig, batch, marker, small_segments};

/// Creates a log with aborted transactions that span segments, in three leader epochs.
fn with_transactions() -> Rig {
    let mut rig = Rig::new(LogConfig { segment_bytes: 900, ..small_segments() });
    for id in 0..6 {
        let epoch = id as i32 / 2;
        let builder = BatchBuilder::new(Compression::None).producer(ProducerId(id), ProducerEpoch(0), 0);
        let mut builder = builder.transactional(true);
        builder.append(NOW.0, None, Some(b"aborted"), &[]);
        rig.append(builder.build(0, LeaderEpoch(0)), epoch);
        (0..3).for_each(|number| drop(rig.append(batch(3, id * 3 + number), epoch)));
        rig.append(marker(id, 0, false), epoch);
    }
    rig.log.flush(NOW).expect("flushed");
    rig
}

/// Corrupts the file `name`: `how` 0 flips a bit, 1 truncates the file, and 2 removes it. In a `.txnindex`, the flipped
/// bit is in a producer id, so the entry still parses. An empty file is always removed.
fn corrupt(rig: &Rig, name: &str, how: usize) {
    let mut content = rig.content(name);
    match how {
        0 if !content.is_empty() => {
            let position = if name.ends_with(".txnindex") { 9 } else { content.len() - 3 };
            content[position] ^= 1;
            rig.replace(name, &content);
        }
        1 if !content.is_empty() => rig.replace(name, &content[..content.len() / 2]),
        _ => rig.fs.remove_file(&Path::new(DIRECTORY).join(name)).expect("removed"),
    }
}

#[test]
fn each_derived_file_is_rebuilt_as_it_was() {
    let original = with_transactions();
    let aborted = original.log.aborted_transactions(0, Offset::MAX).expect("read");
    let is_derived = |name: &String| ![".log", "-cap", "-flushed-"].iter().any(|part| name.contains(part));
    let names: Vec<String> = original.file_names("").into_iter().filter(is_derived).collect();
    assert!(names.iter().filter(|name| name.ends_with(".txnindex")).count() > 1, "{names:?}");
    for (name, how) in names.iter().flat_map(|name| [(name, 0), (name, 1), (name, 2)]) {
        let mut rig = with_transactions();
        corrupt(&rig, name, how);
        if name.ends_with(".txnindex") {
            let error = rig.log.aborted_transactions(0, Offset::MAX).expect_err(name);
            assert!(matches!(&error, ReadError::Storage(error) if error.is_corruption()), "{name}: {error}");
        }
        if name.ends_with(".index") || name.ends_with(".timeindex") {
            assert_eq!(rig.all().len(), original.all().len(), "reads do not depend on {name}");
            rig.log.rebuild_indexes(name[..20].parse().expect("an offset")).expect("rebuilt");
        } else {
            assert_eq!(rig.log.restore_side_files().expect("restored"), 1, "{name}, case {how}");
        }
        assert_eq!(rig.log.restore_side_files().expect("checked"), 0, "{name}, case {how}");
        // Snapshots are not compared byte for byte, because they contain the time at which each producer was last seen.
        assert!(name.ends_with(".snapshot") || rig.content(name) == original.content(name), "{name}, case {how}");
        assert_eq!(rig.log.active_producers(), original.log.active_producers());
        rig.restart();
        assert_eq!(rig.log.aborted_transactions(0, Offset::MAX).expect("read"), aborted, "{name}, case {how}");
    }
}

#[test]
fn nothing_is_rebuilt_from_corrupt_batches() {
    let mut rig = with_transactions();
    let index = rig.content("00000000000000000000.index");
    corrupt(&rig, "00000000000000000000.log", 0);
    assert!(matches!(rig.log.rebuild_indexes(0), Err(ReadError::Corrupt { .. })));
    assert_eq!(rig.content("00000000000000000000.index"), index);
    corrupt(&rig, "00000000000000000000.txnindex", 2);
    assert!(matches!(rig.log.restore_side_files(), Err(ReadError::Corrupt { .. })));
}
