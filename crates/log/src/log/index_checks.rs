//! Decides which indexes of aborted transactions can be trusted. Most segments have no such index, so a missing file
//! proves nothing. The proof is the index's checksum in the producer snapshot at the segment's end.

use std::ops::{ControlFlow, Range};

use raftsman_records::BatchError;
use raftsman_types::{Offset, ProducerId};

use super::Log;
use super::partition_files::read_snapshot;
use crate::error::{ReadError, StorageError};
use crate::index::{AbortedTransaction, TransactionIndex};
use crate::producer::TransactionSeal;
use crate::segment::{FindError, Segment};

/// A transaction whose marker may be among the lost batches of a segment, and whose outcome no index records.
#[derive(Debug)]
pub(super) struct UndecidedTransaction {
    producer_id: ProducerId,
    first_offset: Offset,
    segment: Range<Offset>,
}

impl Log {
    pub(super) fn end_of_segment(&self, i: usize) -> Offset {
        self.segments.get(i + 1).map_or(self.log_end_offset, |next| next.base_offset)
    }

    /// Marks the transaction indexes that must be rebuilt.
    pub(super) fn check_transaction_indexes(&mut self) -> Result<(), StorageError> {
        self.undecided.clear();
        // Whether Kafka wrote the next snapshot. Kafka stores no checksums, and its older segments may lack snapshots.
        let mut is_kafkas = Some(false);
        for i in (0..self.segments.len()).rev() {
            let segment = &self.segments[i];
            let is_current = segment.transactions.pending() > 0 || segment.size == 0;
            if segment.needs_transaction_index || (is_current && !segment.is_incomplete) {
                continue;
            }
            if segment.is_summarized() && !segment.is_known_corrupt() {
                is_kafkas = None;
                continue;
            }
            let snapshot = read_snapshot(&self.storage, self.end_of_segment(i))?;
            let known = snapshot.as_ref().map(|snapshot| snapshot.seal.is_none()).or(is_kafkas);
            let is_kafkas = *is_kafkas.insert(known.map_or_else(|| self.is_next_snapshot_kafkas(i), Ok)?);
            let is_trusted = match snapshot.and_then(|snapshot| snapshot.seal) {
                Some(seal) => match self.is_sealed_by(segment, seal) {
                    // The index matches its seal, and unreadable or missing batches cannot contradict it.
                    Err(error) if error.unreadable_segment().is_some() => true,
                    Err(error) if error.is_not_found() && *error.path == *segment.path(&self.storage) => true,
                    Err(error) if error.is_unreadable() => {
                        self.segments[i].discard_transaction_index(&self.storage)?;
                        false
                    }
                    sealed => sealed?,
                },
                None => !segment.is_incomplete && (is_kafkas || segment.is_before_gap || i + 1 == self.segments.len()),
            };
            if !is_trusted {
                self.distrust_transaction_index(i)?;
            }
        }
        Ok(())
    }

    fn is_next_snapshot_kafkas(&self, i: usize) -> Result<bool, StorageError> {
        let read = |later| read_snapshot(&self.storage, self.end_of_segment(later)).transpose();
        let next = (i + 1..self.segments.len()).find_map(read).transpose()?;
        Ok(next.is_some_and(|snapshot| snapshot.seal.is_none()))
    }

    /// Marks the active segment's index for a rebuild if the snapshot that a clean shutdown writes is missing.
    pub(super) fn check_index_of_closed_log(&mut self) -> Result<(), StorageError> {
        if self.active().size > 0 && read_snapshot(&self.storage, self.log_end_offset)?.is_none() {
            self.distrust_transaction_index(self.segments.len() - 1)?;
        }
        Ok(())
    }

    /// Marks the index after segment `i` for a rebuild if it may have been derived from another producer state than
    /// the replay has now reached. That is the case if it was built while earlier batches were missing.
    pub(super) fn check_index_after(&mut self, i: usize) -> Result<(), StorageError> {
        let next = &self.segments[i + 1];
        if next.needs_transaction_index || next.size == 0 {
            return Ok(());
        }
        let stored = read_snapshot(&self.storage, next.base_offset)?;
        let open = self.producers.open_before(Offset::MAX);
        if stored.is_none_or(|it| it.in_transactions().open_before(Offset::MAX) != open) {
            self.distrust_transaction_index(i + 1)?;
        }
        Ok(())
    }

    fn is_sealed_by(&self, segment: &Segment, seal: TransactionSeal) -> Result<bool, StorageError> {
        if segment.transactions.seal(&self.storage, segment.base_offset)? != seal {
            return Ok(false);
        }
        if segment.is_incomplete {
            // If the file ends early, several segments may be lost, and an empty seal describes only the last one.
            return Ok(seal.length > 0 || !segment.visit_headers(&self.storage, |_| ())?);
        }
        self.has_abort_markers(segment)
    }

    /// Detects an index and a snapshot that both predate a compaction. An entry without its marker would hide the
    /// producer's later, committed records. Unless the log is known to be compacted, only the first entry is checked.
    fn has_abort_markers(&self, segment: &Segment) -> Result<bool, StorageError> {
        let mut outcome = Ok(true);
        let _ = segment.transactions.visit_from(&self.storage, segment.base_offset, 0, |entry| {
            outcome = self.has_marker_at(segment, entry.last_offset);
            if self.side_files.was_compacted() && matches!(outcome, Ok(true)) {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        outcome
    }

    fn has_marker_at(&self, segment: &Segment, offset: Offset) -> Result<bool, StorageError> {
        let file = segment.reader(&self.storage).map_err(FindError::Storage);
        match file.and_then(|file| segment.find(&self.storage, &*file, offset)) {
            Ok(found) => Ok(found.is_some_and(|it| it.header.base_offset == offset && it.header.record_count > 0)),
            Err(FindError::Storage(error)) if !error.is_not_found() && !error.is_unreadable() => Err(error),
            // The index is the better evidence, and a read reports the batch.
            Err(_) => Ok(true),
        }
    }

    /// Marks an index for a rebuild. If the batches are corrupt, the index is kept until they are repaired.
    pub(super) fn distrust_transaction_index(&mut self, i: usize) -> Result<(), StorageError> {
        let (end, is_sealed) = (self.end_of_segment(i), i + 1 < self.segments.len());
        let segment = &mut self.segments[i];
        match segment.check_batches(&self.storage, end) {
            Ok(_) if !segment.is_incomplete => {
                tracing::info!(segment = %segment.path(&self.storage).display(), "rebuilding an index of aborted transactions that no producer snapshot confirms");
                return match is_sealed {
                    true => segment.invalidate_transaction_index(&self.storage),
                    false => segment.discard_transaction_index(&self.storage),
                };
            }
            Err(FindError::Storage(error)) if !error.is_not_found() && !error.is_unreadable() => return Err(error),
            _ => segment.is_incomplete = true,
        }
        segment.needs_transaction_index = true;
        Ok(())
    }

    /// Replaces the producer state with the snapshot at the end of segment `i`. Returns false if there is none.
    pub(super) fn adopt_snapshot_after(&mut self, i: usize) -> Result<bool, StorageError> {
        let Some(snapshot) = read_snapshot(&self.storage, self.end_of_segment(i))? else { return Ok(false) };
        self.load_producers(snapshot)?;
        self.segments[..=i].iter_mut().for_each(|segment| segment.lacks_producer_state = false);
        Ok(true)
    }

    /// Continues a replay after segment `i`, which lacks batches. `aborted` are the aborts in its readable batches.
    pub(super) fn pass_incomplete_segment(
        &mut self,
        i: usize,
        aborted: Vec<AbortedTransaction>,
    ) -> Result<(), StorageError> {
        let end = self.end_of_segment(i);
        let mut open = self.producers.open_before(end);
        if self.adopt_snapshot_after(i)? {
            open.retain(|(first_offset, id)| self.transaction_start(*id) != Some(*first_offset));
        }
        let segment = &mut self.segments[i];
        if !segment.needs_transaction_index {
            return Ok(());
        }
        if segment.transactions.is_empty() {
            segment.transactions = TransactionIndex::of(aborted);
        }
        let listed = segment.transactions.entries(&self.storage, segment.base_offset)?;
        for (first_offset, producer_id) in open {
            if !listed
                .iter()
                .any(|it| it.producer_id == producer_id && (it.first_offset..it.last_offset).contains(&first_offset))
            {
                self.undecided.push(UndecidedTransaction {
                    producer_id,
                    first_offset,
                    segment: segment.base_offset..end,
                });
            }
        }
        Ok(())
    }

    /// Fails if `offsets` may have records of a transaction whose outcome is unknown until a repair.
    pub(super) fn check_decided(&self, offsets: Range<Offset>) -> Result<(), ReadError> {
        let overlaps = |it: &&UndecidedTransaction| it.first_offset < offsets.end && offsets.start < it.segment.end;
        let Some(undecided) = self.undecided.iter().find(overlaps) else { return Ok(()) };
        let source =
            BatchError::Inconsistent { base_offset: undecided.first_offset, what: "its transaction's marker is lost" };
        Err(ReadError::Corrupt { path: Segment::log_path(&self.storage, undecided.segment.start), position: 0, source })
    }

    /// Returns the aborts that end a segment's undecided transactions if its lost batches are skipped.
    pub(super) fn presumed_aborts(&self, segment: Range<Offset>) -> impl Iterator<Item = AbortedTransaction> {
        let undecided = self.undecided.iter().filter(move |it| it.segment.start == segment.start);
        undecided.zip(segment.rev()).map(|(it, last_offset)| AbortedTransaction {
            producer_id: it.producer_id,
            first_offset: it.first_offset,
            last_offset,
            last_stable_offset: it.first_offset,
        })
    }
}
