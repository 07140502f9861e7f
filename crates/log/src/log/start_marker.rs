//! Records where a log starts, so that lost segments are not mistaken for segments that retention has deleted.
//!
//! The record is the name of an empty file, which is renamed before any segment is deleted. A rename needs no data
//! block, so retention still works on a full disk. A log gets the file with its second segment or its first deletion.
//!
//! Kafka and releases up to 0.3.0 do not update the file. They do move the first entry of `leader-epoch-checkpoint` to
//! the log start offset, so that entry also proves a deletion.

use std::path::PathBuf;

use raftsman_types::{Offset, TopicId, WallTime};

use super::Log;
use super::partition_files::{START_PREFIX, base_offset_of, read_snapshot};
use super::side_files::{Change, SideFiles};
use crate::error::{LogError, StorageError};
use crate::fs::DirectoryEntry;
use crate::storage::LogStorage;
use crate::verdict::{Evidence, MarkedStart};

const GAPS_SUFFIX: &str = "-gaps";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StartMarker {
    pub(super) start: MarkedStart,
    /// Reveals the marker of an earlier topic of the same name. Zero if the log's topic ID was unknown.
    topic_id: TopicId,
}

impl StartMarker {
    pub(super) fn parse(name: &str) -> Option<StartMarker> {
        let (offsets, topic_id) = name.strip_prefix(START_PREFIX)?.split_once('_')?;
        let topic_id = TopicId(topic_id.parse().ok()?);
        let (segment, offset) = offsets.split_once('-')?;
        let has_gaps = offset.ends_with(GAPS_SUFFIX);
        let offset = base_offset_of(offset, if has_gaps { GAPS_SUFFIX } else { "" })?;
        let segment = base_offset_of(segment, "").filter(|base| *base <= offset)?;
        Some(StartMarker { start: MarkedStart { offset, segment, has_gaps }, topic_id })
    }

    pub(super) fn path(self, storage: &LogStorage) -> PathBuf {
        let MarkedStart { offset, segment, has_gaps } = self.start;
        let suffix = if has_gaps { GAPS_SUFFIX } else { "" };
        storage.directory.join(format!("{START_PREFIX}{segment:020}-{offset:020}{suffix}_{}", self.topic_id))
    }
}

/// Rebuilds a missing `partition.metadata` from the start marker, unless there is none or several topics have one.
pub(crate) fn restore_topic_id(storage: &LogStorage) -> Result<Option<TopicId>, StorageError> {
    let entries = storage.list()?;
    let mut ids = entries.iter().filter_map(|entry| Some(StartMarker::parse(&entry.name)?.topic_id));
    let Some(id) = ids.next().filter(|id| *id != TopicId::ZERO && ids.all(|other| other == *id)) else {
        return Ok(None);
    };
    SideFiles::default().write_topic_id(storage, id)?;
    tracing::warn!(log = %storage.directory.display(), "rebuilt the missing partition.metadata");
    Ok(Some(id))
}

/// Returns the topic's markers in ascending order.
pub(super) fn markers_among(entries: &[DirectoryEntry], topic_id: TopicId) -> Vec<StartMarker> {
    let mut markers: Vec<_> = entries.iter().filter_map(|entry| StartMarker::parse(&entry.name)).collect();
    markers.retain(|it| it.topic_id == topic_id || [it.topic_id, topic_id].contains(&TopicId::ZERO));
    markers.sort_unstable();
    markers
}

impl Log {
    /// Gives a newly opened log its recorded start offset, and leaves one marker that matches the log.
    pub(super) fn restore_start(
        &mut self,
        entries: &[DirectoryEntry],
        evidence: &Evidence,
        now: WallTime,
    ) -> Result<(), LogError> {
        self.is_start_confirmed = evidence.is_start_certain();
        self.side_files.load_markers(&self.storage, entries, self.topic_id, self.checkpointed_recovery_point)?;
        self.advance_log_start_offset(evidence.log_start(self.segments[0].base_offset).min(self.log_end_offset), now)?;
        match self.record_start() {
            // A marker that is too high would hide new records.
            Err(error) if error.is_transient() => Ok(self.side_files.remove_start_marker(&self.storage)?),
            recorded => Ok(recorded?),
        }
    }

    /// Returns whether the replica's own files prove that the records below `checkpointed` were never deleted.
    pub(super) fn contradicts_start(&self, checkpointed: Offset) -> Result<bool, StorageError> {
        if !self.is_start_confirmed || checkpointed <= self.log_start_offset {
            return Ok(false);
        }
        // Only the checkpoint is reliable in a log that Kafka has closed, and for a start within the first batch.
        let is_sealed = read_snapshot(&self.storage, self.log_end_offset)?.is_some_and(|it| it.seal.is_some());
        Ok(is_sealed && !self.read(self.log_start_offset, 1, checkpointed, true).is_ok_and(|read| read.is_empty()))
    }

    /// Records the log start offset. The next flush makes that durable. If the log has no marker yet and a transient
    /// error prevents its creation, the call succeeds, and a later call creates the marker.
    pub(super) fn record_start(&mut self) -> Result<(), StorageError> {
        let start = self.start_marker_at(self.log_start_offset);
        self.side_files.apply(&self.storage, Change { start, ..Change::default() })
    }

    /// Returns the marker for the log start offset `offset`, unless the log needs no marker yet.
    pub(super) fn start_marker_at(&self, offset: Offset) -> Option<StartMarker> {
        let is_needed = self.side_files.has_start_marker() || offset != 0 || self.segments.len() > 1;
        let holder = self.segments.iter().take_while(|segment| segment.base_offset <= offset).last();
        let segment = holder.map_or(offset, |segment| segment.base_offset);
        let has_gaps = self.segments.iter().any(|it| it.is_before_gap);
        is_needed.then_some(StartMarker { start: MarkedStart { offset, segment, has_gaps }, topic_id: self.topic_id })
    }
}
