use std::fs::{self, File};
use std::io;
use std::ops::ControlFlow;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_env::{disk, thread};

use super::corruption::corruption;
use super::flush_marker::{self, FlushMarker};
use super::{MAX_VALUE_BYTES, MetaStore, Visit, Write, platform, recovery};

/// The size of sled's page cache. A small cache is enough, because the Raft log is purged after each snapshot, and most
/// entries are read right after they are written.
const CACHE_BYTES: u64 = 2 << 20;
/// How long to wait for the lock of a store that was just closed in this process.
const LOCK_TIMEOUT: Duration = Duration::from_secs(3);

/// Where the open data file of a store is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::raft) enum Presence {
    InPlace,
    Moved,
    Deleted,
}

/// A [`MetaStore`] on sled 0.34.7, with additional flushing to make writes durable.
///
/// sled's own `flush` calls `sync_file_range`, which flushes neither the file's metadata nor the drive's write cache.
/// `sync` therefore also calls `fdatasync` on that file, and flushes the directory if sled has created a new file.
pub(in crate::raft) struct SledStore {
    db: sled::Db,
    data: File,
    directory: File,
    path: PathBuf,
    directory_changed: Mutex<Option<SystemTime>>,
    /// The number of batches ever written, which is stored with each batch. If this count is below the count in
    /// `flushed` at startup, sled has lost writes.
    writes: Mutex<u64>,
    flushed: Mutex<FlushMarker>,
}

impl SledStore {
    /// Opens the store in a directory, or creates it.
    ///
    /// # Errors
    /// Fails on a sled or I/O error, for example if another process has the store open. Returns a corruption error if
    /// the store has lost writes that it had flushed.
    pub fn open(path: &Path) -> io::Result<SledStore> {
        let store = SledStore::open_incomplete(path)?;
        let writes = *store.writes.lock();
        let flushed = store.flushed.lock().writes();
        if writes < flushed {
            return Err(corruption(
                "store",
                format_args!("it has lost the last {} of {flushed} writes", flushed - writes),
            ));
        }
        Ok(store)
    }

    /// Like [`SledStore::open`], but does not fail if the store has lost writes that it had flushed.
    pub fn open_incomplete(path: &Path) -> io::Result<SledStore> {
        fs::create_dir_all(path)?;
        if let Some(parent) = path.parent() {
            disk::sync_all(&File::open(parent)?)?;
        }
        let db = open_waiting_for_lock(path)?;
        let writes = db.get(flush_marker::NAME).map_err(of_sled)?.and_then(|sealed| flush_marker::decode(&sealed));
        let store = SledStore {
            db,
            writes: Mutex::new(writes.unwrap_or(0)),
            flushed: Mutex::new(FlushMarker::open(path)?),
            data: File::options().read(true).write(true).open(path.join("db"))?,
            directory: File::open(path)?,
            path: path.to_owned(),
            directory_changed: Mutex::new(None),
        };
        platform::set_synchronous(&store.data, true)?;
        // sled writes `conf` when it creates the store, but never flushes the file.
        disk::sync_all(&File::open(path.join("conf"))?)?;
        store.sync()?;
        Ok(store)
    }

    /// Whether the store must be rewritten with smaller values. sled keeps large pages as files in `blobs/` and never
    /// flushes them, so they are not durable. Returns true if such files exist, or if an earlier release wrote values
    /// over [`MAX_VALUE_BYTES`], which can produce such pages.
    pub fn has_large_pages(&self) -> io::Result<bool> {
        let has_files = match fs::read_dir(self.path.join("blobs")) {
            Ok(mut entries) => entries.next().transpose()?.is_some(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => false,
            Err(error) => return Err(error),
        };
        let mut has_values = false;
        self.scan(&[], &[u8::MAX], &mut |_, value| {
            has_values = value.len() > MAX_VALUE_BYTES;
            if has_values { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(has_files || has_values)
    }

    pub fn presence(&self) -> io::Result<Presence> {
        let open = self.data.metadata()?;
        match fs::metadata(self.path.join("db")) {
            Ok(found) if (found.dev(), found.ino()) == (open.dev(), open.ino()) => Ok(Presence::InPlace),
            // The file may have been deleted since `open` was read.
            _ if self.data.metadata()?.nlink() == 0 => Ok(Presence::Deleted),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(Presence::Moved),
        }
    }

    /// Passes a batch directly to sled. Unlike `write`, it neither checks the value sizes nor updates the write count.
    pub fn apply(&self, batch: Vec<Write>) -> io::Result<()> {
        let mut changes = sled::Batch::default();
        for write in batch {
            match write {
                Write::Put(key, value) => changes.insert(key, value),
                Write::Remove(key) => changes.remove(key),
            }
        }
        self.db.apply_batch(changes).map_err(of_sled)
    }

    fn sync_files(&self) -> io::Result<()> {
        self.db.flush().map_err(of_sled)?;
        disk::sync_data(&self.data)?;
        self.sync_directory_if_changed()
    }

    fn sync_directory_if_changed(&self) -> io::Result<()> {
        let modified = self.directory.metadata()?.modified()?;
        let mut known = self.directory_changed.lock();
        if *known != Some(modified) {
            disk::sync_all(&self.directory)?;
            *known = Some(modified);
        }
        Ok(())
    }
}

impl Drop for SledStore {
    /// Syncs the store. If the sync fails, leaks sled's handle, because dropping the last handle makes sled sync again
    /// and panic on failure. In a release build, that panic would abort the process before it has reported the original
    /// error.
    fn drop(&mut self) {
        // The flush marker stays as it is: after a failed sync, this one can succeed without writing anything.
        if let Err(error) = self.sync_files() {
            tracing::warn!(path = %self.path.display(), "the metadata store is left as it is, it cannot be flushed: {error}");
            std::mem::forget(self.db.clone());
        }
    }
}

/// Opens sled, waiting briefly for its file lock. If a controller is restarted within one process, the old store may
/// still hold that lock while its last references are dropped.
fn open_waiting_for_lock(path: &Path) -> io::Result<sled::Db> {
    let started = Instant::now();
    loop {
        match open_guarded(path) {
            // Retry while the file lock is held. sled reports a held lock as `ErrorKind::Other`. Operating system
            // errors never have that kind.
            Err(error) if error.kind() == io::ErrorKind::Other && started.elapsed() < LOCK_TIMEOUT => {
                thread::sleep(Duration::from_millis(10)); // tidy: a file lock cannot be waited on with a limit
            }
            opened => return opened,
        }
    }
}

fn open_guarded(path: &Path) -> io::Result<sled::Db> {
    recovery::prepare(path)?;
    // sled panics on some kinds of corruption, so convert a panic into a corruption error.
    let opened = raftsman_net::panics::contain("opening the metadata store", || sled_config(path).open());
    opened.map_err(|_| corruption("store", "sled cannot read it"))?.map_err(of_sled)
}

fn sled_config(path: &Path) -> sled::Config {
    let config = sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None);
    if !disk::is_disposable() {
        return config;
    }
    // sled does not sync a temporary store, and deletes it when the last clone of its configuration is dropped. One
    // clone is leaked, because a restarted node needs the store.
    let config = config.temporary(true);
    std::mem::forget(config.clone());
    config
}

/// Converts a sled error to an I/O error. File system errors are passed through, so that a full disk is not mistaken
/// for corruption.
fn of_sled(error: sled::Error) -> io::Error {
    match error {
        sled::Error::Io(error)
            if !matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData) =>
        {
            error
        }
        error => corruption("store", error),
    }
}

impl MetaStore for SledStore {
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.db.get(key).map_err(of_sled)?.map(|value| value.to_vec()))
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
        for entry in self.db.range(from..to) {
            let (key, value) = entry.map_err(of_sled)?;
            if let ControlFlow::Break(()) = visit(&key, &value) {
                break;
            }
        }
        Ok(())
    }

    fn last(&self, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        let last = self.db.range(from..to).next_back().transpose().map_err(of_sled)?;
        Ok(last.map(|(key, value)| (key.to_vec(), value.to_vec())))
    }

    fn write(&self, mut batch: Vec<Write>) -> io::Result<()> {
        for write in &batch {
            if let Write::Put(_, value) = write {
                assert!(value.len() <= MAX_VALUE_BYTES, "a value of {} bytes would leave sled's file", value.len());
            }
        }
        let mut writes = self.writes.lock();
        batch.push(Write::Put(flush_marker::NAME.into(), flush_marker::encode(*writes + 1)));
        self.apply(batch)?;
        *writes += 1;
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let writes = *self.writes.lock();
        self.sync_files()?;
        self.flushed.lock().advance(writes)
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;

    use super::*;

    #[test]
    fn closing_after_a_failed_sync_counts_no_write_as_flushed() {
        let home = tempfile::tempdir().unwrap();
        let mut store = SledStore::open(home.path()).unwrap();
        store.write(vec![Write::Put(b"key".to_vec(), Vec::new())]).unwrap();
        // A pipe cannot be synced.
        let data = std::mem::replace(&mut store.data, OwnedFd::from(io::pipe().unwrap().1).into());
        assert!(store.sync().is_err());
        store.data = data;
        drop(store);
        assert_eq!(FlushMarker::open(home.path()).unwrap().writes(), 0);
    }
}
