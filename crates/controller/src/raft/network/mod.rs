//! Sends Raft's messages to other controllers. `peers` caches the connections, `address_book` holds the members'
//! addresses, and `contacts` tracks when each member last responded. `callers` does the same for brokers' requests.

pub(super) mod address_book;
pub(super) mod callers;
pub(super) mod connections;
pub(super) mod contacts;
pub(super) mod peers;
pub(super) mod snapshot_receiver;

use std::sync::Arc;
use std::time::Duration;

use address_book::AddressBook;
use bytes::Bytes;
use contacts::Contacts;
use openraft::OptionalSend;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use peers::Peers;
use prost::Message;
use raftsman_env::random::random;
use raftsman_env::time::timeout;
use raftsman_rpc::raft as pb;
use raftsman_rpc::raft::raft_client::RaftClient;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::raft::node::timeouts::Timeouts;
use crate::raft::storage::acknowledgements::Acknowledgements;
use crate::raft::storage::identity::Identity;
use crate::raft::storage::log_store::LogStore;
use crate::raft::types::convert::{
    append_reply_from_pb, append_to_pb, log_id_to_pb, required_vote, snapshot_meta_to_pb, vote_reply_from_pb,
    vote_request_to_pb, vote_to_pb,
};
use crate::raft::types::{QuorumNode, RaftId, Snapshot, TypeConfig, Vote, vote_after};

/// The pause before an unreachable member is tried again.
const RETRY: Duration = Duration::from_millis(50);
/// Limits the requests that pile up at a member that is connected but stuck. A silent connection ends much sooner.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// An append of at least this size uses the connection for bulk transfers.
const BULK_BYTES: usize = 32 << 10;
const SNAPSHOT_CHUNK_BYTES: usize = 256 << 10;

type RpcResult<T> = Result<T, RPCError<TypeConfig>>;

/// The state that the requests to all members share.
pub(super) struct Transport {
    pub identity: Arc<Identity>,
    pub address_book: Arc<AddressBook>,
    pub contacts: Arc<Contacts>,
    pub timeouts: Arc<Timeouts>,
    pub acknowledgements: Arc<Acknowledgements>,
    pub log: LogStore,
    pub peers: Arc<Peers>,
    /// Separate connections for large appends and snapshots, which must not delay heartbeats.
    pub bulk_peers: Peers,
}

impl RaftNetworkFactory<TypeConfig> for Arc<Transport> {
    type Network = Network;

    async fn new_client(&mut self, target: RaftId, node: &QuorumNode) -> Network {
        Network::new(self, target, node)
    }
}

/// Sends requests to one member.
pub(super) struct Network {
    shared: Arc<Transport>,
    target: RaftId,
    node: QuorumNode,
}

/// Every failure is reported as `Unreachable`, which makes openraft back off.
fn unreachable(error: impl std::error::Error + 'static) -> Unreachable<TypeConfig> {
    Unreachable::new(&error)
}

impl Network {
    pub fn new(shared: &Arc<Transport>, target: RaftId, node: &QuorumNode) -> Network {
        Network { shared: shared.clone(), target, node: node.clone() }
    }

    fn envelope(&self) -> pb::Envelope {
        let identity = &self.shared.identity;
        let cluster_id = identity.binding().map(|binding| binding.cluster_id.to_string()).unwrap_or_default();
        pb::Envelope { cluster_id, from: identity.raft_id(), to: self.target }
    }

    /// Sends one request. After a failure, the next request uses a new connection and the member's next address.
    async fn call<T, F>(&self, peers: &Peers, send: impl FnOnce(RaftClient<Channel>) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let address = self.shared.address_book.address_of(&self.node);
        let sending = async { send(peers.client(&address)?).await };
        let response = timeout(REQUEST_TIMEOUT, sending).await;
        let response = response.unwrap_or_else(|_| Err(Status::deadline_exceeded("the controller does not respond")));
        if response.as_ref().is_err_and(|status| status.code() != Code::Cancelled) {
            peers.disconnect(&address);
            self.shared.address_book.mark_missed(&self.node, &address);
        }
        response.map(Response::into_inner)
    }

    /// Opens a stream that ends when the member's process does.
    pub async fn stand(&self) -> Result<tonic::Streaming<pb::Standing>, Status> {
        let request = pb::StandRequest { envelope: Some(self.envelope()) };
        self.call(&self.shared.peers, |mut client| async move { client.stand(request).await }).await
    }

    /// Asks where the member's log ends, and tells it that the leader `dead` is lost. Tries each address twice, because
    /// a cached connection may lead to a process that has since restarted.
    pub async fn log_position(&self, dead: Option<RaftId>) -> Option<pb::LogPositionReply> {
        for _ in 0..2 * self.shared.address_book.addresses_of(&self.node).len() {
            let request = pb::LogPositionRequest { envelope: Some(self.envelope()), dead_leader: dead.unwrap_or(0) };
            let reply = self.call(&self.shared.peers, |mut client| async move { client.log_position(request).await });
            if let Ok(reply) = reply.await {
                return Some(reply);
            }
        }
        None
    }

    /// Sends a snapshot in chunks, and returns the member's vote. If that is `vote`, the snapshot is installed.
    async fn send_snapshot(&self, vote: Vote, snapshot: Snapshot) -> Result<Vote, Unreachable<TypeConfig>> {
        // The receiver reads the metadata version from the snapshot data.
        let meta = pb::SnapshotMeta { id: random::<u64>().to_string(), ..snapshot_meta_to_pb(&snapshot.meta, 0) };
        let bytes = snapshot.snapshot;
        for offset in (0..bytes.len()).step_by(SNAPSHOT_CHUNK_BYTES) {
            let end = bytes.len().min(offset + SNAPSHOT_CHUNK_BYTES);
            let request = pb::InstallSnapshotRequest {
                envelope: Some(self.envelope()),
                vote: Some(vote_to_pb(&vote)),
                meta: Some(meta.clone()),
                offset: offset as u64,
                data: bytes.slice(offset..end),
                done: end == bytes.len(),
            };
            let reply =
                self.call(&self.shared.bulk_peers, |mut client| async move { client.install_snapshot(request).await });
            // The reply has no vote if the member lacks the earlier chunks. openraft then starts again.
            let theirs = required_vote(reply.await.map_err(unreachable)?.vote.as_ref()).map_err(unreachable)?;
            if theirs > vote {
                return Ok(theirs);
            }
        }
        self.shared.contacts.record_match(self.target, vote, snapshot.meta.last_log_id);
        Ok(vote)
    }
}

impl RaftNetworkV2<TypeConfig> for Network {
    type SnapshotData = Bytes;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> RpcResult<AppendResult<TypeConfig>> {
        let Transport { identity, contacts, acknowledgements, log, peers, bulk_peers, .. } = &*self.shared;
        acknowledgements.note(identity.raft_id(), rpc.leader_commit.min(log.last_flushed()));
        let request = pb::AppendEntriesRequest {
            acknowledged: acknowledgements.to_pb(),
            reformed_at_ms: identity.reformed_at_ms(),
            ..append_to_pb(&rpc, self.envelope())
        };
        let had_previous = contacts.has_matched(self.target, rpc.vote, rpc.prev_log_id);
        let peers = if request.encoded_len() < BULK_BYTES { peers } else { bulk_peers };
        let reply = self.call(peers, |mut client| async move { client.append_entries(request).await });
        let reply = reply.await.map_err(unreachable)?;
        contacts.record_response(self.target);
        self.shared.timeouts.note_lease(self.target, Duration::from_millis(reply.lease_ms));
        let result = append_reply_from_pb(&reply, rpc.prev_log_id, rpc.last_log_id()).map_err(unreachable)?;
        match result {
            Ok(last) => {
                contacts.record_match(self.target, rpc.vote, last);
                acknowledgements.note(self.target, last.min(rpc.leader_commit));
            }
            // openraft asserts that no member loses an acknowledged entry within one term, so force a new term.
            Err(AppendError::Conflict { .. }) if had_previous => {
                let node_id = self.node.node_id;
                tracing::warn!("controller {node_id} has lost metadata that it had acknowledged: starting an election");
                return Ok(Err(AppendError::HigherVote(vote_after(rpc.vote.leader_id.term))));
            }
            Err(_) => {}
        }
        Ok(result)
    }

    async fn vote(&mut self, rpc: VoteRequest<TypeConfig>, _: RPCOption) -> RpcResult<VoteResponse<TypeConfig>> {
        let request = vote_request_to_pb(&rpc, self.envelope());
        let reply = self.call(&self.shared.peers, |mut client| async move { client.vote(request).await });
        Ok(vote_reply_from_pb(&reply.await.map_err(unreachable)?).map_err(unreachable)?)
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<TypeConfig>, _: RPCOption) -> RpcResult<VoteResponse<TypeConfig>> {
        let request = vote_request_to_pb(&rpc, self.envelope());
        let reply = self.call(&self.shared.peers, |mut client| async move { client.pre_vote(request).await });
        Ok(vote_reply_from_pb(&reply.await.map_err(unreachable)?).map_err(unreachable)?)
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        _: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<TypeConfig>> {
        let request = pb::TransferLeaderRequest {
            envelope: Some(self.envelope()),
            leader: Some(vote_to_pb(rpc.from_leader())),
            successor: *rpc.to_node_id(),
            last_log_id: rpc.last_log_id().map(log_id_to_pb),
        };
        let reply = self.call(&self.shared.peers, |mut client| async move { client.transfer_leader(request).await });
        reply.await.map_err(unreachable)?;
        Ok(Ok(()))
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            sent = self.send_snapshot(vote, snapshot) => Ok(SnapshotResponse::new(sent?)),
            closed = cancel => Err(closed.into()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(RETRY)))
    }
}
