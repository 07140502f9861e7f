use raftsman_types::{ErrorCode, ProducerId};

use crate::compression::CompressionError;

/// Why bytes are not a valid record batch.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The batch is incomplete: a torn tail, or a response truncated at its size limit.
    #[error("record batch needs {needed} bytes but only {available} are available")]
    Truncated {
        /// Size of the batch or its header.
        needed: usize,
        available: usize,
    },
    /// The length field is too small for any batch.
    #[error("record batch length field is {length}: below the smallest possible")]
    InvalidLength {
        /// The length field. It does not include the 12 bytes up to its end.
        length: i32,
    },
    /// A message set from before Kafka 0.11. The broker converts or rejects it.
    #[error("message format v{0} is not a record batch: up-convert it first")]
    LegacyMagic(i8),
    /// The format byte has a value that Kafka does not define.
    #[error("unknown record format version {0}")]
    UnknownMagic(i8),
    /// The stored and the computed CRC-32C differ.
    #[error("record batch at offset {base_offset} has CRC {stored:#010x} but its bytes give {computed:#010x}")]
    CrcMismatch {
        base_offset: i64,
        /// The CRC in the header.
        stored: u32,
        /// The CRC of the bytes.
        computed: u32,
    },
    /// Header fields contradict each other or the records.
    #[error("record batch at offset {base_offset} is inconsistent: {what}")]
    Inconsistent { base_offset: i64, what: &'static str },
    /// The records cannot be parsed.
    #[error("record {index} of the batch at offset {base_offset} is malformed: {what}")]
    MalformedRecord {
        base_offset: i64,
        /// The record's position in the batch, from 0.
        index: i32,
        what: &'static str,
    },
    /// A record of a compressed batch exceeds `max.decompressed.message.bytes`.
    #[error(
        "record {index} of the batch at offset {base_offset} has {bytes} bytes after decompression, over the topic's \
         limit of {limit}"
    )]
    RecordTooLarge {
        base_offset: i64,
        /// The record's position in the batch, from 0.
        index: i32,
        /// Size of the record.
        bytes: usize,
        limit: usize,
    },
    /// The codec number is not one of Kafka's five.
    #[error("unknown compression codec {0}")]
    UnknownCodec(u8),
    #[error(transparent)]
    Compression(#[from] CompressionError),
}

impl BatchError {
    /// The error code for a client that sent or reads such a batch.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            BatchError::LegacyMagic(_) => ErrorCode::UnsupportedForMessageFormat,
            BatchError::UnknownCodec(_) => ErrorCode::UnsupportedCompressionType,
            BatchError::Inconsistent { .. }
            | BatchError::MalformedRecord { .. }
            | BatchError::RecordTooLarge { .. } => ErrorCode::InvalidRecord,
            BatchError::Compression(CompressionError::TooLarge { .. }) => ErrorCode::MessageTooLarge,
            BatchError::Truncated { .. }
            | BatchError::InvalidLength { .. }
            | BatchError::UnknownMagic(_)
            | BatchError::CrcMismatch { .. }
            | BatchError::Compression(_) => ErrorCode::CorruptMessage,
        }
    }
}

/// Why produced data is rejected. [`InvalidRecords::error_code`] returns Kafka's error code for it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecords {
    /// The bytes are not a valid batch.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// Since Produce v3, each partition must have a batch.
    #[error("a produce request must have at least one whole record batch per partition")]
    NoBatch,
    /// Since Produce v3, each partition must have only one batch.
    #[error("a produce request may have only one record batch per partition")]
    MoreThanOneBatch,
    /// Message format v0 or v1, where the request version does not allow it.
    #[error("message format v{magic} is not accepted here: produce record batches of format v2")]
    LegacyMagic { magic: i8 },
    /// The batch exceeds `max.message.bytes`.
    #[error("record batch of {bytes} bytes is over the topic's limit of {limit}")]
    TooLarge { bytes: usize, limit: usize },
    /// Producers must count offsets from 0, because the broker assigns the final ones.
    #[error("the base offset of a produced batch must be 0, not {0}")]
    BaseOffset(i64),
    /// The number of records is not positive, or does not match the offsets.
    #[error("record batch claims {count} records over a last offset delta of {last_offset_delta}")]
    RecordCount { count: i32, last_offset_delta: i32 },
    /// Only coordinators may write control batches.
    #[error("clients may not write control batches")]
    ControlBatch,
    /// Only the broker may set the append time.
    #[error("producers may not set the timestamp type to LogAppendTime")]
    LogAppendTime,
    /// Producer id, epoch and sequence contradict each other.
    #[error("producer {producer_id} with epoch {epoch} and base sequence {base_sequence}: {what}")]
    Producer { producer_id: ProducerId, epoch: i16, base_sequence: i32, what: &'static str },
    /// zstd requires Produce v7 (KIP-110).
    #[error("zstd needs Produce version 7 or later")]
    ZstdTooEarly,
    /// A message set of format 0 or 1 has other messages beside a compressed wrapper.
    #[error("a compressed message must be alone in its message set")]
    WrapperNotAlone,
    /// A compressed wrapper has no messages.
    #[error("a compressed message holds no messages")]
    EmptyWrapper,
    /// A compressed wrapper contains another one.
    #[error("a message within a compressed message must not be compressed itself")]
    NestedWrapper,
    /// The messages of a set have different formats.
    #[error("a message set of format v{first} has a message of format v{other}")]
    MixedMagic {
        first: i8,
        /// The format byte that differs from the first.
        other: i8,
    },
    /// Some records break rules of the topic, so the whole batch is rejected.
    #[error("{0}")]
    Records(RecordErrors),
}

/// The records of a batch that break a rule (KIP-467).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordErrors {
    /// The number of such records.
    pub count: usize,
    /// Whether any of them has an invalid timestamp, which determines the error code.
    pub has_bad_timestamp: bool,
    /// The first hundred of them.
    pub named: Vec<RecordError>,
}

/// A record that breaks a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordError {
    /// Position of the record in the batch, from 0.
    pub index: i32,
    pub fault: RecordFault,
}

/// The rules that a record can break.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RecordFault {
    /// A compacted topic keeps the last record of each key, so every record needs a key.
    #[error("a compacted topic does not accept a record without a key")]
    NoKey,
    /// The timestamp violates `message.timestamp.before.max.ms` or
    /// `message.timestamp.after.max.ms`.
    #[error(
        "timestamp {timestamp} of the record with offset {offset} is out of range: the topic accepts {earliest} to {latest}"
    )]
    Timestamp {
        /// Milliseconds since 1970.
        timestamp: i64,
        /// The record's offset as set by the producer.
        offset: i64,
        earliest: i64,
        latest: i64,
    },
}

impl std::fmt::Display for RecordErrors {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.has_bad_timestamp {
            // Kafka's exact message, which tests of its clients compare.
            return f.write_str("One or more records have been rejected due to invalid timestamp");
        }
        let one = if self.count == 1 { "record is" } else { "records are" };
        write!(f, "{} {one} rejected", self.count)?;
        match self.named.first() {
            Some(first) => write!(f, ", the first at position {}: {}", first.index, first.fault),
            None => Ok(()),
        }
    }
}

/// Why stored records cannot be converted for an old consumer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DownConversionError {
    /// Clients from before KIP-110 cannot decompress zstd, and Kafka does not convert it either.
    #[error("the batch at offset {base_offset} is compressed with zstd, which this Fetch version cannot carry")]
    Zstd { base_offset: i64 },
    #[error(transparent)]
    Batch(#[from] BatchError),
}

impl DownConversionError {
    pub fn error_code(&self) -> ErrorCode {
        match self {
            DownConversionError::Zstd { .. } => ErrorCode::UnsupportedCompressionType,
            DownConversionError::Batch(error) => error.error_code(),
        }
    }
}

impl InvalidRecords {
    /// The error code that Kafka's log validator returns for this error.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            InvalidRecords::Batch(error) => error.error_code(),
            InvalidRecords::TooLarge { .. } => ErrorCode::MessageTooLarge,
            InvalidRecords::LogAppendTime => ErrorCode::InvalidTimestamp,
            InvalidRecords::ZstdTooEarly => ErrorCode::UnsupportedCompressionType,
            InvalidRecords::Records(errors) if errors.has_bad_timestamp => ErrorCode::InvalidTimestamp,
            InvalidRecords::Records(_)
            | InvalidRecords::NoBatch
            | InvalidRecords::MoreThanOneBatch
            | InvalidRecords::LegacyMagic { .. }
            | InvalidRecords::BaseOffset(_)
            | InvalidRecords::RecordCount { .. }
            | InvalidRecords::ControlBatch
            | InvalidRecords::Producer { .. }
            | InvalidRecords::WrapperNotAlone
            | InvalidRecords::EmptyWrapper
            | InvalidRecords::NestedWrapper
            | InvalidRecords::MixedMagic { .. } => ErrorCode::InvalidRecord,
        }
    }
}
