use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::coordinator::RequestContext;
use raftsman_broker::sim::{PendingCall, PendingRequest, SteppedTransactions};
use raftsman_controller::decide::{Reply as ControllerReply, Request as ControllerRequest};
use raftsman_coordinator::runtime::{Machine, partition_for};
use raftsman_coordinator::transactions::{
    Call, CallResult, Partition, Reply, Request, Transactions, TransactionsConfig,
};
use raftsman_metadata::MetadataImage;
use raftsman_replica::sim::SteppedReplicas;
use raftsman_replica::{Clock, ProofOfLeadership};
use raftsman_types::{BrokerId, ErrorCode, ProducerId};

use super::asks::{AskFailure, AskPurpose};
use super::timers::CoordinatorTimers;
use super::{BrokerProcess, BrokerSetup};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ClientResponse, ConnectionId, Frame, NodeTimer};

const RESPONSE_TIMEOUT: Duration = Duration::from_millis(3000);
const PRODUCER_ID_TIMEOUT: Duration = Duration::from_millis(3000);
const MAX_BATCH_BYTES: usize = 1_000_000;

/// A broker's transaction coordinator, with the work that the product does in tasks.
pub(super) struct TransactionCoordinator {
    pub coordinator: SteppedTransactions,
    questions: Vec<(TransactionCaller, PendingRequest<Transactions>)>,
    /// Requests that wait for proof that this broker still leads.
    unproven: Vec<(TransactionCaller, RequestContext, Request, ProofOfLeadership)>,
    /// Responses that are sent next.
    responded: Vec<(TransactionCaller, Reply)>,
    /// Calls that wait for an unused producer id.
    producer_ids: BTreeMap<u64, PendingCall<Transactions>>,
    timers: CoordinatorTimers,
}

/// Where the response goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TransactionCaller {
    /// A client or another broker.
    Connection(ConnectionId, u64),
    /// This broker, for a batch or offsets that may belong to a transaction.
    Join(u64),
}

impl TransactionCoordinator {
    pub fn new(setup: &BrokerSetup, replicas: &SteppedReplicas) -> TransactionCoordinator {
        let coordinator = SteppedTransactions::new(
            TransactionsConfig::default(),
            RESPONSE_TIMEOUT,
            MAX_BATCH_BYTES,
            BrokerId(setup.node),
            replicas,
            Arc::clone(&setup.clock) as Arc<dyn Clock>,
            setup.rng(1),
        );
        TransactionCoordinator {
            coordinator,
            questions: Vec::new(),
            unproven: Vec::new(),
            responded: Vec::new(),
            producer_ids: BTreeMap::new(),
            timers: CoordinatorTimers::default(),
        }
    }

    /// Drops the requests of a closed connection.
    pub fn closed(&mut self, connection: ConnectionId) {
        let is_of = |asked_by: &TransactionCaller| matches!(asked_by, TransactionCaller::Connection(of, _) if *of == connection);
        self.questions.retain(|(asked_by, _)| !is_of(asked_by));
        self.unproven.retain(|(asked_by, ..)| !is_of(asked_by));
    }
}

/// The broker that coordinates a transactional id.
pub(super) fn coordinator_of(image: &MetadataImage, transactional_id: &str) -> Option<BrokerId> {
    let topic = image.topic_by_name(Transactions::TOPIC)?;
    topic.partition(partition_for(transactional_id, topic.partitions.len() as i32))?.leader
}

pub(super) fn has_partition(image: &MetadataImage, (topic, index): &Partition) -> bool {
    image.topic_by_name(topic).is_some_and(|topic| topic.partition(*index).is_some())
}

impl BrokerProcess {
    pub fn transaction_coordinator(&self) -> &SteppedTransactions {
        &self.transactions.coordinator
    }

    /// Passes a request to this broker's coordinator.
    pub(super) fn transaction_asks(&mut self, asked_by: TransactionCaller, version: i16, request: Request) {
        if let Request::AddPartitions(asked) = &request
            && !asked.partitions.iter().all(|partition| has_partition(&self.published, partition))
        {
            let rejection = request.rejection(ErrorCode::UnknownTopicOrPartition);
            self.transactions.responded.push((asked_by, rejection));
            return;
        }
        let connected_at = match asked_by {
            TransactionCaller::Connection(connection, _) => self.connected_at.get(&connection).copied(),
            TransactionCaller::Join(_) => None,
        };
        let request_context = RequestContext { version, connected_at, ..RequestContext::this_broker() };
        match self.transactions.coordinator.proof_of_leadership(&request, &self.replicas) {
            Some(proof) => self.transactions.unproven.push((asked_by, request_context, request, proof)),
            None => {
                let question = self.transactions.coordinator.ask(&request_context, request);
                self.transactions.questions.push((asked_by, question));
            }
        }
    }

    /// Processes the coordinator's queued work.
    pub(super) fn tend_transactions(&mut self, env: &mut Environment) {
        let now = self.now();
        let transactions = &mut self.transactions;
        for (asked_by, request_context, request, _) in
            transactions.unproven.extract_if(.., |(.., proof)| proof.is_over())
        {
            transactions.questions.push((asked_by, transactions.coordinator.ask(&request_context, request)));
        }
        transactions.coordinator.take_up_commits(&self.replicas);
        for call in transactions.coordinator.take_calls() {
            self.call_others(call, env);
        }
        let mut responded = std::mem::take(&mut self.transactions.responded);
        self.transactions.questions.retain_mut(|(asked_by, question)| {
            let Some(reply) = question.poll(now) else { return true };
            responded.push((*asked_by, reply));
            false
        });
        for (asked_by, reply) in responded {
            match asked_by {
                TransactionCaller::Join(join) => self.joined(join, Some(reply), env),
                TransactionCaller::Connection(connection, _) if matches!(reply, Reply::Late(_)) => {
                    self.disconnect(connection, "a late request of a transaction", env);
                }
                TransactionCaller::Connection(connection, correlation) => {
                    let response = ClientResponse::Transaction(Box::new(reply));
                    env.send(connection, self.me(), Frame::Response { correlation, response });
                }
            }
        }
        let TransactionCoordinator { coordinator, timers, .. } = &mut self.transactions;
        for (wait, timer) in
            timers.missing(coordinator, now, (NodeTimer::LoadTransactions, NodeTimer::Transactions), env)
        {
            self.set_timer(env, wait, timer);
        }
    }

    fn call_others(&mut self, call: PendingCall<Transactions>, env: &mut Environment) {
        match call.call().clone() {
            Call::Markers(markers) => self.write_markers(call, markers, env),
            Call::ProducerId(_) => {
                let id = env.next_number();
                self.transactions.producer_ids.insert(id, call);
                let request = ControllerRequest::AllocateProducerIds(self.sender());
                self.ask(request, AskPurpose::ProducerId(id), (PRODUCER_ID_TIMEOUT, true), env);
            }
        }
    }

    /// Handles the outcome of a request to the controller for a producer id.
    pub(super) fn producer_id_given(&mut self, id: u64, response: Result<ControllerReply, AskFailure>) {
        let Some(call) = self.transactions.producer_ids.remove(&id) else { return };
        let Call::ProducerId(transactional_id) = call.call().clone() else { return };
        let given = match response {
            Ok(ControllerReply::AllocateProducerIds(Ok(block))) => Ok(ProducerId(block.first_producer_id)),
            Ok(_) | Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        };
        self.transactions.coordinator.on_call_result(call, CallResult::ProducerId(transactional_id, given));
    }

    pub(super) fn load_transactions(&mut self) {
        self.transactions.timers.load_is_due = false;
        self.transactions.coordinator.load(&self.replicas);
    }

    pub(super) fn transactions_are_due(&mut self) {
        self.transactions.timers.wakes_at = None;
        self.transactions.coordinator.tick();
    }
}
