//! This controller's view of the quorum's leader and members.

use std::sync::Arc;

use openraft::ServerState;
use openraft::error::Fatal;
use raftsman_net::runtime::boxed;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Quorum, RESTART};
use crate::raft::network::contacts::Contact;
use crate::raft::types::pace::real;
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

impl Quorum {
    /// Records that a leader has sent a request to this controller. `vote` identifies that leader and its term.
    pub(super) fn note_leader(&self, vote: Vote) {
        self.announced_leader.send_if_modified(|known| {
            let is_newer = Some(vote) > *known;
            if is_newer {
                *known = Some(vote);
            }
            is_newer
        });
    }

    pub fn watch_state(self: &Arc<Quorum>) -> watch::Receiver<QuorumState> {
        let sender = watch::Sender::new(self.state());
        let receiver = sender.subscribe();
        let quorum = self.clone();
        tokio::spawn(boxed(async move {
            let mut metrics = quorum.metrics();
            let mut stalled = quorum.watch_stalls();
            let mut announced_leader = quorum.announced_leader.subscribe();
            let mut last_leader = None;
            loop {
                let changed = tokio::select! {
                    changed = metrics.changed() => changed,
                    changed = stalled.changed() => changed,
                    changed = announced_leader.changed() => changed,
                };
                if changed.is_err() || sender.is_closed() {
                    return;
                }
                let state = quorum.state();
                quorum.count_election(&state, &mut last_leader);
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
        // Report no leader if this controller leads but is partitioned from the majority. In Raft, such a leader keeps
        // its role until it hears of a successor. It can commit nothing, but would still respond to brokers'
        // heartbeats. Those brokers would then keep leading partitions for which the majority has already elected new
        // leaders.
        let is_partitioned = metrics.state == ServerState::Leader && self.is_silent(&metrics);
        // Also report no leader while the metadata store is stalled, because Raft is then blocked and its metrics may
        // be stale.
        let is_out = is_partitioned || *self.stalled.borrow();
        // If a newer leader has sent a request to this controller, report that leader instead of the one in Raft's
        // metrics. With a slow disk, the metrics lag by seconds. Brokers would meanwhile send their heartbeats to this
        // controller, and the new leader would fence them all.
        let successor = self.announced_leader.borrow().filter(|vote| *vote > metrics.vote);
        let leads = metrics.state == ServerState::Leader && !is_out && successor.is_none();
        let leader = successor.map(|vote| vote.leader_id.node_id).or(metrics.current_leader).filter(|_| !is_out);
        let leader = leader.and_then(|id| membership.get_node(&id).cloned());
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

    /// Whether this leader has gone longer than `quorum_silence` without a response from a majority of the voters.
    /// Before the first such response, the time is measured from the start of the leadership.
    fn is_silent(&self, metrics: &Metrics) -> bool {
        if let Some(ms) = metrics.millis_since_quorum_ack {
            return u128::from(ms) > self.quorum_silence.as_millis();
        }
        let mut leads_since = self.leads_since.lock();
        if leads_since.0 != metrics.current_term {
            *leads_since = (metrics.current_term, Instant::now());
        }
        leads_since.1.elapsed() > real(self.quorum_silence)
    }

    fn known_log_index(&self, id: RaftId, metrics: &Metrics) -> u64 {
        if id == metrics.id {
            return metrics.last_log_index.unwrap_or(0);
        }
        let matched = metrics.replication.as_ref().and_then(|r| r.get(&id).copied().flatten());
        matched.map_or(0, |log_id| log_id.index)
    }
}
