//! Records where a log starts, so that lost segments are not mistaken for segments that retention has deleted.
//!
//! The record is the name of an empty file, which is renamed before any segment is deleted. A rename needs no data
//! block, so retention still works on a full disk. A log gets the file with its second segment or its first deletion.
//!
//! Kafka and releases up to 0.3.0 do not update the file. They do move the first entry of `leader-epoch-checkpoint` to
//! the log start offset, so that entry also proves a deletion.

use raftsman_types::{Offset, TopicId, WallTime};

use super::Log;
use super::partition_files::read_snapshot;
use super::side_files::{Change, SideFiles};
use super::start_marker_name::StartMarker;
use crate::error::{LogError, StorageError};
use crate::fs::DirectoryEntry;
use crate::storage::LogStorage;
use crate::verdict::{Evidence, MarkedStart};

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
