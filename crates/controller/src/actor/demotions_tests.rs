//! What a demotion does to partitions, and how it interacts with shutdowns, failures and elections.

use raftsman_metadata::{
    Demotion, DemotionCause, MetadataImage, PartitionImage, SlowResource, Slowness, TopicImage, features,
};
use raftsman_types::{BrokerId, TopicId, TopicIdPartition};

use super::Event;
use super::tests::{Bench, create_on, register};
use crate::decide::{AlterPartition, Controllers, PartitionIsr, Request};
use crate::heartbeat::{Delays, Heartbeat, SessionEvent, StreamId};

/// Sends heartbeats from brokers 1 to 3 for `seconds`. Broker 2 reports a slow disk, and `stopping` asks to shut down.
fn run(bench: &mut Bench, seconds: u64, stopping: Option<i32>) {
    for _ in 0..5 * seconds {
        bench.now += 200;
        for broker in 1..=3 {
            let delays = Delays { flush_ms: Some(if broker == 2 { 300 } else { 2 }), scheduling_ms: None };
            let heartbeat = Heartbeat { delays, wants_shutdown: stopping == Some(broker), ..bench.beat(broker) };
            bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(broker as u64), heartbeat }));
            bench.commit_all();
        }
    }
}

pub(super) fn ask(bench: &mut Bench, request: impl FnOnce(&Bench) -> Request) {
    bench.ask(request(bench));
    bench.commit_all();
}

pub(super) fn three_brokers(min_insync_replicas: i32) -> Bench {
    let mut bench = Bench::new();
    bench.step(Event::ControllersSurveyed(Controllers([(BrokerId(1), Some(features::supported()))].into())));
    bench.step(Event::LeadershipGained);
    bench.commit_all();
    let (resource, key) = (raftsman_metadata::ConfigResource::cluster(), "min.insync.replicas".into());
    let value = Some(min_insync_replicas.to_string().into());
    bench.log.replay_record(&raftsman_metadata::MetadataRecord::SetConfig { resource, key, value });
    super::fitness_tests::fail_over(&mut bench);
    for broker in 1..=3 {
        ask(&mut bench, |_| register(broker));
        bench.unfence(broker);
    }
    bench
}

/// Creates a cluster of three brokers in which broker 2 is demoted.
fn demoted() -> Bench {
    let mut bench = three_brokers(1);
    for (name, replicas) in [("three", &[2, 3, 1][..]), ("two", &[2, 3]), ("one", &[2])] {
        ask(&mut bench, |bench| create_on(bench, name, replicas));
    }
    run(&mut bench, 4, None);
    assert!(bench.log.is_demoted(BrokerId(2)));
    bench
}

pub(super) fn state(bench: &Bench, topic: &str) -> (i32, Vec<i32>) {
    let partition = &bench.log.topic_by_name(topic).unwrap().partitions[&0];
    (partition.leader.unwrap().0, partition.isr.iter().map(|id| id.0).collect())
}

fn rejoin(bench: &Bench) -> Request {
    let topic = bench.log.topic_by_name("three").unwrap();
    let before = &topic.partitions[&0];
    let partition = PartitionIsr {
        at: TopicIdPartition { topic_id: topic.id, partition: 0 },
        leader_epoch: before.leader_epoch,
        partition_epoch: before.partition_epoch,
        new_isr: [2, 3, 1].map(|id| bench.reference(id)).to_vec(),
        recovered: false,
        log_epoch: None,
        intact_replica: None,
        is_flush_report: false,
    };
    let sender = bench.reference(before.leader.unwrap().0);
    Request::AlterPartition(AlterPartition { sender, partitions: vec![partition] })
}

#[test]
fn a_demoted_broker_keeps_only_what_cannot_do_without_it() {
    let mut bench = demoted();
    ask(&mut bench, |_| Request::RebalanceLeaders);
    assert_eq!(state(&bench, "three").1, [3, 1]);
    assert_eq!([state(&bench, "two"), state(&bench, "one")], [(3, vec![2, 3]), (2, vec![2])]);
    ask(&mut bench, |bench| create_on(bench, "new", &[2, 1, 3]));
    assert_eq!(state(&bench, "new"), (1, vec![2, 1, 3]));
    run(&mut bench, 1, None);
    assert_eq!(state(&bench, "new"), (1, vec![1, 3]));
    let restored = MetadataImage::from_snapshot(bench.log.version, bench.log.to_records());
    assert_eq!(restored.demotions, bench.log.demotions);
}

#[test]
fn a_controlled_shutdown_waits_briefly_for_the_demoted_broker_to_rejoin() {
    let mut bench = demoted();
    run(&mut bench, 4, Some(1));
    assert!(bench.log.is_active(BrokerId(1)) && bench.log.demotions[&BrokerId(2)].stays_in_sync);
    ask(&mut bench, rejoin);
    run(&mut bench, 2, Some(1));
    assert_eq!((state(&bench, "three"), bench.log.is_active(BrokerId(1))), ((3, vec![2, 3]), false));
    assert!(!bench.log.demotions[&BrokerId(2)].stays_in_sync);

    let mut bench = demoted();
    run(&mut bench, 6, Some(1));
    assert_eq!(state(&bench, "three"), (3, vec![3]), "the demoted broker never rejoins");
}

#[test]
fn a_demoted_broker_leads_if_no_other_can() {
    let mut bench = demoted();
    ask(&mut bench, |bench| Request::FenceBroker(bench.reference(3)));
    assert_eq!(state(&bench, "two"), (2, vec![2]));
}

#[test]
fn a_replica_is_spare_only_if_enough_others_are_in_sync() {
    let slowness = Slowness { resource: SlowResource::Disk, delay_ms: 300, peer_delay_ms: 2 };
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
    let base = demoted().log;
    let none = &[][..];
    for (name, min_isr, racks, isr, (adding, removing), expected) in [
        ("two others", "1", "", &[1, 2, 3][..], (none, none), true),
        ("it has left already", "2", "", &[1, 3], (none, none), true),
        ("one other", "1", "", &[1, 2], (none, none), false),
        ("a second broker has failed", "2", "", &[3], (none, none), false),
        ("min.insync.replicas needs it", "3", "", &[1, 2, 3], (none, none), false),
        ("three racks", "2", "abc", &[1, 2, 3], (none, none), true),
        ("its rack has another replica", "2", "aab", &[1, 2, 3], (none, none), true),
        ("the others share a rack", "2", "aba", &[1, 2, 3], (none, none), false),
        ("a reassignment adds it", "2", "", &[1, 3], (&[2][..], &[1][..]), false),
        ("a reassignment removes another", "2", "", &[1, 3], (none, &[1]), false),
        ("a reassignment is still copying", "2", "", &[1, 3], (&[4], &[1]), true),
    ] {
        let mut image = base.clone();
        image.demotions.insert(
            BrokerId(2),
            Demotion { cause: DemotionCause::Slow(slowness), quiet_period_ms: 1, stays_in_sync: false },
        );
        let settings = [("min.insync.replicas".into(), min_isr.into())].into();
        image.configs.insert(raftsman_metadata::ConfigResource::cluster(), std::sync::Arc::new(settings));
        for (id, rack) in (1..).zip(racks.chars()) {
            let registration = image.brokers.get_mut(&BrokerId(id)).unwrap();
            std::sync::Arc::make_mut(registration).rack = Some(rack.to_string().into());
        }
        let (adding_replicas, removing_replicas) = (ids(adding), ids(removing));
        let partition = PartitionImage {
            replicas: ids(&[1, 2, 3, 4]),
            isr: ids(isr),
            adding_replicas,
            removing_replicas,
            ..Default::default()
        };
        let topic = TopicImage { id: TopicId::ZERO, name: "t".into(), partitions: Default::default() };
        assert_eq!(image.is_spare(&topic, &partition, BrokerId(2)), expected, "{name}");
        assert!(!image.is_spare(&topic, &partition, BrokerId(1)), "{name}");
    }
}

#[test]
fn a_stalled_broker_is_fenced_because_the_demoted_one_can_replace_it() {
    let mut bench = three_brokers(2);
    ask(&mut bench, |bench| create_on(bench, "three", &[1, 2, 3]));
    run(&mut bench, 4, None);
    assert_eq!(state(&bench, "three"), (1, vec![1, 3]));
    ask(&mut bench, |bench| Request::FenceStalled(bench.reference(3)));
    assert!(!bench.log.is_active(BrokerId(3)));
}
