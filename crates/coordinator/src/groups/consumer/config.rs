use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_settings::{OfGroup, Setting, group, node};
use raftsman_types::BrokerId;

use super::Assignor;

/// Settings of consumer groups. Each field names its key in `server.properties`; the defaults are Kafka's.
#[derive(Debug, Clone, PartialEq)]
pub struct ConsumerGroupConfig {
    /// This broker, whose dynamic settings override the defaults.
    pub broker: BrokerId,
    /// `group.consumer.session.timeout.ms`, with the bounds for a group's own value.
    pub session_timeout: Bounded,
    /// `group.consumer.heartbeat.interval.ms`, with the bounds for a group's own value.
    pub heartbeat_interval: Bounded,
    /// `group.consumer.assignment.interval.ms`, with the bounds for a group's own value.
    pub assignment_interval: Bounded,
    /// `group.consumer.max.size`: members in one group.
    pub max_size: usize,
    /// `group.consumer.assignors`. The first is used if no member asks for one.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`: whether a classic group with members may become a consumer group.
    pub allows_upgrade: bool,
    /// `group.consumer.migration.policy`: whether a consumer group with members may become a classic group.
    pub allows_downgrade: bool,
}

/// A duration that a group may override, within bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounded {
    pub default_ms: u64,
    pub min_ms: u64,
    pub max_ms: u64,
}

impl Default for ConsumerGroupConfig {
    fn default() -> ConsumerGroupConfig {
        ConsumerGroupConfig {
            broker: BrokerId::NONE,
            session_timeout: Bounded { default_ms: 45_000, min_ms: 45_000, max_ms: 60_000 },
            heartbeat_interval: Bounded { default_ms: 5_000, min_ms: 5_000, max_ms: 15_000 },
            assignment_interval: Bounded { default_ms: 1_000, min_ms: 0, max_ms: 15_000 },
            max_size: i32::MAX as usize,
            assignors: Assignor::ALL.to_vec(),
            allows_upgrade: true,
            allows_downgrade: true,
        }
    }
}

impl ConsumerGroupConfig {
    /// How long a member of this group may be silent.
    pub(super) fn session_timeout(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.session_timeout.of_group(image, group_id, group::CONSUMER_SESSION_TIMEOUT_MS)
    }

    /// How often members of this group send heartbeats while nothing changes.
    pub(super) fn heartbeat_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.heartbeat_interval.of_group(image, group_id, group::CONSUMER_HEARTBEAT_INTERVAL_MS)
    }

    /// The least time between two assignments of this group.
    pub(super) fn assignment_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        let of_broker =
            self.assignment_interval.changed(image, self.broker, node::GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS);
        of_broker.of_group(image, group_id, group::CONSUMER_ASSIGNMENT_INTERVAL_MS)
    }
}

impl Bounded {
    /// Replaces the default with the dynamic setting of this broker or the cluster, clamped to the
    /// bounds.
    pub fn changed(self, image: &MetadataImage, broker: BrokerId, setting: Setting<i32>) -> Bounded {
        Bounded { default_ms: self.within(image.broker_setting(broker, setting)), ..self }
    }

    /// The group's own value or the default. The former is clamped, because the bounds may have
    /// changed since it was set.
    pub fn of_group(self, image: &MetadataImage, group_id: &str, setting: Setting<i32, OfGroup>) -> Duration {
        Duration::from_millis(self.within(image.group_setting(group_id, setting)))
    }

    fn within(self, set: Option<i32>) -> u64 {
        let set = set.and_then(|ms| u64::try_from(ms).ok());
        set.map_or(self.default_ms, |ms| ms.max(self.min_ms).min(self.max_ms))
    }
}
