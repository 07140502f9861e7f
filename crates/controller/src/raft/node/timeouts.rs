//! Extends Raft's timeouts if the voters are far apart, if every majority includes a voter with a slow disk, or if this
//! process is short of CPU.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_net::overload::{extend, slowdown};
use raftsman_rpc::raft::Fitness;

use crate::config::RaftTimings;
use crate::raft::types::voter_sets::is_majority;
use crate::raft::types::{LogId, Membership, RaftId};

/// The longest round trip and the longest flush for which the timeouts are extended.
pub(in crate::raft) const MAX_DELAY: Duration = Duration::from_secs(2);
/// How many round trips are kept per voter. The shortest counts, because a busy machine inflates some of them.
const MAX_SAMPLES: usize = 3;

/// A voter's response to a poll.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::raft) struct Position {
    pub id: RaftId,
    pub last_log_id: Option<LogId>,
    pub flush_time: Duration,
    pub round_trip: Duration,
    pub lease: Duration,
    pub fitness: Fitness,
}

#[derive(Debug, Default)]
struct Delays {
    round_trips: BTreeMap<RaftId, VecDeque<Duration>>,
    /// The shortest time within which a majority can flush. Zero if no majority responds.
    flush_time: Duration,
    /// The longest lease among the voters that respond.
    longest_lease: Duration,
    /// The lease that each member reported last.
    leases: BTreeMap<RaftId, Duration>,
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

    fn note_positions(&mut self, membership: &Membership, positions: &[Position]) {
        let of_majority = |voters: &BTreeSet<RaftId>| {
            let mut times: Vec<_> =
                positions.iter().filter(|it| voters.contains(&it.id)).map(|it| it.flush_time).collect();
            times.sort_unstable();
            times.get(voters.len() / 2).copied().filter(|time| *time <= MAX_DELAY)
        };
        self.flush_time = membership.get_joint_config().iter().filter_map(of_majority).max().unwrap_or_default();
        self.longest_lease = positions.iter().map(|it| it.lease).max().unwrap_or_default();
        self.leases.retain(|id, _| membership.get_node(id).is_some());
        self.leases.extend(positions.iter().map(|it| (it.id, it.lease)));
    }

    /// How soon the followers can replace a silent leader, if they are a majority. A follower votes for a candidate after
    /// one lease, and becomes a candidate within two.
    fn time_to_replace(&self, membership: &Membership, leader: RaftId) -> Option<Duration> {
        let lease = |id| self.leases.get(&id).copied().unwrap_or_default();
        let leases = || membership.voter_ids().filter(|id| *id != leader).map(lease);
        let has_votes = |after: &Duration| is_majority(membership, |id| id != leader && lease(id) <= *after);
        Some(leases().filter(has_votes).min()?.max(2 * leases().min()?))
    }

    /// The round-trip time to the farthest voter. A single sample may include the time to connect, and does not count.
    fn farthest(&self) -> Duration {
        let measured = self.round_trips.values().filter(|samples| samples.len() > 1);
        measured.filter_map(|samples| samples.iter().min()).max().copied().unwrap_or_default().min(MAX_DELAY)
    }
}

/// Raft's timeouts, and the measurements that extend them.
pub(crate) struct Timeouts {
    lease: Duration,
    heartbeat_interval: Duration,
    delays: Mutex<Delays>,
}

impl Timeouts {
    pub fn new(timings: &RaftTimings) -> Timeouts {
        Timeouts {
            lease: Duration::from_millis(timings.election_timeout_max_ms),
            heartbeat_interval: Duration::from_millis(timings.heartbeat_ms),
            delays: Mutex::default(),
        }
    }

    /// How long a follower rejects candidates after a request from its leader, on openraft's clock.
    pub fn lease(&self) -> Duration {
        self.lease
    }

    pub fn heartbeat_interval(&self) -> Duration {
        self.heartbeat_interval
    }

    pub fn longest_lease(&self) -> Duration {
        self.delays.lock().longest_lease
    }

    /// How long a flush may last before the disk counts as stalled.
    pub fn stall_limit(&self) -> Duration {
        extend(2 * self.lease) + self.delays.lock().flush_time
    }

    /// Returns the round-trip time to the farthest voter.
    pub(in crate::raft) fn note_round_trips(&self, positions: &[Position]) -> Duration {
        let mut delays = self.delays.lock();
        delays.note_round_trips(positions);
        delays.farthest()
    }

    pub(in crate::raft) fn note_positions(&self, membership: &Membership, positions: &[Position]) {
        self.delays.lock().note_positions(membership, positions);
    }

    /// The factor by which Raft's timeouts are extended.
    pub(in crate::raft) fn pace(&self) -> f64 {
        self.measured_pace().max(slowdown().into())
    }

    pub(in crate::raft) fn note_lease(&self, follower: RaftId, lease: Duration) {
        self.delays.lock().leases.insert(follower, lease);
    }

    /// A leader waits two leases for its majority. A shortage of CPU must not extend that beyond the election of a
    /// successor, because the leader keeps renewing the sessions of the brokers that reach it.
    pub(in crate::raft) fn leader_pace(&self, membership: &Membership, leader: RaftId) -> f64 {
        let limit = self.delays.lock().time_to_replace(membership, leader);
        let limit = limit.map_or(f64::MAX, |limit| limit.div_duration_f64(2 * self.lease));
        self.measured_pace().max(limit.min(slowdown().into()))
    }

    /// The factor that the network and the disks require. A voter flushes twice before it acknowledges a new leader.
    pub(in crate::raft) fn measured_pace(&self) -> f64 {
        let delays = self.delays.lock();
        (delays.farthest() + 2 * delays.flush_time).div_duration_f64(self.heartbeat_interval).max(1.0)
    }

    pub(in crate::raft) fn extended_lease(&self) -> Duration {
        self.lease.mul_f64(self.pace())
    }

    /// Extends a timeout for a shortage of CPU, and by two round trips to the farthest voter.
    pub(crate) fn extend(&self, limit: Duration) -> Duration {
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
    fn the_quickest_majority_of_followers_replaces_a_leader() {
        let with = |leases: &[u64]| {
            let leases = BTreeMap::from_iter((2..).zip(leases.iter().copied().map(Duration::from_millis)));
            let voters = Membership::new_with_defaults(vec![leases.keys().copied().chain([1]).collect()], []);
            Delays { leases, ..Delays::default() }.time_to_replace(&voters, 1).map(|time| time.as_millis())
        };
        assert_eq!(with(&[400, 400]), Some(800));
        assert_eq!(with(&[400, 4000]), Some(4000));
        assert_eq!(with(&[4000, 4000]), Some(8000));
        assert_eq!(with(&[400, 4000, 400, 400]), Some(800));
        assert_eq!(with(&[400]), None);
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
