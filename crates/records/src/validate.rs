use bytes::Bytes;
use raftsman_types::LeaderEpoch;

use crate::batch::{DEFAULT_MAX_DECOMPRESSED_BYTES, RecordBatch};
use crate::builder::BatchBuilder;
use crate::compression::{Compression, CompressionError};
use crate::error::{BatchError, InvalidRecords};
use crate::header::BatchHeader;
use crate::legacy::up_convert;
use crate::limits::{ANY_RECORD_BYTES, TimestampType, ValidationLimits};
use crate::record::{Inspect, RecordIter};
use crate::record_checks::{RecordChecks, RecordSummary};
use crate::rewrite::with_header;

/// The timestamps in the header of a batch that is too large to decompress are trusted if they
/// differ from now by at most this.
const TRUSTED_WITHIN_MS: i64 = 3_600_000;

/// Validates the data of one partition in a Produce request by the rules of Kafka's log validator,
/// and returns its only batch. Its bytes are unchanged unless they have an old format, a codec
/// other than the topic's, or a header that does not match the records. Like Kafka, ignores an
/// incomplete second batch and rejects a complete one.
///
/// Compressed records are read, too: consumers, retention and timestamp lookups rely on a header
/// that matches them, and some clients write one that does not.
///
/// # Errors
/// The first rule that is broken; [`InvalidRecords::error_code`] is the response to the client.
pub fn validate(bytes: &Bytes, limits: &ValidationLimits) -> Result<RecordBatch, InvalidRecords> {
    validate_and_inspect(bytes, limits, None)
}

/// Like [`validate`]. If the batch is returned, `inspect` has seen each of its records once.
///
/// # Errors
/// As for [`validate`]. With `inspect`, a batch that is too large to decompress is always rejected.
pub fn validate_and_inspect(
    bytes: &Bytes,
    limits: &ValidationLimits,
    inspect: Option<Inspect<'_>>,
) -> Result<RecordBatch, InvalidRecords> {
    let batch = match RecordBatch::parse(bytes.clone()) {
        Ok(batch) => batch,
        Err(BatchError::LegacyMagic(_)) if limits.accept_legacy => return up_convert(bytes, limits, inspect),
        Err(BatchError::LegacyMagic(magic)) => return Err(InvalidRecords::LegacyMagic { magic }),
        Err(BatchError::Truncated { .. }) => return Err(InvalidRecords::NoBatch),
        Err(error) => return Err(error.into()),
    };
    match RecordBatch::parse(bytes.slice(batch.size_in_bytes()..)) {
        Ok(_) => return Err(InvalidRecords::MoreThanOneBatch),
        Err(BatchError::Truncated { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    let header = batch.header();
    let source = header.compression()?;
    if source == Compression::Zstd && !limits.allow_zstd {
        return Err(InvalidRecords::ZstdTooEarly);
    }
    if header.base_offset != 0 {
        return Err(InvalidRecords::BaseOffset(header.base_offset));
    }
    limits.check_size(batch.size_in_bytes())?;
    batch.check_crc()?;
    check_header(header)?;
    let (target, level) = limits.target_compression.resolve(source);
    let is_inspected = inspect.is_some();
    if target != source {
        if is_inspected {
            check_records(&batch, limits, inspect)?;
        }
        return recompress(&batch, target, level, limits);
    }
    let mut true_header = *header;
    true_header.clear_delete_horizon();
    match check_records(&batch, limits, inspect) {
        Ok(summary) if !summary.are_numbered => return recompress(&batch, source, None, limits),
        Ok(summary) if limits.timestamp_type == TimestampType::CreateTime => {
            true_header.max_timestamp = summary.max_timestamp;
        }
        Ok(_) => {}
        Err(InvalidRecords::Batch(BatchError::Compression(CompressionError::TooLarge { .. })))
            if !is_inspected && is_plausible(header, limits) => {}
        Err(error) => return Err(error),
    }
    if true_header == *header { Ok(batch) } else { Ok(with_header(&batch, true_header)?) }
}

/// Compresses the records of a batch again, and validates them in the same pass.
fn recompress(
    batch: &RecordBatch,
    target: Compression,
    level: Option<i32>,
    limits: &ValidationLimits,
) -> Result<RecordBatch, InvalidRecords> {
    let header = batch.header();
    let mut builder = BatchBuilder::new(target)
        .level(level)
        .producer(header.producer_id, header.producer_epoch, header.base_sequence)
        .transactional(header.is_transactional());
    let mut checks = RecordChecks::new(limits);
    for record in records_of(batch, limits) {
        let record = record?;
        checks.record(record.offset, record.timestamp, record.key.is_some());
        builder.append_record(&record);
    }
    checks.finish()?;
    let packed = RecordBatch::parse(builder.build(0, LeaderEpoch::NONE))?;
    limits.check_size(packed.size_in_bytes())?;
    Ok(packed)
}

fn records_of(batch: &RecordBatch, limits: &ValidationLimits) -> RecordIter {
    let records = batch.records_within(DEFAULT_MAX_DECOMPRESSED_BYTES).of_any_offsets();
    records.up_to(limits.max_decompressed_record_bytes)
}

fn check_header(header: &BatchHeader) -> Result<(), InvalidRecords> {
    let (count, last_offset_delta) = (header.record_count, header.last_offset_delta);
    // Add in 64 bits, because a delta of 2³¹−1 would overflow.
    if count <= 0 || i64::from(last_offset_delta) + 1 != i64::from(count) {
        return Err(InvalidRecords::RecordCount { count, last_offset_delta });
    }
    if header.is_control() {
        return Err(InvalidRecords::ControlBatch);
    }
    if header.is_log_append_time() {
        return Err(InvalidRecords::LogAppendTime);
    }
    let wrong = |what| {
        Err(InvalidRecords::Producer {
            producer_id: header.producer_id,
            epoch: header.producer_epoch.0,
            base_sequence: header.base_sequence,
            what,
        })
    };
    if !header.has_producer_id() {
        return if header.is_transactional() { wrong("a transactional batch needs a producer id") } else { Ok(()) };
    }
    if header.producer_id.0 < 0 {
        return wrong("the producer id is negative");
    }
    if header.producer_epoch.0 < 0 {
        return wrong("an idempotent batch needs a producer epoch");
    }
    if header.base_sequence < 0 {
        return wrong("an idempotent batch needs a sequence");
    }
    Ok(())
}

/// Whether a batch that is too large to decompress can be accepted by its header alone: no rule of
/// the topic concerns single records, and the timestamps are close to now.
fn is_plausible(header: &BatchHeader, limits: &ValidationLimits) -> bool {
    if limits.require_keys || limits.max_decompressed_record_bytes < ANY_RECORD_BYTES {
        return false;
    }
    if limits.timestamp_type == TimestampType::LogAppendTime {
        return true;
    }
    // The header has the largest timestamp, but not the smallest.
    let has_lower_bound = limits.timestamp_before_max_ms != i64::MAX;
    let (first, last) = (header.base_timestamp, header.max_timestamp);
    let is_likely = |timestamp: i64| {
        timestamp.abs_diff(limits.now.0) <= TRUSTED_WITHIN_MS as u64 && limits.timestamp_range().contains(&timestamp)
    };
    !has_lower_bound && first <= last && is_likely(first) && is_likely(last)
}

fn check_records(
    batch: &RecordBatch,
    limits: &ValidationLimits,
    mut inspect: Option<Inspect<'_>>,
) -> Result<RecordSummary, InvalidRecords> {
    let mut checks = RecordChecks::new(limits);
    let mut records = records_of(batch, limits);
    while let Some(record) = records.next_outline(&mut inspect)? {
        checks.record(record.offset, record.timestamp, record.has_key);
    }
    checks.finish()
}
