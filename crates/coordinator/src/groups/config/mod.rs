mod consumer;
mod share;
mod streams;

use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_settings::{NodeSettings, OfGroup, Setting, default_from_settings, node};
use raftsman_types::BrokerId;

pub use self::consumer::{Assignor, ConsumerGroupConfig};
pub use self::share::ShareGroupConfig;
pub(super) use self::streams::Standbys;
pub use self::streams::StreamsGroupConfig;

/// Settings of groups. Each field names its key in `server.properties`.
#[derive(Debug, Clone, PartialEq)]
pub struct CoordinatorConfig {
    /// `group.initial.rebalance.delay.ms`: how long the first members of an empty group wait for more (KIP-134).
    pub initial_rebalance_delay: Duration,
    /// `group.min.session.timeout.ms`, in milliseconds.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`, in milliseconds.
    pub max_session_timeout_ms: i32,
    /// `group.max.size`: the maximum number of members in one group (KIP-389).
    pub max_size: usize,
    /// `offset.metadata.max.bytes`: the maximum length of the metadata string in an offset commit. As in Kafka, the
    /// length is measured in UTF-16 code units.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`, in milliseconds: how long unused offsets are kept (KIP-211).
    pub offsets_retention_ms: i64,
    /// `offsets.retention.check.interval.ms`: how often expired offsets are deleted.
    pub offsets_retention_check_interval: Duration,
    pub consumer: ConsumerGroupConfig,
    pub share: ShareGroupConfig,
    pub streams: StreamsGroupConfig,
}

impl CoordinatorConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S, broker: BrokerId) -> Result<CoordinatorConfig, S::Error> {
        let retention_minutes: i64 = settings.number(node::OFFSETS_RETENTION_MINUTES)?;
        Ok(CoordinatorConfig {
            initial_rebalance_delay: settings.millis(node::GROUP_INITIAL_REBALANCE_DELAY_MS)?,
            min_session_timeout_ms: settings.number(node::GROUP_MIN_SESSION_TIMEOUT_MS)?,
            max_session_timeout_ms: settings.number(node::GROUP_MAX_SESSION_TIMEOUT_MS)?,
            max_size: settings.number(node::GROUP_MAX_SIZE)?,
            offset_metadata_max_bytes: settings.number(node::OFFSET_METADATA_MAX_BYTES)?,
            offsets_retention_ms: retention_minutes * 60_000,
            offsets_retention_check_interval: settings.millis(node::OFFSETS_RETENTION_CHECK_INTERVAL_MS)?,
            consumer: ConsumerGroupConfig::from_settings(settings, broker)?,
            share: ShareGroupConfig::from_settings(settings, broker)?,
            streams: StreamsGroupConfig::from_settings(settings, broker)?,
        })
    }
}

default_from_settings!(CoordinatorConfig, BrokerId::NONE);

/// A duration setting with a broker-wide default, and the bounds within which a group's config may override it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounded {
    pub default_ms: u64,
    pub min_ms: u64,
    pub max_ms: u64,
}

impl Bounded {
    /// Reads a duration with its lower and upper bound. Bounds that exclude the duration are widened.
    ///
    /// # Errors
    /// A value is negative.
    pub fn from_settings<S: NodeSettings>(
        settings: &S,
        [default, min, max]: [Setting<i32>; 3],
    ) -> Result<Bounded, S::Error> {
        let default_ms = settings.number(default)?;
        let min_ms = u64::min(default_ms, settings.number(min)?);
        Ok(Bounded { default_ms, min_ms, max_ms: u64::max(default_ms, settings.number(max)?) })
    }

    /// Returns a copy whose default is the dynamic value of `setting` for this broker or the cluster, if there is one.
    /// The value is clamped to the bounds.
    pub fn changed(self, image: &MetadataImage, broker: BrokerId, setting: Setting<i32>) -> Bounded {
        Bounded { default_ms: self.within(image.broker_setting(broker, setting)), ..self }
    }

    /// Returns the group's override of the setting, or else the default. The override is clamped, because the bounds
    /// may have changed since it was set.
    pub fn of_group(self, image: &MetadataImage, group_id: &str, setting: Setting<i32, OfGroup>) -> Duration {
        Duration::from_millis(self.within(image.group_setting(group_id, setting)))
    }

    fn within(self, set: Option<i32>) -> u64 {
        let set = set.and_then(|ms| u64::try_from(ms).ok());
        set.map_or(self.default_ms, |ms| ms.max(self.min_ms).min(self.max_ms))
    }
}
