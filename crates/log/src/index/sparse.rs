use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, BufMut};

use super::entry::IndexEntry;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, OpenMode, read_full_at};
use crate::storage::LogStorage;

/// A segment's offset index or time index. New entries are buffered in memory until they are written. Older entries are
/// read from the index file, which is opened for each lookup.
#[derive(Debug, Clone)]
pub(crate) struct SparseIndex<E> {
    persisted: u32,
    last: Option<E>,
    pending: Vec<E>,
}

impl<E: IndexEntry> SparseIndex<E> {
    pub(crate) fn empty() -> SparseIndex<E> {
        SparseIndex { persisted: 0, last: None, pending: Vec::new() }
    }

    pub(crate) fn path(storage: &LogStorage, base_offset: i64) -> PathBuf {
        storage.directory.join(format!("{base_offset:020}.{}", E::SUFFIX))
    }

    /// Loads an index by reading its file's length and last entry. Returns `None` if the file is missing, is unreadable
    /// or ends with a partial entry.
    pub(crate) fn load(storage: &LogStorage, base_offset: i64) -> Result<Option<SparseIndex<E>>, StorageError> {
        let path = Self::path(storage, base_offset);
        let Some(file) = open_if_exists(&*storage.fs, &path)? else { return Ok(None) };
        let length = file.length().context("read", &path)?;
        let entries = length / E::BYTES as u64;
        if length % E::BYTES as u64 != 0 || entries > u64::from(u32::MAX) {
            return Ok(None);
        }
        let persisted = entries as u32;
        let last = match persisted.checked_sub(1) {
            Some(i) => if_readable(read_entry(&*file, i), &path)?,
            None => None,
        };
        Ok((persisted == 0 || last.is_some()).then(|| SparseIndex { persisted, last, pending: Vec::new() }))
    }

    /// Creates the index whose file begins with `bytes`. New entries overwrite the rest of the file.
    pub(crate) fn of_file(bytes: &[u8]) -> SparseIndex<E> {
        let last = bytes.chunks_exact(E::BYTES).next_back().map(E::decode);
        SparseIndex { persisted: (bytes.len() / E::BYTES) as u32, last, pending: Vec::new() }
    }

    /// Encodes what [`SparseIndex::load`] would read. No entry may be pending.
    pub(crate) fn encode_summary(&self, out: &mut Vec<u8>) {
        out.put_u32(self.persisted);
        self.last.iter().for_each(|last| last.encode(out));
    }

    pub(crate) fn decode_summary(bytes: &mut &[u8]) -> Option<SparseIndex<E>> {
        let persisted = bytes.try_get_u32().ok()?;
        let last = if persisted > 0 { Some(E::decode(bytes.split_off(..E::BYTES)?)) } else { None };
        Some(SparseIndex { persisted, last, pending: Vec::new() })
    }

    pub(crate) fn len(&self) -> usize {
        self.persisted as usize + self.pending.len()
    }

    pub(crate) fn last(&self) -> Option<&E> {
        self.last.as_ref()
    }

    pub(crate) fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Appends an entry if its key is larger than the last entry's key, and ignores it otherwise.
    pub(crate) fn push(&mut self, entry: E) {
        if self.last.as_ref().is_none_or(|last| entry.key() > last.key()) {
            self.pending.push(entry);
            self.last = Some(entry);
        }
    }

    /// Opens the index file. Returns `None` if it was removed or truncated. A lookup then starts at the segment's first
    /// batch.
    fn open_if_complete(&self, storage: &LogStorage, path: &Path) -> Result<Option<Arc<dyn File>>, StorageError> {
        let Some(file) = open_if_exists(&*storage.fs, path)? else { return Ok(None) };
        let length = file.length().context("read", path)?;
        Ok((length >= u64::from(self.persisted) * E::BYTES as u64).then_some(file))
    }

    /// Returns the last entry whose key is at most `key`.
    pub(crate) fn floor(&self, storage: &LogStorage, base_offset: i64, key: i64) -> Result<Option<E>, StorageError> {
        let in_pending = self.pending.partition_point(|entry| entry.key() <= key);
        if let Some(i) = in_pending.checked_sub(1) {
            return Ok(Some(self.pending[i]));
        }
        if self.persisted == 0 {
            return Ok(None);
        }
        let path = Self::path(storage, base_offset);
        let Some(file) = self.open_if_complete(storage, &path)? else { return Ok(None) };
        let file = storage.reader(file);
        let count = if_readable(partition_point(&file, self.persisted, |entry: &E| entry.key() <= key), &path)?;
        match count.and_then(|count| count.checked_sub(1)) {
            Some(i) => if_readable(read_entry(&file, i), &path),
            None => Ok(None),
        }
    }

    /// Returns the first entry whose key is at least `key`.
    pub(crate) fn ceiling(&self, storage: &LogStorage, base_offset: i64, key: i64) -> Result<Option<E>, StorageError> {
        let path = Self::path(storage, base_offset);
        if self.persisted > 0
            && let Some(file) = self.open_if_complete(storage, &path)?
        {
            let file = storage.reader(file);
            let below = if_readable(partition_point(&file, self.persisted, |entry: &E| entry.key() < key), &path)?;
            if let Some(below) = below.filter(|below| *below < self.persisted)
                && let Some(entry) = if_readable(read_entry(&file, below), &path)?
            {
                return Ok(Some(entry));
            }
        }
        Ok(self.pending.iter().find(|entry| entry.key() >= key).copied())
    }

    /// Encodes the pending entries and marks them as written. The caller must write the result to a new index file.
    pub(crate) fn take_content(&mut self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.pending.len() * E::BYTES);
        self.pending.iter().for_each(|entry| entry.encode(&mut bytes));
        self.persisted += self.pending.len() as u32;
        self.pending = Vec::new();
        bytes
    }

    /// Writes the buffered entries to the index file without an fsync. The first flush after the segment is rolled
    /// syncs the file.
    pub(crate) fn write_pending(&mut self, storage: &LogStorage, base_offset: i64) -> Result<(), StorageError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let path = Self::path(storage, base_offset);
        let mut bytes = Vec::with_capacity(self.pending.len() * E::BYTES);
        self.pending.iter().for_each(|entry| entry.encode(&mut bytes));
        let file = storage.fs.open(&path, OpenMode::Create).context("open", &path)?;
        // Overwriting a part of an unreadable block would fail.
        if self.persisted == 0 && if_readable(read_full_at(&*file, &mut vec![0; bytes.len()], 0), &path)?.is_none() {
            file.set_length(0).context("truncate", &path)?;
        }
        file.write_all_at(&bytes, u64::from(self.persisted) * E::BYTES as u64).context("write", &path)?;
        self.persisted += self.pending.len() as u32;
        self.pending = Vec::new();
        Ok(())
    }

    /// Writes the buffered entries, and truncates any bytes that an earlier process left after them. Creates the file
    /// even for an empty index, so that a missing index file can only mean that the file was lost.
    pub(crate) fn seal(&mut self, storage: &LogStorage, base_offset: i64, sync: bool) -> Result<(), StorageError> {
        self.write_pending(storage, base_offset)?;
        let path = Self::path(storage, base_offset);
        let file = storage.fs.open(&path, OpenMode::Create).context("open", &path)?;
        let length = u64::from(self.persisted) * E::BYTES as u64;
        if file.length().context("read", &path)? != length {
            file.set_length(length).context("truncate", &path)?;
        }
        if sync {
            file.sync_data().sync_context(&path)?;
        }
        Ok(())
    }

    /// Truncates the index at the first entry for which `keep` returns false.
    pub(crate) fn truncate(
        &mut self,
        storage: &LogStorage,
        base_offset: i64,
        keep: impl Fn(&E) -> bool,
    ) -> Result<(), StorageError> {
        self.pending.truncate(self.pending.partition_point(&keep));
        self.last = self.pending.last().copied();
        if self.last.is_some() || self.persisted == 0 {
            return Ok(());
        }
        let path = Self::path(storage, base_offset);
        let Some(file) = self.open_if_complete(storage, &path)? else {
            self.persisted = 0;
            return Ok(());
        };
        let kept = if_readable(partition_point(&*file, self.persisted, keep), &path)?.unwrap_or(0);
        if kept < self.persisted {
            let writable = storage.fs.open(&path, OpenMode::ReadWrite).context("open", &path)?;
            writable.set_length(u64::from(kept) * E::BYTES as u64).context("truncate", &path)?;
            self.persisted = kept;
        }
        if let Some(i) = kept.checked_sub(1) {
            self.last = Some(read_entry(&*file, i).context("read", &path)?);
        }
        Ok(())
    }
}

/// Returns `None` if the disk cannot read the index. Lookups then scan the segment, until a scrub rebuilds the index.
fn if_readable<T>(read: std::io::Result<T>, path: &Path) -> Result<Option<T>, StorageError> {
    match read.context("read", path) {
        Err(error) if error.is_unreadable() => Ok(None),
        read => read.map(Some),
    }
}

fn open_if_exists(fs: &dyn FileSystem, path: &Path) -> Result<Option<Arc<dyn File>>, StorageError> {
    match fs.open(path, OpenMode::Read) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StorageError::new("open", path, error)),
    }
}

fn read_entry<E: IndexEntry>(file: &dyn File, i: u32) -> std::io::Result<E> {
    let mut bytes = [0; 16];
    let bytes = &mut bytes[..E::BYTES];
    if read_full_at(file, bytes, u64::from(i) * E::BYTES as u64)? < E::BYTES {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(E::decode(bytes))
}

fn partition_point<E: IndexEntry>(
    file: &dyn File,
    count: u32,
    mut before: impl FnMut(&E) -> bool,
) -> std::io::Result<u32> {
    let (mut low, mut high) = (0, count);
    while low < high {
        let middle = low + (high - low) / 2;
        if before(&read_entry(file, middle)?) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}
