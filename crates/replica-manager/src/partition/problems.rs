//! What is wrong with a replica: what its state shows, and the corruption that its users report.

use std::sync::Arc;

use raftsman_log::{Log, ReadError, StorageError};
use raftsman_types::{Offset, TopicIdPartition};

use super::core::Core;
use super::{Availability, LeaderRole, Partition, Role};
use crate::FetchError;
use crate::integrity::findings::LOST_SNAPSHOT;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LogProblem {
    ProducersWait,
    CompactionFails,
    CleanerDisabled,
    InvalidSetting(String),
    /// This broker leads a tiered or restored partition, but has no object storage.
    NoBucket {
        has_remote_records: bool,
    },
}

/// Schedules the repair of the segments and the producer snapshot that `log` knows to be corrupt.
pub(super) fn report_corrupt_files(core: &Core, at: TopicIdPartition, topic: &Arc<str>, log: &Log) {
    let directory = log.directory().display();
    let segments =
        log.corrupt_segments().map(|it| (it, format!("{directory}/{it:020}.log has corrupt or missing batches")));
    let snapshot = log.lost_snapshot().map(|it| (LOST_SNAPSHOT, format!("{directory}/{it:020}.snapshot is corrupt")));
    for (offset, cause) in segments.chain(snapshot) {
        if core.findings.report((at, offset), topic, &cause) {
            tracing::error!(partition = %format_args!("{topic}-{}", at.partition), "{cause}");
        }
    }
}

impl Partition {
    /// Returns the replica's problems, and the size of its log in bytes.
    pub fn problems_and_size(self: &Arc<Self>) -> (Vec<LogProblem>, u64) {
        let state = self.state.lock_for_visit();
        let mut problems = Vec::new();
        if state.availability != Availability::Online {
            return (problems, 0);
        }
        if matches!(state.role, Role::Leader(LeaderRole { producer_wait: Some(_), .. }))
            && state.log.lacks_producer_state()
        {
            problems.push(LogProblem::ProducersWait);
        }
        match state.log.config().compact.then(|| self.compactor().backlog(&state)).flatten() {
            Some(_) if !self.core.config.cleaner.enabled => problems.push(LogProblem::CleanerDisabled),
            Some(backlog) if backlog.is_uncleanable => problems.push(LogProblem::CompactionFails),
            _ => {}
        }
        problems.extend(self.settings.read().invalid.clone().map(LogProblem::InvalidSetting));
        if self.core.remote.is_none() && state.needs_bucket() {
            problems.push(LogProblem::NoBucket { has_remote_records: state.has_remote_records() });
        }
        (problems, state.log.size_in_bytes())
    }

    /// Schedules a check of the segment with this offset, and its repair if it is corrupt. Does not lock the replica.
    pub fn report_corruption(&self, offset: Offset, cause: &str) {
        if self.core.findings.report((self.at, offset), &self.topic, cause) {
            tracing::error!(partition = %self.name(), "a segment is corrupt: {cause}");
        }
    }

    /// Schedules the repair of the files that this replica's log knows to be corrupt.
    pub fn report_corrupt_segments(&self, log: &Log) {
        report_corrupt_files(&self.core, self.at, &self.topic, log);
    }

    /// Reports a segment as corrupt after a failed read, and returns the error for the client.
    pub(super) fn on_corrupt_read(&self, base_offset: Offset, error: &ReadError) -> FetchError {
        self.report_corruption(base_offset, &error.to_string());
        match self.core.findings.is_unrecoverable((self.at, base_offset)) {
            true => FetchError::Corrupt,
            false => FetchError::Repairing,
        }
    }

    /// Reports the sealed segments whose files are missing. Locks the replica for one segment at a time.
    pub(super) fn report_missing_segments(&self) {
        let check_previous = |log: &mut Log, end: Offset| {
            let base_offset = log.segment_of(end - 1)?;
            let path = log.directory().join(format!("{base_offset:020}.log"));
            if self.directory().files.file_system().exists(&path).is_ok_and(|exists| !exists) {
                self.report_corruption(base_offset, &format!("{} is missing", path.display()));
            }
            Some(base_offset)
        };
        let mut next = self.with_open_log(|log| log.segment_of(log.log_end_offset() - 1));
        while let Some(end) = next.flatten() {
            next = self.with_open_log(|log| check_previous(log, end));
        }
    }

    /// Whether the log was opened with corrupt or missing batches that are not repaired yet.
    pub fn is_incomplete(&self) -> bool {
        self.state.lock().log.incomplete_segments().next().is_some()
    }

    /// Schedules the rebuild of an index of aborted transactions. The caller may hold the replica's lock.
    pub(super) fn report_corrupt_index(&self, error: &StorageError) {
        if self.queued.index_rebuild.claim() {
            tracing::warn!(partition = %self.name(), "an index will be rebuilt: {error}");
        }
        self.state.mark_active();
    }
}
