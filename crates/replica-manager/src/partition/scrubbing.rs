//! Scrubs one segment of a replica. Corrupt batches are reported for repair, and incorrect indexes
//! are rebuilt.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use raftsman_log::{ReadError, ScrubVerdict, StorageError};
use raftsman_records::BatchHeader;
use raftsman_types::Offset;

use super::{Availability, Partition, ReplicaState};

/// The offsets, size and kind of a replica's log, used to plan a scrub.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogExtent {
    pub log_start_offset: Offset,
    pub high_watermark: Offset,
    pub log_end_offset: Offset,
    /// The offset up to which the last complete compaction has compacted the log.
    pub compacted_offset: Offset,
    /// Whether the topic has compaction enabled, or this log was compacted in the past.
    pub is_compacted: bool,
    pub is_tiered: bool,
    pub size_bytes: u64,
    /// Changes whenever segments are replaced.
    pub swaps: u64,
}

pub(crate) struct ScrubbedSegment {
    pub offsets: Range<Offset>,
    pub is_active: bool,
    pub has_new_index: bool,
}

pub(crate) enum ScrubError {
    /// The segment was reported for repair. The scrub can continue at `next`, if a segment follows.
    Corrupt {
        cause: String,
        next: Option<Offset>,
    },
    /// A file could not be read or rebuilt. The failure is recorded in `Scrubber::failures`.
    Failed {
        cause: String,
        next: Option<Offset>,
    },
    /// The scrub has to be retried, because the log changed during it, or disk space or file descriptors ran out.
    Retry(String),
    Offline,
    Stopped,
}

impl ReplicaState {
    fn file_version(&self) -> (u64, u64, u64) {
        (self.log.generation(), self.rewrites.cuts(), self.rewrites.swaps())
    }
}

/// Verifies a replica's files.
#[derive(Clone, Copy)]
pub(crate) struct Scrub<'a> {
    partition: &'a Arc<Partition>,
}

impl Partition {
    pub fn scrub(self: &Arc<Self>) -> Scrub<'_> {
        Scrub { partition: self }
    }
}

impl Scrub<'_> {
    /// Returns the log's offsets and size, or `None` if the replica is not online.
    pub fn extent(self) -> Option<LogExtent> {
        let state = self.partition.state.lock_for_visit();
        let log = &state.log;
        (state.availability == Availability::Online).then(|| LogExtent {
            log_start_offset: log.log_start_offset(),
            high_watermark: state.high_watermark,
            log_end_offset: log.log_end_offset(),
            compacted_offset: log.compacted_upto(),
            is_compacted: log.config().compact || log.compacted_upto() > 0,
            is_tiered: log.config().is_tiered,
            size_bytes: log.size_in_bytes(),
            swaps: state.rewrites.swaps(),
        })
    }

    /// Verifies the segment that contains `offset`, and calls `visit` for each batch. Reads without the replica's lock.
    pub fn verify_segment(
        self,
        offset: Offset,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<ScrubbedSegment, ScrubError> {
        let state = self.partition.state.lock_for_visit();
        if state.availability != Availability::Online || state.log.offline_error().is_some() {
            return Err(ScrubError::Offline);
        }
        let scrub = state.log.begin_scrub(offset);
        let version = state.file_version();
        drop(state);
        let scrub = scrub.map_err(|error| self.on_scrub_error(&error, None))?;
        let mut read_bytes = 0;
        let verdict = scrub.run(&mut |header| {
            read_bytes += header.size_in_bytes() as u64;
            visit(header)
        });
        self.partition.core.scrubber.read_bytes.add(read_bytes);
        let offsets = scrub.offsets.clone();
        let is_active = scrub.is_active;
        let next = (!is_active).then_some(offsets.end);
        let mut scrubbed = ScrubbedSegment { offsets, is_active, has_new_index: false };
        match verdict {
            Ok(ScrubVerdict::Intact) => {}
            Ok(ScrubVerdict::Stopped) => return Err(ScrubError::Stopped),
            _ if self.has_changed(version, next) => return Err(ScrubError::Retry("its log keeps changing".to_owned())),
            Ok(ScrubVerdict::WrongIndex(path)) => {
                tracing::warn!(index = %path.display(), "rebuilding an index that does not match its segment");
                self.rebuild(next, |state| state.log.rebuild_indexes(scrubbed.offsets.start).map(|()| 1))?;
                scrubbed.has_new_index = true;
            }
            Ok(ScrubVerdict::Corrupt(cause)) => {
                self.partition.report_corruption(scrubbed.offsets.start, &cause);
                return Err(ScrubError::Corrupt { cause, next });
            }
            Err(error) => return Err(self.on_scrub_error(&error, next)),
        }
        Ok(scrubbed)
    }

    /// Verifies the log's auxiliary files, such as producer snapshots. Returns how many had to be rebuilt.
    pub fn verify_side_files(self) -> Result<usize, ScrubError> {
        self.rebuild(None, |state| state.log.restore_side_files())
    }

    pub(super) fn rebuild_corrupt_index(self) {
        if self.partition.queued.index_rebuild.take() {
            // The error can be ignored: it is already reported, and the next read of the index
            // schedules another rebuild.
            let _ = self.verify_side_files();
        }
    }

    /// Whether the segment that ends at offset `end` may have been replaced or deleted during the scrub. `version` is
    /// an earlier result of `file_version`, which is compared with the current one.
    fn has_changed(self, version: (u64, u64, u64), end: Option<Offset>) -> bool {
        let state = self.partition.state.lock_for_visit();
        state.file_version() != version
            || state.availability != Availability::Online
            || end.is_some_and(|end| end <= state.log.log_start_offset())
    }

    fn rebuild(
        self,
        next: Option<Offset>,
        rebuild: impl FnOnce(&mut ReplicaState) -> Result<usize, ReadError>,
    ) -> Result<usize, ScrubError> {
        let mut state = self.partition.state.lock_for_visit();
        if state.availability != Availability::Online {
            return Err(ScrubError::Offline);
        }
        let rebuilt = rebuild(&mut state);
        drop(state);
        let files = rebuilt.map_err(|error| match &error {
            ReadError::Storage(error) if error.unreadable_segment().is_none() => self.on_scrub_error(error, next),
            _ => {
                self.partition.on_read_error(&error);
                ScrubError::Corrupt { cause: error.to_string(), next }
            }
        })?;
        if files > 0 {
            self.partition.core.scrubber.rebuilt_files.add(files as u64);
            self.partition.queue_flush();
        }
        Ok(files)
    }

    /// Records an I/O error that the scrubber encountered, but leaves the log directory online. The scrubber reads data
    /// that clients may never read. If its errors took the directory offline, one such file would do so again
    /// after every restart.
    fn on_scrub_error(self, error: &StorageError, next: Option<Offset>) -> ScrubError {
        if error.is_transient() {
            return ScrubError::Retry(error.to_string());
        }
        let cause = format!("{error}; check the disk, then run raftsman verify --topic {}", self.partition.topic);
        tracing::error!(partition = %self.partition.name(), "the scrub has failed: {cause}");
        self.partition.core.scrubber.failures.lock().insert(self.partition.at, cause.clone());
        ScrubError::Failed { cause, next }
    }
}
