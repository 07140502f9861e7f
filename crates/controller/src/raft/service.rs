use std::pin::Pin;
use std::sync::Arc;

use futures::Stream;
use openraft::raft::{AppendError, TransferLeaderRequest};
use raftsman_env::sync::Mutex;
use raftsman_env::time::system_time;
use raftsman_metadata::features;
use raftsman_rpc::raft as pb;
use raftsman_rpc::raft::raft_server;
use raftsman_rpc::{Authorized, ConvertError, features_to_pb, raft::raft_server::RaftServer};
use tonic::{Request, Response, Status};

use super::membership::changes::JoinOutcome;
use super::network::peers::MAX_MESSAGE_BYTES;
use super::network::snapshot_receiver::SnapshotReceiver;
use super::node::catch_up::CatchUp;
use super::quorum::Quorum;
use super::types::convert::{
    acknowledged_from_pb, append_from_pb, append_reply_to_pb, log_id_from_pb, log_id_to_pb, member_from_pb,
    member_to_pb, node_to_pb, required_vote, snapshot_meta_from_pb, vote_reply_to_pb, vote_request_from_pb, vote_to_pb,
};
use super::types::{RaftId, Snapshot};

/// Handles the requests of other controllers.
pub(crate) struct RaftService {
    quorum: Arc<Quorum>,
    snapshot: Mutex<SnapshotReceiver>,
}

impl RaftService {
    pub fn server(quorum: Arc<Quorum>) -> Authorized<RaftServer<RaftService>> {
        let feed = quorum.node.feed().clone();
        let authorizer = quorum.authorizer.clone();
        let service = RaftService { quorum, snapshot: Mutex::default() };
        let server = RaftServer::new(service).max_decoding_message_size(MAX_MESSAGE_BYTES);
        // Authorize with the stored ACLs even before this controller has caught up. Otherwise the other controllers
        // would have no permissions at startup, and no quorum could form.
        Authorized::new(server, authorizer, move || Arc::new(feed.image()))
    }

    /// Rejects a message that is addressed to another cluster or member, which happens when a node reuses an address.
    /// Returns the sender's Raft id.
    fn check(&self, envelope: Option<&pb::Envelope>) -> Result<RaftId, Status> {
        let envelope = envelope.ok_or_else(|| malformed(&ConvertError::Missing("envelope")))?;
        let own_id = self.quorum.node.identity.raft_id();
        let Some(binding) = self.quorum.node.identity.binding() else {
            return Err(Status::failed_precondition("this controller belongs to no cluster yet"));
        };
        if *binding.cluster_id != *envelope.cluster_id {
            return Err(Status::failed_precondition(format!(
                "this controller belongs to cluster {}, the message is of cluster {}",
                binding.cluster_id, envelope.cluster_id
            )));
        }
        if envelope.to != own_id {
            return Err(Status::failed_precondition(format!("this is member {own_id}, not {}", envelope.to)));
        }
        Ok(envelope.from)
    }

    fn describe(&self, committed: Option<pb::Checkpoint>) -> Result<pb::Member, Status> {
        let quorum = &self.quorum;
        let binding = quorum.node.identity.binding();
        let leader = quorum.node.leader().map(|(id, node)| member_to_pb(id, &node));
        let pristine = quorum.node.is_pristine().map_err(|e| Status::unavailable(e.to_string()))?;
        let listed = if pristine {
            quorum.node.address_book.initial_voters().clone()
        } else {
            quorum.node.address_book.listed()
        };
        Ok(pb::Member {
            raft_id: quorum.node.identity.raft_id(),
            node: Some(node_to_pb(quorum.node.address_book.own())),
            pristine,
            log: Some(quorum.verification.log_report(committed).map_err(|e| Status::unavailable(e.to_string()))?),
            wall_time_ms: Some(raftsman_types::WallTime::from(system_time()).0),
            cluster_id: binding.as_ref().map(|b| b.cluster_id.to_string()).unwrap_or_default(),
            promised_to: binding.and_then(|b| b.promised_to),
            leader,
            lost_log: pristine && quorum.node.address_book.earlier_life().is_some(),
            unreachable_voters: Vec::new(),
            listed_voters: listed.into_keys().map(|id| id.0).collect(),
            features: features_to_pb(&features::supported()),
            limits: Some(quorum.node.limits.into()),
            has_session_request: quorum.node.callers.has_session_request(),
            recent_brokers: quorum.node.callers.recent().iter().map(|id| id.0).collect(),
            first_users: match quorum.node.feed.image().cluster_id {
                None => raftsman_rpc::users_to_pb(&quorum.initial_users),
                Some(_) => Vec::new(),
            },
        })
    }
}

fn malformed(error: &ConvertError) -> Status {
    Status::invalid_argument(error.to_string())
}

fn stopped(error: impl std::fmt::Display) -> Status {
    Status::unavailable(format!("Raft has stopped here: {error}"))
}

type StandingStream = Pin<Box<dyn Stream<Item = Result<pb::Standing, Status>> + Send>>;

#[tonic::async_trait]
impl raft_server::Raft for RaftService {
    type StandStream = StandingStream;

    async fn append_entries(
        &self,
        request: Request<pb::AppendEntriesRequest>,
    ) -> Result<Response<pb::AppendEntriesReply>, Status> {
        self.check(request.get_ref().envelope.as_ref())?;
        let request = request.into_inner();
        let acknowledged = acknowledged_from_pb(&request.acknowledged);
        let reformed_at_ms = request.reformed_at_ms;
        let request = append_from_pb(request).map_err(|e| malformed(&e))?;
        let log_ids: Vec<_> =
            request.prev_log_id.into_iter().chain(request.entries.iter().map(|it| it.log_id)).collect();
        let checked = self.quorum.verification.check_leader(request.vote, &log_ids, acknowledged).await;
        if let Some(vote) = checked.map_err(Status::unavailable)? {
            return Ok(Response::new(append_reply_to_pb(&Err(AppendError::HigherVote(vote)))));
        }
        self.quorum.node.identity.adopt_reformed_at(reformed_at_ms).map_err(|e| Status::unavailable(e.to_string()))?;
        let target = CatchUp::target_of(&request);
        let reply = self.quorum.node.raft.append_entries(request).await.map_err(stopped)?;
        if let (Some(index), Ok(_)) = (target, &reply) {
            self.quorum.node.catch_up.offer_target(index);
        }
        let lease_ms = self.quorum.node.timeouts.extended_lease().as_millis() as u64;
        Ok(Response::new(pb::AppendEntriesReply { lease_ms, ..append_reply_to_pb(&reply) }))
    }

    async fn vote(&self, request: Request<pb::VoteRequest>) -> Result<Response<pb::VoteReply>, Status> {
        self.check(request.get_ref().envelope.as_ref())?;
        let request = vote_request_from_pb(request.get_ref()).map_err(|e| malformed(&e))?;
        self.quorum.verification.check_candidate(&request).await.map_err(Status::unavailable)?;
        let reply = self.quorum.node.raft.vote(request).await.map_err(stopped)?;
        Ok(Response::new(vote_reply_to_pb(&reply)))
    }

    async fn pre_vote(&self, request: Request<pb::VoteRequest>) -> Result<Response<pb::VoteReply>, Status> {
        self.check(request.get_ref().envelope.as_ref())?;
        let request = vote_request_from_pb(request.get_ref()).map_err(|e| malformed(&e))?;
        self.quorum.verification.check_candidate(&request).await.map_err(Status::unavailable)?;
        let reply = self.quorum.node.raft.pre_vote(request).await.map_err(stopped)?;
        Ok(Response::new(vote_reply_to_pb(&reply)))
    }

    async fn transfer_leader(
        &self,
        request: Request<pb::TransferLeaderRequest>,
    ) -> Result<Response<pb::Blank>, Status> {
        self.check(request.get_ref().envelope.as_ref())?;
        let pb::TransferLeaderRequest { leader, successor, last_log_id, .. } = request.into_inner();
        let leader = required_vote(leader.as_ref()).map_err(|e| malformed(&e))?;
        let transfer = TransferLeaderRequest::new(leader, successor, last_log_id.as_ref().map(log_id_from_pb));
        self.quorum.election.accept_transfer(transfer).await.map_err(Status::cancelled)?;
        Ok(Response::new(pb::Blank {}))
    }

    async fn install_snapshot(
        &self,
        request: Request<pb::InstallSnapshotRequest>,
    ) -> Result<Response<pb::InstallSnapshotReply>, Status> {
        self.check(request.get_ref().envelope.as_ref())?;
        let request = request.into_inner();
        let meta = request.meta.as_ref().ok_or_else(|| malformed(&ConvertError::Missing("meta")))?;
        let (id, meta) = (&meta.id, snapshot_meta_from_pb(meta).map_err(|e| malformed(&e))?);
        let mut vote = required_vote(request.vote.as_ref()).map_err(|e| malformed(&e))?;
        let checked = self.quorum.verification.check_leader(vote, meta.last_log_id.as_slice(), []).await;
        let own_vote =
            checked.map_err(Status::unavailable)?.unwrap_or_else(|| self.quorum.node.metrics().borrow().vote);
        if own_vote > vote {
            vote = own_vote;
        } else if !self.snapshot.lock().add(id, request.offset, &request.data) {
            return Ok(Response::new(pb::InstallSnapshotReply { vote: None, expected_offset: Some(0) }));
        } else if request.done {
            let snapshot = Snapshot { meta, snapshot: self.snapshot.lock().finish() };
            self.quorum.verification.check_snapshot(snapshot.snapshot.clone()).await.map_err(Status::unavailable)?;
            vote = self.quorum.node.raft.install_full_snapshot(vote, snapshot).await.map_err(stopped)?.vote;
        }
        Ok(Response::new(pb::InstallSnapshotReply { vote: Some(vote_to_pb(&vote)), expected_offset: None }))
    }

    /// Opens a stream that stays open while this process runs. Followers use it to detect the leader's failure.
    async fn stand(&self, request: Request<pb::StandRequest>) -> Result<Response<StandingStream>, Status> {
        self.check(request.get_ref().envelope.as_ref())?;
        Ok(Response::new(Box::pin(futures::stream::pending())))
    }

    async fn log_position(
        &self,
        request: Request<pb::LogPositionRequest>,
    ) -> Result<Response<pb::LogPositionReply>, Status> {
        let sender = self.check(request.get_ref().envelope.as_ref())?;
        self.quorum.election.note_lost_leader(sender, request.get_ref().dead_leader);
        let last_log_id = self.quorum.node.last_log_id().as_ref().map(log_id_to_pb);
        let flush_ms = self.quorum.node.log.expected_flush_time().as_millis() as u64;
        let (fitness, lease_ms) =
            (self.quorum.election.fitness().into(), self.quorum.node.timeouts.extended_lease().as_millis() as u64);
        Ok(Response::new(pb::LogPositionReply { last_log_id, flush_ms, fitness, lease_ms }))
    }

    async fn describe_member(
        &self,
        request: Request<pb::DescribeMemberRequest>,
    ) -> Result<Response<pb::Member>, Status> {
        let request = request.into_inner();
        let mut member = self.describe(request.committed)?;
        if request.probes_voters {
            member.unreachable_voters = self.quorum.node.unreachable_voters().await;
        }
        if member.log.as_ref().is_some_and(|log| log.comparison() != pb::Comparison::Compatible) {
            self.quorum.verification.request_comparison();
        }
        Ok(Response::new(member))
    }

    async fn promise(&self, request: Request<pb::PromiseRequest>) -> Result<Response<pb::PromiseReply>, Status> {
        let request = request.into_inner();
        let (candidate, _) = member_from_pb(request.candidate.as_ref()).map_err(|e| malformed(&e))?;
        if request.to != self.quorum.node.identity.raft_id() || request.cluster_id.is_empty() {
            return Err(Status::failed_precondition("the promise request is addressed to another controller"));
        }
        let promised = self
            .quorum
            .members
            .promise(&request.cluster_id, candidate)
            .await
            .map_err(|e| Status::unavailable(e.to_string()))?;
        Ok(Response::new(pb::PromiseReply { promised, member: Some(self.describe(None)?) }))
    }

    async fn join(&self, request: Request<pb::JoinRequest>) -> Result<Response<pb::JoinReply>, Status> {
        let request = request.into_inner();
        let (raft_id, node) = member_from_pb(request.member.as_ref()).map_err(|e| malformed(&e))?;
        let cluster_id = self.quorum.node.identity.binding().map(|b| b.cluster_id.to_string()).unwrap_or_default();
        if request.cluster_id != cluster_id || cluster_id.is_empty() {
            return Err(Status::failed_precondition(format!(
                "this controller belongs to cluster {cluster_id:?}, the joining one to {:?}",
                request.cluster_id
            )));
        }
        let (joined, leader) = match self.quorum.members.admit(raft_id, node.clone()).await {
            JoinOutcome::Joined => (true, None),
            JoinOutcome::NotLeader(leader) => (false, leader.map(|(id, node)| member_to_pb(id, &node))),
            JoinOutcome::Unreachable(reason) => return Err(Status::unavailable(reason)),
            JoinOutcome::Rejected(reason) => return Err(Status::already_exists(reason)),
        };
        if joined && request.wants_vote {
            self.quorum
                .members
                .promote_to_voter(&node)
                .await
                .map_err(|rejection| Status::unavailable(rejection.message))?;
        }
        Ok(Response::new(pb::JoinReply { cluster_id, joined, leader }))
    }
}
