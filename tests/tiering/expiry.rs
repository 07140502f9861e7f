//! What removes records from the disks and from the bucket, on one node with two log directories.

use std::ops::Range;

use raftsman_client::{NewTopic, OffsetAt, ProducerRecord, ResourceKind, StartAt};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};
use raftsman_types::ErrorCode;

use super::records::{FUTURE, RECORD_BYTES, Row, at, bytes_in, fetch_of, record, time_of, waiting_for};
use super::rig::{Rig, SMALL_SEGMENTS, Store, connect};

const TOPIC: &str = "events";
/// DeleteRecords removes the records below.
const START: i64 = 35;

pub fn run(store: Store) {
    let mut rig = Rig::start(store, 1, |node| {
        let data = node.data().display().to_string();
        node.set("log.dirs", &format!("{data}-a,{data}-b"));
    });
    let deleted = delete_and_create_again(&rig);
    rig.create(TOPIC, 1, &[SMALL_SEGMENTS]);
    let mut rows = [0..20, 20..60, 60..80].map(|numbers| write_pieces(&rig, numbers)).concat();
    delete_records(&rig);

    // The start must neither fall nor become the local start (KAFKA-15351, KAFKA-16146).
    rig.cluster.node(1).kill();
    rig.cluster.start_nodes();
    rig.client = connect(&rig.runtime, &rig.cluster.bootstrap_servers());
    rig.assert_reads(&at(TOPIC), StartAt::Earliest, &rows[START as usize..]);

    // Copying goes on after a move between disks (KAFKA-16711).
    move_to_other_disk(&rig);
    rows.extend(write_pieces(&rig, 80..120));
    rig.assert_reads(&at(TOPIC), StartAt::Earliest, &rows[START as usize..]);

    apply_retention(&rig, &rows);
    timestamps_in_the_future(&rig);
    once_compacted(&rig);
    wait_until("the deleted topic's objects to go", WAIT_TIMEOUT, || rig.objects(&deleted).is_empty());
    assert_eq!(rig.wait_until_tidy("again")[0].base_timestamp, time_of(100));
}

/// Writes records, and waits until all but the last segment have left the disk.
fn write_pieces(rig: &Rig, numbers: Range<i64>) -> Vec<Row> {
    let rows = rig.write(&at(TOPIC), numbers.clone());
    rig.wait_until_remote(&at(TOPIC), numbers.end - 9);
    rows
}

/// The first offset of the piece that has this one.
fn piece_with(rig: &Rig, offset: i64) -> i64 {
    let objects = rig.objects(&rig.directory(TOPIC));
    let names = objects.iter().filter_map(|key| key.strip_suffix(".log")?.rsplit('/').next());
    let starts = names.filter_map(|name| name.split('-').next()?.parse().ok());
    starts.filter(|start| *start <= offset).max().expect("the offset is copied")
}

/// Returns the directory of the deleted topic.
fn delete_and_create_again(rig: &Rig) -> String {
    let at = at("again");
    rig.create(&at.topic, 1, &[SMALL_SEGMENTS]);
    rig.write(&at, 0..20);
    rig.wait_until_remote(&at, 0);
    let directory = rig.directory(&at.topic);
    assert!(!rig.objects(&directory).is_empty());
    rig.cluster.tools().delete_topic(&at.topic);
    rig.create(&at.topic, 1, &[SMALL_SEGMENTS]);
    assert_eq!([OffsetAt::Latest, OffsetAt::LatestTiered].map(|wanted| rig.offset(&at, wanted)), [Some(0), None]);
    let rows = rig.write(&at, 100..120);
    rig.wait_until_remote(&at, 0);
    rig.assert_reads(&at, StartAt::Offset(0), &rows);
    directory
}

fn delete_records(rig: &Rig) {
    let (at, kept) = (at(TOPIC), piece_with(rig, START));
    for start in (5..=START).step_by(10) {
        let response = rig.runtime.block_on(rig.client.delete_records(&[(at.clone(), start)].into())).remove(&at);
        assert_eq!(response.expect("it was asked for").expect("records can be deleted"), start);
        // The start moves before anything is deleted (KAFKA-15352).
        let [below, first] = [start - 1, start].map(|from| rig.fetch(&at, &waiting_for(1, fetch_of(&[(&at, from)]))));
        assert_eq!(below[0].error_code, ErrorCode::OffsetOutOfRange.code());
        assert!(bytes_in(&first[0]) > 0 && first[0].log_start_offset == start, "{first:?}");
        // Redpanda 18112.
        assert_eq!(rig.offset(&at, OffsetAt::Time(time_of(0))), Some(start));
    }
    assert!(kept > 0);
    wait_until("the objects below the start to go", WAIT_TIMEOUT, || rig.wait_until_tidy(TOPIC)[0].base_offset == kept);
}

fn move_to_other_disk(rig: &Rig) {
    let at = at(TOPIC);
    let directories = || rig.runtime.block_on(rig.client.describe_log_dirs(1)).expect("the node answers").into_iter();
    let other = directories().find(|directory| !directory.replicas.contains_key(&at)).expect("there are two").path;
    let moved = rig.runtime.block_on(rig.client.alter_replica_log_dirs(1, &[(at.clone(), other.clone())]));
    assert!(moved.as_ref().is_ok_and(|moved| moved[&at].is_ok()), "{moved:?}");
    wait_until("the replica to move", WAIT_TIMEOUT, || {
        directories().all(|directory| directory.replicas.contains_key(&at) == (directory.path == other))
    });
}

fn apply_retention(rig: &Rig, rows: &[Row]) {
    let (at, end, kept) = (at(TOPIC), rows.len() as i64, 30);
    let start = piece_with(rig, end - kept);
    assert!(start > START);
    // At least the limit stays.
    rig.alter(ResourceKind::Topic, TOPIC, "retention.bytes", &(kept as usize * RECORD_BYTES).to_string());
    wait_until("objects to expire by size", WAIT_TIMEOUT, || rig.wait_until_tidy(TOPIC)[0].base_offset >= start);
    assert_eq!(rig.offset(&at, OffsetAt::Earliest), Some(start));
    rig.assert_reads(&at, StartAt::Earliest, &rows[start as usize..]);

    rig.alter(ResourceKind::Topic, TOPIC, "retention.ms", "60000");
    wait_until("all objects to expire by time", WAIT_TIMEOUT, || rig.wait_until_tidy(TOPIC).is_empty());
    wait_until("the log to be empty", WAIT_TIMEOUT, || rig.offset(&at, OffsetAt::Earliest) == Some(end));
    assert_eq!(rig.offset(&at, OffsetAt::EarliestPendingUpload), Some(end));
}

/// They do not keep segments on the disk (KAFKA-20609).
fn timestamps_in_the_future(rig: &Rig) {
    let at = at("early");
    rig.create(&at.topic, 1, &[SMALL_SEGMENTS, ("local.retention.bytes", "-2"), ("local.retention.ms", "100")]);
    let record = |number| ProducerRecord { timestamp_ms: Some(time_of(FUTURE - number)), ..record(&at, number) };
    let rows = rig.write_records(0..20, record);
    rig.wait_until_remote(&at, 19);
    assert_eq!(rig.offset(&at, OffsetAt::MaxTimestamp), Some(0));
    rig.assert_reads(&at, StartAt::Earliest, &rows);
}

/// Reads pass the gaps that compaction has left (KAFKA-15388).
fn once_compacted(rig: &Rig) {
    let at = at("states");
    let settings = [SMALL_SEGMENTS, ("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.01")];
    let configs = settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    rig.cluster.tools().create(&NewTopic { name: at.topic.to_string(), configs, ..NewTopic::default() });
    let key = |number: i64| if number % 40 == 3 || number > 90 { number.to_string() } else { "same".to_owned() };
    let mut rows =
        rig.write_records(0..120, |number| ProducerRecord { key: Some(key(number).into()), ..record(&at, number) });
    rows.retain(|(_, number)| *number % 40 == 3 || *number >= 90);
    wait_until("compaction", WAIT_TIMEOUT, || {
        let read = rig.read_through(rig.consumer(&at, StartAt::Earliest), 119);
        assert!(rows.iter().all(|row| read.contains(row)), "a key's newest record is lost: {read:?}");
        read == rows
    });
    for (key, value) in
        [("cleanup.policy", "delete"), ("remote.storage.enable", "true"), ("local.retention.bytes", "1")]
    {
        rig.alter(ResourceKind::Topic, &at.topic, key, value);
    }
    rig.wait_until_remote(&at, 100);
    for (from, first) in [(0, 0), (4, 1), (20, 1), (84, 3)] {
        rig.assert_reads(&at, StartAt::Offset(from), &rows[first..]);
    }
}
