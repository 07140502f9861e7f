//! The lag of whole groups, and their stalled partitions, for the commands and the console.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use raftsman_records::ConsumerLag;
use raftsman_types::TopicPartition;

use crate::Offsets;
use crate::any_group::{Group, Kind};

/// A partition is stalled if its records wait this long without progress. Kafka Streams commits every 30 s by default.
pub const MAX_COMMIT_INTERVAL_MS: i64 = 45_000;

/// The bounds of a lag in records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LagBounds {
    pub min: i64,
    /// `None` if a leader or the coordinator has not responded, or an offset is beyond the end of its log.
    pub max: Option<i64>,
}

impl LagBounds {
    pub const UNKNOWN: LagBounds = LagBounds { min: 0, max: None };

    pub fn exact(self) -> Option<i64> {
        self.max.filter(|max| *max == self.min)
    }
}

/// Lag data for the partitions of some groups. A missing entry means that the value is unknown.
#[derive(Debug, Default)]
pub struct GroupLags {
    /// By partition and committed offset.
    pub unread: BTreeMap<(TopicPartition, i64), ConsumerLag>,
    /// Needed only for the partitions without a committed offset.
    pub starts: Offsets,
    pub ends: Offsets,
    /// The last stable offsets of the partitions with an open transaction. `unread` has the lag at these offsets too.
    pub open_transactions: Offsets,
    /// The `delivery.delay.ms` of the topics that have one.
    pub delays_ms: BTreeMap<Arc<str>, i64>,
}

impl GroupLags {
    pub fn unread(&self, group: &Group, at: &TopicPartition) -> Option<ConsumerLag> {
        self.unread.get(&(at.clone(), group.committed.get(at)?.offset)).copied()
    }

    pub fn lag(&self, group: &Group, at: &TopicPartition) -> LagBounds {
        let unread = self.unread(group, at).and_then(|unread| unread.records);
        let exact = match group.kind {
            // Both are upper bounds: the coordinator's count includes markers, and the log's includes finished
            // records.
            Kind::Share => group.unfinished.get(at).map(|records| unread.map_or(*records, |it| it.min(*records))),
            Kind::Consumer | Kind::Streams => unread,
        };
        match exact {
            Some(records) => LagBounds { min: records, max: Some(records) },
            None if group.committed.contains_key(at) => LagBounds::UNKNOWN,
            // A consumer without a committed offset may have read any number of the records.
            None => {
                let retained = self.ends.get(at).zip(self.starts.get(at)).map(|(end, start)| (end - start).max(0));
                LagBounds { min: 0, max: retained }
            }
        }
    }

    /// The group's total lag. It is unknown for a group without partitions, which may be about to get some.
    pub fn total(&self, group: &Group) -> LagBounds {
        let add = |sum: LagBounds, lag: LagBounds| LagBounds {
            min: sum.min.saturating_add(lag.min),
            max: sum.max.zip(lag.max).map(|(sum, more)| sum.saturating_add(more)),
        };
        group.partitions().into_iter().map(|at| self.lag(group, at)).reduce(add).unwrap_or(LagBounds::UNKNOWN)
    }

    /// How long the first unread record has waited.
    pub fn age_ms(&self, group: &Group, at: &TopicPartition) -> Option<i64> {
        self.unread(group, at)?.age.map(|age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX))
    }

    pub fn oldest_ms(&self, group: &Group) -> Option<i64> {
        let age_ms = |at| match group.jobs.get(at).and_then(|jobs| jobs.oldest_due_ms) {
            Some(due_ms) => (due_ms > 0).then_some(due_ms),
            None => self.age_ms(group, at),
        };
        group.committed.keys().filter(|at| self.lag(group, at).min > 0).filter_map(age_ms).max()
    }

    /// Why the group's committed offset is out of range, if it is.
    pub fn range_problem(&self, group: &Group, at: &TopicPartition) -> Option<String> {
        let unread = self.unread(group, at).filter(|_| group.redriven_queue().is_none())?;
        let offset = group.committed.get(at)?.offset;
        // The deleted offsets may have been markers or gaps.
        let why = match (unread.records, unread.deleted) {
            (None, _) => "it is beyond the end of the log".to_owned(),
            (_, 0) => return None,
            (_, 1) => "up to 1 unread record was deleted".to_owned(),
            (_, deleted) => format!("up to {deleted} unread records were deleted"),
        };
        Some(format!("offset {offset} is out of range: {why}"))
    }

    /// The offset of the open transaction that keeps a `read_committed` consumer from receiving any record.
    fn blocking_transaction(&self, group: &Group, at: &TopicPartition) -> Option<i64> {
        let stable = *self.open_transactions.get(at)?;
        let from_stable = self.unread.get(&(at.clone(), stable))?.records?;
        (group.committed.get(at)?.offset <= stable && self.unread(group, at)?.records? <= from_stable).then_some(stable)
    }

    /// Whether the scan reached its limit before it found a record, so that the true lag may be 0.
    pub fn is_upper_bound(&self, group: &Group, at: &TopicPartition) -> bool {
        let (Some(unread), Some(committed), Some(end)) =
            (self.unread(group, at), group.committed.get(at), self.ends.get(at))
        else {
            return false;
        };
        // The age is also unknown for records that were not scanned or have no timestamp, but then nothing was skipped.
        let has_skipped = unread.records.is_some_and(|it| it < end - committed.offset.max(0) - unread.deleted);
        has_skipped && unread.age.is_none() && self.blocking_transaction(group, at).is_none()
    }

    /// A number that rises when a share group finishes a record, which need not move its start offset.
    fn finished(&self, group: &Group, at: &TopicPartition) -> Option<i64> {
        group.jobs.get(at).map(|jobs| jobs.finished).or_else(|| Some(self.ends.get(at)? - group.unfinished.get(at)?))
    }

    /// Whether the group has unread records that it could receive now.
    pub fn has_due_records(&self, group: &Group, at: &TopicPartition) -> bool {
        if self.is_upper_bound(group, at) || group.redriven_queue().is_some() {
            return false;
        }
        let Some(count) = self.lag(group, at).max.filter(|count| *count > 0) else { return false };
        if let Some(jobs) = group.jobs.get(at) {
            match jobs.scheduled {
                Some(scheduled) => return jobs.running + jobs.retrying + jobs.behind_key + scheduled < jobs.unfinished,
                None if jobs.oldest_due_ms == Some(0) => return false,
                None => {}
            }
        }
        if let Some(waiting) = group.waiting.get(at).copied().flatten() {
            return waiting.next_due_ms.is_none() || waiting.backoff + waiting.delayed + waiting.blocked < count;
        }
        self.delays_ms.get(&at.topic).zip(self.age_ms(group, at)).is_none_or(|(delay_ms, age_ms)| age_ms > *delay_ms)
    }
}

/// Detects the partitions in which a group makes no progress, by comparing observations. Progress in other
/// partitions is ignored, except in a queue, whose workers all read every partition.
#[derive(Debug, Default)]
pub struct Stalls {
    observed_ms: i64,
    groups: BTreeMap<String, WatchedGroup>,
}

/// A group with due records.
#[derive(Debug, Default)]
struct WatchedGroup {
    backlogs: BTreeMap<TopicPartition, Backlog>,
    /// See [`GroupLags::finished`].
    finished: Offsets,
    /// The jobs that wait for a retry, in all partitions.
    retrying: i64,
    /// The committed offsets, if the group has no members.
    standalone_offsets: Option<Vec<i64>>,
    /// When these offsets last changed. Consumers that assign their own partitions commit without being members.
    standalone_commit_ms: Option<i64>,
}

/// A partition with due records.
#[derive(Debug, Clone, Copy)]
struct Backlog {
    committed: Option<i64>,
    blocking_transaction: Option<i64>,
    /// The last stable offset when the backlog was first seen.
    end: Option<i64>,
    /// `None` while the records may be older than the consumer's start, which `auto.offset.reset=latest` skips.
    since_ms: Option<i64>,
}

/// A partition whose records have waited since `since_ms`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stall {
    pub at: TopicPartition,
    pub committed: Option<i64>,
    pub since_ms: i64,
    pub cause: StallCause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StallCause {
    /// A consumer is running, but does not commit.
    NoProgress,
    /// The group has no members and commits nothing, like a batch job between its runs.
    NoMembers,
    /// A transaction that starts at this offset is still open.
    OpenTransaction(i64),
}

impl Stalls {
    /// Records an observation, and drops the groups and partitions that it lacks.
    pub fn observe(&mut self, now_ms: i64, groups: &[Group], lags: &GroupLags) {
        let mut before = std::mem::take(&mut self.groups);
        self.observed_ms = now_ms;
        for group in groups {
            let earlier = before.remove(&group.described.group_id).unwrap_or_default();
            let finished = group.committed.keys().filter_map(|at| Some((at.clone(), lags.finished(group, at)?)));
            let finished: BTreeMap<_, _> = finished.collect();
            let has_finished = |at| earlier.finished.get(at).is_some_and(|before| Some(before) < finished.get(at));
            let retrying = group.jobs.values().map(|jobs| jobs.retrying).sum();
            // A job stops running when it times out, so a hung worker does not count for longer. A job that fails
            // between two observations is never seen running.
            let is_working = group.jobs.values().any(|jobs| jobs.running > 0)
                || retrying > earlier.retrying
                || !group.waiting.is_empty() && finished.keys().any(has_finished);
            let mut backlogs = BTreeMap::new();
            for at in group.partitions().into_iter().filter(|at| lags.has_due_records(group, at)) {
                let committed = group.committed.get(at).map(|it| it.offset);
                let end = lags.open_transactions.get(at).or(lags.ends.get(at)).copied();
                let blocking_transaction = lags.blocking_transaction(group, at);
                let new = Backlog { committed, blocking_transaction, end, since_ms: None };
                let unchanged = earlier.backlogs.get(at).filter(|it| {
                    (it.committed, it.blocking_transaction) == (committed, blocking_transaction)
                        && !is_working
                        && !has_finished(at)
                });
                let mut backlog = *unchanged.unwrap_or(&new);
                if committed.is_some() || end > backlog.end {
                    backlog.since_ms.get_or_insert(now_ms);
                }
                backlogs.insert(at.clone(), backlog);
            }
            if !backlogs.is_empty() {
                let offsets = || Vec::from_iter(group.committed.values().map(|it| it.offset));
                let standalone_offsets = group.described.members.is_empty().then(offsets);
                let standalone_commit_ms = match (&earlier.standalone_offsets, &standalone_offsets) {
                    (Some(old), Some(new)) if old != new => Some(now_ms),
                    _ => earlier.standalone_commit_ms,
                };
                let watched = WatchedGroup { backlogs, finished, retrying, standalone_offsets, standalone_commit_ms };
                self.groups.insert(group.described.group_id.clone(), watched);
            }
        }
    }

    /// Takes over the start of a stall from another observer, unless the group has committed since.
    pub fn backdate(&mut self, group: &str, at: &TopicPartition, committed: Option<i64>, since_ms: i64) {
        let backlog = self.groups.get_mut(group).and_then(|group| group.backlogs.get_mut(at));
        if let Some(backlog) = backlog.filter(|backlog| backlog.committed == committed) {
            backlog.since_ms = Some(since_ms);
        }
    }

    /// The groups that may have stalled partitions.
    pub fn groups_with_backlog(&self) -> BTreeSet<&str> {
        self.groups.keys().map(String::as_str).collect()
    }

    /// The group's stalled partitions at the last observation.
    pub fn of(&self, group: &str) -> Vec<Stall> {
        let Some(group) = self.groups.get(group) else { return Vec::new() };
        let is_old = |time_ms: i64| self.observed_ms - time_ms >= MAX_COMMIT_INTERVAL_MS;
        let is_inactive = group.standalone_offsets.is_some() && group.standalone_commit_ms.is_none_or(is_old);
        let stall = |(at, backlog): (&TopicPartition, &Backlog)| {
            let since_ms = backlog.since_ms.filter(|since_ms| is_old(*since_ms))?;
            let cause = match is_inactive {
                true => StallCause::NoMembers,
                false => backlog.blocking_transaction.map_or(StallCause::NoProgress, StallCause::OpenTransaction),
            };
            Some(Stall { at: at.clone(), committed: backlog.committed, since_ms, cause })
        };
        group.backlogs.iter().filter_map(stall).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{CommittedOffset, GroupDescription, GroupMember, Jobs};

    fn at(partition: i32) -> TopicPartition {
        TopicPartition { topic: "t".into(), partition }
    }

    /// A group whose member has two partitions, each with a committed offset and an end. Records are a minute old.
    fn observation(partitions: [(Option<i64>, i64); 2]) -> (Group, GroupLags) {
        let member = GroupMember {
            member_id: "m".to_owned(),
            instance_id: None,
            client_id: "c".to_owned(),
            host: String::new(),
            assignment: vec![at(0), at(1)],
        };
        let described = GroupDescription {
            group_id: "g".to_owned(),
            coordinator: 1,
            state: "Stable".to_owned(),
            protocol_type: "consumer".to_owned(),
            assignor: "range".to_owned(),
            members: vec![member],
        };
        let (committed, unfinished, waiting, jobs) = Default::default();
        let mut group = Group { kind: Kind::Consumer, described, committed, unfinished, waiting, jobs };
        let mut lags = GroupLags::default();
        for (at, (committed, end)) in (0..).map(at).zip(partitions) {
            lags.starts.insert(at.clone(), 0);
            lags.ends.insert(at.clone(), end);
            if let Some(offset) = committed {
                group.committed.insert(at.clone(), CommittedOffset { offset, leader_epoch: None });
                let age = Some(Duration::from_secs(60));
                lags.unread.insert((at, offset), ConsumerLag { age, ..ConsumerLag::of_offsets(offset, 0..end) });
            }
        }
        (group, lags)
    }

    #[test]
    fn a_lag_is_exact_only_if_that_of_every_partition_is() {
        for (partitions, min, max) in [
            ([(Some(4), 10), (None, 0)], 6, Some(6)),
            ([(Some(4), 10), (None, 3)], 6, Some(9)),
            ([(Some(4), 10), (Some(4), 3)], 6, None),
        ] {
            let (group, lags) = observation(partitions);
            assert_eq!(lags.total(&group), LagBounds { min, max }, "{partitions:?}");
            assert_eq!(lags.range_problem(&group, &at(1)).is_some(), max.is_none());
        }
        let (group, lags) = observation([(Some(4), 10), (Some(3), 3)]);
        let share = Group { kind: Kind::Share, unfinished: [(at(0), 2), (at(1), 1)].into(), ..group };
        assert_eq!(lags.total(&share).exact(), Some(2));
    }

    /// Observes the group every 15 s for a minute.
    fn watch(observation: &dyn Fn(i64) -> (Group, GroupLags)) -> Vec<Stall> {
        let mut stalls = Stalls::default();
        for step in 0..5 {
            let (group, lags) = observation(step);
            stalls.observe(step * 15_000, &[group], &lags);
        }
        stalls.of("g")
    }

    fn stalled(observation: &dyn Fn(i64) -> (Group, GroupLags)) -> Vec<(i32, i64)> {
        watch(observation).iter().map(|stall| (stall.at.partition, stall.since_ms)).collect()
    }

    fn causes(observation: &dyn Fn(i64) -> (Group, GroupLags)) -> Vec<StallCause> {
        watch(observation).iter().map(|stall| stall.cause).collect()
    }

    #[test]
    fn a_group_without_members_is_stalled_only_while_it_commits_elsewhere() {
        let without_members = |other: i64| {
            let (mut group, lags) = observation([(Some(0), 10), (Some(other), other)]);
            group.described.members.clear();
            (group, lags)
        };
        assert_eq!(causes(&|_| without_members(0)), [StallCause::NoMembers]);
        assert_eq!(causes(&|n| without_members(n.min(1))), [StallCause::NoMembers]);
        assert_eq!(causes(&without_members), [StallCause::NoProgress]);
    }

    #[test]
    fn an_open_transaction_is_the_cause_only_if_no_record_precedes_it() {
        let open_at = |stable: i64, records: i64| {
            let (group, mut lags) = observation([(Some(4), 10), (Some(0), 0)]);
            lags.open_transactions.insert(at(0), stable);
            lags.unread.insert((at(0), stable), ConsumerLag::of_offsets(stable, 0..10));
            lags.unread.insert((at(0), 4), ConsumerLag { records: Some(records), age: None, deleted: 0 });
            (group, lags)
        };
        assert_eq!(causes(&|_| open_at(4, 6)), [StallCause::OpenTransaction(4)]);
        assert_eq!(causes(&|_| open_at(5, 5)), [StallCause::OpenTransaction(5)], "offset 4 is a marker");
        assert_eq!(causes(&|_| open_at(5, 6)), [StallCause::NoProgress]);
        assert_eq!(causes(&|_| open_at(3, 6)), [StallCause::NoProgress], "it reads uncommitted records");
        let ends = |n: i64| if n < 4 { open_at(4, 6) } else { observation([(Some(4), 11), (Some(0), 0)]) };
        assert!(watch(&ends).is_empty(), "the records have only just been committed");
    }

    #[test]
    fn a_scan_that_found_no_record_is_no_stall() {
        let without_age = |records: i64| {
            let (group, mut lags) = observation([(Some(1), 253), (Some(0), 0)]);
            lags.unread.insert((at(0), 1), ConsumerLag { records: Some(records), age: None, deleted: 0 });
            (group, lags)
        };
        assert_eq!(stalled(&|_| without_age(52)), []);
        assert_eq!(stalled(&|_| without_age(252)), [(0, 0)], "the records have no timestamps");
    }

    #[test]
    fn a_partition_is_stalled_whatever_the_others_do() {
        assert_eq!(stalled(&|n| observation([(Some(0), 10), (Some(n), n + 5)])), [(0, 0)]);
        assert_eq!(stalled(&|n| observation([(Some(0), n), (Some(0), n / 2)])), [(0, 15_000)]);
        assert_eq!(stalled(&|n| observation([(None, 10 + n), (Some(n), n)])), [(0, 15_000)]);
        assert_eq!(stalled(&|_| observation([(None, 10), (None, 0)])), [], "it may have started at the end");
        assert_eq!(stalled(&|n| observation([(None, 10 + n), (None, 0)])), [(0, 15_000)]);
        assert_eq!(stalled(&|n| observation([(None, 10), (Some(n), n)])), [], "it may have started at the end");
    }

    /// A queue with ten unfinished jobs in each partition.
    fn queue(jobs: [Jobs; 2]) -> (Group, GroupLags) {
        let (mut group, lags) = observation([(Some(0), 99), (Some(0), 99)]);
        for (at, jobs) in (0..).map(at).zip(jobs) {
            group.unfinished.insert(at.clone(), 10);
            group.waiting.insert(at.clone(), None);
            group.jobs.insert(at, Jobs { unfinished: 10, ..jobs });
        }
        (Group { kind: Kind::Share, ..group }, lags)
    }

    #[test]
    fn a_queue_is_stalled_only_if_jobs_are_due_and_none_runs_or_finishes() {
        let ready = Jobs { scheduled: Some(0), ..Jobs::default() };
        let waiting = Jobs { scheduled: Some(5), retrying: 3, behind_key: 2, ..ready };
        assert_eq!(stalled(&|_| queue([ready, waiting])), [(0, 0)]);
        assert_eq!(stalled(&|finished| queue([ready, Jobs { finished, ..waiting }])), []);
        assert_eq!(stalled(&|retrying| queue([Jobs { retrying, ..ready }, ready])), []);
        assert_eq!(stalled(&|_| queue([ready, Jobs { running: 1, ..ready }])), []);
        assert_eq!(stalled(&|n| queue([Jobs { running: (n < 2).into(), ..ready }, waiting])), [(0, 15_000)]);
        let without_members = |name: &str| {
            let (mut group, lags) = queue([ready; 2]);
            group.described.members.clear();
            group.described.group_id = name.to_owned();
            lags.has_due_records(&group, &at(0))
        };
        assert_eq!(["emails", "emails.redrive"].map(without_members), [true, false]);
    }

    #[test]
    fn delayed_records_and_finished_jobs_are_no_stall() {
        let delayed = |delay_ms| {
            let (group, lags) = observation([(Some(0), 10), (Some(0), 0)]);
            (group, GroupLags { delays_ms: [("t".into(), delay_ms)].into(), ..lags })
        };
        assert_eq!((stalled(&|_| delayed(70_000)).len(), stalled(&|_| delayed(50_000)).len()), (0, 1));
        let share = |step: i64| {
            let (group, lags) = observation([(Some(0), 10), (Some(0), 10)]);
            (Group { kind: Kind::Share, unfinished: [(at(0), 9 - step), (at(1), 1 + step)].into(), ..group }, lags)
        };
        assert_eq!(stalled(&share), [(1, 0)]);
    }
}
