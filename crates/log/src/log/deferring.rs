use std::sync::Arc;

use raftsman_types::Offset;

use super::Log;
use super::journalling::MAX_JOURNALLED_BYTES;
use crate::error::{IoContext, LogError};
use crate::segment::Deferral;
use crate::tail_cache::CacheBudget;

impl Log {
    /// Enables or disables deferred writes, which are off by default. A deferred append is readable immediately, but
    /// stays in memory until the next flush. The flush writes many appends in one system call, which halves the cost.
    /// Enable this only if no batch is acknowledged before it is flushed.
    ///
    /// Without a journal, deferral applies only to appends of at least `LogConfig::defer_from_bytes`, and to those that
    /// follow a deferred one. After deferral is switched off, pending appends are written by the next append or
    /// [`Log::write_out`].
    pub fn defer_writes(&mut self, allowed: bool) {
        self.defers_writes = allowed;
    }

    /// Sets the broker-wide memory budget for deferred appends. Appends are written immediately once the budget is used
    /// up, or once their log has deferred 8 MiB or 1,024 appends.
    pub fn set_deferral_budget(&mut self, budget: Arc<CacheBudget>) {
        self.deferral_budget = Some(budget);
    }

    /// Returns the offset below which all records survive a crash of the process, though not necessarily a power
    /// failure.
    pub fn written_offset(&self) -> Offset {
        let deferred = self.segments.last().and_then(|active| active.first_deferred_offset());
        deferred.map_or(self.log_end_offset, |first| first.max(self.flushed_offset))
    }

    /// Writes deferred appends.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless the error is transient.
    pub fn write_out(&mut self) -> Result<(), LogError> {
        self.check_online()?;
        let active = self.segments.last_mut().expect("a log always has a segment");
        let written = active.write_deferred(&self.storage, active.size);
        self.take_offline_unless_transient(written)?;
        Ok(())
    }

    /// Returns whether to call [`Log::begin_early_write`] now. Returns true once more than `MAX_JOURNALLED_BYTES` have
    /// been deferred since the last flush, or since this method last returned true. That much data is too large for the
    /// journal, so the next flush would have to write it to the segment file anyway.
    pub fn request_early_write(&mut self) -> bool {
        self.active().request_write(MAX_JOURNALLED_BYTES)
    }

    /// Returns a function that writes the deferred appends, so that the next flush only has to sync them. The function
    /// needs no lock on the log, may run during a flush, and makes nothing durable. The function skips appends that
    /// were written or truncated in the meantime. If it fails for any reason other than a full disk, the next flush of
    /// the segment fails too.
    ///
    /// # Errors
    /// The segment file cannot be opened.
    pub fn begin_early_write(&self) -> Result<Option<impl FnOnce() -> Result<(), LogError> + use<>>, LogError> {
        // Writing would keep the segment file open until it is synced. If the broker already has too many such files
        // open, leave the write to the next flush.
        if self.offline.is_some() || self.wants_files_flushed() {
            return Ok(None);
        }
        let active = self.segments.last().expect("a log always has a segment");
        let Some(writes) = active.due_writes() else { return Ok(None) };
        let file = active.file_to_write(&self.storage)?;
        let path = active.path(&self.storage);
        Ok(Some(move || writes.write(&*file).context("write", &path).map_err(LogError::Storage)))
    }

    pub(super) fn deferral(&self) -> Option<Deferral> {
        let has_journal = self.journal.as_ref().is_some_and(|(journal, _)| journal.exists());
        self.defers_writes.then(|| Deferral {
            from_bytes: if has_journal { 0 } else { self.config.defer_from_bytes },
            budget: self.deferral_budget.clone(),
        })
    }
}
