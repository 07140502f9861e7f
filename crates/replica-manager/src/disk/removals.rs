//! The files that a log directory has to remove: deleted replicas and deleted segments. They are renamed at once and
//! removed by a thread of their own, because unlinking a gigabyte can take a second.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use raftsman_env::sync::{Condvar, Mutex};
use raftsman_log::dir::LogDirectory;
use raftsman_types::{MonotonicTime, TopicIdPartition};

/// The most files of a replica that are removed in one step. A shutdown waits for the step.
const MAX_FILES_PER_STEP: usize = 32;
/// The delay before the removal of a segment's file is retried.
const RETRY_WAIT: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Removal {
    /// The renamed directory of a deleted replica, or a directory in quarantine.
    Directory(PathBuf),
    /// A file of a deleted segment.
    File(TopicIdPartition, PathBuf),
}

/// The outcome of an attempt to remove a segment's file, if this attempt or an earlier one has failed.
pub(crate) struct RetriedRemoval {
    pub at: TopicIdPartition,
    pub error: Option<String>,
}

#[derive(Default)]
pub(crate) struct Removals {
    state: Mutex<RemovalState>,
    changed: Condvar,
    /// Held during a step, by the directory's thread or by a writer that needs the disk space immediately.
    removing: Mutex<()>,
}

#[derive(Default)]
struct RemovalState {
    /// Each removal with the time at which it is due.
    waiting: BTreeSet<(MonotonicTime, Removal)>,
    /// The waiting removals that have failed before.
    failed: BTreeSet<Removal>,
    /// When the thread began its current step.
    busy_since: Option<MonotonicTime>,
    stop: bool,
}

impl Removals {
    pub fn add(&self, removal: Removal, due: MonotonicTime) {
        self.state.lock().waiting.insert((due, removal));
        self.changed.notify_one();
    }

    pub fn busy_since(&self) -> Option<MonotonicTime> {
        self.state.lock().busy_since
    }

    pub fn stop(&self) {
        self.state.lock().stop = true;
        self.changed.notify_one();
    }

    /// Waits until a removal is due. Returns false once the queue is stopped.
    pub fn wait(&self, now: impl Fn() -> MonotonicTime) -> bool {
        let mut state = self.state.lock();
        while !state.stop {
            match state.waiting.first().map(|(due, _)| due.since(now())) {
                Some(Duration::ZERO) => return true,
                Some(left) => drop(self.changed.wait_for(&mut state, left)),
                None => self.changed.wait(&mut state),
            }
        }
        false
    }

    /// Performs one step of the removal that is due first. Calls `report` if the removal of a segment's file fails, or
    /// succeeds after an earlier failure. Returns false if nothing is due.
    pub fn step(&self, files: &LogDirectory, now: MonotonicTime, report: impl FnOnce(RetriedRemoval)) -> bool {
        let _removing = self.removing.lock();
        let Some(next) = self.state.lock().waiting.first().filter(|(due, _)| *due <= now).cloned() else {
            return false;
        };
        self.state.lock().busy_since = Some(now);
        let retried = self.remove(files, next, now);
        self.state.lock().busy_since = None;
        retried.map(report);
        true
    }

    /// Frees disk space by performing a removal step on the calling thread, even if that removal is not due yet.
    /// Returns false if nothing can be removed.
    pub fn make_space(&self, files: &LogDirectory) -> bool {
        let Some(_removing) = self.removing.try_lock() else {
            // Another thread is removing files. Wait for its step instead, because that step may free enough space.
            drop(self.removing.lock());
            return true;
        };
        let state = self.state.lock();
        let Some(next) = state.waiting.iter().find(|(_, it)| !state.failed.contains(it)).cloned() else { return false };
        drop(state);
        // A failure is reported when the directory's thread tries again.
        self.remove(files, next, MonotonicTime::default());
        true
    }

    fn remove(
        &self,
        files: &LogDirectory,
        next: (MonotonicTime, Removal),
        now: MonotonicTime,
    ) -> Option<RetriedRemoval> {
        let (at, path) = match &next.1 {
            Removal::File(at, path) => (*at, path),
            Removal::Directory(path) => {
                let is_done = files.remove_retired(path, MAX_FILES_PER_STEP).unwrap_or_else(|error| {
                    tracing::warn!(path = %path.display(), "cannot remove a deleted replica, the next startup tries again: {error}");
                    true
                });
                if is_done {
                    self.state.lock().waiting.remove(&next);
                }
                return None;
            }
        };
        let removed = files.file_system().remove_file(path);
        let mut state = self.state.lock();
        state.waiting.remove(&next);
        let Some(error) = removed.err().filter(|error| error.kind() != ErrorKind::NotFound) else {
            return state.failed.remove(&next.1).then_some(RetriedRemoval { at, error: None });
        };
        if state.failed.insert(next.1.clone()) {
            tracing::warn!(path = %path.display(), "cannot remove a deleted segment's file: {error}");
        }
        state.waiting.insert((now + RETRY_WAIT, next.1));
        Some(RetriedRemoval { at, error: Some(error.to_string()) })
    }
}
