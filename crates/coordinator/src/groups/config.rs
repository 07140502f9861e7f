use std::time::Duration;

use super::consumer::ConsumerGroupConfig;
use super::share::ShareGroupConfig;
use super::streams::StreamsGroupConfig;

/// Settings of groups. Each field names its key in `server.properties`; the defaults are Kafka's.
#[derive(Debug, Clone, PartialEq)]
pub struct CoordinatorConfig {
    /// `group.initial.rebalance.delay.ms`: how long the first members of an empty group wait for more (KIP-134).
    pub initial_rebalance_delay: Duration,
    /// `group.min.session.timeout.ms`, in milliseconds.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`, in milliseconds.
    pub max_session_timeout_ms: i32,
    /// `group.max.size`: members in one group (KIP-389).
    pub max_size: usize,
    /// `offset.metadata.max.bytes`: the longest text stored with an offset. Like Kafka, it counts UTF-16 code units.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`, in milliseconds: how long offsets are kept that are no longer needed (KIP-211).
    pub offsets_retention_ms: i64,
    /// `offsets.retention.check.interval.ms`: how often expired offsets are deleted.
    pub offsets_retention_check_interval: Duration,
    pub consumer: ConsumerGroupConfig,
    pub share: ShareGroupConfig,
    pub streams: StreamsGroupConfig,
}

impl Default for CoordinatorConfig {
    fn default() -> CoordinatorConfig {
        CoordinatorConfig {
            initial_rebalance_delay: Duration::from_secs(3),
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            max_size: i32::MAX as usize,
            offset_metadata_max_bytes: 4_096,
            offsets_retention_ms: 10_080 * 60_000,
            offsets_retention_check_interval: Duration::from_secs(600),
            consumer: ConsumerGroupConfig::default(),
            share: ShareGroupConfig::default(),
            streams: StreamsGroupConfig::default(),
        }
    }
}
