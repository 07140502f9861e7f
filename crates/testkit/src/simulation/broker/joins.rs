//! Transactional batches and offsets. Before a log takes the first of a transaction, the broker
//! asks the transaction's coordinator to verify or add the partition (KIP-890).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raftsman_broker::coordinator::Verification;
use raftsman_coordinator::groups;
use raftsman_coordinator::runtime::{TransactionalProducer, partition_for};
use raftsman_coordinator::transactions::{AddPartitions, Partition, Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::OffsetCommitRequest;
use raftsman_records::BatchHeader;
use raftsman_replica::TransactionStatus;
use raftsman_types::{BrokerId, ErrorCode, MonotonicTime};

use super::BrokerProcess;
use super::groups::VERSION;
use super::peers::PeerPurpose;
use super::requests::ProduceRequest;
use super::transactions::{TransactionCaller, coordinator_of};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ConnectionId, Frame, NodeTimer, TransactionalClient,
};
use crate::simulation::invariants::OFFSETS_TOPIC;

/// How long to retry while the coordinator is moving.
const MOVING: Duration = Duration::from_millis(3000);
/// The version of AddPartitionsToTxn that brokers send.
const JOIN_VERSION: i16 = 5;

#[derive(Default)]
pub(super) struct Joins {
    open: BTreeMap<u64, Join>,
    /// Produce requests that wait for a coordinator, or for an earlier one on their connection.
    produces: VecDeque<QueuedProduce>,
}

/// A request to a transaction's coordinator to verify or add a partition.
struct Join {
    asked: AddPartitions,
    then: AfterJoin,
    gives_up_at: MonotonicTime,
}

/// What to do once the coordinator has responded.
enum AfterJoin {
    /// Append the batch of this produce request.
    Produce(ConnectionId, u64),
    /// Store the offsets.
    Offsets {
        connection: ConnectionId,
        correlation: u64,
        request: Box<groups::Request>,
        verification: Option<Verification>,
    },
}

struct QueuedProduce {
    request: ProduceRequest,
    /// The transaction's status in the log when the coordinator was asked.
    asked: Option<TransactionStatus>,
}

impl Joins {
    /// Drops the produce requests of a closed connection. Requests to coordinators go on.
    pub fn closed(&mut self, connection: ConnectionId) {
        self.produces.retain(|queued| queued.request.connection != connection);
    }

    /// Whether a produce request on this connection has to wait for earlier ones.
    pub fn has_produce_of(&self, connection: ConnectionId) -> bool {
        self.produces.iter().any(|queued| queued.request.connection == connection)
    }
}

impl BrokerProcess {
    /// Queues a produce request that has to wait for an earlier one, or for a coordinator.
    pub(super) fn queue_produce(&mut self, request: ProduceRequest, env: &mut Environment) {
        self.joins.produces.push_back(QueuedProduce { request, asked: None });
        self.take_turns(env);
    }

    /// The status of the batch's transaction in the partition's log.
    pub(super) fn transaction_status(&self, request: &ProduceRequest) -> Result<TransactionStatus, ErrorCode> {
        let header = BatchHeader::parse(&request.batch).map_err(|_| ErrorCode::CorruptMessage)?;
        let status = self.replicas.manager().transaction_status(request.at, header.producer_id, header.producer_epoch);
        status.map_err(|error| error.error_code())
    }

    /// Appends the queued batches that no longer have to wait, and asks coordinators about the
    /// others.
    fn take_turns(&mut self, env: &mut Environment) {
        let is_first = |queue: &VecDeque<QueuedProduce>, index: usize| {
            let connection = queue[index].request.connection;
            !queue.iter().take(index).any(|earlier| earlier.request.connection == connection)
        };
        let mut index = 0;
        while index < self.joins.produces.len() {
            if self.joins.produces[index].asked.is_some() || !is_first(&self.joins.produces, index) {
                index += 1;
                continue;
            }
            let request = self.joins.produces[index].request.clone();
            let status = request.transaction.as_ref().map(|_| self.transaction_status(&request));
            match (status, &request.transaction) {
                (Some(Ok(status @ TransactionStatus::Unknown(_))), Some(client)) => {
                    self.joins.produces[index].asked = Some(status);
                    self.join_for_produce(&request, client, env);
                    index += 1;
                }
                (status, _) => {
                    self.joins.produces.remove(index);
                    self.produce_now(request, status, env);
                }
            }
        }
    }

    fn join_for_produce(&mut self, request: &ProduceRequest, client: &TransactionalClient, env: &mut Environment) {
        let Ok(header) = BatchHeader::parse(&request.batch) else { return };
        let producer = TransactionalProducer { id: header.producer_id, epoch: header.producer_epoch };
        let topic = self.published.topic(request.at.topic_id).map(|topic| Str::copy_from(&topic.name));
        let partition = (topic.unwrap_or_default(), request.at.partition);
        self.join(client, producer, partition, AfterJoin::Produce(request.connection, request.correlation), env);
    }

    /// Stores offsets in a transaction, once its coordinator has confirmed the group's partition.
    pub(super) fn commit_in_transaction(
        &mut self,
        (connection, correlation): (ConnectionId, u64),
        client: &TransactionalClient,
        producer: TransactionalProducer,
        offsets: OffsetCommitRequest,
        env: &mut Environment,
    ) {
        let group = offsets.group_id.clone();
        let request = groups::Request::TxnOffsetCommit(producer, offsets);
        let verification = match self.groups.coordinator.begin_verification(&request, producer.id) {
            // With an epoch for each transaction, a marker that arrives meanwhile may belong to the
            // previous one, so it must not fail the verification.
            Ok(verification) => Some(verification).filter(|_| !client.bumps_epoch),
            Err(error) => {
                let response = ClientResponse::Group(Box::new(request.rejection(VERSION, error)));
                return env.send(connection, self.me(), Frame::Response { correlation, response });
            }
        };
        let count = self.published.topic_by_name(OFFSETS_TOPIC).map_or(1, |topic| topic.partitions.len() as i32);
        let partition = (OFFSETS_TOPIC.into(), partition_for(&group, count));
        let then = AfterJoin::Offsets { connection, correlation, request: Box::new(request), verification };
        self.join(client, producer, partition, then, env);
    }

    fn join(
        &mut self,
        client: &TransactionalClient,
        producer: TransactionalProducer,
        partition: Partition,
        then: AfterJoin,
        env: &mut Environment,
    ) {
        let asked = AddPartitions {
            transactional_id: client.id.clone(),
            producer,
            partitions: [partition].into_iter().collect(),
            topic_ids: Default::default(),
            verify_only: !client.bumps_epoch,
            bumps_epoch: client.bumps_epoch,
        };
        let id = env.next_number();
        self.joins.open.insert(id, Join { asked, then, gives_up_at: self.now() + MOVING });
        self.ask_to_join(id, env);
    }

    /// Sends the request to the transaction's coordinator, on this broker or another.
    pub(super) fn ask_to_join(&mut self, id: u64, env: &mut Environment) {
        let Some(Join { asked, .. }) = self.joins.open.get(&id) else { return };
        let request = Request::AddPartitions(asked.clone());
        match coordinator_of(&self.groups.told, &asked.transactional_id) {
            Some(leader) if leader == BrokerId(self.setup.node) => {
                self.transaction_asks(TransactionCaller::Join(id), JOIN_VERSION, request);
            }
            Some(leader) => {
                let request = ClientRequest::Transaction(JOIN_VERSION, Box::new(request));
                self.ask_peer(leader, request, PeerPurpose::Join(id), env);
            }
            None => self.joined(id, None, env),
        }
    }

    /// Handles the coordinator's reply; `None` if there was none. Retries for a while if the
    /// coordinator is moving.
    pub(super) fn joined(&mut self, id: u64, reply: Option<Reply>, env: &mut Environment) {
        let error = match reply {
            Some(Reply::AddPartitions(outcomes)) => outcomes.first().map_or(ErrorCode::None, |(_, error)| *error),
            _ => ErrorCode::NetworkException,
        };
        let Some(join) = self.joins.open.get(&id) else { return };
        let is_moving = matches!(
            error,
            ErrorCode::NotCoordinator
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::CoordinatorLoadInProgress
                | ErrorCode::NetworkException
        );
        if is_moving && self.now() < join.gives_up_at {
            let pause = env.millis(5, 20);
            return self.set_timer(env, pause, NodeTimer::JoinAgain(id));
        }
        let Some(Join { then, .. }) = self.joins.open.remove(&id) else { return };
        match then {
            AfterJoin::Produce(connection, correlation) => {
                let is_it = |queued: &QueuedProduce| {
                    (queued.request.connection, queued.request.correlation) == (connection, correlation)
                };
                let Some(index) = self.joins.produces.iter().position(is_it) else { return };
                if let Some(QueuedProduce { request, asked: Some(status) }) = self.joins.produces.remove(index) {
                    let status = if error == ErrorCode::None { Ok(status) } else { Err(known_to_producers(error)) };
                    self.produce_now(request, Some(status), env);
                }
                self.take_turns(env);
            }
            AfterJoin::Offsets { connection, correlation, request, verification } => {
                if error == ErrorCode::None {
                    return self.group_asks(connection, correlation, *request, verification, env);
                }
                let response = ClientResponse::Group(Box::new(request.rejection(VERSION, error)));
                env.send(connection, self.me(), Frame::Response { correlation, response });
            }
        }
    }
}

/// Maps a coordinator's error to the one that producers get.
fn known_to_producers(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::ConcurrentTransactions
        | ErrorCode::NetworkException
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator
        | ErrorCode::RequestTimedOut => ErrorCode::NotEnoughReplicas,
        other => other,
    }
}
