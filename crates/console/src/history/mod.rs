//! The charts of throughput and lag. A console samples the cluster while somebody uses it, or if it is one of the
//! `recorders`. `sampler` takes the samples, `recording` and `series` store them, and `trend` interprets a group's lag.

mod recorders;
mod recording;
pub(super) mod sampler;
mod series;
mod trend;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use raftsman_broker::BrokerView;
use raftsman_changes::topics::is_internal;
use raftsman_client::group_lag::Stall;
use raftsman_env::sync::Mutex;
use raftsman_env::time::timeout;
use raftsman_http::query::Query;
use raftsman_http::response::{HandlerResult, Json};
use raftsman_metadata::{ConfigResourceType, MetadataImage, Resource};
use raftsman_settings::group;
use recording::Recording;
use serde_json::{Value, json};
use series::Point;
use tokio::sync::{Notify, watch};
pub(super) use trend::Trend;

use crate::Shared;
use crate::feed::now_ms;
use crate::user::ConsoleUser;

const OPEN_TIMEOUT: Duration = Duration::from_secs(1);
/// A sampled offset takes up to 1 KiB, so a sample takes up to 1/32 of the node's memory.
const MEMORY_PER_OFFSET: usize = 32 << 10;
const MAX_CHARTED_GROUPS: usize = 5;
/// The period over which a topic's rate is averaged.
const RATE_WINDOW_MS: i64 = 60_000;

#[derive(Default)]
pub(super) struct History {
    recording: Mutex<Recording>,
    viewed: Notify,
    is_recording: watch::Sender<bool>,
    /// The most offsets of groups with members that one sample holds.
    max_offsets: usize,
}

impl History {
    /// Creates a history that the broker offers to other consoles.
    pub fn offered_by(broker: &BrokerView) -> Arc<History> {
        let max_offsets = broker.config.memory.limit.unwrap_or(usize::MAX) / MEMORY_PER_OFFSET;
        let history = Arc::new(History { max_offsets, ..History::default() });
        let offered = Arc::clone(&history);
        broker.consoles.offer(Arc::new(move || offered.recording.lock().encode(now_ms())));
        history
    }

    /// Notes that somebody uses the history, and waits briefly if it has to be copied first.
    pub async fn open(&self) {
        self.viewed.notify_one();
        // After a timeout, the page shows the history with its next refresh.
        let _ = timeout(OPEN_TIMEOUT, self.is_recording.subscribe().wait_for(|it| *it)).await;
    }

    /// The trend of a group in the topics that the user may describe.
    pub fn trend(&self, group: &str, user: &ConsoleUser) -> Option<Trend> {
        let samples = &self.recording.lock().samples;
        let points = samples.of_group(group, &|topic| user.may_describe(Resource::Topic(topic)));
        trend::trend(&samples.times, &points?)
    }

    /// Whether a group has read a topic that the user may not describe.
    pub fn has_hidden_topics(&self, group: &str, user: &ConsoleUser) -> bool {
        self.recording.lock().samples.of_group(group, &|topic| !user.may_describe(Resource::Topic(topic))).is_some()
    }

    /// A group's stalled partitions in the topics that the user may describe.
    pub fn stalls(&self, group: &str, user: &ConsoleUser) -> Vec<Stall> {
        let mut stalls = self.recording.lock().stalls.of(group);
        stalls.retain(|stall| user.may_describe(Resource::Topic(&stall.at.topic)));
        stalls
    }

    /// The stalled groups that the user may describe, by name.
    pub fn stalled_groups(&self, user: &ConsoleUser) -> Vec<(String, Vec<Stall>)> {
        let names = Vec::from_iter(self.recording.lock().stalls.groups_with_backlog().into_iter().map(str::to_owned));
        let visible = names.into_iter().filter(|name| user.may_describe(Resource::Group(name)));
        let stalled = |name: String| Some(self.stalls(&name, user)).filter(|it| !it.is_empty()).map(|it| (name, it));
        visible.filter_map(stalled).collect()
    }

    /// The records per second that were recently written to a topic.
    pub fn rate(&self, topic: &str) -> Option<f64> {
        let samples = &self.recording.lock().samples;
        recent_rate(&samples.times, &samples.of_topics(&[topic]))
    }
}

/// The history of a `group`, a `topic` or the cluster, as far as the user may describe it. Unknown values are null.
pub(crate) async fn history(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    console.history.open().await;
    let samples = &console.history.recording.lock().samples;
    let is_selected =
        |name: &str| query.get("topic").is_none_or(|topic| topic == name) && user.may_describe(Resource::Topic(name));
    let of_group =
        |name: &str| samples.of_group(name, &is_selected).filter(|_| user.may_describe(Resource::Group(name)));
    let lag =
        |name: &str, points: &[Point]| json!({ "name": name, "lag": Value::from_iter(points.iter().map(|it| it.lag)) });
    let mut view = json!({ "times": samples.times });
    let points = if let Some(name) = query.get("group") {
        let points = of_group(name).unwrap_or_default();
        view["groups"] = json!([lag(name, &points)]);
        view["consumed"] = rates(&samples.times, &points, trend::consumed);
        let image = console.metadata.load();
        let is_visible = |topic: &String| !points.is_empty() && user.may_describe(Resource::Topic(topic));
        if let Some(topic) = own_dead_letter_topic(&image, name).filter(is_visible) {
            let dead = samples.of_topics(&[&topic]);
            view["dead"] = rates(&samples.times, &dead, |_, point| point.produced);
            view["consumed"] = rates(&samples.times, &without_dead(&points, &dead), |_, point| point.produced);
        }
        points
    } else {
        let peak = |name| Some((of_group(name)?.iter().map(|point| point.lag).fold(0.0, f64::max), name));
        let mut peaks = Vec::from_iter(samples.group_names().filter_map(peak));
        peaks.sort_by(|a, b| b.0.total_cmp(&a.0));
        let highest = peaks.iter().take(MAX_CHARTED_GROUPS);
        view["groups"] = highest.filter_map(|(_, name)| Some(lag(name, &of_group(name)?))).collect();
        view["groupCount"] = peaks.len().into();
        let image = console.metadata.load();
        let names = image.topic_ids.keys().map(|name| &**name).filter(|name| !is_internal(name));
        let selected = Vec::from_iter(names.filter(|name| is_selected(name)));
        // The cluster's total includes deleted topics, so it needs the permission for any name.
        let is_all = image.topic_ids.keys().map(|name| &**name).chain(["*"]).all(is_selected);
        if is_all { samples.cluster.clone() } else { samples.of_topics(&selected) }
    };
    view["produced"] = rates(&samples.times, &points, |_, point| point.produced);
    Ok(Json(view))
}

/// A share group's dead-letter topic, unless another group writes to it too.
fn own_dead_letter_topic(image: &MetadataImage, group: &str) -> Option<String> {
    let setting = group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME;
    let topic = image.group_setting(group, setting).filter(|topic| image.topic_by_name(topic).is_some())?;
    let groups = image.configs_of(ConfigResourceType::Group);
    let writers = groups.filter(|(_, settings)| setting.set_in(*settings).as_ref() == Some(&topic));
    (writers.count() == 1).then_some(topic)
}

/// Returns, as `produced`, the jobs that have left a queue's backlog without becoming dead letters. A dead letter is
/// written before its job leaves the backlog, so it can be one sample early.
fn without_dead(queue: &[Point], dead: &[Point]) -> Vec<Point> {
    let mut finished = vec![Point::UNKNOWN];
    let mut early = 0.0;
    for (pair, dead) in queue.windows(2).zip(dead.iter().skip(1)) {
        let left = trend::consumed(pair[0], pair[1]);
        let rest = left - early - dead.produced;
        early = if rest < 0.0 { dead.produced.min(-rest) } else { 0.0 };
        finished.push(Point { produced: if left >= 0.0 && rest < 0.0 { 0.0 } else { rest }, lag: 0.0 });
    }
    finished
}

/// Records per second in the interval before each sample.
fn rates(times: &[i64], points: &[Point], count: fn(Point, Point) -> f64) -> Value {
    let rate = |index: usize| {
        let before = index.checked_sub(1)?;
        let records = count(points[before], points[index]);
        (records >= 0.0).then(|| records * 1_000.0 / (times[index] - times[before]) as f64)
    };
    (0..points.len()).map(rate).collect()
}

/// Averages over the samples since the last gap.
fn recent_rate(times: &[i64], points: &[Point]) -> Option<f64> {
    let last = *times.last()?;
    let is_recent = |index: &usize| last - times[*index] < RATE_WINDOW_MS && !points[*index].produced.is_nan();
    let first = (1..times.len()).rev().take_while(is_recent).last()?;
    let records: f64 = points[first..].iter().map(|point| point.produced).sum();
    Some(records * 1_000.0 / (last - times[first - 1]) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dead_jobs_are_not_finished() {
        let points =
            |produced: [f64; 4], lag: [f64; 4]| [0, 1, 2, 3].map(|i| Point { produced: produced[i], lag: lag[i] });
        for (lag, dead, expected) in [
            ([0.0; 4], [0.0, 10.0, 1.0, 0.0], "[0.0, 9.0, 10.0]"),
            ([0.0, 4.0, 0.0, 0.0], [0.0, 10.0, 10.0, 10.0], "[0.0, 0.0, 0.0]"),
            ([0.0; 4], [0.0, f64::NAN, 0.0, 0.0], "[NaN, 10.0, 10.0]"),
        ] {
            let finished = without_dead(&points([10.0; 4], lag), &points(dead, [0.0; 4]));
            assert_eq!(format!("{:?}", Vec::from_iter(finished[1..].iter().map(|it| it.produced))), expected);
        }
    }

    #[test]
    fn a_rate_covers_the_last_minute_without_gaps() {
        for (produced, expected) in [
            ([900.0, 900.0, 30.0, 90.0], Some(2.0)),
            ([0.0, 0.0, f64::NAN, 90.0], Some(3.0)),
            ([0.0, 0.0, 30.0, f64::NAN], None),
        ] {
            let points = produced.map(|produced| Point { produced, lag: 0.0 });
            assert_eq!(recent_rate(&[0, 30_000, 60_000, 90_000], &points), expected, "{produced:?}");
        }
    }
}
