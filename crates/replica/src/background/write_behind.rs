//! Frees journal space by writing the journalled batches to their segment files. Each log directory has a thread for
//! this, which runs concurrently with its flush thread.

use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_log::{FlushTicket, LogError};

use crate::disk::log_sync_error;
use crate::partition::Partition;
use crate::partition::core::{Core, Directory};
use crate::replicas::Replicas;

/// A journal rotation sleeps for `PAUSE` each time it has written `MAX_STEP_LOGS` logs or `MAX_STEP_BYTES` bytes.
/// Otherwise group commits would have to wait for all of the rotation's disk writes.
const MAX_STEP_LOGS: usize = 8;
const MAX_STEP_BYTES: usize = 256 << 10;
const PAUSE: Duration = Duration::from_millis(2);

/// One journal rotation: writes the journalled batches to their segment files, syncs these files, and frees the journal
/// space.
pub(crate) struct WriteBehind {
    core: Arc<Core>,
    directory: Arc<Directory>,
    unwritten: Vec<Arc<Partition>>,
    unsynced: Vec<(Arc<Partition>, FlushTicket)>,
}

impl WriteBehind {
    pub fn begin(inner: &Replicas, directory: &Arc<Directory>) -> Option<WriteBehind> {
        if directory.is_offline() {
            return None;
        }
        let core = Arc::clone(&inner.core);
        let directory = Arc::clone(directory);
        let mut turn = WriteBehind { core, directory, unwritten: Vec::new(), unsynced: Vec::new() };
        let journalled = turn.directory.files.journal().turn(inner.core.config.journal_bytes);
        let journalled = journalled.inspect_err(|error| turn.on_journal_error(error)).ok()?;
        // Skip a partition that has journal entries but no open replica. Either it was deleted and its entries are
        // not needed, or it is being closed for a later undelete. That close holds `journal_pin`, which keeps the
        // entries from being released.
        turn.unwritten = inner.partitions.get_all(journalled.iter().copied());
        Some(turn)
    }

    /// Performs one step: writes some logs, syncs them, or releases the journal space. Returns whether there
    /// is more to do.
    pub fn step(&mut self) -> bool {
        // Use at most half of the open file budget, and leave the rest to group commits.
        let has_space = self.unsynced.len() < self.directory.max_logs_per_flush() / 2;
        // `journal_pin` is held while a deleted topic's replicas are closed, because the journal may have the only copy
        // of their last records. If a close fails, the directory goes offline before the pin is released. So check the
        // pin first and `is_offline` second: one of the two checks then stops the release of those journal entries.
        let is_pinned = self.directory.journal_pin.try_lock().is_none();
        if self.directory.is_offline() {
            return false;
        }
        let has_worked = if has_space && !self.unwritten.is_empty() {
            self.write_some()
        } else if !self.unsynced.is_empty() {
            self.sync()
        } else if is_pinned {
            false
        } else {
            match self.directory.files.journal().release() {
                Ok(()) => self.schedule_rest(),
                Err(error) => self.on_journal_error(&error),
            }
            return false;
        };
        if !has_worked {
            self.postpone();
        }
        has_worked
    }

    fn write_some(&mut self) -> bool {
        let mut logs = 0;
        let mut bytes = 0;
        while logs < MAX_STEP_LOGS
            && bytes < MAX_STEP_BYTES
            && let Some(partition) = self.unwritten.pop()
        {
            let Ok(ticket) = partition.begin_sync(&self.directory) else { return false };
            if let Some(ticket) = ticket {
                ticket.begin();
                logs += 1;
                bytes += ticket.deferred_bytes();
                self.unsynced.push((partition, ticket));
            }
        }
        true
    }

    fn sync(&mut self) -> bool {
        let tickets: Vec<&FlushTicket> = self.unsynced.iter().map(|(_, ticket)| ticket).collect();
        let record_progress = || self.directory.disk.set_rotation_since(Some(self.core.now()));
        self.directory.files.begin_syncs(&tickets, &record_progress);
        let mut are_synced = true;
        for (partition, ticket) in self.unsynced.drain(..) {
            record_progress();
            log_sync_error(ticket.sync());
            are_synced &= partition.flushed(ticket, &self.directory);
        }
        are_synced
    }

    fn on_journal_error(&self, error: &LogError) {
        if error.is_transient() {
            tracing::debug!(directory = %self.directory.path.display(), "journal maintenance is postponed: {error}");
            self.postpone();
        } else {
            self.directory.fail(&self.core, error);
        }
    }

    fn postpone(&self) {
        self.directory.turns.postpone(self.core.now());
        self.schedule_rest();
    }

    fn schedule_rest(&self) {
        let journal = self.directory.files.journal();
        if journal.has_entries() {
            self.directory.turns.record_use(self.core.now(), false, journal.active_logs());
        }
    }
}

/// Rotates a directory's journal whenever that is due, until the replicas are shut down or dropped.
pub(crate) fn drive(core: &Core, directory: &Arc<Directory>, inner: &Weak<Replicas>) {
    while directory.turns.next(|| core.now()) {
        let record_progress = || directory.disk.set_rotation_since(Some(core.now()));
        record_progress();
        if let Some(mut turn) = inner.upgrade().and_then(|inner| WriteBehind::begin(&inner, directory)) {
            while turn.step() && directory.turns.pause(PAUSE) {
                record_progress();
            }
        }
        directory.disk.set_rotation_since(None);
    }
}
