//! Decides whether this controller may take part in elections, based on the other controllers' DescribeMember
//! responses. This module does no I/O.
//!
//! Raft is safe only if no voter loses entries. A voter that has lost entries could elect a candidate that lacks them,
//! so it abstains until it has caught up. The exception is when all voters respond: all logs are then known, so the
//! voter may vote for the candidate with the newest log. This exception lets a cluster start after all its nodes were
//! restored from disk snapshots.

use raftsman_rpc::raft::Comparison;
use raftsman_types::BrokerId;

use crate::raft::node::description::Description;
use crate::raft::node::log_report::LogReport;
use crate::raft::types::voter_sets::is_majority;
use crate::raft::types::{LogId, Membership, RaftId};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::raft) enum Participation {
    /// The controller has heard neither from a leader nor from a majority since its start.
    Unverified,
    Full,
    /// This controller's log lacks committed entries that the controller had acknowledged.
    Outdated {
        /// The last log id of the most up-to-date voter. `None` until all voters have responded.
        newest: Option<LogId>,
    },
    /// The quorum has removed this controller's Raft id, but the local log does not contain that change.
    Replaced,
}

impl Participation {
    /// Whether this controller may vote for a candidate whose last log id is `candidate`. The candidate may be this
    /// controller itself.
    pub fn supports(self, candidate: Option<LogId>) -> bool {
        match self {
            Participation::Full => true,
            Participation::Outdated { newest } => newest.is_some() && candidate >= newest,
            Participation::Unverified | Participation::Replaced => false,
        }
    }
}

/// A conflict that forces this controller to stop. Each variant holds the peer response that revealed the conflict.
#[derive(Debug, Clone, Copy)]
pub(super) enum Conflict<'a> {
    /// Another process runs with this controller's Raft id.
    Clone(&'a Description),
    /// `raftsman quorum reform` has created a new quorum that excludes this controller.
    Reformed(&'a Description),
    /// The quorum continues with a history that lacks this controller's committed entries.
    Diverged(&'a Description),
}

/// This controller's own state, which is compared with its peers' responses to decide whether it may vote.
pub(super) struct Own<'a> {
    pub raft_id: RaftId,
    pub node_id: BrokerId,
    pub cluster_id: Option<&'a str>,
    /// The address that this controller advertises.
    pub address: &'a str,
    pub log: LogReport,
    pub membership: Membership,
    /// Whether this controller leads, or has just heard from a leader.
    pub has_leader: bool,
    /// Whether the startup grace period for absent voters has passed.
    pub has_waited: bool,
    pub participation: Participation,
}

impl Own<'_> {
    /// Selects the responses of the other members that share this controller's log history. Returns an error if a
    /// response shows that this controller must stop.
    pub fn peers<'a>(&self, responses: &'a [Description]) -> Result<Vec<&'a Description>, Conflict<'a>> {
        let (same_id, mut peers): (Vec<_>, Vec<_>) = responses
            .iter()
            .filter(|response| self.cluster_id.is_some() && response.cluster_id.as_deref() == self.cluster_id)
            .partition(|response| response.raft_id == self.raft_id);
        // If another process has this controller's Raft id, one of the two runs on a copy of the metadata directory.
        // This process is taken to be the copy, and must stop, if it is still `Unverified` or if the other process
        // responds at this controller's advertised address.
        let is_original = |other: &&Description| {
            other.log.process_id != self.log.process_id
                && (self.participation == Participation::Unverified || other.address == self.address)
        };
        if let Some(original) = same_id.into_iter().find(is_original) {
            return Err(Conflict::Clone(original));
        }
        let has_dropped_this = |peer: &&&Description| {
            peer.log.reformed_at_ms > self.log.reformed_at_ms && !peer.log.has_member(self.raft_id)
        };
        if self.log.last_log_id.is_some()
            && let Some(survivor) = peers.iter().find(has_dropped_this)
        {
            return Err(Conflict::Reformed(survivor));
        }
        peers.retain(|peer| peer.log.reformed_at_ms >= self.log.reformed_at_ms || self.log.has_member(peer.raft_id));
        let (diverged, peers): (Vec<_>, Vec<_>) =
            peers.into_iter().partition(|peer| peer.log.comparison == Comparison::Diverged);
        // The cluster has split if some peers' logs have diverged from this controller's log. This controller must then
        // stop in two cases. Either those peers are a majority of its voters, or one of them leads a quorum with at
        // least as many voters as this controller's quorum (strictly more, if this quorum has a leader too).
        let prevails = |other: &&&Description| {
            is_majority(&self.membership, |id| diverged.iter().any(|it| it.raft_id == id))
                || (other.log.leads && other.log.voters.len() >= self.log.voters.len() + usize::from(self.has_leader))
        };
        if let Some(other) = diverged.iter().find(prevails) {
            return Err(Conflict::Diverged(other));
        }
        Ok(peers)
    }

    /// Returns the last entry that this controller has acknowledged, according to its own and its peers' records. If
    /// the local log ends before that entry, the log was rolled back.
    pub fn acknowledged(&self, peers: &[&Description]) -> Option<LogId> {
        let reports = peers.iter().map(|peer| &peer.log).chain([&self.log]);
        reports.filter_map(|report| report.acknowledged.get(&self.raft_id)).max().copied()
    }

    pub fn decide(&self, peers: &[&Description]) -> Participation {
        let reports = peers.iter().map(|peer| &peer.log).chain([&self.log]);
        let newest = reports.max_by_key(|report| report.last_log_id).unwrap_or(&self.log);
        let is_outdated = self.log.last_log_id < self.acknowledged(peers);
        let is_replaced = match newest.last_log_id > self.log.last_log_id {
            true => self.log.has_member(self.raft_id) && !newest.has_member(self.raft_id),
            false => self.participation == Participation::Replaced,
        };
        if is_replaced && !self.has_leader {
            return Participation::Replaced;
        }
        if is_outdated {
            let all_respond = self.all_respond(newest, peers);
            return Participation::Outdated { newest: newest.last_log_id.filter(|_| all_respond) };
        }
        let is_voter = self.log.voters.contains(&self.raft_id);
        if self.participation != Participation::Unverified || !is_voter || self.has_leader {
            return Participation::Full;
        }
        if self.may_start_election(peers) { Participation::Full } else { Participation::Unverified }
    }

    /// Whether this controller may start an election, given its peers' responses. Called while it knows no leader and
    /// is `Unverified`, that is, has heard neither from a leader nor from a majority since its start.
    fn may_start_election(&self, peers: &[&Description]) -> bool {
        if !self.has_majority(peers) {
            return false;
        }
        // Start no election if a peer is the leader. That leader is about to contact this controller, and an election
        // would only depose it.
        if peers.iter().any(|peer| peer.log.leads) {
            return false;
        }
        // Give absent voters time to start. An absent voter may be the only one that can show that another voter's log
        // has lost entries, for example through a restore from a disk snapshot.
        self.has_waited || self.all_respond(&self.log, peers)
    }

    /// Whether this controller and its peers can elect a leader.
    pub fn has_majority(&self, peers: &[&Description]) -> bool {
        is_majority(&self.membership, |id| id == self.raft_id || peers.iter().any(|it| it.raft_id == id))
    }

    /// Whether every voter in `log` has responded. A node that lost its log returns under a new Raft id. If `log` lists
    /// that id as a member, the node's response also counts for its old id. That is safe because the leader that added
    /// the new id had all entries that were committed under the old id.
    fn all_respond(&self, log: &LogReport, peers: &[&Description]) -> bool {
        let running = peers.iter().map(|it| (it.raft_id, it.node.node_id)).chain([(self.raft_id, self.node_id)]);
        log.voters.iter().all(|voter| {
            let node_id = self.membership.get_node(voter).map(|node| node.node_id);
            running.clone().any(|(id, node)| id == *voter || (Some(node) == node_id && log.has_member(id)))
        })
    }
}
