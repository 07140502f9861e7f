pub use raftsman_coordinator::groups::{Assignor, Bounded, ConsumerGroupConfig, StreamsGroupConfig};

/// The settings of groups and of `__consumer_offsets`.
#[derive(Debug, Clone)]
pub struct GroupConfig {
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay_ms: u64,
    /// `group.min.session.timeout.ms`.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`.
    pub max_session_timeout_ms: i32,
    /// `group.max.size`.
    pub max_size: usize,
    /// `offsets.topic.num.partitions`.
    pub offsets_topic_num_partitions: i32,
    /// `offsets.topic.replication.factor`.
    pub offsets_topic_replication_factor: i16,
    /// `offsets.topic.segment.bytes`.
    pub offsets_topic_segment_bytes: i32,
    /// `offset.metadata.max.bytes`.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`.
    pub offsets_retention_minutes: u64,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_retention_check_interval_ms: u64,
    /// `offsets.commit.timeout.ms`.
    pub offsets_commit_timeout_ms: u64,
    /// Whether `group.coordinator.rebalance.protocols` includes `consumer`.
    pub serves_consumer_groups: bool,
    /// The settings of groups that use the consumer rebalance protocol of KIP-848 (`group.consumer.*`).
    pub consumer: ConsumerGroupConfig,
    /// Whether `group.coordinator.rebalance.protocols` includes `streams`.
    pub serves_streams_groups: bool,
    /// Groups of Kafka Streams applications (`group.streams.*`).
    pub streams: StreamsGroupConfig,
}

impl Default for GroupConfig {
    fn default() -> GroupConfig {
        GroupConfig {
            initial_rebalance_delay_ms: 3_000,
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            max_size: i32::MAX as usize,
            offsets_topic_num_partitions: 50,
            offsets_topic_replication_factor: 3,
            offsets_topic_segment_bytes: 104_857_600,
            offset_metadata_max_bytes: 4_096,
            offsets_retention_minutes: 10_080,
            offsets_retention_check_interval_ms: 600_000,
            offsets_commit_timeout_ms: 5_000,
            serves_consumer_groups: true,
            consumer: ConsumerGroupConfig::default(),
            serves_streams_groups: true,
            streams: StreamsGroupConfig::default(),
        }
    }
}
