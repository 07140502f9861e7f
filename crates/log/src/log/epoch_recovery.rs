//! Restores the leader epochs when a log is opened. They are read from `leader-epoch-checkpoint` and verified against
//! the batches.

use raftsman_types::{LeaderEpoch, Offset};

use super::epoch_comparison::agrees_at;
use super::epoch_search::search_epochs;
use super::recovery::LoadedSegments;
use crate::epoch_cache::EpochCache;
use crate::error::StorageError;
use crate::storage::LogStorage;

/// Returns the log's leader epochs. Starts from those in `leader-epoch-checkpoint` (`stored`), and corrects them with
/// the epochs of the batches that recovery scanned. An epoch in which no batch was written appears only in the file,
/// and is kept. If batches that recovery did not scan contradict the file, the epochs are rebuilt from all batches.
/// A missing or torn file costs only a binary search.
pub(super) fn restore_epochs(
    storage: &LogStorage,
    stored: Option<EpochCache>,
    loaded: &LoadedSegments,
) -> Result<EpochCache, StorageError> {
    let end = loaded.log_end_offset;
    let mut empty_epoch = None;
    let mut epochs = match stored {
        Some(mut epochs) if agrees(storage, &epochs, loaded)? => {
            empty_epoch = epochs.latest().filter(|entry| entry.start_offset == end);
            let batches_are_right = loaded.epoch_comparison.corrupt().is_none();
            // The file omits offsets below the log start. That is no reason to discard the epochs of lost batches.
            let is_complete = !loaded.segments.iter().any(|segment| segment.is_incomplete);
            let needs_all = is_complete || epochs.entries().is_empty();
            let differs = |(epoch, offset): &(LeaderEpoch, Offset)| {
                epochs.epoch_of(*offset).map_or(needs_all, |stored| stored != *epoch)
            };
            if batches_are_right && loaded.epochs.iter().any(differs) {
                epochs.truncate_from_end(loaded.scanned_from.unwrap_or(end));
                for &(epoch, offset) in &loaded.epochs {
                    epochs.assign(epoch, offset);
                }
            }
            epochs
        }
        None if let Some(epochs) = search_epochs(storage, &loaded.segments, end)? => epochs,
        stored => rebuild(storage, stored, loaded)?,
    };
    epochs.truncate_from_end(end.saturating_add(1));
    if let Some(empty_epoch) = empty_epoch {
        epochs.assign(empty_epoch.epoch, empty_epoch.start_offset);
    }
    epochs.truncate_from_start(loaded.segments.first().map_or(0, |first| first.base_offset));
    Ok(epochs)
}

/// Rebuilds the leader epochs from the batches. Returns the checkpoint file's epochs (`stored`) instead if a corrupt
/// batch is more likely than a corrupt file. That is the case if the batches are out of order, or if at most one batch
/// contradicts an otherwise plausible file. The corrupt batch is reported later, when it is read.
fn rebuild(
    storage: &LogStorage,
    stored: Option<EpochCache>,
    loaded: &LoadedSegments,
) -> Result<EpochCache, StorageError> {
    let mut epochs = EpochCache::default();
    let mut expected = None;
    let mut contradictions = 0;
    let mut file_is_wrong = false;
    let mut in_order = true;
    let mut follows_loss = false;
    for segment in &loaded.segments {
        in_order &= segment.visit_headers(storage, |header| {
            let epoch = header.partition_leader_epoch;
            in_order &= epochs.accepts(epoch);
            let file_epoch = |offset| stored.as_ref().and_then(|stored| stored.epoch_of(offset));
            let (first, last) = (file_epoch(header.base_offset), file_epoch(header.last_offset()));
            // A leader epoch cannot start in the middle of a batch, so a checkpoint file that says otherwise is wrong.
            file_is_wrong |= first.is_some() && first != last;
            // A file that ends before this epoch is stale if the epoch may have begun in lost batches.
            let latest = stored.as_ref().and_then(EpochCache::latest);
            file_is_wrong |= std::mem::take(&mut follows_loss) && latest.is_some_and(|latest| latest.epoch < epoch);
            contradictions += usize::from(last.is_some_and(|file_epoch| file_epoch != epoch));
            // Start the epoch at the end of the previous batch instead of at this batch. Compaction may have removed
            // batches between the two, and those may have had this epoch too.
            epochs.assign(epoch, expected.unwrap_or(header.base_offset));
            expected = Some(header.next_offset());
        })?;
        follows_loss |= segment.is_incomplete;
    }
    match stored {
        Some(stored) if !in_order || (contradictions < 2 && !file_is_wrong) => Ok(stored),
        None => Ok(epochs),
        Some(_) => {
            tracing::warn!(log = %storage.directory.display(), "rebuilt the leader epochs from the batches");
            Ok(epochs)
        }
    }
}

/// Spot-checks `leader-epoch-checkpoint` (`stored`) against the part of the log that recovery did not scan. Returns
/// whether the batches on both sides of each epoch boundary have the listed epochs.
fn agrees(storage: &LogStorage, stored: &EpochCache, loaded: &LoadedSegments) -> Result<bool, StorageError> {
    let upto = loaded.scanned_from.unwrap_or(loaded.log_end_offset);
    let first = loaded.segments.first().map_or(0, |first| first.base_offset);
    let starts = stored.entries().iter().map(|entry| entry.start_offset);
    let mut offsets: Vec<_> = starts.flat_map(|start| [start - 1, start]).chain([first, upto - 1]).collect();
    // An offset within lost batches proves nothing, so also check the last batch before them.
    for segment in loaded.segments.iter().filter(|segment| segment.is_incomplete) {
        let mut last = segment.base_offset - 1;
        segment.visit_headers(storage, |header| last = header.last_offset())?;
        offsets.push(last);
    }
    offsets.sort_unstable();
    offsets.dedup();
    for offset in offsets {
        let i = loaded.segments.partition_point(|segment| segment.base_offset <= offset).saturating_sub(1);
        let Some(segment) = loaded.segments.get(i).filter(|_| (first..upto).contains(&offset)) else { continue };
        if !segment.is_summarized() && !agrees_at(storage, stored, segment, offset)? {
            tracing::warn!(log = %storage.directory.display(), offset, "leader-epoch-checkpoint and a batch have different leader epochs");
            return Ok(false);
        }
    }
    Ok(true)
}
