//! The scrubber: a thread per log directory that finds silent corruption by reading and verifying every replica once
//! per `log.scrub.interval.ms`.

use std::ops::ControlFlow;
use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_log::{StateFile, StoredState};
use raftsman_types::Offset;

use super::pacer::{Pacer, SEGMENT_COST_BYTES};
use super::schedule::{ScrubProgress, rank};
use crate::partition::core::{Core, Directory};
use crate::partition::{Partition, ScrubError};
use crate::replicas::Replicas;

/// The delay after startup before scrubbing begins, because a restarted broker needs its disk bandwidth to catch up
/// with its leaders. Capped at the scrub interval.
const STARTUP_DELAY: Duration = Duration::from_secs(300);
/// The longest sleep before the scrubber checks again whether a pass is due, because the wall clock may jump.
const MAX_SLEEP: Duration = Duration::from_secs(3600);
const SAVE_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_BACKOFF: Duration = Duration::from_secs(1);
/// After this many attempts at one segment, the pass continues with the next replica.
const MAX_ATTEMPTS: usize = 10;
/// After reading for a time `t`, the scrubber pauses for at least `YIELD_FACTOR * t`. It therefore uses at most a fifth
/// of the disk's time.
const YIELD_FACTOR: u32 = 4;

/// Loads a directory's scrub progress and publishes it for status reports. Called before the thread starts.
pub(crate) fn load_progress(core: &Core, directory: &Directory) {
    let stored = match StateFile::SCRUB.read(&**directory.files.file_system(), &directory.path, ScrubProgress::decode) {
        Ok(StoredState::Intact(progress)) => Ok(progress),
        Ok(StoredState::Missing) => Ok(ScrubProgress::never(core.wall_time())),
        Ok(StoredState::Corrupt) => Err("its file is corrupt".to_owned()),
        Err(error) => Err(error.to_string()),
    };
    let progress = stored.unwrap_or_else(|error| {
        tracing::warn!(directory = %directory.path.display(), "the scrub starts again, because its progress is lost: {error}");
        ScrubProgress::never(core.wall_time())
    });
    core.scrubber.progress.lock().insert(directory.id, progress);
}

/// Runs scrub passes over a log directory until the broker stops or the directory fails.
pub(crate) fn drive(core: &Core, directory: &Arc<Directory>, inner: &Weak<Replicas>) {
    let Some(mut progress) = core.scrubber.progress.lock().get(&directory.id).copied() else { return };
    let started = Instant::now();
    while !directory.is_offline() {
        let settings = core.scrubber.settings();
        let wait = settings.interval.map_or(MAX_SLEEP, |interval| {
            let delay = STARTUP_DELAY.min(interval).saturating_sub(started.elapsed());
            progress.due_in(core.wall_time(), interval).max(delay).min(MAX_SLEEP)
        });
        if !core.scrubber.sleep(settings, wait) {
            return;
        }
        if wait.is_zero() {
            let Some(replicas) = inner.upgrade().map(|inner| inner.partitions.sorted()) else { return };
            progress = Pass::new(core, directory, progress).run(replicas);
        }
    }
}

struct Pass<'a> {
    core: &'a Core,
    directory: &'a Arc<Directory>,
    progress: ScrubProgress,
    total_bytes: u64,
    pacer: Pacer,
    saved_at: Instant,
    /// Whether this pass has skipped a replica. Such a pass is not recorded as completed.
    has_skipped: bool,
}

impl<'a> Pass<'a> {
    fn new(core: &'a Core, directory: &'a Arc<Directory>, progress: ScrubProgress) -> Pass<'a> {
        let pacer = Pacer::new(YIELD_FACTOR);
        let saved_at = Instant::now();
        Pass { core, directory, progress, total_bytes: 0, pacer, saved_at, has_skipped: false }
    }

    fn run(mut self, mut replicas: Vec<Arc<Partition>>) -> ScrubProgress {
        replicas.retain(|replica| Arc::ptr_eq(replica.directory(), self.directory));
        let extents = replicas.iter().filter_map(|replica| replica.scrub().extent());
        self.total_bytes = extents.map(|extent| extent.size_bytes + SEGMENT_COST_BYTES).sum();
        // Hold weak references, because a pass takes days and must not keep deleted replicas in memory.
        let ranked = |replica: Arc<Partition>| (rank(self.directory.id, replica.at), Arc::downgrade(&replica));
        let mut replicas: Vec<_> = replicas.into_iter().map(ranked).collect();
        replicas.sort_by_key(|(rank, _)| *rank);
        let resumed = self.progress.cursor.unwrap_or_else(|| {
            self.progress.started = self.core.wall_time();
            (0, 0)
        });
        self.progress.cursor = Some(resumed);
        let flow = replicas.iter().filter(|(rank, _)| *rank >= resumed.0).try_for_each(|(rank, replica)| {
            let from = if *rank == resumed.0 { resumed.1 } else { 0 };
            replica.upgrade().map_or(ControlFlow::Continue(()), |replica| self.scrub_replica(&replica, *rank, from))
        });
        if flow.is_continue() {
            self.progress.cursor = None;
            if !self.has_skipped {
                self.progress.completed = Some(self.core.wall_time());
                tracing::info!(directory = %self.directory.path.display(), replicas = replicas.len(), "the scrub is complete");
            }
        }
        self.save();
        self.progress
    }

    fn scrub_replica(&mut self, replica: &Arc<Partition>, rank: u32, from: Offset) -> ControlFlow<()> {
        // Scrub only up to the current log end offset, because producers may append faster than the scrubber reads.
        let Some(end) = replica.scrub().extent().map(|extent| extent.log_end_offset) else {
            return ControlFlow::Continue(());
        };
        if from == 0 {
            self.core.scrubber.failures.lock().remove(&replica.at);
        }
        let mut next = Some(from);
        let mut attempts = 0;
        let mut is_intact = true;
        while let Some(offset) = next.filter(|offset| *offset <= end) {
            self.progress.cursor = Some((rank, offset));
            if self.saved_at.elapsed() >= SAVE_INTERVAL {
                self.save();
            }
            self.pace(SEGMENT_COST_BYTES)?;
            attempts += 1;
            next = match replica.scrub().verify_segment(offset, &mut |header| self.pace(header.size_in_bytes() as u64))
            {
                Ok(segment) => (!segment.is_active).then_some(segment.offsets.end),
                Err(ScrubError::Corrupt { next, .. } | ScrubError::Failed { next, .. }) => {
                    is_intact = false;
                    next
                }
                Err(ScrubError::Retry(_)) if attempts < MAX_ATTEMPTS => {
                    self.sleep(RETRY_BACKOFF)?;
                    continue;
                }
                Err(ScrubError::Retry(cause)) => return self.skip(replica, &cause),
                Err(ScrubError::Offline) => return ControlFlow::Continue(()),
                Err(ScrubError::Stopped) => return ControlFlow::Break(()),
            };
            attempts = 0;
        }
        // Check the derived files, such as transaction indexes and snapshots, only if the replica's batches are intact.
        // A corrupt derived file can be rebuilt only from intact batches.
        match is_intact.then(|| replica.scrub().verify_side_files()) {
            Some(Err(ScrubError::Retry(cause))) => self.skip(replica, &cause),
            _ => ControlFlow::Continue(()),
        }
    }

    fn skip(&mut self, replica: &Partition, cause: &str) -> ControlFlow<()> {
        tracing::warn!(partition = %replica.name(), "the scrub leaves out this replica until the next pass: {cause}");
        self.has_skipped = true;
        ControlFlow::Continue(())
    }

    fn pace(&mut self, bytes: u64) -> ControlFlow<()> {
        if !self.pacer.count(bytes) {
            return ControlFlow::Continue(());
        }
        let scrubber = &self.core.scrubber;
        let settings = self.core.scrubber.settings();
        let rate = settings.bytes_per_second(self.total_bytes);
        let is_running = self.pacer.pause(rate, |pause| scrubber.sleep(settings, pause));
        self.continue_if(is_running)
    }

    fn sleep(&self, duration: Duration) -> ControlFlow<()> {
        self.continue_if(self.core.scrubber.sleep(self.core.scrubber.settings(), duration))
    }

    fn continue_if(&self, is_running: bool) -> ControlFlow<()> {
        let is_enabled = self.core.scrubber.settings().interval.is_some();
        if is_running && is_enabled && !self.directory.is_offline() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    fn save(&mut self) {
        self.saved_at = Instant::now();
        if self.directory.is_offline() {
            return;
        }
        let fs = &**self.directory.files.file_system();
        if let Err(error) = StateFile::SCRUB.write(fs, &self.directory.path, self.progress.encode().as_bytes()) {
            tracing::warn!("after a restart, the scrub will repeat some segments: {error}");
        }
        self.core.scrubber.progress.lock().insert(self.directory.id, self.progress);
    }
}
