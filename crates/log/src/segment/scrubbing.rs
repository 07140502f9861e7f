use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Segment;
use super::pending::SegmentReader;
use crate::error::StorageError;
use crate::fs::{File, OpenMode, read_full_at};
use crate::index::{IndexEntry, OffsetEntry, SparseIndex, TimeEntry};
use crate::storage::LogStorage;

/// A segment's files, opened for scrubbing. They are opened again by name instead of through the log's handles, which
/// would keep working even if a file had been removed.
#[derive(Debug)]
pub(crate) struct ScrubbedFiles {
    /// A reader of the `.log` file and its deferred writes, or `None` if the file is missing.
    pub(crate) batches: Option<SegmentReader<'static>>,
    pub(crate) offset_index: IndexFile,
    pub(crate) time_index: IndexFile,
}

#[derive(Debug)]
pub(crate) struct IndexFile {
    pub(crate) path: PathBuf,
    file: Option<Arc<dyn File>>,
    written_entries: usize,
}

impl Segment {
    pub(crate) fn open_for_scrub(&self, storage: &LogStorage) -> Result<ScrubbedFiles, StorageError> {
        let with_deferred = |file| SegmentReader::new(storage.reader(file), self.pending.as_ref()).into_owned();
        Ok(ScrubbedFiles {
            batches: open_uncached(storage, &self.path(storage))?.map(with_deferred),
            offset_index: self.open_index::<OffsetEntry>(storage, &self.offset_index)?,
            time_index: self.open_index::<TimeEntry>(storage, &self.time_index)?,
        })
    }

    fn open_index<E: IndexEntry>(
        &self,
        storage: &LogStorage,
        index: &SparseIndex<E>,
    ) -> Result<IndexFile, StorageError> {
        let path = SparseIndex::<E>::path(storage, self.base_offset);
        let written_entries = index.len() - index.pending();
        let file = if written_entries > 0 { open_uncached(storage, &path)? } else { None };
        Ok(IndexFile { path, file, written_entries })
    }
}

impl IndexFile {
    /// Reads the entries that the log has written to this index file. Returns `None` if the file is missing, too short
    /// or unreadable.
    pub(crate) fn entries<E: IndexEntry>(&self) -> Option<Vec<E>> {
        let mut bytes = vec![0; self.written_entries * E::BYTES];
        let length = self.file.as_deref().map_or(Ok(0), |file| read_full_at(file, &mut bytes, 0));
        let length = length.inspect_err(|error| tracing::warn!(index = %self.path.display(), "cannot read: {error}"));
        (length.ok()? == bytes.len()).then(|| bytes.chunks_exact(E::BYTES).map(E::decode).collect())
    }
}

fn open_uncached(storage: &LogStorage, path: &Path) -> Result<Option<Arc<dyn File>>, StorageError> {
    match storage.fs.open(path, OpenMode::Read) {
        Ok(file) => {
            file.bypass_cache();
            Ok(Some(file))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StorageError::new("open", path, error)),
    }
}
