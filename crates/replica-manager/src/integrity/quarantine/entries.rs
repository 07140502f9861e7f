//! The quarantine of a log directory: corrupt replicas, and records that were truncated or skipped.

use std::path::Path;
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_log::dir::{DirectoryError, LogDirectory, QuarantineKind, Quarantined};
use raftsman_types::{LeaderEpoch, MonotonicTime, Offset, TopicIdPartition, WallTime};

use crate::disk::removals::{Removal, Removals};

const MAX_QUICK_RETRIES: u32 = 10;

#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub files: Quarantined,
    pub bytes: u64,
    /// The last offset and leader epoch in a former replica's log, or `None` if they have not been read.
    pub last_batch: Option<(Offset, LeaderEpoch)>,
    /// Whether all the entry's records are verified to exist elsewhere.
    pub is_redundant: bool,
    /// The base offset of the next segment to compare with the leader's log. Segments are compared only if the disk is
    /// short of space.
    pub trim_from: Offset,
    /// The earliest time of that comparison.
    pub trim_at: MonotonicTime,
    /// How many comparisons in a row have failed.
    pub failures: u32,
}

impl Entry {
    /// Whether these are the old segments of a replica whose new copy is not complete yet.
    pub fn awaits_replacement(&self) -> bool {
        self.files.kind == QuarantineKind::Replaced && self.last_batch.is_none()
    }

    pub fn may_trim(&self, now: MonotonicTime) -> bool {
        self.files.kind != QuarantineKind::Skipped && self.trim_at <= now
    }

    /// Whether the last comparison has failed and is retried quickly, because the cause may be transient.
    pub fn is_retried(&self) -> bool {
        (1..MAX_QUICK_RETRIES).contains(&self.failures)
    }
}

#[derive(Default)]
pub(crate) struct Quarantine(Mutex<Vec<Entry>>);

impl Quarantine {
    /// Loads the quarantine entries that exist on disk and are not known yet.
    pub fn load(&self, files: &LogDirectory) -> Result<(), DirectoryError> {
        let known = self.entries();
        let unknown = files.quarantined()?.into_iter().filter(|found| known.iter().all(|entry| entry.files != *found));
        unknown.for_each(|quarantined| self.insert(files, quarantined));
        Ok(())
    }

    /// Adds a quarantine entry. Chooses an unused path, and calls `create` to make the entry's directory there.
    pub fn add<E>(
        &self,
        files: &LogDirectory,
        (at, topic, kind): (TopicIdPartition, &Arc<str>, QuarantineKind),
        now: WallTime,
        create: impl FnOnce(&Path, &Quarantined) -> Result<(), E>,
    ) -> Result<(), E> {
        let fs = files.file_system();
        let mut quarantined = Quarantined { at, topic: Arc::clone(topic), since: now, kind };
        while fs.exists(&files.quarantine_path(&quarantined)).unwrap_or(false) {
            quarantined.since.0 += 1;
        }
        let path = files.quarantine_path(&quarantined);
        if let Err(error) = create(&path, &quarantined) {
            // Remove the incomplete entry if it holds only copies. An entry of the kind `Corrupt` is kept, because it
            // holds the replica's original files.
            if kind != QuarantineKind::Corrupt
                && let Err(error) = fs.remove_directory(&path)
            {
                tracing::debug!(path = %path.display(), "cannot remove an incomplete copy: {error}");
            }
            return Err(error);
        }
        if kind != QuarantineKind::Replaced {
            tracing::warn!(path = %path.display(), "keeping files in quarantine: {}", reason(kind));
        }
        self.insert(files, quarantined);
        Ok(())
    }

    fn insert(&self, files: &LogDirectory, quarantined: Quarantined) {
        let bytes = size_of_entry(files, &quarantined);
        self.0.lock().push(Entry {
            files: quarantined,
            bytes,
            last_batch: None,
            is_redundant: false,
            trim_from: 0,
            trim_at: MonotonicTime::default(),
            failures: 0,
        });
    }

    pub fn entries(&self) -> Vec<Entry> {
        self.0.lock().clone()
    }

    /// Whether an entry of the partition is being compared with the leader's log, or will be once space is short.
    pub fn awaits_trimming(&self, at: TopicIdPartition, now: MonotonicTime) -> bool {
        self.0
            .lock()
            .iter()
            .any(|entry| entry.files.at == at && entry.bytes > 0 && (entry.may_trim(now) || entry.is_retried()))
    }

    pub fn update(&self, entry: Entry) {
        if let Some(present) = self.0.lock().iter_mut().find(|present| present.files == entry.files) {
            *present = entry;
        }
    }

    /// Schedules the removal of the first matching entry's files. Returns false if there is no such entry.
    pub fn release(&self, files: &LogDirectory, removals: &Removals, is_match: impl Fn(&Entry) -> bool) -> bool {
        let mut entries = self.0.lock();
        let Some(index) = entries.iter().position(is_match) else { return false };
        let path = files.quarantine_path(&entries.remove(index).files);
        tracing::info!(path = %path.display(), "removing files from quarantine");
        removals.add(Removal::Directory(path), MonotonicTime::default());
        true
    }
}

pub(crate) fn size_of_entry(files: &LogDirectory, quarantined: &Quarantined) -> u64 {
    let listed = files.file_system().list(&files.quarantine_path(quarantined));
    listed.iter().flatten().map(|file| file.length).sum()
}

pub(crate) fn reason(kind: QuarantineKind) -> &'static str {
    match kind {
        QuarantineKind::Corrupt => "the replica was corrupt, and is replaced by a copy from its leader",
        QuarantineKind::Truncated => "records were truncated that may have been acknowledged",
        QuarantineKind::Skipped => "corrupt records were skipped",
        QuarantineKind::Replaced => "the compacted log is copied again, and these are its previous segments",
    }
}
