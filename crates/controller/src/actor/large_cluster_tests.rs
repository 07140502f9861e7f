//! Simulates the loss of a broker in a cluster so large that a controller decision outlasts the session timeout. The
//! test runs the real `Actor` and the brokers' real `ControllerContact` leases. A simulated Raft commits one entry per
//! step.

use raftsman_metadata::MetadataRecord;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_replication::ControllerContact;

use super::tests::{Bench, create_all, register};
use super::*;
use crate::heartbeat::StreamId;

const LOST: BrokerId = BrokerId(1);
const STEP_MS: u64 = 20;
const HEARTBEAT_MS: u64 = 200;
const SESSION: Duration = Duration::from_secs(1);

struct Simulation {
    bench: Bench,
    /// The leases of the surviving brokers.
    contacts: BTreeMap<i32, ControllerContact>,
    /// The heartbeats that the controller has not handled yet, as (broker id, send time).
    heartbeats: Vec<(i32, MonotonicTime)>,
    fenced: Vec<BrokerId>,
    out_of_contact: BTreeSet<i32>,
}

impl Simulation {
    fn new(brokers: i32, topics: usize, num_partitions: i32) -> Simulation {
        let mut bench = Bench::with_broker();
        for id in 2..=brokers {
            bench.ask(register(id));
            bench.commit_all();
            bench.unfence(id);
        }
        for index in 0..topics {
            let name = format!("t{index}").into();
            let topic = CreatableTopic { name, num_partitions, replication_factor: 3, ..Default::default() };
            bench.ask(create_all(&bench, vec![topic]));
            bench.commit_all();
        }
        assert_eq!(bench.log.topics.len(), topics);
        bench.holds_decisions = true;
        let contacts =
            (2..=brokers).map(|id| (id, ControllerContact::new(MonotonicTime::default(), SESSION))).collect();
        Simulation { bench, contacts, heartbeats: Vec::new(), fenced: Vec::new(), out_of_contact: BTreeSet::new() }
    }

    /// Simulates eight seconds in which the broker `LOST` sends no heartbeats. A decision takes `record_cost` per
    /// record. If `is_blocking` is set, the actor handles no events while a decision runs.
    fn run(&mut self, record_cost: Duration, is_blocking: bool) {
        let mut running = None;
        while self.bench.now < 8000 {
            self.bench.now += STEP_MS;
            let now = MonotonicTime::from_millis(self.bench.now);
            let is_due = |id: &&i32| (self.bench.now + **id as u64 * STEP_MS).is_multiple_of(HEARTBEAT_MS);
            self.heartbeats.extend(self.contacts.keys().filter(is_due).map(|id| (*id, now)));
            if let Some((_, decision)) = running.take_if(|(done_at, _)| *done_at <= now) {
                self.bench.finish(decision);
            }
            if running.is_none() || !is_blocking {
                self.step_controller();
            }
            if let Some(decision) = self.bench.decide() {
                running = Some((now + record_cost * decision.outcome.records().count() as u32, decision));
            }
            for (id, contact) in &mut self.contacts {
                contact.metadata_applied(self.bench.log.version);
                self.out_of_contact.extend((!contact.is_live(now)).then_some(*id));
            }
        }
    }

    fn step_controller(&mut self) {
        let bench = &mut self.bench;
        for (id, sent) in self.heartbeats.drain(..) {
            bench.other.clear();
            bench.step(Event::Session(SessionEvent::Heartbeat {
                stream: StreamId(id as u64),
                heartbeat: bench.beat(id),
            }));
            if let Some(Effect::RespondToHeartbeat { reply, .. }) = bench.other.pop() {
                self.contacts.get_mut(&id).unwrap().on_heartbeat_response(sent, reply.metadata_version);
            }
        }
        bench.step(Event::Tick);
        let Some((_, entry)) = bench.open.first() else { return };
        for record in &entry.records {
            if let MetadataRecord::FenceBroker { broker, .. } = record {
                self.fenced.push(*broker);
            }
        }
        bench.commit();
    }

    fn assert_only_one_broker_is_affected(&self) {
        assert_eq!(self.fenced, [LOST]);
        assert_eq!(self.out_of_contact, BTreeSet::new());
        let mut inherited = BTreeMap::<BrokerId, usize>::new();
        for partition in self.bench.log.topics.values().flat_map(|topic| topic.partitions.values()) {
            assert!(!partition.isr.contains(&LOST));
            *inherited.entry(partition.leader.unwrap()).or_default() += usize::from(partition.replicas[0] == LOST);
        }
        let fair_share = inherited.values().sum::<usize>() / self.contacts.len();
        assert!(inherited.values().all(|count| (1..=2 * fair_share).contains(count)), "{inherited:?}");
    }
}

#[test]
fn a_slow_fencing_decision_affects_no_other_broker() {
    let mut simulation = Simulation::new(12, 1, 1200);
    simulation.run(Duration::from_millis(10), false);
    simulation.assert_only_one_broker_is_affected();
}

#[test]
fn every_broker_would_lose_contact_if_heartbeats_waited_for_the_decision() {
    let mut simulation = Simulation::new(12, 1, 1200);
    simulation.run(Duration::from_millis(10), true);
    assert_eq!(simulation.out_of_contact.len(), 11);
}

#[test]
#[ignore = "long: places a million replicas"]
fn a_hundred_brokers_with_a_million_replicas_lose_one() {
    let mut simulation = Simulation::new(100, 100, 3334);
    simulation.run(Duration::from_micros(300), false);
    simulation.assert_only_one_broker_is_affected();
}
