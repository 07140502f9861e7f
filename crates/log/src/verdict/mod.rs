//! Judges a replica's files, without any I/O.
//!
//! Recovery calls [`judge`] as it learns more: before it replays the journal, before it loads the segments, and wherever
//! their valid batches end.

mod evidence;
#[cfg(test)]
mod tests;

pub(crate) use evidence::{BatchesEnd, Checkpoint, Evidence, Gap, MarkedStart, SegmentKind, Snapshot};

use std::ops::Range;

use raftsman_types::Offset;

use crate::state_file::StoredState;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    Intact,
    /// No flushed record is missing, so the replica restores itself.
    Rebuild(Rebuild),
    /// Flushed records are missing from this offset on. Nothing is removed, and another replica has to supply them.
    Repair(Offset),
    /// For this reason, an unknown number of the last records may be missing. The replica must not win an election.
    Stale(&'static str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Rebuild {
    /// A crash has interrupted the log's creation.
    Log,
    /// A crash has left a gap in the unflushed writes. The segments after the gap are removed.
    Tail,
    /// These files are derived from the segments again.
    Files(Vec<&'static str>),
}

/// Returns the most severe verdict that the evidence supports. `end` is `None` until the batches have been read.
pub(crate) fn judge(evidence: &Evidence, end: Option<BatchesEnd>) -> Verdict {
    if let Some(reason) = journal_defect(evidence) {
        return Verdict::Stale(reason);
    }
    if !evidence.has_topic_id && !evidence.has_batches() {
        return Verdict::Rebuild(Rebuild::Log);
    }
    if let Some(offset) = first_lost_segment(evidence) {
        return Verdict::Repair(offset);
    }
    if let Some(BatchesEnd { offset, gap }) = end {
        match gap {
            Some(Gap { previous_segment: SegmentKind::Placeholder, .. }) => return Verdict::Repair(offset),
            Some(gap) if is_from_compaction(evidence, gap) => {}
            _ if offset < evidence.flushed_end() => return Verdict::Repair(offset),
            Some(_) => return Verdict::Rebuild(Rebuild::Tail),
            None => {}
        }
    }
    let files = files_to_rebuild(evidence);
    if files.is_empty() { Verdict::Intact } else { Verdict::Rebuild(Rebuild::Files(files)) }
}

fn journal_defect(evidence: &Evidence) -> Option<&'static str> {
    let journal = evidence.journal.as_ref()?;
    if !journal.is_marked || evidence.is_clean {
        Some("the segments may have changed since the journal was written")
    } else if !journal.is_current_pair() {
        Some("a journal file is missing, or comes from an older copy of the directory")
    } else if journal.has_lost_frames {
        Some("a journal file was truncated or zeroed")
    } else if continues_lost_bytes(evidence) {
        Some("a segment is missing or truncated")
    } else {
        None
    }
}

/// Returns whether the replica lacks a segment, or the bytes of a segment, that the journal's entries continue.
fn continues_lost_bytes(evidence: &Evidence) -> bool {
    let extend = |length: u64, bytes: &Range<u64>| (bytes.start <= length).then(|| length.max(bytes.end));
    evidence.journalled.iter().any(|(base_offset, ranges)| match evidence.segments.get(base_offset) {
        Some(length) => ranges.iter().try_fold(*length, extend).is_none(),
        // Retention may have deleted the segments before the first one.
        None => evidence.segments.keys().next() < Some(base_offset),
    })
}

/// Returns the base offset of the oldest segment, if it is missing and no file records its deletion.
fn first_lost_segment(evidence: &Evidence) -> Option<Offset> {
    let first = *evidence.segments.keys().next()?;
    let marker = evidence.start_markers.last();
    let start = marker.map(|marker| marker.offset).max(evidence.first_epoch_start()).unwrap_or(0);
    let was_reset = evidence.first_epoch == StoredState::Intact(None) && !evidence.has_batches();
    if first <= start || was_reset {
        return None;
    }
    if let Some(marker) = marker {
        // `start` may be too high: in a copy of a compacted log, the first epoch begins after any leading gap.
        return Some(marker.segment);
    }
    // The log's last writer kept no marker, and may have been killed before it recorded a deletion.
    let deleted = &evidence.deleted_segments;
    let flushed_below = first.min(evidence.checkpoint.trusted_recovery_point());
    let orphan = evidence.indexes.iter().copied().filter(|base| *base < flushed_below && !deleted.contains(base)).min();
    if orphan.is_some() || deleted.iter().any(|base| *base < first) {
        return orphan;
    }
    // Raftsman records each deletion in `leader-epoch-checkpoint`. Kafka may not have written that file in time.
    let records_deletions = match evidence.newest_snapshot {
        Some((_, snapshot)) => snapshot == Snapshot::ByRaftsman,
        None => evidence.first_epoch_start().is_some(),
    };
    (records_deletions && evidence.first_batch_has_epoch).then_some(start)
}

/// Only Kafka's compaction leaves gaps between segments, so Kafka must have written this part of the log.
fn is_from_compaction(evidence: &Evidence, gap: Gap) -> bool {
    match gap.snapshot {
        Some(Snapshot::ByKafka) => true,
        Some(Snapshot::ByRaftsman) => false,
        // The power failure that tore the snapshot has probably cost the previous segment its end too.
        Some(Snapshot::Invalid) if gap.next_segment > evidence.checkpoint.trusted_recovery_point() => false,
        Some(Snapshot::Invalid) | None => {
            let allows_gaps = evidence.start_markers.last().is_none_or(|marker| marker.has_gaps);
            allows_gaps && gap.previous_segment == SegmentKind::Compacted
        }
    }
}

fn files_to_rebuild(evidence: &Evidence) -> Vec<&'static str> {
    let is_start_marked = match evidence.start_markers[..] {
        [] => evidence.segments.keys().all(|base_offset| *base_offset == 0),
        [marker] => evidence.segments.contains_key(&marker.segment),
        _ => false,
    };
    let files = [
        ("partition.metadata", !evidence.has_topic_id),
        ("leader-epoch-checkpoint", evidence.first_epoch.intact().is_none() && evidence.has_batches()),
        ("raftsman-start-*", !is_start_marked),
        ("compaction-progress", evidence.compaction_progress == StoredState::Corrupt),
        ("recovery-point-offset-checkpoint", evidence.checkpoint.is_lost() && evidence.has_batches()),
    ];
    files.into_iter().filter_map(|(name, is_needed)| is_needed.then_some(name)).collect()
}
