//! Membership changes that the Raft leader makes: adding new members as learners, promoting learners to voters, and
//! removing voters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, ServerState};
use raftsman_env::time::{Instant, timeout};
use raftsman_net::overload::sleep;
use raftsman_types::BrokerId;

use super::Members;
use super::features::check_joiner;
use super::node_ids::{listed_by_all, stale_voters, unlisted};
use crate::raft::network::connections::{Dial, dial};
use crate::raft::node::description::ASK_TIMEOUT;
use crate::raft::types::voter_sets::{awaits_promotion, change_for_learner};
use crate::raft::types::{Membership, Metrics, QuorumNode, RaftId, format_address};

const CHANGE_TIMEOUT: Duration = Duration::from_secs(4);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const MAX_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How often the leader looks for voters to remove (see `remove_wrong_voters`). Each check sends requests to the other
/// controllers.
const COMPARE_EVERY: Duration = Duration::from_secs(5);
/// The maximum number of log entries by which a learner may lag behind the leader and still be promoted to voter.
const MAX_PROMOTION_LAG: u64 = 64;
/// The limit for voters plus learners. At the limit, unresponsive learners are removed to admit a new member.
const MAX_MEMBERS: usize = 64;

const LIVENESS_ATTEMPTS: usize = 3;

/// The outcome of a controller's request to join the quorum.
#[derive(Debug)]
pub(in crate::raft) enum JoinOutcome {
    Joined,
    /// This controller is not the leader, or could not change the membership. The field names the leader, if known.
    NotLeader(Option<(RaftId, QuorumNode)>),
    /// The leader cannot reach the joining controller yet.
    Unreachable(String),
    Rejected(String),
}

impl Members {
    /// Handles a join request: adds the controller as a learner, or updates its address if it is already a member.
    pub(in crate::raft) async fn admit(&self, raft_id: RaftId, node: QuorumNode) -> JoinOutcome {
        let metrics = self.node.metrics().borrow().clone();
        let membership = metrics.membership_config.membership();
        if metrics.state != ServerState::Leader {
            self.node.address_book.note_reported(membership.get_node(&raft_id), &node);
            return JoinOutcome::NotLeader(self.node.leader());
        }
        let change = match membership.get_node(&raft_id) {
            Some(known) if *known == node => return JoinOutcome::Joined,
            Some(known) if (known.node_id, known.directory_id) != (node.node_id, node.directory_id) => {
                return JoinOutcome::Rejected(format!("member {raft_id} belongs to another node"));
            }
            Some(known) => {
                if let Some(address) = self.original_of(raft_id, known, &node).await {
                    return JoinOutcome::Rejected(format!(
                        "this node is a copy of node {} at {address}, which is running: stop that node first, or give \
                         this one a unique node.id and empty data directories",
                        node.node_id
                    ));
                }
                ChangeMembers::SetNodes(BTreeMap::from([(raft_id, node)]))
            }
            None => {
                if let Some(taken) = self.node_id_in_use(membership, &node).await {
                    return JoinOutcome::Rejected(taken);
                }
                if let Some(rejection) = self.check_joining_node(raft_id, &node).await {
                    return rejection;
                }
                let learners: BTreeSet<RaftId> = membership.non_write_voter_ids().collect();
                let same_node = membership.nodes().filter(|(id, n)| n.node_id == node.node_id && learners.contains(id));
                let mut gone: BTreeSet<RaftId> = same_node.map(|(id, _)| *id).collect();
                if membership.nodes().count() - gone.len() >= MAX_MEMBERS {
                    // Make space by removing the learners that do not respond. Such learners accumulate, because a
                    // controller stays a learner after it is removed from the voters and stopped.
                    let responses = self.node.describe_members(&metrics).await;
                    gone.extend(learners.iter().filter(|id| responses.iter().all(|response| response.raft_id != **id)));
                }
                if membership.nodes().count() - gone.len() >= MAX_MEMBERS {
                    return JoinOutcome::Rejected(format!(
                        "the quorum already has the maximum of {MAX_MEMBERS} voters and running observers"
                    ));
                }
                if !gone.is_empty() && !self.change(ChangeMembers::RemoveNodes(gone), false).await {
                    return JoinOutcome::NotLeader(None);
                }
                ChangeMembers::AddNodes(BTreeMap::from([(raft_id, node)]))
            }
        };
        if self.change(change, false).await { JoinOutcome::Joined } else { JoinOutcome::NotLeader(None) }
    }

    /// A process with the Raft id of an existing member has reported the new address `moved`. Checks whether the member
    /// has really moved, or is still running at its `known` address. In the latter case, returns the address at which
    /// the original process responded.
    async fn original_of(&self, raft_id: RaftId, known: &QuorumNode, moved: &QuorumNode) -> Option<String> {
        if raft_id == self.node.identity.raft_id() && moved == self.node.address_book.own() {
            return None;
        }
        let responses = self.node.describe(self.node.all_addresses_of([known])).await;
        responses.into_iter().find(|it| it.raft_id == raft_id && it.node != *moved).map(|original| original.address)
    }

    /// Rejects a joining controller that cannot replay the log or does not respond at its advertised address. Such a
    /// controller would be counted as a member, but could never replicate.
    async fn check_joining_node(&self, raft_id: RaftId, node: &QuorumNode) -> Option<JoinOutcome> {
        let responses = self.node.describe(self.node.all_addresses_of([node])).await;
        if let Some(joiner) = responses.iter().find(|response| response.raft_id == raft_id) {
            if !joiner.pristine && joiner.log.reformed_at_ms < self.node.identity.reformed_at_ms() {
                let reason = "the quorum was re-formed without this controller: move its __cluster_metadata-0 away";
                return Some(JoinOutcome::Rejected(reason.to_owned()));
            }
            return check_joiner(&self.node.feed.image(), joiner).err().map(JoinOutcome::Rejected);
        }
        let node_id = node.node_id;
        let address = format_address(&node.host, node.port);
        Some(match responses.iter().find(|response| response.address == address) {
            Some(other) => JoinOutcome::Rejected(format!(
                "node {node_id} says that its controller is at {address}, where node {} answers: correct node.id or \
                 controller.quorum.voters",
                other.node.node_id
            )),
            None => JoinOutcome::Unreachable(format!("the active controller cannot reach node {node_id} at {address}")),
        })
    }

    /// Returns an error message if another running controller has the same `node.id` as the joining one. That means
    /// that the joining controller is misconfigured, rather than a member that returns after losing its disk.
    async fn node_id_in_use(&self, membership: &Membership, joiner: &QuorumNode) -> Option<String> {
        let own = self.node.address_book.own();
        if joiner.node_id == own.node_id {
            return Some(format!(
                "node.id {} is the active controller's own, at {}: give each node a unique node.id, or stop that one",
                own.node_id,
                self.node.address_book.address_of(own)
            ));
        }
        let mut addresses: Vec<(RaftId, String, u16)> = Vec::new();
        for (id, node) in membership.nodes().filter(|(_, node)| node.node_id == joiner.node_id) {
            addresses
                .extend(self.node.address_book.addresses_of(node).into_iter().map(|(host, port)| (*id, host, port)));
        }
        for (id, host, port) in addresses {
            if self.responds_at(id, &host, port).await {
                return Some(format!(
                    "node.id {} is in use by the controller at {}: give each node a unique node.id, or stop that one",
                    joiner.node_id,
                    format_address(&host, port)
                ));
            }
        }
        None
    }

    /// Whether member `id` responds at the address. Retries while the address accepts connections, because a busy
    /// controller may respond late.
    async fn responds_at(&self, id: RaftId, host: &str, port: u16) -> bool {
        for _ in 0..LIVENESS_ATTEMPTS {
            let found = self.node.describe([format_address(host, port)]).await;
            if !found.is_empty() || dial(host, port, ASK_TIMEOUT).await != Dial::Connected {
                return found.iter().any(|described| described.raft_id == id);
            }
        }
        false
    }

    /// Makes one membership change, waits for it, and returns whether it succeeded. If `retain` is set, removed voters
    /// stay as learners. Failures are logged, and the caller retries later.
    pub(super) async fn change(&self, change: ChangeMembers<RaftId, QuorumNode>, retain: bool) -> bool {
        let what = format!("{change:?}");
        match timeout(CHANGE_TIMEOUT, self.node.raft.change_membership(change, retain)).await {
            Ok(Ok(_)) => true,
            Ok(Err(RaftError::APIError(
                error @ (ClientWriteError::ForwardToLeader(_)
                | ClientWriteError::ChangeMembershipError(
                    ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
                )),
            ))) => {
                tracing::debug!(%what, %error, "a change of the quorum's membership has to wait");
                false
            }
            Ok(Err(error)) => {
                tracing::warn!(%what, %error, "the quorum's membership was not changed");
                false
            }
            Err(_) => {
                tracing::warn!(%what, "the quorum's membership takes long to change");
                false
            }
        }
    }

    /// Keeps the membership up to date while this controller is the leader. Promotes learners to voters, replaces
    /// voters that came back with a new Raft id, removes voters that are not in `controller.quorum.voters`, and
    /// completes changes that an earlier leader left unfinished.
    pub async fn maintain_membership(self: Arc<Members>) {
        let mut metrics = self.node.metrics();
        let mut compared: Option<Instant> = None;
        loop {
            if metrics.wait_for(|m| m.state == ServerState::Leader).await.is_err() {
                return;
            }
            let now = metrics.borrow().clone();
            self.node.contacts.compare_logs(&now);
            // Skip this round while an AddRaftVoter or RemoveRaftVoter request holds `changing_voters`.
            if let Ok(_guard) = self.changing_voters.try_lock() {
                if let Some(change) = self.due_change(&now, &self.listed_voters(&now).await).await {
                    self.change(change, false).await;
                } else if compared.is_none_or(|at| at.elapsed() >= COMPARE_EVERY) {
                    self.remove_wrong_voters(now.membership_config.membership()).await;
                    compared = Some(Instant::now());
                }
            }
            let membership = now.membership_config.membership();
            if membership.get_joint_config().len() > 1 || membership.non_write_voter_ids().next().is_some() {
                sleep(CHECK_INTERVAL).await;
                continue;
            }
            // No change is pending, so the next round can wait until a heartbeat wakes the thread.
            let due = Instant::now() + CHECK_INTERVAL;
            let next = metrics.wait_for(|m| Instant::now() >= due || m.membership_config != now.membership_config);
            if matches!(timeout(MAX_CHECK_INTERVAL, next).await, Ok(Err(_))) {
                return;
            }
        }
    }

    /// Removes voters that share their `node.id` with another voter and no longer respond, and voters that are not in
    /// `controller.quorum.voters`.
    async fn remove_wrong_voters(&self, membership: &Membership) {
        let node_of = |id| Some((id, membership.get_node(&id)?));
        let nodes: BTreeMap<RaftId, &QuorumNode> = membership.voter_ids().filter_map(node_of).collect();
        let voters: BTreeMap<RaftId, BrokerId> = nodes.iter().map(|(id, node)| (*id, node.node_id)).collect();
        let node_ids: BTreeSet<BrokerId> = voters.values().copied().collect();
        if node_ids.len() == voters.len() && self.node.address_book.listed().is_empty() {
            return;
        }
        let responses = self.node.describe(self.node.all_addresses_of(nodes.values().copied())).await;
        let alive = responses.iter().map(|response| response.raft_id).collect();
        let gone = stale_voters(&voters, &alive);
        let demoted = unlisted(&voters, &responses);
        // A stale voter, whose process is gone, is removed completely. A voter that is missing from
        // `controller.quorum.voters` becomes a learner, because it still needs the metadata.
        let (removed, retain) = if gone.is_empty() { (demoted, true) } else { (gone, false) };
        if removed.is_empty() {
            return;
        }
        let names: Vec<String> = removed.iter().map(|id| format!("node {} (member {id})", voters[id])).collect();
        let reason = if retain { "it is not in controller.quorum.voters" } else { "another voter has its node.id" };
        tracing::info!("{} is no longer a voter: {reason}", names.join(", "));
        let next = voters.into_keys().filter(|id| !removed.contains(id)).collect();
        self.change(ChangeMembers::ReplaceAllVoters(next), retain).await;
    }

    /// Returns the node ids that should be voters according to `controller.quorum.voters`.
    async fn listed_voters(&self, metrics: &Metrics) -> BTreeSet<BrokerId> {
        let own = self.node.address_book.listed();
        let voters: BTreeSet<RaftId> = metrics.membership_config.membership().voter_ids().collect();
        if own.len() <= 1 {
            // Ignore a `controller.quorum.voters` with at most one entry. Such a value only describes how a single-node
            // cluster began. Other controllers may have joined since, and an operator may have removed this controller
            // from the voters. Enforcing the value would undo those changes.
            BTreeSet::new()
        } else if voters.contains(&metrics.id) {
            own.into_keys().collect()
        } else {
            // This leader was removed from the voters, but leads until it stops. Its own `controller.quorum.voters` is
            // outdated, so ask the current voters for their values of that setting.
            listed_by_all(&voters, &self.node.describe_members(metrics).await)
        }
    }

    async fn due_change(
        &self,
        metrics: &Metrics,
        listed: &BTreeSet<BrokerId>,
    ) -> Option<ChangeMembers<RaftId, QuorumNode>> {
        let membership = metrics.membership_config.membership();
        let configurations = membership.get_joint_config();
        let voters = configurations.last()?.clone();
        if configurations.len() > 1 {
            return Some(ChangeMembers::ReplaceAllVoters(voters));
        }
        let node_of = |id: RaftId| membership.get_node(&id);
        let awaits = |id: &RaftId| {
            node_of(*id).is_some_and(|it| awaits_promotion(membership, (*id, it.node_id), listed.contains(&it.node_id)))
        };
        let learners: Vec<RaftId> = membership.non_write_voter_ids().filter(awaits).collect();
        if learners.is_empty() {
            return None;
        }
        let others = voters.iter().chain(&learners).filter(|id| **id != metrics.id);
        let addresses = self.node.all_addresses_of(others.filter_map(|id| node_of(*id)));
        let alive =
            self.node.describe(addresses).await.iter().map(|response| response.raft_id).chain([metrics.id]).collect();
        // Give up if the membership has changed while the other controllers were queried.
        let now = self.node.metrics().borrow().clone();
        if now.membership_config != metrics.membership_config {
            return None;
        }
        learners.into_iter().find_map(|id| change_for_learner(membership, id, self.has_caught_up(id, &now), &alive))
    }

    pub(super) fn has_caught_up(&self, id: RaftId, metrics: &Metrics) -> bool {
        let matched = metrics.replication.as_ref().and_then(|r| r.get(&id).copied().flatten());
        let last = metrics.last_log_index.unwrap_or(0);
        matched.is_some_and(|log_id| log_id.index + MAX_PROMOTION_LAG >= last)
    }
}
