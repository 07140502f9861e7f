//! Brings a log directory back after its disk has paused, or after a read error has kept it from opening.
//!
//! When a disk hangs, its callers get errors, but their system calls may still take effect. The state in memory then
//! no longer matches the files, so it is dropped, and its file system rejects all further calls. Once the last call has
//! returned, the files are as after a killed process. They go through the recovery of a startup, and the broker
//! registers again, so that the replicas get new leader epochs and the same checks as after a restart.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::thread;
use raftsman_log::dir::DirectoryError;
use raftsman_log::fs::IoThreads;

use super::replicas;
use crate::OpenError;
use crate::bookkeeping::found::FoundReplicas;
use crate::partition::core::Directory;
use crate::replicas::Replicas;
use crate::startup::leftover_copies::take_copies;

/// The backoff while a directory cannot be opened for lack of disk space or file descriptors, or because of a
/// read error.
const RETRY: Duration = Duration::from_secs(5);

/// Begins to open the paused directories whose calls have all returned.
pub(crate) fn reopen_paused(replicas: &Arc<Replicas>) {
    let now = replicas.core.now();
    for paused in replicas.directories.iter() {
        let is_idle = paused.io_threads().is_some_and(IoThreads::is_drained) && !replicas.moves.uses(paused);
        if !is_idle || paused.reopen_at.lock().take_if(|due| *due <= now).is_none() {
            continue;
        }
        let shared = Arc::clone(replicas);
        let directory = Arc::clone(paused);
        let reopen = move || {
            if !reopen_directory(&shared, &directory) {
                *directory.reopen_at.lock() = Some(shared.core.now() + RETRY);
            }
        };
        // A shutdown does not wait for the thread, because the disk may hang again.
        if !replicas.drivers.has_threads() {
            reopen();
        } else if let Err(error) = thread::Builder::new().name("log-recovery".to_owned()).spawn(reopen) {
            tracing::warn!(directory = %paused.path.display(), "cannot open the log directory again yet: {error}");
            *paused.reopen_at.lock() = Some(now + RETRY);
        }
    }
}

/// Recovers the logs of a paused directory. Returns false if that has to be retried.
fn reopen_directory(replicas: &Replicas, paused: &Directory) -> bool {
    let directory = paused.path.display();
    paused.stop_threads();
    for queue in [&paused.flushes, &paused.segment_flushes, &paused.snapshots] {
        drop(queue.take(replicas.core.now()));
    }
    paused.writers.join();
    // A move may have renamed a replica just before the pause.
    let reopened = paused.files.reopen().and_then(|files| files.sync_names().map(|()| files));
    let open = |files| replicas::open(&replicas.core, vec![files], &replicas.memory, replicas.drivers.has_threads());
    let failure = match reopened.map_err(OpenError::from).and_then(open) {
        Ok(found) if found.directories[0].id == paused.id => {
            if replicas.drivers.has_threads() {
                found.directories[0].io_threads().inspect(|threads| threads.enable());
            }
            replicas.directories.add_reopened(found);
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

/// See [`ReplicaManager::resume_directories`](crate::ReplicaManager::resume_directories).
pub(crate) fn resume_directories(replicas: &Arc<Replicas>) -> bool {
    let mut publishing = replicas.publishing.lock();
    let ready = replicas.directories.take_resumable(&replicas.core);
    if publishing.is_stopped() || ready.is_empty() {
        return false;
    }
    publishing.on_directory_resumed(replicas.core.broker_epoch());
    replicas.end_registration();
    ready.into_iter().for_each(|found| resume(replicas, found));
    true
}

fn resume(replicas: &Arc<Replicas>, found: FoundReplicas) {
    let directory = Arc::clone(&found.directories[0]);
    let Some(paused) = replicas.directories.iter().find(|paused| paused.id == directory.id) else { return };
    for replica in replicas.replicas_and_copies().iter().filter(|it| Arc::ptr_eq(it.directory(), paused)) {
        replica.go_offline();
        replicas.moves.forget(replica);
    }
    replicas.partitions.remove_all_in(paused);
    replicas.corrupt.retain(|_, replica| !Arc::ptr_eq(&replica.directory, paused));
    replicas.core.link.directory_resumed(directory.id);
    if directory.is_offline() {
        replicas.core.link.directory_offline(directory.id);
    }
    finish_moves(replicas, &found);
    adopt_replicas(replicas, found);
    // Set the successor only after its replicas were added, because checkpoints include the directory from then on. An
    // earlier checkpoint would drop the entries of those replicas.
    paused.successor.get_or_init(|| Arc::clone(&directory));
    match replicas.drivers.start_directory(replicas, &directory) {
        Ok(()) => tracing::info!(directory = %directory.path.display(), "the log directory is online again"),
        Err(error) => directory.fail(&replicas.core, &OpenError::Thread(error)),
    }
}

/// Removes the old logs of the replicas that had just moved to the directory when it paused.
fn finish_moves(replicas: &Replicas, found: &FoundReplicas) {
    let core = &replicas.core;
    for old in replicas.moves.take_replaced(found.directories[0].id) {
        if old.from.is_offline() || replicas.partitions.sorted().iter().any(|replica| replica.path() == old.path) {
            continue;
        }
        if found.partitions.get(&old.at).is_some_and(|replica| !replica.is_incomplete()) {
            old.from.retire(core, &[old.path], Duration::ZERO);
        } else {
            old.from.set_aside(core, &[old.path], "their copies in another log directory are corrupt or missing");
        }
    }
}

fn adopt_replicas(replicas: &Replicas, mut found: FoundReplicas) {
    for (at, replica) in found.partitions {
        if replicas.partitions.contains(at) {
            found.copies.push(replica);
        } else {
            replicas.partitions.insert(Arc::clone(&replica));
            replica.with_open_log(|log| replica.report_corrupt_segments(log));
        }
    }
    take_copies(&replicas.partitions, &replicas.moves, found.copies);
    found.corrupt.retain(|at, _| !replicas.partitions.contains(*at));
    let lost = found.corrupt.iter().filter(|(_, replica)| replica.reopening().is_none());
    replicas.absent.add_missing(lost.map(|(at, _)| *at));
    replicas.corrupt.extend(found.corrupt);
    replicas.absent.on_directory_resumed(found.gone, found.incomplete);
    replicas.core.findings.wake.notify_one();
}

fn is_transient(error: &DirectoryError) -> bool {
    error.is_out_of_space()
        || error.is_out_of_files()
        || error.is_unreadable()
        || matches!(error, DirectoryError::NoSpaceForJournal { .. })
}
