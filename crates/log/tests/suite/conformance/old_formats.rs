//! Segments with messages from before Kafka 0.11 are converted when the log is opened.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, Survival};
use raftsman_log::{Log, LogConfig, LogError, LogOpening, OpeningWork, PreviousShutdown};
use raftsman_records::{BatchBuilder, Compression, DownConverter, LegacyFormat, RecordBatch};
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::rig::{DIRECTORY, NOW, Rig, TOPIC_ID, read_all, small_segments, stored_batch};

const WRITTEN: WallTime = WallTime(5_000);
const END: Offset = 24;

/// Encodes messages of format 0 or 1 with these offsets. Compressed messages share one wrapper message.
pub fn old(format: LegacyFormat, codec: Compression, offsets: std::ops::Range<Offset>) -> Vec<u8> {
    let mut builder = BatchBuilder::new(codec);
    for offset in offsets.clone() {
        builder.append(100 + offset, Some(b"key"), Some(offset.to_string().as_bytes()), &[]);
    }
    let mut converter = DownConverter::new(format, 0, 1 << 20);
    converter.push(&RecordBatch::parse(builder.build(offsets.start, LeaderEpoch(0))).unwrap(), 1 << 20).unwrap();
    converter.into_bytes().to_vec()
}

fn name(base_offset: Offset) -> String {
    format!("{base_offset:020}.log")
}

/// Creates three segments: one of format 0 with an offset gap at its end, one of format 1, and one that begins with
/// format 1 and continues with format 2.
fn old_log() -> Rig {
    use {Compression::*, LegacyFormat::*};
    let rig = Rig::new(LogConfig { retention_ms: 1_000, ..small_segments() });
    rig.fs.remove_file(&Path::new(DIRECTORY).join("recovery-point-cap")).unwrap();
    rig.fs.set_now(WRITTEN);
    rig.replace(&name(0), &[old(V0, None, 0..2), old(V0, Lz4, 2..5)].concat());
    rig.replace(&name(8), &[old(V1, Gzip, 9..12), old(V1, Snappy, 14..16)].concat());
    rig.replace(
        &name(16),
        &[old(V1, None, 16..20), stored_batch(2, 20, 6).into(), stored_batch(2, 22, 7).into()].concat(),
    );
    // Write valid indexes that point to a format 2 batch. The log can then tell only from the segment's first message
    // that the segment needs conversion.
    let position = (rig.content(&name(16)).len() - stored_batch(2, 22, 7).len()) as u32;
    rig.replace("00000000000000000016.index", &[7, position].map(u32::to_be_bytes).concat());
    rig.replace("00000000000000000016.timeindex", &[&(NOW.0 + 22).to_be_bytes()[..], &7_u32.to_be_bytes()].concat());
    // Kafka 0.11 to 2.1 recorded leader epochs even for messages of the old formats.
    rig.replace("leader-epoch-checkpoint", b"0\n3\n4 10\n6 20\n7 22\n");
    rig.fs.open_volume(Path::new("/data")).unwrap().sync().unwrap();
    rig.fs.set_now(NOW);
    rig
}

fn assert_converted(log: &Log) {
    let records: Vec<_> = read_all(log).iter().flat_map(RecordBatch::records).map(Result::unwrap).collect();
    let offsets: Vec<Offset> = records.iter().map(|record| record.offset).collect();
    assert_eq!(offsets, (0..5).chain(9..12).chain(14..END).collect::<Vec<_>>());
    for record in records.iter().filter(|record| record.offset < 20) {
        assert_eq!(record.value.as_deref(), Some(record.offset.to_string().as_bytes()));
        assert_eq!(record.timestamp, if record.offset < 8 { -1 } else { 100 + record.offset });
    }
    let ends = [0, 6].map(|epoch| log.known_end_offset_for(LeaderEpoch(epoch)));
    assert_eq!(ends, [Some((LeaderEpoch(0), 20)), Some((LeaderEpoch(6), 22))]);
}

#[test]
fn old_messages_are_converted_once_with_their_offsets() {
    for (clean, recovery_point) in [(true, END), (false, END), (false, 16), (false, 0)] {
        let mut rig = old_log();
        assert_eq!(rig.open_again(clean, recovery_point).converted_segments, 3);
        assert_converted(&rig.log);
        assert_eq!(rig.restart(), Default::default());
        assert_converted(&rig.log);
    }
}

#[test]
fn a_conversion_reports_its_progress() {
    let rig = old_log();
    let size: usize = [0, 8, 16].iter().map(|base_offset| rig.content(&name(*base_offset)).len()).sum();
    let opening = LogOpening {
        fs: Arc::new(rig.fs.clone()),
        directory: PathBuf::from(DIRECTORY),
        topic_id: TOPIC_ID,
        config: Arc::default(),
        shutdown: PreviousShutdown::Clean,
        recovery_point: END,
        high_watermark: 0,
        now: NOW,
    };
    let converted = Cell::new(0);
    let report = |work| {
        if let OpeningWork::Converted(bytes) = work {
            converted.set(converted.get() + bytes as usize);
        }
    };
    opening.open(&report).unwrap();
    assert_eq!(converted.get(), size);
}

#[test]
fn messages_without_timestamps_expire_by_the_time_of_the_original_file() {
    let mut rig = old_log();
    rig.open_again(true, END);
    assert_eq!(rig.log.delete_old_segments(8, WallTime(WRITTEN.0 + 1_000), &|_| false).unwrap().segments, 0);
    assert_eq!(rig.log.delete_old_segments(8, WallTime(WRITTEN.0 + 1_001), &|_| false).unwrap().segments, 1);
}

#[test]
fn a_conversion_goes_on_after_a_kill_or_a_power_cut_at_any_step() {
    for survival in [None, Some(Survival::Lost), Some(Survival::Zeros)] {
        for skip in 0.. {
            let mut rig = old_log();
            rig.fs.inject(FaultPlan {
                target: FaultTarget::AnyChange,
                skip,
                fault: Fault::ErrorFromHere(std::io::ErrorKind::Other),
            });
            drop(rig.try_open(true, END));
            let has_struck = rig.fs.disarm();
            match survival {
                Some(survival) => rig.fs.crash_with(|_| survival),
                None => rig.fs.kill(),
            }
            rig.open_again(false, END);
            assert_converted(&rig.log);
            if !has_struck {
                break;
            }
        }
    }
}

#[test]
fn a_full_disk_leaves_the_segment_as_it_is() {
    let mut rig = old_log();
    let before = rig.content(&name(0));
    let used = rig.fs.list(Path::new(DIRECTORY)).unwrap().iter().map(|entry| entry.length).sum::<u64>();
    rig.fs.set_capacity(Some(used + 50));
    let error = rig.try_open(true, END).unwrap_err();
    assert!(
        matches!(error, LogError::LegacyFormat { .. }) && error.to_string().contains("the disk is full"),
        "{error}"
    );
    assert_eq!((rig.content(&name(0)), rig.file_names(".tmp")), (before, Vec::new()));
    rig.fs.set_capacity(None);
    rig.open_again(false, END);
    assert_converted(&rig.log);
}

#[test]
fn a_corrupt_legacy_message_is_truncated_only_if_unflushed() {
    let mut rig = old_log();
    let mut messages = old(LegacyFormat::V1, Compression::None, 16..20);
    *messages.last_mut().unwrap() ^= 1;
    rig.replace(&name(16), &messages);
    let error = rig.try_open(false, 20).unwrap_err();
    assert!(matches!(error, LogError::CorruptBelowRecoveryPoint { offset: 19, .. }), "{error}");
    assert_eq!(rig.open_again(false, 16).truncated_bytes, messages.len() as u64 / 4);
    assert_eq!(rig.log.log_end_offset(), 19);
}

#[test]
fn old_messages_after_batches_take_their_epoch() {
    let mut rig = Rig::new(small_segments());
    rig.replace(&name(0), &[stored_batch(2, 0, 3).into(), old(LegacyFormat::V1, Compression::None, 2..4)].concat());
    rig.open_again(false, 0);
    let epochs: Vec<i32> = rig.all().iter().map(|batch| batch.header().partition_leader_epoch.0).collect();
    assert_eq!(epochs, [3, 3, 3]);
}

#[test]
fn an_interrupted_swap_of_old_messages_is_finished() {
    let mut rig = old_log();
    let path = Path::new(DIRECTORY).join(name(8));
    rig.fs.rename(&path, &path.with_extension("log.swap")).unwrap();
    rig.open_again(false, END);
    assert_converted(&rig.log);
}

#[test]
fn replicas_with_other_segments_get_the_same_batches() {
    let messages = |offsets| old(LegacyFormat::V1, Compression::None, offsets);
    let (mut whole, mut split) = (Rig::new(small_segments()), Rig::new(small_segments()));
    whole.replace(&name(0), &messages(0..6));
    split.replace(&name(0), &messages(0..2));
    split.replace(&name(2), &messages(2..5));
    whole.open_again(false, 0);
    split.open_again(false, 0);
    split.log.append_as_follower(whole.all()[5].bytes().clone(), NOW).unwrap();
    assert_eq!(whole.all(), split.all());
}
