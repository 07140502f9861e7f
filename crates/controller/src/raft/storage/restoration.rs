//! Writes the metadata again if its files are deleted while the controller runs.
//!
//! A deleted file stays readable and writable for a process that has it open, so no write fails. Each flush therefore
//! checks that the files are still in place before anything is acknowledged, and otherwise copies them back.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use raftsman_env::sync::{Mutex, RwLock};
use raftsman_env::time::Instant;
use raftsman_env::{disk, thread};

use super::STORE;
use super::permissions::restrict_to_owner;
use super::salvage::set_aside;
use super::snapshot_file::SnapshotDirectory;
use super::store_upgrade::{copy_store, remove_if_exists};
use crate::raft::kv::{MetaStore, Presence, SledStore, Visit, Write};

const RETRY: Duration = Duration::from_millis(500);

/// Checks that the data directory around the metadata is still this node's, and may repair it. After an error, nothing
/// is written there, and the controller stops.
#[derive(Clone)]
pub struct Reclaim(pub Arc<dyn Fn() -> io::Result<()> + Send + Sync>);

impl fmt::Debug for Reclaim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Reclaim")
    }
}

/// What has followed the last deletion of the metadata's files.
#[derive(Debug, Clone)]
pub enum Restoration {
    /// The error of the last attempt. No flush ends until one succeeds.
    Failing(String),
    Done(Instant),
}

pub(crate) struct RestoringStore {
    path: PathBuf,
    store: RwLock<SledStore>,
    /// Set once the controller runs.
    watched: OnceLock<(SnapshotDirectory, Reclaim)>,
    last: Mutex<Option<Restoration>>,
}

impl RestoringStore {
    /// `path` is the metadata directory.
    pub(super) fn new(path: &Path, store: SledStore) -> RestoringStore {
        RestoringStore {
            path: path.to_owned(),
            store: RwLock::new(store),
            watched: OnceLock::new(),
            last: Mutex::default(),
        }
    }

    pub(super) fn watch(&self, snapshots: SnapshotDirectory, reclaim: Reclaim) {
        self.watched.get_or_init(|| (snapshots, reclaim));
    }

    pub fn last_restoration(&self) -> Option<Restoration> {
        self.last.lock().clone()
    }

    /// Blocks on the disk.
    pub fn is_in_place(&self) -> bool {
        let has_snapshot = self.watched.get().is_none_or(|(snapshots, _)| snapshots.is_in_place());
        has_snapshot && self.store.read().presence().is_ok_and(|presence| presence == Presence::InPlace)
    }

    /// Retries without a limit, because stopping would discard the last copy of the metadata.
    fn keep_in_place(&self, snapshots: &SnapshotDirectory, Reclaim(reclaim): &Reclaim) -> io::Result<()> {
        let path = self.path.display();
        loop {
            let presence = self.store.read().presence()?;
            match presence {
                Presence::InPlace if snapshots.is_in_place() => return Ok(()),
                Presence::Moved => {
                    return Err(io::Error::other(format!("{path} has been moved or unmounted: put it back")));
                }
                Presence::InPlace | Presence::Deleted => reclaim()?,
            }
            match self.restore(snapshots, presence) {
                Ok(()) => {
                    tracing::error!("files in {path} were deleted, so this controller has written them again");
                    *self.last.lock() = Some(Restoration::Done(Instant::now()));
                }
                Err(error) => {
                    let earlier = self.last.lock().replace(Restoration::Failing(error.to_string()));
                    if !matches!(earlier, Some(Restoration::Failing(_))) {
                        tracing::error!("files in {path} were deleted, and cannot be written again yet: {error}");
                    }
                    thread::sleep(RETRY); // tidy: this is the flush thread, and no flush may end meanwhile
                }
            }
        }
    }

    fn restore(&self, snapshots: &SnapshotDirectory, presence: Presence) -> io::Result<()> {
        let (target, copy) = (self.path.join(STORE), self.path.join(STORE).with_extension("copy"));
        fs::create_dir_all(&self.path)?;
        restrict_to_owner(&self.path);
        disk::sync_all(&File::open(self.path.join(".."))?)?;
        if presence == Presence::InPlace {
            return snapshots.restore();
        }
        // Another store is in this one's place, such as a restored backup.
        if target.join("db").try_exists()? {
            set_aside(&self.path)?;
        }
        let mut store = self.store.write();
        remove_if_exists(&copy)?;
        copy_store(&store, &copy)?;
        snapshots.restore()?;
        remove_if_exists(&target)?;
        fs::rename(&copy, &target)?;
        *store = SledStore::open(&target)?;
        restrict_to_owner(&self.path);
        Ok(())
    }
}

impl MetaStore for RestoringStore {
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.store.read().get(key)
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
        self.store.read().scan(from, to, visit)
    }

    fn last(&self, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        self.store.read().last(from, to)
    }

    fn write(&self, batch: Vec<Write>) -> io::Result<()> {
        self.store.read().write(batch)
    }

    fn sync(&self) -> io::Result<()> {
        self.store.read().sync()?;
        self.watched.get().map_or(Ok(()), |(snapshots, reclaim)| self.keep_in_place(snapshots, reclaim))
    }
}
