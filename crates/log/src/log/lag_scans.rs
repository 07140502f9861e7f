//! Feeds a log's batch headers to a [`LagScan`].

use std::ops::Range;

use raftsman_records::{LagScan, ScannedLag};
use raftsman_types::Offset;

use super::Log;
use crate::cold_read::ColdRead;
use crate::error::ReadError;
use crate::scanner::{BatchScanner, Scanned};
use crate::segment::LOOKUP_BLOCK_BYTES;
use crate::storage::LogStorage;

impl Log {
    /// Scans a consumer's `unread` offsets without any file. Returns `None` if they are not in the tail cache, or if
    /// they have a transaction, whose outcome is in an index file.
    pub fn scan_recent_lag(&self, unread: Range<Offset>) -> Option<ScannedLag> {
        let mut scan = LagScan::new(unread);
        self.scan_tail(&mut scan);
        Some(scan.result()).filter(|scanned| scanned.is_final)
    }

    /// Like [`Log::scan_recent_lag`], but also reads files, so it works for any offset and may block on the disk.
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn scan_lag(&self, unread: Range<Offset>) -> Result<ScannedLag, ReadError> {
        self.check_online()?;
        self.scan_lag_in(&self.storage, unread)
    }

    /// Like [`Log::scan_lag`], but returns a [`ColdRead`] instead of blocking on the disk; see
    /// [`Log::read_without_waiting`].
    ///
    /// # Errors
    /// As for [`Log::scan_lag`].
    pub fn scan_lag_without_waiting(&self, unread: Range<Offset>) -> Result<Result<ScannedLag, ColdRead>, ReadError> {
        self.check_online()?;
        self.storage.without_waiting(|storage| self.scan_lag_in(storage, unread))
    }

    fn scan_tail(&self, scan: &mut LagScan) {
        for (_, _, bytes) in scan.next_offset().and_then(|next| self.tail.appends_from(next)).into_iter().flatten() {
            scan.visit_batches(bytes);
            if scan.next_offset().is_none() {
                return;
            }
        }
    }

    fn scan_lag_in(&self, storage: &LogStorage, unread: Range<Offset>) -> Result<ScannedLag, ReadError> {
        let first = self.segments.partition_point(|segment| segment.base_offset <= unread.start).saturating_sub(1);
        let mut scan = LagScan::new(unread);
        let counted = scan.counted_offsets();
        let aborted = self.find_aborted_transactions(storage, counted.start, counted.end)?;
        scan.set_aborted(aborted.iter().map(|it| (it.producer_id, it.first_offset)).collect());
        self.scan_tail(&mut scan);
        for segment in &self.segments[first..] {
            let Some(next) = scan.next_offset() else { break };
            if segment.size > 0 {
                let (file, path) = (segment.reader(storage)?, segment.path(storage));
                let position = segment.find(storage, &*file, next)?.map_or(segment.size, |found| found.position);
                let mut scanner = BatchScanner::new(&*file, &path, position, segment.size, LOOKUP_BLOCK_BYTES);
                while scan.next_offset().is_some() {
                    match scanner.header()? {
                        Scanned::Batch(header) => {
                            scan.visit(&header);
                            scanner.skip(&header);
                        }
                        Scanned::End => break,
                        Scanned::Bad(_) => return Ok(scan.result()),
                    }
                }
            }
            // Records that await a repair are unread, unlike a compaction gap.
            if segment.is_incomplete {
                break;
            }
        }
        Ok(scan.result())
    }
}
