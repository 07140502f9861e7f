//! Kafka's record batch, format v2 (magic 2): a zero-copy view, a builder, a splitter, the
//! validation of produced batches, and the conversion from and to older formats. The crate does no
//! I/O, reads no clock and starts no threads.
//!
//! The unit is the batch, not the record: producers fill batches, brokers store and serve them
//! unchanged, and consumers read the records. A produced batch is decompressed once, to validate
//! it.

mod batch;
mod builder;
mod compression;
mod control;
mod crc;
mod error;
mod header;
mod lag;
mod legacy;
mod limits;
mod pinned;
mod record;
mod record_checks;
mod rewrite;
mod split;
mod validate;
mod varint;

pub use batch::{DEFAULT_MAX_DECOMPRESSED_BYTES, RecordBatch};
pub use builder::BatchBuilder;
pub use compression::{Compression, CompressionError, decompress};
pub use control::{ControlRecord, ControlRecordType, end_transaction_marker};
pub use crc::{crc32, crc32c, find_checksummed_length, find_flipped_bit};
pub use error::{BatchError, DownConversionError, InvalidRecords, RecordError, RecordErrors, RecordFault};
pub use header::{
    BATCH_HEADER_BYTES, BATCH_PREFIX_BYTES, BatchHeader, MAGIC_V2, NO_SEQUENCE, NO_TIMESTAMP,
    patch_base_offset_and_epoch, patch_log_append_time,
};
pub use lag::{ConsumerLag, LagScan, ScannedLag};
pub use legacy::{DownConverter, LegacyFormat, StoredMessage};
pub use limits::{TargetCompression, TimestampType, ValidationLimits};
pub use pinned::{PinnedBytes, PinnedPages};
pub use record::{Inspect, Record, RecordHeader, RecordIter, RecordView};
pub use rewrite::{empty_batch, filler_batch, rewrite_batch};
pub use split::{BatchIter, Chunks, split_batches};
pub use validate::{validate, validate_and_inspect};
