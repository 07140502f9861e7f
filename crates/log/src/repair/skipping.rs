//! Completes a repair without the records that cannot be recovered. Lost transaction markers are recreated, so that
//! their transactions stay committed or aborted.

use std::collections::BTreeMap;
use std::ops::Range;

use raftsman_records::{BatchHeader, ControlRecordType, RecordBatch, end_transaction_marker};
use raftsman_types::{Offset, ProducerEpoch, ProducerId, WallTime};

use super::segment_repair::Content;
use super::{CopiedRange, SegmentRepair};
use crate::error::{IoContext, StorageError};
use crate::fs::OpenMode;
use crate::index::AbortedTransaction;
use crate::producer::ActiveProducer;
use crate::scanner::{BatchScanner, Scanned};

const BLOCK_BYTES: usize = 256 * 1024;

/// The transaction state of one segment that is known without reading the segment's batches.
#[derive(Debug, Default)]
pub(crate) struct KnownTransactions {
    /// The producers with an open transaction at the start of the segment.
    pub(crate) at_start: Vec<ActiveProducer>,
    /// The state of the active producers at the end of the log.
    pub(crate) at_end: Vec<ActiveProducer>,
    /// The aborted transactions that overlap with the segment.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// Whether an index of aborted transactions is corrupt. If so, no transaction can be assumed to have committed.
    pub(crate) is_incomplete: bool,
}

/// A committed transaction that was open at the start of a range of lost offsets, so its commit marker may be lost.
struct Commit {
    gap_start: Offset,
    producer_id: ProducerId,
    epoch: ProducerEpoch,
}

impl SegmentRepair {
    /// Gives up on the missing records, which leaves offset gaps. Recreates lost transaction markers: without its
    /// marker, a transaction would stay open when the producer state is rebuilt, or take the outcome of its producer's
    /// next transaction.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn skip(&mut self, now: WallTime) -> Result<(), StorageError> {
        let commits = self.commits_before_gaps()?;
        for offsets in self.missing() {
            let known = &self.target.transactions;
            let mut markers = BTreeMap::new();
            for aborted in known.aborted.iter().filter(|aborted| offsets.contains(&aborted.last_offset)) {
                let producer = known.at_end.iter().find(|producer| producer.id == aborted.producer_id);
                let epoch = producer.map_or(ProducerEpoch(0), |producer| producer.epoch);
                markers.insert(aborted.last_offset, (aborted.producer_id, epoch, false));
            }
            let free = offsets.clone().filter(|offset| !markers.contains_key(offset));
            let here = commits.iter().filter(|commit| commit.gap_start == offsets.start);
            let placed: Vec<_> =
                here.zip(free).map(|(it, offset)| (offset, (it.producer_id, it.epoch, true))).collect();
            markers.extend(placed);
            let batches = markers.into_iter().flat_map(|(offset, (producer_id, epoch, commits))| {
                self.with_offset_and_epoch(
                    &end_transaction_marker(producer_id, epoch, commits, 0, now.0),
                    offset,
                    offset,
                )
            });
            let batches = batches.collect();
            self.fill(&CopiedRange { offsets, batches })?;
        }
        Ok(())
    }

    /// Returns the committed transactions whose commit markers may be among the missing offsets.
    fn commits_before_gaps(&self) -> Result<Vec<Commit>, StorageError> {
        let known = &self.target.transactions;
        if known.is_incomplete {
            return Ok(Vec::new());
        }
        let aborts_of = |id| known.aborted.iter().filter(move |aborted| aborted.producer_id == id);
        let open_at_start = known.at_start.iter().filter(|producer| producer.transaction_start >= 0);
        let mut open: BTreeMap<_, _> = open_at_start.map(|producer| (producer.id, producer.epoch)).collect();
        let mut commits = Vec::<Commit>::new();
        for part in &self.parts {
            if matches!(part.content, Content::Missing) {
                let gap_start = part.offsets.start.max(self.target.log_start_offset);
                let still_open = known.at_end.iter().filter(|it| (0..gap_start).contains(&it.transaction_start));
                open.retain(|id, epoch| {
                    if let Some(aborted) =
                        aborts_of(*id).find(|it| (it.first_offset + 1..=it.last_offset).contains(&gap_start))
                    {
                        return aborted.last_offset >= part.offsets.end;
                    }
                    let is_open = still_open.clone().any(|producer| producer.id == *id);
                    if !is_open {
                        commits.push(Commit { gap_start, producer_id: *id, epoch: *epoch });
                    }
                    is_open
                });
            }
            self.visit_transactional(&part.content, |header, is_commit| {
                let id = header.producer_id;
                if !header.is_control() {
                    open.insert(id, header.producer_epoch);
                    return;
                }
                open.remove(&id);
                // A lost commit marker needs no replacement if the producer's next marker is also a commit,
                // because that marker commits the earlier records too.
                let is_next = |after| !aborts_of(id).any(|it| (after..header.base_offset).contains(&it.last_offset));
                commits.retain(|commit| !(is_commit && commit.producer_id == id && is_next(commit.gap_start)));
            })?;
        }
        Ok(commits)
    }

    /// Calls `visit` with the header of each transactional batch or marker in `content`, and a flag that is true for a
    /// commit marker.
    fn visit_transactional(
        &self,
        content: &Content,
        mut visit: impl FnMut(&BatchHeader, bool),
    ) -> Result<(), StorageError> {
        let (path, &Range { start, end }) = match content {
            Content::Intact(bytes) => (self.path(""), bytes),
            Content::Fetched(bytes) => (self.spool_path(), bytes),
            Content::Missing => return Ok(()),
        };
        let file = self.target.storage.fs.open(&path, OpenMode::Read).context("open", &path)?;
        let mut scanner = BatchScanner::new(&*file, &path, start, end, BLOCK_BYTES);
        while let Scanned::Batch(header) = scanner.header()? {
            if header.is_control() {
                let control = RecordBatch::parse(scanner.batch(&header)?).and_then(|batch| batch.control_record());
                visit(
                    &header,
                    matches!(control, Ok(Some(control)) if control.control_type == ControlRecordType::Commit),
                );
            } else if header.is_transactional() {
                visit(&header, false);
            }
            scanner.skip(&header);
        }
        Ok(())
    }
}
