//! Replaces a dead leader within tens of milliseconds.
//!
//! Raft's own timers need most of a second: votes are rejected during the leader's lease, and a follower waits for the
//! lease and its own timeout. To be faster, every member keeps a stream open to the leader, and considers the leader
//! dead if the stream breaks and a new connection fails. A report by another member alone starts no election, because
//! the leader may be alive.
//!
//! The surviving members then exchange their last log ids. Each voter starts one election, because voting for itself
//! stops a voter from honoring the dead leader's lease. After that, only the member with the most up-to-date log
//! repeats the election until there is a leader. If all voters repeated it, a voter with a shorter log and a higher id
//! would keep overriding the best candidate.
//!
//! A leader whose node is demoted for being slow, or that reports a shortage of CPU, is replaced in the same way,
//! because openraft cannot transfer leadership.
//!
//! The timeouts here are for controllers that are close to each other. `with_distance` extends them for distant ones.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::ServerState;
use raftsman_rpc::raft as pb;
use tokio::time::{Instant, timeout};

use super::Quorum;
use crate::raft::membership::voter_sets::is_majority;
use crate::raft::network::peers::{Dial, dial};
use crate::raft::types::convert::log_id_from_pb;
use crate::raft::types::{Metrics, QuorumNode, RaftId};

/// The initial timeout for asking the other voters for their last log ids.
const POSITION_TIMEOUT: Duration = Duration::from_millis(40);
/// How long the member with the most up-to-date log waits before it first repeats an election that it has not won yet.
/// The wait doubles each time. A new election cancels the previous one, which needs two flushes, so with a fixed short
/// wait no election would complete on a slow disk.
const REPEAT: Duration = Duration::from_millis(12);
/// The length of an election round: how long the voter with the most up-to-date log gets to win before the voters
/// compare their logs again.
const BEST_MEMBER_TIMEOUT: Duration = Duration::from_millis(300);
/// The number of flushes that a voter may have to wait for before it grants a vote, including flushes that are already
/// queued.
const FLUSHES_PER_ELECTION: u32 = 4;
/// How long the fast failover keeps starting elections before it falls back to Raft's election timeout.
const FAST_ELECTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The backoff before reopening the stream that monitors the leader, if the stream ended but the leader is alive.
const REOPEN: Duration = Duration::from_millis(20);
/// How long a controller may take to accept a connection. Connections to a killed container hang instead of being
/// refused.
const DIAL_TIMEOUT: Duration = Duration::from_millis(100);
const OPEN_TIMEOUT: Duration = Duration::from_millis(250);
/// The minimum time between attempts to replace a slow Raft leader. Each attempt may leave the quorum briefly without a
/// leader, so attempts must be rare.
const HANDOVER_INTERVAL: Duration = Duration::from_secs(10);

/// The role of a surviving member while the leader is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// This member has the most up-to-date log, and starts elections until it wins.
    Lead,
    /// This member waits, because another member's log is more up to date.
    Wait,
    /// This member starts no election, because it is not a voter or no majority responds.
    Watch,
}

/// Why a follower checks whether its leader must be replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Suspicion {
    /// The stream to the leader has ended or cannot be opened, or another member reports the leader as dead.
    Unreachable,
    /// A different member responds at the leader's address.
    OtherMember,
    Demoted,
    ShortOfCpu,
}

impl Quorum {
    /// Monitors each successive leader, and starts an election if it dies or is slow. Runs until Raft stops.
    pub async fn watch_leaders(self: Arc<Quorum>) {
        let mut metrics = self.metrics();
        let mut watched = None;
        let mut handover_at = Instant::now();
        loop {
            let leader = self.other_leader(&metrics.borrow_and_update());
            let alive = match leader {
                None => metrics.changed().await.is_ok(),
                Some((id, node)) => self.follow(id, &node, &mut watched, &mut handover_at).await,
            };
            if !alive {
                return;
            }
        }
    }

    fn other_leader(&self, metrics: &Metrics) -> Option<(RaftId, QuorumNode)> {
        let id = metrics.current_leader.filter(|id| *id != metrics.id)?;
        Some((id, metrics.membership_config.membership().get_node(&id)?.clone()))
    }

    /// Waits for a sign that `leader` is dead or slow, such as a broken stream, and starts an election if that is
    /// confirmed. Also returns when the leader changes. Returns false only if Raft has stopped.
    async fn follow(
        &self,
        leader: RaftId,
        node: &QuorumNode,
        watched: &mut Option<RaftId>,
        handover_at: &mut Instant,
    ) -> bool {
        let mut metrics = self.metrics();
        let suspicion = tokio::select! {
            suspicion = self.hold_stream(leader, node, watched) => suspicion,
            () = self.leader_suspected.notified() => Suspicion::Unreachable,
            () = self.wait_until_handover_due(node, *handover_at) => Suspicion::Demoted,
            changed = metrics.wait_for(|m| m.current_leader != Some(leader)) => return changed.is_ok(),
        };
        // If this member was connected to the leader before, and a different Raft id now responds at the leader's
        // address, the leader's node has restarted with an empty disk. The old leader is then gone for good.
        let is_gone = suspicion == Suspicion::OtherMember && *watched == Some(leader);
        let is_short_of_cpu = suspicion == Suspicion::ShortOfCpu;
        if is_gone || self.is_dead_everywhere(node).await {
            tracing::info!(
                "the active controller, node {}, no longer accepts connections: electing another one",
                node.node_id
            );
            self.replace(leader).await;
        } else if Instant::now() >= *handover_at && (is_short_of_cpu || self.should_take_over_from(node)) {
            // Do not count on the leader's vote: its log may be longer, and then nobody would win.
            if self.own_role(leader, self.with_distance(BEST_MEMBER_TIMEOUT)).await != Role::Watch {
                let cause = if is_short_of_cpu { "short of CPU" } else { "demoted" };
                tracing::info!("the active controller, node {}, is {cause}: electing another one", node.node_id);
                self.replace(leader).await;
            }
            *handover_at = Instant::now() + HANDOVER_INTERVAL;
        } else {
            tokio::time::sleep(REOPEN).await;
        }
        true
    }

    fn is_demoted(&self) -> bool {
        self.feed.image().is_demoted(self.node_id())
    }

    fn should_take_over_from(&self, leader: &QuorumNode) -> bool {
        self.feed.image().is_demoted(leader.node_id) && !self.is_demoted()
    }

    /// Waits until this member should replace a leader that is demoted for being slow. Waits at least until `earliest`.
    async fn wait_until_handover_due(&self, leader: &QuorumNode, earliest: Instant) {
        tokio::time::sleep_until(earliest).await;
        let mut versions = self.feed.watch_version();
        while !self.should_take_over_from(leader) && versions.changed().await.is_ok() {}
    }

    async fn is_dead_everywhere(&self, node: &QuorumNode) -> bool {
        for (host, port) in self.address_book.addresses_of(node) {
            if dial(&host, port, self.with_distance(DIAL_TIMEOUT)).await == Dial::Connected {
                return false;
            }
        }
        true
    }

    /// Opens a stream to the leader, and waits until the stream ends or fails to open. Also returns if the leader
    /// reports a shortage of CPU, unless this member is slow too.
    async fn hold_stream(&self, leader: RaftId, node: &QuorumNode, watched: &mut Option<RaftId>) -> Suspicion {
        let address = self.address_book.address_of(node);
        let Ok(mut client) = self.peers.client(&address) else { return Suspicion::Unreachable };
        let request = pb::StandRequest { envelope: Some(self.envelope(leader)) };
        match timeout(self.with_distance(OPEN_TIMEOUT), client.stand(request)).await {
            Ok(Ok(stream)) => {
                *watched = Some(leader);
                let mut stream = stream.into_inner();
                while let Ok(Some(report)) = stream.message().await {
                    if report.is_short_of_cpu && !self.starvation.has_recent_pause() && !self.is_demoted() {
                        return Suspicion::ShortOfCpu;
                    }
                }
                Suspicion::Unreachable
            }
            Ok(Err(status)) => {
                self.address_book.mark_missed(node, &address);
                match status.code() {
                    tonic::Code::FailedPrecondition => Suspicion::OtherMember,
                    _ => Suspicion::Unreachable,
                }
            }
            Err(_) => {
                self.address_book.mark_missed(node, &address);
                Suspicion::Unreachable
            }
        }
    }

    pub(super) fn envelope(&self, to: RaftId) -> pb::Envelope {
        let cluster_id = self.identity.binding().map(|binding| binding.cluster_id.to_string()).unwrap_or_default();
        pb::Envelope { cluster_id, from: self.identity.raft_id(), to }
    }

    /// Starts elections until the leader `dead` is replaced or `FAST_ELECTION_TIMEOUT` expires. A voter rejects all
    /// candidates while the old leader's lease lasts, unless it has started an election itself. So in the first round,
    /// every voter starts one.
    async fn replace(&self, dead: RaftId) {
        let give_up = Instant::now() + FAST_ELECTION_TIMEOUT;
        let mut position_timeout = self.with_distance(POSITION_TIMEOUT);
        let mut repeat = self.with_distance(REPEAT);
        let round_timeout = self.with_distance(BEST_MEMBER_TIMEOUT);
        let mut is_first = true;
        while Instant::now() < give_up && !self.wait_for_new_leader(dead, Duration::ZERO).await {
            match self.own_role(dead, position_timeout).await {
                Role::Watch => {
                    self.wait_for_new_leader(dead, POSITION_TIMEOUT).await;
                }
                Role::Wait if is_first => {
                    self.elect_unless_replaced(dead).await;
                    is_first = false;
                    self.wait_for_new_leader(dead, round_timeout).await;
                }
                Role::Wait => {
                    self.wait_for_new_leader(dead, round_timeout).await;
                }
                Role::Lead => {
                    is_first = false;
                    self.elect_until_replaced(dead, &mut repeat).await;
                    self.wait_for_new_leader(dead, FLUSHES_PER_ELECTION * self.majority_flush_time()).await;
                }
            }
            position_timeout = (position_timeout * 2).min(round_timeout);
        }
    }

    /// Compares the logs of the surviving members to find this member's role.
    async fn own_role(&self, dead: RaftId, position_timeout: Duration) -> Role {
        let metrics = self.metrics().borrow().clone();
        let membership = metrics.membership_config.membership();
        if membership.voter_ids().all(|id| id != metrics.id) {
            return Role::Watch;
        }
        let survivors = self.positions(Some(dead), &metrics, position_timeout).await;
        self.adapt_to_flush_times(&metrics, &survivors);
        let alive: BTreeSet<RaftId> = survivors.iter().map(|(id, _)| *id).chain([metrics.id]).collect();
        let configurations = membership.get_joint_config();
        let majority_lives = configurations.iter().all(|set| set.intersection(&alive).count() > set.len() / 2);
        let own_last = self.last_log_id();
        let own = (own_last, Reverse(metrics.id));
        let is_best =
            survivors.iter().all(|(id, it)| own > (it.last_log_id.as_ref().map(log_id_from_pb), Reverse(*id)));
        tracing::debug!(
            dead,
            ?own_last,
            ?survivors,
            majority_lives,
            is_best,
            "the remaining voters have reported their log positions"
        );
        match (majority_lives, is_best) {
            (false, _) => Role::Watch,
            (true, true) => Role::Lead,
            (true, false) => Role::Wait,
        }
    }

    /// Repeats the election with a growing backoff, for at most one round (`BEST_MEMBER_TIMEOUT`). An election
    /// completes only after two more flushes: the other voters flush their votes, and this member flushes as the new
    /// leader. Starting a new election sooner would cancel it, and cause more flushes on every member. So the backoff
    /// is at least twice the time that this member took to flush its own vote.
    async fn elect_until_replaced(&self, dead: RaftId, repeat: &mut Duration) {
        let round_timeout = self.with_distance(BEST_MEMBER_TIMEOUT);
        let deadline = Instant::now() + round_timeout;
        loop {
            let term = self.metrics().borrow().current_term;
            let called = Instant::now();
            self.elect_unless_replaced(dead).await;
            let mut metrics = self.metrics();
            let has_voted = timeout(round_timeout, metrics.wait_for(|m| m.current_term > term)).await.is_ok();
            tracing::debug!(has_voted, in_ms = called.elapsed().as_millis(), "started an election");
            let pause = (*repeat).max(2 * called.elapsed()).min(round_timeout);
            if self.wait_for_new_leader(dead, pause).await || Instant::now() >= deadline {
                return;
            }
            *repeat *= 2;
        }
    }

    /// Starts an election unless a leader other than `dead` has been elected. Reads Raft's state directly, because
    /// openraft's metrics lag behind: they show a new leader only after that leader's vote is flushed.
    async fn elect_unless_replaced(&self, dead: RaftId) {
        let vote = self.raft.with_raft_state(|state| *state.vote_ref()).await;
        let is_replaced = vote.is_ok_and(|vote| vote.committed && vote.leader_id.node_id != dead);
        if !is_replaced {
            self.elect().await;
        }
    }

    /// Waits up to `limit` for a leader other than `dead`, and returns whether there is one.
    async fn wait_for_new_leader(&self, dead: RaftId, limit: Duration) -> bool {
        let mut metrics = self.metrics();
        let replaced = metrics.wait_for(|m| m.current_leader.is_some_and(|id| id != dead));
        matches!(timeout(limit, replaced).await, Ok(Ok(_)))
    }

    /// Asks the other voters, except `dead`, for their log positions. Returns the responses that arrive within `limit`.
    pub(super) async fn positions(
        &self,
        dead: Option<RaftId>,
        metrics: &Metrics,
        limit: Duration,
    ) -> Vec<(RaftId, pb::LogPositionReply)> {
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<RaftId> =
            membership.voter_ids().filter(|id| Some(*id) != dead && *id != metrics.id).collect();
        let asked: FuturesUnordered<_> = voters
            .into_iter()
            .filter_map(|id| Some((id, membership.get_node(&id)?)))
            .map(|(id, node)| async move {
                let position = timeout(limit, self.position(id, node, dead)).await.ok()?;
                Some((id, position?))
            })
            .collect();
        asked.filter_map(std::future::ready).collect().await
    }

    /// Asks one voter for its log position. Tries each of the voter's addresses twice, because the first attempt may
    /// use a cached connection to a process that has since restarted.
    async fn position(&self, id: RaftId, node: &QuorumNode, dead: Option<RaftId>) -> Option<pb::LogPositionReply> {
        for attempt in 0..2 * self.address_book.addresses_of(node).len() {
            let address = self.address_book.address_of(node);
            let mut client = self.peers.client(&address).ok()?;
            let request = pb::LogPositionRequest { envelope: Some(self.envelope(id)), dead_leader: dead.unwrap_or(0) };
            if let Ok(reply) = client.log_position(request).await {
                return Some(reply.into_inner());
            }
            if attempt % 2 == 1 {
                self.address_book.mark_missed(node, &address);
            }
        }
        None
    }

    /// Starts an election now, unless this controller is currently not allowed to be a candidate (see `Participation`).
    pub(super) async fn elect(&self) {
        if self.may_campaign()
            && let Err(error) = self.raft.trigger().elect().await
        {
            tracing::warn!(%error, "cannot start an election");
        }
    }

    /// Whether the other voters need this member's vote, and cannot get it because their logs are shorter.
    async fn is_only_candidate(&self) -> bool {
        let metrics = self.metrics().borrow().clone();
        let others = self.positions(None, &metrics, self.with_distance(POSITION_TIMEOUT)).await;
        let newest = others.iter().map(|(_, it)| it.last_log_id.as_ref().map(log_id_from_pb)).max();
        let responds = |id| others.iter().any(|(other, _)| *other == id);
        newest.is_some_and(|newest| newest < self.last_log_id())
            && !is_majority(metrics.membership_config.membership(), responds)
            && self.state().leader.is_none()
    }

    /// Enables or disables the elections that Raft starts after its election timeout.
    pub(super) fn update_election_timer(&self) {
        self.raft.runtime_config().elect(self.may_campaign() && !self.starvation.defers_elections());
    }

    /// If this controller loses its leadership and knows no other leader, starts an election immediately instead of
    /// waiting for Raft's election timeout. A node that is demoted or has just been paused starts no such election, so
    /// that another node wins, unless none can.
    pub async fn elect_after_lost_leadership(self: Arc<Quorum>) {
        let mut metrics = self.metrics();
        let mut led = false;
        while metrics.changed().await.is_ok() {
            let (state, leader) = {
                let metrics = metrics.borrow_and_update();
                (metrics.state, metrics.current_leader)
            };
            let is_slow = || self.is_demoted() || self.starvation.defers_elections();
            if led
                && matches!(state, ServerState::Follower | ServerState::Candidate)
                && leader.is_none()
                && (!is_slow() || self.is_only_candidate().await)
            {
                self.elect().await;
            }
            led = state == ServerState::Leader;
        }
    }
}
