use std::collections::VecDeque;
use std::time::Duration;

use raftsman_controller::decide::{
    AlterPartition, AssignDirectories, BrokerReference, DirectoryAssignment, PartitionIsr, RegisterBroker, Reply,
    ReportRemovals, Request,
};
use raftsman_controller::heartbeat::{Delays, Heartbeat};
use raftsman_metadata::{Listener, features};
use raftsman_replica::{HeartbeatOutcome, IsrChange};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, ErrorCode, MonotonicTime, TopicIdPartition};

use super::BrokerProcess;
use super::asks::{AskFailure, AskPurpose, isr_response};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ConnectionId, EndEvent, Endpoint, Frame, NodeTimer};
use crate::simulation::environment::network::FIRST_PORT;

const HEARTBEAT: Duration = Duration::from_millis(100);
const RETRY: Duration = Duration::from_millis(50);
const REGISTER_TIMEOUT: Duration = Duration::from_millis(2000);
const ISR_TIMEOUT: Duration = Duration::from_millis(4000);
/// The number of heartbeats without a response at which a stream counts as stuck.
const MAX_PENDING: usize = 32;

/// A broker's registration and session.
#[derive(Debug)]
pub(super) struct Lifecycle {
    clean_shutdown_epoch: BrokerEpoch,
    corrupt: Vec<TopicIdPartition>,
    broker_epoch: BrokerEpoch,
    registered: bool,
    pub unfenced: bool,
    pub wants_shutdown: bool,
    pub may_shut_down: bool,
    session: Option<ControllerSession>,
    /// The controller of the latest session.
    controller: i32,
    heartbeats_run: bool,
    heartbeat_due: Option<MonotonicTime>,
    /// How late the heartbeat timer fired, until that is reported.
    scheduling_delay: Option<Duration>,
}

#[derive(Debug)]
struct ControllerSession {
    connection: ConnectionId,
    stands: bool,
    pending: VecDeque<MonotonicTime>,
    last_reply: MonotonicTime,
}

impl Lifecycle {
    pub fn new(clean_shutdown_epoch: BrokerEpoch, corrupt: Vec<TopicIdPartition>) -> Lifecycle {
        Lifecycle {
            clean_shutdown_epoch,
            corrupt,
            broker_epoch: BrokerEpoch::NONE,
            registered: false,
            unfenced: false,
            wants_shutdown: false,
            may_shut_down: false,
            session: None,
            controller: 0,
            heartbeats_run: false,
            heartbeat_due: None,
            scheduling_delay: None,
        }
    }

    pub fn is_session(&self, connection: ConnectionId) -> bool {
        self.session.as_ref().is_some_and(|session| session.connection == connection)
    }
}

impl BrokerProcess {
    /// Requests a controlled shutdown. Returns true once the controller allows it.
    pub fn wants_shutdown(&mut self, env: &mut Environment) -> bool {
        if !std::mem::replace(&mut self.lifecycle.wants_shutdown, true) {
            self.replicas.manager().advance_generations();
            self.beat(env);
        }
        self.lifecycle.may_shut_down
    }

    pub fn is_unfenced(&self) -> bool {
        self.lifecycle.unfenced
    }

    pub(super) fn sender(&self) -> BrokerReference {
        BrokerReference { broker: BrokerId(self.setup.node), broker_epoch: self.lifecycle.broker_epoch }
    }

    pub(super) fn register(&mut self, env: &mut Environment) {
        // A process that registers again was never down, so it sends its last epoch, as after a
        // clean stop.
        let again = self.lifecycle.broker_epoch != BrokerEpoch::NONE;
        let offline = self.link.offline();
        let missing = self.replicas.manager().missing();
        let request = RegisterBroker {
            broker: BrokerId(self.setup.node),
            incarnation: self.setup.incarnation,
            listeners: vec![Listener {
                name: "PLAINTEXT".into(),
                host: format!("n{}", self.setup.node).into(),
                port: FIRST_PORT + self.setup.node as u16,
                security_protocol: 0,
            }],
            inter_broker_listener: "PLAINTEXT".into(),
            rack: None,
            directories: self.directories.iter().copied().filter(|id| !offline.contains(id)).collect(),
            offline_directories: self.directories.iter().filter(|id| offline.contains(id)).count(),
            features: features::SUPPORTED.iter().map(|(name, low, high)| ((*name).into(), *low, *high)).collect(),
            boot_id: self.setup.boot_id.clone(),
            clean_shutdown_epoch: if again { self.lifecycle.broker_epoch } else { self.lifecycle.clean_shutdown_epoch },
            min_insync_replicas: None,
            corrupt: if again { missing.gone.into_iter().collect() } else { self.lifecycle.corrupt.clone() },
            missing: missing.unconfirmed.into_iter().collect(),
            log_durability: self.setup.durability,
            is_cordoned: false,
            generations: self.replicas.manager().generations(),
        };
        self.ask(Request::RegisterBroker(request), AskPurpose::Register, (REGISTER_TIMEOUT, true), env);
    }

    pub(super) fn on_registration_response(&mut self, response: Result<Reply, AskFailure>, env: &mut Environment) {
        let Ok(Reply::RegisterBroker(Ok(registered))) = response else {
            return self.set_timer(env, RETRY, NodeTimer::Register);
        };
        env.trace.say(env.now(), || format!("broker {} registered: {registered:?}", self.setup.node));
        self.lifecycle.broker_epoch = registered.broker_epoch;
        self.lifecycle.registered = true;
        self.replicas.manager().on_registered(registered.broker_epoch);
        if !std::mem::replace(&mut self.lifecycle.heartbeats_run, true) {
            self.set_timer(env, HEARTBEAT, NodeTimer::Heartbeat);
        }
        self.open_session(env);
    }

    pub(super) fn reopen_session(&mut self, env: &mut Environment) {
        if self.lifecycle.registered && self.lifecycle.session.is_none() {
            self.open_session(env);
        }
    }

    fn open_session(&mut self, env: &mut Environment) {
        let target = self.asks.target_after(self.lifecycle.controller);
        self.lifecycle.controller = target;
        let connection = env.dial(self.me(), self.setup.life, Endpoint::Controller(target));
        let last_reply = self.now();
        self.lifecycle.session =
            Some(ControllerSession { connection, stands: false, pending: VecDeque::new(), last_reply });
    }

    pub(super) fn session_event(&mut self, what: EndEvent, env: &mut Environment) {
        let now = self.now();
        let Some(session) = &mut self.lifecycle.session else { return };
        match what {
            EndEvent::Connected => {
                session.stands = true;
                session.last_reply = now;
                self.replicas.manager().resend_log_reports();
                self.beat(env);
            }
            EndEvent::NotConnected { .. } | EndEvent::Closed => self.session_lost(env),
            EndEvent::Frame(Frame::HeartbeatReply(reply)) => {
                session.last_reply = now;
                let connection = session.connection;
                let sent = session.pending.pop_front();
                match reply.error {
                    ErrorCode::None => {}
                    ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered => {
                        self.replicas.manager().on_deposed();
                        return self.register_again(connection, env);
                    }
                    _ => {
                        env.close(connection, self.me());
                        return self.session_lost(env);
                    }
                }
                if let Some(Endpoint::Controller(controller)) = env.peer(connection, self.me()) {
                    self.asks.on_response(controller);
                }
                if let Some(sent) = sent {
                    let response = HeartbeatOutcome {
                        fenced: reply.fenced,
                        metadata_version: reply.metadata_version,
                        unclean_leader_election: Some(reply.unclean_leader_election),
                    };
                    self.replicas.on_controller_response(sent, &response);
                }
                self.expect_metadata(reply.metadata_version, env);
                self.lifecycle.unfenced = !reply.fenced;
                self.lifecycle.may_shut_down |= reply.may_shut_down;
            }
            EndEvent::Frame(_) => {}
        }
    }

    fn register_again(&mut self, session: ConnectionId, env: &mut Environment) {
        env.close(session, self.me());
        self.lifecycle.session = None;
        self.lifecycle.unfenced = false;
        self.lifecycle.registered = false;
        self.register(env);
    }

    /// Drops the session. The next controller is tried after a backoff.
    fn session_lost(&mut self, env: &mut Environment) {
        self.set_timer(env, RETRY, NodeTimer::OpenSession);
        self.lifecycle.session = None;
        self.asks.disproved();
    }

    pub(super) fn heartbeat_is_due(&mut self, env: &mut Environment) {
        self.set_timer(env, HEARTBEAT, NodeTimer::Heartbeat);
        let now = self.now();
        self.lifecycle.scheduling_delay =
            self.lifecycle.heartbeat_due.replace(now + HEARTBEAT).map(|due| now.since(due));
        if !self.lifecycle.registered {
            return;
        }
        match &self.lifecycle.session {
            None => self.open_session(env),
            Some(session) if now.since(session.last_reply) > self.setup.session_timeout => {
                env.close(session.connection, self.me());
                self.session_lost(env);
                self.open_session(env);
            }
            Some(_) => self.beat(env),
        }
    }

    /// Sends a heartbeat if there is a session.
    pub(super) fn beat(&mut self, env: &mut Environment) {
        let now = self.now();
        if self.replicas.manager().has_missing()
            && let Some(session) = self.lifecycle.session.as_ref().filter(|session| session.stands)
        {
            return self.register_again(session.connection, env);
        }
        let mut heartbeat = Heartbeat {
            sender: self.sender(),
            metadata_version: self.published.version,
            wants_fence: self.replicas.manager().has_stalled_disk(),
            wants_shutdown: self.lifecycle.wants_shutdown,
            offline_directories: self.link.offline().into_iter().collect(),
            generations: self.replicas.manager().generations(),
            logs: Vec::new(),
            delays: self.delays(),
            condition: self.replicas.manager().condition(),
        };
        let me = self.me();
        let Some(session) = self.lifecycle.session.as_mut().filter(|session| session.stands) else { return };
        if session.pending.len() < MAX_PENDING {
            session.pending.push_back(now);
            heartbeat.logs = self.replicas.manager().take_log_reports();
            env.send(session.connection, me, Frame::Heartbeat(heartbeat));
        }
        self.report_lost_replicas(env);
    }

    /// Reports missing replicas of deleted topics. A failed report is repeated with the next heartbeat.
    fn report_lost_replicas(&mut self, env: &mut Environment) {
        let lost = self.replicas.manager().lost_replicas();
        if !lost.is_empty() {
            let report = ReportRemovals { sender: self.sender(), lost, emptied: Vec::new() };
            self.ask(Request::ReportRemovals(report), AskPurpose::Ignored, (ISR_TIMEOUT, false), env);
        }
    }

    fn delays(&mut self) -> Delays {
        let manager = self.replicas.manager();
        let flush_ms = manager.take_longest_flush().map(|took| took.as_millis() as u32);
        let scheduling_ms = self.lifecycle.scheduling_delay.take().map(|delay| delay.as_millis() as u32);
        Delays { flush_ms, scheduling_ms }
    }

    pub(super) fn ask_for_isr(&mut self, env: &mut Environment) {
        if self.isr.is_some() {
            return;
        }
        let Some(request) = self.replicas.isr_request() else { return };
        self.alter_partition(request.changes(), AskPurpose::AlterPartition, env);
        self.isr = Some(request);
    }

    pub(super) fn alter_partition(&mut self, changes: Vec<IsrChange>, purpose: AskPurpose, env: &mut Environment) {
        let partitions = changes.into_iter().map(partition_isr).collect();
        let request = Request::AlterPartition(AlterPartition { sender: self.sender(), partitions });
        self.ask(request, purpose, (ISR_TIMEOUT, false), env);
    }

    /// Reports to the controller the log directories of replicas that it does not know yet.
    pub(super) fn report_directories(&mut self, env: &mut Environment) {
        let places = self.link.places();
        if self.places.is_some() || places.is_empty() {
            return;
        }
        let failed = self.link.offline();
        let assignment = |(at, directory): (&TopicIdPartition, &DirectoryId)| DirectoryAssignment {
            directory: *directory,
            partitions: vec![*at],
            failed: failed.contains(directory),
        };
        let request = AssignDirectories { sender: self.sender(), assignments: places.iter().map(assignment).collect() };
        self.places = Some(places);
        self.ask(Request::AssignDirectories(request), AskPurpose::Places, (ISR_TIMEOUT, false), env);
    }

    /// Handles the controller's reply. Without one, the directories are reported again.
    pub(super) fn directories_reported(&mut self, response: Result<Reply, AskFailure>) {
        let said = self.places.take().unwrap_or_default();
        if let Ok(Reply::Done(Ok(()))) = response {
            self.link.placed(&said);
        }
    }

    pub(super) fn on_isr_response(&mut self, response: Result<Reply, AskFailure>) {
        let Some(request) = self.isr.take() else { return };
        request.on_response(isr_response(response));
    }
}

fn partition_isr(change: IsrChange) -> PartitionIsr {
    let member = |(broker, broker_epoch)| BrokerReference { broker, broker_epoch };
    PartitionIsr {
        at: change.at,
        leader_epoch: change.leader_epoch,
        partition_epoch: change.partition_epoch,
        new_isr: change.new_isr.into_iter().map(member).collect(),
        recovered: change.recovered,
        log_epoch: change.log_epoch,
        intact_replica: change.intact_replica,
        is_flush_report: change.is_flush_report,
    }
}
