//! Records where a log starts, so that lost segments are not mistaken for segments that retention has deleted.
//!
//! The record is the name of an empty file, which is renamed before any segment is deleted. A rename needs no data
//! block, so retention still works on a full disk. A log gets the file with its second segment or its first deletion.
//!
//! Kafka and releases up to 0.3.0 do not update the file. They do move the first entry of `leader-epoch-checkpoint` to
//! the log start offset, so that entry also proves a deletion.

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftsman_types::{Offset, TopicId, WallTime};

use super::Log;
use super::partition_files::{base_offset_of, read_snapshot, snapshots_among, write_topic_id};
use crate::atomic_file::{move_marker, remove_if_exists};
use crate::compaction::CleanedFiles;
use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::DirectoryEntry;
use crate::segment::Segment;
use crate::storage::LogStorage;

pub(super) const START_PREFIX: &str = "raftsman-start-";
const GAPS_SUFFIX: &str = "-gaps";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StartMarker {
    /// The log start offset.
    offset: Offset,
    /// The base offset of the segment that contains `offset`.
    segment: Offset,
    /// Whether Kafka's compaction has left offset gaps between the segments.
    has_gaps: bool,
    /// Reveals the marker of an earlier topic of the same name. Zero if the log's topic ID was unknown.
    topic_id: TopicId,
}

impl StartMarker {
    fn parse(name: &str) -> Option<StartMarker> {
        let (offsets, topic_id) = name.strip_prefix(START_PREFIX)?.split_once('_')?;
        let topic_id = TopicId(topic_id.parse().ok()?);
        let (segment, offset) = offsets.split_once('-')?;
        let has_gaps = offset.ends_with(GAPS_SUFFIX);
        let offset = base_offset_of(offset, if has_gaps { GAPS_SUFFIX } else { "" })?;
        Some(StartMarker {
            offset,
            segment: base_offset_of(segment, "").filter(|base| *base <= offset)?,
            has_gaps,
            topic_id,
        })
    }

    fn path(self, storage: &LogStorage) -> PathBuf {
        let suffix = if self.has_gaps { GAPS_SUFFIX } else { "" };
        storage
            .directory
            .join(format!("{START_PREFIX}{:020}-{:020}{suffix}_{}", self.segment, self.offset, self.topic_id))
    }
}

/// Rebuilds a missing `partition.metadata` from the start marker, unless there is none or several topics have one.
pub(crate) fn restore_topic_id(storage: &LogStorage) -> Result<Option<TopicId>, StorageError> {
    let entries = storage.fs.list(&storage.directory).context("list", &storage.directory)?;
    let mut ids = entries.iter().filter_map(|entry| Some(StartMarker::parse(&entry.name)?.topic_id));
    let Some(id) = ids.next().filter(|id| *id != TopicId::ZERO && ids.all(|other| other == *id)) else {
        return Ok(None);
    };
    write_topic_id(storage, id)?;
    tracing::warn!(log = %storage.directory.display(), "rebuilt the missing partition.metadata");
    Ok(Some(id))
}

/// What the files of a replica, other than its segments, say about the log start offset.
pub(super) struct RecordedStart<'a> {
    storage: &'a LogStorage,
    entries: &'a [DirectoryEntry],
    /// In ascending order. There are several if the directory was copied over an older copy.
    markers: Vec<StartMarker>,
    first_epoch_start: Option<Offset>,
    /// Whether `leader-epoch-checkpoint` is valid and lists no epoch, as after a reset of the log.
    has_no_epochs: bool,
}

impl<'a> RecordedStart<'a> {
    pub(super) fn new(
        storage: &'a LogStorage,
        entries: &'a [DirectoryEntry],
        epochs: Option<&EpochCache>,
        topic_id: TopicId,
    ) -> Self {
        let mut markers: Vec<_> = entries.iter().filter_map(|entry| StartMarker::parse(&entry.name)).collect();
        markers.retain(|it| it.topic_id == topic_id || [it.topic_id, topic_id].contains(&TopicId::ZERO));
        markers.sort_unstable();
        let first_epoch_start = epochs.and_then(|epochs| epochs.entries().first()).map(|first| first.start_offset);
        let has_no_epochs = epochs.is_some() && first_epoch_start.is_none();
        RecordedStart { storage, entries, markers, first_epoch_start, has_no_epochs }
    }

    /// Returns whether Kafka's compaction may have left offset gaps between the segments.
    pub(super) fn allows_gaps(&self) -> bool {
        self.markers.last().is_none_or(|marker| marker.has_gaps)
    }

    /// Compares the segments, given as file lengths by base offset, with the recorded start. Removes the segments that
    /// were deleted before.
    ///
    /// # Errors
    /// `CorruptBelowRecoveryPoint` if the oldest segments are lost, or an I/O error.
    pub(super) fn check(&self, segments: &mut BTreeMap<Offset, u64>, recovery_point: Offset) -> Result<(), LogError> {
        if let Some(offset) = self.first_lost_segment(segments, recovery_point)? {
            let path = Segment::log_path(self.storage, offset);
            let reason = "the file is missing, and no deletion of its records is recorded".to_owned();
            return Err(LogError::CorruptBelowRecoveryPoint { path, position: 0, offset, recovery_point, reason });
        }
        if let Some(marker) = self.confirmed().filter(|marker| segments.contains_key(&marker.segment)) {
            let kept = segments.split_off(&marker.segment);
            for base_offset in std::mem::replace(segments, kept).into_keys() {
                CleanedFiles { storage: self.storage, base_offset }.remove("")?;
            }
        }
        Ok(())
    }

    /// Returns the highest marker that `leader-epoch-checkpoint` confirms.
    fn confirmed(&self) -> Option<StartMarker> {
        self.markers.iter().copied().rfind(|marker| Some(marker.offset) <= self.first_epoch_start)
    }

    fn first_lost_segment(
        &self,
        segments: &BTreeMap<Offset, u64>,
        recovery_point: Offset,
    ) -> Result<Option<Offset>, StorageError> {
        let Some(&first) = segments.keys().next() else { return Ok(None) };
        let marker = self.markers.last();
        let start = marker.map(|marker| marker.offset).max(self.first_epoch_start).unwrap_or(0);
        if first <= start || (self.has_no_epochs && segments.values().all(|length| *length == 0)) {
            return Ok(None);
        }
        if let Some(marker) = marker {
            // `start` may be too high: in a copy of a compacted log, the first epoch begins after any leading gap.
            return Ok(Some(marker.segment));
        }
        // The log's last writer kept no marker, and may have been killed before it recorded a deletion.
        let deleted: Vec<Offset> = self.base_offsets(".log.deleted").filter(|base| *base < first).collect();
        let indexed = [".index", ".timeindex", ".txnindex"].into_iter().flat_map(|suffix| self.base_offsets(suffix));
        let orphan = indexed.filter(|base| *base < first.min(recovery_point) && !deleted.contains(base)).min();
        if orphan.is_some() || !deleted.is_empty() {
            return Ok(orphan);
        }
        Ok(self.must_have_epoch_entry(first)?.then_some(start))
    }

    /// Returns whether `leader-epoch-checkpoint` would have recorded a deletion up to the first segment. Kafka may not
    /// have written that file in time, and a batch without a leader epoch has no entry.
    fn must_have_epoch_entry(&self, first: Offset) -> Result<bool, StorageError> {
        Ok(self.is_written_by_raftsman()?.unwrap_or(self.first_epoch_start.is_some())
            && Segment::first_epoch(self.storage, first)?.is_some_and(|epoch| epoch.0 >= 0))
    }

    /// Returns whether Raftsman rather than Kafka wrote the log last, or `None` if there is no snapshot to tell by.
    fn is_written_by_raftsman(&self) -> Result<Option<bool>, StorageError> {
        let Some(newest) = snapshots_among(self.entries).pop() else { return Ok(None) };
        Ok(Some(read_snapshot(self.storage, newest)?.is_some_and(|snapshot| snapshot.seal.is_some())))
    }

    fn base_offsets(&self, suffix: &str) -> impl Iterator<Item = Offset> {
        self.entries.iter().filter_map(move |entry| base_offset_of(&entry.name, suffix))
    }

    /// Gives a newly opened log its recorded start offset, and leaves one marker that matches the log.
    pub(super) fn restore(mut self, log: &mut Log, is_clean: bool, now: WallTime) -> Result<(), LogError> {
        let marked = self.markers.last().map(|marker| marker.offset).or((log.segments.len() == 1).then_some(0));
        log.is_start_confirmed = is_clean && marked.is_some() && marked == self.first_epoch_start;
        // An unconfirmed marker for another segment may predate a reset of the log, so it must not delete records.
        let of_first = self.markers.first().copied().filter(|marker| marker.segment == log.segments[0].base_offset);
        let start = self.confirmed().or(of_first).map_or(0, |marker| marker.offset.min(log.log_end_offset));
        log.start_marker = self.markers.pop();
        let stored = self.entries.iter().filter_map(|entry| StartMarker::parse(&entry.name));
        for outdated in stored.filter(|marker| Some(*marker) != log.start_marker) {
            remove_if_exists(&*self.storage.fs, &outdated.path(self.storage))?;
        }
        log.advance_log_start_offset(start, now)?;
        match (log.record_start(log.log_start_offset), log.start_marker) {
            // A marker that is too high would hide new records.
            (Err(error), Some(marker)) if error.is_transient() => {
                log.start_marker = None;
                log.names_changed += 1;
                Ok(remove_if_exists(&*self.storage.fs, &marker.path(self.storage))?)
            }
            (recorded, _) => Ok(recorded?),
        }
    }
}

impl Log {
    /// Returns whether the replica's own files prove that the records below `checkpointed` were never deleted.
    pub(super) fn contradicts_start(&self, checkpointed: Offset) -> Result<bool, StorageError> {
        if !self.is_start_confirmed || checkpointed <= self.log_start_offset {
            return Ok(false);
        }
        // Only the checkpoint is reliable in a log that Kafka has closed, and for a start within the first batch.
        let is_sealed = read_snapshot(&self.storage, self.log_end_offset)?.is_some_and(|it| it.seal.is_some());
        Ok(is_sealed && !self.read(self.log_start_offset, 1, checkpointed, true).is_ok_and(|read| read.is_empty()))
    }

    /// Records `offset` as the log start offset. The next flush makes that durable. If the log has no marker yet and
    /// a transient error prevents its creation, a later call creates it.
    pub(super) fn record_start(&mut self, offset: Offset) -> Result<(), StorageError> {
        if self.start_marker.is_none() && offset == 0 && self.segments.len() < 2 {
            return Ok(());
        }
        let holder = self.segments.iter().take_while(|segment| segment.base_offset <= offset).last();
        let segment = holder.map_or(offset, |segment| segment.base_offset);
        let has_gaps = self.segments.iter().any(|it| it.is_before_gap);
        let marker = StartMarker { offset, segment, has_gaps, topic_id: self.topic_id };
        if self.start_marker == Some(marker) {
            return Ok(());
        }
        let old = self.start_marker.map(|old| old.path(&self.storage));
        match move_marker(&*self.storage.fs, old.as_deref(), &marker.path(&self.storage)) {
            Ok(()) => {
                self.start_marker = Some(marker);
                self.names_changed += 1;
            }
            Err(error) if error.is_transient() && old.is_none() => {
                tracing::warn!(%error, "the log start offset will be recorded later");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Recreates a marker that was removed while the log was open. Returns whether it was missing.
    pub(super) fn restore_start_marker(&mut self) -> Result<bool, StorageError> {
        let Some(path) = self.start_marker.map(|marker| marker.path(&self.storage)) else { return Ok(false) };
        if self.storage.fs.exists(&path).context("check", &path)? {
            return Ok(false);
        }
        move_marker(&*self.storage.fs, None, &path)?;
        self.names_changed += 1;
        Ok(true)
    }

    /// Creates the marker unless the log has one. Never fails with a transient error.
    pub(super) fn create_start_marker(&mut self) -> Result<(), StorageError> {
        if self.start_marker.is_some() { Ok(()) } else { self.record_start(self.log_start_offset) }
    }
}
