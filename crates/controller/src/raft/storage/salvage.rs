//! Recovers from a corrupt metadata directory. The corrupt files are moved aside, never deleted.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::feed::MetadataFeed;
use super::log_store::read_entries;
use super::snapshot_file::SnapshotDirectory;
use super::state_machine::StateMachine;
use super::{SNAPSHOTS, STORE};
use crate::raft::kv::{SledStore, read_media, unless_corrupt};

/// The subdirectory that holds the salvaged snapshot until it is complete.
const SALVAGED: &str = "salvaged";

/// Moves the store and the snapshots into a new subdirectory, and returns its path.
pub(crate) fn set_aside(path: &Path) -> io::Result<PathBuf> {
    let mut number = 1;
    while path.join(format!("corrupt-{number}")).try_exists()? {
        number += 1;
    }
    let kept = path.join(format!("corrupt-{number}"));
    fs::create_dir(&kept)?;
    // Move the snapshots first. If the store were moved first and the process then crashed, the next start would create
    // an empty store next to the old snapshots.
    for name in [SNAPSHOTS, STORE] {
        if path.join(name).try_exists()? {
            fs::rename(path.join(name), kept.join(name))?;
            File::open(&kept)?.sync_all()?;
            File::open(path)?.sync_all()?;
        }
    }
    Ok(kept)
}

/// Opens a store that may be corrupt. If that fails, copies only sled's data file (`db`) to a new directory and opens
/// the copy, so that sled rebuilds its other files. Returns `None` if neither can be opened.
pub(super) fn open_for_salvage(store: &Path) -> io::Result<Option<SledStore>> {
    let opened = unless_corrupt(SledStore::open_incomplete(store))?;
    let copy = store.join(SALVAGED);
    if opened.is_some() || !store.join("db").try_exists()? {
        return Ok(opened);
    }
    if copy.try_exists()? {
        fs::remove_dir_all(&copy)?;
    }
    fs::create_dir(&copy)?;
    let mut readable = Vec::new();
    unless_corrupt(read_media(&store.join("db"), |db| {
        readable.clear();
        File::open(db)?.read_to_end(&mut readable)
    }))?;
    fs::write(copy.join("db"), readable)?;
    unless_corrupt(SledStore::open_incomplete(&copy))
}

/// Replaces the contents of a corrupt metadata directory with a single snapshot. The snapshot is built from the newest
/// existing snapshot, plus the following log entries up to the first corrupt entry. Returns the directory to which the
/// old files were moved.
///
/// # Errors
/// Nothing can be read, or the directory cannot be written.
pub(crate) async fn salvage(path: &Path) -> io::Result<PathBuf> {
    let salvaged = path.join(SALVAGED);
    if salvaged.try_exists()? {
        fs::remove_dir_all(&salvaged)?;
    }
    let target = SnapshotDirectory::open(salvaged.clone())?;
    let feed = Arc::<MetadataFeed>::default();
    let from_snapshot = StateMachine::open(SnapshotDirectory::open(path.join(SNAPSHOTS))?, feed.clone());
    let mut state = match unless_corrupt(from_snapshot)? {
        Some(state) => state,
        None => StateMachine::open(target.clone(), feed.clone())?,
    };
    if let Some(store) = open_for_salvage(&path.join(STORE))? {
        for index in state.applied_index().map_or(0, |index| index + 1).. {
            let read = unless_corrupt(read_entries(&store, index, index + 1, usize::MAX))?;
            let Some(entries) = read.filter(|entries| !entries.is_empty()) else { break };
            state.apply_entries(entries).await?;
        }
    }
    if feed.image().cluster_id.is_none() {
        return Err(io::Error::other("no metadata can be read from it: see `raftsman docs recovery lost-metadata`"));
    }
    state.write_snapshot_to(&target)?;
    let kept = set_aside(path)?;
    fs::rename(salvaged, path.join(SNAPSHOTS))?;
    fs::create_dir(path.join(STORE))?;
    File::open(path)?.sync_all()?;
    Ok(kept)
}
