//! Group commit: for each log directory, one thread flushes all logs with unflushed records
//! together.

use std::sync::Arc;
use std::time::Instant;

use raftsman_log::FlushTicket;

use crate::disk::log_sync_error;
use crate::partition::Partition;
use crate::partition::core::Core;
use crate::partition::directory::Directory;

/// One group commit: the records that a directory's logs had when it began.
pub(crate) struct FlushRound {
    core: Arc<Core>,
    directory: Arc<Directory>,
    tickets: Vec<(Arc<Partition>, FlushTicket)>,
}

impl FlushRound {
    /// Covers the records that these logs have written until now.
    pub fn begin(core: &Arc<Core>, directory: &Arc<Directory>, dirty: Vec<Arc<Partition>>) -> FlushRound {
        let begin = |partition: Arc<Partition>| partition.begin_flush(directory).map(|ticket| (partition, ticket));
        let tickets = dirty.into_iter().filter_map(begin).collect();
        directory.disk.flush_began(core.now());
        FlushRound { core: Arc::clone(core), directory: Arc::clone(directory), tickets }
    }

    /// Syncs the files and reports the result to each log.
    pub fn complete(self) {
        let (disk, began, any) = (&self.directory.disk, Instant::now(), !self.tickets.is_empty());
        let all: Vec<&FlushTicket> = self.tickets.iter().map(|(_, ticket)| ticket).collect();
        self.directory.files.begin_syncs(&all, &|| disk.progressed(self.core.now()));
        disk.progressed(self.core.now());
        for (partition, ticket) in self.tickets {
            log_sync_error(ticket.sync());
            disk.progressed(self.core.now());
            partition.flushed(ticket, &self.directory);
        }
        disk.flush_ended(self.core.now());
        if any {
            self.directory.files.metrics().flushes.record(began.elapsed());
        }
    }
}

/// Flushes until the queue is stopped.
pub(crate) fn drive(core: &Arc<Core>, directory: &Arc<Directory>) {
    while let Some(dirty) = directory.flushes.next(|| core.now()) {
        for together in dirty.chunks(directory.flushed_together_max()) {
            if !directory.is_offline() {
                FlushRound::begin(core, directory, together.to_vec()).complete();
            }
        }
    }
}
