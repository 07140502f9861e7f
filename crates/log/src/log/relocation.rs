//! The last step of moving a replica between log directories: the future replica replaces the current one.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Log;
use crate::error::{IoContext, LogError};
use crate::storage::LogStorage;

impl Log {
    /// Promotes this future replica to replace `original`, and renames its directory to `directory`. This log must be a
    /// complete copy of `original`. It also takes over the state that cannot be derived from the records: leader epochs
    /// without records, and producers whose batches are deleted. The next flush makes the change durable.
    ///
    /// # Errors
    /// An I/O error. The original is unchanged and can still be used.
    pub fn take_over(&mut self, original: &Log, directory: PathBuf) -> Result<(), LogError> {
        self.check_online()?;
        let bounds = |log: &Log| (log.log_start_offset, log.log_end_offset);
        assert_eq!(bounds(self), bounds(original), "only a complete copy takes over");
        // This log directory's journal may still hold writes of an earlier replica of this partition. Revoke them, or
        // crash recovery would replay them into this log once it has that replica's name.
        self.leave_journal()?;
        self.epochs = original.epochs.clone();
        self.side_files.on_epochs_changed();
        self.side_files.write_epochs(&self.storage, &self.epochs, false)?;
        let fs = Arc::clone(&self.storage.fs);
        fs.rename(&self.storage.directory, &directory).context("rename", &self.storage.directory)?;

        let renamed = |path: &Path| directory.join(path.file_name().unwrap_or_default());
        self.deleted.iter_mut().for_each(|files| files.rename(&renamed));
        self.side_files.on_moved(&directory);
        self.storage = LogStorage::new(fs, directory);
        // Treat records as flushed only if `original` has synced them too. Until the rename is durable, a crash would
        // make `original` the current replica again.
        self.flushed_offset = self.flushed_offset.min(original.synced_offset);
        // Increment both counters, so that this log rejects flushes and compactions that were started on `original`.
        self.generation = self.generation.max(original.generation) + 1;
        self.compactions = self.compactions.max(original.compactions) + 1;
        self.compacted_upto = original.compacted_upto.min(self.checkpointed_recovery_point);
        self.config = Arc::clone(&original.config);
        self.last_flush = original.last_flush;
        self.producers.copy_from(&original.producers);
        // The original may have been repaired since the copy began. A scrub or a restart then replaces the copy's file.
        self.has_lost_snapshot = original.has_lost_snapshot;
        Ok(())
    }
}
