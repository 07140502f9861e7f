use std::sync::Arc;

use raftsman_records::TimestampType;

use crate::ProducerBudget;

/// A topic's log settings. Names and defaults are Kafka's unless noted.
#[derive(Debug, Clone, PartialEq)]
pub struct LogConfig {
    /// `segment.bytes`: a new segment starts before this size is exceeded.
    pub segment_bytes: u64,
    /// `segment.ms`: a new segment starts when the active segment's records span more than this time.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: a segment may be rolled up to this long before `segment.ms` has passed.
    pub segment_jitter_ms: i64,
    /// `preallocate`: whether disk space for a full segment is reserved when it is created.
    pub preallocate: bool,
    /// `index.interval.bytes`: bytes of log between two index entries.
    pub index_interval_bytes: u64,
    /// `segment.index.bytes`: a new segment starts before the offset index exceeds this size.
    pub segment_index_bytes: u64,
    /// `max.message.bytes`: the largest batch that a leader appends.
    pub max_message_bytes: usize,
    /// `retention.ms`; -1 disables deletion by age.
    pub retention_ms: i64,
    /// `retention.bytes`; -1 disables deletion by size.
    pub retention_bytes: i64,
    /// `remote.storage.enable`. If set, `retention_ms` and `retention_bytes` hold `local.retention.*`.
    pub is_tiered: bool,
    /// `flush.messages`: [`crate::Log::flush_is_due`] returns true once this many records are unflushed.
    pub flush_messages: u64,
    /// `flush.ms`: [`crate::Log::flush_is_due`] returns true once records have been unflushed for this long.
    pub flush_ms: i64,
    /// `message.timestamp.type`.
    pub message_timestamp_type: TimestampType,
    /// `producer.id.expiration.ms`: an idle producer is forgotten after this time.
    pub producer_id_expiration_ms: i64,
    /// The memory for producer state, which Kafka does not limit. `None` keeps all producers. It must not change while
    /// the log is open.
    pub producer_budget: Option<Arc<ProducerBudget>>,
    /// Whether `cleanup.policy` includes `compact`, which keeps only the newest record of each key.
    pub compact: bool,
    /// `min.cleanable.dirty.ratio`: a log is compacted when its uncompacted share (0 to 1) exceeds this ratio.
    pub min_cleanable_dirty_ratio: f64,
    /// `min.compaction.lag.ms`: records are not compacted before this age.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`: records are compacted at this age, whatever the dirty ratio.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`: how long tombstones and transaction markers are kept after the first
    /// compaction that saw them.
    pub delete_retention_ms: i64,
    /// `file.delete.delay.ms`: how long the files of deleted segments are kept.
    pub file_delete_delay_ms: i64,
    /// The size limit of the tail cache, which serves reads of the most recent batches from memory. This is not a Kafka
    /// setting; see [`crate::CacheBudget`].
    pub tail_cache_bytes: usize,
    /// The minimum size of an append whose file write is deferred to the next flush. Applies only if the log directory
    /// has no journal. This is not a Kafka setting; see [`crate::Log::defer_writes`].
    pub defer_from_bytes: usize,
    /// How much may be appended between two recovery snapshots, which is about what crash recovery reads. This is not a
    /// Kafka setting; see [`crate::Log::wants_recovery_snapshot`].
    pub recovery_snapshot_bytes: u64,
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 604_800_000,
            segment_jitter_ms: 0,
            preallocate: false,
            index_interval_bytes: 4096,
            segment_index_bytes: 10 << 20,
            max_message_bytes: 1_048_588,
            retention_ms: 604_800_000,
            retention_bytes: -1,
            is_tiered: false,
            flush_messages: u64::MAX,
            flush_ms: i64::MAX,
            message_timestamp_type: TimestampType::CreateTime,
            producer_id_expiration_ms: 86_400_000,
            producer_budget: None,
            compact: false,
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            delete_retention_ms: 86_400_000,
            file_delete_delay_ms: 60_000,
            tail_cache_bytes: 1 << 20,
            defer_from_bytes: 16 << 10,
            recovery_snapshot_bytes: 32 << 20,
        }
    }
}
