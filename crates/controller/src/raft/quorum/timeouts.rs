//! Extends Raft's timeouts if the voters are far apart, or if every majority includes a voter with a slow disk.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raftsman_net::Timer;
use raftsman_net::overload::{extend, slowdown};
use raftsman_net::tick::sleep_until_tick;
use tokio::time::sleep;

use super::Quorum;
use super::succession::Position;
use crate::raft::types::{Membership, RaftId};

/// The shortest and the longest pause between measurements.
const MEASURE_EVERY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));
/// The longest round trip and the longest flush for which the timeouts are extended.
const MAX_DELAY: Duration = Duration::from_secs(2);
/// How many round trips are kept per voter. The shortest counts, because a busy machine inflates some of them.
const MAX_SAMPLES: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Delays {
    round_trips: BTreeMap<RaftId, VecDeque<Duration>>,
    /// The shortest time within which a majority can flush. Zero if no majority responds.
    pub flush_time: Duration,
    /// The longest lease among the voters that respond.
    pub longest_lease: Duration,
}

impl Delays {
    /// A voter that has not responded loses its oldest sample, so that it eventually has no effect on the timeouts.
    fn note_round_trips(&mut self, positions: &[Position]) {
        positions.iter().for_each(|it| self.round_trips.entry(it.id).or_default().push_back(it.round_trip));
        self.round_trips.retain(|id, samples| {
            if samples.len() > MAX_SAMPLES || positions.iter().all(|it| it.id != *id) {
                samples.pop_front();
            }
            !samples.is_empty()
        });
    }

    pub fn note_positions(&mut self, membership: &Membership, positions: &[Position]) {
        let of_majority = |voters: &BTreeSet<RaftId>| {
            let mut times: Vec<_> =
                positions.iter().filter(|it| voters.contains(&it.id)).map(|it| it.flush_time).collect();
            times.sort_unstable();
            times.get(voters.len() / 2).copied().filter(|time| *time <= MAX_DELAY)
        };
        self.flush_time = membership.get_joint_config().iter().filter_map(of_majority).max().unwrap_or_default();
        self.longest_lease = positions.iter().map(|it| it.lease).max().unwrap_or_default();
    }

    /// The round-trip time to the farthest voter. A single sample may include the time to connect, and does not count.
    fn farthest(&self) -> Duration {
        let measured = self.round_trips.values().filter(|samples| samples.len() > 1);
        measured.filter_map(|samples| samples.iter().min()).max().copied().unwrap_or_default().min(MAX_DELAY)
    }
}

impl Quorum {
    pub async fn measure_distances(self: Arc<Quorum>) {
        let (mut pause, mut was_far) = (MEASURE_EVERY.0, false);
        let mut lost_leader = self.lost_leader.subscribe();
        loop {
            let positions = self.positions(None, MAX_DELAY).await;
            self.delays.lock().note_round_trips(&positions);
            let farthest = self.delays.lock().farthest();
            if std::mem::replace(&mut was_far, farthest > self.heartbeat_interval) != was_far {
                tracing::info!("the round-trip time between controllers is {farthest:.0?}: adjusting Raft's timeouts");
            }
            // A leader may be lost because the network has become slower, so measure more often then.
            let due = if pause < MEASURE_EVERY.1 {
                Timer::after(extend(pause).min(MEASURE_EVERY.1))
            } else {
                sleep_until_tick(pause)
            };
            let is_lost = tokio::select! {
                _ = lost_leader.changed() => true,
                () = due => self.leader().is_none(),
            };
            pause = if is_lost { MEASURE_EVERY.0 } else { (2 * pause).min(MEASURE_EVERY.1) };
        }
    }

    /// Polls the voters often while there is no leader, this controller's disk is slow, or the timeouts are extended.
    pub async fn measure_flush_times(self: Arc<Quorum>) {
        let mut metrics = self.metrics();
        loop {
            let is_slow = self.measured_pace() > 1.0 || self.log.flush_duration() > self.heartbeat_interval;
            if is_slow || self.leader().is_none() {
                self.positions(None, MEASURE_EVERY.0).await;
                sleep(extend(MEASURE_EVERY.0)).await;
            } else if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// The factor by which Raft's timeouts are extended.
    pub(super) fn pace(&self) -> f64 {
        self.measured_pace().max(slowdown().into())
    }

    /// The factor that the network and the disks require. A voter flushes twice before it acknowledges a new leader.
    pub(super) fn measured_pace(&self) -> f64 {
        let delays = self.delays.lock();
        (delays.farthest() + 2 * delays.flush_time).div_duration_f64(self.heartbeat_interval).max(1.0)
    }

    pub(in crate::raft) fn extended_lease(&self) -> Duration {
        self.lease.mul_f64(self.pace())
    }

    /// Extends a timeout for a shortage of CPU, and by two round trips to the farthest voter.
    pub(crate) fn with_distance(&self, limit: Duration) -> Duration {
        extend(limit) + 2 * self.delays.lock().farthest()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn positions(times: &[(RaftId, u64)]) -> Vec<Position> {
        let times = times.iter().map(|(id, ms)| (*id, Duration::from_millis(*ms)));
        times.map(|(id, time)| Position { id, flush_time: time, round_trip: time, ..Position::default() }).collect()
    }

    #[test]
    fn the_quickest_recent_response_of_the_farthest_voter_counts() {
        let mut delays = Delays::default();
        let mut after = |times: &[_]| {
            delays.note_round_trips(&positions(times));
            delays.farthest().as_millis()
        };
        assert_eq!([900, 240, 300, 300, 300, 300].map(|ms| after(&[(1, 1), (2, ms)])), [0, 240, 240, 240, 300, 300]);
        assert_eq!([(); 3].map(|()| after(&[(1, 1)])), [300, 1, 1], "the far voter is gone");
    }

    #[test]
    fn a_slow_voter_matters_only_if_the_majority_depends_on_it() {
        let (mut delays, voters) = (Delays::default(), Membership::new_with_defaults(vec![[1, 2, 3].into()], []));
        let mut of = |times: &[_]| {
            delays.note_positions(&voters, &positions(times));
            delays.flush_time.as_millis()
        };
        assert_eq!(of(&[(1, 2), (2, 300), (3, 4)]), 4);
        assert_eq!(of(&[(1, 2), (2, 300), (9, 1)]), 300, "an observer does not help");
        assert_eq!(of(&[(2, 300)]), 0, "an isolated leader resigns as soon as usual");
        assert_eq!(of(&[(1, 2), (2, 2001)]), 0);
    }
}
