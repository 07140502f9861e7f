use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::coordinator::{RequestContext, Verification};
use raftsman_broker::sim::{PendingRequest, SteppedGroups};
use raftsman_coordinator::groups::{
    Bounded, ConsumerGroupConfig, CoordinatorConfig, Groups as GroupMachine, Reply, Request,
};
use raftsman_coordinator::runtime::partition_for;
use raftsman_metadata::{MetadataDelta, MetadataImage};
use raftsman_protocol::Str;
use raftsman_types::BrokerId;

use super::timers::CoordinatorTimers;
use super::{BrokerProcess, BrokerSetup};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ClientResponse, ConnectionId, Endpoint, Frame, NodeTimer};
use crate::simulation::invariants::{OFFSETS_TOPIC, SHARE_STATE_TOPIC};
use raftsman_replica::sim::SteppedReplicas;
use raftsman_replica::{Clock, ProofOfLeadership};

/// `offsets.commit.timeout.ms`.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);
/// The version of every request. In it members get their ids before they join (KIP-394), and topics
/// have names, not ids.
pub(super) const VERSION: i16 = 5;
/// The first version in which members of the new protocol may commit.
const COMMIT_VERSION: i16 = 9;

/// A broker's group coordinator, with the work that the product does in tasks.
pub(super) struct GroupCoordinator {
    pub coordinator: SteppedGroups,
    questions: Vec<(ConnectionId, u64, PendingRequest<GroupMachine>)>,
    /// Requests that wait for proof that this broker still leads.
    unproven: Vec<HeldRequest>,
    /// The coordinator's metadata. It gets each image after the replicas do.
    pub told: Arc<MetadataImage>,
    telling_is_due: bool,
    timers: CoordinatorTimers,
}

struct HeldRequest {
    connection: ConnectionId,
    correlation: u64,
    request_context: RequestContext,
    request: Request,
    verification: Option<Verification>,
    proof: ProofOfLeadership,
}

impl GroupCoordinator {
    pub fn new(setup: &BrokerSetup, replicas: &SteppedReplicas) -> GroupCoordinator {
        let config = CoordinatorConfig {
            initial_rebalance_delay: Duration::from_millis(200),
            min_session_timeout_ms: 100,
            consumer: ConsumerGroupConfig {
                session_timeout: Bounded { default_ms: 1_200, min_ms: 1, max_ms: 10_000 },
                assignment_interval: Bounded { default_ms: 200, min_ms: 0, max_ms: 10_000 },
                heartbeat_interval: Bounded { default_ms: 300, min_ms: 1, max_ms: 10_000 },
                ..ConsumerGroupConfig::default()
            },
            ..CoordinatorConfig::default()
        };
        let clock = Arc::clone(&setup.clock) as Arc<dyn Clock>;
        let me = BrokerId(setup.node);
        let max_batch = 1 << 20;
        GroupCoordinator {
            coordinator: SteppedGroups::new(config, RESPONSE_TIMEOUT, max_batch, me, replicas, clock, setup.rng(0)),
            questions: Vec::new(),
            unproven: Vec::new(),
            told: Arc::default(),
            telling_is_due: false,
            timers: CoordinatorTimers::default(),
        }
    }

    /// Drops the requests of a closed connection.
    pub fn closed(&mut self, connection: ConnectionId) {
        self.questions.retain(|(of, _, _)| *of != connection);
        self.unproven.retain(|unproven| unproven.connection != connection);
    }
}

impl BrokerProcess {
    pub fn coordinator(&self) -> &SteppedGroups {
        &self.groups.coordinator
    }

    /// Schedules passing new metadata to the coordinators. The delay lets other steps run after the
    /// replicas have it and before the coordinators do.
    pub(super) fn tell_coordinators_soon(&mut self, env: &mut Environment) {
        if [OFFSETS_TOPIC, SHARE_STATE_TOPIC].iter().all(|topic| self.published.topic_by_name(topic).is_none()) {
            return self.tell_coordinators();
        }
        if !std::mem::replace(&mut self.groups.telling_is_due, true) {
            let us = if env.one_in(10) { env.between(500, 30_000) } else { env.between(5, 300) };
            self.set_timer(env, Duration::from_micros(us), NodeTimer::TellCoordinators);
        }
    }

    pub(super) fn tell_coordinators(&mut self) {
        self.groups.telling_is_due = false;
        if self.groups.told.version != self.published.version {
            let delta = MetadataDelta::between(&self.groups.told, &self.published);
            self.groups.coordinator.publish(&delta, &self.published);
            self.transactions.coordinator.publish(&delta, &self.published);
            self.share_states.coordinator.publish(&delta, &self.published);
            self.groups.told = Arc::clone(&self.published);
        }
    }

    /// The group's coordinator, according to this broker's metadata.
    pub(super) fn coordinator_of(&self, group: &str) -> Option<i32> {
        let topic = self.published.topic_by_name(OFFSETS_TOPIC)?;
        let index = partition_for(group, topic.partitions.len() as i32);
        topic.partition(index)?.leader.map(|leader| leader.0)
    }

    pub(super) fn group_asks(
        &mut self,
        connection: ConnectionId,
        correlation: u64,
        request: Request,
        verification: Option<Verification>,
        env: &mut Environment,
    ) {
        let host = match env.peer(connection, self.me()) {
            Some(Endpoint::Client(client)) => format!("c{client}"),
            _ => return,
        };
        let client_host = Str::from(format!("/{host}"));
        let version = if matches!(request, Request::OffsetCommit(_)) { COMMIT_VERSION } else { VERSION };
        let (client_id, connected_at) = (Str::from(host), self.connected_at.get(&connection).copied());
        let request_context =
            RequestContext { version, client_id, client_host, connected_at, ..RequestContext::this_broker() };
        if let Some(proof) = self.groups.coordinator.proof_of_leadership(&request, &self.replicas) {
            return self.groups.unproven.push(HeldRequest {
                connection,
                correlation,
                request_context,
                request,
                verification,
                proof,
            });
        }
        let question = self.groups.coordinator.ask(&request_context, request, verification.as_ref());
        self.groups.questions.push((connection, correlation, question));
    }

    /// Processes the coordinator's queued work.
    pub(super) fn tend_groups(&mut self, env: &mut Environment) {
        for HeldRequest { connection, correlation, request_context, request, verification, .. } in
            self.groups.unproven.extract_if(.., |unproven| unproven.proof.is_over())
        {
            let question = self.groups.coordinator.ask(&request_context, request, verification.as_ref());
            self.groups.questions.push((connection, correlation, question));
        }
        self.groups.coordinator.take_up_commits(&self.replicas);
        let now = self.now();
        let mut responded = Vec::new();
        self.groups.questions.retain_mut(|(connection, correlation, question)| {
            let Some(reply) = question.poll(now) else { return true };
            responded.push((*connection, *correlation, reply));
            false
        });
        for (connection, correlation, reply) in responded {
            if matches!(reply, Reply::Late(_)) {
                self.disconnect(connection, "a late request of a group", env);
            } else {
                let response = ClientResponse::Group(Box::new(reply));
                env.send(connection, self.me(), Frame::Response { correlation, response });
            }
        }
        let GroupCoordinator { coordinator, timers, .. } = &mut self.groups;
        for (wait, timer) in timers.missing(coordinator, now, (NodeTimer::LoadGroups, NodeTimer::Groups), env) {
            self.set_timer(env, wait, timer);
        }
    }

    pub(super) fn load_groups(&mut self) {
        self.groups.timers.load_is_due = false;
        self.groups.coordinator.load(&self.replicas);
    }

    pub(super) fn groups_are_due(&mut self) {
        self.groups.timers.wakes_at = None;
        self.groups.coordinator.tick();
    }
}
