//! The simulator's invariant about compaction detects violations.

use bytes::Bytes;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_testkit::simulation::invariants::{BatchMark, Checked, Truth, check_compaction, records_of};
use raftsman_types::{LeaderEpoch, TopicId, TopicIdPartition, Uuid};

const RULE: &str = "CompactionKeepsNewest";
const AT: TopicIdPartition = TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition: 0 };

/// Batches of one record each: key and value.
fn log(records: &[(&str, Option<&str>)]) -> (Vec<BatchMark>, Vec<Bytes>) {
    let batch = |(offset, (key, value)): (usize, &(&str, Option<&str>))| {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(1, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
        builder.build(offset as i64, LeaderEpoch(0))
    };
    let mark = |offset: i64| BatchMark { base: offset, last: offset, epoch: 0, crc: 0 };
    ((0..records.len() as i64).map(mark).collect(), records.iter().enumerate().map(batch).collect())
}

/// The result of the check for a replica that holds the offsets `kept`.
fn judged(records: &[(&str, Option<&str>)], kept: &[i64]) -> Checked {
    let (marks, chunks) = log(records);
    let mut truth = Truth::default();
    truth.extend(AT, &marks, &chunks, true).expect("a log without gaps");
    let mut held = records_of(AT, &chunks).expect("readable");
    held.retain(|offset, _| kept.contains(offset));
    let marks: Vec<BatchMark> = marks.into_iter().filter(|mark| kept.contains(&mark.base)).collect();
    check_compaction(1, AT, (&marks, &held), truth.partition(AT), (0, records.len() as i64))
}

#[test]
fn older_records_of_a_key_and_tombstones_may_go() {
    let records = [("a", Some("1")), ("b", Some("2")), ("a", Some("3")), ("b", None)];
    assert_eq!(judged(&records, &[0, 1, 2, 3]), Ok(()));
    assert_eq!(judged(&records, &[2, 3]), Ok(()));
    assert_eq!(judged(&records, &[2]), Ok(()));
}

#[test]
fn the_newest_of_a_key_may_not() {
    let records = [("a", Some("1")), ("b", Some("2")), ("a", Some("3"))];
    assert_eq!(judged(&records, &[0, 2]).expect_err("b is gone").rule, RULE);
    assert_eq!(judged(&records, &[0, 1]).expect_err("a's newest is gone").rule, RULE);
}

#[test]
fn a_deleted_value_must_not_outlast_its_tombstone() {
    let records = [("a", Some("1")), ("a", Some("2")), ("a", None), ("b", Some("3"))];
    assert_eq!(judged(&records, &[0, 2, 3]), Ok(()));
    for kept in [[0, 3], [1, 3]] {
        assert_eq!(judged(&records, &kept).expect_err("a is visible again").rule, RULE);
    }
    // A lagging follower never receives a tombstone that a newer value has replaced.
    assert_eq!(judged(&[("a", Some("1")), ("a", None), ("a", Some("2"))], &[0, 2]), Ok(()));
}

#[test]
fn what_is_held_is_what_was_committed() {
    let (marks, chunks) = log(&[("a", Some("1"))]);
    let mut truth = Truth::default();
    truth.extend(AT, &marks, &chunks, true).expect("a log without gaps");
    let other = records_of(AT, &log(&[("a", Some("2"))]).1).expect("readable");
    assert!(check_compaction(1, AT, (&marks, &other), truth.partition(AT), (0, 1)).is_err(), "another value");
    let held = records_of(AT, &chunks).expect("readable");
    let wider = [BatchMark { last: 3, ..marks[0] }];
    assert!(check_compaction(1, AT, (&wider, &held), truth.partition(AT), (0, 1)).is_err(), "another batch");
    assert_eq!(check_compaction(1, AT, (&marks, &held), truth.partition(AT), (0, 1)), Ok(()));
}
