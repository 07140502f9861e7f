//! This controller's view of the quorum's leader and members.

use std::sync::Arc;

use openraft::errors::Fatal;
use openraft::{Instant, ServerState};
use raftsman_env::runtime::boxed;
use raftsman_env::task::spawn;
use raftsman_types::Counter;
use tokio::sync::watch;

use super::{LEADER_PACE, RESTART, RaftNode};
use crate::raft::network::contacts::Contact;
use crate::raft::types::pace::{PacedInstant, set_pace};
use crate::raft::types::voter_sets::is_majority;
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
pub(in crate::raft) fn current_leader(metrics: &Metrics) -> Option<Vote> {
    metrics.current_leader.map(|id| Vote::new_committed(metrics.current_term, id))
}

/// The leaders that this controller has seen.
#[derive(Default)]
pub(in crate::raft) struct Leaders {
    /// The newest leader that this controller knows of, and since when.
    newest: watch::Sender<Option<(Vote, PacedInstant)>>,
    /// That leader, while it is silent or has no majority.
    lost: watch::Sender<Option<Vote>>,
    elections: Counter,
}

impl Leaders {
    /// Records that `vote` identifies an elected leader, and counts the election if that leader is new.
    pub fn note(&self, vote: Vote) {
        self.newest.send_if_modified(|known| {
            let is_newer = known.is_none_or(|(known, _)| vote > known);
            if is_newer {
                *known = Some((vote, PacedInstant::now()));
                self.elections.add(1);
            }
            is_newer
        });
    }

    pub fn watch_lost(&self) -> watch::Receiver<Option<Vote>> {
        self.lost.subscribe()
    }
}

impl RaftNode {
    /// The number of leaders seen since startup, counting each once per term.
    pub fn elections(&self) -> u64 {
        self.leaders.elections.get()
    }

    /// Detects that the leader has lost its majority, or this follower its leader. Must run on Raft's thread. Returns
    /// whether the last contact is so recent that it lasts for at least another lease.
    pub(in crate::raft) fn check_contact(&self) -> bool {
        let metrics = self.metrics();
        let metrics = metrics.borrow();
        let leads = metrics.state == ServerState::Leader;
        if let Some(own) = current_leader(&metrics).filter(|_| leads) {
            self.leaders.note(own);
        }
        let lease = self.timeouts.lease();
        let (contact, limit) = match leads {
            true => (metrics.last_quorum_acked, lease),
            false => (metrics.last_leader_contact, 2 * lease),
        };
        let is_alone = leads && is_majority(metrics.membership_config.membership(), |id| id == metrics.id);
        let is_silent = |since: PacedInstant| contact.map_or(since, |at| since.max(*at)).elapsed() > limit;
        let lost =
            self.leaders.newest.borrow().filter(|(_, since)| !is_alone && is_silent(*since)).map(|(vote, _)| vote);
        self.leaders.lost.send_if_modified(|before| std::mem::replace(before, lost) != lost);
        let pace = self.timeouts.pace();
        set_pace(match (leads, lost) {
            (true, None) => {
                self.timeouts.leader_pace(metrics.membership_config.membership(), metrics.id) * f64::from(LEADER_PACE)
            }
            // The pauses between its probes must outlast its followers' leases, or they could never vote for another.
            (true, Some(_)) => pace.max(self.timeouts.longest_lease().div_duration_f64(lease)),
            (false, _) => pace,
        });
        is_alone || contact.is_some_and(|at| (*at).elapsed() < lease / 2)
    }

    /// Returns the leader that the brokers should use.
    ///
    /// A leader without a majority keeps its role in Raft until it hears of a successor. If it still responded to
    /// heartbeats, its brokers would keep leading partitions for which the majority has elected new leaders.
    pub(in crate::raft) fn leader(&self) -> Option<(RaftId, QuorumNode)> {
        let metrics = self.metrics();
        let metrics = metrics.borrow();
        // With a slow disk, the metrics show a new leader seconds after its first request.
        let successor = self.leaders.newest.borrow().map(|(vote, _)| vote).filter(|vote| *vote > metrics.vote);
        let leader = successor.or(current_leader(&metrics))?;
        if *self.leaders.lost.borrow() == Some(leader) || *self.stalled.borrow() {
            return None;
        }
        let id = leader.leader_id.node_id;
        Some((id, metrics.membership_config.membership().get_node(&id)?.clone()))
    }

    pub fn watch_state(self: &Arc<RaftNode>) -> watch::Receiver<QuorumState> {
        let sender = watch::Sender::new(self.state());
        let receiver = sender.subscribe();
        let node = self.clone();
        spawn(boxed(async move {
            let mut metrics = node.metrics();
            let mut stalled = node.watch_stalls();
            let mut newest_leader = node.leaders.newest.subscribe();
            let mut lost_leader = node.leaders.lost.subscribe();
            loop {
                let changed = tokio::select! {
                    biased;
                    changed = metrics.changed() => changed,
                    changed = stalled.changed() => changed,
                    changed = newest_leader.changed() => changed,
                    changed = lost_leader.changed() => changed,
                };
                if changed.is_err() || sender.is_closed() {
                    return;
                }
                let state = node.state();
                sender.send_if_modified(|before| {
                    let changed = *before != state;
                    *before = state;
                    changed
                });
                let stopped = metrics.borrow().running_state.clone().err();
                match stopped {
                    None => {}
                    Some(Fatal::Stopped) => return,
                    Some(fatal) => node.fail(format!("the metadata quorum stopped on this node: {fatal}. {RESTART}")),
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
