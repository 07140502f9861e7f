use std::time::Duration;

pub use raftsman_coordinator::groups::ShareGroupConfig;

use super::Bounded;

/// The settings of share groups, their record locks and `__share_group_state`.
#[derive(Debug, Clone, PartialEq)]
pub struct ShareConfig {
    /// The membership and session settings.
    pub groups: ShareGroupConfig,
    /// `group.share.max.share.sessions`: the maximum number of share consumers with a session on this broker.
    pub max_sessions: usize,
    /// `group.share.delivery.count.limit`, with the bounds for a group's own value.
    pub delivery_count: Limit,
    /// `group.share.record.lock.duration.ms`, with the bounds for a group's own value.
    pub record_lock: Bounded,
    /// `group.share.partition.max.record.locks`, with the bounds for a group's own value.
    pub record_locks: Limit,
    /// `errors.deadletterqueue.auto.create.topics.enable`.
    pub creates_dead_letter_topics: bool,
    /// `errors.deadletterqueue.topic.name.prefix`.
    pub dead_letter_prefix: String,
    /// `share.coordinator.write.timeout.ms`.
    pub write_timeout: Duration,
    /// `share.coordinator.state.topic.num.partitions`.
    pub topic_num_partitions: i32,
    /// `share.coordinator.state.topic.replication.factor`.
    pub topic_replication_factor: i16,
    /// `share.coordinator.state.topic.min.isr`.
    pub topic_min_insync_replicas: i32,
    /// `share.coordinator.state.topic.segment.bytes`.
    pub topic_segment_bytes: i32,
}

/// A numeric share group setting: the broker's default, and the range allowed for per-group overrides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    pub default: i64,
    pub min: i64,
    pub max: i64,
}

impl Limit {
    /// Returns the value that applies to a group: its override `own`, or the default if it has none. The override is
    /// clamped to `min..=max`, because the bounds may have changed since it was set.
    pub fn of(self, own: Option<i32>) -> i64 {
        own.map_or(self.default, |own| i64::from(own).max(self.min).min(self.max))
    }
}

impl Default for ShareConfig {
    fn default() -> ShareConfig {
        ShareConfig {
            groups: ShareGroupConfig::default(),
            max_sessions: 2_000,
            delivery_count: Limit { default: 5, min: 2, max: 10 },
            record_lock: Bounded { default_ms: 30_000, min_ms: 15_000, max_ms: 3_600_000 },
            record_locks: Limit { default: 2_000, min: 100, max: 4_000 },
            creates_dead_letter_topics: false,
            dead_letter_prefix: "dlq.".to_owned(),
            write_timeout: Duration::from_secs(5),
            topic_num_partitions: 50,
            topic_replication_factor: 3,
            topic_min_insync_replicas: 2,
            topic_segment_bytes: 104_857_600,
        }
    }
}
