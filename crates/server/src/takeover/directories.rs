//! Determines whether a node's directories belong to Kafka or Raftsman, locks them, and marks their
//! owner.
//!
//! The mark is in `meta.properties`. The mark in `metadata.log.dir` is written first and removed last, because
//! Kafka does not start without that directory.

use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use raftsman_config::ServerConfig;
use raftsman_controller::METADATA_DIRECTORIES;
use raftsman_env::random::random;
use raftsman_log::StateFile;
use raftsman_log::dir::{CleanShutdown, DirectoryError, Handover, LogDirectory, MetaProperties};
use raftsman_log::fs::RealFs;
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, Uuid};

use super::{TakeoverError, kafka_log};
use crate::layout::METADATA_DIRECTORY;
use crate::links;
use crate::mount_points::require_mounted;

const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    /// Includes directories that are new or only formatted.
    Raftsman,
    Kafka,
    /// Claimed from Kafka by a node that has not joined its cluster yet.
    Arriving,
    /// A rollback to Kafka is in progress.
    Leaving,
}

/// A node's directories, `metadata.log.dir` first.
#[derive(Debug)]
pub(super) struct NodeDirectories {
    node_id: BrokerId,
    entries: Vec<Entry>,
    locks: Vec<LogDirectory>,
}

#[derive(Debug)]
struct Entry {
    path: PathBuf,
    has_replicas: bool,
    /// The error if `meta.properties` cannot be read.
    properties: Result<Option<MetaProperties>, String>,
}

impl Entry {
    fn known(&self) -> Option<&MetaProperties> {
        self.properties.as_ref().ok()?.as_ref()
    }

    fn handover(&self) -> Option<Handover> {
        self.known()?.handover
    }

    fn has_joined(&self) -> bool {
        self.known().is_some_and(|properties| properties.has_joined)
    }

    fn has_kafka_log(&self) -> bool {
        !self.belongs_to_raftsman() && kafka_log::exists(&self.path.join(METADATA_DIRECTORY))
    }

    fn belongs_to_raftsman(&self) -> bool {
        self.handover().is_some() || self.has_joined()
    }

    fn properties_contain(&self, text: &str) -> bool {
        fs::read_to_string(self.path.join("meta.properties")).is_ok_and(|all| all.replace(' ', "").contains(text))
    }

    /// Whether a broker other than Raftsman has stored records here. By the time that Raftsman stores records, it
    /// has joined a cluster or has a journal.
    fn has_foreign_records(&self) -> bool {
        let entries = |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten();
        let has_records = |file: fs::DirEntry| {
            file.path().extension().is_some_and(|end| end == "log") && file.metadata().is_ok_and(|it| it.len() > 0)
        };
        let is_foreign =
            |properties: &MetaProperties| properties.cluster_id.is_some() || properties.directory_id.is_none();
        self.known().is_some_and(is_foreign)
            && !self.properties_contain("+journal")
            && entries(&self.path).any(|directory| entries(&directory.path()).any(has_records))
    }
}

impl NodeDirectories {
    /// Reads the directories without locking or changing them.
    pub fn read(config: &ServerConfig) -> NodeDirectories {
        let log_dirs = if config.roles.broker { &config.log_dirs[..] } else { &[] };
        let others = log_dirs.iter().filter(|path| **path != config.metadata_log_dir);
        let entries = [&config.metadata_log_dir].into_iter().chain(others).map(|path| Entry {
            path: path.clone(),
            has_replicas: log_dirs.contains(path),
            properties: MetaProperties::read(&RealFs::new(), path).map_err(|error| error.to_string()),
        });
        NodeDirectories { node_id: BrokerId(config.node_id), entries: entries.collect(), locks: Vec::new() }
    }

    /// Locks the directories, and reads them again. Only a missing `metadata.log.dir` is created.
    ///
    /// # Errors
    /// Another process uses one, its disk is not mounted, or this user cannot write there.
    pub fn lock(config: &ServerConfig) -> Result<NodeDirectories, TakeoverError> {
        let before = NodeDirectories::read(config);
        before.entries.iter().try_for_each(|entry| require_mounted(&entry.path)).map_err(TakeoverError::of)?;
        links::check(before.log_dirs(), Some(&config.metadata_log_dir)).map_err(TakeoverError::of)?;
        let existing = before.entries.iter().filter(|it| it.path.exists() || it.path == config.metadata_log_dir);
        let locks = existing.map(|Entry { path, .. }| match LogDirectory::open(Arc::new(RealFs::new()), path) {
            Ok(locked) => Ok(locked),
            Err(DirectoryError::InUse { .. }) => Err(TakeoverError(format!(
                "data directory {} is locked, so Kafka or Raftsman still runs on it: stop that on all nodes; nothing was changed",
                path.display()
            ))),
            Err(error) => Err(TakeoverError(format!("{error}; run this as the user who owns {}", path.display()))),
        });
        let locks = locks.collect::<Result<_, _>>()?;
        Ok(NodeDirectories { locks, ..NodeDirectories::read(config) })
    }

    /// # Errors
    /// The directories are Kafka's, but not in a form that can be taken over.
    pub fn owner(&self) -> Result<Owner, TakeoverError> {
        let (first, entries) = (&self.entries[0], || self.entries.iter());
        if entries().any(|entry| entry.handover() == Some(Handover::ToKafka)) {
            return Ok(Owner::Leaving);
        }
        let has_raftsman = entries().any(Entry::belongs_to_raftsman) || self.has_raftsman_log();
        // Kafka's files remain after a takeover, so they prove nothing if `meta.properties` is missing or unreadable.
        if first.has_kafka_log() && (first.known().is_some() || !has_raftsman) {
            return Ok(Owner::Kafka);
        }
        if first.handover().is_some() && !entries().any(Entry::has_joined) {
            return Ok(Owner::Arriving);
        }
        if has_raftsman { Ok(Owner::Raftsman) } else { self.reject_foreign().map(|()| Owner::Raftsman) }
    }

    /// Prevents a node from opening the logs of a Kafka broker whose metadata log it cannot find.
    fn reject_foreign(&self) -> Result<(), TakeoverError> {
        let expected = self.entries[0].path.display();
        if let Some(Entry { path, .. }) = self.entries.iter().find(|entry| entry.has_kafka_log()) {
            let path = path.display();
            return Err(TakeoverError(format!(
                "Kafka's metadata log is in {path}, but this node looks for it in {expected}: set metadata.log.dir={path}"
            )));
        }
        let Some(entry) = self.entries.iter().find(|entry| entry.has_foreign_records()) else { return Ok(()) };
        let path = entry.path.display();
        // A broker that has migrated keeps version 0, but has a metadata log.
        Err(TakeoverError(match entry.properties_contain("version=0") {
            true => format!(
                "data directory {path} belongs to a Kafka with ZooKeeper, which has the metadata; nothing was changed. Migrate \
                 that cluster to KRaft with Kafka 3.9 and take it over then, or give this node empty directories and copy with \
                 `raftsman link` or MirrorMaker 2 (see `raftsman docs moving-from-kafka`). If it has migrated, set \
                 Kafka's metadata.log.dir"
            ),
            false => format!(
                "data directory {path} has Kafka's records, but {expected} has no metadata log; nothing was changed: set \
                 Kafka's metadata.log.dir, and mount it"
            ),
        }))
    }

    /// Returns the cluster ID. Like Kafka, this requires every directory to be formatted for this node.
    ///
    /// # Errors
    /// A directory is not formatted for this node and cluster, or cannot be read.
    pub fn cluster_id(&self, owner: Owner) -> Result<String, TakeoverError> {
        let mut found: Option<(&Path, &str)> = None;
        for entry in &self.entries {
            let path = entry.path.display();
            let reject = |why: String| Err(TakeoverError(format!("data directory {path} {why}")));
            let properties = match entry.properties.as_ref().map_err(TakeoverError::of)? {
                Some(properties) => properties,
                // A broker-only Raftsman node does not use a separate `metadata.log.dir`.
                None if !entry.has_replicas && matches!(owner, Owner::Raftsman | Owner::Leaving) => continue,
                None => return reject("has no meta.properties: mount its disk, or take it out of the settings".into()),
            };
            if properties.node_id != self.node_id {
                return reject(format!(
                    "belongs to node {}, not {}: correct node.id",
                    properties.node_id, self.node_id
                ));
            }
            if owner == Owner::Kafka && (properties.has_joined || properties.handover.is_some()) {
                return reject("is Raftsman's, but the metadata log is Kafka's: give the node Kafka's log.dirs".into());
            }
            match (found, properties.cluster_id.as_deref()) {
                (Some((other, one)), Some(id)) if one != id => {
                    return reject(format!("belongs to cluster {id}, but {} to cluster {one}", other.display()));
                }
                (None, Some(id)) => found = Some((&entry.path, id)),
                _ => {}
            }
        }
        let nothing =
            || TakeoverError(format!("{} belongs to no cluster: check log.dirs", self.entries[0].path.display()));
        found.map(|(_, id)| id.to_owned()).ok_or_else(nothing)
    }

    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.entries.iter().map(|entry| entry.path.as_path())
    }

    pub fn log_dirs(&self) -> impl Iterator<Item = &Path> {
        self.entries.iter().filter(|entry| entry.has_replicas).map(|entry| entry.path.as_path())
    }

    pub fn log_dir_ids(&self) -> Vec<DirectoryId> {
        self.entries.iter().filter(|entry| entry.has_replicas).filter_map(|entry| entry.known()?.directory_id).collect()
    }

    pub fn metadata_directory_id(&self) -> DirectoryId {
        self.entries[0].known().and_then(|properties| properties.directory_id).unwrap_or(DirectoryId::ZERO)
    }

    pub fn metadata_directory(&self) -> PathBuf {
        self.entries[0].path.join(METADATA_DIRECTORY)
    }

    pub fn has_raftsman_log(&self) -> bool {
        self.metadata_directory().join(METADATA_DIRECTORIES[0]).exists()
    }

    /// Whether this is a broker that has closed its logs.
    pub fn was_stopped_cleanly(&self) -> bool {
        self.log_dirs().next().is_some() && self.log_dirs().all(|path| path.join(CLEAN_SHUTDOWN).exists())
    }

    /// Writes the handover mark to every directory, and assigns a directory ID where one is missing.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn mark(&mut self, cluster_id: &str, handover: Handover) -> Result<(), TakeoverError> {
        self.write_properties(cluster_id, Some(handover), true)
    }

    /// Returns the directories to Kafka. Kafka before 3.7 rejects directories whose `meta.properties` differ, as
    /// they do with directory IDs. Later releases add missing IDs.
    pub fn unmark(&mut self, cluster_id: &str, has_ids: bool) -> Result<(), TakeoverError> {
        self.write_properties(cluster_id, None, has_ids)
    }

    fn write_properties(
        &mut self,
        cluster_id: &str,
        handover: Option<Handover>,
        has_ids: bool,
    ) -> Result<(), TakeoverError> {
        let mut entries: Vec<&mut Entry> = self.entries.iter_mut().collect();
        if handover.is_none() {
            entries.reverse();
        }
        for entry in entries {
            let directory_id = entry.known().and_then(|properties| properties.directory_id);
            let marked = MetaProperties {
                cluster_id: Some(cluster_id.to_owned()),
                node_id: self.node_id,
                directory_id: has_ids.then(|| directory_id.unwrap_or_else(|| DirectoryId(Uuid::from_random(random())))),
                has_joined: handover.is_some() && entry.has_joined(),
                handover,
            };
            if entry.known() != Some(&marked) {
                marked.write(&RealFs::new(), &entry.path).map_err(TakeoverError::of)?;
                entry.properties = Ok(Some(marked));
            }
        }
        Ok(())
    }

    /// Completes the takeover of a broker whose `metadata.log.dir` has no replicas. Nothing else writes there, so
    /// the broker would otherwise be considered `Arriving` again once its other disks are replaced.
    pub fn mark_joined(&self) -> Result<(), TakeoverError> {
        let first = &self.entries[0];
        let Some(properties) = first.known().filter(|_| !first.has_replicas) else { return Ok(()) };
        MetaProperties { has_joined: true, ..properties.clone() }
            .write(&RealFs::new(), &first.path)
            .map_err(TakeoverError::of)
    }

    /// Removes the positions in an earlier metadata log, which would suspend deletion. Release 0.3.0 leaves their
    /// copies behind when it returns the directories to Kafka.
    pub fn remove_metadata_positions(&self) -> Result<(), TakeoverError> {
        let remove = |directory: &LogDirectory| StateFile::METADATA_POSITION.remove(&RealFs::new(), directory.path());
        self.locked_log_dirs().try_for_each(remove).map_err(TakeoverError::of)
    }

    /// Adds the broker epoch to the clean shutdown marker, which Kafka before 3.7 leaves empty. The epoch tells the
    /// controller that the replicas are complete.
    pub fn complete_clean_shutdown(&self, broker_epoch: BrokerEpoch) -> Result<(), TakeoverError> {
        let is_empty = |path: &Path| fs::metadata(path.join(CLEAN_SHUTDOWN)).is_ok_and(|file| file.len() == 0);
        let mut old = self.locked_log_dirs().filter(|directory| is_empty(directory.path()));
        old.try_for_each(|directory| directory.mark_clean_shutdown(CleanShutdown { broker_epoch }))
            .map_err(TakeoverError::of)
    }

    /// Transfers the files that root has created to the owner of each directory, who runs Kafka.
    pub fn return_to_owners(&self) -> Result<(), TakeoverError> {
        for path in self.paths().filter(|_| rustix::process::geteuid().is_root()) {
            let owner = fs::metadata(path).map_err(TakeoverError::at(path))?;
            if owner.uid() != 0 {
                chown_contents(path, (owner.uid(), owner.gid()), true).map_err(TakeoverError::at(path))?;
            }
        }
        Ok(())
    }

    pub fn locked_log_dirs(&self) -> impl Iterator<Item = &LogDirectory> {
        self.locks.iter().filter(|locked| self.log_dirs().any(|path| path == locked.path()))
    }
}

/// Skips files with several hard links, because the owner may have created those links. For the same reason, a
/// symbolic link is followed only to a directory of the owner, and not into its subdirectories.
fn chown_contents(directory: &Path, (user, group): (u32, u32), is_recursive: bool) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let found = entry.metadata()?;
        let is_linked_directory = found.is_symlink()
            && fs::metadata(entry.path()).is_ok_and(|target| target.is_dir() && target.uid() == user);
        if is_recursive && (found.is_dir() || is_linked_directory) {
            chown_contents(&entry.path(), (user, group), found.is_dir())?;
        }
        if found.uid() == 0 && (if found.is_dir() { is_recursive } else { found.nlink() == 1 }) {
            lchown(entry.path(), Some(user), Some(group))?;
        }
    }
    Ok(())
}
