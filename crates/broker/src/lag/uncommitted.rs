//! The lag in a partition for which a group has no committed offset.
//!
//! A consumer with `auto.offset.reset=latest` skips the records that are older than its assignment, and the broker does
//! not know that setting. So only later records are certain to be unread. A [`Watch`] finds the first of them over
//! successive scrapes, and then keeps its offset.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_protocol::Str;
use raftsman_replica_manager::ConsumerLag;
use raftsman_types::{Offset, TopicId};

use super::PartitionLag;

/// Limits the memory for watches. Further partitions start with a new watch in each scrape.
const MAX_WATCHES: usize = 50_000;
/// Consumers that keep their assignment for this long are assumed not to be crashing. This is the default
/// `max.poll.interval.ms`.
const STABLE_AFTER_MS: i64 = 300_000;

/// The latest time at which a group's consumers can have chosen their positions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Activity {
    pub has_members: bool,
    /// The last rebalance of a group with members, and otherwise the last commit.
    pub since_ms: i64,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct Watch {
    /// The group may have skipped the records before this offset.
    pub from: Offset,
    /// The group's `Activity` at the time when all records at and after `from` were found to be unread.
    confirmed: Option<Activity>,
}

impl Watch {
    /// For consumers that are known to have skipped nothing.
    pub fn unread_from_start(activity: Activity) -> Watch {
        Watch { from: 0, confirmed: Some(activity) }
    }

    /// Updates the watch and returns the partition's lag. `lags` holds the lag measured at the start of the log and the
    /// lag measured at `from`. `activity` is `None` if the group is not expected to commit an offset for the partition.
    pub fn observe(
        &mut self,
        partition: i32,
        lags: Option<(ConsumerLag, ConsumerLag)>,
        activity: Option<Activity>,
        now_ms: i64,
    ) -> PartitionLag {
        let uncommitted_records = lags.and_then(|(retained, _)| retained.records).unwrap_or(0);
        let unread = lags.map(|(retained, watched)| {
            let is_unread = activity.is_some_and(|activity| self.confirm(watched, activity, now_ms));
            if retained.records == Some(0) || is_unread && retained.records == watched.records {
                return ConsumerLag { deleted: 0, ..retained };
            }
            let age = watched.age.filter(|_| is_unread && watched.has_records());
            ConsumerLag { records: None, age, deleted: 0 }
        });
        PartitionLag { partition, committed: None, unread, uncommitted_records }
    }

    /// Returns whether the records of `lag` are certain to be unread. If the first of them is older than `activity`,
    /// the consumers may have skipped them, so `from` is advanced past them.
    fn confirm(&mut self, lag: ConsumerLag, activity: Activity, now_ms: i64) -> bool {
        let Some(records) = lag.records else {
            // The log was truncated.
            *self = Watch::default();
            return false;
        };
        if records > 0 && self.confirmed.is_some_and(|before| is_still_unread(before, activity, now_ms)) {
            return true;
        }
        // The next scrape may have the timestamp.
        let Some(age) = lag.age else { return false };
        let written_ms = now_ms.saturating_sub(age.as_millis().try_into().unwrap_or(i64::MAX));
        self.confirmed = (records == 0 || written_ms >= activity.since_ms).then_some(activity);
        if self.confirmed.is_none() {
            self.from += lag.deleted + records;
        }
        self.confirmed.is_some()
    }
}

/// Whether records that were unread `before` cannot have been skipped since.
fn is_still_unread(before: Activity, now: Activity, now_ms: i64) -> bool {
    match now.has_members {
        _ if before == now => true,
        true => now_ms - now.since_ms < STABLE_AFTER_MS,
        // A commit without members comes from a consumer that assigns its own partitions.
        false => before.has_members,
    }
}

/// A group's watches by topic and partition.
pub(super) type GroupWatches = BTreeMap<TopicId, BTreeMap<i32, Watch>>;

/// The watches of one scrape.
#[derive(Debug, Default)]
pub(super) struct Watches {
    groups: HashMap<Str, GroupWatches>,
    count: usize,
}

impl Watches {
    pub fn of(&self, group: &Str) -> Option<&GroupWatches> {
        self.groups.get(group)
    }

    pub fn keep(&mut self, group: &Str, topic_id: TopicId, partition: i32, watch: Watch) {
        if self.count < MAX_WATCHES {
            self.count += 1;
            self.groups.entry(group.clone()).or_default().entry(topic_id).or_default().insert(partition, watch);
        }
    }
}

/// What the previous scrape has learned about partitions without a committed offset.
#[derive(Debug, Default)]
pub struct LagMemory(pub(super) Mutex<Arc<Watches>>);

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn running(since: i64) -> Option<Activity> {
        Some(Activity { has_members: true, since_ms: since * 1_000 })
    }

    fn stopped(since: i64) -> Option<Activity> {
        Some(Activity { has_members: false, since_ms: since * 1_000 })
    }

    /// Scrapes a log whose records have these timestamps, and returns the lag and its age. Times are in seconds.
    fn scrape(watch: &mut Watch, log: &[i64], activity: Option<Activity>, now: i64) -> (Option<i64>, Option<u64>) {
        let lag_at = |offset: Offset| {
            let lag = ConsumerLag::of_offsets(offset, 0..log.len() as i64);
            let age = log.get(offset as usize).map(|written| Duration::from_secs((now - written) as u64));
            ConsumerLag { age: age.or(lag.age), ..lag }
        };
        let lag = watch.observe(0, Some((lag_at(0), lag_at(watch.from))), activity, now * 1_000);
        assert_eq!(lag.uncommitted_records, log.len() as i64);
        lag.unread.map_or((None, None), |it| (it.records, it.age.map(|age| age.as_secs())))
    }

    #[test]
    fn only_records_after_the_last_activity_are_certain_to_be_unread() {
        for (log, activity, expected) in [
            (&[][..], running(50), (Some(0), Some(0))),
            (&[60, 70], running(50), (Some(2), Some(40))),
            (&[60, 70], stopped(50), (Some(2), Some(40))),
            (&[40, 45], running(50), (None, None)),
            (&[60, 70], None, (None, None)),
        ] {
            let watch = &mut Watch::default();
            assert_eq!([(); 3].map(|()| scrape(watch, log, activity, 100)), [expected; 3], "{log:?} {activity:?}");
        }
    }

    #[test]
    fn new_records_after_old_ones_have_an_age_whatever_their_timestamps() {
        let watch = &mut Watch::default();
        assert_eq!([100, 110].map(|now| scrape(watch, &[10], running(50), now)), [(None, None); 2]);
        assert_eq!(scrape(watch, &[10, 20], running(50), 120), (None, Some(100)));
        assert_eq!(scrape(watch, &[], running(50), 130), (Some(0), Some(0)), "the log was truncated");
        assert_eq!(watch.from, 0);
    }

    #[test]
    fn records_stay_unread_through_crashes_but_a_stable_consumer_may_have_skipped_them() {
        let watch = &mut Watch::default();
        for (activity, now) in [(running(50), 100), (stopped(110), 200), (running(300), 310), (running(600), 700)] {
            assert_eq!(scrape(watch, &[60], activity, now).0, Some(1), "at {now}");
        }
        assert_eq!([900, 910].map(|now| scrape(watch, &[60], running(600), now)), [(None, None); 2]);
    }

    #[test]
    fn a_consumer_that_commits_without_joining_may_leave_a_partition_to_others() {
        let watch = &mut Watch::default();
        assert_eq!(scrape(watch, &[60], stopped(50), 100).0, Some(1));
        assert_eq!(scrape(watch, &[60], stopped(105), 110), (None, None));
    }
}
