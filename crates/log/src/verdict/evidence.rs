//! What a replica's files say about its log.

use std::collections::BTreeMap;
use std::ops::Range;

use raftsman_types::Offset;

use crate::journal::JournalFiles;
use crate::state_file::StoredState;

/// Everything that [`judge`](super::judge) knows of a replica, apart from its batches.
#[derive(Debug, Clone, Default)]
pub(crate) struct Evidence {
    /// Whether the log directory has a clean shutdown marker.
    pub is_clean: bool,
    /// The log directory's journal, until it is replayed.
    pub journal: Option<JournalFiles>,
    /// The byte ranges that the journal has of each segment, in the order of their replay.
    pub journalled: BTreeMap<Offset, Vec<Range<u64>>>,
    pub checkpoint: Checkpoint,
    /// The length of each `.log` file, by base offset.
    pub segments: BTreeMap<Offset, u64>,
    /// The base offsets of the `.log.deleted` files.
    pub deleted_segments: Vec<Offset>,
    /// The base offsets of the index files.
    pub indexes: Vec<Offset>,
    /// Whether `partition.metadata` has a topic ID.
    pub has_topic_id: bool,
    /// Where the first epoch in `leader-epoch-checkpoint` starts. After a reset of the log, the file lists no epoch.
    pub first_epoch: StoredState<Option<Offset>>,
    /// This topic's start markers in ascending order. There are several if the directory was copied over an older copy.
    pub start_markers: Vec<MarkedStart>,
    /// The offset of the highest flush marker, or 0.
    pub flush_marker: Offset,
    /// The offset of the recovery snapshot, if it matches the segments.
    pub recovery_snapshot: Option<Offset>,
    /// The offset in `compaction-progress`.
    pub compaction_progress: StoredState<Offset>,
    /// The newest producer snapshot. It is needed only above the recovery point, or if the start is
    /// [unmarked](Self::unmarked_start).
    pub newest_snapshot: Option<(Offset, Snapshot)>,
    /// Whether the first batch has a leader epoch. It is needed only if the start is unmarked.
    pub first_batch_has_epoch: bool,
}

/// A replica's entries in the checkpoint files of its log directory.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Checkpoint {
    pub recovery_point: Option<Offset>,
    pub high_watermark: Offset,
    /// The replica's `recovery-point-cap`, which exists while the entries may be too high.
    pub cap: Option<Offset>,
}

/// The content of a start marker's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MarkedStart {
    /// The log start offset.
    pub offset: Offset,
    /// The base offset of the segment that contains `offset`.
    pub segment: Offset,
    /// Whether Kafka's compaction has left offset gaps between the segments.
    pub has_gaps: bool,
}

/// A producer snapshot, which shows who wrote the log up to its offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Snapshot {
    ByRaftsman,
    ByKafka,
    Invalid,
}

/// An offset at which the valid batches end, and no segment continues them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BatchesEnd {
    pub offset: Offset,
    /// `None` if no segment follows.
    pub gap: Option<Gap>,
}

/// Missing offsets between two segments.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Gap {
    pub previous_segment: SegmentKind,
    pub next_segment: Offset,
    /// The producer snapshot at `next_segment`.
    pub snapshot: Option<Snapshot>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SegmentKind {
    /// An empty file that takes the place of lost segments until they are repaired.
    Placeholder,
    /// The segment has offset gaps of its own, or it is empty in a log that was closed cleanly.
    Compacted,
    Other,
}

impl Checkpoint {
    /// Returns the offset below which the checkpoint proves that the segments are synced.
    pub fn trusted_recovery_point(&self) -> Offset {
        self.recovery_point.unwrap_or(0).min(self.cap.unwrap_or(Offset::MAX))
    }

    /// A log has a cap until its first checkpoint, so one of the two must exist.
    pub fn is_lost(&self) -> bool {
        self.recovery_point.is_none() && self.cap.is_none()
    }
}

impl Evidence {
    /// Returns the offset that the batches must reach. Recovery never truncates below it.
    pub fn flushed_end(&self) -> Offset {
        let recovery_point = self.checkpoint.trusted_recovery_point();
        let recorded = match self.is_clean {
            _ if self.checkpoint.is_lost() => self.checkpoint.high_watermark.max(self.rolled_or_closed_at()),
            true => recovery_point.max(self.rolled_or_closed_at()),
            false => recovery_point,
        };
        recorded.max(self.flush_marker)
    }

    /// Returns the offset from which the batches may exist only in the page cache.
    pub fn synced_end(&self) -> Offset {
        let closed = self.closed_at().filter(|_| self.is_clean);
        self.checkpoint.trusted_recovery_point().max(closed.max(self.recovery_snapshot).unwrap_or(0))
    }

    fn rolled_or_closed_at(&self) -> Offset {
        self.segments.keys().next_back().copied().max(self.closed_at()).unwrap_or(0)
    }

    fn closed_at(&self) -> Option<Offset> {
        self.newest_snapshot.filter(|(_, snapshot)| *snapshot == Snapshot::ByRaftsman).map(|(offset, _)| offset)
    }

    pub fn has_batches(&self) -> bool {
        self.segments.values().any(|length| *length > 0)
    }

    pub(super) fn first_epoch_start(&self) -> Option<Offset> {
        self.first_epoch.intact().flatten()
    }

    /// Returns the first segment's base offset, if there is no start marker and the leader epochs begin before it.
    pub fn unmarked_start(&self) -> Option<Offset> {
        let first = *self.segments.keys().next()?;
        (self.start_markers.is_empty() && first > self.first_epoch_start().unwrap_or(0)).then_some(first)
    }

    /// Returns the highest start marker that `leader-epoch-checkpoint` confirms.
    fn confirmed_start(&self) -> Option<MarkedStart> {
        self.start_markers.iter().copied().rfind(|marker| Some(marker.offset) <= self.first_epoch_start())
    }

    /// Returns the base offset below which all segments are left over from a recorded deletion.
    pub fn deleted_below(&self) -> Offset {
        let segment = self.confirmed_start().map(|marker| marker.segment);
        segment.filter(|segment| self.segments.contains_key(segment)).unwrap_or(0)
    }

    /// Returns the recorded log start offset of a log that begins with `first_segment`, or 0.
    pub fn log_start(&self, first_segment: Offset) -> Offset {
        // An unconfirmed marker for another segment may predate a reset of the log, so it must not delete records.
        let of_first = self.start_markers.first().copied().filter(|marker| marker.segment == first_segment);
        self.confirmed_start().or(of_first).map_or(0, |marker| marker.offset)
    }

    /// Returns whether the recorded start takes precedence over `log-start-offset-checkpoint`.
    pub fn is_start_certain(&self) -> bool {
        let marked = self.start_markers.last().map(|marker| marker.offset).or((self.segments.len() <= 1).then_some(0));
        self.is_clean && marked.is_some() && marked == self.first_epoch_start()
    }
}
