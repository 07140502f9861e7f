//! Brings a log directory back after its disk has paused, or after a read error has kept it from opening.
//!
//! When a disk hangs, its callers get errors, but their system calls may still take effect. The state in memory then
//! no longer matches the files, so it is dropped, and its file system rejects all further calls. Once the last call has
//! returned, the files are as after a killed process. They go through the recovery of a startup, and the broker
//! registers again, so that the replicas get new leader epochs and the same checks as after a restart.

use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::DirectoryError;
use raftsman_log::fs::IoThreads;

use super::replicas::{self, FoundReplicas};
use crate::partition::core::Directory;
use crate::{OpenError, ReplicaManager};

/// The backoff while a directory cannot be opened for lack of disk space or file descriptors, or because of a
/// read error.
const RETRY: Duration = Duration::from_secs(5);

impl ReplicaManager {
    /// Begins to open the paused directories whose calls have all returned.
    pub(crate) fn reopen_paused(&self) {
        let now = self.inner.core.now();
        for paused in self.inner.directories.iter() {
            let is_idle = paused.io_threads().is_some_and(IoThreads::is_drained) && !self.inner.moves.uses(paused);
            if !is_idle || paused.reopen_at.lock().take_if(|due| *due <= now).is_none() {
                continue;
            }
            let manager = self.clone();
            let directory = Arc::clone(paused);
            let reopen = move || {
                if !manager.reopen_directory(&directory) {
                    *directory.reopen_at.lock() = Some(manager.core().now() + RETRY);
                }
            };
            // A shutdown does not wait for the thread, because the disk may hang again.
            if !self.inner.drivers.has_threads() {
                reopen();
            } else if let Err(error) = std::thread::Builder::new().name("log-recovery".to_owned()).spawn(reopen) {
                tracing::warn!(directory = %paused.path.display(), "cannot open the log directory again yet: {error}");
                *paused.reopen_at.lock() = Some(now + RETRY);
            }
        }
    }

    /// Recovers the logs of a paused directory. Returns false if that has to be retried.
    fn reopen_directory(&self, paused: &Directory) -> bool {
        let inner = &self.inner;
        let directory = paused.path.display();
        for queue in [&paused.flushes, &paused.segment_flushes] {
            queue.stop();
            drop(queue.take());
        }
        paused.turns.stop();
        paused.writers.join();
        // A move may have renamed a replica just before the pause.
        let reopened = paused.files.reopen().and_then(|files| files.sync_names().map(|()| files));
        let open = |files| replicas::open(&inner.core, vec![files], &inner.memory, inner.drivers.has_threads());
        let failure = match reopened.map_err(OpenError::from).and_then(open) {
            Ok(found) if found.directories[0].id == paused.id => {
                if inner.drivers.has_threads() {
                    found.directories[0].io_threads().inspect(|threads| threads.enable());
                }
                inner.reopened.lock().push(found);
                return true;
            }
            Err(OpenError::Directory(error)) if is_transient(&error) => {
                tracing::warn!(%directory, "cannot open the log directory again yet: {error}");
                return false;
            }
            Ok(_) => "its directory.id has changed".to_owned(),
            Err(OpenError::NoDirectory) => "its recovery has failed".to_owned(),
            Err(error) => error.to_string(),
        };
        tracing::error!(%directory, "the log directory is offline until the broker restarts: {failure}");
        true
    }

    /// Whether a paused log directory is ready for [`resume_directories`](Self::resume_directories). Never blocks on a
    /// disk.
    pub fn can_resume_directories(&self) -> bool {
        let core = &self.inner.core;
        self.inner.reopened.lock().iter().any(|found| self.is_recorded_offline(found))
            && core.contact.is_live(core.now())
    }

    /// Unless the controller has recorded the directory as offline, it would take a new registration for a retry.
    fn is_recorded_offline(&self, found: &FoundReplicas) -> bool {
        let core = &self.inner.core;
        let id = found.directories[0].id;
        core.current_image()
            .is_some_and(|image| image.broker(core.me()).is_some_and(|it| !it.directories.contains(&id)))
    }

    /// Puts the reopened log directories online, and returns whether there were any. If so, no replica leads or follows
    /// until the broker has registered again. No registration may be in flight.
    pub fn resume_directories(&self) -> bool {
        let mut publishing = self.inner.publishing.lock();
        let ready: Vec<_> =
            self.inner.reopened.lock().extract_if(.., |found| self.is_recorded_offline(found)).collect();
        if publishing.stopped || ready.is_empty() {
            return false;
        }
        publishing.resumed_in = Some(self.inner.core.broker_epoch());
        self.end_registration();
        ready.into_iter().for_each(|found| self.resume(found));
        true
    }

    fn resume(&self, found: FoundReplicas) {
        let inner = &self.inner;
        let directory = Arc::clone(&found.directories[0]);
        let Some(paused) = inner.directories.iter().find(|paused| paused.id == directory.id) else { return };
        for replica in inner.replicas_and_copies().iter().filter(|it| Arc::ptr_eq(it.directory(), paused)) {
            replica.go_offline();
            inner.moves.forget(replica);
        }
        inner.partitions.write().retain(|_, replica| !Arc::ptr_eq(replica.directory(), paused));
        inner.corrupt.lock().retain(|_, replica| !Arc::ptr_eq(&replica.directory, paused));
        inner.core.link.directory_resumed(directory.id);
        if directory.is_offline() {
            inner.core.link.directory_offline(directory.id);
        }
        self.finish_moves(&found);
        self.adopt_replicas(found);
        // Checkpoints begin to cover the directory here. An earlier one would drop the entries of its replicas.
        paused.successor.get_or_init(|| Arc::clone(&directory));
        match inner.drivers.start_directory(inner, &directory) {
            Ok(()) => tracing::info!(directory = %directory.path.display(), "the log directory is online again"),
            Err(error) => directory.fail(&inner.core, &OpenError::Thread(error)),
        }
    }

    /// Removes the old logs of the replicas that had just moved to the directory when it paused.
    fn finish_moves(&self, found: &FoundReplicas) {
        let core = &self.inner.core;
        for old in self.inner.moves.take_replaced(found.directories[0].id) {
            if old.from.is_offline() || self.inner.replicas().iter().any(|replica| replica.path() == old.path) {
                continue;
            }
            if found.partitions.get(&old.at).is_some_and(|replica| !replica.is_incomplete()) {
                old.from.retire(core, &[old.path], Duration::ZERO);
            } else {
                old.from.set_aside(core, &[old.path], "their copies in another log directory are corrupt or missing");
            }
        }
    }

    fn adopt_replicas(&self, mut found: FoundReplicas) {
        let inner = &self.inner;
        for (at, replica) in found.partitions {
            if inner.partitions.read().contains_key(&at) {
                found.copies.push(replica);
            } else {
                inner.partitions.write().insert(at, Arc::clone(&replica));
                replica.with_open_log(|log| replica.report_corrupt_segments(log));
            }
        }
        self.take_copies(found.copies);
        found.corrupt.retain(|at, _| !inner.partitions.read().contains_key(at));
        let lost = found.corrupt.iter().filter(|(_, replica)| replica.reopening().is_none());
        inner.absent.missing.lock().gone.extend(lost.map(|(at, _)| *at));
        inner.corrupt.lock().extend(found.corrupt);
        inner.absent.gone.lock().extend(found.gone);
        inner.absent.incomplete.lock().extend(found.incomplete);
        inner.absent.in_failed_directory.lock().clear();
        inner.core.findings.wake.notify_one();
    }
}

fn is_transient(error: &DirectoryError) -> bool {
    error.is_out_of_space()
        || error.is_out_of_files()
        || error.is_unreadable()
        || matches!(error, DirectoryError::NoSpaceForJournal { .. })
}
