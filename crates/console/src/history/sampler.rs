//! Samples the end offsets of all topics and the lag of the groups, with the permissions of the broker.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::peers::broker_client_id;
use raftsman_changes::topics::is_internal;
use raftsman_client::Client;
use raftsman_client::any_group::Group;
use raftsman_client::group_lag::{ConsumerLag, GroupLags};
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_metadata::MetadataImage;
use raftsman_types::TopicPartition;

use super::recorders::Recorders;
use super::recording::Recording;
use super::series::{Point, Sample};
use crate::feed::now_ms;
use crate::{Parts, lag};

const MAX_GROUPS: usize = 1_000;
/// The most offsets of groups without members in a sample: while somebody uses the console, and otherwise.
const IDLE_OFFSETS_IN_USE: usize = 5_000;
const IDLE_OFFSETS: usize = 2_000;
/// How long a console counts as used after a request.
const USE_WINDOW: Duration = Duration::from_secs(300);
const GROUPS_TIMEOUT: Duration = Duration::from_secs(20);
/// The shortest pauses between two samples: while a page shows charts, while records are produced, and otherwise.
const VIEWED_PAUSE: Duration = Duration::from_secs(2);
const BUSY_PAUSE: Duration = Duration::from_secs(15);
const IDLE_PAUSE: Duration = Duration::from_secs(30);
/// The pause grows with the cost of a sample.
const PAUSE_PER_GROUP: Duration = Duration::from_millis(30);
const PAUSE_PER_PARTITION: Duration = Duration::from_micros(300);
const UNVIEWED_FACTOR: u32 = 3;
const MAX_PAUSE: Duration = Duration::from_secs(180);

/// The offsets at one time. Whatever is missing is unknown.
#[derive(Default)]
struct Survey {
    image: Arc<MetadataImage>,
    groups: Vec<Group>,
    lags: GroupLags,
}

pub(crate) async fn run(console: &Parts) {
    let history = &*console.history;
    let (mut recorders, mut priorities) = (Recorders::default(), Priorities::default());
    let (mut previous_image, mut viewed_at, mut pause) = (Arc::default(), None, BUSY_PAUSE);
    loop {
        // A page that shows charts or trends ends the pause early.
        if timeout(pause, history.viewed.notified()).await.is_ok() {
            viewed_at = Some(Instant::now());
        }
        if !console.broker_status.is_admitted() {
            continue;
        }
        let is_used = viewed_at.is_some_and(|at| at.elapsed() < USE_WINDOW);
        if !is_used && !recorders.include(console).await {
            history.is_recording.send_replace(false);
            *history.recording.lock() = Recording::default();
            (previous_image, pause) = (Arc::default(), IDLE_PAUSE);
            continue;
        }
        let is_recording = *history.is_recording.borrow();
        if !is_recording && let Some(copy) = recorders.copy(console).await {
            *history.recording.lock() = copy;
            previous_image = console.metadata.load();
        }
        let image = console.metadata.load();
        let client = match console.clients.of(broker_client_id(&image, console.node_id)) {
            Ok(client) => client,
            Err(error) => return tracing::warn!("the console has no charts: {error}"),
        };
        let mut groups = Vec::new();
        if image.topic_by_name("__consumer_offsets").is_some() {
            let idle_offsets = if is_used { IDLE_OFFSETS_IN_USE } else { IDLE_OFFSETS };
            let describing = priorities.describe(&client, history.max_offsets, idle_offsets);
            groups = timeout(GROUPS_TIMEOUT, describing).await.unwrap_or_default();
        }
        let survey = Survey::take(console, &client, Arc::clone(&image), groups).await;
        let cost = PAUSE_PER_GROUP * survey.groups.len() as u32 + PAUSE_PER_PARTITION * survey.lags.ends.len() as u32;
        let is_busy = survey.record(&mut history.recording.lock(), std::mem::replace(&mut previous_image, image));
        history.is_recording.send_replace(true);
        let shortest = cost.clamp(VIEWED_PAUSE, MAX_PAUSE);
        pause = (UNVIEWED_FACTOR * cost)
            .clamp(if is_busy { BUSY_PAUSE } else { IDLE_PAUSE }, MAX_PAUSE)
            .saturating_sub(shortest);
        sleep(shortest).await;
    }
}

fn partitions(image: &MetadataImage) -> Vec<TopicPartition> {
    let mut all = Vec::new();
    for topic in image.topics.values().filter(|topic| !is_internal(&topic.name)) {
        all.extend(
            topic.partitions.keys().map(|index| TopicPartition { topic: topic.name.clone(), partition: *index }),
        );
    }
    all
}

/// When groups last had members. A group whose consumers have just failed matters more than an abandoned one.
#[derive(Default)]
struct Priorities(BTreeMap<String, Instant>);

impl Priorities {
    /// Describes the groups with members, and then the others, each kind up to about its number of offsets.
    async fn describe(&mut self, client: &Client, max_offsets: usize, max_idle_offsets: usize) -> Vec<Group> {
        let mut listed = client.list_groups(&[], &[]).await.unwrap_or_else(|error| {
            tracing::debug!("the console's lag charts have a gap: {error}");
            Vec::new()
        });
        listed.sort_by_key(|group| (group.state == "Empty", Reverse(self.0.get(&group.group_id).copied())));
        listed.truncate(MAX_GROUPS);
        let (mut live, mut idle) = listed.split_at(listed.partition_point(|group| group.state != "Empty"));
        let now = Instant::now();
        let earlier = idle.iter().filter_map(|group| self.0.remove_entry(&group.group_id));
        self.0 = earlier.chain(live.iter().map(|group| (group.group_id.clone(), now))).collect();
        let (_, mut groups) = lag::describe_next(client, &mut live, max_offsets).await;
        groups.extend(lag::describe_next(client, &mut idle, max_idle_offsets).await.1);
        groups
    }
}

impl Survey {
    async fn take(console: &Parts, client: &Client, image: Arc<MetadataImage>, groups: Vec<Group>) -> Survey {
        let mut partitions = partitions(&image);
        partitions.extend(groups.iter().flat_map(Group::partitions).filter(|at| is_internal(&at.topic)).cloned());
        let mut lags = lag::measure(console, client, &groups, partitions).await;
        match client.describe_readers(&groups).await {
            Ok(readers) => lags.readers = readers,
            Err(error) => tracing::debug!("the console may miss stalls of new groups: {error}"),
        }
        for (at, committed) in groups.iter().flat_map(|group| &group.committed) {
            let Some(end) = lags.ends.get(at) else { continue };
            let by_offsets = ConsumerLag::of_offsets(committed.offset, 0..*end);
            let lag = lags.unread.entry((at.clone(), committed.offset)).or_insert(by_offsets);
            // The replicas were asked later. Records that arrived in between belong to the next sample.
            lag.records = lag.records.min(by_offsets.records);
        }
        Survey { image, groups, lags }
    }

    /// Returns whether records were produced since the previous sample.
    fn record(self, recording: &mut Recording, previous_image: Arc<MetadataImage>) -> bool {
        let lags = GroupLags { ends: std::mem::take(&mut recording.ends), ..GroupLags::default() };
        let sample = self.since(&Survey { image: previous_image, groups: Vec::new(), lags });
        let is_busy = sample.topics.values().any(|point| point.produced > 0.0);
        let now_ms = now_ms();
        recording.samples.record(now_ms, sample);
        recording.stalls.observe(now_ms, &self.groups, &self.lags);
        recording.continue_copied_stalls(now_ms);
        recording.ends = self.lags.ends;
        is_busy
    }

    fn since(&self, previous: &Survey) -> Sample {
        let mut sample = Sample::default();
        for at in partitions(&self.image) {
            let produced = self.produced(previous, &at);
            *sample.topics.entry(at.topic.to_string()).or_default() += Point { produced, lag: 0.0 };
        }
        for group in self.groups.iter().filter(|group| group.redriven_queue().is_none()) {
            for at in group.partitions().into_iter().filter(|at| !group.may_ignore(at)) {
                let lag = self.lags.lag(group, at).max.map_or(f64::NAN, |records| records as f64);
                let topics = sample.groups.entry(group.described.group_id.clone()).or_default();
                *topics.entry(at.topic.to_string()).or_default() +=
                    Point { produced: self.produced(previous, at), lag };
            }
        }
        sample
    }

    fn produced(&self, previous: &Survey, at: &TopicPartition) -> f64 {
        let is_same_topic = previous.image.topic_ids.get(&at.topic) == self.image.topic_ids.get(&at.topic);
        match (previous.lags.ends.get(at).filter(|_| is_same_topic), self.lags.ends.get(at)) {
            (Some(before), Some(end)) if end >= before => (end - before) as f64,
            (None, Some(0)) => 0.0,
            // An offline partition accepts no records, and must not hide the throughput of the others.
            (None, None) if !lag::has_leader(&previous.image, at) && !lag::has_leader(&self.image, at) => 0.0,
            _ => f64::NAN,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::image;

    #[test]
    fn a_silent_leader_or_a_recreated_topic_is_a_gap_and_no_spike() {
        let at = TopicPartition { topic: "t".into(), partition: 0 };
        let survey = |end: Option<i64>| Survey {
            image: Arc::new(image(&[("t", &[[1, 2, 3]])])),
            lags: GroupLags { ends: end.map(|end| (at.clone(), end)).into_iter().collect(), ..GroupLags::default() },
            ..Survey::default()
        };
        assert_eq!(survey(Some(9)).since(&survey(Some(2))).topics["t"].produced, 7.0);
        for (before, after) in [(Some(2), None), (None, None), (None, Some(9)), (Some(9), Some(2))] {
            assert!(survey(after).produced(&survey(before), &at).is_nan(), "{before:?} {after:?}");
        }
        let recreated = Survey { image: Arc::new(image(&[("other", &[]), ("t", &[[1, 2, 3]])])), ..survey(Some(9)) };
        assert!(recreated.produced(&survey(Some(2)), &at).is_nan());
    }
}
