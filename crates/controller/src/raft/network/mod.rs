//! Sends Raft's messages to other controllers. `peers` caches the connections for all other requests, `address_book`
//! holds the members' addresses, and `contacts` tracks when each member last responded.

pub(super) mod address_book;
pub(super) mod contacts;
pub(super) mod peers;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use openraft::SnapshotSegmentId;
use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, SnapshotMismatch, Unreachable,
};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};
use prost::Message;
use raftsman_net::Security;
use raftsman_rpc::ConvertError;
use raftsman_rpc::raft as pb;
use raftsman_rpc::raft::raft_client::RaftClient;
use tokio::task::JoinSet;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::raft::storage::acknowledgements::Acknowledgements;
use crate::raft::storage::identity::Identity;
use crate::raft::types::convert::{
    append_reply_from_pb, append_to_pb, required_vote, snapshot_meta_to_pb, vote_reply_from_pb, vote_request_to_pb,
    vote_to_pb,
};
use crate::raft::types::pace::real;
use crate::raft::types::{LogId, QuorumNode, RaftId, TypeConfig, Vote, vote_after};
use address_book::AddressBook;
use contacts::Contacts;
use peers::{Peers, channel, client};

/// The pause before an unreachable member is tried again. With openraft's default of 500 ms, a restarted member would
/// take longer to catch up.
const RETRY: Duration = Duration::from_millis(50);

/// An append of at least this size may take up to `LARGE_APPEND_TIMEOUT` instead of one heartbeat interval.
const LARGE_APPEND_BYTES: usize = 32 << 10;
const LARGE_APPEND_TIMEOUT: Duration = Duration::from_secs(10);

type RpcError<E = openraft::error::Infallible> = RPCError<RaftId, QuorumNode, RaftError<RaftId, E>>;

/// Creates the [`Network`] through which openraft sends messages to a member. Each member has a dedicated connection.
pub(super) struct NetworkFactory {
    pub identity: Arc<Identity>,
    pub address_book: Arc<AddressBook>,
    pub contacts: Arc<Contacts>,
    pub acknowledgements: Arc<Acknowledgements>,
    pub peers: Arc<Peers>,
}

impl RaftNetworkFactory<TypeConfig> for NetworkFactory {
    type Network = Network;

    async fn new_client(&mut self, target: RaftId, node: &QuorumNode) -> Network {
        let identity = self.identity.clone();
        let address_book = self.address_book.clone();
        let contacts = self.contacts.clone();
        let acknowledgements = self.acknowledgements.clone();
        let peers = self.peers.clone();
        let node = node.clone();
        Network {
            identity,
            address_book,
            contacts,
            acknowledgements,
            peers,
            target,
            node,
            connection: None,
            large_append: None,
        }
    }
}

/// The connection to one member.
pub(super) struct Network {
    identity: Arc<Identity>,
    address_book: Arc<AddressBook>,
    contacts: Arc<Contacts>,
    acknowledgements: Arc<Acknowledgements>,
    peers: Arc<Peers>,
    target: RaftId,
    node: QuorumNode,
    /// The member's most recently tried address, and a client for that address.
    connection: Option<(String, RaftClient<Channel>)>,
    large_append: Option<LargeAppend>,
}

/// An AppendEntries call that keeps running past openraft's deadline of one heartbeat interval. When openraft retries
/// the append, the retry waits for this call. Otherwise a large entry would never get across a slow link.
struct LargeAppend {
    /// Identifies the append: the leader's vote, the previous log id, and the id of the last entry.
    identity: (Vote, Option<LogId>, Option<LogId>),
    call: JoinSet<Result<Response<pb::AppendEntriesReply>, Status>>,
}

impl LargeAppend {
    async fn reply(&mut self) -> Result<Response<pb::AppendEntriesReply>, Status> {
        let ended = self.call.join_next().await.and_then(Result::ok);
        ended.unwrap_or_else(|| Err(Status::cancelled("the append was cancelled")))
    }
}

impl Network {
    fn envelope(&self) -> pb::Envelope {
        let cluster_id = self.identity.binding().map(|binding| binding.cluster_id.to_string()).unwrap_or_default();
        pb::Envelope { cluster_id, from: self.identity.raft_id(), to: self.target }
    }

    fn client(&mut self) -> Result<RaftClient<Channel>, Unreachable> {
        let address = self.address_book.address_of(&self.node);
        if let Some((at, client)) = &self.connection
            && *at == address
        {
            return Ok(client.clone());
        }
        let made = channel(&address, &self.peers.security).map(client).map_err(|error| {
            self.address_book.mark_missed(&self.node, &address);
            Unreachable::new(&Status::invalid_argument(format!("{address} is not a valid address: {error}")))
        })?;
        Ok(self.connection.insert((address, made)).1.clone())
    }

    /// Returns the client for a vote request. openraft creates a new `Network` for each vote, which would normally open
    /// a new connection. On a secured listener, the TLS handshake and authentication would take longer than an election
    /// round, so the cached connection in `Peers` is used instead.
    fn client_for_vote(&mut self) -> Result<RaftClient<Channel>, Unreachable> {
        if !matches!(self.peers.security, Security::Plaintext) {
            let address = self.address_book.address_of(&self.node);
            self.connection = self.peers.client(&address).ok().map(|client| (address, client));
        }
        self.client()
    }

    /// Records the entries that the member has acknowledged, and returns the response to pass to openraft.
    ///
    /// A member may lose an entry that it has acknowledged. openraft asserts that this never happens within one term,
    /// and would not resend the entry. In that case, this function returns `HigherVote` to force a new term.
    fn track_progress(
        &self,
        rpc: &AppendEntriesRequest<TypeConfig>,
        reply: AppendEntriesResponse<RaftId>,
    ) -> AppendEntriesResponse<RaftId> {
        match reply {
            AppendEntriesResponse::Success => {
                let last = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id);
                self.contacts.record_match(self.target, rpc.vote, last);
                self.acknowledgements.note(self.target, last.min(rpc.leader_commit));
            }
            AppendEntriesResponse::Conflict if self.contacts.has_matched(self.target, rpc.vote, rpc.prev_log_id) => {
                let node_id = self.node.node_id;
                tracing::warn!("controller {node_id} has lost metadata that it had acknowledged: starting an election");
                return AppendEntriesResponse::HigherVote(vote_after(rpc.vote.leader_id.term));
            }
            _ => {}
        }
        reply
    }

    /// Records the outcome of a request. A response updates the member's last contact time. If the member is
    /// unreachable, the next request uses its next address.
    fn record_contact<T, E: std::error::Error>(&self, response: &Result<T, RpcError<E>>) {
        match (response, &self.connection) {
            (Ok(_), _) => self.contacts.record_response(self.target),
            (Err(RPCError::Unreachable(_)), Some((address, _))) => self.address_book.mark_missed(&self.node, address),
            (Err(_), _) => {}
        }
    }
}

/// Waits for a response until openraft's deadline. If the member is down, returns `Unreachable`, which makes openraft
/// back off. A timeout is returned as `NetworkError`, which causes no backoff, because the wait has already delayed the
/// retry.
async fn await_response<T, E: std::error::Error>(
    call: impl Future<Output = Result<Response<T>, Status>>,
    option: &RPCOption,
) -> Result<T, RpcError<E>> {
    match tokio::time::timeout(real(option.hard_ttl()), call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) if matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled) => {
            Err(NetworkError::new(&status).into())
        }
        Ok(Err(status)) => Err(Unreachable::new(&status).into()),
        Err(elapsed) => Err(NetworkError::new(&elapsed).into()),
    }
}

fn malformed<E: std::error::Error>(error: &ConvertError) -> RpcError<E> {
    Unreachable::new(error).into()
}

impl RaftNetwork<TypeConfig> for Network {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<RaftId>, RpcError> {
        self.acknowledgements.note(self.identity.raft_id(), rpc.leader_commit);
        let request = pb::AppendEntriesRequest {
            acknowledged: self.acknowledgements.to_pb(),
            reformed_at_ms: self.identity.reformed_at_ms(),
            ..append_to_pb(&rpc, self.envelope())
        };
        let mut client = self.client()?;
        let reply = if request.encoded_len() < LARGE_APPEND_BYTES {
            await_response(client.append_entries(request), &option).await
        } else {
            let identity = (rpc.vote, rpc.prev_log_id, rpc.entries.last().map(|entry| entry.log_id));
            self.large_append.take_if(|earlier| earlier.identity != identity || earlier.call.is_empty());
            let append = self.large_append.get_or_insert_with(|| {
                let mut call = JoinSet::new();
                call.spawn(async move {
                    let reply = tokio::time::timeout(LARGE_APPEND_TIMEOUT, client.append_entries(request)).await;
                    reply.unwrap_or_else(|_| Err(Status::deadline_exceeded("a large append took too long")))
                });
                LargeAppend { identity, call }
            });
            await_response(append.reply(), &option).await
        };
        self.record_contact(&reply);
        let reply = reply?;
        Ok(self.track_progress(&rpc, append_reply_from_pb(&reply).map_err(|e| malformed(&e))?))
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<RaftId>, RpcError<InstallSnapshotError>> {
        let request = pb::InstallSnapshotRequest {
            envelope: Some(self.envelope()),
            vote: Some(vote_to_pb(&rpc.vote)),
            // Pass 0 as the metadata version, because the receiver reads the version from the snapshot data.
            meta: Some(snapshot_meta_to_pb(&rpc.meta, 0)),
            offset: rpc.offset,
            data: rpc.data.into(),
            done: rpc.done,
        };
        let mut client = self.client()?;
        let reply = await_response(client.install_snapshot(request), &option).await;
        self.record_contact(&reply);
        let reply = reply?;
        if let Some(expected) = reply.expected_offset {
            let segment = |offset| SnapshotSegmentId { id: rpc.meta.snapshot_id.clone(), offset };
            let mismatch = SnapshotMismatch { expect: segment(expected), got: segment(rpc.offset) };
            let rejected = RaftError::APIError(InstallSnapshotError::SnapshotMismatch(mismatch));
            return Err(RemoteError::new(self.target, rejected).into());
        }
        let vote = required_vote(reply.vote.as_ref()).map_err(|e| malformed(&e))?;
        if rpc.done && vote == rpc.vote {
            self.contacts.record_match(self.target, vote, rpc.meta.last_log_id);
        }
        Ok(InstallSnapshotResponse { vote })
    }

    async fn vote(&mut self, rpc: VoteRequest<RaftId>, option: RPCOption) -> Result<VoteResponse<RaftId>, RpcError> {
        let request = vote_request_to_pb(&rpc, self.envelope());
        let mut client = self.client_for_vote()?;
        let reply = await_response(client.vote(request), &option).await;
        self.record_contact(&reply);
        let reply = reply?;
        vote_reply_from_pb(&reply).map_err(|e| malformed(&e))
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY))
    }
}
