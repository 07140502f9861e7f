use std::ops::RangeInclusive;

use raftsman_types::WallTime;

use crate::compression::Compression;
use crate::error::InvalidRecords;

/// Kafka's default for `max.decompressed.message.bytes`. It is the size of the largest Java array,
/// so no record exceeds it.
pub(crate) const ANY_RECORD_BYTES: usize = i32::MAX as usize - 8;

/// Which clock sets a topic's timestamps (`message.timestamp.type`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer's clock.
    #[default]
    CreateTime,
    /// The broker's clock when the batch is appended.
    LogAppendTime,
}

/// How a topic's batches are compressed (`compression.type`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TargetCompression {
    /// With the producer's codec.
    #[default]
    Producer,
    /// With this codec, whatever the producer used. A batch that has it already is not changed.
    Codec {
        codec: Compression,
        /// The compression level (KIP-390); `None` is the codec's default.
        level: Option<i32>,
    },
}

/// The rules of a topic and a Produce version for produced data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidationLimits {
    /// `max.message.bytes`: the largest batch, including its header.
    pub max_message_bytes: usize,
    /// `max.decompressed.message.bytes`: the largest length field of a record in a compressed
    /// batch.
    pub max_decompressed_record_bytes: usize,
    /// `message.timestamp.type`. The next two limits apply to `CreateTime` only.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`: the highest age of a timestamp.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`: how far a timestamp may be in the future (KIP-937).
    pub timestamp_after_max_ms: i64,
    /// Whether zstd is allowed, which it is since Produce v7 (KIP-110).
    pub allow_zstd: bool,
    /// Whether each record needs a key, as on compacted topics. Requires reading every record.
    pub require_keys: bool,
    /// Whether message sets of format 0 and 1 are accepted and converted, which they are up to
    /// Produce v2.
    pub accept_legacy: bool,
    /// `compression.type` and the level for it.
    pub target_compression: TargetCompression,
    /// The broker's clock.
    pub now: WallTime,
}

impl ValidationLimits {
    /// Kafka's defaults at `now`.
    pub fn at(now: WallTime) -> ValidationLimits {
        ValidationLimits {
            max_message_bytes: 1_048_588,
            max_decompressed_record_bytes: ANY_RECORD_BYTES,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: 3_600_000,
            allow_zstd: true,
            require_keys: false,
            accept_legacy: false,
            target_compression: TargetCompression::Producer,
            now,
        }
    }

    /// The accepted timestamps, ms since 1970.
    pub(crate) fn timestamp_range(&self) -> RangeInclusive<i64> {
        let earliest = self.now.0.saturating_sub(self.timestamp_before_max_ms);
        earliest..=self.now.0.saturating_add(self.timestamp_after_max_ms)
    }

    pub(crate) fn check_size(&self, bytes: usize) -> Result<(), InvalidRecords> {
        let limit = self.max_message_bytes;
        if bytes > limit { Err(InvalidRecords::TooLarge { bytes, limit }) } else { Ok(()) }
    }
}

impl TargetCompression {
    /// The codec and level for a batch that its producer compressed with `source`.
    pub(crate) fn resolve(self, source: Compression) -> (Compression, Option<i32>) {
        match self {
            TargetCompression::Producer => (source, None),
            TargetCompression::Codec { codec, level } => (codec, level),
        }
    }
}
