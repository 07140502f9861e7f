//! Samples the end offsets of all topics and the lag of all groups, with the permissions of the broker.

use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::peers::broker_client_id;
use raftsman_client::Client;
use raftsman_client::any_group::{Group, ask_all};
use raftsman_client::group_lag::{ConsumerLag, GroupLags};
use raftsman_metadata::MetadataImage;
use raftsman_types::{StableSort, TopicPartition};
use tokio::time::{sleep, timeout};

use super::series::{Point, Sample};
use crate::console::feed::now_ms;
use crate::console::lag;
use crate::console::topics::is_internal;
use crate::console::{LOGGER, Parts};

const MAX_GROUPS: usize = 1_000;
const GROUPS_TIMEOUT: Duration = Duration::from_secs(20);
/// The shortest pauses between two samples: while a page shows charts, while records are produced, and otherwise.
const VIEWED_PAUSE: Duration = Duration::from_secs(2);
const BUSY_PAUSE: Duration = Duration::from_secs(15);
const IDLE_PAUSE: Duration = Duration::from_secs(30);
/// The pause grows with the cost of a sample.
const PAUSE_PER_GROUP: Duration = Duration::from_millis(30);
const PAUSE_PER_PARTITION: Duration = Duration::from_micros(300);
const MAX_PAUSE: Duration = Duration::from_secs(180);

/// The offsets at one time. Whatever is missing is unknown.
#[derive(Default)]
struct Survey {
    image: Arc<MetadataImage>,
    groups: Vec<Group>,
    lags: GroupLags,
}

pub(in crate::console) async fn run(console: &Parts) {
    let mut previous = Survey::default();
    let mut pause = BUSY_PAUSE;
    loop {
        // A page that shows charts or trends ends the pause early.
        let _ = timeout(pause, console.history.viewed.notified()).await;
        if !console.broker_status.is_admitted() {
            continue;
        }
        let image = console.metadata.load();
        let survey = match console.clients.of(broker_client_id(&image, console.node_id)) {
            Ok(client) => Survey::take(console, &client, image).await,
            Err(error) => return tracing::warn!(target: LOGGER, "the console has no charts: {error}"),
        };
        let sample = survey.since(&previous);
        let is_busy = sample.topics.values().any(|point| point.produced > 0.0);
        console.history.samples.lock().record(now_ms(), sample);
        console.history.stalls.lock().observe(now_ms(), &survey.groups, &survey.lags);
        let cost = PAUSE_PER_GROUP * survey.groups.len() as u32 + PAUSE_PER_PARTITION * survey.lags.ends.len() as u32;
        let shortest = cost.clamp(VIEWED_PAUSE, MAX_PAUSE);
        // Each broker may have a console.
        let cluster_cost = cost * survey.image.brokers.len() as u32;
        pause = cluster_cost.clamp(if is_busy { BUSY_PAUSE } else { IDLE_PAUSE }, MAX_PAUSE).saturating_sub(shortest);
        previous = survey.into_ends();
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

/// Beyond the limit, groups with members take precedence.
async fn groups(client: &Client) -> Vec<Group> {
    let mut listed = client.list_groups(&[], &[]).await.unwrap_or_else(|error| {
        tracing::debug!(target: LOGGER, "the console's lag charts have a gap: {error}");
        Vec::new()
    });
    listed.stable_sort_by_key(|group| group.state == "Empty");
    listed.truncate(MAX_GROUPS);
    ask_all(client, &listed).await
}

impl Survey {
    async fn take(console: &Parts, client: &Client, image: Arc<MetadataImage>) -> Survey {
        let mut partitions = partitions(&image);
        let groups = match image.topic_by_name("__consumer_offsets") {
            Some(_) => timeout(GROUPS_TIMEOUT, groups(client)).await.unwrap_or_default(),
            None => Vec::new(),
        };
        partitions.extend(groups.iter().flat_map(Group::partitions).filter(|at| is_internal(&at.topic)).cloned());
        let mut lags = lag::measure(console, client, &groups, partitions).await;
        for (at, committed) in groups.iter().flat_map(|group| &group.committed) {
            let Some(end) = lags.ends.get(at) else { continue };
            let by_offsets = ConsumerLag::of_offsets(committed.offset, 0..*end);
            let lag = lags.unread.entry((at.clone(), committed.offset)).or_insert(by_offsets);
            // The replicas were asked later. Records that arrived in between belong to the next sample.
            lag.records = lag.records.min(by_offsets.records);
        }
        Survey { image, groups, lags }
    }

    /// Keeps what the next sample is compared with.
    fn into_ends(self) -> Survey {
        Survey {
            image: self.image,
            groups: Vec::new(),
            lags: GroupLags { ends: self.lags.ends, ..GroupLags::default() },
        }
    }

    fn since(&self, previous: &Survey) -> Sample {
        let mut sample = Sample::default();
        for at in partitions(&self.image) {
            let produced = self.produced(previous, &at);
            *sample.topics.entry(at.topic).or_default() += Point { produced, lag: 0.0 };
        }
        for group in &self.groups {
            for at in group.partitions() {
                let lag = self.lags.lag(group, at).max.map_or(f64::NAN, |records| records as f64);
                let topics = sample.groups.entry(group.described.group_id.clone()).or_default();
                *topics.entry(at.topic.clone()).or_default() += Point { produced: self.produced(previous, at), lag };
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
    use crate::console::sample::image;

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
