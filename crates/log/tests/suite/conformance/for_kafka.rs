//! Preparing a log directory for a rollback to Kafka.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use raftsman_log::dir::{CleanShutdown, Handover, LogDirectory, MetaProperties};
use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::raw::time_index_entries;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_log::{GroupFlush, LogConfig};
use raftsman_types::{BrokerEpoch, BrokerId, Offset, TopicIdPartition, TopicPartition};

use super::rig::{NOW, Rig, TOPIC_ID, batch, small_segments};

const HIDDEN: &str = "__cluster_metadata-1.strays-future";

fn directory(fs: &MemoryFs) -> LogDirectory {
    LogDirectory::open(Arc::new(fs.clone()), "/data").unwrap()
}

fn names(fs: &MemoryFs, path: &Path) -> Vec<String> {
    fs.list(path).unwrap().into_iter().map(|entry| entry.name).collect()
}

fn offsets(offset: Offset) -> BTreeMap<TopicPartition, Offset> {
    [(TopicPartition { topic: "t".into(), partition: 0 }, offset)].into()
}

fn identity() -> MetaProperties {
    MetaProperties {
        cluster_id: Some("c".to_owned()),
        node_id: BrokerId(1),
        directory_id: None,
        has_joined: true,
        handover: Some(Handover::ToKafka),
    }
}

/// Creates the files of a crashed node. Its log has six records, of which the last two are only in the journal. The
/// checkpoint files hold stale offsets from an earlier topic of the same name.
fn killed() -> Rig {
    let mut rig = Rig::deferring(small_segments());
    let files = directory(&rig.fs);
    files.write_meta_properties(&identity()).unwrap();
    files.write_recovery_points(&offsets(90)).unwrap();
    files.write_log_start_offsets(&offsets(80)).unwrap();
    files.write_high_watermarks(&offsets(90)).unwrap();
    for name in ["empty-0", "nameless-0", "s-0.0a-stray", "shortened.0a-delete", "__cluster_metadata-0"] {
        let path = files.path().join(name);
        rig.fs.create_directories(&path).unwrap();
        let segment = rig.fs.open(&path.join("00000000000000000000.log"), OpenMode::Create).unwrap();
        segment.write_all_at(&batch(usize::from(name != "empty-0"), 0), 0).unwrap();
    }
    files.journal().turn(128 << 10).unwrap();
    rig.log.set_journal(Arc::clone(files.journal()), TopicIdPartition { topic_id: TOPIC_ID, partition: 0 });
    rig.append_batches(2, 2);
    rig.log.flush(NOW).unwrap();
    assert!(files.sync_volume());
    rig.append_batches(1, 2);
    assert!(matches!(rig.log.begin_group_flush(), Some(GroupFlush::Journal(_))));
    files.journal().commit().unwrap();
    rig.fs.crash();
    rig
}

fn assert_prepared(rig: &mut Rig) {
    let files = directory(&rig.fs);
    let found: Vec<String> =
        names(&rig.fs, files.path()).into_iter().filter(|name| !name.ends_with("checkpoint")).collect();
    assert_eq!(found, [".lock", "__cluster_metadata-0", HIDDEN, "meta.properties", "t-0"]);
    assert_eq!(names(&rig.fs, &files.path().join("__cluster_metadata-0")), ["00000000000000000000.log"]);
    let hidden = files.path().join(HIDDEN);
    let strays: Vec<String> =
        names(&rig.fs, &hidden).iter().flat_map(|number| names(&rig.fs, &hidden.join(number))).collect();
    assert!(
        ["nameless-0.", "s-0."].iter().all(|name| strays.iter().any(|stray| stray.starts_with(name))),
        "{strays:?}"
    );
    assert_eq!(files.read_meta_properties().unwrap(), Some(identity()));
    let mut text = [0; 300];
    rig.fs.open(&files.path().join("meta.properties"), OpenMode::Read).unwrap().read_at(&mut text, 0).unwrap();
    assert!(!String::from_utf8_lossy(&text).contains("+journal"));
    assert_eq!(files.read_recovery_points().unwrap(), offsets(6));
    assert_eq!(
        (files.read_log_start_offsets().unwrap(), files.read_high_watermarks().unwrap()),
        (offsets(0), offsets(0))
    );
    assert_eq!(rig.file_names("recovery-point-cap"), [""; 0]);
    assert_eq!(time_index_entries(&rig.content("00000000000000000000.timeindex"), 0).last(), Some(&(NOW.0 + 4, 5)));
    rig.open_again(false, 6);
    assert_eq!(rig.all().len(), 3);
}

#[test]
fn a_killed_node_is_prepared_whenever_the_preparation_is_interrupted() {
    for is_power_cut in [false, true] {
        for skip in 0.. {
            let mut rig = killed();
            let files = directory(&rig.fs);
            rig.fs.inject(FaultPlan {
                target: FaultTarget::AnyChange,
                skip,
                fault: Fault::ErrorFromHere(ErrorKind::Other),
            });
            let outcome = files.prepare_for_kafka();
            let has_struck = rig.fs.disarm();
            assert_eq!(outcome.is_err(), has_struck, "{skip}: {outcome:?}");
            drop(files);
            if is_power_cut {
                rig.fs.crash()
            } else {
                rig.fs.kill()
            }
            directory(&rig.fs).prepare_for_kafka().unwrap();
            rig.fs.crash();
            assert_prepared(&mut rig);
            if !has_struck {
                break;
            }
        }
    }
}

#[test]
fn a_clean_shutdown_stays_marked_and_a_small_log_gets_its_indexes() {
    let mut rig = Rig::new(Default::default());
    rig.append_batches(2, 1);
    rig.log.close(NOW).unwrap();
    assert_eq!(rig.file_names("index"), [""; 0]);
    let (files, mark) = (directory(&rig.fs), CleanShutdown { broker_epoch: BrokerEpoch(7) });
    files.write_recovery_points(&offsets(2)).unwrap();
    files.mark_clean_shutdown(mark).unwrap();
    files.prepare_for_kafka().unwrap();
    assert!(rig.content("00000000000000000000.index").is_empty());
    assert_eq!(time_index_entries(&rig.content("00000000000000000000.timeindex"), 0), [(NOW.0 + 1, 1)]);
    assert_eq!(files.take_clean_shutdown().unwrap(), Some(mark));
}

#[test]
fn what_kafkas_cleaner_removes_afterwards_is_no_corruption() {
    let mut rig = Rig::new(LogConfig { segment_bytes: 100, ..LogConfig::default() });
    rig.append_batches(3, 1);
    rig.log.close(NOW).unwrap();
    directory(&rig.fs).prepare_for_kafka().unwrap();
    for suffix in ["log", "index", "timeindex"] {
        rig.replace(&format!("00000000000000000001.{suffix}"), b"");
    }
    rig.open_again(true, 3);
    assert_eq!((rig.all().len(), rig.log.log_end_offset()), (2, 3));
}
