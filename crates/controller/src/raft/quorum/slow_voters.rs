//! Keeps the quorum working while it cannot form a majority without a voter that has a slow disk.
//!
//! A voter responds to a vote or an append only after a flush. Raft's timeouts are therefore extended according to the
//! flush time of the fastest majority of voters. A slow voter outside that majority has no effect on the timeouts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_rpc::raft as pb;
use raftsman_types::CollectMap;

use super::Quorum;
use crate::raft::types::{Metrics, RaftId, Vote};

/// A disk whose flush takes longer than this is considered stalled, and no timeout is extended for it.
const MAX_FLUSH_TIME: Duration = Duration::from_secs(2);
/// The pause between polls of the voters' flush times, which is also the timeout of each poll.
const MEASURE_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct SlowVoters {
    majority_flush_time: Mutex<Duration>,
    /// The candidate and term of the latest vote request, which `is_superseded` uses to skip obsolete requests.
    last_request: Mutex<Option<Vote>>,
}

/// Returns the shortest time within which a majority of `voters` can flush. Returns `None` if no majority has reported
/// flush times of at most `MAX_FLUSH_TIME`.
fn flush_time_of_majority(voters: &BTreeSet<RaftId>, flush_times: &BTreeMap<RaftId, Duration>) -> Option<Duration> {
    let mut times: Vec<Duration> = voters.iter().filter_map(|id| flush_times.get(id).copied()).collect();
    times.sort_unstable();
    times.get(voters.len() / 2).copied().filter(|time| *time <= MAX_FLUSH_TIME)
}

impl Quorum {
    pub(super) fn majority_flush_time(&self) -> Duration {
        *self.slow_voters.majority_flush_time.lock()
    }

    /// Adapts the timeouts to the flush times of the voters that have responded.
    pub(super) fn adapt_to_flush_times(&self, metrics: &Metrics, responses: &[(RaftId, pb::LogPositionReply)]) {
        let others = responses.iter().map(|(id, response)| (*id, Duration::from_millis(response.flush_ms)));
        let flush_times = others.chain([(metrics.id, self.log.expected_flush_time())]).collect_map();
        let voter_sets = metrics.membership_config.membership().get_joint_config();
        let time = voter_sets.iter().filter_map(|voters| flush_time_of_majority(voters, &flush_times)).max();
        // The configured timeouts already cover flushes shorter than half a heartbeat interval.
        let time = time.filter(|time| *time >= self.heartbeat_interval() / 2);
        *self.slow_voters.majority_flush_time.lock() = time.unwrap_or_default();
        self.update_pace();
    }

    /// Polls the voters for their flush times, but only while one of these conditions holds: there is no leader, a
    /// majority of voters is slow to acknowledge, or every majority is known to include a slow disk.
    pub async fn measure_flush_times(self: Arc<Quorum>) {
        let late = 3 * self.heartbeat_interval();
        let is_due = |metrics: &Metrics| {
            metrics.current_leader.is_none()
                || metrics.millis_since_quorum_ack.is_some_and(|ms| Duration::from_millis(ms) > late)
                || !self.majority_flush_time().is_zero()
        };
        let mut updates = self.metrics();
        while updates.wait_for(is_due).await.is_ok() {
            let metrics = updates.borrow().clone();
            let responses = self.positions(None, &metrics, self.with_distance(MEASURE_INTERVAL)).await;
            self.adapt_to_flush_times(&metrics, &responses);
            tokio::time::sleep(MEASURE_INTERVAL).await;
        }
    }

    /// Waits until Raft has finished any flush in progress, and returns whether the candidate of `vote` has started a
    /// later election in the meantime. The caller skips such obsolete vote requests, because a slow voter that flushed
    /// a vote for every request would fall further and further behind.
    pub(in crate::raft) async fn is_superseded(&self, vote: Vote) -> bool {
        *self.slow_voters.last_request.lock() = Some(vote);
        let is_running = self.raft.is_initialized().await.is_ok();
        let last = *self.slow_voters.last_request.lock();
        is_running && last.is_some_and(|last| last.leader_id.node_id == vote.leader_id.node_id && last > vote)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_voter_matters_only_if_the_majority_depends_on_it() {
        let of = |times: &[(RaftId, u64)]| {
            let times = times.iter().map(|(id, ms)| (*id, Duration::from_millis(*ms))).collect();
            flush_time_of_majority(&BTreeSet::from([1, 2, 3]), &times).map(|time| time.as_millis())
        };
        assert_eq!(of(&[(1, 2), (2, 300), (3, 4)]), Some(4));
        assert_eq!(of(&[(1, 2), (2, 300)]), Some(300));
        assert_eq!(of(&[(1, 2), (2, 300), (9, 1)]), Some(300), "an observer does not help");
        assert_eq!(of(&[(2, 300)]), None, "an isolated leader resigns as soon as usual");
        assert_eq!(of(&[(1, 2), (2, 2001)]), None);
    }
}
