//! Tests how the controller's actor handles events that arrive while another thread is deciding a request.

use super::tests::{Bench, create, register};
use super::*;
use crate::decide::Reply;
use crate::heartbeat::StreamId;

fn with_slow_decisions() -> Bench {
    let mut bench = Bench::with_broker();
    bench.holds_decisions = true;
    bench
}

#[test]
fn a_decision_of_an_earlier_epoch_is_rejected_once_and_never_written() {
    let mut bench = with_slow_decisions();
    let rejected = bench.ask(create(&bench, "old"));
    let old = bench.decide().unwrap();
    bench.step(Event::LeadershipLost);
    bench.step(Event::LeadershipGained);
    bench.commit_all();
    let accepted = bench.ask(create(&bench, "new"));
    let new = bench.decide().unwrap();
    bench.finish(old);
    bench.finish(new);
    bench.commit_all();
    assert_eq!(bench.reply(rejected).0, Err(NotDecided::NotActive));
    assert!(bench.reply(accepted).0.is_ok());
    assert_eq!(Vec::from_iter(bench.log.topic_ids.keys().map(|name| &**name)), ["new"]);
}

#[test]
fn a_commit_during_a_decision_does_not_change_the_version_of_its_records() {
    let mut bench = with_slow_decisions();
    for name in ["in-flight", "waiting"] {
        bench.ask(create(&bench, name));
        let decision = bench.decide().unwrap();
        bench.finish(decision);
    }
    let id = bench.ask(register(2));
    let decision = bench.decide().unwrap();
    bench.ask(register(3));
    assert!(bench.decide().is_none(), "one decision runs at a time");
    bench.commit_all();
    bench.finish(decision);
    bench.commit_all();
    let (Ok(Reply::RegisterBroker(Ok(registered))), version) = bench.reply(id) else { panic!("not registered") };
    assert_eq!(registered.broker_epoch.0 as u64, version);
    assert_eq!(bench.actor.pipeline.image(), &bench.log);
}

#[test]
fn a_broker_that_dies_while_it_waits_to_be_unfenced_is_fenced_again() {
    let pass_two_sessions = |bench: &mut Bench| {
        for _ in 0..20 {
            bench.now += 100;
            bench.step(Event::Tick);
            bench.commit_all();
        }
    };
    for closes_stream in [false, true] {
        let mut bench = Bench::with_broker();
        bench.ask(register(2));
        bench.commit_all();
        bench.holds_decisions = true;
        let stream = StreamId(2);
        bench.step(Event::Session(SessionEvent::Heartbeat { stream, heartbeat: bench.beat(2) }));
        let unfencing = bench.decide().unwrap();
        if closes_stream {
            bench.step(Event::Session(SessionEvent::StreamBroken { stream }));
        }
        pass_two_sessions(&mut bench);
        bench.finish(unfencing);
        bench.commit_all();
        assert!(bench.log.is_active(BrokerId(2)));
        bench.holds_decisions = false;
        pass_two_sessions(&mut bench);
        assert!(!bench.log.is_active(BrokerId(2)));
    }
}

#[test]
fn a_hung_decision_causes_a_handover_and_still_counts_if_nobody_takes_over() {
    let mut bench = with_slow_decisions();
    let id = bench.ask(create(&bench, "slow"));
    let decision = bench.decide().unwrap();
    let handovers_after = |bench: &mut Bench, seconds: u64| {
        for _ in 0..2 * seconds {
            bench.now += 500;
            bench.unfence(1);
        }
        bench.other.iter().filter(|effect| matches!(effect, Effect::TransferLeadership)).count()
    };
    assert_eq!([29, 2, 30].map(|seconds| handovers_after(&mut bench, seconds)), [0, 1, 2]);
    bench.finish(decision);
    assert_eq!(handovers_after(&mut bench, 60), 2);
    assert!(bench.reply(id).0.is_ok());
}

#[test]
fn the_limits_in_heartbeats_are_stored_once() {
    let mut bench = Bench::with_broker();
    let (version, mut heartbeat) = (bench.log.version, bench.beat(1));
    heartbeat.condition.limits.max_partitions = Some(3);
    for _ in 0..3 {
        bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(1), heartbeat: heartbeat.clone() }));
        bench.commit_all();
    }
    assert_eq!((bench.log.version, bench.log.node_limits[&BrokerId(1)]), (version + 1, heartbeat.condition.limits));
}
