//! After taking over a Kafka cluster's data, the coordinators write only records that the original Kafka version can
//! read.

use std::collections::BTreeSet;

use raftsman_coordinator::groups::{CoordinatorConfig, Groups, Record as GroupRecord};
use raftsman_coordinator::runtime::{Machine, Record};
use raftsman_coordinator::transactions::{Status, TransactionCoordinatorConfig, Transactions};
use raftsman_metadata::features::{RAFTSMAN_METADATA_VERSION, TRANSACTION_VERSION};
use raftsman_metadata::{KafkaOrigin, MetadataImage};

use crate::harness::script::Line;
use crate::harness::story::Scripted;
use crate::harness::{Bench, BenchOf, SeenOf};

const KAFKA_3_4: i16 = 8;
const KAFKA_3_5: i16 = 9;
const KAFKA_4_2: i16 = 29;

/// The metadata of a cluster that was taken over from Kafka at `metadata_version`, with all features at level 0.
fn taken_from(metadata_version: i16) -> MetadataImage {
    let origin = KafkaOrigin { metadata_version, kraft_version: 0, quorum_epoch: 1, first_version: 1 };
    MetadataImage { origin: Some(origin), ..MetadataImage::default() }
}

/// Runs commands in the transcript syntax, and returns the records that the coordinator writes for them.
fn written<M: Scripted>(bench: &mut BenchOf<M>, lines: &[&str]) -> Vec<M::Record> {
    let seen = lines.iter().map(|line| Line::parse(line)).flat_map(|line| match M::request(&line) {
        Some((version, request)) => bench.ask(line.number("v", version), "c", &request).1,
        None => M::run(bench, &line),
    });
    seen.filter_map(|seen| if let SeenOf::Wrote(record) = seen { Some(record) } else { None }).collect()
}

fn value_version(record: &impl Record) -> u8 {
    record.encode().expect("a valid record").1.expect("no tombstone")[1]
}

#[test]
fn offsets_have_no_topic_id_where_kafka_could_not_read_it() {
    for (origin, version) in [(KAFKA_3_4, 3), (KAFKA_3_5, 4)] {
        let mut bench = Bench::new(CoordinatorConfig::default());
        bench.change_topics(taken_from(origin));
        let records = written(&mut bench, &["commit g offsets=a-0:1 topic-id=97"]);
        assert_eq!(records.iter().map(value_version).collect::<Vec<_>>(), [version]);
    }
}

#[test]
fn transactions_have_no_tags_where_kafka_could_not_read_them() {
    let mut upgraded = taken_from(KAFKA_3_4);
    upgraded.features.insert(TRANSACTION_VERSION.into(), 2);
    for (image, newest) in [(taken_from(KAFKA_3_4), 0), (taken_from(KAFKA_3_5), 1), (upgraded, 1)] {
        let mut bench = BenchOf::<Transactions>::new(TransactionCoordinatorConfig::default());
        bench.change_topics(image);
        // The client aborts its first transaction with InitProducerId, commits the second with an epoch bump, and
        // leaves the third open.
        let lines = [
            "init t",
            "id 7",
            "add t producer=7.0 partitions=a-0 v=3",
            "init t producer=7.0",
            "marked",
            "add t producer=7.1 partitions=a-0",
            "commit t producer=7.1",
            "marked",
            "add t producer=7.2 partitions=a-1 v=3",
        ];
        let records = written(&mut bench, &lines);
        assert_eq!(records.iter().map(value_version).max(), Some(newest));

        let (key, value) = records.last().unwrap().encode().unwrap();
        let open = <Transactions as Machine>::Record::decode(key, value).unwrap().unwrap().value.unwrap();
        assert_eq!((open.status, open.producer.epoch.0), (Status::Ongoing, 2));
        assert_eq!(open.partitions, BTreeSet::from([("a".into(), 1)]));
    }
}

#[test]
fn streams_members_get_kafkas_state_numbers_only_where_no_earlier_release_can_read_them() {
    let mut upgraded = MetadataImage::default();
    upgraded.features.insert(RAFTSMAN_METADATA_VERSION.into(), 1);
    // The member states written below are: stable, unreleased tasks, unrevoked tasks, stable. Earlier Raftsman releases
    // and Kafka use different codes for these states.
    let (earlier, kafkas) = ([0, 2, 1, 0], [1, 3, 2, 1]);
    for (image, expected) in [(MetadataImage::default(), earlier), (upgraded, kafkas), (taken_from(KAFKA_4_2), kafkas)]
    {
        let mut bench = Bench::new(Groups::config(None));
        bench.change_topics(image);
        let lines = [
            "topic i partitions=2",
            "thread g member=a reads=i instance=x",
            "thread g member=b reads=i",
            "thread g member=a epoch=2 instance=x",
            "thread g member=a epoch=-2 instance=x",
        ];
        let records = written(&mut bench, &lines).into_iter().map(|record| record.encode().unwrap());
        // Key type 22 is a member's current assignment. In its value, the state follows the version and two epochs.
        let states = records.filter(|(key, _)| key[1] == 22).map(|(_, value)| value.unwrap()[10]);
        assert_eq!(states.collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_new_share_group_first_removes_what_kafka_would_take_for_a_classic_group() {
    let mut bench = Bench::new(CoordinatorConfig::default());
    bench.change_topics(taken_from(KAFKA_4_2));
    let tombstone = |group: &'static str| GroupRecord::Group { group: group.into(), value: None };
    assert_eq!(written(&mut bench, &["topic a", "share-beat g member=m topics=a"])[0], tombstone("g"));
    assert_eq!(written(&mut bench, &["share-topics h add=a"])[0], tombstone("h"));
    assert!(!written(&mut bench, &["share-beat g member=n topics=a"]).contains(&tombstone("g")));
    assert_eq!(bench.replayed().state(), bench.shard.state());
}
