use raftsman_metadata::{Durability, EntryOutcome, Listener, MetadataEntry, MetadataRecord, features};
use raftsman_protocol::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use raftsman_types::{BrokerEpoch, Caller, DirectoryId, ErrorCode, IncarnationId, Uuid, WallTime};
use rand::SeedableRng;
use rand::rngs::StdRng;

use super::*;
use crate::decide::{
    self, BrokerReference, Forwarded, KafkaRequest, KafkaResponse, RegisterBroker, Reply, RequestError,
};
use crate::heartbeat::{Heartbeat, ProbeResult, SessionEvent, StreamId};

fn at(ms: u64) -> MonotonicTime {
    MonotonicTime::from_millis(ms)
}

/// An actor with a simulated metadata log. The test chooses when each proposal is applied.
pub(super) struct Bench {
    pub(super) actor: Actor<StdRng>,
    pub(super) log: MetadataImage,
    pub(super) now: u64,
    /// If true, the actor's decisions stay pending until the test runs them with `decide` and `finish`. Otherwise they
    /// complete immediately.
    pub(super) holds_decisions: bool,
    pub(super) open: Vec<(ProposalId, MetadataEntry)>,
    replies: Vec<(u64, Result<Reply, NotDecided>, u64)>,
    pub(super) other: Vec<Effect>,
    next_id: u64,
}

impl Bench {
    pub(super) fn new() -> Bench {
        let config = ActorConfig {
            node_id: BrokerId(1),
            cluster_id: "cluster".into(),
            settings: ClusterSettings::default(),
            authorizer: raftsman_metadata::Authorizer::NONE,
            session_timeout: Duration::from_secs(1),
            queue_limit: 8,
        };
        Bench {
            actor: Actor::new(config, StdRng::seed_from_u64(1)),
            log: MetadataImage::default(),
            now: 0,
            holds_decisions: false,
            open: Vec::new(),
            replies: Vec::new(),
            other: Vec::new(),
            next_id: 0,
        }
    }

    /// Creates an active controller in a formed cluster with broker 1.
    pub(super) fn with_broker() -> Bench {
        let mut bench = Bench::new();
        bench.step(Event::LeadershipGained);
        bench.commit_all();
        let id = bench.ask(register(1));
        bench.commit_all();
        assert!(matches!(bench.reply(id), (Ok(Reply::RegisterBroker(Ok(_))), _)));
        bench.unfence(1);
        bench
    }

    /// Builds a heartbeat of a healthy broker that has applied all metadata.
    pub(super) fn beat(&self, broker: i32) -> Heartbeat {
        Heartbeat {
            sender: self.reference(broker),
            metadata_version: self.log.version,
            wants_fence: false,
            wants_shutdown: false,
            offline_directories: Vec::new(),
            generations: Default::default(),
            logs: Vec::new(),
            condition: Default::default(),
            delays: Default::default(),
        }
    }

    pub(super) fn unfence(&mut self, broker: i32) {
        let heartbeat = self.beat(broker);
        self.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(broker as u64), heartbeat }));
        self.commit_all();
        assert!(self.log.is_active(BrokerId(broker)));
    }

    pub(super) fn reference(&self, broker: i32) -> BrokerReference {
        let broker = BrokerId(broker);
        BrokerReference { broker, broker_epoch: self.log.broker_epoch(broker).unwrap_or(BrokerEpoch::NONE) }
    }

    pub(super) fn step(&mut self, event: Event) {
        let mut effects = Vec::new();
        self.actor.step(at(self.now), event, &mut effects);
        while !self.holds_decisions
            && let Some(decision) = self.decide()
        {
            self.actor.finish_decision(at(self.now), decision, &mut effects);
        }
        self.collect(effects);
    }

    pub(super) fn decide(&mut self) -> Option<FinishedDecision> {
        self.actor.next_decision(at(self.now)).map(|decision| *decision.run())
    }

    pub(super) fn finish(&mut self, decision: FinishedDecision) {
        let mut effects = Vec::new();
        self.actor.finish_decision(at(self.now), decision, &mut effects);
        self.collect(effects);
    }

    fn collect(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Propose { proposal, entry } => self.open.push((proposal, entry)),
                Effect::Reply { id, reply, version } => self.replies.push((id.0, reply, version)),
                other => self.other.push(other),
            }
        }
    }

    pub(super) fn ask(&mut self, request: Request) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        self.step(Event::Request { id: RequestId(id), request });
        id
    }

    /// Returns the reply to a request, and asserts that there is exactly one.
    pub(super) fn reply(&self, id: u64) -> (Result<Reply, NotDecided>, u64) {
        let found: Vec<_> = self.replies.iter().filter(|(of, _, _)| *of == id).collect();
        assert_eq!(found.len(), 1, "one reply to request {id}: {found:?}");
        (found[0].1.clone(), found[0].2)
    }

    fn has_no_reply(&self, id: u64) -> bool {
        self.replies.iter().all(|(of, _, _)| *of != id)
    }

    /// Appends the oldest in-flight proposal to the log, without notifying the actor.
    fn append(&mut self) -> (ProposalId, ProposalOutcome) {
        let (proposal, entry) = self.open.remove(0);
        let outcome = match self.log.replay(&entry) {
            EntryOutcome::Applied => ProposalOutcome::Applied { version: self.log.version },
            EntryOutcome::Stale => ProposalOutcome::Stale,
        };
        (proposal, outcome)
    }

    pub(super) fn respond_to_probes(&mut self) {
        for effect in std::mem::take(&mut self.other) {
            match effect {
                Effect::Probe { probe, .. } => {
                    self.step(Event::Session(SessionEvent::ProbeResult { probe, result: ProbeResult::Responded }));
                }
                other => self.other.push(other),
            }
        }
    }

    pub(super) fn tell_image(&mut self) {
        self.step(Event::ImageAdvanced(self.log.clone()));
    }

    pub(super) fn commit(&mut self) {
        let (proposal, outcome) = self.append();
        self.tell_image();
        self.step(Event::Proposed { proposal, outcome });
    }

    pub(super) fn commit_all(&mut self) {
        while !self.open.is_empty() {
            self.commit();
        }
    }

    pub(super) fn fail(&mut self, outcome: ProposalOutcome) -> MetadataEntry {
        let (proposal, entry) = self.open.remove(0);
        self.step(Event::Proposed { proposal, outcome });
        entry
    }

    /// Appends an `Activate` record of controller 2 to the log, without notifying the actor.
    fn activate_other(&mut self) {
        let entry = MetadataEntry { base_version: 0, records: decide::activate(BrokerId(2), None) };
        assert_eq!(self.log.replay(&entry), EntryOutcome::Applied);
    }
}

pub(super) fn register(broker: i32) -> Request {
    Request::RegisterBroker(RegisterBroker {
        broker: BrokerId(broker),
        incarnation: IncarnationId(Uuid([broker as u8; 16])),
        listeners: vec![Listener { name: "L".into(), host: "h".into(), port: 9, security_protocol: 0 }],
        inter_broker_listener: "L".into(),
        rack: None,
        directories: vec![DirectoryId(Uuid([broker as u8; 16]))],
        offline_directories: 0,
        features: features::supported(),
        boot_id: "boot".into(),
        clean_shutdown_epoch: BrokerEpoch::NONE,
        corrupt: Vec::new(),
        missing: Vec::new(),
        log_durability: Durability::Flushed,
        is_cordoned: false,
        generations: Default::default(),
    })
}

pub(super) fn create(bench: &Bench, name: &str) -> Request {
    create_on(bench, name, &[1])
}

/// Builds a request that creates a topic with one partition on these brokers.
pub(super) fn create_on(bench: &Bench, name: &str, brokers: &[i32]) -> Request {
    let assignment = CreatableReplicaAssignment { partition_index: 0, broker_ids: brokers.to_vec() };
    let topic = CreatableTopic {
        name: name.to_owned().into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![assignment],
        configs: Vec::new(),
    };
    create_all(bench, vec![topic])
}

pub(super) fn create_all(bench: &Bench, topics: Vec<CreatableTopic>) -> Request {
    let request = KafkaRequest::CreateTopics(CreateTopicsRequest { topics, ..Default::default() });
    let (sender, caller) = (bench.reference(1), Caller::NODE);
    Request::Forwarded(Box::new(Forwarded { sender, caller, version: 7, request, survey: None }))
}

fn error_of(reply: &Result<Reply, NotDecided>) -> ErrorCode {
    match reply {
        Ok(Reply::Forwarded(Ok(KafkaResponse::CreateTopics(response)))) => {
            ErrorCode::from_code(response.topics[0].error_code)
        }
        other => panic!("not an administrator's reply: {other:?}"),
    }
}

#[test]
fn nothing_is_decided_before_the_activation_is_applied() {
    let mut bench = Bench::new();
    let early = bench.ask(register(1));
    assert_eq!(bench.reply(early).0, Err(NotDecided::NotActive));
    bench.step(Event::LeadershipGained);
    let waiting = bench.ask(register(1));
    assert_eq!(bench.open.len(), 1);
    assert_eq!(bench.open[0].1.records, decide::activate(BrokerId(1), None));
    // The `Activate` record is applied, but the actor's image does not include it yet, so nothing is decided.
    let (proposal, outcome) = bench.append();
    bench.step(Event::Proposed { proposal, outcome });
    assert!(bench.open.is_empty() && !bench.actor.is_active());
    bench.tell_image();
    assert!(bench.actor.is_active());
    // The first entry forms the cluster. The waiting registration goes into the next entry.
    assert_eq!(bench.open.len(), 1);
    assert!(matches!(bench.open[0].1.records[0], MetadataRecord::FormCluster { .. }));
    assert!(bench.has_no_reply(waiting));
    bench.commit_all();
    assert!(matches!(bench.reply(waiting), (Ok(Reply::RegisterBroker(Ok(_))), 3)));
    assert_eq!(bench.log.broker_epoch(BrokerId(1)), Some(BrokerEpoch(3)));
    assert_eq!(bench.log.cluster_id.as_deref(), Some("cluster"));
}

#[test]
fn an_error_waits_for_the_commit_that_it_depends_on() {
    let mut bench = Bench::with_broker();
    let first = bench.ask(create(&bench, "a"));
    let again = bench.ask(create(&bench, "a"));
    let other = bench.ask(create(&bench, "b"));
    // `again` creates the same topic as `first`. Its error is correct only if `first` commits, so the reply is held
    // back until then.
    assert_eq!(bench.open.len(), 1);
    assert!(bench.has_no_reply(first) && bench.has_no_reply(again) && bench.has_no_reply(other));
    bench.commit();
    assert_eq!(error_of(&bench.reply(first).0), ErrorCode::None);
    assert_eq!(error_of(&bench.reply(again).0), ErrorCode::TopicAlreadyExists);
    assert!(bench.has_no_reply(other));
    bench.commit();
    assert_eq!(bench.reply(other).1, bench.log.version);
    // With no entry in flight, an error is returned immediately.
    let late = bench.ask(create(&bench, "a"));
    assert_eq!(error_of(&bench.reply(late).0), ErrorCode::TopicAlreadyExists);
}

#[test]
fn waiting_decisions_are_proposed_as_one_entry() {
    let mut bench = Bench::with_broker();
    let ids: Vec<u64> = ["a", "b", "c", "d"].map(|name| bench.ask(create(&bench, name))).into();
    bench.commit();
    assert_eq!(bench.open.len(), 1);
    bench.commit();
    assert!(bench.open.is_empty());
    let versions: Vec<u64> = ids.iter().map(|id| bench.reply(*id).1).collect();
    assert_eq!(versions[1..], [versions[0] + 1; 3]);
}

#[test]
fn a_stale_entry_fails_all_dependent_requests_as_not_done() {
    let mut bench = Bench::with_broker();
    let first = bench.ask(create(&bench, "a"));
    let again = bench.ask(create(&bench, "a"));
    // Another controller becomes active before the entry is appended, which makes the entry stale.
    bench.activate_other();
    let (proposal, outcome) = bench.append();
    assert_eq!(outcome, ProposalOutcome::Stale);
    bench.step(Event::Proposed { proposal, outcome });
    assert_eq!(bench.reply(first).0, Err(NotDecided::NotActive));
    assert_eq!(bench.reply(again).0, Err(NotDecided::NotActive));
    assert!(!bench.actor.is_active());
    // The node is still the Raft leader, so it activates itself again and decides on the current image.
    let waiting = bench.ask(create(&bench, "a"));
    bench.tell_image();
    bench.now = 200;
    bench.step(Event::Tick);
    assert_eq!(bench.open[0].1.records, decide::activate(BrokerId(1), Some(WallTime(0))));
    bench.commit_all();
    assert_eq!(error_of(&bench.reply(waiting).0), ErrorCode::None);
}

#[test]
fn leadership_lost_with_replies_parked_leaves_their_outcome_to_the_log() {
    for (applied, expected) in [(true, None), (false, Some(NotDecided::Unknown))] {
        let mut bench = Bench::with_broker();
        let in_flight = bench.ask(create(&bench, "a"));
        let behind = bench.ask(create(&bench, "b"));
        bench.step(Event::LeadershipLost);
        assert!(bench.has_no_reply(in_flight), "nobody knows yet");
        assert_eq!(bench.reply(behind).0, Err(NotDecided::NotActive), "it was never proposed");
        assert!(bench.other.contains(&Effect::Active(false)));
        if applied {
            let (proposal, outcome) = bench.append();
            bench.step(Event::Proposed { proposal, outcome });
        } else {
            bench.fail(ProposalOutcome::Unknown);
        }
        let (reply, _) = bench.reply(in_flight);
        assert_eq!(reply.err(), expected);
    }
}

#[test]
fn an_unknown_outcome_causes_a_new_activation() {
    let mut bench = Bench::with_broker();
    let unknown = bench.ask(create(&bench, "a"));
    let behind = bench.ask(create(&bench, "b"));
    let late_entry = bench.fail(ProposalOutcome::Unknown);
    assert_eq!(bench.reply(unknown).0, Err(NotDecided::Unknown));
    assert_eq!(bench.reply(behind).0, Err(NotDecided::NotActive));
    assert_eq!(bench.open.len(), 1);
    assert_eq!(bench.open[0].1.records, decide::activate(BrokerId(1), Some(WallTime(0))));
    bench.commit();
    // The old entry is stale after the new activation.
    assert_eq!(bench.log.replay(&late_entry), EntryOutcome::Stale);
    let again = bench.ask(create(&bench, "a"));
    bench.commit_all();
    assert_eq!(error_of(&bench.reply(again).0), ErrorCode::None);
}

#[test]
fn an_unknown_entry_that_was_applied_is_seen_after_the_new_activation() {
    let mut bench = Bench::with_broker();
    let unknown = bench.ask(create(&bench, "a"));
    let (proposal, _) = bench.append();
    bench.step(Event::Proposed { proposal, outcome: ProposalOutcome::Unknown });
    assert_eq!(bench.reply(unknown).0, Err(NotDecided::Unknown));
    bench.commit_all();
    let again = bench.ask(create(&bench, "a"));
    bench.commit_all();
    assert_eq!(error_of(&bench.reply(again).0), ErrorCode::TopicAlreadyExists);
}

#[test]
fn a_deposed_controller_that_sees_another_activation_stops_deciding() {
    let mut bench = Bench::with_broker();
    let in_flight = bench.ask(create(&bench, "a"));
    bench.activate_other();
    bench.tell_image();
    assert!(!bench.actor.is_active());
    assert!(bench.has_no_reply(in_flight), "its outcome is open");
    let (proposal, outcome) = bench.append();
    bench.step(Event::Proposed { proposal, outcome });
    assert_eq!(bench.reply(in_flight).0, Err(NotDecided::NotActive), "it was stale");
}

#[test]
fn an_activation_that_raft_rejects_is_tried_again_later_and_not_in_a_loop() {
    let mut bench = Bench::new();
    bench.step(Event::LeadershipGained);
    for outcome in [ProposalOutcome::NotProposed, ProposalOutcome::Unknown] {
        bench.fail(outcome);
        assert!(bench.open.is_empty());
        let due = bench.actor.next_deadline().expect("it still leads");
        bench.now = due.as_millis();
        bench.step(Event::Tick);
        assert_eq!(bench.open.len(), 1);
    }
    bench.fail(ProposalOutcome::NotProposed);
    bench.step(Event::LeadershipLost);
    assert_eq!(bench.actor.next_deadline(), None);
}

#[test]
fn a_full_queue_rejects_requests() {
    let mut bench = Bench::with_broker();
    let ids: Vec<u64> = (0..12).map(|n| bench.ask(create(&bench, &format!("t{n}")))).collect();
    for id in &ids[8..] {
        assert_eq!(bench.reply(*id).0, Err(NotDecided::Overloaded));
    }
    bench.commit_all();
    for id in &ids[..8] {
        assert_eq!(error_of(&bench.reply(*id).0), ErrorCode::None);
    }
}

#[test]
fn a_dead_broker_is_fenced_and_only_once() {
    let mut bench = Bench::with_broker();
    let created = bench.ask(create(&bench, "a"));
    bench.commit_all();
    assert_eq!(error_of(&bench.reply(created).0), ErrorCode::None);
    bench.other.clear();
    bench.step(Event::Session(SessionEvent::StreamBroken { stream: StreamId(1) }));
    let Some(Effect::Probe { probe, .. }) = bench.other.pop() else { panic!("no probe") };
    let result = SessionEvent::ProbeResult { probe, result: ProbeResult::ConnectionRefused };
    bench.step(Event::Session(result));
    bench.now = 5000;
    bench.step(Event::Tick);
    assert_eq!(bench.open.len(), 1);
    bench.commit_all();
    assert!(!bench.log.is_active(BrokerId(1)));
    let partition = bench.log.topic_by_name("a").and_then(|t| t.partition(0).cloned()).expect("created");
    assert_eq!((partition.leader, partition.elr.as_slice()), (None, &[BrokerId(1)][..]));
}

#[test]
fn a_stale_sender_is_rejected_as_a_whole() {
    let mut bench = Bench::with_broker();
    let sender = BrokerReference { broker: BrokerId(1), broker_epoch: BrokerEpoch(0) };
    let id = bench.ask(Request::AllocateProducerIds(sender));
    let (reply, _) = bench.reply(id);
    let Ok(Reply::AllocateProducerIds(Err(RequestError { code, .. }))) = reply else { panic!("{reply:?}") };
    assert_eq!(code, ErrorCode::StaleBrokerEpoch);
}
