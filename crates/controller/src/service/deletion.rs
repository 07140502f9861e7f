//! Guards against data deletion caused by a wrong clock. The active controller compares the clocks of all nodes. In
//! addition, when one broker suspends the deletion of data, the controller passes that suspension on to the other
//! brokers.
//!
//! The monotonic time in this module is that of the boot clock, so that readings stay comparable after a sleep.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_metadata::{MAX_CLOCK_SKEW_MS, MetadataImage, Suspensions, features};
use raftsman_rpc::{controller as pb, suspensions_from_pb, suspensions_to_pb};
use raftsman_types::{BrokerId, MonotonicTime, WallTime};

use super::clock_leaps::{ExpectedTime, LeapDetector};

/// How long a node's clock reading stays valid. Expired readings are still used while a running node's clock disagrees
/// with the time that a majority last agreed on.
const READING_LIFETIME: Duration = Duration::from_secs(7);
/// Data may expire only while a majority of the nodes agree on the time. For at most this long after a controller
/// becomes active, that must be a majority of all nodes. Afterwards, a majority of the running nodes is enough, so that
/// dead brokers do not suspend retention forever.
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);

/// The clock readings and deletion suspensions that nodes have reported since this controller became the leader.
#[derive(Debug)]
pub(super) struct DeletionMonitor {
    node_id: BrokerId,
    /// The latest clock reading of each node, and when it was taken. A reading is stored as the node's wall time minus
    /// this node's monotonic time, in milliseconds, so that readings taken at different times can be compared.
    offsets: BTreeMap<BrokerId, (i64, MonotonicTime)>,
    /// The other voters that can report their clocks. `None` until this controller has asked them.
    voters: Option<BTreeSet<BrokerId>>,
    /// Until this time, the clocks that agree must be a majority of all nodes, including nodes that have not reported.
    waits_until: MonotonicTime,
    clocks: Clocks,
    /// The clock offset, as in `offsets`, that a majority of the nodes last agreed on.
    last_majority: Option<i64>,
    leaps: LeapDetector,
    /// `None` once `leaps` has taken it over. Until then, no broker gets a time from this controller.
    expected_time: Option<ExpectedTime>,
    /// The deletion suspensions reported by all brokers, merged. `None` until a broker has reported.
    suspensions: Option<Suspensions>,
}

/// The result of comparing clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Clocks {
    /// Too few nodes have reported.
    Unknown,
    /// No majority agrees.
    Split,
    /// A majority of the clocks agree. The value is their wall time minus this node's monotonic time, in milliseconds.
    Majority(i64),
}

/// Finds the largest group of clock `offsets` within `MAX_CLOCK_SKEW_MS` of each other. The group is a majority if it
/// holds more than half of `offsets`, and more than half of the `expected` number of nodes.
fn compare(mut offsets: Vec<i64>, expected: usize) -> Clocks {
    offsets.sort_unstable();
    let group_from = |first: usize| {
        let rest = &offsets[first..];
        &rest[..rest.partition_point(|offset| offset.abs_diff(rest[0]) <= MAX_CLOCK_SKEW_MS)]
    };
    match (0..offsets.len()).map(group_from).max_by_key(|group| group.len()) {
        Some(group) if 2 * group.len() <= offsets.len() => Clocks::Split,
        Some(group) if 2 * group.len() > expected => Clocks::Majority(group[group.len() / 2]),
        _ => Clocks::Unknown,
    }
}

fn millis(now: MonotonicTime) -> i64 {
    i64::try_from(now.as_millis()).unwrap_or(i64::MAX)
}

impl DeletionMonitor {
    pub fn new(node_id: BrokerId, now: MonotonicTime) -> DeletionMonitor {
        let offsets = BTreeMap::new();
        let waits_until = now + WAIT_TIMEOUT;
        DeletionMonitor {
            node_id,
            offsets,
            voters: None,
            waits_until,
            clocks: Clocks::Unknown,
            last_majority: None,
            leaps: LeapDetector::default(),
            expected_time: Some(ExpectedTime::default()),
            suspensions: None,
        }
    }

    /// Records the clocks of the other voters. `own` is this node's clock.
    pub fn record_voter_clocks(
        &mut self,
        (now, own): (MonotonicTime, WallTime),
        image: &MetadataImage,
        clocks: &BTreeMap<BrokerId, Option<WallTime>>,
    ) {
        self.voters = Some(clocks.keys().copied().collect());
        self.update(now, own, image, clocks.iter().filter_map(|(id, time)| Some((*id, (*time)?))));
    }

    /// Records the clock reading and the deletion suspensions that a broker reports. The response has the result of the
    /// clock comparison and the merged suspensions of all brokers.
    pub fn check(
        &mut self,
        (now, own): (MonotonicTime, WallTime),
        image: &MetadataImage,
        request: &pb::CheckDeletionRequest,
    ) -> pb::CheckDeletionReply {
        let sender = request.sender.as_ref().map(|sender| BrokerId(sender.broker_id));
        let registered = sender.filter(|id| image.broker(*id).is_some());
        if let Some((expected_time, id)) = self.expected_time.as_mut().zip(registered) {
            expected_time.record(id, request.expected_time_ms.map(|ms| ms.saturating_sub(millis(now))));
        }
        self.suspensions.get_or_insert_default().merge(suspensions_from_pb(&request.suspensions));
        self.update(now, own, image, registered.into_iter().map(|id| (id, WallTime(request.wall_time_ms))));
        let suspensions = self.suspensions.get_or_insert_default();
        if let Clocks::Majority(offset) = self.clocks {
            self.leaps.update(suspensions, WallTime(offset.saturating_add(millis(now))), offset);
        }
        let reference = match self.clocks {
            Clocks::Unknown => None,
            Clocks::Split => Some(own.0.saturating_sub(millis(now))),
            Clocks::Majority(offset) => Some(offset),
        };
        let skews = self.offsets.iter().filter_map(|(id, (offset, _))| {
            let ahead_ms = offset.saturating_sub(reference?);
            (ahead_ms.unsigned_abs() > MAX_CLOCK_SKEW_MS).then_some(pb::ClockSkew { node_id: id.0, ahead_ms })
        });
        let suspensions = suspensions_to_pb(suspensions);
        let skews = skews.collect();
        pb::CheckDeletionReply { suspensions, skews, majority_time_ms: self.majority_time(now).map(|time| time.0) }
    }

    fn update(
        &mut self,
        now: MonotonicTime,
        own: WallTime,
        image: &MetadataImage,
        readings: impl Iterator<Item = (BrokerId, WallTime)>,
    ) {
        for (id, time) in readings.chain([(self.node_id, own)]) {
            self.offsets.insert(id, (time.0.saturating_sub(millis(now)), now));
        }
        let Some(voters) = &self.voters else { return };
        // Expired clock readings are normally dropped. Keep them while a running node's clock disagrees with the time
        // that a majority last agreed on. Otherwise that wrong clock could become the majority just because the nodes
        // that contradict it have stopped.
        let is_fresh = |read_at: MonotonicTime| now.since(read_at) < READING_LIFETIME;
        let agrees = |offset: i64| self.last_majority.is_some_and(|last| last.abs_diff(offset) <= MAX_CLOCK_SKEW_MS);
        let is_disputed = self.offsets.values().any(|(offset, read_at)| is_fresh(*read_at) && !agrees(*offset));
        let is_member = |id: &BrokerId| voters.contains(id) || image.broker(*id).is_some();
        self.offsets.retain(|id, (_, read_at)| is_fresh(*read_at) || (is_disputed && is_member(id)));
        let all = || reporting_brokers(image).chain(voters.iter().chain(self.offsets.keys()).copied());
        let expected = if now < self.waits_until { BTreeSet::from_iter(all()).len() } else { 0 };
        self.clocks = compare(self.offsets.values().map(|(offset, _)| *offset).collect(), expected);
        let Clocks::Majority(offset) = self.clocks else { return };
        self.last_majority = Some(offset);
        // Until a broker has reported, the metadata log may not be replayed yet, so `image` may omit the brokers.
        if self.suspensions.is_some() {
            self.end_waiting(now, image, offset);
        }
        self.leaps.observe(WallTime(offset.saturating_add(millis(now))), offset);
    }

    /// Called when a majority agrees on `offset`. A new controller withholds that time until it knows which time the
    /// brokers expect, because the clocks may have leaped during the failover. From then on, a majority of the running
    /// nodes is enough.
    fn end_waiting(&mut self, now: MonotonicTime, image: &MetadataImage, offset: i64) {
        let running = reporting_brokers(image).filter(|id| image.is_active(*id));
        if now < self.waits_until && self.expected_time.as_ref().is_some_and(|it| !it.is_conclusive(offset, running)) {
            self.clocks = Clocks::Unknown;
            return;
        }
        if let Some(expected) = self.expected_time.take().and_then(|it| it.offset) {
            self.leaps.continue_from(expected);
        }
        self.waits_until = now;
    }

    fn majority_time(&self, now: MonotonicTime) -> Option<WallTime> {
        let Clocks::Majority(offset) = self.clocks else { return None };
        Some(WallTime(offset.saturating_add(millis(now))))
    }

    /// Returns this node's wall time, or the time that a majority last agreed on if the two differ by more than
    /// `MAX_CLOCK_SKEW_MS`. This keeps wrong timestamps out of the metadata, where they would make a deleted topic
    /// expire early once the clock is corrected.
    pub fn trusted_time(&self, (now, own): (MonotonicTime, WallTime)) -> WallTime {
        // Without another node's reading, the last majority is only an older reading of this clock.
        let last = self
            .last_majority
            .filter(|_| self.offsets.len() > 1)
            .map(|offset| WallTime(offset.saturating_add(millis(now))));
        last.filter(|majority| majority.0.abs_diff(own.0) > MAX_CLOCK_SKEW_MS).unwrap_or(own)
    }

    /// Whether deleted topics and delegation tokens may expire. A broker can suspend deletion, for example if it
    /// suspects a wrong clock, and only brokers store such suspensions. So nothing expires until a broker has reported
    /// to this controller.
    pub fn may_expire(&self, (now, own): (MonotonicTime, WallTime), image: &MetadataImage) -> bool {
        let is_clear = match &self.suspensions {
            Some(suspensions) => suspensions.unconfirmed().next().is_none(),
            None => reporting_brokers(image).next().is_none(),
        };
        is_clear
            && !self.leaps.has_leaped()
            && self.majority_time(now).is_some_and(|majority| majority.0.abs_diff(own.0) <= MAX_CLOCK_SKEW_MS)
    }
}

/// The registered brokers whose release sends `CheckDeletion`.
fn reporting_brokers(image: &MetadataImage) -> impl Iterator<Item = BrokerId> {
    let brokers = image.brokers.values();
    brokers
        .filter(|it| features::levels(&it.features, features::RAFTSMAN_METADATA_VERSION).contains(&4))
        .map(|it| it.id)
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{BrokerRegistration, BrokerState, Durability};
    use raftsman_types::{BrokerEpoch, IncarnationId};

    use super::*;

    const DAY: i64 = 86_400_000;

    #[test]
    fn more_than_half_of_the_clocks_have_to_agree() {
        for (offsets, expected, clocks) in [
            (&[DAY][..], 1, Clocks::Majority(DAY)),
            (&[DAY], 3, Clocks::Unknown),
            (&[DAY], 0, Clocks::Majority(DAY)),
            (&[0, DAY], 0, Clocks::Split),
            (&[0, DAY, 5], 3, Clocks::Majority(5)),
            (&[0, -DAY, DAY], 3, Clocks::Split),
            (&[DAY, DAY, 0], 5, Clocks::Unknown),
            (&[DAY, DAY, 0, 1, 2], 5, Clocks::Majority(1)),
            (&[i64::MIN, i64::MAX, 0, 1, 300_000], 5, Clocks::Majority(1)),
        ] {
            assert_eq!(compare(offsets.to_vec(), expected), clocks, "{offsets:?} of {expected}");
        }
    }

    #[test]
    fn a_leader_with_a_wrong_clock_expires_nothing_until_it_is_corrected() {
        let (image, now) = (MetadataImage::default(), MonotonicTime::from_millis(10));
        let (right, wrong) = ((now, WallTime(DAY)), (now, WallTime(30 * DAY)));
        let mut monitor = DeletionMonitor::new(BrokerId(1), now);
        let request = pb::CheckDeletionRequest::default();
        assert_eq!(monitor.check(wrong, &image, &request).majority_time_ms, None, "the voters were not asked yet");
        let voters = [(BrokerId(2), Some(right.1)), (BrokerId(3), Some(right.1))].into();
        monitor.record_voter_clocks(wrong, &image, &voters);
        assert_eq!(monitor.check(wrong, &image, &request).skews, [pb::ClockSkew { node_id: 1, ahead_ms: 29 * DAY }]);
        assert_eq!((monitor.may_expire(wrong, &image), monitor.trusted_time(wrong)), (false, right.1));
        assert!(monitor.may_expire(right, &image));
        let suspensions = vec![pb::Suspension { id: 1, message: Some("why".to_owned()), ..Default::default() }];
        monitor.check(right, &image, &pb::CheckDeletionRequest { suspensions, ..request });
        assert!(!monitor.may_expire(right, &image));
    }

    #[test]
    fn an_outvoted_clock_stays_outvoted_while_the_other_nodes_are_stopped() {
        let (image, request) = (MetadataImage::default(), pb::CheckDeletionRequest::default());
        let mut monitor = DeletionMonitor::new(BrokerId(1), MonotonicTime::default());
        // Each step lists: the days by which node 1's clock is ahead, the same for nodes 2 and 3 (`None` if stopped),
        // whether all clocks agree, and the days by which `trusted_time` should be ahead.
        let steps = [
            (30, [Some(0), Some(0)], false, 0),
            (30, [Some(0), None], false, 0),
            (30, [None, None], false, 0),
            (30, [Some(9), None], false, 0),
            (30, [Some(30), None], true, 30),
            (0, [Some(30), Some(30)], false, 30),
            (30, [None, None], true, 30),
            // By this step, the monitor has dropped the readings of the stopped nodes.
            (60, [None, None], true, 60),
        ];
        for (step, (own, others, agree, trusted)) in (1..).zip(steps) {
            let now = MonotonicTime::from_millis(step * 600_000);
            let time = |days: i64| WallTime(days * DAY + millis(now));
            let (clocks, others) = ((now, time(own)), others.map(|days| days.map(time)));
            monitor.record_voter_clocks(clocks, &image, &[BrokerId(2), BrokerId(3)].into_iter().zip(others).collect());
            assert_eq!(monitor.check(clocks, &image, &request).skews.is_empty(), agree, "{step}");
            let outcome = (monitor.may_expire(clocks, &image), monitor.trusted_time(clocks));
            assert_eq!(outcome, (false, time(trusted)), "the clock is outvoted, or the majority has leaped: {step}");
        }
        let after_pause = (MonotonicTime::from_millis(4_800_001), WallTime(90 * DAY));
        assert_eq!(monitor.trusted_time(after_pause), after_pause.1, "a lone clock needs no new comparison");
    }

    #[test]
    fn a_leap_of_a_single_node_stops_expiry_before_a_broker_asks_and_reaches_it_with_the_new_time() {
        let (image, now) = (MetadataImage::default(), MonotonicTime::from_millis(10));
        let (right, wrong) = ((now, WallTime(DAY)), (now, WallTime(31 * DAY)));
        let mut monitor = DeletionMonitor::new(BrokerId(1), now);
        for (clocks, is_right) in [(right, true), (wrong, false), (right, true)] {
            monitor.record_voter_clocks(clocks, &image, &BTreeMap::new());
            assert!(is_right || !monitor.may_expire(clocks, &image));
            let reply = monitor.check(clocks, &image, &pb::CheckDeletionRequest::default());
            let is_clear = suspensions_from_pb(&reply.suspensions).unconfirmed().next().is_none();
            assert_eq!((reply.majority_time_ms, is_clear), (Some(clocks.1.0), is_right));
            assert_eq!(monitor.may_expire(clocks, &image), is_right);
        }
    }

    /// Brokers 1 and 2 are running, and broker 3 is fenced.
    fn image_with_brokers() -> MetadataImage {
        let mut image = MetadataImage::default();
        for (id, state) in [(1, BrokerState::Unfenced), (2, BrokerState::Unfenced), (3, BrokerState::Fenced)] {
            let registration = BrokerRegistration {
                id: BrokerId(id),
                broker_epoch: BrokerEpoch(1),
                incarnation: IncarnationId::ZERO,
                listeners: Vec::new(),
                inter_broker_listener: "".into(),
                rack: None,
                directories: Vec::new(),
                offline_directories: Vec::new(),
                state,
                features: vec![(features::RAFTSMAN_METADATA_VERSION.into(), 0, 4)],
                boot_id: "".into(),
                log_durability: Durability::Flushed,
                is_cordoned: false,
            };
            image.brokers.insert(BrokerId(id), registration.into());
        }
        image
    }

    #[test]
    fn a_new_controller_compares_the_time_with_the_one_that_the_brokers_expect() {
        let (waits, deletes, suspends) = (None, Some(false), Some(true));
        // All clocks show day 30. Each report has a broker, the day that it expects, and the response.
        let cases: [(&str, &[_]); 6] = [
            ("no leap", &[(1, Some(30), deletes)]),
            ("a leap", &[(1, Some(1), waits), (2, Some(1), suspends), (1, Some(30), suspends)]),
            ("a leap and a restart", &[(1, None, waits), (2, Some(1), suspends)]),
            ("a broker has missed a confirmed leap", &[(1, Some(1), waits), (2, Some(30), deletes)]),
            ("release 0.6.0, or a full restart", &[(1, None, waits), (2, None, deletes), (3, Some(1), deletes)]),
            ("the clocks were set back", &[(1, Some(60), deletes)]),
        ];
        let (image, now) = (image_with_brokers(), MonotonicTime::from_millis(10));
        let clocks = (now, WallTime(30 * DAY));
        for (case, reports) in cases {
            let mut monitor = DeletionMonitor::new(BrokerId(1), now);
            monitor.record_voter_clocks(clocks, &image, &[2, 3].map(|id| (BrokerId(id), Some(clocks.1))).into());
            for &(broker_id, expected_day, response) in reports {
                let request = pb::CheckDeletionRequest {
                    sender: Some(pb::Sender { broker_id, ..Default::default() }),
                    wall_time_ms: 30 * DAY,
                    suspensions: Vec::new(),
                    expected_time_ms: expected_day.map(|day| day * DAY),
                };
                let reply = monitor.check(clocks, &image, &request);
                let is_suspended = suspensions_from_pb(&reply.suspensions).unconfirmed().next().is_some();
                assert_eq!(reply.majority_time_ms.map(|_| is_suspended), response, "{case}: broker {broker_id}");
                assert_eq!(monitor.may_expire(clocks, &image), response == deletes, "{case}: broker {broker_id}");
            }
        }
    }
}
