use raftsman_protocol::messages::cluster_metadata_records::*;
use raftsman_takeover::kraft::{KafkaMetadata, KafkaRecord, LogReader, Position, SegmentEnd, Voter, write_snapshot};
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, Uuid, WallTime};

use crate::support::*;

const SNAPSHOT: Position = Position { epoch: 2, end_offset: 6 };

fn voters() -> Vec<Voter> {
    let endpoints = vec![("CONTROLLER".to_owned(), "host".to_owned(), 9093)];
    vec![Voter { node_id: BrokerId(1), directory_id: DirectoryId(Uuid([1; 16])), endpoints }]
}

fn snapshot() -> Vec<u8> {
    let records: Vec<_> = cluster().into_iter().map(|record| (record, 0)).collect();
    write_snapshot(LeaderEpoch(2), WallTime(0), &voters(), &records).unwrap().to_vec()
}

fn read(snapshot: Option<(Position, &[u8])>, segment: &[u8], end: SegmentEnd) -> Result<KafkaMetadata, String> {
    let mut reader = LogReader::default();
    if let Some((position, bytes)) = snapshot {
        reader.read_snapshot(position, bytes).map_err(|error| error.to_string())?;
    }
    reader.read_segment(segment, end).map_err(|error| error.to_string())?;
    Ok(reader.finish())
}

fn names(kafka: &KafkaMetadata) -> Vec<&str> {
    kafka.topics.values().map(|topic| topic.name.as_str()).collect()
}

#[test]
fn the_log_counts_from_the_end_of_the_snapshot() {
    let log = segment(5, 3, &[topic("in-the-snapshot", Uuid([8; 16])), topic("later", Uuid([9; 16]))]);
    let kafka = read(Some((SNAPSHOT, &snapshot())), &log, SegmentEnd::Whole).unwrap();
    assert_eq!((names(&kafka), kafka.position), (vec!["orders", "later"], Position { epoch: 3, end_offset: 7 }));
    assert_eq!((kafka.kraft_version, kafka.voters), (1, voters()));

    let of_a_deposed_leader = segment(6, 1, &[topic("never-committed", Uuid([9; 16]))]);
    let kafka = read(Some((SNAPSHOT, &snapshot())), &of_a_deposed_leader, SegmentEnd::Whole).unwrap();
    assert_eq!((names(&kafka), kafka.position), (vec!["orders"], SNAPSHOT));

    let gap = read(Some((SNAPSHOT, &snapshot())), &segment(7, 3, &cluster()), SegmentEnd::MayBeTorn);
    assert!(gap.unwrap_err().contains("offset 7 is where 6 belongs"));
}

#[test]
fn only_the_quorum_counts_of_what_format_wrote() {
    let kafka = read(Some((Position::default(), &snapshot())), &[], SegmentEnd::Whole).unwrap();
    assert_eq!((kafka.voters, kafka.features.len()), (voters(), 0));
}

#[test]
fn a_transaction_counts_at_its_end() {
    let begin = KafkaRecord::BeginTransaction(BeginTransactionRecord::default());
    let records = [
        [begin.clone(), topic("ended", Uuid([1; 16])), KafkaRecord::EndTransaction(EndTransactionRecord::default())],
        [
            begin.clone(),
            topic("aborted", Uuid([2; 16])),
            KafkaRecord::AbortTransaction(AbortTransactionRecord::default()),
        ],
        [topic("alone", Uuid([3; 16])), begin, topic("open", Uuid([4; 16]))],
    ];
    let kafka = read(None, &segment(0, 1, records.as_flattened()), SegmentEnd::Whole).unwrap();
    assert_eq!((names(&kafka), kafka.position.end_offset), (vec!["ended", "alone"], 9));
}

#[test]
fn every_cut_and_every_corrupt_checksum_of_a_snapshot_is_rejected() {
    let whole = snapshot();
    let expected = read(Some((SNAPSHOT, &whole)), &[], SegmentEnd::Whole).unwrap();
    for at in 0..whole.len() {
        assert!(read(Some((SNAPSHOT, &whole[..at])), &[], SegmentEnd::Whole).is_err(), "cut at {at}");
        let mut corrupt = whole.clone();
        corrupt[at] ^= 0x10;
        // A batch's epoch has no checksum, and no meaning in a snapshot.
        let found = read(Some((SNAPSHOT, &corrupt)), &[], SegmentEnd::Whole);
        assert!(found.is_err() || found.as_ref() == Ok(&expected), "byte {at}");
    }
}

#[test]
fn only_the_last_batch_may_be_torn() {
    let (whole, last) = (segment(0, 1, &cluster()), segment(0, 1, &cluster()[..5]).len());
    for at in last + 1..whole.len() {
        for torn in [whole[..at].to_vec(), [&whole[..at], &[0xff; 300]].concat()] {
            assert_eq!(read(None, &torn, SegmentEnd::MayBeTorn).unwrap().position.end_offset, 5, "{at}");
            assert!(read(None, &torn, SegmentEnd::Whole).unwrap_err().contains(&format!("at byte {last}")), "{at}");
        }
    }
    for at in 0..last {
        let mut corrupt = whole.clone();
        corrupt[at] ^= 0x10;
        assert!(read(None, &corrupt, SegmentEnd::MayBeTorn).is_err(), "byte {at}");
    }
}

#[test]
fn newer_and_inconsistent_records_are_named() {
    let orphan = change(PartitionChangeRecord::default()).encode(0).unwrap().to_vec();
    for (value, cause) in [
        (vec![1, 99, 0], "record type 99 is unknown: a Kafka after 4.4"),
        (vec![1, 2, 1], "version 1 of TopicRecord is unknown"),
        (vec![1, 29, 1], "record type 29"),
        (vec![2, 2, 0], "frame version 2"),
        (vec![1, 2, 0, 9], "a TopicRecord is malformed"),
        (vec![1, 20, 0, 0, 0], "1 bytes follow a NoOpRecord"),
        (orphan, "which is unknown"),
    ] {
        let error = read(None, &batches(0, 1, [value]), SegmentEnd::MayBeTorn).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn snapshots_are_known_by_their_names() {
    assert_eq!(SNAPSHOT.snapshot_name(), "00000000000000000006-0000000002.checkpoint");
    assert_eq!(Position::of_snapshot(&SNAPSHOT.snapshot_name()), Some(SNAPSHOT));
    for other in
        ["bootstrap.checkpoint", "6-2.checkpoint.deleted", "6-2.checkpoint.part", "6--2.checkpoint", "6.snapshot"]
    {
        assert_eq!(Position::of_snapshot(other), None, "{other}");
    }
}
