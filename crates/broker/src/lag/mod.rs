//! Measures the consumer lag for the metrics, in bounded time and memory.

mod readers;
mod rows;
mod uncommitted;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use raftsman_coordinator::groups::StoredGroup;
use raftsman_env::time::{Instant, system_time};
use raftsman_metadata::{MetadataImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::readers::{CONSOLE_CONSUMER_PREFIX, Readers, Reading};
use raftsman_protocol::redrive::JOURNAL_SUFFIX;
use raftsman_replica_manager::LagSurvey;
use raftsman_settings::node::METRICS_LAG_MAX_OFFSETS;
use raftsman_types::{Offset, TopicId, TopicIdPartition, WallTime};
use rand::seq::SliceRandom;
pub use rows::{LagRows, PartitionLag};
pub use uncommitted::LagMemory;
use uncommitted::{Activity, GroupWatches, Watch, Watches};

use crate::api::BrokerState;

/// About this many offsets are copied and measured at a time.
const BATCH_OFFSETS: usize = 10_000;
/// No further batch starts after this time. Prometheus waits 10 s by default, and sending the page takes time too.
const TIME_LIMIT: Duration = Duration::from_secs(2);
/// Replaces `TIME_LIMIT` for groups without members, once the metrics page has `LARGE_PAGE_OFFSETS` offsets. This limit
/// must not apply to smaller pages, because waiting for a single unresponsive leader would use it up.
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

/// The partitions of groups whose lag is not reported, by cause.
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
    /// The number of partitions, with or without a committed offset.
    offsets: usize,
}

/// A group's partitions in one topic.
struct Positions {
    group: Str,
    topic: Str,
    topic_id: TopicId,
    committed: Vec<(i32, Offset)>,
    uncommitted: Vec<(i32, Watch)>,
    /// `None` if the group is not expected to commit offsets for all partitions.
    activity: Option<Activity>,
}

impl Positions {
    /// The offsets at which to measure the lag. A partition without a committed offset is measured at the start of its
    /// log, and also at the offset of its `Watch` if that differs.
    fn lookups(&self) -> impl Iterator<Item = (TopicIdPartition, Offset)> {
        let watched = self.uncommitted.iter().flat_map(|(partition, watch)| {
            std::iter::once((*partition, 0)).chain((watch.from > 0).then_some((*partition, watch.from)))
        });
        let at = |partition| TopicIdPartition { topic_id: self.topic_id, partition };
        self.committed.iter().copied().chain(watched).map(move |(partition, offset)| (at(partition), offset))
    }
}

/// Returns the lag of the groups that this broker coordinates, as the `metrics.lag.*` settings select them. Each group has
/// one coordinator, so no group is reported by two brokers.
pub async fn of_groups(state: &BrokerState) -> LagReport {
    let (image, config) = (state.metadata.load(), &state.config);
    let limit = image.broker_setting(config.node_id, METRICS_LAG_MAX_OFFSETS);
    let limit = limit.or_else(|| METRICS_LAG_MAX_OFFSETS.value_in(&config.raw));
    let mut capacity = limit.map_or(usize::MAX, |limit| limit as usize);
    let earlier = Arc::clone(&state.lag_memory.0.lock());
    let mut watches = Watches::default();
    let readers = readers::of_new_groups(state, &image).await;
    let candidates = candidates(state, &image);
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
        let copy = |group: &StoredGroup| positions(state, &image, &name, group, earlier.of(&name), &readers, allowed);
        for topic in state.coordinator.inspect_group(&name, copy).unwrap_or_default() {
            batched += topic.committed.len() + topic.uncommitted.len();
            batch.push(topic);
            if batched >= BATCH_OFFSETS {
                report.measure(state, &mut survey, &mut watches, std::mem::take(&mut batch)).await;
                (batched, spent) = (0, began.elapsed());
            }
        }
        let used_at = last_commit_ms.map_or(now, |Reverse(ms)| Duration::from_millis(ms.max(0).unsigned_abs()));
        report.idle_times.push((name, now.saturating_sub(used_at)));
    }
    report.measure(state, &mut survey, &mut watches, batch).await;
    *state.lag_memory.0.lock() = Arc::new(watches);
    report
}

fn time_limit(has_members: bool, reported_offsets: usize) -> Duration {
    if has_members || reported_offsets < LARGE_PAGE_OFFSETS { TIME_LIMIT } else { IDLE_TIME_LIMIT }
}

/// A selected topic of a group.
struct ReadTopic<'a> {
    image: &'a TopicImage,
    /// Whether the lag includes partitions without a committed offset. False if the members have unsubscribed from the
    /// topic.
    is_whole: bool,
}

/// The selected topics that a group has offsets for or subscribes to.
fn topics_of<'a>(
    state: &BrokerState,
    image: &'a MetadataImage,
    group: &StoredGroup,
) -> BTreeMap<&'a str, ReadTopic<'a>> {
    let subscribed = group.subscribed_topics();
    let is_subscription_current = subscribed.is_some() && group.has_members();
    let by_name = |name: &Str| image.topic_by_name(name);
    let committed = group.offsets.keys().filter_map(by_name).map(|topic| (topic, !is_subscription_current));
    let whole = subscribed.iter().flatten().filter_map(by_name);
    let all = committed.chain(whole.map(|topic| (topic, true)));
    let selected = all.filter(|(topic, _)| state.config.lag_topics.matches(&topic.name));
    let mut topics = BTreeMap::new();
    for (image, is_whole) in selected {
        topics.insert(&*image.name, ReadTopic { image, is_whole });
    }
    topics
}

fn activity(group: &StoredGroup) -> Activity {
    let has_members = group.has_members();
    let commits = group.offsets().map(|(.., value)| value.commit_timestamp);
    let last_commit_ms = if has_members { None } else { commits.max() };
    let since_ms = last_commit_ms.or(group.rebalanced_at_ms()).unwrap_or_else(now_ms);
    Activity { has_members, since_ms }
}

fn now_ms() -> i64 {
    WallTime::from(system_time()).0
}

/// The groups that read selected topics, the most important first.
fn candidates(state: &BrokerState, image: &MetadataImage) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    state.coordinator.visit_groups(|name, group| {
        if name.ends_with(JOURNAL_SUFFIX) || !state.config.lag_groups.matches(name) {
            return;
        }
        let count = |(name, topic): (&str, ReadTopic<'_>)| match topic.is_whole {
            true => topic.image.partitions.len(),
            false => group.offsets.get(name).map_or(0, BTreeMap::len),
        };
        let offsets = topics_of(state, image, group).into_iter().map(count).sum();
        if offsets > 0 {
            let last_commit_ms = (!group.has_members()).then(|| Reverse(activity(group).since_ms));
            candidates.push(Candidate { last_commit_ms, name: name.clone(), offsets });
        }
    });
    candidates.sort_unstable();
    candidates
}

/// Copies at most `capacity` of a group's selected partitions.
fn positions(
    state: &BrokerState,
    image: &MetadataImage,
    name: &Str,
    group: &StoredGroup,
    watches: Option<&GroupWatches>,
    readers: &Readers,
    mut capacity: usize,
) -> Vec<Positions> {
    let is_new = group.offsets.is_empty();
    let is_commit_expected =
        group.subscribed_topics().is_some() && !(is_new && name.starts_with(CONSOLE_CONSUMER_PREFIX));
    let activity = is_commit_expected.then(|| activity(group));
    let mut all = Vec::new();
    for (topic_name, ReadTopic { image: topic, is_whole }) in topics_of(state, image, group) {
        // An offset may belong to a deleted topic with the same name.
        let offsets = group.offsets.get(topic_name).into_iter().flatten().filter(|(partition, value)| {
            [TopicId::ZERO, topic.id].contains(&TopicId(value.topic_id)) && topic.partition(**partition).is_some()
        });
        let committed = Vec::from_iter(offsets.take(capacity).map(|(partition, value)| (*partition, value.offset)));
        capacity -= committed.len();
        let lacks_offset = |partition: &&i32| committed.binary_search_by_key(*partition, |it| it.0).is_err();
        let others = topic.partitions.keys().filter(lacks_offset).take(if is_whole { capacity } else { 0 });
        let reading = if is_new { readers.of(group.member_clients(), topic_name) } else { Reading::Unknown };
        let activity = activity.filter(|_| reading != Reading::Sustained);
        let watch = |partition: &i32| match activity.filter(|_| reading == Reading::FromStart) {
            Some(activity) => Some(Watch::unread_from_start(activity)),
            None => watches?.get(&topic.id)?.get(partition).copied(),
        };
        let uncommitted = Vec::from_iter(others.map(|partition| (*partition, watch(partition).unwrap_or_default())));
        capacity -= uncommitted.len();
        let (group, topic_id) = (name.clone(), topic.id);
        all.push(Positions { group, topic: Str::copy_from(topic_name), topic_id, committed, uncommitted, activity });
    }
    all
}

impl LagReport {
    async fn measure(
        &mut self,
        state: &BrokerState,
        survey: &mut LagSurvey,
        watches: &mut Watches,
        batch: Vec<Positions>,
    ) {
        let positions = Vec::from_iter(batch.iter().flat_map(Positions::lookups));
        let order = lookup_order(batch.iter().map(|topic| topic.lookups().count()));
        let asked = order.iter().map(|index| positions[*index]).collect();
        let mut unread = vec![None; order.len()];
        // The ages are measured later, so no record appears to be newer than it is.
        let now_ms = now_ms();
        for (index, lag) in order.into_iter().zip(state.replicas.survey_lag(survey, asked).await) {
            unread[index] = lag;
        }
        let mut unread = unread.into_iter();
        for Positions { group, topic, topic_id, committed, uncommitted, activity } in batch {
            let mut lags = Vec::new();
            for ((partition, offset), unread) in committed.into_iter().zip(unread.by_ref()) {
                lags.push(PartitionLag { partition, committed: Some(offset), unread, uncommitted_records: 0 });
            }
            for (partition, mut watch) in uncommitted {
                let retained = unread.next().flatten();
                let watched = if watch.from > 0 { unread.next().flatten() } else { retained };
                lags.push(watch.observe(partition, retained.zip(watched), activity, now_ms));
                if activity.is_some() {
                    watches.keep(&group, topic_id, partition, watch);
                }
            }
            self.omitted.unavailable += lags.iter().filter(|lag| lag.unread.is_none()).count();
            self.topics.push(TopicLag { group, topic, partitions: lags.into_iter().collect() });
        }
    }
}

/// Returns the order in which to look up record timestamps, given the number of offsets of each (group, topic) pair. The
/// lookups may time out before all are done, so each pair gets one lookup before any pair gets a second. Within that rule
/// the order is random, so that a timeout does not always skip the same partitions.
fn lookup_order(counts: impl Iterator<Item = usize>) -> Vec<usize> {
    let (mut rounds, mut first, mut rng) = (Vec::<Vec<usize>>::new(), 0, raftsman_env::random::rng());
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
