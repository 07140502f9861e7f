//! Everything that a controller keeps on its disk.
//!
//! `log_store` keeps Raft's log and vote in the key-value store, and `identity` keeps the member's Raft id and cluster
//! there. `acknowledgements` records the last entry that each member has acknowledged. `state_machine` replays entries
//! into the metadata image, writes the image to a `snapshot_file`, and publishes it through `feed`. `salvage` recovers
//! from a corrupt directory, `restoration` from a deleted one, and `inspection` examines one without changing it.

pub(super) mod acknowledgements;
#[cfg(test)]
mod corruption_tests;
pub(super) mod feed;
pub(super) mod identity;
pub(super) mod inspection;
pub(super) mod log_store;
mod permissions;
#[cfg(test)]
mod power_cut_tests;
pub(super) mod restoration;
#[cfg(test)]
mod restoration_tests;
pub(super) mod salvage;
mod shortage;
pub(super) mod snapshot_file;
pub(super) mod state_machine;
pub(super) mod stopped;
mod store_upgrade;
#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;
use std::sync::Arc;

use acknowledgements::Acknowledgements;
use feed::MetadataFeed;
use identity::{Identity, IdentityError};
use log_store::{LogStore, check_values};
use permissions::restrict_to_owner;
use raftsman_env::disk;
use raftsman_env::process::substitute;
use raftsman_types::{BrokerId, DirectoryId};
use restoration::{Reclaim, RestoringStore};
use shortage::shortage;
use snapshot_file::SnapshotDirectory;
use state_machine::StateMachine;
use store_upgrade::open_store;

use crate::raft::kv::{GroupCommit, MemoryStore, MetaStore, corruption, is_corruption, is_unreadable};

/// The subdirectories of the metadata directory. A controller without the `store` subdirectory has no metadata.
pub const METADATA_DIRECTORIES: [&str; 2] = [STORE, SNAPSHOTS];
const STORE: &str = "store";
const SNAPSHOTS: &str = "snapshots";

/// Why a controller's metadata directory cannot be used, and what to do about it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OpenError {
    #[error("{reason}\n{}", what_to_do(path))]
    Unusable { path: std::path::PathBuf, reason: io::Error },
    /// The directory is corrupt. The message suggests no remedy, because the remedy depends on whether there are other
    /// controllers.
    #[error("{}: {reason}", path.display())]
    Corrupt { path: std::path::PathBuf, reason: io::Error },
    /// Like `Corrupt`, but the files may be intact.
    #[error("{0}")]
    Unreadable(io::Error),
    /// The process lacks a resource or a permission. That does not mean that the directory is corrupt.
    #[error(
        "{reason}\nThe metadata log in {path} cannot be opened for lack of {lacks}. Its contents are intact: \
         {remedy}, and start the node again."
    )]
    Lacks {
        path: std::path::PathBuf,
        reason: io::Error,
        /// The missing resource or permission, such as "disk space".
        lacks: &'static str,
        remedy: &'static str,
    },
    /// The directory is intact but belongs to another node.
    #[error("the metadata log in {path} cannot be used by this node: {reason}")]
    NotOurs { path: std::path::PathBuf, reason: IdentityError },
}

impl OpenError {
    pub(super) fn of(path: &Path, reason: io::Error) -> OpenError {
        let path = path.to_owned();
        let lack = match reason.kind() {
            io::ErrorKind::PermissionDenied => {
                Some(("file permissions", "make the node's user the owner of the data directory (chown -R)"))
            }
            io::ErrorKind::ReadOnlyFilesystem => Some(("write access", "mount the volume read-write")),
            io::ErrorKind::OutOfMemory | io::ErrorKind::WouldBlock => {
                Some(("memory or threads", "raise the limits of the process (ulimit -v, ulimit -u)"))
            }
            _ => shortage(&reason),
        };
        match lack {
            Some((lacks, remedy)) => OpenError::Lacks { path, reason, lacks, remedy },
            None if is_unreadable(&reason) => OpenError::Unreadable(reason),
            None if is_corruption(&reason) => OpenError::Corrupt { path, reason },
            None => OpenError::Unusable { path, reason },
        }
    }
}

/// Returns advice for an operator whose metadata directory cannot be opened.
fn what_to_do(path: &Path) -> String {
    let path = path.display();
    format!(
        "The metadata log in {path} cannot be opened. If another process uses it, stop that one. Otherwise, if a \
         majority of the other controllers is up, stop this node, move {path} away and start it again: it rejoins as \
         a new member and copies the metadata from them. If this is the only controller, restore {path} from a \
         backup."
    )
}

/// An opened metadata directory.
pub(crate) struct Storage {
    pub identity: Identity,
    pub log: LogStore,
    pub acknowledgements: Acknowledgements,
    /// The state machine, initialized from the newest snapshot.
    pub state_machine: StateMachine,
    /// Publishes the applied metadata to the parts of the controller outside the Raft module.
    pub feed: Arc<MetadataFeed>,
    /// `None` if the store is not on a real disk.
    files: Option<Arc<RestoringStore>>,
}

impl Storage {
    /// Opens or creates a metadata directory, with the store in `store/` and snapshots in
    /// `snapshots/`.
    ///
    /// # Errors
    /// The directory cannot be used. The error says what to do.
    pub fn open(
        path: &Path,
        node_id: BrokerId,
        directory_id: DirectoryId,
        cluster_id: Option<&str>,
    ) -> Result<Storage, OpenError> {
        let unusable = |reason| OpenError::of(path, reason);
        if !path.is_dir() {
            std::fs::create_dir_all(path).map_err(unusable)?;
            std::fs::File::open(path.join("..")).and_then(|parent| disk::sync_all(&parent)).map_err(unusable)?;
        }
        // sled creates its files with default permissions, so access to the directory is restricted first.
        restrict_to_owner(path);
        let mut files = None;
        let store: Arc<dyn MetaStore> = match substitute::<Arc<MemoryStore>>() {
            // Like the real store, it makes what it finds durable.
            Some(simulated) => simulated.sync().map(|()| simulated).map_err(unusable)?,
            None => {
                let store = open_store(&path.join(STORE)).map_err(unusable)?;
                files.insert(Arc::new(RestoringStore::new(path, store))).clone()
            }
        };
        check_values(&*store).map_err(unusable)?;
        let commit = Arc::new(GroupCommit::start(store.clone()).map_err(unusable)?);
        Ok(Storage { files, ..Storage::on_store(store, commit, path, node_id, directory_id, cluster_id)? })
    }

    /// From now on, each flush restores deleted files. Returns `None` if the store is not on a real disk.
    pub fn restore_if_deleted(&self, reclaim: Reclaim) -> Option<Arc<RestoringStore>> {
        self.files.clone().inspect(|files| files.watch(self.state_machine.snapshots().clone(), reclaim))
    }

    /// Like `open`, for a store that is already open.
    pub(super) fn on_store(
        store: Arc<dyn MetaStore>,
        commit: Arc<GroupCommit>,
        path: &Path,
        node_id: BrokerId,
        directory_id: DirectoryId,
        cluster_id: Option<&str>,
    ) -> Result<Storage, OpenError> {
        let unusable = |reason| OpenError::of(path, reason);
        let identity =
            Identity::open(store.clone(), commit.clone(), node_id, directory_id, cluster_id).map_err(|reason| {
                match reason {
                    IdentityError::Io(reason) => unusable(reason),
                    reason => OpenError::NotOurs { path: path.to_owned(), reason },
                }
            })?;
        let feed = Arc::new(MetadataFeed::default());
        let snapshots = SnapshotDirectory::open(path.join(SNAPSHOTS)).map_err(unusable)?;
        std::fs::File::open(path).and_then(|directory| disk::sync_all(&directory)).map_err(unusable)?;
        let progress = snapshots.progress().clone();
        let state_machine = StateMachine::open(snapshots, feed.clone()).map_err(unusable)?;
        let acknowledgements = Acknowledgements::open(store.clone(), commit.clone()).map_err(unusable)?;
        let log = LogStore::new(store, commit).with_snapshots(progress);
        check_no_gap(log.purged_index().map_err(unusable)?, state_machine.applied_index()).map_err(unusable)?;
        restrict_to_owner(path);
        Ok(Storage { identity, log, acknowledgements, state_machine, feed, files: None })
    }
}

/// Checks that no entries are missing between the snapshot and the log. Earlier releases could lose such entries: they
/// purged the log while the snapshot was still being written, and the node could be killed in between.
fn check_no_gap(purged: Option<u64>, in_snapshot: Option<u64>) -> io::Result<()> {
    if purged <= in_snapshot {
        return Ok(());
    }
    let name = |index: Option<u64>| index.map_or_else(|| "nothing".to_owned(), |index| format!("entry {index}"));
    let what = format!("the log is purged up to {}, its snapshot ends with {}", name(purged), name(in_snapshot));
    Err(corruption("directory", what))
}
