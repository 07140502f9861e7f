use std::sync::Arc;

use raftsman_controller::decide::{Reply, Request};
use raftsman_records::BatchHeader;
use raftsman_replica::sim::{CommitState, CommitWait};
use raftsman_replica::{
    Acks, AppendOrigin, Appended, Certainty, FetchRead, Isolation, TransactionStatus, TransactionalBatch,
};
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::asks::{AskFailure, AskPurpose};
use super::transactions::{TransactionCaller, coordinator_of};
use super::{BrokerProcess, share_states};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClusterView, ConnectionId, FetchedData, Frame, TransactionalClient,
};

const FETCH_BYTES: usize = 4000;
/// The timestamp that asks ListOffsets for the log start.
const EARLIEST: i64 = -2;
const ADMINISTER_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

/// A produce request that waits for its commit.
pub(super) struct PendingProduce {
    pub connection: ConnectionId,
    correlation: u64,
    at: TopicIdPartition,
    batch: BatchHeader,
    appended: Appended,
    wait: CommitWait,
}

/// A client's batch for one partition.
#[derive(Debug, Clone)]
pub(super) struct ProduceRequest {
    pub connection: ConnectionId,
    pub correlation: u64,
    pub at: TopicIdPartition,
    pub acks: Acks,
    pub batch: bytes::Bytes,
    /// Set for a transactional batch.
    pub transaction: Option<TransactionalClient>,
}

impl BrokerProcess {
    /// Handles the requests that were held after a pause, once the broker knows whether it still
    /// leads.
    pub(super) fn take_up_requests(&mut self, env: &mut Environment) {
        if self.held.is_empty() || self.replicas.is_listening() {
            return;
        }
        // A redirect drops the later requests of its connection.
        while !self.held.is_empty() {
            let (connection, correlation, request) = self.held.remove(0);
            let is_lookup = matches!(
                request,
                ClientRequest::Metadata
                    | ClientRequest::FindCoordinator(_)
                    | ClientRequest::FindTransactionCoordinator(_)
            );
            self.client_asks(connection, correlation, request, env);
            if is_lookup {
                self.redirect_after_lookup(connection, env);
            }
        }
    }

    /// Handles a client's request as the product's handlers do, on the same replicas.
    fn client_asks(
        &mut self,
        connection: ConnectionId,
        correlation: u64,
        request: ClientRequest,
        env: &mut Environment,
    ) {
        let response = match request {
            ClientRequest::Metadata => ClientResponse::Metadata(Box::new(self.cluster_view())),
            ClientRequest::Fetch { at, offset, leader_epoch, committed_only } => {
                ClientResponse::Fetched(self.fetch(at, offset, leader_epoch, committed_only))
            }
            ClientRequest::Produce { at, acks, batch, transaction } => {
                let request = ProduceRequest { connection, correlation, at, acks, batch, transaction };
                return match request.transaction.is_some() || self.joins.has_produce_of(connection) {
                    true => self.queue_produce(request, env),
                    false => self.produce_now(request, None, env),
                };
            }
            ClientRequest::DeleteRecords { at, offset } => {
                match self.delete_records(connection, correlation, at, offset) {
                    Some(response) => response,
                    None => return,
                }
            }
            ClientRequest::ReadRange(request) => ClientResponse::RangeRead(self.replicas.read_range(&request)),
            ClientRequest::LogStart { at } => {
                let listed = self.replicas.manager().list_offset(at, EARLIEST, Isolation::ReadUncommitted, None);
                ClientResponse::LogStart(listed.map(|listed| listed.offset).map_err(|error| error.error_code()))
            }
            ClientRequest::FindCoordinator(group) => ClientResponse::Coordinator(self.coordinator_of(&group)),
            ClientRequest::Group(request) => return self.group_asks(connection, correlation, *request, None, env),
            ClientRequest::TxnOffsetCommit { client, producer, offsets } => {
                return self.commit_in_transaction((connection, correlation), &client, producer, offsets, env);
            }
            ClientRequest::FindTransactionCoordinator(id) => {
                ClientResponse::Coordinator(coordinator_of(&self.published, &id).map(|leader| leader.0))
            }
            ClientRequest::Transaction(version, request) => {
                return self.transaction_asks(
                    TransactionCaller::Connection(connection, correlation),
                    version,
                    *request,
                );
            }
            ClientRequest::WriteTxnMarkers { markers, coordinator_epoch } => {
                let from = (connection, correlation);
                return self.write_markers_for_peer(from, &markers, coordinator_epoch, env);
            }
            ClientRequest::Share(request) => return self.share_asks(connection, correlation, *request, env),
            ClientRequest::ShareState(request) => {
                return self
                    .put_to_share_coordinator(share_states::ShareStateCaller::Peer(connection, correlation), *request);
            }
            ClientRequest::InitProducerId => {
                let request = Request::AllocateProducerIds(self.sender());
                let purpose = AskPurpose::Forwarded { connection, correlation };
                return self.ask(request, purpose, (ADMINISTER_TIMEOUT, true), env);
            }
            ClientRequest::Administer(request) => {
                let purpose = AskPurpose::Forwarded { connection, correlation };
                let request = self.in_own_name(*request);
                return self.ask(request, purpose, (ADMINISTER_TIMEOUT, false), env);
            }
        };
        env.send(connection, self.me(), Frame::Response { correlation, response });
    }

    /// Puts this broker's id and epoch into a request for the controller.
    fn in_own_name(&self, mut request: Request) -> Request {
        if let Request::Forwarded(forwarded) = &mut request {
            forwarded.sender = self.sender();
        }
        request
    }

    fn cluster_view(&self) -> ClusterView {
        let (image, replicas) = (&self.published, self.replicas.manager());
        let partitions = |topic: &raftsman_metadata::TopicImage| {
            let views = topic.partitions.iter().map(|(&partition, state)| {
                let at = TopicIdPartition { topic_id: topic.id, partition };
                let is_lost = replicas.certainty_without_controller(at) == Some(Certainty::Lost);
                (partition, state.leader.filter(|_| !is_lost), state.leader_epoch)
            });
            views.collect()
        };
        ClusterView {
            is_stale: !replicas.is_in_contact(),
            brokers: image.brokers.keys().map(|id| id.0).collect(),
            topics: image.topics.values().map(|t| (Arc::clone(&t.name), t.id, partitions(t))).collect(),
        }
    }

    fn fetch(
        &self,
        at: TopicIdPartition,
        offset: Offset,
        leader_epoch: Option<LeaderEpoch>,
        committed_only: bool,
    ) -> Result<FetchedData, ErrorCode> {
        let read = FetchRead {
            allows_follower: false,
            fetch_offset: offset,
            current_leader_epoch: leader_epoch,
            last_fetched_epoch: None,
            max_bytes: FETCH_BYTES,
            at_least_one: true,
            isolation: if committed_only { Isolation::ReadCommitted } else { Isolation::ReadUncommitted },
        };
        let fetched = self.replicas.manager().fetch(at, read).map_err(|error| error.error_code())?;
        Ok(FetchedData { chunks: fetched.chunks.into_vec(), aborted: fetched.aborted.unwrap_or_default() })
    }

    /// Appends a batch and responds, immediately or when it is committed. `status` is that of its
    /// transaction.
    pub(super) fn produce_now(
        &mut self,
        request: ProduceRequest,
        status: Option<Result<TransactionStatus, ErrorCode>>,
        env: &mut Environment,
    ) {
        let (node, at) = (self.setup.node, request.at);
        let (connection, correlation) = (request.connection, request.correlation);
        let sequence = BatchHeader::parse(&request.batch).map_or(-1, |header| header.base_sequence);
        let response = self.produce(request, status);
        let end = self.replicas.inspect(at).map(|r| (r.leader_epoch, r.high_watermark, r.log_end_offset));
        env.trace.say(env.now(), || {
            format!("broker {node} appends {correlation} (sequence {sequence}) to {at}: {response:?}, now {end:?}")
        });
        if let Some(response) = response {
            env.send(connection, self.me(), Frame::Response { correlation, response });
        }
    }

    fn produce(
        &mut self,
        request: ProduceRequest,
        status: Option<Result<TransactionStatus, ErrorCode>>,
    ) -> Option<ClientResponse> {
        let ProduceRequest { connection, correlation, at, acks, .. } = request;
        let header = BatchHeader::parse(&request.batch).expect("clients send whole batches");
        let appended = match self.append(request, &header, status) {
            Ok(appended) => appended,
            Err(_) if acks == Acks::None => return None,
            Err(error) => return Some(ClientResponse::Produced(Err(error))),
        };
        match acks {
            Acks::None => None,
            Acks::Leader => Some(produced(appended)),
            Acks::All => match self.replicas.wait_for_commit(at, appended.leader_epoch, appended.last_offset) {
                Ok(wait) => {
                    self.produces.push(PendingProduce { connection, correlation, at, batch: header, appended, wait });
                    None
                }
                Err(error) => {
                    let rejected = self.rejected.entry(connection).or_default();
                    rejected.record_result(&at, &header, Some(error.error_code()));
                    Some(ClientResponse::Produced(Err(error.error_code())))
                }
            },
        }
    }

    /// Appends a batch, unless an earlier one on this connection was rejected and has not been
    /// retried yet.
    fn append(
        &mut self,
        request: ProduceRequest,
        header: &BatchHeader,
        status: Option<Result<TransactionStatus, ErrorCode>>,
    ) -> Result<Appended, ErrorCode> {
        let ProduceRequest { connection, at, acks, batch, transaction, .. } = request;
        let rejected = self.rejected.entry(connection).or_default();
        let before = rejected.rejection_before(&at, header);
        let follows_rejection = before.is_some();
        let origin = match (status, transaction) {
            (Some(status), Some(client)) => status.map(|status| {
                let bumps_epoch = client.bumps_epoch;
                AppendOrigin::Transaction(TransactionalBatch { status, bumps_epoch, follows_rejection })
            }),
            _ if follows_rejection => Ok(AppendOrigin::ClientAfterRejection),
            _ => Ok(AppendOrigin::Client),
        };
        let appended = match (self.published.partition(at), origin) {
            (None, _) => Err(ErrorCode::UnknownTopicOrPartition),
            (_, Err(error)) => Err(error),
            (Some(_), Ok(origin)) => {
                self.replicas.manager().append(at, batch, acks, origin).map_err(|error| error.error_code())
            }
        };
        let appended = match (appended, before) {
            (Err(ErrorCode::OutOfOrderSequenceNumber), Some(error)) => Err(error),
            (appended, _) => appended,
        };
        rejected.record_result(&at, header, appended.err());
        appended
    }

    pub(super) fn complete_produces(&mut self, env: &mut Environment) {
        let me = self.me();
        self.produces.retain_mut(|produce| {
            let response = match produce.wait.state() {
                CommitState::Waiting => return true,
                CommitState::Committed => produced(produce.appended),
                CommitState::Failed(error) => {
                    let rejected = self.rejected.entry(produce.connection).or_default();
                    rejected.record_result(&produce.at, &produce.batch, Some(error.error_code()));
                    ClientResponse::Produced(Err(error.error_code()))
                }
            };
            let correlation = produce.correlation;
            env.send(produce.connection, me, Frame::Response { correlation, response });
            false
        });
    }

    /// Passes the controller's response to a forwarded request on to the client.
    pub(super) fn forwarded(
        &mut self,
        connection: ConnectionId,
        correlation: u64,
        response: Result<Reply, AskFailure>,
        env: &mut Environment,
    ) {
        let response = match response {
            Ok(Reply::AllocateProducerIds(block)) => {
                let id = block.map(|block| block.first_producer_id).map_err(|error| error.code);
                ClientResponse::ProducerId(id)
            }
            Ok(reply) => ClientResponse::Administered(Ok(reply)),
            Err(AskFailure::NotTaken) => ClientResponse::Administered(Err(ErrorCode::NotController)),
            Err(AskFailure::Unknown) => ClientResponse::Administered(Err(ErrorCode::RequestTimedOut)),
        };
        env.send(connection, self.me(), Frame::Response { correlation, response });
    }
}

fn produced(appended: Appended) -> ClientResponse {
    ClientResponse::Produced(Ok((appended.base_offset, appended.last_offset)))
}
