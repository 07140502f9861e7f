use raftsman_metadata::{LogReport, LogSummary};
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, TopicIdPartition, Uuid};

use super::Event;
use super::tests::{Bench, create_on, register};
use crate::decide::Request;
use crate::heartbeat::{Heartbeat, SessionEvent, StreamId};

/// Creates a leaderless partition whose replicas, brokers 1 and 2, are both fenced and both eligible to lead.
fn after_outage() -> (Bench, TopicIdPartition) {
    let mut bench = Bench::with_broker();
    bench.ask(register(2));
    bench.commit_all();
    bench.unfence(2);
    let Request::Forwarded(mut create) = create_on(&bench, "t", &[1, 2]) else { panic!("a client's request") };
    let crate::decide::KafkaRequest::CreateTopics(request) = &mut create.request else { panic!("CreateTopics") };
    let config = raftsman_protocol::messages::create_topics::CreatableTopicConfig {
        name: "min.insync.replicas".into(),
        value: Some("2".into()),
    };
    request.topics[0].configs.push(config);
    bench.ask(Request::Forwarded(create));
    for broker in [1, 2] {
        bench.ask(Request::FenceBroker(bench.reference(broker)));
        bench.step(Event::Session(SessionEvent::StreamBroken { stream: StreamId(broker as u64) }));
    }
    bench.commit_all();
    wait(&mut bench, 2000);
    let topic_id = bench.log.topic_by_name("t").expect("the topic was created").id;
    (bench, TopicIdPartition { topic_id, partition: 0 })
}

fn wait(bench: &mut Bench, ms: u64) {
    for _ in 0..ms / 100 {
        bench.now += 100;
        let active: Vec<BrokerId> = bench.log.brokers.keys().copied().filter(|id| bench.log.is_active(*id)).collect();
        for id in active {
            let heartbeat = bench.beat(id.0);
            send(bench, heartbeat);
        }
        bench.step(Event::Tick);
        bench.commit_all();
    }
}

fn send(bench: &mut Bench, heartbeat: Heartbeat) {
    let stream = StreamId(heartbeat.sender.broker.0 as u64);
    bench.step(Event::Session(SessionEvent::Heartbeat { stream, heartbeat }));
    bench.commit_all();
}

fn report(bench: &mut Bench, broker: i32, (at, leader_epoch): (TopicIdPartition, LeaderEpoch), end: i64) {
    let log = LogSummary { end, high_watermark: 0, epochs: vec![(LeaderEpoch(0), end)] };
    let logs = vec![LogReport { at, leader_epoch, log: Some(log.into()) }];
    let heartbeat = Heartbeat { logs, ..bench.beat(broker) };
    send(bench, heartbeat);
}

fn state(bench: &Bench, at: TopicIdPartition) -> (Option<BrokerId>, LeaderEpoch) {
    bench.log.partition(at).map(|state| (state.leader, state.leader_epoch)).expect("the partition exists")
}

#[test]
fn a_single_candidate_is_elected_when_its_wait_ends() {
    let (mut bench, at) = after_outage();
    let (_, epoch) = state(&bench, at);
    report(&mut bench, 1, (at, epoch), 100);
    wait(&mut bench, 1900);
    assert_eq!(state(&bench, at).0, None);
    wait(&mut bench, 100);
    assert_eq!(state(&bench, at).0, Some(BrokerId(1)));
}

#[test]
fn the_second_report_of_the_current_epoch_decides_the_election() {
    let (mut bench, at) = after_outage();
    let (_, epoch) = state(&bench, at);
    report(&mut bench, 1, (at, epoch), 100);
    report(&mut bench, 2, (at, LeaderEpoch(epoch.0 - 1)), 50);
    assert_eq!(state(&bench, at).0, None, "a report from an earlier epoch is ignored");
    report(&mut bench, 2, (at, epoch), 1000);
    assert_eq!(state(&bench, at).0, Some(BrokerId(2)));
}

#[test]
fn generations_of_running_brokers_are_recorded_periodically() {
    let mut bench = Bench::with_broker();
    let directory = DirectoryId(Uuid([1; 16]));
    let mut recorded_after = |ms, generation| {
        bench.now = ms;
        let heartbeat = Heartbeat { generations: [(directory, generation)].into(), ..bench.beat(1) };
        send(&mut bench, heartbeat);
        bench.log.generations.get(&BrokerId(1)).map(|generations| generations[&directory])
    };
    assert_eq!(recorded_after(9_000, 5), None);
    assert_eq!(recorded_after(10_000, 6), Some(6));
}
