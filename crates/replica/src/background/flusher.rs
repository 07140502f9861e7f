//! Group commit: a thread flushes all logs of a log directory that have unflushed records together. A directory has
//! one such thread, and gets more if its group commits overlap (`disk::flush_pacing`).

use std::sync::Arc;
use std::thread::{Builder, Scope};
use std::time::Instant;

use raftsman_log::{FlushTicket, GroupTicket, JournalTicket, PendingCommit};
use raftsman_types::MonotonicTime;

use crate::disk::log_sync_error;
use crate::partition::Partition;
use crate::partition::core::{Core, Directory};
use crate::wakes::HeldWakes;

/// One group commit. It flushes the records that a directory's logs contained when the commit began.
pub(crate) struct FlushRound {
    core: Arc<Core>,
    directory: Arc<Directory>,
    journalled: Vec<(Arc<Partition>, JournalTicket)>,
    tickets: Vec<(Arc<Partition>, FlushTicket)>,
    /// `None` if there is nothing to flush. A round without journal entries has a commit too, which waits for the
    /// rounds that it overlaps.
    commit: Option<PendingCommit>,
    /// When the round began, or `None` if no ack waits for the round.
    awaited_since: Option<MonotonicTime>,
}

impl FlushRound {
    /// Begins a group commit of the records that the `dirty` partitions have appended so far.
    pub fn begin(
        core: &Arc<Core>,
        directory: &Arc<Directory>,
        dirty: impl ExactSizeIterator<Item = Arc<Partition>>,
    ) -> FlushRound {
        let mut journalled = Vec::with_capacity(dirty.len());
        let mut tickets = Vec::new();
        let mut is_awaited = false;
        for partition in dirty {
            let Some((ticket, delays_acks)) = partition.begin_flush(directory) else { continue };
            is_awaited |= delays_acks;
            match ticket {
                GroupTicket::Journal(ticket) => journalled.push((partition, ticket)),
                GroupTicket::Files(ticket) => tickets.push((partition, ticket)),
            }
        }
        let now = core.now();
        let awaited_since = is_awaited.then_some(now);
        let any = !journalled.is_empty() || !tickets.is_empty();
        let commit = any.then(|| {
            directory.disk.on_flush_start(now);
            directory.files.journal().begin_commit()
        });
        let core = Arc::clone(core);
        FlushRound { core, directory: Arc::clone(directory), journalled, tickets, commit, awaited_since }
    }

    /// Whether the next round may begin before this one is complete. Syncs of one segment cannot overlap, so a later
    /// round would only wait behind this one, and meanwhile miss new records.
    pub fn allows_overlap(&self) -> bool {
        self.tickets.is_empty() && !self.journalled.is_empty()
    }

    /// Writes the journal, syncs the files, and reports the results to the logs.
    pub fn complete(mut self) {
        let began = Instant::now();
        let uses_journal = !self.journalled.is_empty();
        let Some(commit) = self.commit.take() else { return };
        self.commit_journal(commit);
        let Self { core, directory, tickets, awaited_since, .. } = self;
        let journal = directory.files.journal();
        let is_crowded = journal.is_crowded();
        if uses_journal || is_crowded {
            directory.turns.record_use(core.now(), is_crowded, journal.active_logs());
        }
        let record_progress = || directory.disk.record_progress(core.now());
        let all: Vec<&FlushTicket> = tickets.iter().map(|(_, ticket)| ticket).collect();
        directory.files.begin_syncs(&all, &record_progress);
        record_progress();
        for ticket in all {
            log_sync_error(ticket.sync());
            record_progress();
        }
        let held = HeldWakes::begin();
        for (partition, ticket) in tickets {
            partition.flushed(ticket, &directory);
        }
        drop(held);
        let now = core.now();
        directory.disk.on_flush_end(now);
        if let Some(since) = awaited_since {
            directory.disk.record_flush_time(now.since(since));
        }
        directory.files.metrics().flushes.record(began.elapsed());
    }

    fn commit_journal(&mut self, commit: PendingCommit) {
        let directory = &self.directory;
        let journalled = self.journalled.drain(..);
        match directory.files.journal().finish_commit(commit) {
            Ok(commit) => {
                let _held = HeldWakes::begin();
                journalled.for_each(|(partition, ticket)| partition.journalled(ticket, &commit, directory));
            }
            Err(error) if error.is_transient() => {
                tracing::debug!(directory = %directory.path.display(), "falling back to an fsync of each log: {error}");
                for (partition, _) in journalled {
                    if let Ok(Some(ticket)) = partition.begin_sync(directory) {
                        self.tickets.push((partition, ticket));
                    }
                }
            }
            Err(error) => directory.fail(&self.core, &error),
        }
        directory.disk.record_progress(self.core.now());
    }
}

/// Flushes until the queue is stopped.
pub(crate) fn drive(core: &Arc<Core>, directory: &Arc<Directory>) {
    std::thread::scope(|scope| flush_queued(scope, core, directory));
}

fn flush_queued<'a>(scope: &'a Scope<'a, '_>, core: &'a Arc<Core>, directory: &'a Arc<Directory>) {
    while let Some(dirty) = directory.flushes.next(|| core.now()) {
        let mut dirty = dirty.into_iter();
        let mut journal_write = None;
        while dirty.len() > 0 && !directory.is_offline() {
            let round = FlushRound::begin(core, directory, dirty.by_ref().take(directory.max_logs_per_flush()));
            if round.allows_overlap() && dirty.len() == 0 {
                let (write, needs_thread) = directory.flushes.allow_overlap(core.now());
                journal_write = Some(write);
                if needs_thread {
                    add_thread(scope, core, directory);
                }
            }
            round.complete();
        }
        directory.flushes.end(core.now(), journal_write);
    }
}

fn add_thread<'a>(scope: &'a Scope<'a, '_>, core: &'a Arc<Core>, directory: &'a Arc<Directory>) {
    let thread = Builder::new().name("flusher".to_owned());
    if let Err(error) = thread.spawn_scoped(scope, move || flush_queued(scope, core, directory)) {
        tracing::warn!("a flush thread cannot be started, so fewer syncs overlap: {error}");
    }
}
