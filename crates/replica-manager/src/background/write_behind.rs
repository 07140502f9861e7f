//! Frees journal space by writing the journalled batches to their segment files. Each log directory has a thread for
//! this, which runs concurrently with its flush thread. The directory's writer threads, if it has any, do the writes.

use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_log::{FlushTicket, LogError};

use crate::disk::log_sync_error;
use crate::partition::core::{Core, Directory};
use crate::partition::{LogIsOffline, Partition};
use crate::replicas::Replicas;

/// A journal rotation sleeps for `PAUSE` each time it has written `MAX_STEP_LOGS` logs or `MAX_STEP_BYTES` bytes.
/// Otherwise group commits would have to wait for all of the rotation's disk writes. It does not sleep while it
/// [is behind](WriteBehind::is_behind).
const MAX_STEP_LOGS: usize = 8;
const MAX_STEP_BYTES: usize = 256 << 10;
const PAUSE: Duration = Duration::from_millis(2);

/// One journal rotation: writes the journalled batches to their segment files, syncs these files, and frees the journal
/// space.
pub(crate) struct WriteBehind {
    core: Arc<Core>,
    directory: Arc<Directory>,
    logs: Arc<Mutex<Logs>>,
    log_count: usize,
}

#[derive(Default)]
struct Logs {
    unwritten: Vec<Arc<Partition>>,
    unsynced: Vec<(Arc<Partition>, FlushTicket)>,
    has_failed: bool,
}

impl WriteBehind {
    pub fn begin(inner: &Replicas, directory: &Arc<Directory>) -> Option<WriteBehind> {
        if directory.is_offline() {
            return None;
        }
        let core = Arc::clone(&inner.core);
        let directory = Arc::clone(directory);
        let mut turn = WriteBehind { core, directory, logs: Arc::default(), log_count: 0 };
        let journalled = turn.directory.files.journal().turn(inner.core.config.journal_bytes);
        let journalled = journalled.inspect_err(|error| turn.on_journal_error(error)).ok()?;
        // Skip a partition that has journal entries but no open replica. Either it was deleted and its entries are
        // not needed, or it is being closed for a later undelete. That close holds `journal_pin`, which keeps the
        // entries from being released.
        let unwritten = inner.partitions.get_all(journalled.iter().copied());
        turn.log_count = unwritten.len();
        turn.logs.lock().unwritten = unwritten;
        Some(turn)
    }

    /// Performs one step: writes some logs, syncs them, or releases the journal space. Returns whether there
    /// is more to do.
    pub fn step(&mut self) -> bool {
        let (unwritten, unsynced) = self.remaining();
        // Use at most half of the open file budget, and leave the rest to group commits.
        let writable = unwritten.min((self.directory.max_logs_per_flush() / 2).saturating_sub(unsynced));
        // `journal_pin` is held while a deleted topic's replicas are closed, because the journal may have the only copy
        // of their last records. If a close fails, the directory goes offline before the pin is released. So check the
        // pin first and `is_offline` second: one of the two checks then stops the release of those journal entries.
        let is_pinned = self.directory.journal_pin.try_lock().is_none();
        if self.directory.is_offline() {
            return false;
        }
        let has_worked = if writable > 0 {
            self.write(writable)
        } else if unsynced > 0 {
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

    fn remaining(&self) -> (usize, usize) {
        let logs = self.logs.lock();
        (logs.unwritten.len(), logs.unsynced.len())
    }

    /// Whether this rotation is too slow. That is the case if the active journal file, which takes the new appends,
    /// would be more than half full by the time the rotation has written all logs.
    fn is_behind(&self) -> bool {
        let written = self.log_count - self.remaining().0 + MAX_STEP_LOGS;
        (written as f64) < 2.0 * self.directory.files.journal().fill() * self.log_count as f64
    }

    /// Writes some of the next `count` logs. Returns false if one is offline.
    fn write(&self, count: usize) -> bool {
        let threads = if self.is_behind() { count.div_ceil(MAX_STEP_LOGS) } else { 1 };
        let (logs, directory) = (Arc::clone(&self.logs), Arc::clone(&self.directory));
        self.directory.writers.run_on_each(threads, move || write_some(&logs, &directory));
        !self.logs.lock().has_failed
    }

    fn sync(&mut self) -> bool {
        let unsynced = std::mem::take(&mut self.logs.lock().unsynced);
        let tickets: Vec<&FlushTicket> = unsynced.iter().map(|(_, ticket)| ticket).collect();
        let record_progress = || self.directory.disk.set_rotation_since(Some(self.core.now()));
        self.directory.files.begin_syncs(&tickets, &record_progress);
        let mut are_synced = true;
        for (partition, ticket) in unsynced {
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

fn write_some(logs: &Mutex<Logs>, directory: &Arc<Directory>) {
    let (mut count, mut bytes) = (0, 0);
    while count < MAX_STEP_LOGS && bytes < MAX_STEP_BYTES {
        let Some(partition) = logs.lock().unwritten.pop() else { return };
        match partition.begin_sync(directory) {
            Ok(Some(ticket)) => {
                ticket.begin();
                count += 1;
                bytes += ticket.deferred_bytes();
                logs.lock().unsynced.push((partition, ticket));
            }
            Ok(None) => {}
            Err(LogIsOffline) => logs.lock().has_failed = true,
        }
    }
}

/// Rotates a directory's journal whenever that is due, until the replicas are shut down or dropped.
pub(crate) fn drive(core: &Core, directory: &Arc<Directory>, inner: &Weak<Replicas>) {
    while directory.turns.next(|| core.now()) {
        let record_progress = || directory.disk.set_rotation_since(Some(core.now()));
        record_progress();
        if let Some(mut turn) = inner.upgrade().and_then(|inner| WriteBehind::begin(&inner, directory)) {
            while turn.step() && directory.turns.pause(if turn.is_behind() { Duration::ZERO } else { PAUSE }) {
                record_progress();
            }
        }
        directory.disk.set_rotation_since(None);
    }
}
