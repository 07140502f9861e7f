//! Finds the leader epochs of a log by binary search, which works because the epochs of its batches never decrease.

use raftsman_records::BatchHeader;
use raftsman_types::Offset;

use crate::epoch_cache::EpochCache;
use crate::error::StorageError;
use crate::segment::{FindError, Segment};
use crate::storage::LogStorage;

/// Returns the epochs of a log that ends at `end`. Returns `None` if it finds batches that are corrupt, out of order or
/// without an epoch. Only a scan of all batches can then tell the epochs.
pub(super) fn search_epochs(
    storage: &LogStorage,
    segments: &[Segment],
    end: Offset,
) -> Result<Option<EpochCache>, StorageError> {
    if segments.iter().any(|segment| segment.is_incomplete) {
        return Ok(None);
    }
    match search(storage, segments, end) {
        Ok(epochs) => Ok(epochs),
        Err(FindError::Corrupt { .. }) => Ok(None),
        Err(FindError::Storage(error)) => Err(error),
    }
}

fn search(storage: &LogStorage, segments: &[Segment], end: Offset) -> Result<Option<EpochCache>, FindError> {
    let mut epochs = EpochCache::default();
    let mut next = batch_from(storage, segments, 0)?;
    let mut low = next.as_ref().map_or(0, |first| first.base_offset);
    while let Some(first) = next.take() {
        let epoch = first.partition_leader_epoch;
        // A later epoch starts where the previous batch ends, because compaction may have removed its first batches.
        if !epochs.assign(epoch, low) {
            return Ok(None);
        }
        low = first.next_offset();
        let mut high = end;
        while low < high {
            let middle = low + (high - low) / 2;
            match batch_from(storage, segments, middle)? {
                Some(batch) if batch.partition_leader_epoch < epoch => return Ok(None),
                Some(batch) if batch.partition_leader_epoch == epoch => low = batch.next_offset(),
                later => {
                    high = later.as_ref().map_or(middle, |batch| batch.base_offset.min(middle));
                    next = later;
                }
            }
        }
    }
    Ok(Some(epochs))
}

/// Returns the first batch that ends at or after `offset`.
fn batch_from(storage: &LogStorage, segments: &[Segment], offset: Offset) -> Result<Option<BatchHeader>, FindError> {
    let first = segments.partition_point(|segment| segment.base_offset <= offset).saturating_sub(1);
    for segment in segments[first..].iter().filter(|segment| segment.size > 0) {
        if let Some(found) = segment.find(storage, &*segment.reader(storage)?, offset.max(segment.base_offset))? {
            return Ok(Some(found.header));
        }
    }
    Ok(None)
}
