//! Keeps the quorum working while it cannot form a majority without a voter that has a slow disk.
//!
//! A voter responds to a candidate or a new leader only after a flush. Raft's timeouts are therefore extended according to the
//! flush time of the fastest majority of voters. A slow voter outside that majority has no effect on the timeouts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_types::CollectMap;

use super::Quorum;
use super::succession::Position;
use crate::raft::types::{Membership, RaftId, Vote};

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
    pub(super) fn adapt_to_flush_times(&self, membership: &Membership, positions: &[Position]) {
        let flush_times = positions.iter().map(|it| (it.id, it.flush_time)).collect_map();
        let voter_sets = membership.get_joint_config();
        let time = voter_sets.iter().filter_map(|voters| flush_time_of_majority(voters, &flush_times)).max();
        // The configured timeouts already cover shorter flushes.
        let time = time.filter(|time| *time >= self.heartbeat_interval / 2);
        *self.slow_voters.majority_flush_time.lock() = time.unwrap_or_default();
    }

    /// Polls the voters for their flush times, but only while there is no leader, this controller's disk is slow, or
    /// every majority is known to include a slow disk.
    pub async fn measure_flush_times(self: Arc<Quorum>) {
        let mut metrics = self.metrics();
        loop {
            let is_slow = self.log.flush_duration() > self.lease / 2 || !self.majority_flush_time().is_zero();
            if is_slow || self.leader().is_none() {
                self.positions(None, MEASURE_INTERVAL).await;
                tokio::time::sleep(MEASURE_INTERVAL).await;
            } else if metrics.changed().await.is_err() {
                return;
            }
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
