//! Tests large leadership transfers, rejected decisions, and the server log messages about both.

use std::sync::Arc;

use raftsman_metadata::{Durability, MetadataRecord};
use raftsman_protocol::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic};
use raftsman_types::{ErrorCode, TopicIdPartition};

use super::tests::{Bench, create_all, create_on, register};
use super::*;
use crate::decide::{MAX_LEADER_MOVES_PER_STEP, Reply};
use crate::heartbeat::{Heartbeat, ProbeResult, SessionEvent, StreamId};

const PARTITIONS: usize = 2 * MAX_LEADER_MOVES_PER_STEP + 500;

fn topic(name: &str, partitions: usize) -> CreatableTopic {
    let on_both = |index| CreatableReplicaAssignment { partition_index: index as i32, broker_ids: vec![2, 1] };
    let assignments = (0..partitions).map(on_both).collect();
    let name = name.to_owned().into();
    CreatableTopic { name, num_partitions: -1, replication_factor: -1, assignments, configs: Vec::new() }
}

/// Creates a cluster with two brokers and a topic `t`, all of whose partitions broker 2 leads.
fn cluster(partitions: usize) -> Bench {
    let mut bench = Bench::with_broker();
    bench.ask(register(2));
    bench.commit_all();
    bench.unfence(2);
    bench.ask(create_all(&bench, vec![topic("t", partitions)]));
    bench.commit_all();
    bench.other.clear();
    bench
}

fn send(bench: &mut Bench, heartbeat: Heartbeat) {
    let stream = StreamId(heartbeat.sender.broker.0 as u64);
    bench.step(Event::Session(SessionEvent::Heartbeat { stream, heartbeat }));
    bench.commit_all();
}

fn beat(bench: &mut Bench, broker: i32, wants_shutdown: bool) {
    let heartbeat = Heartbeat { wants_shutdown, ..bench.beat(broker) };
    send(bench, heartbeat);
}

fn led_by(bench: &Bench, broker: i32) -> usize {
    let partitions = bench.log.topics.values().flat_map(|topic| topic.partitions.values());
    partitions.filter(|partition| partition.leader == Some(BrokerId(broker))).count()
}

fn lines(bench: &mut Bench) -> Vec<(Severity, String)> {
    let line = |effect| match effect {
        Effect::Report(incident) => Some((incident.severity, incident.text)),
        _ => None,
    };
    bench.other.drain(..).filter_map(line).collect()
}

#[test]
fn a_stopping_broker_hands_over_as_fast_as_the_others_take_over() {
    let mut bench = cluster(PARTITIONS);
    for left in [PARTITIONS - MAX_LEADER_MOVES_PER_STEP, 500, 0] {
        beat(&mut bench, 2, true);
        beat(&mut bench, 2, true);
        assert_eq!(led_by(&bench, 2), left, "the next step waits for broker 1");
        assert!(bench.log.is_active(BrokerId(2)));
        bench.ask(Request::RebalanceLeaders);
        bench.commit_all();
        assert_eq!(led_by(&bench, 2), left, "nothing returns to a broker that stops");
        beat(&mut bench, 1, false);
    }
    beat(&mut bench, 2, true);
    assert_eq!((led_by(&bench, 1), bench.log.is_active(BrokerId(2))), (PARTITIONS, false));
    let all = "4500 partitions (t-0, t-1, t-2 and 4497 more)";
    let expected = format!("broker 2 is in controlled shutdown. New leader: {all}. Smaller ISR: {all}");
    assert_eq!(lines(&mut bench), [(Severity::Info, expected)]);
}

#[test]
fn a_broker_that_lags_delays_a_handover_only_for_a_while() {
    let mut bench = cluster(PARTITIONS);
    let lagging = bench.beat(1);
    for _ in 0..60 {
        bench.now += 100;
        send(&mut bench, lagging.clone());
        beat(&mut bench, 2, true);
    }
    assert_eq!(led_by(&bench, 2), 500);
    assert!(lines(&mut bench)[0].1.starts_with("broker 1 has not applied new leaders for 5s"));
    for _ in 0..300 {
        bench.now += 100;
        bench.other.clear();
        send(&mut bench, lagging.clone());
        beat(&mut bench, 2, true);
    }
    assert!(matches!(bench.other.last(), Some(Effect::RespondToHeartbeat { reply, .. }) if reply.may_shut_down));
}

#[test]
fn brokers_with_few_partitions_do_not_wait_for_each_other() {
    let mut bench = cluster(5);
    for broker in [1, 2] {
        let heartbeat = Heartbeat { wants_shutdown: true, ..bench.beat(broker) };
        bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(broker as u64), heartbeat }));
    }
    bench.commit_all();
    assert!(!bench.log.is_active(BrokerId(1)) && !bench.log.is_active(BrokerId(2)));
}

#[test]
fn brokers_that_stop_together_do_not_pass_leaderships_back_and_forth() {
    let mut bench = cluster(PARTITIONS);
    for _ in 0..3 {
        beat(&mut bench, 2, true);
        beat(&mut bench, 1, true);
    }
    assert!(!bench.log.is_active(BrokerId(1)) && !bench.log.is_active(BrokerId(2)));
}

#[test]
fn leaderships_return_as_fast_as_the_brokers_take_them() {
    let mut bench = cluster(PARTITIONS);
    for _ in 0..3 {
        bench.ask(Request::ControlledShutdown(bench.reference(2)));
        bench.commit_all();
    }
    let (mut led, mut slow) = (vec![led_by(&bench, 2)], bench.beat(1));
    for round in 0..140 {
        bench.now += 100;
        // Broker 1 applies metadata slowly: its heartbeat reports a newer metadata version only every fifth round.
        if round % 5 == 0 {
            slow = bench.beat(1);
        }
        send(&mut bench, slow.clone());
        beat(&mut bench, 2, false);
        bench.step(Event::Tick);
        bench.commit_all();
        if led.last() != Some(&led_by(&bench, 2)) {
            assert!(led.len() == 1 || round % 5 == 0, "a step in round {round}");
            led.push(led_by(&bench, 2));
        }
    }
    assert_eq!(led, [0, 2000, 4000, PARTITIONS]);
    let expected = "preferred leader election. New leader: 4500 partitions (t-0, t-1, t-2 and 4497 more)";
    assert_eq!(lines(&mut bench), [(Severity::Info, expected.to_owned())]);
}

#[test]
fn a_controller_that_fails_leaves_whole_topics_and_does_not_say_that_nothing_was_done() {
    let mut bench = cluster(1);
    let id = bench.ask(create_all(&bench, ["a", "b", "c"].map(|name| topic(name, 1000)).into()));
    bench.commit();
    bench.fail(ProposalOutcome::NotProposed);
    let sizes = ["a", "b", "c"].map(|name| bench.log.topic_by_name(name).map(|topic| topic.partitions.len()));
    assert_eq!(sizes, [Some(1000), None, None]);
    assert_eq!(bench.reply(id).0, Err(NotDecided::Unknown));
}

#[test]
fn a_change_that_cannot_be_replayed_is_rejected_and_logged_once() {
    let mut bench = cluster(1);
    // Corrupt the partition's state, so that every change of it breaks an invariant, as if `decide` had a bug.
    let id = bench.log.topic_ids["t"];
    let topic = Arc::make_mut(bench.log.topics.get_mut(&id).expect("created"));
    Arc::make_mut(topic.partitions.get_mut(&0).expect("created")).directories.clear();
    bench.log.version += 1;
    bench.tell_image();
    bench.actor.pipeline = Pipeline::new(&bench.log);
    let before = bench.log.clone();
    for _ in 0..2 {
        let id = bench.ask(Request::FenceBroker(bench.reference(2)));
        bench.commit_all();
        let (Ok(Reply::Done(Err(error))), _) = bench.reply(id) else { panic!("{:?}", bench.reply(id)) };
        assert_eq!(error.code, ErrorCode::UnknownServerError);
    }
    assert_eq!(bench.log, before);
    let lines = lines(&mut bench);
    assert!(matches!(&lines[..], [(Severity::Error, text)] if text.contains("t-0")), "{lines:?}");
    bench.ask(create_on(&bench, "other", &[2]));
    bench.commit_all();
    assert!(bench.log.topic_by_name("other").is_some());

    // Let broker 2's session expire: only broker 1 sends heartbeats. The controller cannot fence broker 2 while the
    // corrupt partition exists, but fences it once that topic is deleted.
    let pass_a_session = |bench: &mut Bench| {
        for _ in 0..12 {
            bench.now += 100;
            beat(bench, 1, false);
            bench.step(Event::Tick);
            bench.commit_all();
        }
        bench.log.is_active(BrokerId(2))
    };
    assert!(pass_a_session(&mut bench));
    bench.log.replay_record(&MetadataRecord::DeleteTopic { topic_id: id });
    bench.log.version += 1;
    bench.tell_image();
    bench.actor.pipeline = Pipeline::new(&bench.log);
    assert!(!pass_a_session(&mut bench));
}

#[test]
fn the_log_says_why_a_broker_is_fenced_and_what_follows_once_it_is_committed() {
    let mut bench = cluster(5);
    bench.ask(create_on(&bench, "alone", &[2]));
    bench.commit_all();
    bench.step(Event::Session(SessionEvent::StreamBroken { stream: StreamId(2) }));
    let Some(Effect::Probe { probe, .. }) = bench.other.pop() else { panic!("no probe") };
    bench.step(Event::Session(SessionEvent::ProbeResult { probe, result: ProbeResult::ConnectionRefused }));
    assert_eq!(lines(&mut bench), []);
    bench.commit_all();
    let Request::RegisterBroker(mut again) = register(2) else { panic!("no registration") };
    again.incarnation.0.0[0] += 1;
    bench.ask(Request::RegisterBroker(again));
    bench.commit_all();
    bench.unfence(2);
    let fenced = "broker 2 is fenced, because it is disconnected and its advertised address refuses connections. \
                  No leader: alone-0. \
                  New leader: 5 partitions (t-0, t-1, t-2 and 2 more). Smaller ISR: 5 partitions (t-0, t-1, t-2 and 2 more)";
    let expected = [
        (Severity::Warning, fenced),
        (Severity::Info, "broker 2 has restarted after an unclean shutdown"),
        (Severity::Info, "broker 2 is unfenced. Led again: alone-0"),
    ];
    assert_eq!(lines(&mut bench), expected.map(|(severity, text)| (severity, text.to_owned())));
}

#[test]
fn the_log_reports_no_loss_for_a_replica_that_was_never_created_unless_it_acknowledged_before_flushing() {
    for (durability, election) in [
        (Durability::Flushed, "Leader with a new, empty log"),
        (Durability::Written, "Leader that may lack acknowledged records"),
    ] {
        let mut bench = cluster(1);
        bench.ask(create_on(&bench, "alone", &[2]));
        bench.commit_all();
        bench.step(Event::Session(SessionEvent::StreamBroken { stream: StreamId(2) }));
        let Some(Effect::Probe { probe, .. }) = bench.other.pop() else { panic!("no probe") };
        bench.step(Event::Session(SessionEvent::ProbeResult { probe, result: ProbeResult::ConnectionRefused }));
        bench.commit_all();
        let Request::RegisterBroker(mut again) = register(2) else { panic!("no registration") };
        again.incarnation.0.0[0] += 1;
        again.log_durability = durability;
        bench.ask(Request::RegisterBroker(again.clone()));
        bench.commit_all();
        again.clean_shutdown_epoch = bench.log.broker_epoch(BrokerId(2)).unwrap();
        again.missing = vec![TopicIdPartition { topic_id: bench.log.topic_by_name("alone").unwrap().id, partition: 0 }];
        bench.ask(Request::RegisterBroker(again));
        bench.commit_all();
        bench.unfence(2);
        let [.., (severity, restart), (_, unfenced)] = &lines(&mut bench)[..] else { panic!("too few lines") };
        assert!(restart.starts_with("broker 2 has restarted, and has yet to create or verify 1 of"), "{restart}");
        assert_eq!(*severity == Severity::Info, durability == Durability::Flushed, "{restart}");
        assert_eq!(*unfenced, format!("broker 2 is unfenced. {election}: alone-0"));
    }
}

#[test]
fn elections_avoid_a_broker_after_a_failure_but_not_after_a_controlled_shutdown() {
    use raftsman_metadata::BrokerState::{ControlledShutdown, Fenced, Unfenced};
    let mut image = cluster(1).log;
    let mut returns = super::returns::Returns::default();
    let now = MonotonicTime::from_millis(1);
    for (states, is_avoided) in [(&[Fenced, Unfenced][..], true), (&[ControlledShutdown, Fenced, Unfenced], false)] {
        for state in states {
            let before = image.clone();
            Arc::make_mut(image.brokers.get_mut(&BrokerId(2)).unwrap()).state = *state;
            returns.observe(now, &before, &image);
        }
        assert!(returns.is_just_back(now, BrokerId(2)));
        assert_eq!(returns.has_just_recovered(now, BrokerId(2)), is_avoided);
    }
}
