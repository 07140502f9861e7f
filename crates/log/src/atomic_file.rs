//! Atomic replacement of small files: after a crash either the old or the new content is there,
//! never a mix.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::error::{IoContext, StorageError};
use crate::fs::{FileSystem, OpenMode, read_full_at};

/// Suffix of a file that has not been renamed into place yet. Opening a log removes any such files left by a crash.
pub(crate) const TEMPORARY_SUFFIX: &str = ".tmp";

/// The maximum size of a checkpoint or snapshot file, enough for a million lines with the longest topic names. A larger
/// file is rejected as invalid.
pub(crate) const MAX_SMALL_FILE_BYTES: u64 = 256 << 20;

/// Writes and syncs a temporary file, renames it into place and syncs the directory.
pub(crate) fn write_atomically(fs: &dyn FileSystem, path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
    write_renamed(fs, path, bytes, true)?;
    let directory = parent(path);
    fs.sync_directory(directory).sync_context(directory)
}

/// Writes a temporary file and renames it into place. With `sync`, the content is synced before the rename. The
/// directory is never synced, so a power failure may undo the rename.
pub(crate) fn write_renamed(fs: &dyn FileSystem, path: &Path, bytes: &[u8], sync: bool) -> Result<(), StorageError> {
    let temporary = write_temporary(fs, path, bytes, sync)?;
    fs.rename(&temporary, path).context("rename into place", path).inspect_err(|_| discard(fs, &temporary))
}

/// Writes the temporary file for `path`, and returns its path.
pub(crate) fn write_temporary(
    fs: &dyn FileSystem,
    path: &Path,
    bytes: &[u8],
    sync: bool,
) -> Result<PathBuf, StorageError> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(TEMPORARY_SUFFIX);
    let temporary = PathBuf::from(temporary);
    write_new(fs, &temporary, bytes, sync).inspect_err(|_| discard(fs, &temporary))?;
    Ok(temporary)
}

fn discard(fs: &dyn FileSystem, temporary: &Path) {
    if let Err(left) = remove_if_exists(fs, temporary) {
        // The error is only logged, because a leftover temporary file is never read. The removal just frees disk space.
        tracing::warn!(error = %left, "could not remove an incomplete temporary file");
    }
}

fn write_new(fs: &dyn FileSystem, temporary: &Path, bytes: &[u8], sync: bool) -> Result<(), StorageError> {
    let file = fs.open(temporary, OpenMode::Truncate).context("create", temporary)?;
    file.write_all_at(bytes, 0).context("write", temporary)?;
    // Some file systems report a full disk only at the fsync. A failed fsync is normally fatal (`sync_context`), but
    // nothing relies on this temporary file yet. So use `context`, which treats a full disk as a transient error.
    if sync { file.sync_data().context("write out", temporary) } else { Ok(()) }
}

/// Reads a small file completely. Returns `None` if it does not exist.
pub(crate) fn read_small(fs: &dyn FileSystem, path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    let file = match fs.open(path, OpenMode::Read) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(StorageError::new("open", path, error)),
    };
    let length = file.length().context("read", path)?;
    if length > MAX_SMALL_FILE_BYTES {
        let reason = format!("the file has {length} bytes, over the limit of {MAX_SMALL_FILE_BYTES}");
        return Err(StorageError::new("read", path, io::Error::other(reason)));
    }
    let mut bytes = vec![0; length as usize];
    let read = read_full_at(&*file, &mut bytes, 0).context("read", path)?;
    bytes.truncate(read);
    Ok(Some(bytes))
}

/// Like [`read_small`], for a file that is rebuilt if it is corrupt. An unreadable file gets invalid content.
pub(crate) fn read_rebuildable(fs: &dyn FileSystem, path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    match read_small(fs, path) {
        Err(error) if error.is_unreadable() => {
            tracing::warn!("{error}; the file is treated as corrupt");
            Ok(Some(vec![0xff]))
        }
        read => read,
    }
}

/// Renames an empty file whose name is its only content. Creates `to` if there is no such file. Nothing is synced.
pub(crate) fn move_marker(fs: &dyn FileSystem, from: Option<&Path>, to: &Path) -> Result<(), StorageError> {
    match from.map_or(Err(ErrorKind::NotFound.into()), |from| fs.rename(from, to)) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            fs.open(to, OpenMode::Create).map(drop).context("create", to)
        }
        renamed => renamed.context("rename into place", to),
    }
}

pub(crate) fn remove_if_exists(fs: &dyn FileSystem, path: &Path) -> Result<(), StorageError> {
    match fs.remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(StorageError::new("remove", path, error)),
        _ => Ok(()),
    }
}

pub(crate) fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}
