//! Keeps a replica's recovery snapshot and segment summaries up to date, which bound the time that startup takes.

use std::sync::Arc;

use raftsman_log::fs::DirectoryEntry;
use raftsman_log::{Log, LogError};

use super::{Availability, Partition};
use crate::disk::flush_queue::FlushUrgency;
use crate::partition::core::Directory;

impl Partition {
    /// Queues [`write_snapshots`](Self::write_snapshots). A future replica gets its snapshots after the move.
    pub(super) fn queue_snapshots(self: &Arc<Self>) {
        if !self.is_future() && self.queued.snapshots.claim() {
            let queue = &self.directory().snapshots;
            queue.push(Arc::clone(self));
            queue.wake(FlushUrgency::Urgent);
        }
    }

    /// Writes the recovery snapshot and the segment summaries, if they are due. The replica's lock is held only for
    /// renames and unsynced writes.
    pub fn write_snapshots(self: &Arc<Self>, directory: &Arc<Directory>) {
        let written = self.write_recovery_snapshot(directory).and_then(|()| self.write_summaries(directory));
        self.queued.snapshots.set(false);
        if let Err(error) = written {
            directory.log_failed(&self.core, &error);
        }
    }

    fn write_recovery_snapshot(self: &Arc<Self>, directory: &Arc<Directory>) -> Result<(), LogError> {
        let begin =
            |log: &mut Log| if log.wants_recovery_snapshot(true) { log.begin_recovery_snapshot() } else { Ok(None) };
        let Some(mut draft) = self.with_log_in(directory, begin).transpose()?.flatten() else { return Ok(()) };
        self.sync_files();
        draft.write()?;
        match self.with_log_in(directory, |log| log.install_recovery_snapshot(&mut draft)) {
            Some(installed) => installed.and_then(|()| draft.sync_name()),
            None => Ok(()),
        }
    }

    fn write_summaries(&self, directory: &Arc<Directory>) -> Result<(), LogError> {
        let path = self.with_log_in(directory, |log| log.wants_summaries(false).then(|| log.directory().to_owned()));
        let Some(entries) = path.flatten().and_then(|path| self.list(&path)) else { return Ok(()) };
        self.with_log_in(directory, |log| log.write_summaries(&entries)).unwrap_or(Ok(()))
    }

    /// Completes the segment summaries of a log that is being closed. A transient error such as a full disk is ignored,
    /// because missing summaries only make the next startup slower.
    pub(super) fn write_last_summaries(&self, log: &mut Log) -> Result<(), LogError> {
        let entries = log.wants_summaries(true).then(|| self.list(log.directory())).flatten();
        match entries.map_or(Ok(()), |entries| log.write_summaries(&entries)) {
            Err(error) if error.is_transient() => {
                tracing::debug!(partition = %self.name(), "cannot write the segment summaries: {error}");
                Ok(())
            }
            written => written,
        }
    }

    /// Lists the replica's directory. An error is only logged, because the replica may have been deleted meanwhile. A
    /// disk failure is detected by the log's own reads and writes.
    fn list(&self, path: &std::path::Path) -> Option<Vec<DirectoryEntry>> {
        let listed = self.directory().files.file_system().list(path);
        listed.inspect_err(|error| tracing::debug!(partition = %self.name(), "cannot list the replica: {error}")).ok()
    }

    /// Runs `action` on the log if the replica is online in `directory`. Otherwise returns `None`, because the log's
    /// path may already belong to a new replica.
    fn with_log_in<T>(&self, directory: &Arc<Directory>, action: impl FnOnce(&mut Log) -> T) -> Option<T> {
        let mut state = self.state.lock_for_visit();
        let is_here = Arc::ptr_eq(self.directory(), directory) && !directory.is_offline();
        (is_here && state.availability == Availability::Online).then(|| action(&mut state.log))
    }
}
