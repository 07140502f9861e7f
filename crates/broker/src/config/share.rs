use std::time::Duration;

use raftsman_settings::{NodeSettings, Setting, default_from_settings, node};

use super::Bounded;

/// The settings of share sessions, record locks and `__share_group_state`.
#[derive(Debug, Clone, PartialEq)]
pub struct ShareConfig {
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
    /// Like [`Bounded::from_settings`], for a count.
    fn from_settings<S: NodeSettings>(settings: &S, [default, min, max]: [Setting<i32>; 3]) -> Result<Limit, S::Error> {
        let default = settings.number(default)?;
        let min = i64::min(default, settings.number(min)?);
        Ok(Limit { default, min, max: i64::max(default, settings.number(max)?) })
    }

    /// Returns the value that applies to a group: its override `own`, or the default if it has none. The override is
    /// clamped to `min..=max`, because the bounds may have changed since it was set.
    pub fn of(self, own: Option<i32>) -> i64 {
        own.map_or(self.default, |own| i64::from(own).max(self.min).min(self.max))
    }
}

impl ShareConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S) -> Result<ShareConfig, S::Error> {
        Ok(ShareConfig {
            max_sessions: settings.number(node::GROUP_SHARE_MAX_SHARE_SESSIONS)?,
            delivery_count: Limit::from_settings(
                settings,
                [
                    node::GROUP_SHARE_DELIVERY_COUNT_LIMIT,
                    node::GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT,
                    node::GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT,
                ],
            )?,
            record_lock: Bounded::from_settings(
                settings,
                [
                    node::GROUP_SHARE_RECORD_LOCK_DURATION_MS,
                    node::GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS,
                    node::GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS,
                ],
            )?,
            record_locks: Limit::from_settings(
                settings,
                [
                    node::GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS,
                    node::GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS,
                    node::GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS,
                ],
            )?,
            creates_dead_letter_topics: settings.flag(node::ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE),
            dead_letter_prefix: settings.get(node::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX).unwrap_or_default(),
            write_timeout: settings.millis(node::SHARE_COORDINATOR_WRITE_TIMEOUT_MS)?,
            topic_num_partitions: settings.number(node::SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS)?,
            topic_replication_factor: settings.number(node::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR)?,
            topic_min_insync_replicas: settings.number(node::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR)?,
            topic_segment_bytes: settings.number(node::SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES)?,
        })
    }
}

default_from_settings!(ShareConfig);
