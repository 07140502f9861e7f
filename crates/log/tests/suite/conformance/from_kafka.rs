//! Tests of opening the files that Kafka leaves after a clean shutdown or a kill.

use std::path::Path;
use std::sync::Arc;

use raftsman_log::dir::{ConversionForecast, LogDirectory, SurveyedReplica, is_in_use, survey, visit_records};
use raftsman_log::fs::{FileSystem, RealFs};
use raftsman_log::{LogConfig, Recovery};
use raftsman_records::{BatchBuilder, Compression, LegacyFormat, crc32c};
use raftsman_types::{LeaderEpoch, Offset};

use super::compaction::{compact, compacted, flush_and_checkpoint};
use super::old_formats::old;
use super::rig::{DIRECTORY, NOW, Rig, TOPIC_ID, marker, stored_batch};

fn name(base_offset: Offset, suffix: &str) -> String {
    format!("{base_offset:020}.{suffix}")
}

pub fn kafkas_rig(config: LogConfig) -> Rig {
    let rig = Rig::new(config);
    rig.fs.remove_file(&Path::new(DIRECTORY).join("recovery-point-cap")).unwrap();
    rig.replace("leader-epoch-checkpoint", b"0\n1\n0 0\n");
    rig
}

/// Writes a segment with one single-record batch per offset, all with the same key. Returns the file's content.
pub fn put_segment(rig: &Rig, base_offset: Offset, offsets: impl IntoIterator<Item = Offset>) -> Vec<u8> {
    let batch = |offset| {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(NOW.0, Some(b"key"), Some(b"value"), &[]).build(offset, LeaderEpoch(0))
    };
    let content: Vec<u8> = offsets.into_iter().flat_map(batch).collect();
    rig.replace(&name(base_offset, "log"), &content);
    let no_producers = [&[0, 1][..], &crc32c(&[0; 4]).to_be_bytes(), &[0; 4]].concat();
    rig.replace(&name(base_offset, "snapshot"), &no_producers);
    content
}

fn offsets(rig: &Rig) -> Vec<Offset> {
    rig.all().iter().flat_map(|batch| batch.records()).map(|record| record.unwrap().offset).collect()
}

/// Kafka's followers and log cleaner append several batches in one write. The index entry then has the last batch's
/// offset but the first batch's position.
#[test]
fn an_index_entry_may_have_the_position_of_an_earlier_batch() {
    let mut rig = kafkas_rig(LogConfig::default());
    let mut content = put_segment(&rig, 0, 0..9);
    let batch_bytes = content.len() / 9;
    let entries = [5, 3 * batch_bytes as u32, 8, 6 * batch_bytes as u32];
    rig.replace(&name(0, "index"), &entries.map(u32::to_be_bytes).concat());
    rig.replace(&name(0, "timeindex"), &[&NOW.0.to_be_bytes()[..], &[0; 4]].concat());
    put_segment(&rig, 9, []);
    // Corrupt the second batch's magic byte, so that the reads below succeed only if they use the index.
    content[batch_bytes + 16] = 9;
    rig.replace(&name(0, "log"), &content);
    assert_eq!(rig.open_again(true, 9), Recovery::default());
    for offset in 5..9 {
        assert_eq!(rig.log.read(offset, 1, 9, true).unwrap().next_offset, offset + 1);
    }
}

#[test]
fn gaps_that_the_cleaner_left_between_segments_never_count_as_corruption() {
    for (clean, recovery_point) in [(true, 31), (false, 30), (false, 0)] {
        let mut rig = kafkas_rig(LogConfig { segment_bytes: 100, ..compacted() });
        put_segment(&rig, 0, []);
        put_segment(&rig, 10, [10, 11]);
        put_segment(&rig, 20, [20, 21]);
        put_segment(&rig, 30, [30]);
        rig.open_again(clean, recovery_point);
        rig.restart();
        assert_eq!(offsets(&rig), [10, 11, 20, 21, 30]);
        flush_and_checkpoint(&mut rig.log);
        compact(&mut rig.log, NOW);
        rig.restart();
        assert_eq!(offsets(&rig), [21, 30]);
    }
}

#[test]
fn a_swap_is_finished_even_if_the_cleaner_has_kept_nothing() {
    let mut rig = kafkas_rig(LogConfig::default());
    put_segment(&rig, 0, 0..10);
    put_segment(&rig, 10, [10]);
    let path = |suffix| Path::new(DIRECTORY).join(name(0, suffix));
    rig.fs.rename(&path("log"), &path("log.deleted")).unwrap();
    rig.replace(&name(0, "log.swap"), b"");
    rig.open_again(false, 10);
    assert_eq!((rig.log.log_start_offset(), offsets(&rig)), (0, vec![10]));
}

#[test]
fn after_a_kill_preallocated_and_unfinished_files_are_cleared() {
    let mut rig = kafkas_rig(LogConfig { index_interval_bytes: 100, ..LogConfig::default() });
    put_segment(&rig, 0, 0..4);
    let active = put_segment(&rig, 4, 4..9);
    rig.file(&name(4, "log")).set_length(50_000).unwrap();
    rig.replace(&name(4, "index"), &[0; 8_000]);
    rig.replace(&name(4, "timeindex"), &[0; 12_000]);
    let left = ["log.cleaned", "index.cleaned", "timeindex.deleted", "snapshot.deleted"].map(|suffix| name(0, suffix));
    left.iter().for_each(|name| rig.replace(name, b"left"));
    assert_eq!(rig.open_again(false, 4).scanned_bytes, active.len() as u64);
    assert!(!rig.file_names("").iter().any(|name| left.contains(name)));
    assert_eq!(rig.restart(), Recovery::default());
    assert_eq!((offsets(&rig), rig.content(&name(4, "log"))), ((0..9).collect(), active));
    assert_eq!(rig.content(&name(4, "index")).len(), 16);
}

#[test]
fn checkpoint_files_are_empty_until_kafka_first_writes_them() {
    let place = tempfile::tempdir().unwrap();
    for name in ["recovery-point", "replication", "log-start", "cleaner"] {
        std::fs::write(place.path().join(format!("{name}-offset-checkpoint")), "").unwrap();
    }
    std::fs::create_dir(place.path().join("t-0")).unwrap();
    let files = LogDirectory::open(Arc::new(RealFs::new()), place.path()).unwrap();
    for read in [files.read_recovery_points(), files.read_high_watermarks(), files.read_log_start_offsets()] {
        assert!(read.unwrap().is_empty());
    }
    files.retire_partitions(&[place.path().join("t-0")]).unwrap();
}

#[test]
fn a_lock_is_noticed_without_taking_or_creating_it() {
    let place = tempfile::tempdir().unwrap();
    assert!(!is_in_use(place.path()).unwrap());
    assert_eq!(std::fs::read_dir(place.path()).unwrap().count(), 0);
    let files = LogDirectory::open(Arc::new(RealFs::new()), place.path()).unwrap();
    assert!(is_in_use(place.path()).unwrap());
    assert!(is_in_use(place.path()).unwrap(), "the check has released nothing");
    drop(files);
    assert!(!is_in_use(place.path()).unwrap());
}

#[test]
fn a_survey_has_the_current_replicas() {
    let place = tempfile::tempdir().unwrap();
    let path = |name: &str| place.path().join(name);
    for name in ["a.b-0", "c-1", "c-2.0a-delete", "c-3.0a-stray", "c-4.0a-future", "__cluster_metadata-0"] {
        std::fs::create_dir(path(name)).unwrap();
    }
    std::fs::write(path("a.b-0/partition.metadata"), format!("version: 0\ntopic_id: {TOPIC_ID}")).unwrap();
    std::fs::write(path("a.b-0/leader-epoch-checkpoint"), "0\n2\n1 0\n4 9\n").unwrap();
    std::fs::write(path("c-1/leader-epoch-checkpoint"), "").unwrap();
    let whole = SurveyedReplica {
        path: path("a.b-0"),
        topic: "a.b".to_owned(),
        partition: 0,
        topic_id: Some(TOPIC_ID),
        last_epoch: Some(LeaderEpoch(4)),
    };
    let bare =
        SurveyedReplica { path: path("c-1"), topic: "c".to_owned(), partition: 1, topic_id: None, last_epoch: None };
    assert_eq!(survey(place.path()).unwrap(), [whole, bare]);
}

#[test]
fn the_records_of_all_formats_are_visited_up_to_a_torn_tail() {
    let place = tempfile::tempdir().unwrap();
    let messages = old(LegacyFormat::V1, Compression::Gzip, 0..2);
    std::fs::write(place.path().join(name(0, "log")), &messages).unwrap();
    let batches = [&stored_batch(1, 2, 0)[..], &marker(7, 0, true), &stored_batch(1, 4, 0)[..70]].concat();
    std::fs::write(place.path().join(name(2, "log")), batches).unwrap();
    let mut visited = Vec::new();
    let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or(b"none")).into_owned();
    visit_records(place.path(), |key, value| visited.push(format!("{}={}", text(key), text(value)))).unwrap();
    assert_eq!(visited, ["key=0", "key=1", "none=stored 2/0"]);
}

#[test]
fn a_forecast_has_the_space_that_old_messages_need_and_those_that_are_corrupt() {
    let place = tempfile::tempdir().unwrap();
    let forecast = |directory: &Path| {
        let mut forecast = ConversionForecast::default();
        forecast.add(directory).unwrap();
        forecast
    };
    assert_eq!(forecast(&place.path().join("vanished-0")).needed_bytes(), 0);
    let mut messages = old(LegacyFormat::V1, Compression::None, 0..2);
    *messages.last_mut().unwrap() ^= 1;
    std::fs::write(place.path().join(name(0, "log")), &messages).unwrap();
    let torn = forecast(place.path());
    assert_eq!((torn.bytes, torn.problems.len()), (messages.len() as u64, 0));
    assert!(torn.needed_bytes() > (64 << 20) + torn.bytes);
    std::fs::write(place.path().join(name(2, "log")), stored_batch(1, 2, 0)).unwrap();
    let corrupt = forecast(place.path());
    assert!(matches!(&corrupt.problems[..], [it] if it.contains("0.log is corrupt at position")), "{corrupt:?}");
}

#[test]
fn a_time_entry_may_name_a_record_within_its_batch() {
    let mut rig = kafkas_rig(LogConfig::default());
    put_segment(&rig, 0, []);
    let batch = |offset| {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(NOW.0, None, None, &[]).append(NOW.0, None, None, &[]).build(offset, LeaderEpoch(0))
    };
    rig.replace(&name(0, "log"), &[batch(0), batch(2)].concat());
    rig.replace(&name(0, "index"), &[3, batch(0).len() as u32].map(u32::to_be_bytes).concat());
    let entry = [&NOW.0.to_be_bytes()[..], &[0; 4]].concat();
    rig.replace(&name(0, "timeindex"), &entry);
    put_segment(&rig, 4, []);
    rig.open_again(true, 4);
    assert_eq!(rig.content(&name(0, "timeindex")), entry, "it was rebuilt");
}
