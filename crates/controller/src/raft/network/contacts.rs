use std::collections::BTreeMap;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;

use crate::raft::types::{LogId, Metrics, RaftId, Vote};

/// Tracks, while this controller is the leader, when each member last responded and when it was last caught up.
#[derive(Debug, Default)]
pub(in crate::raft) struct Contacts(Mutex<ContactState>);

#[derive(Debug, Default)]
struct ContactState {
    by_member: BTreeMap<RaftId, Contact>,
    /// When `compare_logs` last ran, and the leader's last log index at that time.
    last_check: Option<(Instant, u64)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Contact {
    pub responded_at: Option<Instant>,
    pub caught_up: Option<Instant>,
    /// The last entry that the member acknowledged, and the leader's vote at that time. The vote identifies the
    /// leadership during which the entry was acknowledged.
    matched: Option<(Vote, LogId)>,
}

impl Contacts {
    /// Records that the member has responded to a Raft request.
    pub fn record_response(&self, member: RaftId) {
        self.0.lock().by_member.entry(member).or_default().responded_at = Some(Instant::now());
    }

    pub fn record_match(&self, member: RaftId, vote: Vote, log_id: Option<LogId>) {
        let mut state = self.0.lock();
        let matched = &mut state.by_member.entry(member).or_default().matched;
        // The response to a heartbeat can arrive after that to a later append.
        let before = matched.filter(|(then, _)| *then == vote).map(|(_, log_id)| log_id);
        *matched = log_id.max(before).map(|log_id| (vote, log_id));
    }

    /// Whether the member has acknowledged the log up to `log_id` during the leadership that `vote` identifies.
    pub fn has_matched(&self, member: RaftId, vote: Vote, log_id: Option<LogId>) -> bool {
        self.of(member).matched.is_some_and(|(then, matched)| then == vote && log_id <= Some(matched))
    }

    /// Updates when each member was last caught up with the leader's log. The leader calls this several times a second.
    ///
    /// If a member has reached the index at which the leader's log ended during the previous call, the member is
    /// considered caught up as of that call. Without this rule, no member would ever be caught up with a leader that
    /// appends continuously.
    pub fn compare_logs(&self, metrics: &Metrics) {
        let Some(replication) = &metrics.replication else { return };
        let now = (Instant::now(), metrics.last_log_index.unwrap_or(0));
        let mut state = self.0.lock();
        let before = state.last_check.replace(now);
        let members = metrics.membership_config.membership();
        state.by_member.retain(|id, _| members.get_node(id).is_some());
        for (id, matched) in replication {
            let (Some(matched), Some(contact)) = (matched, state.by_member.get_mut(id)) else { continue };
            let reached = [Some(now), before].into_iter().flatten().find(|(_, end)| matched.index >= *end);
            if let (Some((at, _)), Some(responded_at)) = (reached, contact.responded_at) {
                contact.caught_up = Some(at.min(responded_at));
            }
        }
    }

    pub fn of(&self, member: RaftId) -> Contact {
        self.0.lock().by_member.get(&member).copied().unwrap_or_default()
    }
}
