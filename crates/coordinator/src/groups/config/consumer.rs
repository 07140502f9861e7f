use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_settings::{group, node};
use raftsman_types::BrokerId;

use super::Bounded;

/// Settings of consumer groups. Each field names its key in `server.properties`; the defaults are Kafka's.
#[derive(Debug, Clone, PartialEq)]
pub struct ConsumerGroupConfig {
    /// This broker's id, used to look up the dynamic broker settings that override these defaults.
    pub broker: BrokerId,
    /// `group.consumer.session.timeout.ms`, with the bounds for per-group overrides.
    pub session_timeout: Bounded,
    /// `group.consumer.heartbeat.interval.ms`, with the bounds for per-group overrides.
    pub heartbeat_interval: Bounded,
    /// `group.consumer.assignment.interval.ms`, with the bounds for per-group overrides.
    pub assignment_interval: Bounded,
    /// `group.consumer.max.size`: the maximum number of members in one group.
    pub max_size: usize,
    /// `group.consumer.assignors`. The first assignor is the default if no member requests a specific assignor.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`: whether a classic group with members may become a consumer group.
    pub allows_upgrade: bool,
    /// `group.consumer.migration.policy`: whether a consumer group with members may become a classic group.
    pub allows_downgrade: bool,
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
    pub(crate) fn session_timeout(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.session_timeout.of_group(image, group_id, group::CONSUMER_SESSION_TIMEOUT_MS)
    }

    /// How often members of this group send heartbeats while nothing changes.
    pub(crate) fn heartbeat_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.heartbeat_interval.of_group(image, group_id, group::CONSUMER_HEARTBEAT_INTERVAL_MS)
    }

    /// The minimum time between two computations of this group's target assignment.
    pub(crate) fn assignment_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        let of_broker =
            self.assignment_interval.changed(image, self.broker, node::GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS);
        of_broker.of_group(image, group_id, group::CONSUMER_ASSIGNMENT_INTERVAL_MS)
    }
}

/// A server-side partition assignor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Assignor {
    /// Balances partitions, so that the members' partition counts differ by at most one. Where possible, a member gets
    /// partitions with a replica in its rack, and keeps its current partitions.
    Uniform,
    /// Gives each member a contiguous range of each topic's partitions, so that partitions with the same index in
    /// different topics go to the same member.
    Range,
}

impl Assignor {
    pub const ALL: &'static [Assignor] = &[Assignor::Uniform, Assignor::Range];

    pub fn from_name(name: &str) -> Option<Assignor> {
        Assignor::ALL.iter().find(|assignor| assignor.name() == name).copied()
    }

    /// The assignor's name, as used in settings and requests.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }
}
