use super::tests::{Bench, create_on, register};
use super::*;
use crate::decide;
use crate::heartbeat::StreamId;

#[test]
fn a_preferred_replica_leads_again_once_clients_have_had_time_to_dial_it() {
    let mut bench = Bench::with_broker();
    let id = bench.ask(register(2));
    bench.commit_all();
    assert!(bench.reply(id).0.is_ok());
    let beat = |bench: &Bench, broker| bench.beat(broker);
    let heartbeat = beat(&bench, 2);
    bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(2), heartbeat }));
    bench.commit_all();
    let topics = create_on(&bench, "a", &[2, 1]);
    bench.ask(topics);
    bench.commit_all();
    bench.ask(Request::FenceBroker(bench.reference(2)));
    bench.commit_all();
    let heartbeat = beat(&bench, 2);
    bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(2), heartbeat }));
    bench.commit_all();
    let topic_id = bench.log.topic_by_name("a").expect("created").id;
    let at = raftsman_types::TopicIdPartition { topic_id, partition: 0 };
    let state = bench.log.partition(at).expect("created").clone();
    assert_eq!(state.leader, Some(BrokerId(1)));
    let alter = decide::AlterPartition {
        sender: bench.reference(1),
        partitions: vec![decide::PartitionIsr {
            at,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            new_isr: vec![bench.reference(1), bench.reference(2)],
            recovered: false,
            log_epoch: None,
            intact_replica: None,
            is_flush_report: false,
        }],
    };
    bench.ask(Request::AlterPartition(alter));
    bench.commit_all();
    // From here on the actor gets only heartbeats and ticks, so the rebalance timer must move the leadership.
    let back_at = bench.now;
    while bench.now < back_at + 10_500 {
        let early = bench.now < back_at + 9_900;
        let heartbeat = beat(&bench, 1);
        bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(1), heartbeat }));
        let heartbeat = beat(&bench, 2);
        bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(2), heartbeat }));
        bench.now += 100;
        bench.step(Event::Tick);
        bench.commit_all();
        let leader = bench.log.partition(at).and_then(|p| p.leader);
        assert!(!early || leader == Some(BrokerId(1)), "clients that met it dead have not dialled it again");
    }
    assert_eq!(bench.log.partition(at).and_then(|p| p.leader), Some(BrokerId(2)));
}

#[test]
fn a_broker_that_has_just_come_back_does_not_take_over() {
    for (waits_ms, successor) in [(5_000, 3), (11_000, 2)] {
        let mut bench = Bench::with_broker();
        for broker in [2, 3] {
            bench.ask(register(broker));
            bench.commit_all();
            bench.unfence(broker);
        }
        bench.ask(Request::FenceBroker(bench.reference(2)));
        bench.commit_all();
        bench.unfence(2);
        bench.now += waits_ms;
        let topics = create_on(&bench, "a", &[1, 2, 3]);
        bench.ask(topics);
        bench.commit_all();
        bench.ask(Request::FenceBroker(bench.reference(1)));
        bench.commit_all();
        let partition = bench.log.topic_by_name("a").and_then(|t| t.partition(0).cloned()).expect("created");
        assert_eq!(partition.leader, Some(BrokerId(successor)), "{waits_ms} ms later");
    }
}
