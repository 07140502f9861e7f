use raftsman_metadata::{ConfigResource, MetadataRecord};
use raftsman_protocol::messages::cluster_metadata_records::RegisterBrokerRecord;
use raftsman_takeover::agreement::{Barrier, Decision, Direction, ReplicaEpoch, Report, Stage};
use raftsman_takeover::kraft::{KafkaMetadata, KafkaRecord, Position};
use raftsman_types::{BrokerId, LeaderEpoch, MonotonicTime, TopicId, TopicIdPartition, Uuid};

use crate::support::*;

const NOW: MonotonicTime = MonotonicTime::from_millis(0);
const LATER: MonotonicTime = MonotonicTime::from_millis(60_000);

/// Node 1 is as far as [`kafka`], and the others are behind.
fn report(node: i32, stage: Stage) -> Report {
    let position = Position { epoch: 4, end_offset: 101 - i64::from(node) };
    Report { stage, position, ..Report::new(BrokerId(node), "c", Direction::FromKafka) }
}

/// Voters are 1, 5 and 6, and brokers 1 to 3.
fn barrier(own: Report, kafka: &KafkaMetadata) -> Barrier {
    let taken_over = (own.direction == Direction::FromKafka).then(|| kafka.clone());
    Barrier::new(own, [1, 5, 6].map(BrokerId).into(), &imported(kafka).0, taken_over, None)
}

/// The response to the last report.
fn on_report(barrier: &mut Barrier, reports: impl IntoIterator<Item = Report>) -> Decision {
    reports.into_iter().map(|report| barrier.on_report(NOW, report)).fold(None, |_, decision| Some(decision)).unwrap()
}

fn all(stage: Stage) -> [Report; 5] {
    [2, 3, 5, 6, 1].map(|node| report(node, stage))
}

#[test]
fn all_claim_when_all_are_there_and_one_commits_when_all_have() {
    let retired = RegisterBrokerRecord { broker_id: 9, fenced: true, ..RegisterBrokerRecord::default() };
    let mut barrier = barrier(report(1, Stage::Ready), &kafka([KafkaRecord::RegisterBroker(retired)]));
    assert_eq!(barrier.on_report(NOW, report(2, Stage::Ready)), Decision::Wait("nodes 3, 5, 6".into()));
    assert_eq!(on_report(&mut barrier, all(Stage::Ready)), Decision::Claim);
    let waiting = on_report(&mut barrier, [2, 5, 6, 1].map(|node| report(node, Stage::Claimed)));
    assert_eq!(waiting, Decision::Wait("the directories of node 3 to be marked".into()));
    assert_eq!(
        barrier.on_report(LATER, report(1, Stage::Claimed)),
        Decision::Wait("node 3".into()),
        "Kafka may run there"
    );
    assert_eq!(
        barrier.on_report(LATER, report(3, Stage::Claimed)),
        Decision::Wait("controller 1 to form the cluster".into())
    );
    assert_eq!(barrier.on_report(LATER, report(1, Stage::Claimed)), Decision::Commit);
}

#[test]
fn of_all_orders_of_logs_exactly_one_voter_decides() {
    let positions = [(3, 100), (4, 90), (4, 100)].map(|(epoch, end_offset)| Position { epoch, end_offset });
    for choice in 0..27 {
        let ends = [choice % 3, choice / 3 % 3, choice / 9].map(|index| positions[index]);
        let voters: Vec<Report> = [1, 5, 6]
            .into_iter()
            .zip(ends)
            .map(|(node, position)| Report { position, ..report(node, Stage::Claimed) })
            .collect();
        let commits = |own: &&Report| {
            let brokers = [2, 3].map(|node| Report { position: Position::default(), ..report(node, Stage::Claimed) });
            let mut barrier = barrier((*own).clone(), &KafkaMetadata { position: own.position, ..kafka([]) });
            on_report(&mut barrier, brokers.into_iter().chain(voters.clone()).chain([(*own).clone()]))
                == Decision::Commit
        };
        let deciding: Vec<Position> = voters.iter().filter(commits).map(|own| own.position).collect();
        assert_eq!(deciding, [ends.into_iter().max().unwrap()], "{ends:?}");
    }
}

#[test]
fn a_minority_can_be_given_up_if_all_voters_say_so() {
    let without =
        |report: Report, ids: &[i32]| Report { without: ids.iter().copied().map(BrokerId).collect(), ..report };
    let own = without(report(1, Stage::Ready), &[3, 6]);
    let mut barrier = barrier(own.clone(), &kafka([]));
    let differing = on_report(&mut barrier, [report(2, Stage::Ready), report(5, Stage::Ready)]);
    assert_eq!(differing, Decision::Wait("controllers 1 and 5 to have the same takeover.without".into()));
    assert_eq!(barrier.on_report(NOW, without(report(5, Stage::Ready), &[3, 6])), Decision::Claim);
    assert!(matches!(barrier.on_report(NOW, without(own, &[5, 6])), Decision::Stop(text) if text.contains("majority")));
}

#[test]
fn a_node_that_is_ahead_of_all_voters_or_open_stops_everything() {
    let replica = |topic_id, epoch| {
        let at = TopicIdPartition { topic_id: TopicId(topic_id), partition: 0 };
        Report { newer_replicas: vec![ReplicaEpoch { at, epoch: LeaderEpoch(epoch) }], ..report(2, Stage::Ready) }
    };
    for (odd, words) in [
        (replica(ORDERS, 5), None),
        (replica(ORDERS, 6), Some("orders-0 in leader epoch 6")),
        (replica(Uuid([8; 16]), 0), Some("an unknown topic")),
        (
            Report { position: Position { epoch: 5, end_offset: 1 }, ..report(2, Stage::Ready) },
            Some("the metadata of node 2 ends at"),
        ),
        (Report { cluster_id: "d".into(), ..report(2, Stage::Ready) }, Some("belongs to cluster d")),
    ] {
        let decision =
            on_report(&mut barrier(report(1, Stage::Ready), &kafka([])), all(Stage::Ready).into_iter().chain([odd]));
        match words {
            Some(words) => assert!(matches!(&decision, Decision::Stop(text) if text.contains(words)), "{decision:?}"),
            None => assert_eq!(decision, Decision::Claim),
        }
    }
    let reports = all(Stage::Ready).map(|report| Report { has_authorizer: report.node_id.0 != 3, ..report });
    let decision = on_report(&mut barrier(report(1, Stage::Ready), &kafka([acl(3)])), reports);
    assert!(matches!(&decision, Decision::Stop(text) if text.contains("node 3 has no authorizer")), "{decision:?}");
}

#[test]
fn on_the_way_back_the_voter_with_raftsmans_log_decides_and_finishes_last() {
    let back = |node, stage| Report { direction: Direction::ToKafka, ..report(node, stage) };
    let own = Report { has_raftsman_log: true, position: Position::default(), ..back(1, Stage::Claimed) };
    let mut barrier = barrier(own.clone(), &kafka([]));
    assert_eq!(on_report(&mut barrier, [2, 3, 5, 6].map(|node| back(node, Stage::Claimed))), Decision::Commit);
    on_report(&mut barrier, [2, 5, 6].map(|node| back(node, Stage::Done)));
    assert_eq!(barrier.on_report(NOW, own.clone()), Decision::Wait("node 3 to store Kafka's metadata".into()));
    assert_eq!(on_report(&mut barrier, [back(3, Stage::Done), own.clone()]), Decision::Commit);
    assert!(matches!(barrier.on_report(NOW, report(2, Stage::Ready)), Decision::Defer(_)), "it goes the other way");

    barrier.on_report(NOW, back(9, Stage::Claimed));
    assert_eq!(barrier.on_report(NOW, own.clone()), Decision::Wait("node 9 to store Kafka's metadata".into()));
    assert_eq!(barrier.on_report(LATER, own), Decision::Commit, "a node that need not be there may go away");

    let export = Position { epoch: 100_004, end_offset: 500 };
    assert!(barrier.is_superseded(export), "a majority is Kafka's with its old files");
    barrier.on_report(LATER, Report { position: export, ..back(5, Stage::Done) });
    assert!(!barrier.is_superseded(export));
    barrier.on_report(LATER, Report { position: export, ..back(6, Stage::Done) });
    barrier.on_report(LATER, Report { position: Position { epoch: 100_005, end_offset: 501 }, ..back(5, Stage::Done) });
    assert!(barrier.is_superseded(export), "Kafka has run since");
}

#[test]
fn a_rollback_stops_if_kafka_would_shorten_the_retention_of_a_broker() {
    let mut image = imported(&kafka([])).0;
    let (resource, key) = (ConfigResource::cluster(), "log.retention.hours".into());
    image.replay_record(&MetadataRecord::SetConfig { resource, key, value: Some("1".into()) });
    for (in_file, stage, stops) in
        [("-1", Stage::Ready, true), ("5", Stage::Ready, false), ("-1", Stage::Claimed, false)]
    {
        let mut reports = all(stage).map(|report| Report { direction: Direction::ToKafka, ..report });
        reports[1].retention_settings.insert("log.retention.ms".into(), in_file.into());
        let mut barrier = Barrier::new(reports[4].clone(), [1, 5, 6].map(BrokerId).into(), &image, None, None);
        let decision = on_report(&mut barrier, reports);
        assert_eq!(matches!(&decision, Decision::Stop(text) if text.contains("on broker 3")), stops, "{decision:?}");
    }
}

#[test]
fn a_rollback_stops_if_one_broker_keeps_records_that_kafka_would_delete() {
    let shortened = config(2, "orders", "retention.ms", "5");
    let mut image = imported(&kafka([shortened])).0;
    let (resource, key) = (ConfigResource::group("orders"), "share.retry.backoff.ms".into());
    image.replay_record(&MetadataRecord::SetConfig { resource, key, value: Some("1".into()) });
    for (suspension, in_file, remedy) in
        [(None, "6", None), (Some("why"), "6", Some("resume-deletion")), (None, "5", Some("retention.ms=-1"))]
    {
        let mut reports = all(Stage::Ready).map(|report| Report { direction: Direction::ToKafka, ..report });
        reports[1].deletion_suspension = suspension.map(Into::into);
        reports[1].retention_settings.insert("log.retention.ms".into(), in_file.into());
        let mut barrier = Barrier::new(reports[4].clone(), [1, 5, 6].map(BrokerId).into(), &image, None, None);
        match (on_report(&mut barrier, reports), remedy) {
            (Decision::Stop(text), Some(remedy)) => assert!(text.contains(remedy), "{text}"),
            outcome => assert_eq!(outcome, (Decision::Claim, None)),
        }
    }
}
