use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_metadata::{BrokerRegistration, BrokerState, MetadataImage};
use raftsman_types::{BrokerId, ErrorCode, MonotonicTime, PauseDetector};

use super::session::Session;
use super::{
    Expiry, Heartbeat, HeartbeatReply, ProbeId, ProbeResult, SessionEffect, SessionEvent, StreamId, probe_timeout,
};
use crate::decide::{BrokerReference, Liveness};

/// How long a broker in controlled shutdown waits for the other brokers to apply its partitions' new leaders.
const SHUTDOWN_LAG_TIMEOUT: Duration = Duration::from_secs(20);

/// Extra time, on top of the session timeout, for a newly registered broker's first heartbeat. Committing the
/// registration can be slow if the broker has a large number of replicas.
const REGISTRATION_GRACE: Duration = Duration::from_secs(10);

/// The active controller's heartbeat sessions with all brokers. A method's `image` must be the committed metadata.
#[derive(Debug)]
pub struct Sessions {
    configured_timeout: Duration,
    /// The configured timeout, extended while this controller is short of CPU.
    timeout: Duration,
    unclean_leader_election: bool,
    is_active: bool,
    pauses: PauseDetector,
    by_broker: BTreeMap<BrokerId, Session>,
    streams: BTreeMap<StreamId, BrokerId>,
    probes: BTreeMap<ProbeId, Probe>,
    next_probe: u64,
}

/// A broker's metadata version, according to its last heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BrokerPosition {
    pub broker: BrokerId,
    pub metadata_version: u64,
    /// The time since the broker's last heartbeat.
    pub silence: Duration,
    /// The time since the broker was last caught up with the committed metadata.
    pub since_caught_up: Option<Duration>,
}

#[derive(Debug)]
struct Probe {
    reference: BrokerReference,
    started: MonotonicTime,
    /// Whether this controller was paused during the probe. If so, a timeout does not show that the broker is down.
    was_interrupted: bool,
}

impl Sessions {
    /// Creates an inactive session tracker. `timeout` is `broker.session.timeout.ms`. `unclean_leader_election` is this
    /// controller's static `unclean.leader.election.enable`, which heartbeat responses pass on to brokers.
    pub fn new(timeout: Duration, unclean_leader_election: bool) -> Sessions {
        Sessions {
            configured_timeout: timeout,
            timeout,
            unclean_leader_election,
            is_active: false,
            pauses: PauseDetector::new(MonotonicTime::default(), timeout / 2),
            by_broker: BTreeMap::new(),
            streams: BTreeMap::new(),
            probes: BTreeMap::new(),
            next_probe: 0,
        }
    }

    pub fn set_timeout(&mut self, extended: Duration) {
        self.timeout = extended;
    }

    /// Returns whether a broker's process is alive, according to its session.
    pub fn liveness(&self, broker: BrokerId) -> Liveness {
        match self.by_broker.get(&broker) {
            Some(session) if session.has_expired => Liveness::Gone,
            // A restarted broker gives up if its predecessor blocks the registration for long, so this is not extended.
            Some(session) if self.pauses.last_look() > session.last_heard + 3 * self.configured_timeout => {
                Liveness::Gone
            }
            Some(session) if session.stream.is_some() => Liveness::Lives,
            Some(_) => Liveness::Unheard,
            None => Liveness::Gone,
        }
    }

    /// Starts a session for a newly registered broker, so that it is not considered dead before its first heartbeat.
    pub fn await_heartbeat(&mut self, now: MonotonicTime, reference: BrokerReference) {
        self.discount_pause(now);
        if self.by_broker.get(&reference.broker).is_none_or(|session| session.has_expired && session.stream.is_none()) {
            self.by_broker.insert(reference.broker, Session::new(reference, None, now + REGISTRATION_GRACE));
        }
    }

    /// Clears the expired flag in the sessions of brokers that were unfenced between `before` and `after`. Such a
    /// broker's session may have expired while the unfencing was pending. A flagged session never reports an expiry
    /// again, so without this the broker would stay unfenced even if it is dead.
    pub fn observe(&mut self, now: MonotonicTime, before: &MetadataImage, after: &MetadataImage) {
        if !self.is_active {
            return;
        }
        for broker in after.brokers.values().filter(|it| after.is_active(it.id) && !before.is_active(it.id)) {
            self.discount_pause(now);
            let session =
                self.by_broker.entry(broker.id).or_insert_with(|| Session::new(reference_of(broker), None, now));
            session.has_expired = false;
        }
    }

    /// Returns each broker's liveness, and whether the broker is stopping. Decisions get a copy of this map.
    pub fn states(&self) -> BTreeMap<BrokerId, (Liveness, bool)> {
        self.by_broker.iter().map(|(id, session)| (*id, (self.liveness(*id), session.wants_shutdown))).collect()
    }

    pub fn is_stopping(&self, broker: BrokerId) -> bool {
        self.by_broker.get(&broker).is_some_and(|session| session.wants_shutdown)
    }

    /// Returns a connected, unfenced broker that has not yet applied this metadata version, if there is one.
    pub fn lagging(&self, image: &MetadataImage, version: u64) -> Option<BrokerId> {
        let is_live = |id, session: &Session| session.stream.is_some() && !session.has_expired && image.is_active(id);
        let mut live = self.by_broker.iter().filter(|(id, session)| is_live(**id, session));
        live.find(|(_, session)| session.metadata_version < version).map(|(id, _)| *id)
    }

    /// Restarts a broker's session after an attempt to fence the broker has failed. Unless a heartbeat arrives, the
    /// session expires again, which retries the fencing.
    pub fn expire_again(&mut self, now: MonotonicTime, broker: BrokerId) {
        if let Some(session) = self.by_broker.get_mut(&broker) {
            session.has_expired = false;
            session.last_heard = now;
        }
    }

    /// Returns the metadata versions that the connected brokers reported in their last heartbeats.
    pub fn positions(&self, now: MonotonicTime) -> Vec<BrokerPosition> {
        let heard =
            self.by_broker.iter().filter(|(_, session)| session.stream.is_some() && session.metadata_version > 0);
        let position = |(broker, session): (&BrokerId, &Session)| BrokerPosition {
            broker: *broker,
            metadata_version: session.metadata_version,
            silence: now.since(session.last_heard),
            since_caught_up: session.caught_up_at.map(|at| now.since(at)),
        };
        heard.map(position).collect()
    }

    /// Called when the controller becomes active. Gives every unfenced broker a full session timeout, and immediately
    /// probes those that have no heartbeat stream to this controller.
    pub fn activate(&mut self, now: MonotonicTime, image: &MetadataImage, effects: &mut Vec<SessionEffect>) {
        self.is_active = true;
        self.pauses = PauseDetector::new(now, self.configured_timeout / 2);
        self.probes.clear();
        let mut kept = std::mem::take(&mut self.by_broker);
        for broker in image.brokers.values() {
            let reference = reference_of(broker);
            let current = kept.remove(&broker.id).filter(|session| session.reference == reference);
            let stream = current.and_then(|session| session.stream);
            if broker.state == BrokerState::Fenced && stream.is_none() {
                continue;
            }
            self.by_broker.insert(broker.id, Session::new(reference, stream, now));
            if stream.is_none() {
                self.probe(now, broker, effects);
            }
        }
        self.streams.retain(|stream, broker| {
            let current = self.by_broker.get(broker).is_some_and(|session| session.stream == Some(*stream));
            if !current {
                effects.push(SessionEffect::Close { stream: *stream });
            }
            current
        });
    }

    /// Drops all sessions and closes their streams, so that the brokers look for the new active controller.
    pub fn deactivate(&mut self, effects: &mut Vec<SessionEffect>) {
        self.is_active = false;
        self.by_broker.clear();
        self.probes.clear();
        effects.extend(std::mem::take(&mut self.streams).into_keys().map(|stream| SessionEffect::Close { stream }));
    }

    pub fn step(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        event: SessionEvent,
        effects: &mut Vec<SessionEffect>,
    ) {
        self.discount_pause(now);
        match event {
            SessionEvent::Heartbeat { stream, .. } if !self.is_active => effects.push(SessionEffect::Close { stream }),
            SessionEvent::Heartbeat { stream, heartbeat } => self.heartbeat(now, image, stream, heartbeat, effects),
            SessionEvent::StreamBroken { stream } => self.on_stream_broken(now, image, stream, effects),
            SessionEvent::PeerReport { unreachable } => self.on_peer_report(now, image, unreachable, effects),
            SessionEvent::ProbeResult { probe, result } => {
                if let Some(probe) = self.probes.remove(&probe) {
                    self.on_probe_result(now, image, &probe, result, effects);
                }
            }
        }
    }

    /// Times out overdue probes, and expires the sessions of brokers that have stopped sending heartbeats.
    pub fn tick(&mut self, now: MonotonicTime, image: &MetadataImage, effects: &mut Vec<SessionEffect>) {
        self.discount_pause(now);
        let given_up: Vec<ProbeId> =
            self.probes.iter().filter(|(_, p)| now >= self.result_deadline(p)).map(|(id, _)| *id).collect();
        for probe in given_up {
            let event = SessionEvent::ProbeResult { probe, result: ProbeResult::NoResponse };
            self.step(now, image, event, effects);
        }
        let timeout = self.timeout;
        let streams = &mut self.streams;
        self.by_broker.retain(|id, session| {
            let present = image.broker(*id).filter(|broker| reference_of(broker) == session.reference);
            let (deadline, expiry) = session.expiry(timeout);
            let is_due = now >= deadline;
            match present.map(|broker| broker.state) {
                Some(BrokerState::Unfenced | BrokerState::ControlledShutdown) => {
                    if is_due && !session.has_expired {
                        session.has_expired = true;
                        effects.push(SessionEffect::Expire(session.reference, expiry));
                    }
                    true
                }
                // A fenced broker may still send heartbeats on its stream. Its session ends only if it has no stream.
                Some(BrokerState::Fenced) => {
                    session.has_expired |= is_due;
                    !is_due || session.stream.is_some()
                }
                None => {
                    if let Some(stream) = session.stream
                        && is_due
                    {
                        streams.remove(&stream);
                        effects.push(SessionEffect::Close { stream });
                    }
                    !is_due
                }
            }
        });
    }

    /// Returns when to call `tick` next. Ticks are due several times per session timeout, so that a pause of this
    /// controller is detected and not mistaken for missed heartbeats from all brokers.
    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        let sessions = self.by_broker.values().filter(|session| !session.has_expired);
        let sessions = sessions.map(|session| session.expiry(self.timeout).0);
        let due = sessions.chain(self.probes.values().map(|probe| self.result_deadline(probe))).min()?;
        Some(due.min(self.pauses.last_look() + self.configured_timeout / 4))
    }

    /// Returns the deadline for a probe's result. If the driver has reported no result by then, the probe is treated as
    /// timed out.
    fn result_deadline(&self, probe: &Probe) -> MonotonicTime {
        probe.started + 5 * probe_timeout(self.timeout)
    }

    /// If this controller's process was paused, extends all sessions and probes by the length of the pause, because no
    /// heartbeat or probe result could be received during it.
    pub(super) fn discount_pause(&mut self, now: MonotonicTime) {
        let Some(gap) = self.pauses.look(now) else { return };
        for session in self.by_broker.values_mut() {
            session.last_heard = session.last_heard + gap;
        }
        for probe in self.probes.values_mut() {
            probe.started = probe.started + gap;
            probe.was_interrupted = true;
        }
    }

    fn heartbeat(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        stream: StreamId,
        heartbeat: Heartbeat,
        effects: &mut Vec<SessionEffect>,
    ) {
        let reference = heartbeat.sender;
        let Some(broker) = image.broker(reference.broker).filter(|broker| reference_of(broker) == reference) else {
            let is_registered = image.broker(reference.broker).is_some();
            let error = if is_registered { ErrorCode::StaleBrokerEpoch } else { ErrorCode::BrokerIdNotRegistered };
            let reply = self.reply(image, error, true, heartbeat.wants_shutdown);
            effects.push(SessionEffect::Reply { stream, reply });
            return;
        };
        let broker = broker.clone();
        let session = self.by_broker.entry(broker.id).or_insert_with(|| Session::new(reference, Some(stream), now));
        if session.reference != reference {
            *session = Session::new(reference, session.stream, now);
        }
        if let Some(older) = session.stream.replace(stream).filter(|older| *older != stream)
            && self.streams.remove(&older).is_some()
        {
            effects.push(SessionEffect::Close { stream: older });
        }
        self.streams.insert(stream, broker.id);
        session.note_version(now, heartbeat.metadata_version, image.version);
        session.last_heard = now;
        session.has_expired = false;
        session.wants_shutdown = heartbeat.wants_shutdown;
        session.metadata_version = heartbeat.metadata_version;
        session.log_connection_refused(&broker, self.timeout);
        if session.offline_directories != heartbeat.offline_directories {
            session.offline_directories.clone_from(&heartbeat.offline_directories);
            effects.push(SessionEffect::DirectoriesOffline(reference, heartbeat.offline_directories.clone()));
        }
        let unfenced_from = session.unfenced_from.take().unwrap_or(image.version);
        let has_caught_up = heartbeat.metadata_version >= unfenced_from;
        if broker.state == BrokerState::Fenced && !has_caught_up {
            session.unfenced_from = Some(unfenced_from);
        }
        request_state_change(&broker, &heartbeat, has_caught_up, effects);
        let may_shut_down = heartbeat.wants_shutdown && self.may_shut_down(now, image, &broker);
        let fenced = broker.state == BrokerState::Fenced;
        let reply = self.reply(image, ErrorCode::None, fenced, may_shut_down);
        effects.push(SessionEffect::Reply { stream, reply });
    }

    fn reply(&self, image: &MetadataImage, error: ErrorCode, fenced: bool, may_shut_down: bool) -> HeartbeatReply {
        let metadata_version = image.version;
        let unclean_leader_election = self.unclean_leader_election;
        HeartbeatReply { error, fenced, may_shut_down, metadata_version, unclean_leader_election }
    }

    /// Whether a broker in controlled shutdown may exit: it leads no partition, and either all live brokers have
    /// applied the new leaders or `SHUTDOWN_LAG_TIMEOUT` has passed. A fenced broker may always exit.
    fn may_shut_down(&mut self, now: MonotonicTime, image: &MetadataImage, broker: &BrokerRegistration) -> bool {
        if broker.state != BrokerState::ControlledShutdown {
            return broker.state == BrokerState::Fenced;
        }
        let Some(session) = self.by_broker.get_mut(&broker.id) else { return false };
        if session.leads_nothing_at.is_none() && !leads_any(image, broker.id) {
            session.leads_nothing_at = Some((image.version, now));
        }
        let Some((version, since)) = session.leads_nothing_at else { return false };
        let Some(lagging) = self.lagging(image, version) else { return true };
        let is_overdue = now >= since + SHUTDOWN_LAG_TIMEOUT;
        if is_overdue {
            tracing::warn!(
                "broker {} stops although broker {lagging} has not applied the new leaders in {SHUTDOWN_LAG_TIMEOUT:?}",
                broker.id
            );
        }
        is_overdue
    }

    fn on_stream_broken(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        stream: StreamId,
        effects: &mut Vec<SessionEffect>,
    ) {
        let Some(broker) = self.streams.remove(&stream) else { return };
        let Some(session) = self.by_broker.get_mut(&broker).filter(|session| session.stream == Some(stream)) else {
            return;
        };
        session.stream = None;
        if let Some(broker) = may_lead(image, broker).filter(|broker| reference_of(broker) == session.reference) {
            self.probe(now, broker, effects);
        }
    }

    fn on_peer_report(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        unreachable: BrokerId,
        effects: &mut Vec<SessionEffect>,
    ) {
        let is_probed = self.probes.values().any(|probe| probe.reference.broker == unreachable);
        if let Some(broker) = may_lead(image, unreachable).filter(|_| self.is_active && !is_probed) {
            self.probe(now, broker, effects);
        }
    }

    fn probe(&mut self, now: MonotonicTime, broker: &BrokerRegistration, effects: &mut Vec<SessionEffect>) {
        // This listener always exists, because a registration without an inter-broker listener is rejected.
        let Some(listener) = broker.inter_broker() else { return };
        let probe = ProbeId(self.next_probe);
        self.next_probe += 1;
        self.probes.insert(probe, Probe { reference: reference_of(broker), started: now, was_interrupted: false });
        effects.push(SessionEffect::Probe { probe, host: listener.host.clone(), port: listener.port });
    }

    fn on_probe_result(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        probe: &Probe,
        result: ProbeResult,
        effects: &mut Vec<SessionEffect>,
    ) {
        let Some(broker) = may_lead(image, probe.reference.broker) else { return };
        let Some(session) = self.by_broker.get_mut(&broker.id) else { return };
        let was_heard_since = session.stream.is_some() && session.last_heard > probe.started;
        let is_other = session.reference != probe.reference || reference_of(broker) != probe.reference;
        let is_connection_refused = result == ProbeResult::ConnectionRefused && !is_other;
        session.connection_refused_at = is_connection_refused.then(|| session.connection_refused_at.unwrap_or(now));
        // If the probe was refused but the heartbeat stream is still open, the broker may be running. If it has in fact
        // exited, the stream will break, which triggers another probe.
        let may_be_running = was_heard_since || is_connection_refused && session.stream.is_some();
        if result == ProbeResult::Responded || is_other || may_be_running || session.has_expired {
            return;
        }
        let is_fresh = now.since(session.last_heard) < 3 * probe_timeout(self.timeout);
        if result == ProbeResult::NoResponse && (probe.was_interrupted || session.stream.is_some() && is_fresh) {
            // The probe timed out, but the broker may be alive: this controller was paused during the probe, or the
            // broker has just sent a heartbeat and only a packet may have been lost. Probe again.
            self.probe(now, broker, effects);
            return;
        }
        session.has_expired = true;
        let expiry =
            if result == ProbeResult::ConnectionRefused { Expiry::ConnectionRefused } else { Expiry::NoResponse };
        effects.push(SessionEffect::Expire(session.reference, expiry));
    }
}

/// Requests the broker state change that a heartbeat implies. `has_caught_up` is true once a fenced broker has applied
/// the metadata up to the version at which this controller first saw it fenced. The broker then knows the new leaders
/// of its partitions.
fn request_state_change(
    broker: &BrokerRegistration,
    heartbeat: &Heartbeat,
    has_caught_up: bool,
    effects: &mut Vec<SessionEffect>,
) {
    let reference = heartbeat.sender;
    match broker.state {
        BrokerState::Fenced if has_caught_up && !heartbeat.wants_fence && !heartbeat.wants_shutdown => {
            effects.push(SessionEffect::Unfence(reference));
        }
        BrokerState::Unfenced if heartbeat.wants_shutdown => effects.push(SessionEffect::StartShutdown(reference)),
        BrokerState::Unfenced if heartbeat.wants_fence => effects.push(SessionEffect::FenceStalled(reference)),
        _ => {}
    }
}

fn reference_of(broker: &BrokerRegistration) -> BrokerReference {
    BrokerReference { broker: broker.id, broker_epoch: broker.broker_epoch }
}

fn may_lead(image: &MetadataImage, broker: BrokerId) -> Option<&BrokerRegistration> {
    image.broker(broker).map(|broker| &**broker).filter(|broker| broker.state != BrokerState::Fenced)
}

fn leads_any(image: &MetadataImage, broker: BrokerId) -> bool {
    image.topics.values().any(|topic| topic.partitions.values().any(|p| p.leader == Some(broker)))
}
