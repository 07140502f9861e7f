//! Decodes record batches for share groups, to read keys and timestamps and to rewrite a batch with only its acquired
//! records. Batches are decoded only if a retry backoff, a delivery delay or per-key ordering is in use.

use std::hash::{DefaultHasher, Hasher};

use bytes::Bytes;
use raftsman_coordinator::share_partition::{Acquired, BatchRange, DeliveryRules, InspectedRecords, Inspection};
use raftsman_env::process::PerProcess;
use raftsman_env::task::spawn_blocking;
use raftsman_records::{BatchError, Compression, RecordBatch, rewrite_batch};
use raftsman_types::{ErrorCode, Offset, WallTime};
use tokio::sync::Semaphore;

use crate::quotas::CallerQuotas;

/// The maximum number of bytes that are decoded on a network thread. Larger work moves to a blocking thread.
const MAX_INLINE_BYTES: usize = 256 * 1024;
/// The compression ratio that is assumed when the size of records is estimated.
const COMPRESSION_RATIO: usize = 8;

/// Limits how many threads decode large batches at a time, which also limits the memory used for decoding.
static DECODERS: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(4));

/// Estimates the size of a batch after decompression.
pub(super) fn decoded_bytes(batch: &RecordBatch) -> usize {
    batch.size_in_bytes() * if batch.compression() == Ok(Compression::None) { 1 } else { COMPRESSION_RATIO }
}

/// Runs `work`, which decodes about `bytes` of records. Above `MAX_INLINE_BYTES`, `work` runs on a blocking thread.
/// Either way, its time is charged to the request quota.
pub(super) async fn run<T: Send + 'static>(
    bytes: usize,
    quotas: &CallerQuotas,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ErrorCode> {
    if bytes <= MAX_INLINE_BYTES {
        return Ok(work());
    }
    let permit = DECODERS.acquire().await;
    let quotas = quotas.clone();
    let working = spawn_blocking(move || {
        let _permit = permit;
        quotas.charge_time_later(work)
    });
    // The task is cancelled only when the broker stops.
    working.await.map_err(|_| ErrorCode::NotLeaderOrFollower)
}

/// Lists the offsets, timestamps and key hashes of the records in `batches`, starting at offset `from`. Decodes at most
/// `max_records` records. Transaction markers and aborted batches are omitted, so that delivery delays and per-key
/// ordering never apply to them.
///
/// # Errors
/// The record at `from` cannot be decoded. A corrupt record at a later offset is no error, but ends the list.
pub fn inspect(
    (batches, found): (&[RecordBatch], &[BatchRange]),
    from: Offset,
    max_records: usize,
    rules: DeliveryRules,
    wall: WallTime,
) -> Result<Inspection, BatchError> {
    let mut inspection = Inspection { from, end: from, records: Vec::new() };
    for (batch, &BatchRange { first, last, is_visible }) in batches.iter().zip(found) {
        let is_deliverable = is_visible && !batch.is_control();
        if is_deliverable && needs_decoding(batch, rules, wall) {
            for record in batch.records() {
                let record = match record {
                    Ok(record) if record.offset < from => continue,
                    Ok(record) if inspection.records.len() < max_records => record,
                    Err(error) if inspection.end == from => return Err(error),
                    _ => return Ok(inspection),
                };
                let key = record.key.as_deref().map(hash);
                let offset = record.offset;
                inspection.records.push(InspectedRecords {
                    first: offset,
                    last: offset,
                    timestamp: record.timestamp,
                    key,
                });
                inspection.end = offset + 1;
            }
        } else if is_deliverable {
            inspection.records.push(InspectedRecords {
                first,
                last,
                timestamp: batch.header().max_timestamp,
                key: None,
            });
        }
        inspection.end = inspection.end.max(last + 1);
    }
    Ok(inspection)
}

fn needs_decoding(batch: &RecordBatch, rules: DeliveryRules, wall: WallTime) -> bool {
    rules.is_ordered || rules.due(batch.header().max_timestamp) > Some(wall)
}

/// Hashes a record key. The hash is never stored, so its algorithm (SipHash) may change with the Rust version.
fn hash(key: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(key);
    hasher.finish()
}

/// The number of acquired offsets in `first..=last`. `acquired` must be sorted.
pub(super) fn count_acquired(acquired: &[Acquired], first: Offset, last: Offset) -> i64 {
    let ranges = acquired[acquired.partition_point(|range| range.last < first)..].iter();
    ranges.take_while(|range| range.first <= last).map(|range| range.last.min(last) - range.first.max(first) + 1).sum()
}

/// Whether `acquired` covers less than half of the records in `batch`.
pub(super) fn is_mostly_skipped(batch: &RecordBatch, acquired: &[Acquired]) -> bool {
    2 * count_acquired(acquired, batch.base_offset(), batch.last_offset()) < i64::from(batch.header().record_count)
}

/// Rewrites a batch to contain only its acquired records, if those are less than half of the batch. Per-key ordering
/// delivers one record of a key at a time, so a batch of 500 records with one key would otherwise be sent in full 500
/// times. A corrupt batch is returned unchanged, so that the client reports the corruption.
pub fn only_acquired(batch: &RecordBatch, acquired: &[Acquired]) -> Bytes {
    let rewritten = is_mostly_skipped(batch, acquired).then(|| rewrite(batch, acquired).ok()).flatten();
    rewritten.filter(|bytes| bytes.len() < batch.size_in_bytes()).unwrap_or_else(|| batch.bytes().clone())
}

fn rewrite(batch: &RecordBatch, acquired: &[Acquired]) -> Result<Bytes, BatchError> {
    batch.check_crc()?;
    let mut retained = Vec::new();
    for record in batch.records() {
        let record = record?;
        if acquired.last().is_none_or(|range| range.last < record.offset) {
            break;
        }
        if count_acquired(acquired, record.offset, record.offset) > 0 {
            retained.push(record);
        }
    }
    rewrite_batch(batch, &retained, None)
}

#[cfg(test)]
mod tests {
    use raftsman_records::BatchBuilder;
    use raftsman_types::LeaderEpoch;

    use super::*;

    /// Four records with the same key, whose timestamps equal their offsets.
    fn batch(mut builder: BatchBuilder, first: Offset) -> RecordBatch {
        for offset in first..first + 4 {
            builder.append(offset, Some(b"key"), Some(b"value"), &[]);
        }
        RecordBatch::parse(builder.build(first, LeaderEpoch(0))).unwrap()
    }

    #[test]
    fn due_batches_are_not_decoded_and_markers_and_aborted_records_are_omitted() {
        let data = || BatchBuilder::new(Compression::Lz4);
        let batches = [batch(data(), 0), batch(data(), 4), batch(data().control(), 8), batch(data(), 12)];
        let found = [0, 4, 8, 12].map(|first| BatchRange { first, last: first + 3, is_visible: first != 4 });
        let list = |is_ordered, max_records| {
            let rules = DeliveryRules { delay_ms: Some(10), is_ordered, ..Default::default() };
            let inspection = inspect((&batches, &found), 2, max_records, rules, WallTime(13)).unwrap();
            (Vec::from_iter(inspection.records.iter().map(|records| records.last)), inspection.end)
        };
        assert_eq!(list(false, 100), (vec![3, 12, 13, 14, 15], 16));
        assert_eq!(list(true, 3), (vec![2, 3, 12], 13));
    }

    #[test]
    fn a_corrupt_batch_gets_no_new_checksum() {
        let intact = batch(BatchBuilder::new(Compression::None), 0);
        let acquired = [Acquired { first: 3, last: 3, deliveries: 1 }];
        assert!(only_acquired(&intact, &acquired).len() < intact.size_in_bytes());
        let mut bytes = intact.bytes().to_vec();
        bytes[intact.size_in_bytes() - 2] ^= 1;
        assert_eq!(only_acquired(&RecordBatch::parse(bytes.clone().into()).unwrap(), &acquired), bytes);
    }
}
