//! Measures the consumer lag for the metrics, in bounded time and memory.

mod rows;

use std::cmp::Reverse;
use std::time::{Duration, Instant, SystemTime};

use raftsman_coordinator::groups::StoredGroup;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::redrive::JOURNAL_SUFFIX;
use raftsman_replica::LagSurvey;
use raftsman_settings::node::METRICS_LAG_MAX_OFFSETS;
use raftsman_types::{Offset, TopicId, TopicIdPartition};
use rand::seq::SliceRandom;

use crate::api::BrokerState;
pub use rows::{LagRows, PartitionLag};

/// About this many offsets are copied and measured at a time.
const BATCH_OFFSETS: usize = 10_000;
/// No further batch starts after this time. Prometheus waits 10 s by default, and sending the page takes time too.
const TIME_LIMIT: Duration = Duration::from_secs(2);
/// Replaces `TIME_LIMIT` for groups without members, once the page has `LARGE_PAGE_OFFSETS`. It must not apply earlier,
/// because the wait for one silent leader takes as long.
const IDLE_TIME_LIMIT: Duration = Duration::from_secs(1);
const LARGE_PAGE_OFFSETS: usize = 200_000;

#[derive(Debug, Default)]
pub struct LagReport {
    pub topics: Vec<TopicLag>,
    /// The time since each reported group's last commit, or zero if it has members.
    pub idle_times: Vec<(Str, Duration)>,
    pub omitted: OmittedOffsets,
}

/// A group's lag in one topic.
#[derive(Debug)]
pub struct TopicLag {
    pub group: Str,
    pub topic: Str,
    pub partitions: LagRows,
}

/// The committed offsets whose lag is not reported, by cause.
#[derive(Debug, Default, Clone, Copy)]
pub struct OmittedOffsets {
    pub over_limit: usize,
    pub late: usize,
    pub unavailable: usize,
}

/// Groups with members sort first, and then those with the latest commits.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// `None` if the group has members.
    last_commit_ms: Option<Reverse<i64>>,
    name: Str,
    offsets: usize,
}

/// A group's committed offsets in one topic.
struct Committed {
    group: Str,
    topic: Str,
    positions: Vec<(TopicIdPartition, Offset)>,
}

/// Returns the lag of the groups that this broker coordinates, as the `metrics.lag.*` settings select them. Each group has
/// one coordinator, so no group is reported by two brokers.
pub async fn of_groups(state: &BrokerState) -> LagReport {
    let (image, config) = (state.metadata.load(), &state.config);
    let limit = image.broker_setting(config.node_id, METRICS_LAG_MAX_OFFSETS);
    let limit = limit.or_else(|| METRICS_LAG_MAX_OFFSETS.value_in(&config.raw));
    let mut capacity = limit.map_or(usize::MAX, |limit| limit as usize);
    let candidates = candidates(state);
    let total: usize = candidates.iter().map(|group| group.offsets).sum();
    let mut survey = LagSurvey::in_parts(total.min(capacity).div_ceil(BATCH_OFFSETS));
    let (mut report, mut batch, mut batched) = (LagReport::default(), Vec::new(), 0);
    let (began, mut spent, mut reported) = (Instant::now(), Duration::ZERO, 0);
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    for Candidate { last_commit_ms, name, offsets } in candidates {
        let allowed = offsets.min(capacity);
        capacity -= allowed;
        report.omitted.over_limit += offsets - allowed;
        if spent > time_limit(last_commit_ms.is_none(), reported) || allowed == 0 {
            report.omitted.late += allowed;
            continue;
        }
        reported += allowed;
        let copy = |group: &StoredGroup| committed(state, &image, &name, group, allowed);
        for topic in state.coordinator.inspect_group(&name, copy).unwrap_or_default() {
            batched += topic.positions.len();
            batch.push(topic);
            if batched >= BATCH_OFFSETS {
                report.measure(state, &mut survey, std::mem::take(&mut batch)).await;
                (batched, spent) = (0, began.elapsed());
            }
        }
        let used_at = last_commit_ms.map_or(now, |Reverse(ms)| Duration::from_millis(ms.max(0).unsigned_abs()));
        report.idle_times.push((name, now.saturating_sub(used_at)));
    }
    report.measure(state, &mut survey, batch).await;
    report
}

fn time_limit(has_members: bool, reported_offsets: usize) -> Duration {
    if has_members || reported_offsets < LARGE_PAGE_OFFSETS { TIME_LIMIT } else { IDLE_TIME_LIMIT }
}

/// The groups that have selected offsets, the most important first.
fn candidates(state: &BrokerState) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    state.coordinator.visit_groups(|name, group| {
        let topics = group.offsets.iter().filter(|(topic, _)| state.config.lag_topics.matches(topic));
        let offsets = topics.map(|(_, partitions)| partitions.len()).sum();
        if offsets > 0 && !name.ends_with(JOURNAL_SUFFIX) && state.config.lag_groups.matches(name) {
            let commits = group.offsets().map(|(.., value)| value.commit_timestamp);
            let last_commit_ms = if group.has_members() { None } else { commits.max().map(Reverse) };
            candidates.push(Candidate { last_commit_ms, name: name.clone(), offsets });
        }
    });
    candidates.sort_unstable();
    candidates
}

/// Copies at most `capacity` of a group's selected offsets.
fn committed(
    state: &BrokerState,
    image: &MetadataImage,
    name: &Str,
    group: &StoredGroup,
    mut capacity: usize,
) -> Vec<Committed> {
    let mut all = Vec::new();
    for (topic_name, offsets) in group.offsets.iter().filter(|(topic, _)| state.config.lag_topics.matches(topic)) {
        let Some(topic) = image.topic_by_name(topic_name) else { continue };
        // An offset may belong to a deleted topic with the same name.
        let current = offsets.iter().filter(|(partition, value)| {
            [TopicId::ZERO, topic.id].contains(&TopicId(value.topic_id)) && topic.partition(**partition).is_some()
        });
        let at = |partition| TopicIdPartition { topic_id: topic.id, partition };
        let positions = Vec::from_iter(current.take(capacity).map(|(partition, value)| (at(*partition), value.offset)));
        capacity -= positions.len();
        all.push(Committed { group: name.clone(), topic: topic_name.clone(), positions });
    }
    all
}

impl LagReport {
    async fn measure(&mut self, state: &BrokerState, survey: &mut LagSurvey, batch: Vec<Committed>) {
        let positions = Vec::from_iter(batch.iter().flat_map(|topic| &topic.positions));
        let order = lookup_order(batch.iter().map(|topic| topic.positions.len()));
        let asked = order.iter().map(|index| *positions[*index]).collect();
        let mut unread = vec![None; order.len()];
        for (index, lag) in order.into_iter().zip(state.replicas.survey_lag(survey, asked).await) {
            unread[index] = lag;
            self.omitted.unavailable += usize::from(lag.is_none());
        }
        let mut unread = unread.into_iter();
        for Committed { group, topic, positions } in batch {
            let lags = positions.into_iter().zip(unread.by_ref());
            let lags =
                lags.map(|((at, committed), unread)| PartitionLag { partition: at.partition, committed, unread });
            self.topics.push(TopicLag { group, topic, partitions: lags.collect() });
        }
    }
}

/// Returns the order in which to look up record timestamps, given the number of offsets of each (group, topic) pair. The
/// lookups may time out before all are done, so each pair gets one lookup before any pair gets a second. Within that rule
/// the order is random, so that a timeout does not always skip the same partitions.
fn lookup_order(counts: impl Iterator<Item = usize>) -> Vec<usize> {
    let (mut rounds, mut first, mut rng) = (Vec::<Vec<usize>>::new(), 0, rand::rng());
    for count in counts {
        let mut indexes = Vec::from_iter(first..first + count);
        indexes.shuffle(&mut rng);
        rounds.resize_with(rounds.len().max(count), Vec::new);
        rounds.iter_mut().zip(indexes).for_each(|(round, index)| round.push(index));
        first += count;
    }
    rounds.iter_mut().for_each(|round| round.shuffle(&mut rng));
    rounds.concat()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn only_a_large_page_gives_idle_groups_less_time() {
        let limits = [time_limit(false, 10_000), time_limit(true, 300_000), time_limit(false, 300_000)];
        assert_eq!(limits, [TIME_LIMIT, TIME_LIMIT, IDLE_TIME_LIMIT]);
    }

    #[test]
    fn every_group_is_among_the_first_lookups_and_its_partitions_take_turns() {
        let mut looked_up = BTreeSet::new();
        for _ in 0..300 {
            let order = lookup_order([5; 10].into_iter());
            assert_eq!(BTreeSet::from_iter(&order).len(), 50);
            assert_eq!(BTreeSet::from_iter(order[..10].iter().map(|index| index / 5)).len(), 10);
            looked_up.extend(order.into_iter().take(10));
        }
        assert_eq!(looked_up.len(), 50);
    }
}
