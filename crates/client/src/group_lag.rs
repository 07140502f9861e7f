//! The lag of whole groups, and their stalled partitions, for the commands and the console.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_protocol::readers::{Readers, Reading};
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
    /// Needed only to find the stalls of groups that have never committed.
    pub readers: Readers,
}

impl GroupLags {
    /// How a group that has never committed reads a topic. Unknown for other groups.
    pub fn reading(&self, group: &Group, topic: &str) -> Reading {
        let members = group.described.members.iter().filter(|_| group.has_never_committed());
        self.readers.of(members.map(|member| (member.host.as_str(), member.client_id.as_str())), topic)
    }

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
        let hidden = group.coverage.has_hidden_topics.then_some(LagBounds::UNKNOWN);
        let lags = group.partitions().into_iter().map(|at| self.lag(group, at)).chain(hidden);
        lags.reduce(add).unwrap_or(LagBounds::UNKNOWN)
    }

    /// The partitions that have records but no committed offset, with the number of their records.
    pub fn uncommitted_records<'a>(&self, group: &'a Group) -> Vec<(&'a TopicPartition, i64)> {
        let counted = group.coverage.uncommitted.iter().filter_map(|at| Some((at, self.lag(group, at).max?)));
        counted.filter(|(_, records)| *records > 0).collect()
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

    /// The partitions that the group cannot read further with `read_committed`, with the offset of their open transaction.
    /// A member that has committed nothing may be anywhere before that offset.
    pub fn blocked_partitions(&self, group: &Group) -> Vec<(TopicPartition, i64)> {
        let offset = |at: &TopicPartition| match group.committed.contains_key(at) {
            true => self.blocking_transaction(group, at),
            false => self.open_transactions.get(at).copied().filter(|_| !group.described.members.is_empty()),
        };
        group.partitions().into_iter().filter_map(|at| Some((at.clone(), offset(at)?))).collect()
    }

    /// The age of the first record of a partition's open transaction, if it is known.
    pub fn transaction_age_ms(&self, at: &TopicPartition) -> Option<i64> {
        self.unread.get(&(at.clone(), *self.open_transactions.get(at)?))?.age?.as_millis().try_into().ok()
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
        if self.is_upper_bound(group, at) || group.redriven_queue().is_some() || group.may_ignore(at) {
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

/// A group with due records, or with a partition that has no committed offset.
#[derive(Debug, Default)]
struct WatchedGroup {
    backlogs: BTreeMap<TopicPartition, Backlog>,
    /// The partitions with neither records nor a committed offset. Their members cannot skip the next record as old.
    empty: BTreeMap<TopicPartition, Option<String>>,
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
#[derive(Debug, Clone)]
struct Backlog {
    committed: Option<i64>,
    /// The last member that had the partition without a committed offset. The next one may skip the records.
    member_id: Option<String>,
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
            let assigned =
                group.described.members.iter().flat_map(|it| it.assignment.iter().map(|at| (at, &it.member_id)));
            let members = BTreeMap::from_iter(assigned.filter(|(at, _)| group.coverage.uncommitted.contains(at)));
            let member_of = |at: &TopicPartition| members.get(at).copied().cloned();
            let (mut backlogs, mut readings) = (BTreeMap::new(), BTreeMap::new());
            for at in group.partitions().into_iter().filter(|at| lags.has_due_records(group, at)) {
                let committed = group.committed.get(at).map(|it| it.offset);
                let end = lags.open_transactions.get(at).or(lags.ends.get(at)).copied();
                let blocking_transaction = lags.blocking_transaction(group, at);
                let member_id = member_of(at);
                let is_same_member = |before: &Option<String>| member_id.is_none() || member_id == *before;
                let was_empty = earlier.empty.get(at).is_some_and(is_same_member);
                let unchanged = earlier.backlogs.get(at).filter(|it| {
                    (it.committed, it.blocking_transaction) == (committed, blocking_transaction)
                        && is_same_member(&it.member_id)
                        && !is_working
                        && !has_finished(at)
                });
                let new = Backlog { committed, member_id, blocking_transaction, end, since_ms: None };
                let mut backlog = unchanged.cloned().unwrap_or(new);
                match *readings.entry(&at.topic).or_insert_with(|| lags.reading(group, &at.topic)) {
                    Reading::Sustained => continue,
                    Reading::Unknown if committed.is_none() && end <= backlog.end && !was_empty => {}
                    Reading::Unknown | Reading::FromStart => backlog.since_ms = backlog.since_ms.or(Some(now_ms)),
                }
                backlogs.insert(at.clone(), backlog);
            }
            let is_empty = |at: &&TopicPartition| !group.may_ignore(at) && lags.lag(group, at).max == Some(0);
            let empty = group.coverage.uncommitted.iter().filter(is_empty).map(|at| (at.clone(), member_of(at)));
            let empty = BTreeMap::from_iter(empty);
            if !backlogs.is_empty() || !empty.is_empty() {
                let offsets = || Vec::from_iter(group.committed.values().map(|it| it.offset));
                let standalone_offsets = group.described.members.is_empty().then(offsets);
                let standalone_commit_ms = match (&earlier.standalone_offsets, &standalone_offsets) {
                    (Some(old), Some(new)) if old != new => Some(now_ms),
                    _ => earlier.standalone_commit_ms,
                };
                let watched =
                    WatchedGroup { backlogs, empty, finished, retrying, standalone_offsets, standalone_commit_ms };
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
        self.groups.iter().filter(|(_, group)| !group.backlogs.is_empty()).map(|(name, _)| name.as_str()).collect()
    }

    /// Whether the last observation was the first to see new records in a partition without a committed offset.
    pub fn has_new_uncommitted_records(&self) -> bool {
        let mut backlogs = self.groups.values().flat_map(|group| group.backlogs.values());
        backlogs.any(|it| it.committed.is_none() && it.since_ms == Some(self.observed_ms))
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
mod tests;
