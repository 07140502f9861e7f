//! Adds and removes voters on request (KIP-853). This works only in a dynamic quorum, whose voters are not fixed by
//! `controller.quorum.voters`.
//!
//! Only one change runs at a time, and no change may leave the quorum without a responsive majority. A change needs a
//! majority of both the old and the new voters, so that nothing committed is lost.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use raftsman_env::time::{Instant, timeout, timeout_at};
use raftsman_net::overload::sleep;
use raftsman_rpc::raft as pb;
use raftsman_types::{BrokerId, DirectoryId, ErrorCode};
use tokio::sync::MutexGuard;

use super::Members;
use crate::decide::RequestError;
use crate::raft::node::description::Description;
use crate::raft::types::convert::member_to_pb;
use crate::raft::types::{Membership, Metrics, QuorumNode, RaftId, format_address};

/// How often to check whether a new controller has caught up.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// How long to wait for another voter change to finish.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the leader retries a voter change. The same timeout then applies to the wait for the change to be committed
/// and applied.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a controller may take to catch up if it has asked to become a voter (auto-join).
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);
const ASK_EVERY: Duration = Duration::from_secs(1);
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a controller can become a voter.
enum Candidate {
    Ready(RaftId),
    /// The controller is not ready. The string is the reason, which is reported if the request times out.
    NotYet(String),
}

fn rejected<T>(code: ErrorCode, message: String) -> Result<T, RequestError> {
    Err(RequestError { code, message })
}

/// Formats the node ids and directory ids of the voters for an error message.
fn names(membership: &Membership) -> String {
    let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id));
    let name = |node: &QuorumNode| format!("{} (directory id {})", node.node_id, node.directory_id);
    voters.map(name).collect::<Vec<_>>().join(", ")
}

impl Members {
    /// Promotes a learner to a voter once the learner has caught up with the metadata log.
    ///
    /// # Errors
    /// Errors have Kafka's codes. After `RequestTimedOut` the change may still take effect; after any other error it
    /// does not.
    pub async fn add_voter(
        &self,
        node_id: BrokerId,
        directory_id: DirectoryId,
        limit: Duration,
    ) -> Result<(), RequestError> {
        let deadline = Instant::now() + limit;
        let _guard = self.lock_voters(deadline).await?;
        let added = loop {
            let metrics = self.node.metrics().borrow().clone();
            let responses = self.node.describe_members(&metrics).await;
            self.check_unlisted(&responses)?;
            match self.candidate(node_id, directory_id, &metrics, &responses)? {
                Candidate::Ready(id) => break id,
                Candidate::NotYet(why) if Instant::now() >= deadline => {
                    return rejected(ErrorCode::RequestTimedOut, why);
                }
                Candidate::NotYet(_) => sleep(CHECK_INTERVAL).await,
            }
        };
        let membership = self.node.metrics().borrow().membership_config.membership().clone();
        self.replace_voters(membership.voter_ids().chain([added]).collect()).await?;
        tracing::info!("controller {node_id} is now a voter");
        Ok(())
    }

    fn candidate(
        &self,
        node_id: BrokerId,
        directory_id: DirectoryId,
        metrics: &Metrics,
        responses: &[Description],
    ) -> Result<Candidate, RequestError> {
        let membership = metrics.membership_config.membership();
        if membership.voter_ids().filter_map(|id| membership.get_node(&id)).any(|voter| voter.node_id == node_id) {
            let message = format!("Controller {node_id} is a voter already. The voters are {}.", names(membership));
            return rejected(ErrorCode::DuplicateVoter, message);
        }
        // A controller that lost its disk may be a member twice, under its old and its new directory id. Prefer the
        // member with the requested directory id.
        let named = membership.nodes().filter(|(_, node)| node.node_id == node_id);
        let Some((id, node)) = named.max_by_key(|(_, node)| node.directory_id == directory_id) else {
            return Ok(Candidate::NotYet(format!(
                "Controller {node_id} has not joined the cluster: start it with controller.quorum.bootstrap.servers naming \
                 a controller, and without controller.quorum.voters."
            )));
        };
        if node.directory_id != directory_id {
            let message = format!(
                "Controller {node_id} runs with the directory id {}, not {directory_id}: give the configuration that it was \
                 started with.",
                node.directory_id
            );
            return rejected(ErrorCode::InvalidRequest, message);
        }
        if !responses.iter().any(|response| response.raft_id == *id) {
            let address = format_address(&node.host, node.port);
            return Ok(Candidate::NotYet(format!("Controller {node_id} does not respond at {address}.")));
        }
        Ok(match self.has_caught_up(*id, metrics) {
            true => Candidate::Ready(*id),
            false => Candidate::NotYet(format!("Controller {node_id} has not caught up with the metadata yet.")),
        })
    }

    /// Demotes a voter to a learner. The learner keeps replicating the metadata until it is stopped.
    ///
    /// # Errors
    /// As for [`add_voter`](Members::add_voter).
    pub async fn remove_voter(&self, node_id: BrokerId, directory_id: DirectoryId) -> Result<(), RequestError> {
        let _guard = self.lock_voters(Instant::now() + LOCK_TIMEOUT).await?;
        let metrics = self.node.metrics().borrow().clone();
        let responses = self.node.describe_members(&metrics).await;
        self.check_unlisted(&responses)?;
        let membership = metrics.membership_config.membership();
        // A zero directory id in the request matches any directory. Clients are shown no directory id for a voter from
        // `controller.quorum.voters`, so they could not remove that voter otherwise.
        let is_its_directory = |id: DirectoryId| directory_id == DirectoryId::ZERO || id == directory_id;
        let is_meant = |id: &RaftId| {
            membership.get_node(id).is_some_and(|node| node.node_id == node_id && is_its_directory(node.directory_id))
        };
        let (removed, left): (BTreeSet<RaftId>, BTreeSet<RaftId>) = membership.voter_ids().partition(is_meant);
        if removed.is_empty() {
            let message = format!(
                "Controller {node_id} with directory id {directory_id} is not a voter. The voters are {}.",
                names(membership)
            );
            return rejected(ErrorCode::VoterNotFound, message);
        }
        if left.is_empty() {
            let message = format!("Controller {node_id} is the only voter: add another one first.");
            return rejected(ErrorCode::InvalidRequest, message);
        }
        let silent = left.iter().filter(|id| responses.iter().all(|response| response.raft_id != **id));
        let silent: Vec<String> =
            silent.filter_map(|id| membership.get_node(id)).map(|node| node.node_id.to_string()).collect();
        if silent.len() * 2 >= left.len() {
            let message = format!(
                "Without controller {node_id} no majority would be left, because {} of the other {} do not respond \
                 ({}): start them, or remove them first.",
                silent.len(),
                left.len(),
                silent.join(", ")
            );
            return rejected(ErrorCode::InvalidRequest, message);
        }
        self.replace_voters(left).await?;
        tracing::info!("controller {node_id} is no longer a voter");
        Ok(())
    }

    /// Waits until no other request changes the voters.
    async fn lock_voters(&self, deadline: Instant) -> Result<MutexGuard<'_, ()>, RequestError> {
        match timeout_at(deadline, self.changing_voters.lock()).await {
            Ok(guard) => Ok(guard),
            Err(_) => rejected(ErrorCode::RequestTimedOut, "Another voter change is in progress.".to_owned()),
        }
    }

    /// Rejects a voter change if the quorum is static, that is, if any controller has `controller.quorum.voters` set. A
    /// list that names only the controller itself is exempt, because it just configures a single-node cluster that
    /// others may join.
    fn check_unlisted(&self, responses: &[Description]) -> Result<(), RequestError> {
        let own = (self.node.address_book.own().node_id, self.node.address_book.listed().into_keys().collect());
        let mut lists = responses.iter().map(|response| (response.node.node_id, response.listed.clone())).chain([own]);
        let Some((node_id, _)) = lists.find(|(node_id, list)| list.iter().any(|listed| listed != node_id)) else {
            return Ok(());
        };
        let message = format!(
            "The voters are those of controller.quorum.voters, which controller {node_id} has: change that list on every node. \
             Requests change the voters where all controllers have controller.quorum.bootstrap.servers instead."
        );
        rejected(ErrorCode::UnsupportedVersion, message)
    }

    async fn replace_voters(&self, voters: BTreeSet<RaftId>) -> Result<(), RequestError> {
        // Read the outcome from openraft's metrics: a leader that removes itself may get no response even on success.
        let is_made = |metrics: &Metrics| {
            let stored = &metrics.membership_config;
            *stored.log_id() <= metrics.last_applied && *stored.membership().get_joint_config() == [voters.clone()]
        };
        // Retry, because Raft rejects the change while another one, such as an address update, is uncommitted.
        let deadline = Instant::now() + CONFIRM_TIMEOUT;
        while !self.change(ChangeMembers::ReplaceAllVoters(voters.clone()), true).await
            && !is_made(&self.node.metrics().borrow())
            && Instant::now() < deadline
        {
            sleep(CONFIRM_TIMEOUT / 10).await;
        }
        match timeout(CONFIRM_TIMEOUT, self.node.metrics().wait_for(is_made)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => {
                let message =
                    "The change of the voters was not confirmed in time. It may still be made: describe the quorum.";
                rejected(ErrorCode::RequestTimedOut, message.to_owned())
            }
        }
    }

    /// Repeatedly asks the leader to make this controller a voter, until that succeeds
    /// (`controller.quorum.auto.join.enable`, KIP-1186). If the voter is removed later, it asks again only after a
    /// restart.
    pub async fn auto_join_as_voter(self: Arc<Members>) {
        let own_id = self.node.identity.raft_id();
        let mut last_rejection = String::new();
        loop {
            sleep(ASK_EVERY).await;
            let membership = self.node.metrics().borrow().membership_config.membership().clone();
            if membership.voter_ids().any(|id| id == own_id) || !self.node.address_book.listed().is_empty() {
                return;
            }
            let Some(leader) = self.node.state().leader_address else { continue };
            let Some(binding) = self.node.identity.binding().filter(|_| membership.get_node(&own_id).is_some()) else {
                continue;
            };
            let Ok(mut client) = self.node.peers.client(&leader) else { continue };
            let request = pb::JoinRequest {
                cluster_id: binding.cluster_id.to_string(),
                member: Some(member_to_pb(own_id, self.node.address_book.own())),
                wants_vote: true,
            };
            match timeout(JOIN_TIMEOUT, client.join(request)).await {
                // This controller has become a voter, so stop asking to join. Otherwise, if an operator removed it
                // before the next iteration, it would add itself again.
                Ok(Ok(reply)) if reply.get_ref().joined => return,
                Ok(Err(status)) if status.message() != last_rejection => {
                    tracing::warn!("this controller cannot become a voter yet: {}", status.message());
                    last_rejection = status.message().to_owned();
                }
                _ => {}
            }
        }
    }

    /// Promotes a controller that has itself asked to become a voter (auto-join). Succeeds if it is already a voter.
    pub(in crate::raft) async fn promote_to_voter(&self, node: &QuorumNode) -> Result<(), RequestError> {
        match self.add_voter(node.node_id, node.directory_id, CATCH_UP_TIMEOUT).await {
            Err(error) if error.code == ErrorCode::DuplicateVoter => Ok(()),
            done => done,
        }
    }
}
