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
use super::partition_files::{base_offset_of, read_snapshot, write_topic_id};
use crate::atomic_file::{move_marker, remove_if_exists};
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::DirectoryEntry;
use crate::storage::LogStorage;
use crate::verdict::{Evidence, MarkedStart};

pub(super) const START_PREFIX: &str = "raftsman-start-";
const GAPS_SUFFIX: &str = "-gaps";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StartMarker {
    pub(super) start: MarkedStart,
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
        let segment = base_offset_of(segment, "").filter(|base| *base <= offset)?;
        Some(StartMarker { start: MarkedStart { offset, segment, has_gaps }, topic_id })
    }

    fn path(self, storage: &LogStorage) -> PathBuf {
        let MarkedStart { offset, segment, has_gaps } = self.start;
        let suffix = if has_gaps { GAPS_SUFFIX } else { "" };
        storage.directory.join(format!("{START_PREFIX}{segment:020}-{offset:020}{suffix}_{}", self.topic_id))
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
        self.start_marker = markers_among(entries, self.topic_id).pop();
        let stored = entries.iter().filter_map(|entry| StartMarker::parse(&entry.name));
        for outdated in stored.filter(|marker| Some(*marker) != self.start_marker) {
            remove_if_exists(&*self.storage.fs, &outdated.path(&self.storage))?;
        }
        self.advance_log_start_offset(evidence.log_start(self.segments[0].base_offset).min(self.log_end_offset), now)?;
        match (self.record_start(self.log_start_offset), self.start_marker) {
            // A marker that is too high would hide new records.
            (Err(error), Some(marker)) if error.is_transient() => {
                self.start_marker = None;
                self.names_changed += 1;
                Ok(remove_if_exists(&*self.storage.fs, &marker.path(&self.storage))?)
            }
            (recorded, _) => Ok(recorded?),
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

    /// Records `offset` as the log start offset. The next flush makes that durable. If the log has no marker yet and
    /// a transient error prevents its creation, a later call creates it.
    pub(super) fn record_start(&mut self, offset: Offset) -> Result<(), StorageError> {
        if self.start_marker.is_none() && offset == 0 && self.segments.len() < 2 {
            return Ok(());
        }
        let holder = self.segments.iter().take_while(|segment| segment.base_offset <= offset).last();
        let segment = holder.map_or(offset, |segment| segment.base_offset);
        let has_gaps = self.segments.iter().any(|it| it.is_before_gap);
        let marker = StartMarker { start: MarkedStart { offset, segment, has_gaps }, topic_id: self.topic_id };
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
