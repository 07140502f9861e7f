use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::coordinator::RequestContext;
use raftsman_broker::sim::{PendingRequest, SteppedShareStates, is_temporary};
use raftsman_coordinator::runtime::{Machine, partition_for};
use raftsman_coordinator::share_state::{Reply, Request, ShareState};
use raftsman_replica::sim::SteppedReplicas;
use raftsman_replica::{Clock, ProofOfLeadership};
use raftsman_types::{BrokerId, ErrorCode, MonotonicTime};

use super::peers::PeerPurpose;
use super::timers::CoordinatorTimers;
use super::{BrokerProcess, BrokerSetup};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ClientRequest, ClientResponse, ConnectionId, Frame, NodeTimer};

/// How long a leader retries one request to the share coordinator.
const WAIT_TIMEOUT: Duration = Duration::from_millis(2000);
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);
/// The pause before a retry.
const PAUSE: Duration = Duration::from_millis(20);
const MAX_BATCH_BYTES: usize = 1_000_000;

/// A broker's share coordinator, and the requests of this broker's leaders to all share
/// coordinators.
pub(super) struct ShareStates {
    pub coordinator: SteppedShareStates,
    questions: Vec<(ShareStateCaller, PendingRequest<ShareState>)>,
    /// Requests that wait for proof that this broker still leads.
    unproven: Vec<(ShareStateCaller, Request, ProofOfLeadership)>,
    asks: BTreeMap<u64, ShareStateAsk>,
    timers: CoordinatorTimers,
}

/// Where the response goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShareStateCaller {
    /// A leader on another broker.
    Peer(ConnectionId, u64),
    /// A leader on this broker.
    Here(u64),
}

/// An open request of a leader on this broker.
struct ShareStateAsk {
    request: Request,
    gives_up_at: MonotonicTime,
}

impl ShareStates {
    pub fn new(setup: &BrokerSetup, replicas: &SteppedReplicas) -> ShareStates {
        let coordinator = SteppedShareStates::new(
            (),
            RESPONSE_TIMEOUT,
            MAX_BATCH_BYTES,
            BrokerId(setup.node),
            replicas,
            Arc::clone(&setup.clock) as Arc<dyn Clock>,
            setup.rng(2),
        );
        ShareStates {
            coordinator,
            questions: Vec::new(),
            unproven: Vec::new(),
            asks: BTreeMap::new(),
            timers: CoordinatorTimers::default(),
        }
    }

    /// Drops the requests of a closed connection.
    pub fn closed(&mut self, connection: ConnectionId) {
        let is_of =
            |asked_by: &ShareStateCaller| matches!(asked_by, ShareStateCaller::Peer(of, _) if *of == connection);
        self.questions.retain(|(asked_by, _)| !is_of(asked_by));
        self.unproven.retain(|(asked_by, ..)| !is_of(asked_by));
    }
}

impl BrokerProcess {
    pub fn share_coordinator(&self) -> &SteppedShareStates {
        &self.share_states.coordinator
    }

    /// Sends a request to its share coordinator, on this broker or another. Returns the id with
    /// which the response reaches `share_state_told`.
    pub(super) fn ask_share_state(&mut self, request: Request, env: &mut Environment) -> u64 {
        let id = env.next_number();
        self.share_states.asks.insert(id, ShareStateAsk { request, gives_up_at: self.now() + WAIT_TIMEOUT });
        self.set_timer(env, Duration::ZERO, NodeTimer::AskShareState(id));
        id
    }

    pub(super) fn share_state_ask_is_due(&mut self, id: u64, env: &mut Environment) {
        let Some(ShareStateAsk { request, .. }) = self.share_states.asks.get(&id) else { return };
        let request = request.clone();
        let topic = self.published.topic_by_name(ShareState::TOPIC);
        let leader = topic.and_then(|topic| {
            topic.partition(partition_for(&request.key.name(), topic.partitions.len() as i32))?.leader
        });
        match leader {
            Some(leader) if leader.0 == self.setup.node => {
                self.put_to_share_coordinator(ShareStateCaller::Here(id), request)
            }
            Some(leader) => {
                let request = ClientRequest::ShareState(Box::new(request));
                self.ask_peer(leader, request, PeerPurpose::ShareState(id), env);
            }
            None => self.on_share_state_response(id, Err(ErrorCode::CoordinatorNotAvailable), env),
        }
    }

    /// Handles a share coordinator's reply, or the error that stands for a missing one.
    pub(super) fn on_share_state_response(&mut self, id: u64, reply: Reply, env: &mut Environment) {
        let Some(ask) = self.share_states.asks.get(&id) else { return };
        if matches!(&reply, Err(error) if is_temporary(*error)) && self.now() < ask.gives_up_at {
            return self.set_timer(env, PAUSE, NodeTimer::AskShareState(id));
        }
        self.share_states.asks.remove(&id);
        self.share_state_told(id, reply, env);
    }

    pub(super) fn put_to_share_coordinator(&mut self, asked_by: ShareStateCaller, request: Request) {
        let states = &mut self.share_states;
        match states.coordinator.proof_of_leadership(&request, &self.replicas) {
            Some(proof) => states.unproven.push((asked_by, request, proof)),
            None => states.put(asked_by, request),
        }
    }

    /// Processes the coordinator's queued work.
    pub(super) fn tend_share_states(&mut self, env: &mut Environment) {
        let now = self.now();
        let states = &mut self.share_states;
        let proven: Vec<_> = states.unproven.extract_if(.., |(.., proof)| proof.is_over()).collect();
        for (asked_by, request, _) in proven {
            states.put(asked_by, request);
        }
        states.coordinator.take_up_commits(&self.replicas);
        let mut responded = Vec::new();
        states.questions.retain_mut(|(asked_by, question)| {
            let Some(reply) = question.poll(now) else { return true };
            responded.push((*asked_by, reply));
            false
        });
        for (asked_by, reply) in responded {
            match asked_by {
                ShareStateCaller::Here(id) => self.on_share_state_response(id, reply, env),
                ShareStateCaller::Peer(connection, correlation) => {
                    let response = ClientResponse::ShareState(reply);
                    env.send(connection, self.me(), Frame::Response { correlation, response });
                }
            }
        }
        let ShareStates { coordinator, timers, .. } = &mut self.share_states;
        for (wait, timer) in timers.missing(coordinator, now, (NodeTimer::LoadShareStates, NodeTimer::ShareStates), env)
        {
            self.set_timer(env, wait, timer);
        }
    }

    pub(super) fn load_share_states(&mut self) {
        self.share_states.timers.load_is_due = false;
        self.share_states.coordinator.load(&self.replicas);
    }

    pub(super) fn share_states_are_due(&mut self) {
        self.share_states.timers.wakes_at = None;
        self.share_states.coordinator.tick();
    }
}

impl ShareStates {
    fn put(&mut self, asked_by: ShareStateCaller, request: Request) {
        let request_context = RequestContext { version: 0, ..RequestContext::this_broker() };
        let question = self.coordinator.ask(&request_context, request);
        self.questions.push((asked_by, question));
    }
}
