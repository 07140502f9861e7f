//! Reads and compares the source's record batches.

use bytes::{Buf, Bytes};
use raftsman_records::{BATCH_PREFIX_BYTES, BatchError, BatchHeader, RecordBatch, StoredMessage, filler_batch};
use raftsman_types::{LeaderEpoch, Offset};

/// The whole batches of a fetch response, with formats 0 and 1 converted.
///
/// # Errors
/// A batch is corrupt.
pub fn read_batches(mut bytes: Bytes) -> Result<Vec<RecordBatch>, BatchError> {
    let mut batches = Vec::new();
    while let Some(&[.., a, b, c, d]) = bytes.get(..BATCH_PREFIX_BYTES) {
        let size = BATCH_PREFIX_BYTES + i32::from_be_bytes([a, b, c, d]).max(0) as usize;
        if size > bytes.len() {
            break;
        }
        let batch = match RecordBatch::parse(bytes.slice(..size)) {
            Err(BatchError::LegacyMagic(_)) => convert(&bytes)?,
            parsed => parsed?,
        };
        if !batch.header().has_sane_offsets() {
            return Err(BatchError::Inconsistent {
                base_offset: batch.base_offset(),
                what: "its offsets are impossible",
            });
        }
        batches.push(batch);
        bytes.advance(size);
    }
    Ok(batches)
}

fn convert(bytes: &Bytes) -> Result<RecordBatch, BatchError> {
    let message = StoredMessage::parse(bytes)?;
    if !message.crc_is_valid {
        return Err(BatchError::Inconsistent { base_offset: message.offset, what: "its checksum does not match" });
    }
    RecordBatch::parse(message.to_batch(LeaderEpoch::NONE)?)
}

fn has_all_records(header: &BatchHeader) -> bool {
    header.record_count > header.last_offset_delta
}

/// Whether `theirs`, the source's first batch at or after the local last batch `ours`, shows that both logs agree. Each
/// cluster compacts independently, so checksums are comparable only if neither has rewritten the batch.
pub fn logs_agree(ours: &BatchHeader, theirs: &BatchHeader, is_compacted: bool) -> bool {
    let is_original = |header: &BatchHeader| has_all_records(header) && !header.has_delete_horizon();
    let producer = |header: &BatchHeader| (header.producer_id, header.producer_epoch, header.base_sequence);
    if theirs.base_offset > ours.last_offset() {
        // The source's compaction has removed the batch.
        true
    } else if (theirs.base_offset, theirs.last_offset()) != (ours.base_offset, ours.last_offset()) {
        // Compaction narrows the offset range of a compressed message of format 0 or 1. Only these formats lack a
        // leader epoch.
        is_compacted && theirs.partition_leader_epoch == LeaderEpoch::NONE && theirs.last_offset() <= ours.last_offset()
    } else if is_original(ours) && is_original(theirs) {
        ours.crc == theirs.crc
    } else {
        // Compaction leaves empty batches without a producer at the boundaries of leader epochs and segments.
        let is_placeholder = |header: &BatchHeader| header.record_count == 0 && !header.has_producer_id();
        producer(ours) == producer(theirs) || is_placeholder(ours) || is_placeholder(theirs)
    }
}

/// Whether compaction has removed a record between `from` and the end of these batches.
pub fn have_gap(mut from: Offset, batches: &[RecordBatch]) -> bool {
    batches.iter().map(RecordBatch::header).any(|header| {
        header.base_offset > std::mem::replace(&mut from, header.next_offset()) || !has_all_records(header)
    })
}

/// A batch without records, like those that compaction leaves.
pub fn filler(base_offset: Offset) -> Option<RecordBatch> {
    RecordBatch::parse(filler_batch(base_offset, LeaderEpoch::NONE)).ok()
}
