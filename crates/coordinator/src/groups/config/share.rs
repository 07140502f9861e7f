use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_settings::{NodeSettings, default_from_settings, group, node};
use raftsman_types::BrokerId;

use super::Bounded;

/// Settings of share groups. Each field names its key in `server.properties`.
#[derive(Debug, Clone, PartialEq)]
pub struct ShareGroupConfig {
    /// This broker's id, used to look up the dynamic broker settings that override these defaults.
    pub broker: BrokerId,
    /// `group.share.session.timeout.ms`, with the bounds for per-group overrides.
    pub session_timeout: Bounded,
    /// `group.share.heartbeat.interval.ms`, with the bounds for per-group overrides.
    pub heartbeat_interval: Bounded,
    /// `group.share.assignment.interval.ms`, with the bounds for per-group overrides.
    pub assignment_interval: Bounded,
    /// `group.share.max.size`: the maximum number of members in one group.
    pub max_size: usize,
}

impl ShareGroupConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S, broker: BrokerId) -> Result<ShareGroupConfig, S::Error> {
        Ok(ShareGroupConfig {
            broker,
            session_timeout: Bounded::from_settings(
                settings,
                [
                    node::GROUP_SHARE_SESSION_TIMEOUT_MS,
                    node::GROUP_SHARE_MIN_SESSION_TIMEOUT_MS,
                    node::GROUP_SHARE_MAX_SESSION_TIMEOUT_MS,
                ],
            )?,
            heartbeat_interval: Bounded::from_settings(
                settings,
                [
                    node::GROUP_SHARE_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS,
                ],
            )?,
            assignment_interval: Bounded::from_settings(
                settings,
                [
                    node::GROUP_SHARE_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS,
                ],
            )?,
            max_size: settings.number(node::GROUP_SHARE_MAX_SIZE)?,
        })
    }
}

default_from_settings!(ShareGroupConfig, BrokerId::NONE);

impl ShareGroupConfig {
    pub(crate) fn session_timeout(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.session_timeout.of_group(image, group_id, group::SHARE_SESSION_TIMEOUT_MS)
    }

    /// How often members of this group send heartbeats.
    pub(crate) fn heartbeat_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        self.heartbeat_interval.of_group(image, group_id, group::SHARE_HEARTBEAT_INTERVAL_MS)
    }

    /// The minimum time between two computations of this group's target assignment.
    pub(crate) fn assignment_interval(&self, image: &MetadataImage, group_id: &str) -> Duration {
        let of_broker = self.assignment_interval.changed(image, self.broker, node::GROUP_SHARE_ASSIGNMENT_INTERVAL_MS);
        of_broker.of_group(image, group_id, group::SHARE_ASSIGNMENT_INTERVAL_MS)
    }
}
