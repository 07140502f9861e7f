//! This controller's view of the quorum's leader and members.

use std::sync::Arc;

use openraft::errors::Fatal;
use openraft::{Instant, ServerState};
use raftsman_net::runtime::boxed;
use tokio::sync::watch;

use super::{LEADER_PACE, Quorum, RESTART};
use crate::raft::membership::voter_sets::is_majority;
use crate::raft::network::contacts::Contact;
use crate::raft::types::pace::{PacedInstant, set_pace};
use crate::raft::types::{Metrics, QuorumNode, RaftId, Vote};

/// The quorum as this controller sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct QuorumState {
    /// The term in which this controller is the leader. `None` if it is not the leader, or if no majority responds.
    pub leads_in_term: Option<u64>,
    /// The leader, if known.
    pub leader: Option<QuorumNode>,
    pub leader_address: Option<String>,
    pub members: Vec<Member>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Member {
    raft_id: RaftId,
    pub node: QuorumNode,
    pub address: String,
    pub is_voter: bool,
    /// The member's last log index, or 0 if unknown. Only the leader knows the index of other members.
    pub last_log_index: u64,
}

/// Returns the leader and its term according to Raft, which keeps a silent leader until an election starts.
pub(super) fn current_leader(metrics: &Metrics) -> Option<Vote> {
    metrics.current_leader.map(|id| Vote::new_committed(metrics.current_term, id))
}

impl Quorum {
    /// Records that `vote` identifies an elected leader, and counts the election if that leader is new.
    pub(super) fn note_leader(&self, vote: Vote) {
        self.newest_leader.send_if_modified(|known| {
            let is_newer = known.is_none_or(|(known, _)| vote > known);
            if is_newer {
                *known = Some((vote, PacedInstant::now()));
                self.elections.add(1);
            }
            is_newer
        });
    }

    /// Detects that the leader has lost its majority, or this follower its leader. Must run on Raft's thread. Returns
    /// whether the last contact is so recent that it lasts for at least another lease.
    pub(super) fn check_contact(&self) -> bool {
        let metrics = self.metrics();
        let metrics = metrics.borrow();
        let leads = metrics.state == ServerState::Leader;
        if let Some(own) = current_leader(&metrics).filter(|_| leads) {
            self.note_leader(own);
        }
        let (contact, limit) = match leads {
            true => (metrics.last_quorum_acked, self.lease),
            false => (metrics.last_leader_contact, 2 * self.lease),
        };
        let is_alone = leads && is_majority(metrics.membership_config.membership(), |id| id == metrics.id);
        let is_silent = |since: PacedInstant| contact.map_or(since, |at| since.max(*at)).elapsed() > limit;
        let lost =
            self.newest_leader.borrow().filter(|(_, since)| !is_alone && is_silent(*since)).map(|(vote, _)| vote);
        self.lost_leader.send_if_modified(|before| std::mem::replace(before, lost) != lost);
        let pace = self.pace();
        set_pace(match (leads, lost) {
            (true, None) => pace * f64::from(LEADER_PACE),
            // The pauses between its probes must outlast its followers' leases, or they could never vote for another.
            (true, Some(_)) => pace.max(self.delays.lock().longest_lease.div_duration_f64(self.lease)),
            (false, _) => pace,
        });
        is_alone || contact.is_some_and(|at| (*at).elapsed() < self.lease / 2)
    }

    /// Returns the leader that the brokers should use.
    ///
    /// A leader without a majority keeps its role in Raft until it hears of a successor. If it still responded to
    /// heartbeats, its brokers would keep leading partitions for which the majority has elected new leaders.
    pub(in crate::raft) fn leader(&self) -> Option<(RaftId, QuorumNode)> {
        let metrics = self.metrics();
        let metrics = metrics.borrow();
        // With a slow disk, the metrics show a new leader seconds after its first request.
        let successor = self.newest_leader.borrow().map(|(vote, _)| vote).filter(|vote| *vote > metrics.vote);
        let leader = successor.or(current_leader(&metrics))?;
        if *self.lost_leader.borrow() == Some(leader) || *self.stalled.borrow() {
            return None;
        }
        let id = leader.leader_id.node_id;
        Some((id, metrics.membership_config.membership().get_node(&id)?.clone()))
    }

    pub fn watch_state(self: &Arc<Quorum>) -> watch::Receiver<QuorumState> {
        let sender = watch::Sender::new(self.state());
        let receiver = sender.subscribe();
        let quorum = self.clone();
        tokio::spawn(boxed(async move {
            let mut metrics = quorum.metrics();
            let mut stalled = quorum.watch_stalls();
            let mut newest_leader = quorum.newest_leader.subscribe();
            let mut lost_leader = quorum.lost_leader.subscribe();
            loop {
                let changed = tokio::select! {
                    changed = metrics.changed() => changed,
                    changed = stalled.changed() => changed,
                    changed = newest_leader.changed() => changed,
                    changed = lost_leader.changed() => changed,
                };
                if changed.is_err() || sender.is_closed() {
                    return;
                }
                let state = quorum.state();
                sender.send_if_modified(|before| {
                    let changed = *before != state;
                    *before = state;
                    changed
                });
                let stopped = metrics.borrow().running_state.clone().err();
                match stopped {
                    None => {}
                    Some(Fatal::Stopped) => return,
                    Some(fatal) => quorum.fail(format!("the metadata quorum stopped on this node: {fatal}. {RESTART}")),
                }
            }
        }));
        receiver
    }

    /// Returns the current leader and members, as this controller sees them.
    pub fn state(&self) -> QuorumState {
        let metrics = self.metrics().borrow().clone();
        let membership = metrics.membership_config.membership().clone();
        let voters: std::collections::BTreeSet<RaftId> = membership.voter_ids().collect();
        let members = membership
            .nodes()
            .map(|(id, node)| Member {
                raft_id: *id,
                node: node.clone(),
                address: self.address_book.address_of(node),
                is_voter: voters.contains(id),
                last_log_index: self.known_log_index(*id, &metrics),
            })
            .collect();
        let (leader_id, leader) = self.leader().unzip();
        let leads = metrics.state == ServerState::Leader && leader_id == Some(metrics.id);
        QuorumState {
            leads_in_term: leads.then_some(metrics.current_term),
            leader_address: leader.as_ref().map(|node| self.address_book.address_of(node)),
            leader,
            members,
        }
    }

    /// Returns the times at which a member last responded and was last caught up. Only the leader tracks these times.
    pub fn contact(&self, member: &Member) -> Contact {
        self.contacts.of(member.raft_id)
    }

    fn known_log_index(&self, id: RaftId, metrics: &Metrics) -> u64 {
        if id == metrics.id {
            return metrics.last_log_index.unwrap_or(0);
        }
        let matched = metrics.replication.as_ref().and_then(|r| r.get(&id).copied().flatten());
        matched.map_or(0, |log_id| log_id.index)
    }
}
