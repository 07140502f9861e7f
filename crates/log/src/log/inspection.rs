//! Reads a replica's files into the [`Evidence`] for its verdict.

use raftsman_types::{Offset, TopicId};

use super::compaction_progress::read_progress;
use super::partition_files::{
    base_offset_of, corruption_mark_path, has_snapshot, read_snapshot, segments_among, snapshots_among,
};
use super::start_marker_name::markers_among;
use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, StorageError};
use crate::flush_marker::marked_offset;
use crate::fs::DirectoryEntry;
use crate::segment::Segment;
use crate::state_file::StoredState;
use crate::storage::LogStorage;
use crate::verdict::{Evidence, Gap, SegmentKind, Snapshot};

/// Adds the files in `entries` to what is `known` already. `epochs` is the content of `leader-epoch-checkpoint`.
pub(super) fn read_evidence(
    storage: &LogStorage,
    entries: &[DirectoryEntry],
    topic_id: TopicId,
    epochs: Option<&EpochCache>,
    known: Evidence,
) -> Result<Evidence, StorageError> {
    let base_offsets = |suffix| entries.iter().filter_map(move |entry| base_offset_of(&entry.name, suffix));
    let first_start = |epochs: &EpochCache| epochs.entries().first().map(|first| first.start_offset);
    let mut evidence = Evidence {
        segments: segments_among(entries),
        deleted_segments: base_offsets(".log.deleted").collect(),
        indexes: [".index", ".timeindex", ".txnindex"].into_iter().flat_map(base_offsets).collect(),
        first_epoch: epochs.map(first_start).map_or(StoredState::Missing, StoredState::Intact),
        start_markers: markers_among(entries, topic_id).iter().map(|marker| marker.start).collect(),
        flush_marker: marked_offset(entries),
        compaction_progress: read_progress(storage)?,
        ..known
    };
    let unmarked_start = evidence.unmarked_start();
    if let Some(first) = unmarked_start {
        evidence.first_batch_has_epoch = Segment::first_epoch(storage, first)?.is_some_and(|epoch| epoch.0 >= 0);
    }
    if let Some(newest) = snapshots_among(entries).pop()
        && (unmarked_start.is_some() || newest > evidence.checkpoint.trusted_recovery_point())
    {
        evidence.newest_snapshot = inspect_snapshot(storage, newest)?.map(|snapshot| (newest, snapshot));
    }
    Ok(evidence)
}

/// Inspects both sides of an offset gap. `is_clean` says whether the log was closed cleanly.
pub(super) fn read_gap(
    storage: &LogStorage,
    previous: &Segment,
    next_segment: Offset,
    is_clean: bool,
) -> Result<Gap, StorageError> {
    let snapshot = inspect_snapshot(storage, next_segment)?;
    let mark = corruption_mark_path(storage, previous.base_offset);
    let previous_segment = match previous.size {
        0 if storage.fs.exists(&mark).context("check", &mark)? => SegmentKind::Placeholder,
        // Kafka's cleaner keeps a segment that it has emptied, but a crash can empty a segment too.
        0 if is_clean => SegmentKind::Compacted,
        // A valid snapshot decides, and saves the scan of the segment.
        1.. if matches!(snapshot, None | Some(Snapshot::Invalid)) && previous.shows_compaction(storage)? => {
            SegmentKind::Compacted
        }
        _ => SegmentKind::Other,
    };
    Ok(Gap { previous_segment, next_segment, snapshot })
}

fn inspect_snapshot(storage: &LogStorage, offset: Offset) -> Result<Option<Snapshot>, StorageError> {
    Ok(match read_snapshot(storage, offset)? {
        Some(snapshot) if snapshot.seal.is_some() => Some(Snapshot::ByRaftsman),
        Some(_) => Some(Snapshot::ByKafka),
        None => has_snapshot(storage, offset)?.then_some(Snapshot::Invalid),
    })
}
