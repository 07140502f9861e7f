use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_settings::{NodeSettings, OfGroup, Setting, default_from_settings, group, node};
use raftsman_types::BrokerId;

use super::Bounded;

/// Settings of streams groups. Each field names its key in `server.properties`.
#[derive(Debug, Clone, PartialEq)]
pub struct StreamsGroupConfig {
    /// This broker's id, used to look up the dynamic broker settings that override these defaults.
    pub broker: BrokerId,
    /// `group.streams.session.timeout.ms`, with the bounds for per-group overrides.
    pub session_timeout: Bounded,
    /// `group.streams.heartbeat.interval.ms`, with the bounds for per-group overrides.
    pub heartbeat_interval: Bounded,
    /// `group.streams.assignment.interval.ms`, with the bounds for per-group overrides.
    pub assignment_interval: Bounded,
    /// `group.streams.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Bounded,
    /// `group.streams.num.standby.replicas`.
    pub standby_replicas: usize,
    /// `group.streams.rack.aware.assignment.tags`: the client tags across which a task's replicas are spread.
    pub rack_aware_tags: Vec<String>,
    /// `group.streams.max.standby.replicas`: the upper bound for per-group overrides.
    pub max_standby_replicas: usize,
    /// `group.streams.num.warmup.replicas`.
    pub warmup_replicas: usize,
    /// `group.streams.max.warmup.replicas`: the upper bound for per-group overrides.
    pub max_warmup_replicas: usize,
    /// `group.streams.acceptable.recovery.lag`.
    pub acceptable_recovery_lag: i64,
    /// `group.streams.task.offset.interval.ms`, with the lower bound for per-group overrides.
    pub task_offset_interval: Bounded,
    /// `group.streams.max.size`: the maximum number of members in one group.
    pub max_size: usize,
}

/// A streams group's settings for standby replicas: how many each stateful task gets, and how they are spread.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Standbys {
    pub count: usize,
    /// The client tags across which a task's replicas are spread.
    pub spread_over: Vec<String>,
}

impl StreamsGroupConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S, broker: BrokerId) -> Result<StreamsGroupConfig, S::Error> {
        Ok(StreamsGroupConfig {
            broker,
            session_timeout: Bounded::from_settings(
                settings,
                [
                    node::GROUP_STREAMS_SESSION_TIMEOUT_MS,
                    node::GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS,
                    node::GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS,
                ],
            )?,
            heartbeat_interval: Bounded::from_settings(
                settings,
                [
                    node::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS,
                ],
            )?,
            assignment_interval: Bounded::from_settings(
                settings,
                [
                    node::GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS,
                ],
            )?,
            initial_rebalance_delay: Bounded {
                default_ms: settings.number(node::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS)?,
                min_ms: 0,
                max_ms: u64::MAX,
            },
            standby_replicas: settings.number(node::GROUP_STREAMS_NUM_STANDBY_REPLICAS)?,
            rack_aware_tags: settings.get(node::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS).unwrap_or_default(),
            max_standby_replicas: settings.number(node::GROUP_STREAMS_MAX_STANDBY_REPLICAS)?,
            warmup_replicas: settings.number(node::GROUP_STREAMS_NUM_WARMUP_REPLICAS)?,
            max_warmup_replicas: settings.number(node::GROUP_STREAMS_MAX_WARMUP_REPLICAS)?,
            acceptable_recovery_lag: settings.number(node::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG)?,
            task_offset_interval: Bounded {
                default_ms: settings.number(node::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS)?,
                min_ms: settings.number(node::GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS)?,
                max_ms: u64::MAX,
            },
            max_size: settings.number(node::GROUP_STREAMS_MAX_SIZE)?,
        })
    }
}

default_from_settings!(StreamsGroupConfig, BrokerId::NONE);

impl StreamsGroupConfig {
    pub(crate) fn session_timeout(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.session_timeout.of_group(image, group_id, group::STREAMS_SESSION_TIMEOUT_MS)
    }

    /// How often members of this group send heartbeats while nothing changes.
    pub(crate) fn heartbeat_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.heartbeat_interval.of_group(image, group_id, group::STREAMS_HEARTBEAT_INTERVAL_MS)
    }

    /// The minimum time between two computations of this group's target assignment.
    pub(crate) fn assignment_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        let of_broker =
            self.assignment_interval.changed(image, self.broker, node::GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS);
        of_broker.of_group(image, group_id, group::STREAMS_ASSIGNMENT_INTERVAL_MS)
    }

    /// How long this group waits for more members before its first assignment.
    pub(crate) fn initial_rebalance_delay(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.initial_rebalance_delay.of_group(image, group_id, group::STREAMS_INITIAL_REBALANCE_DELAY_MS)
    }

    /// How often members of this group report the offsets of their tasks.
    pub(crate) fn task_offset_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.task_offset_interval.of_group(image, group_id, group::STREAMS_TASK_OFFSET_INTERVAL_MS)
    }

    /// How many warm-up tasks this group may have at a time.
    pub(crate) fn warmups(&self, image: &MetadataImage, group_id: &str) -> usize {
        let own = own_count(image, group_id, group::STREAMS_NUM_WARMUP_REPLICAS);
        own.map_or(self.warmup_replicas, |own| own.min(self.max_warmup_replicas))
    }

    /// The maximum lag, in records, at which a task's state is considered caught up.
    pub(crate) fn acceptable_recovery_lag(&self, image: &MetadataImage, group_id: &str) -> i64 {
        image.group_setting(group_id, group::STREAMS_ACCEPTABLE_RECOVERY_LAG).unwrap_or(self.acceptable_recovery_lag)
    }

    /// This group's settings for standby replicas.
    pub(crate) fn standbys(&self, image: &MetadataImage, group_id: &str) -> Standbys {
        let count = own_count(image, group_id, group::STREAMS_NUM_STANDBY_REPLICAS);
        let tags = image.group_setting(group_id, group::STREAMS_RACK_AWARE_ASSIGNMENT_TAGS);
        Standbys {
            count: count.map_or(self.standby_replicas, |own| own.min(self.max_standby_replicas)),
            spread_over: tags.unwrap_or_else(|| self.rack_aware_tags.clone()),
        }
    }
}

/// The group's override of a setting, if it is set and not negative.
fn own_count(image: &MetadataImage, group_id: &str, setting: Setting<i32, OfGroup>) -> Option<usize> {
    image.group_setting(group_id, setting)?.try_into().ok()
}
