use std::path::PathBuf;

use raftsman_records::BatchHeader;
use raftsman_types::Offset;

use crate::epoch_cache::EpochCache;
use crate::error::StorageError;
use crate::segment::{FindError, Segment};
use crate::storage::LogStorage;

/// Compares the leader epochs of scanned batches with `leader-epoch-checkpoint`. This detects a corrupt epoch, which
/// the batch's CRC does not cover.
///
/// After a power failure the file may be older than the batches, in which case all newer batches contradict it. A
/// single contradicting batch, followed by batches that agree with the file, indicates corruption instead: either the
/// batch has a wrong epoch, or the file has a wrong start offset.
#[derive(Debug, Clone, Default)]
pub(super) struct EpochComparison {
    contradictions: usize,
    suspect: Option<SuspectBatch>,
    /// Whether a batch after `suspect` agrees with the checkpoint file.
    is_confirmed: bool,
}

/// A batch whose epoch differs from the checkpoint file.
#[derive(Debug, Clone)]
pub(super) struct SuspectBatch {
    pub(super) segment: PathBuf,
    pub(super) position: u64,
    pub(super) base_offset: Offset,
}

impl EpochComparison {
    /// Compares the next batch's epoch with the checkpointed epochs in `stored`. `locate` returns the batch's segment
    /// path and byte position.
    pub(super) fn note(&mut self, stored: &EpochCache, header: &BatchHeader, locate: impl FnOnce() -> (PathBuf, u64)) {
        let (first, last) = (stored.epoch_of(header.base_offset), stored.epoch_of(header.last_offset()));
        match last {
            None => return,
            Some(file_epoch) if file_epoch == header.partition_leader_epoch => {
                self.is_confirmed |= self.suspect.is_some();
                return;
            }
            Some(_) => {}
        }
        // If the checkpoint file starts an epoch in the middle of this batch, the file is wrong. Count that as two
        // contradictions, because `corrupt` blames a batch only if there is exactly one.
        self.contradictions += if first.is_some() && first != last { 2 } else { 1 };
        let base_offset = header.base_offset;
        self.suspect.get_or_insert_with(|| {
            let (segment, position) = locate();
            SuspectBatch { segment, position, base_offset }
        });
    }

    /// Returns the batch that contradicts the checkpoint file, if there is exactly one and a later batch agrees with
    /// the file. Either that batch or the file is corrupt.
    pub(super) fn corrupt(&self) -> Option<&SuspectBatch> {
        self.suspect.as_ref().filter(|_| self.contradictions == 1 && self.is_confirmed)
    }
}

/// Returns whether the batch at `offset` has the leader epoch that `leader-epoch-checkpoint` (`stored`) lists for it.
pub(super) fn agrees_at(
    storage: &LogStorage,
    stored: &EpochCache,
    segment: &Segment,
    offset: Offset,
) -> Result<bool, StorageError> {
    if segment.size == 0 {
        return Ok(true);
    }
    let file = segment.reader(storage)?;
    match segment.find(storage, &*file, offset) {
        // Accept offsets for which the file has no epoch. The log may start in the middle of this batch, so the batch
        // may begin before the file's first entry.
        Ok(Some(found)) => {
            let epoch = found.header.partition_leader_epoch;
            let file_epoch = |offset| stored.epoch_of(offset).is_none_or(|file_epoch| file_epoch == epoch);
            Ok(file_epoch(found.header.base_offset) && file_epoch(found.header.last_offset()))
        }
        // If the batch is missing or corrupt, report no mismatch. Corruption is reported when the batch is read.
        Ok(None) | Err(FindError::Corrupt { .. }) => Ok(true),
        Err(FindError::Storage(error)) => Err(error),
    }
}
