//! Presents the blocks that a disk cannot read as corrupt bytes, so that recovery and repair handle both alike.
//!
//! Unlike corruption, a read error may pass. Masked bytes therefore never justify the removal of data.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_types::WallTime;

use super::{DirectoryEntry, File, FileLock, FileSystem, OpenFiles, OpenMode, Volume, VolumeSpace, read_full_at};
use crate::error::{is_unreadable, segment_base_offset, unreadable};

const BLOCK_BYTES: u64 = 4096;
/// The value of each unreadable byte. It is not 0, because zeros indicate a torn write.
const MASK: u8 = 0xff;

/// The positions of a file's unreadable blocks. A block is not read again, because a failing read can take seconds.
type BadBlocks = Arc<Mutex<BTreeSet<u64>>>;

fn rejection() -> io::Error {
    unreadable(io::Error::other("the disk cannot read some of the log's batches"))
}

#[derive(Debug)]
pub(crate) struct MaskedFile {
    inner: Arc<dyn File>,
    bad_blocks: BadBlocks,
    may_lose_data: bool,
}

impl MaskedFile {
    pub(crate) fn new(inner: Arc<dyn File>) -> MaskedFile {
        MaskedFile { inner, bad_blocks: BadBlocks::default(), may_lose_data: false }
    }

    /// Fails if any byte at or after `position` was masked.
    pub(crate) fn check_readable_from(&self, position: u64) -> io::Result<()> {
        let is_masked = self.bad_blocks.lock().last().is_some_and(|block| position < block + BLOCK_BYTES);
        if is_masked && position < self.length()? { Err(rejection()) } else { Ok(()) }
    }

    /// Returns `None` if a part of the range is unreadable.
    fn try_read(&self, buffer: &mut [u8], offset: u64) -> io::Result<Option<usize>> {
        let blocks = offset - offset % BLOCK_BYTES..offset + buffer.len() as u64;
        if self.bad_blocks.lock().range(blocks).next().is_some() {
            return Ok(None);
        }
        match read_full_at(&*self.inner, buffer, offset) {
            Err(error) if is_unreadable(&error) => Ok(None),
            read => read.map(Some),
        }
    }
}

impl File for MaskedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        if let Some(read) = self.try_read(buffer, offset)? {
            return Ok(read);
        }
        let end = self.length()?.min(offset + buffer.len() as u64);
        let mut position = offset;
        while position < end {
            let block = position - position % BLOCK_BYTES;
            let part = &mut buffer[(position - offset) as usize..(end.min(block + BLOCK_BYTES) - offset) as usize];
            match self.try_read(part, position)? {
                Some(0) => break,
                Some(read) => position += read as u64,
                None => {
                    self.bad_blocks.lock().insert(block);
                    part.fill(MASK);
                    position += part.len() as u64;
                }
            }
        }
        Ok((position - offset) as usize)
    }

    fn bypass_cache(&self) -> bool {
        self.inner.bypass_cache()
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.write_all_at(bytes, offset)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        if !self.may_lose_data {
            self.check_readable_from(length)?;
        }
        self.inner.set_length(length)
    }

    fn preallocate(&self, length: u64) -> io::Result<()> {
        self.inner.preallocate(length)
    }

    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.inner.sync_data()
    }
}

/// Masks the unreadable blocks of one log's segments while the log is opened. Once a block is masked, truncating it
/// fails, and so does removing or renaming any segment, unless `may_lose_data` is set.
#[derive(Debug)]
pub(crate) struct MaskedFs {
    pub(crate) inner: Arc<dyn FileSystem>,
    segments: Mutex<BTreeMap<PathBuf, BadBlocks>>,
    may_lose_data: bool,
}

impl MaskedFs {
    pub(crate) fn new(inner: Arc<dyn FileSystem>, may_lose_data: bool) -> MaskedFs {
        MaskedFs { inner, segments: Mutex::default(), may_lose_data }
    }

    /// Returns the position at which the segment's last masked block ends, if there is one.
    pub(crate) fn masked_end(&self, path: &Path) -> Option<u64> {
        self.segments.lock().get(path).and_then(|blocks| blocks.lock().last().map(|block| block + BLOCK_BYTES))
    }

    fn check_removal(&self, path: &Path) -> io::Result<()> {
        let is_protected = !self.may_lose_data
            && path.file_name().is_some_and(|name| {
                [".log", ".log.swap"].iter().any(|suffix| name.as_encoded_bytes().ends_with(suffix.as_bytes()))
            })
            && self.segments.lock().values().any(|blocks| !blocks.lock().is_empty());
        if is_protected { Err(rejection()) } else { Ok(()) }
    }
}

impl FileSystem for MaskedFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let inner = self.inner.open(path, mode)?;
        if segment_base_offset(path).is_none() {
            return Ok(inner);
        }
        let bad_blocks = Arc::clone(self.segments.lock().entry(path.to_owned()).or_default());
        Ok(Arc::new(MaskedFile { inner, bad_blocks, may_lose_data: self.may_lose_data }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check_removal(from)?;
        self.check_removal(to)?;
        self.inner.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.check_removal(path)?;
        self.inner.remove_file(path)
    }

    fn create_directories(&self, path: &Path) -> io::Result<()> {
        self.inner.create_directories(path)
    }

    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>> {
        self.inner.list_matching(path, is_wanted)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.hard_link(from, to)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.inner.remove_directory(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        self.inner.sync_directory(path)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.inner.exists(path)
    }

    fn modified(&self, path: &Path) -> io::Result<WallTime> {
        self.inner.modified(path)
    }

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()> {
        self.inner.set_modified(path, time)
    }

    fn space(&self, path: &Path) -> io::Result<VolumeSpace> {
        self.inner.space(path)
    }

    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>> {
        self.inner.open_volume(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.inner.lock(path)
    }

    fn open_files(&self) -> Option<&Arc<OpenFiles>> {
        self.inner.open_files()
    }
}
