use std::sync::Arc;

use raftsman_metadata::{BrokerRegistration, Durability, Listener, MetadataImage, MetadataRecord, PartitionImage};
use raftsman_types::{IncarnationId, TopicId, Uuid};

use super::*;
use crate::decide::{BrokerReference, Liveness};
use raftsman_metadata::BrokerState;
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, MonotonicTime};

const SESSION: Duration = Duration::from_secs(1);

const SILENT: Expiry = Expiry::Silent(SESSION);

fn at(ms: u64) -> MonotonicTime {
    MonotonicTime::from_millis(ms)
}

pub(super) fn broker(id: i32, epoch: i64, state: BrokerState) -> Arc<BrokerRegistration> {
    Arc::new(BrokerRegistration {
        id: BrokerId(id),
        broker_epoch: BrokerEpoch(epoch),
        incarnation: IncarnationId::ZERO,
        listeners: vec![Listener { name: "L".into(), host: "h".into(), port: 9000 + id as u16, security_protocol: 0 }],
        inter_broker_listener: "L".into(),
        rack: None,
        directories: Vec::new(),
        offline_directories: Vec::new(),
        state,
        features: Vec::new(),
        boot_id: "".into(),
        log_durability: Durability::Flushed,
        is_cordoned: false,
    })
}

fn reference(id: i32, epoch: i64) -> BrokerReference {
    BrokerReference { broker: BrokerId(id), broker_epoch: BrokerEpoch(epoch) }
}

/// A test harness: an active controller's sessions, its metadata image, and a simulated clock in milliseconds.
struct Bench {
    sessions: Sessions,
    image: MetadataImage,
    now: u64,
}

impl Bench {
    fn new(brokers: &[(i32, i64, BrokerState)]) -> (Bench, Vec<SessionEffect>) {
        let mut image = MetadataImage { version: 50, ..MetadataImage::default() };
        for (id, epoch, state) in brokers {
            image.replay_record(&MetadataRecord::RegisterBroker(broker(*id, *epoch, *state)));
        }
        let mut bench = Bench { sessions: Sessions::new(SESSION, false), image, now: 0 };
        let mut effects = Vec::new();
        bench.sessions.activate(at(0), &bench.image, &mut effects);
        (bench, effects)
    }

    /// Advances the controller's clock to `ms`.
    fn run_until(&mut self, ms: u64) {
        for ms in (self.now..ms).step_by(200) {
            self.sessions.discount_pause(at(ms));
        }
        self.now = ms;
    }

    fn step(&mut self, ms: u64, event: SessionEvent) -> Vec<SessionEffect> {
        self.run_until(ms);
        let mut effects = Vec::new();
        self.sessions.step(at(ms), &self.image, event, &mut effects);
        effects
    }

    fn tick(&mut self, ms: u64) -> Vec<SessionEffect> {
        self.run_until(ms);
        let mut effects = Vec::new();
        self.sessions.tick(at(ms), &self.image, &mut effects);
        effects
    }

    fn hear(&mut self, ms: u64, stream: u64, sender: BrokerReference) -> Vec<SessionEffect> {
        self.hear_with(ms, stream, Heartbeat { metadata_version: 50, ..heartbeat(sender) })
    }

    fn hear_with(&mut self, ms: u64, stream: u64, heartbeat: Heartbeat) -> Vec<SessionEffect> {
        self.step(ms, SessionEvent::Heartbeat { stream: StreamId(stream), heartbeat })
    }

    fn broken(&mut self, ms: u64, stream: u64) -> Vec<SessionEffect> {
        self.step(ms, SessionEvent::StreamBroken { stream: StreamId(stream) })
    }

    fn probed(&mut self, ms: u64, probe: ProbeId, result: ProbeResult) -> Vec<SessionEffect> {
        self.step(ms, SessionEvent::ProbeResult { probe, result })
    }
}

fn heartbeat(sender: BrokerReference) -> Heartbeat {
    Heartbeat {
        sender,
        metadata_version: 0,
        wants_fence: false,
        wants_shutdown: false,
        offline_directories: Vec::new(),
        generations: Default::default(),
        logs: Vec::new(),
        condition: Default::default(),
        delays: Default::default(),
    }
}

fn respond(stream: u64, error: ErrorCode, fenced: bool, may_shut_down: bool) -> SessionEffect {
    let reply = HeartbeatReply { error, fenced, may_shut_down, metadata_version: 50, unclean_leader_election: false };
    SessionEffect::Reply { stream: StreamId(stream), reply }
}

/// Returns `response` with its metadata version replaced.
fn at_version(metadata_version: u64, response: SessionEffect) -> SessionEffect {
    match response {
        SessionEffect::Reply { stream, reply } => {
            SessionEffect::Reply { stream, reply: HeartbeatReply { metadata_version, ..reply } }
        }
        other => other,
    }
}

fn only_probe(effects: &[SessionEffect]) -> ProbeId {
    match effects {
        [SessionEffect::Probe { probe, .. }] => *probe,
        other => panic!("expected one probe: {other:?}"),
    }
}

#[test]
fn on_activation_every_broker_that_may_lead_is_dialled_and_the_unreachable_expire() {
    let (mut bench, effects) = Bench::new(&[
        (1, 10, BrokerState::Unfenced),
        (2, 11, BrokerState::Fenced),
        (3, 12, BrokerState::ControlledShutdown),
        (4, 13, BrokerState::Unfenced),
    ]);
    let ports: Vec<u16> =
        effects.iter().map(|e| if let SessionEffect::Probe { port, .. } = e { *port } else { 0 }).collect();
    assert_eq!(ports, [9001, 9003, 9004]);
    assert_eq!(
        bench.probed(5, ProbeId(0), ProbeResult::ConnectionRefused),
        [SessionEffect::Expire(reference(1, 10), Expiry::ConnectionRefused)]
    );
    assert_eq!(
        bench.probed(100, ProbeId(1), ProbeResult::NoResponse),
        [SessionEffect::Expire(reference(3, 12), Expiry::NoResponse)]
    );
    assert_eq!(bench.probed(6, ProbeId(2), ProbeResult::Responded), []);
    // Broker 4 responded to the probe, so its session expires only after a full session timeout without a heartbeat.
    assert_eq!(bench.tick(999), []);
    assert_eq!(bench.sessions.next_deadline(), Some(at(1000)));
    assert_eq!(bench.tick(1000), [SessionEffect::Expire(reference(4, 13), SILENT)]);
    assert_eq!(bench.tick(5000), [], "once is enough");
}

#[test]
fn a_broken_stream_alone_does_not_expire_the_session() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    assert_eq!(bench.probed(1, ProbeId(0), ProbeResult::Responded), []);
    assert_eq!(bench.hear(100, 7, reference(1, 10)), [respond(7, ErrorCode::None, false, false)]);
    assert_eq!(bench.sessions.liveness(BrokerId(1)), Liveness::Lives);
    let probe = only_probe(&bench.broken(200, 7));
    assert_eq!(bench.sessions.liveness(BrokerId(1)), Liveness::Unheard);
    assert_eq!(bench.probed(210, probe, ProbeResult::Responded), []);
    // The broker reconnects on another stream, so a late failure of its old stream is ignored.
    bench.hear(220, 8, reference(1, 10));
    assert_eq!(bench.broken(230, 7), []);
    assert_eq!(bench.tick(1219), []);
    assert_eq!(bench.tick(1220), [SessionEffect::Expire(reference(1, 10), SILENT)]);
}

#[test]
fn a_broken_stream_and_a_failed_probe_expire_the_session() {
    for (result, expiry) in
        [(ProbeResult::ConnectionRefused, Expiry::ConnectionRefused), (ProbeResult::NoResponse, Expiry::NoResponse)]
    {
        let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
        bench.hear(100, 7, reference(1, 10));
        let probe = only_probe(&bench.broken(150, 7));
        assert_eq!(bench.probed(151, probe, result), [SessionEffect::Expire(reference(1, 10), expiry)]);
    }
}

#[test]
fn a_probe_is_ignored_after_a_heartbeat_or_a_new_registration() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    bench.hear(100, 7, reference(1, 10));
    let probe = only_probe(&bench.broken(150, 7));
    bench.hear(160, 8, reference(1, 10));
    assert_eq!(bench.probed(250, probe, ProbeResult::NoResponse), []);

    let probe = only_probe(&bench.broken(300, 8));
    bench.image.replay_record(&MetadataRecord::RegisterBroker(broker(1, 60, BrokerState::Unfenced)));
    assert_eq!(bench.probed(310, probe, ProbeResult::ConnectionRefused), []);
}

#[test]
fn a_peers_report_only_starts_a_probe() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    bench.probed(1, ProbeId(0), ProbeResult::Responded);
    bench.hear(100, 7, reference(1, 10));
    let report = SessionEvent::PeerReport { unreachable: BrokerId(1) };
    let probe = only_probe(&bench.step(150, report.clone()));
    assert_eq!(bench.step(151, report.clone()), [], "one probe at a time");
    // The probe times out, but the broker has just sent a heartbeat, so it is probed again.
    let probe = only_probe(&bench.probed(250, probe, ProbeResult::NoResponse));
    bench.hear(260, 7, reference(1, 10));
    assert_eq!(bench.probed(350, probe, ProbeResult::NoResponse), []);
    // The broker refuses the probe's connection, but its heartbeat stream is open. The session does not expire, because
    // the broker may merely advertise a wrong port.
    let probe = only_probe(&bench.step(400, report));
    assert_eq!(bench.probed(400, probe, ProbeResult::ConnectionRefused), []);
    let probe = only_probe(&bench.broken(400, 7));
    assert_eq!(
        bench.probed(401, probe, ProbeResult::ConnectionRefused),
        [SessionEffect::Expire(reference(1, 10), Expiry::ConnectionRefused)]
    );
}

#[test]
fn a_failed_probe_with_an_open_stream_fences_unless_a_heartbeat_follows() {
    for is_running in [false, true] {
        let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
        bench.probed(1, ProbeId(0), ProbeResult::Responded);
        bench.hear(100, 7, reference(1, 10));
        let report = SessionEvent::PeerReport { unreachable: BrokerId(1) };
        let probe = only_probe(&bench.step(150, report.clone()));
        assert_eq!(bench.probed(151, probe, ProbeResult::ConnectionRefused), []);
        if is_running {
            bench.hear(200, 7, reference(1, 10));
            let probe = only_probe(&bench.step(250, report));
            assert_eq!(bench.probed(251, probe, ProbeResult::ConnectionRefused), []);
            assert_eq!(bench.tick(1199), [], "a wrong advertised port does not shorten the session");
        } else {
            assert_eq!(bench.tick(399), []);
            assert_eq!(bench.tick(400), [SessionEffect::Expire(reference(1, 10), Expiry::ConnectionRefused)]);
        }
    }
}

#[test]
fn a_stopped_process_is_noticed_by_its_silence_and_may_come_back() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    bench.probed(1, ProbeId(0), ProbeResult::Responded);
    bench.hear(100, 7, reference(1, 10));
    assert_eq!(bench.tick(1100), [SessionEffect::Expire(reference(1, 10), SILENT)]);
    bench.image.replay_record(&MetadataRecord::FenceBroker { broker: BrokerId(1), broker_epoch: BrokerEpoch(10) });
    assert_eq!(bench.tick(9000), []);
    assert_eq!(bench.sessions.next_deadline(), None);
    assert_eq!(
        bench.hear(9001, 7, reference(1, 10)),
        [SessionEffect::Unfence(reference(1, 10)), respond(7, ErrorCode::None, true, false)]
    );
}

#[test]
fn a_broker_is_unfenced_once_it_has_caught_up_and_wants_to() {
    let (mut bench, _) = Bench::new(&[(1, 49, BrokerState::Fenced)]);
    let fenced = || respond(7, ErrorCode::None, true, false);
    let beat =
        |metadata_version, wants_fence| Heartbeat { metadata_version, wants_fence, ..heartbeat(reference(1, 49)) };
    assert_eq!(bench.hear_with(1, 7, beat(50, true)), [fenced()]);
    assert_eq!(bench.hear_with(2, 7, beat(49, false)), [fenced()]);
    // More metadata is committed after the broker's first heartbeat. The broker is unfenced without applying it.
    bench.image.version = 60;
    let unfence = SessionEffect::Unfence(reference(1, 49));
    assert_eq!(bench.hear_with(3, 7, beat(50, false)), [unfence, at_version(60, fenced())]);
}

#[test]
fn a_broker_that_was_fenced_in_its_absence_has_to_know_that_first() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    bench.hear(100, 7, reference(1, 10));
    assert_eq!(bench.tick(1100), [SessionEffect::Expire(reference(1, 10), SILENT)]);
    bench.image.replay_record(&MetadataRecord::FenceBroker { broker: BrokerId(1), broker_epoch: BrokerEpoch(10) });
    bench.image.version = 51;
    // The broker is back and does not know yet that its partitions have other leaders.
    let fenced = || at_version(51, respond(7, ErrorCode::None, true, false));
    assert_eq!(bench.hear(2000, 7, reference(1, 10)), [fenced()]);
    let knows = Heartbeat { metadata_version: 51, ..heartbeat(reference(1, 10)) };
    let unfence = SessionEffect::Unfence(reference(1, 10));
    assert_eq!(bench.hear_with(2001, 7, knows), [unfence, fenced()]);
}

#[test]
fn an_unfenced_broker_may_ask_to_be_fenced() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    let wish = Heartbeat { wants_fence: true, ..heartbeat(reference(1, 10)) };
    let unfenced = respond(7, ErrorCode::None, false, false);
    assert_eq!(bench.hear_with(1, 7, wish), [SessionEffect::FenceStalled(reference(1, 10)), unfenced]);
}

#[test]
fn an_older_registration_is_told_to_register_again() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    assert_eq!(bench.hear(1, 7, reference(1, 9)), [respond(7, ErrorCode::StaleBrokerEpoch, true, false)]);
    assert_eq!(bench.hear(1, 8, reference(2, 9)), [respond(8, ErrorCode::BrokerIdNotRegistered, true, false)]);
    assert_eq!(bench.sessions.liveness(BrokerId(1)), Liveness::Unheard, "a stale heartbeat keeps nobody alive");
}

#[test]
fn a_new_incarnation_takes_the_session_over() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    bench.hear(100, 7, reference(1, 10));
    bench.image.replay_record(&MetadataRecord::RegisterBroker(broker(1, 60, BrokerState::Unfenced)));
    let effects = bench.hear(110, 8, reference(1, 60));
    let close = SessionEffect::Close { stream: StreamId(7) };
    assert_eq!(effects, [close, respond(8, ErrorCode::None, false, false)]);
    assert_eq!(bench.broken(120, 7), []);
    assert_eq!(bench.sessions.liveness(BrokerId(1)), Liveness::Lives);
}

#[test]
fn a_stopping_broker_may_go_when_it_leads_nothing_and_the_others_know() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced), (2, 11, BrokerState::Unfenced)]);
    let topic_id = TopicId(Uuid([1; 16]));
    let state = |leader: i32| PartitionImage {
        replicas: vec![BrokerId(1), BrokerId(2)],
        directories: vec![Default::default(); 2],
        isr: vec![BrokerId(leader)],
        leader: Some(BrokerId(leader)),
        ..PartitionImage::default()
    };
    let put = |image: &mut MetadataImage, leader| {
        image.replay_record(&MetadataRecord::DeleteTopic { topic_id });
        image.replay_record(&MetadataRecord::CreateTopic { name: "t".into(), topic_id });
        let state = Arc::new(state(leader));
        image.replay_record(&MetadataRecord::CreatePartition { topic_id, partition: 0, state });
    };
    put(&mut bench.image, 1);
    let stop = || Heartbeat { wants_shutdown: true, metadata_version: 50, ..heartbeat(reference(1, 10)) };
    bench.hear(1, 8, reference(2, 11));
    let wants = bench.hear_with(2, 7, stop());
    assert_eq!(wants, [SessionEffect::StartShutdown(reference(1, 10)), respond(7, ErrorCode::None, false, false)]);
    bench
        .image
        .replay_record(&MetadataRecord::StartControlledShutdown { broker: BrokerId(1), broker_epoch: BrokerEpoch(10) });
    assert_eq!(bench.hear_with(3, 7, stop()), [respond(7, ErrorCode::None, false, false)], "it leads still");
    put(&mut bench.image, 2);
    bench.image.version = 51;
    let may_go = |may| at_version(51, respond(7, ErrorCode::None, false, may));
    assert_eq!(bench.hear_with(4, 7, stop()), [may_go(false)], "2 does not know yet");
    bench.hear_with(5, 8, Heartbeat { metadata_version: 51, ..heartbeat(reference(2, 11)) });
    assert_eq!(bench.hear_with(6, 7, stop()), [may_go(true)]);
}

/// When a paused controller resumes, it has not yet read the heartbeats that arrived during the pause.
#[test]
fn a_pause_of_the_controller_expires_no_session() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced), (2, 11, BrokerState::Unfenced)]);
    bench.probed(1, ProbeId(0), ProbeResult::Responded);
    bench.probed(1, ProbeId(1), ProbeResult::Responded);
    bench.hear(100, 7, reference(1, 10));
    bench.hear(100, 8, reference(2, 11));
    let probe = only_probe(&bench.broken(110, 8));
    // The controller is paused for three seconds.
    bench.now = 3110;
    assert_eq!(bench.tick(3110), []);
    let again = only_probe(&bench.probed(3110, probe, ProbeResult::NoResponse));
    assert_eq!(bench.probed(3120, again, ProbeResult::Responded), []);
    bench.hear(3130, 7, reference(1, 10));
    assert_eq!(bench.tick(4099), []);
    assert_eq!(
        bench.tick(4100),
        [SessionEffect::Expire(reference(2, 11), SILENT)],
        "what it was silent for before counts"
    );
}

#[test]
fn offline_directories_are_told_once() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    let directory = raftsman_types::DirectoryId(Uuid([9; 16]));
    let beat = || Heartbeat { offline_directories: vec![directory], ..heartbeat(reference(1, 10)) };
    assert_eq!(
        bench.hear_with(1, 7, beat()),
        [
            SessionEffect::DirectoriesOffline(reference(1, 10), vec![directory]),
            respond(7, ErrorCode::None, false, false)
        ]
    );
    assert_eq!(bench.hear_with(2, 7, beat()), [respond(7, ErrorCode::None, false, false)]);
}

#[test]
fn a_controller_that_is_not_active_closes_streams() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    bench.hear(1, 7, reference(1, 10));
    let mut effects = Vec::new();
    bench.sessions.deactivate(&mut effects);
    assert_eq!(effects, [SessionEffect::Close { stream: StreamId(7) }]);
    assert_eq!(bench.hear(2, 8, reference(1, 10)), [SessionEffect::Close { stream: StreamId(8) }]);
    assert_eq!(bench.tick(9000), []);
    assert_eq!(bench.sessions.next_deadline(), None);
}

#[test]
fn a_new_activation_keeps_open_streams() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced), (2, 11, BrokerState::Unfenced)]);
    bench.hear(900, 7, reference(1, 10));
    let mut effects = Vec::new();
    bench.sessions.activate(at(950), &bench.image, &mut effects);
    assert!(matches!(effects.as_slice(), [SessionEffect::Probe { port: 9002, .. }]), "{effects:?}");
    assert_eq!(bench.sessions.liveness(BrokerId(1)), Liveness::Lives);
    assert_eq!(bench.probed(960, only_probe(&effects), ProbeResult::Responded), []);
    assert_eq!(bench.tick(1949), []);
    assert_eq!(bench.tick(1950).len(), 2);
}

#[test]
fn a_probe_without_a_result_is_treated_as_failed() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced)]);
    assert_eq!(bench.tick(499), []);
    assert_eq!(bench.tick(500), [SessionEffect::Expire(reference(1, 10), Expiry::NoResponse)]);
}

#[test]
fn broker_positions_come_from_the_last_heartbeats() {
    let (mut bench, _) = Bench::new(&[(1, 10, BrokerState::Unfenced), (2, 11, BrokerState::Unfenced)]);
    assert_eq!(bench.sessions.positions(at(0)), [], "nobody was heard yet");
    bench.hear(100, 7, reference(1, 10));
    bench.hear(100, 8, reference(2, 11));
    bench.hear_with(150, 7, Heartbeat { metadata_version: 51, ..heartbeat(reference(1, 10)) });
    bench.broken(150, 8);
    let silence = Duration::from_millis(50);
    let since_caught_up = Some(silence);
    let expected = BrokerPosition { broker: BrokerId(1), metadata_version: 51, silence, since_caught_up };
    assert_eq!(bench.sessions.positions(at(200)), [expected]);
}
