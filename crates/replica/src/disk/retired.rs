//! The directories of deleted replicas. A directory is renamed immediately and removed after `file.delete.delay.ms`, so
//! that deleting a topic does not wait for gigabytes to be unlinked.

use std::collections::BTreeSet;
use std::path::PathBuf;

use raftsman_env::sync::Mutex;
use raftsman_log::dir::LogDirectory;
use raftsman_types::MonotonicTime;

/// The most files that are removed in one step, because the housekeeping thread has other work.
const MAX_FILES_PER_STEP: usize = 32;

#[derive(Default)]
pub(crate) struct RetiredReplicas {
    /// The renamed directories, each with the time at which its removal is due.
    waiting: Mutex<BTreeSet<(MonotonicTime, PathBuf)>>,
    /// Serializes file removal between the housekeeping thread and writers that need the disk space immediately.
    removing: Mutex<()>,
}

impl RetiredReplicas {
    pub fn add(&self, path: PathBuf, due: MonotonicTime) {
        self.waiting.lock().insert((due, path));
    }

    /// When the next replica has to be removed.
    pub fn next_due(&self) -> Option<MonotonicTime> {
        self.waiting.lock().first().map(|(due, _)| *due)
    }

    /// Removes some files of the deleted replica that is due first. Returns false if none is due. If `now` is
    /// `None`, the deletion delay is ignored.
    pub fn remove_some(&self, files: &LogDirectory, now: Option<MonotonicTime>) -> bool {
        let _removing = self.removing.lock();
        let is_due = |due: MonotonicTime| now.is_none_or(|now| due <= now);
        let Some(next) = self.waiting.lock().first().filter(|(due, _)| is_due(*due)).cloned() else { return false };
        let is_done = files.remove_retired(&next.1, MAX_FILES_PER_STEP).unwrap_or_else(|error| {
            tracing::warn!(path = %next.1.display(), "cannot remove a deleted replica, the next startup tries again: {error}");
            true
        });
        if is_done {
            self.waiting.lock().remove(&next);
        }
        true
    }
}
