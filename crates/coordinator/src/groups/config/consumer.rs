use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_settings::{NodeSettings, default_from_settings, group, node};
use raftsman_types::BrokerId;

use super::Bounded;

/// Settings of consumer groups. Each field names its key in `server.properties`.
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

impl ConsumerGroupConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S, broker: BrokerId) -> Result<ConsumerGroupConfig, S::Error> {
        let policy = settings.get(node::GROUP_CONSUMER_MIGRATION_POLICY).unwrap_or_default().to_ascii_lowercase();
        Ok(ConsumerGroupConfig {
            broker,
            session_timeout: Bounded::from_settings(
                settings,
                [
                    node::GROUP_CONSUMER_SESSION_TIMEOUT_MS,
                    node::GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS,
                    node::GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS,
                ],
            )?,
            heartbeat_interval: Bounded::from_settings(
                settings,
                [
                    node::GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS,
                ],
            )?,
            assignment_interval: Bounded::from_settings(
                settings,
                [
                    node::GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_CONSUMER_MIN_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_CONSUMER_MAX_ASSIGNMENT_INTERVAL_MS,
                ],
            )?,
            max_size: settings.number(node::GROUP_CONSUMER_MAX_SIZE)?,
            assignors: Assignor::configured(settings),
            allows_upgrade: matches!(policy.as_str(), "upgrade" | "bidirectional"),
            allows_downgrade: matches!(policy.as_str(), "downgrade" | "bidirectional"),
        })
    }
}

default_from_settings!(ConsumerGroupConfig, BrokerId::NONE);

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

    /// Parses an element of `group.consumer.assignors`: a short name or Kafka's class name.
    pub fn from_setting(name: &str) -> Option<Assignor> {
        let short = name.strip_prefix("org.apache.kafka.coordinator.group.assignor.").unwrap_or(name);
        Assignor::from_name(&short.strip_suffix("Assignor").unwrap_or(short).to_ascii_lowercase())
    }

    /// The known assignors in `group.consumer.assignors`, or all if it names none.
    fn configured(settings: &impl NodeSettings) -> Vec<Assignor> {
        let names = settings.get(node::GROUP_CONSUMER_ASSIGNORS).unwrap_or_default();
        let mut assignors = Vec::new();
        for assignor in names.iter().filter_map(|name| Assignor::from_setting(name)) {
            if !assignors.contains(&assignor) {
                assignors.push(assignor);
            }
        }
        if assignors.is_empty() { Assignor::ALL.to_vec() } else { assignors }
    }

    /// The assignor's name, as used in settings and requests.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }
}
