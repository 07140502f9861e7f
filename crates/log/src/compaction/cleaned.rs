use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::BytesMut;
use raftsman_records::BatchHeader;
use raftsman_types::{Offset, WallTime};

use super::gaps::HarmlessGaps;
use crate::atomic_file::remove_if_exists;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, OpenMode};
use crate::index::AbortedTransaction;
use crate::segment::Segment;
use crate::storage::LogStorage;

/// The extensions of a segment's files, in rename order. The log file is last, so a renamed log file implies that the
/// indexes are renamed too.
const SUFFIXES: [&str; 4] = ["index", "timeindex", "txnindex", "log"];

/// The files of one segment. A suffix of the file names marks their state: `.cleaned` while compaction writes them,
/// `.swap` while they are complete and wait to replace the originals, and `.deleted` once they were replaced or
/// deleted.
#[derive(Debug)]
pub(crate) struct CleanedFiles<'a> {
    pub(crate) storage: &'a LogStorage,
    pub(crate) base_offset: Offset,
}

impl CleanedFiles<'_> {
    fn path(&self, suffix: &str, state: &str) -> PathBuf {
        self.storage.directory.join(format!("{:020}.{suffix}{state}", self.base_offset))
    }

    /// Renames the files from one state (`.cleaned`, `.swap`, `.deleted` or none) to another.
    /// Missing files are skipped: not every segment has all of them.
    ///
    /// A rename to a longer name may need disk space. If one rename fails, the earlier renames are undone.
    pub(crate) fn rename(&self, from: &str, to: &str) -> Result<RenamedFiles, StorageError> {
        let mut renamed = RenamedFiles::default();
        for suffix in SUFFIXES {
            let (from, to) = (self.path(suffix, from), self.path(suffix, to));
            match self.storage.fs.rename(&from, &to) {
                Ok(()) => renamed.0.push((from, to)),
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => {
                    return Err(renamed.undo(self.storage, StorageError::new("rename", &from, error)));
                }
            }
        }
        Ok(renamed)
    }

    /// Removes the segment's files that have the suffix `state`. The log file is removed first, because the indexes are
    /// useless without it.
    pub(crate) fn remove(&self, state: &str) -> Result<(), StorageError> {
        SUFFIXES.iter().rev().try_for_each(|suffix| remove_if_exists(&*self.storage.fs, &self.path(suffix, state)))
    }
}

/// The undo list for a series of renames: the old and new path of each file, earliest rename first.
#[derive(Debug, Default)]
pub(crate) struct RenamedFiles(Vec<(PathBuf, PathBuf)>);

impl RenamedFiles {
    pub(crate) fn append(&mut self, mut later: RenamedFiles) {
        self.0.append(&mut later.0);
    }

    /// Undoes the renames after `error` and returns `error`. If undoing fails, the returned error is permanent instead
    /// of transient. Undoing can fail if a renamed file is gone: the delayed removal of an earlier segment goes by file
    /// name, and that segment may have had the same `.deleted` name.
    pub(crate) fn undo(&self, storage: &LogStorage, error: StorageError) -> StorageError {
        let undone = self.0.iter().rev().try_for_each(|(from, to)| storage.fs.rename(to, from));
        if undone.is_ok() { error } else { error.into_permanent() }
    }

    /// Returns the paths that the files were renamed to.
    pub(crate) fn into_paths(self) -> Vec<PathBuf> {
        self.0.into_iter().map(|(_, to)| to).collect()
    }
}

/// A compacted segment that is complete and synced, and ready to replace the original ones.
#[derive(Debug)]
pub struct CleanedGroup {
    pub(crate) storage: LogStorage,
    pub(crate) segment: Option<Segment>,
    pub(crate) base_offset: Offset,
    /// Base offsets and sizes of the segments that the compacted segment replaces.
    pub(crate) replaces: Vec<(Offset, u64)>,
    /// The value of `Log::compaction_generation` when this compaction started. The log rejects the swap if the value
    /// has changed since.
    pub(crate) generation: (u64, u64),
    /// Whether disk space is low, so the replaced files must be removed without waiting for `file.delete.delay.ms`.
    pub(crate) needs_space: bool,
    /// What is known about the log's gaps once this group is swapped in.
    pub(crate) harmless_gaps: HarmlessGaps,
}

impl CleanedGroup {
    /// Syncs the log's directory. Call this between `Log::announce_swap` and `Log::swap`, on a thread that may block.
    pub fn sync_names(&self) -> Result<(), StorageError> {
        self.storage.sync_directory()
    }
}

impl Drop for CleanedGroup {
    /// Removes the compacted segment's files unless they have replaced the original segments. If a swap fails halfway,
    /// these files may be the only copy of the records. `Log::swap` then clears `segment`, so that they are kept.
    fn drop(&mut self) {
        if self.segment.is_some() {
            let files = CleanedFiles { storage: &self.storage, base_offset: self.base_offset };
            for state in [".swap", ".cleaned"] {
                if let Err(error) = files.remove(state) {
                    tracing::warn!(log = %self.storage.directory.display(), %error, "could not remove the files of an unused compacted segment");
                }
            }
        }
    }
}

/// Writes the files of one compacted segment.
#[derive(Debug)]
pub(super) struct CleanedWriter<'a> {
    storage: &'a LogStorage,
    path: PathBuf,
    file: Arc<dyn File>,
    segment: Segment,
    buffer: BytesMut,
    written: u64,
    buffer_bytes: usize,
    index_interval_bytes: u64,
    complete: bool,
}

impl<'a> CleanedWriter<'a> {
    pub(super) fn create(
        storage: &'a LogStorage,
        base_offset: Offset,
        buffer_bytes: usize,
        index_interval_bytes: u64,
        now: WallTime,
    ) -> Result<CleanedWriter<'a>, StorageError> {
        let files = CleanedFiles { storage, base_offset };
        // Remove the files of an earlier attempt first. This attempt may not overwrite all of them, because not every
        // segment has every index file.
        [".swap", ".cleaned"].iter().try_for_each(|state| files.remove(state))?;
        let path = files.path("log", ".cleaned");
        let file = storage.fs.open(&path, OpenMode::Truncate).context("create", &path)?;
        Ok(CleanedWriter {
            storage,
            path,
            file,
            segment: Segment::unread(storage, base_offset, 0, now),
            buffer: BytesMut::new(),
            written: 0,
            buffer_bytes,
            index_interval_bytes,
            complete: false,
        })
    }

    pub(super) fn push(&mut self, header: &BatchHeader, batch: &[u8]) -> Result<(), StorageError> {
        self.segment.note_batch(self.segment.size, header, self.index_interval_bytes);
        self.segment.size += batch.len() as u64;
        self.buffer.extend_from_slice(batch);
        if self.buffer.len() >= self.buffer_bytes { self.write_buffer() } else { Ok(()) }
    }

    pub(super) fn push_aborted(&mut self, aborted: AbortedTransaction) {
        self.segment.transactions.push(aborted);
    }

    fn write_buffer(&mut self) -> Result<(), StorageError> {
        self.file.write_all_at(&self.buffer, self.written).context("write", &self.path)?;
        self.written += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }

    /// Writes the remaining batches and the index files, and syncs all files.
    pub(super) fn finish(mut self) -> Result<Segment, StorageError> {
        self.write_buffer()?;
        // `context` makes a full disk a transient error, unlike `sync_context`. That is safe, because nothing relies on
        // the `.cleaned` files yet: after an error they are removed and the log is unchanged.
        self.file.sync_data().context("write out", &self.path)?;
        let base_offset = self.segment.base_offset;
        let files = CleanedFiles { storage: self.storage, base_offset };
        let indexes = self.segment.take_index_contents();
        for (suffix, content) in SUFFIXES.iter().zip(&indexes) {
            if let Some(content) = content {
                write_synced(self.storage, &files.path(suffix, ".cleaned"), content)?;
            }
        }
        self.segment.synced_size = self.segment.size;
        self.complete = true;
        Ok(std::mem::replace(&mut self.segment, Segment::unread(self.storage, base_offset, 0, WallTime(0))))
    }
}

impl Drop for CleanedWriter<'_> {
    fn drop(&mut self) {
        if !self.complete {
            let files = CleanedFiles { storage: self.storage, base_offset: self.segment.base_offset };
            if let Err(error) = files.remove(".cleaned") {
                tracing::warn!(log = %self.storage.directory.display(), %error, "could not remove an incomplete compacted segment");
            }
        }
    }
}

fn write_synced(storage: &LogStorage, path: &Path, content: &[u8]) -> Result<(), StorageError> {
    let file = storage.fs.open(path, OpenMode::Truncate).context("create", path)?;
    file.write_all_at(content, 0).context("write", path)?;
    file.sync_data().context("write out", path)
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use super::*;
    use crate::fs::FileSystem;
    use crate::sim::MemoryFs;

    /// `.deleted` files are removed by name after a delay. The delayed removal of an earlier segment can therefore hit
    /// a file that was just renamed to the same `.deleted` name. That rename can then no longer be undone.
    #[test]
    fn undo_does_not_restore_a_removed_file() {
        for gone in [None, Some("log"), Some("index")] {
            let fs = MemoryFs::new();
            fs.create_directories(Path::new("/t-0")).expect("made");
            let storage = LogStorage::new(Arc::new(fs.clone()), Path::new("/t-0"));
            let files = CleanedFiles { storage: &storage, base_offset: 7 };
            for suffix in ["log", "index"] {
                fs.open(&files.path(suffix, ""), OpenMode::Create).expect("made");
            }
            let renamed = files.rename("", ".deleted").expect("renamed");
            if let Some(gone) = gone {
                fs.remove_file(&files.path(gone, ".deleted")).expect("removed");
            }
            let no_space = StorageError::new("rename", &files.path("log", ".swap"), ErrorKind::StorageFull.into());
            let error = renamed.undo(&storage, no_space);
            assert_eq!(error.is_transient(), gone.is_none(), "{gone:?}: {error}");
            assert_eq!(fs.exists(&files.path("log", "")).expect("known"), gone != Some("log"));
        }
    }
}
