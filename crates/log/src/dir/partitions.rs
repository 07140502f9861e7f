use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use raftsman_types::{TopicId, TopicPartition, validate_topic_name};

use super::syncing::in_parallel;
use super::{DirectoryError, LogDirectory};
use crate::atomic_file::remove_if_exists;
use crate::error::{IoContext, LogError};
use crate::fs::{DanglingLink, DirectoryEntry, FileSystem};
use crate::log::{is_replica_file, read_topic_id};
use crate::storage::LogStorage;

pub(super) const DELETE_SUFFIX: &str = "-delete";
pub(super) const STRAY_SUFFIX: &str = "-stray";
const FUTURE_SUFFIX: &str = "-future";
/// The longest file name that common file systems allow.
const MAX_NAME_BYTES: usize = 255;
/// When partitions are listed, one extra thread is started per this many `partition.metadata` files to read.
const MIN_PARTITIONS_PER_THREAD: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionDirectory {
    pub topic: String,
    pub partition: i32,
    /// The topic's id, if `partition.metadata` exists.
    pub topic_id: Option<TopicId>,
    /// The error message if `partition.metadata` exists but has no valid topic id.
    pub malformed: Option<String>,
    pub path: PathBuf,
}

impl LogDirectory {
    /// Returns the partitions in the directory, ordered by name, without the metadata log of the controllers.
    pub fn partitions(&self) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        self.partitions_named(|_| true, partition_of)
    }

    /// Gives a replica without `partition.metadata` its topic ID back, if its other files record it.
    pub fn restore_topic_id(&self, replica: &mut PartitionDirectory) -> Result<(), DirectoryError> {
        if replica.topic_id.is_none() && self.has_records(&replica.path)? {
            let storage = LogStorage::new(self.fs.clone(), replica.path.as_path());
            replica.topic_id = crate::log::restore_topic_id(&storage)?;
        }
        Ok(())
    }

    /// Returns the future replicas, ordered by name: copies of partitions that were moving here from another log
    /// directory.
    pub fn future_partitions(&self) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        self.partitions_named(
            |name| name.ends_with(FUTURE_SUFFIX),
            |entry| future_of(&entry.name).filter(|_| entry.may_be_directory()),
        )
    }

    fn partitions_named(
        &self,
        is_wanted: fn(&str) -> bool,
        partition_of: fn(&DirectoryEntry) -> Option<TopicPartition>,
    ) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        let entries = self.fs.list_matching(&self.path, is_wanted).context("list", &self.path)?;
        let locate = |entry| Some((partition_of(entry)?, self.path.join(&entry.name), OnceLock::new()));
        let found: Vec<_> = entries.iter().filter_map(locate).collect();
        let threads = self.sync_parallelism.min(1 + found.len() / MIN_PARTITIONS_PER_THREAD);
        in_parallel(&found, threads, |(_, path, topic_id)| {
            topic_id.get_or_init(|| read_topic_id(&*self.fs, path));
        });
        let mut partitions = Vec::new();
        for (TopicPartition { topic, partition }, path, topic_id) in found {
            let (topic_id, malformed) = match topic_id.into_inner().expect("every topic id was read") {
                Ok(topic_id) => (topic_id, None),
                Err(error @ LogError::MalformedFile { .. }) => (None, Some(error.to_string())),
                Err(error) => return Err(error.into()),
            };
            partitions.push(PartitionDirectory { topic: topic.to_string(), partition, topic_id, malformed, path });
        }
        Ok(partitions)
    }

    /// Returns the directory name of an arbitrary partition, or `None` if there are no partitions. Needs no lock.
    pub fn any_partition(fs: &dyn FileSystem, path: &Path) -> Result<Option<String>, DirectoryError> {
        // Each listed entry costs a system call. So first list only the names that end in `-0`, and list all entries
        // only if that finds no partition.
        let filters: [fn(&str) -> bool; 2] = [|name| name.ends_with("-0"), |_| true];
        for is_wanted in filters {
            let entries = fs.list_matching(path, is_wanted).context("list", path)?;
            if let Some(entry) = entries.into_iter().find(|entry| partition_of(entry).is_some()) {
                return Ok(Some(entry.name));
            }
        }
        Ok(None)
    }

    /// Returns the path of a partition's directory, whether it exists or not.
    pub fn partition_path(&self, topic: &str, partition: i32) -> PathBuf {
        self.path.join(format!("{topic}-{partition}"))
    }

    /// Checks that a [partition's path](Self::partition_path) does not resolve to another topic's directory. On a
    /// case-insensitive file system, that happens if two topic names differ only in case.
    ///
    /// # Errors
    /// `CaseConflict`, or an I/O error.
    pub fn check_case(&self, path: &Path) -> Result<(), LogError> {
        if !self.is_case_insensitive || !self.fs.exists(path).context("check", path)? {
            return Ok(());
        }
        let name = path.file_name().unwrap_or_default();
        let entries = self.fs.list(&self.path).context("list", &self.path)?;
        match entries.into_iter().find(|entry| name != entry.name.as_str() && name.eq_ignore_ascii_case(&entry.name)) {
            Some(existing) => Err(LogError::CaseConflict { path: path.to_owned(), existing: existing.name }),
            None => Ok(()),
        }
    }

    /// Returns an unused path for a future replica, `<topic>-<partition>.<id>-future`, or `None` if that name is too
    /// long for a file system.
    pub fn future_path(&self, topic: &str, partition: i32, id: TopicId) -> Result<Option<PathBuf>, DirectoryError> {
        let name = format!("{topic}-{partition}");
        if name.len() + ending(0, FUTURE_SUFFIX).len() > MAX_NAME_BYTES {
            return Ok(None);
        }
        self.free_path(&name, id, FUTURE_SUFFIX).map(Some)
    }

    /// Renames a closed partition's directory durably.
    pub fn rename_partition(&self, from: &Path, to: &Path) -> Result<(), DirectoryError> {
        if from != to {
            self.fs.rename(from, to).context("rename", from)?;
            self.sync_names()?;
        }
        Ok(())
    }

    /// Syncs the log directory itself, which makes the creation, renaming and removal of its entries durable.
    pub fn sync_names(&self) -> Result<(), DirectoryError> {
        Ok(self.fs.sync_directory(&self.path).sync_context(&self.path)?)
    }

    /// Renames the directories of deleted partitions to `<topic>-<partition>.<id>-delete` durably, and
    /// removes the partitions from the checkpoint files. Their logs must be closed or dropped. Returns
    /// the new paths, for [`remove_retired`](LogDirectory::remove_retired). Each call syncs
    /// the checkpoint files, so pass all partitions in one call.
    pub fn retire_partitions(&self, directories: &[PathBuf]) -> Result<Vec<PathBuf>, DirectoryError> {
        self.set_aside(directories, DELETE_SUFFIX)
    }

    /// Renames the directories of partitions that are not in the cluster metadata to `<topic>-<partition>.<id>-stray`.
    /// Strays are never removed automatically, because the topic id in `partition.metadata` may be wrong, and the
    /// directory may hold the only copy of the records.
    pub fn set_strays_aside(&self, directories: &[PathBuf]) -> Result<Vec<PathBuf>, DirectoryError> {
        self.set_aside(directories, STRAY_SUFFIX)
    }

    fn set_aside(&self, directories: &[PathBuf], suffix: &str) -> Result<Vec<PathBuf>, DirectoryError> {
        let name_of = |path: &Path| path.file_name().and_then(|name| name.to_str()).unwrap_or_default().to_owned();
        let partition_of = |name: &str| parse_name(name).or_else(|| future_of(name));
        let partitions: Vec<_> = directories.iter().filter_map(|path| partition_of(&name_of(path))).collect();
        self.forget_offsets_if_there_is_space(&partitions)?;
        let mut renamed = Vec::with_capacity(directories.len());
        for directory in directories {
            let name = name_of(directory);
            let name = partition_of(&name).map_or(name, |partition| partition.to_string());
            let topic_id = read_topic_id(&*self.fs, directory).ok().flatten().unwrap_or(TopicId::ZERO);
            let aside = self.free_path(&name, topic_id, suffix)?;
            self.fs.rename(directory, &aside).context("rename", directory)?;
            renamed.push(aside);
        }
        self.sync_names()?;
        Ok(renamed)
    }

    pub(super) fn forget_offsets_if_there_is_space(&self, partitions: &[TopicPartition]) -> Result<(), DirectoryError> {
        match self.forget_offsets(partitions) {
            // The disk is too full to remove the partitions from the checkpoint files, so leave that to the next
            // checkpoint. The stale entries cannot harm a new log with the same name, because a new log has a
            // `recovery-point-cap` file, which overrides them.
            Err(error) if error.is_out_of_space() => {
                tracing::debug!("cannot remove the checkpointed offsets of partitions yet: {error}")
            }
            forgotten => forgotten?,
        }
        Ok(())
    }

    /// Returns an unused path of the form `<name>.<id><suffix>`. Kafka uses a random `<id>`, but any unused value
    /// works, so this method counts up from the topic id.
    pub(super) fn free_path(&self, name: &str, topic_id: TopicId, suffix: &str) -> Result<PathBuf, DirectoryError> {
        let mut unique = u128::from_be_bytes(topic_id.0.0);
        loop {
            let ending = ending(unique, suffix);
            let kept = name.len().min(MAX_NAME_BYTES - ending.len());
            let path = self.path.join(format!("{}{ending}", &name[..kept]));
            if !self.fs.exists(&path).context("check", &path)? {
                return Ok(path);
            }
            unique = unique.wrapping_add(1);
        }
    }

    /// Returns the directories of deleted partitions that still have to be removed, including those kept for an
    /// undelete.
    pub fn retired_partitions(&self) -> Result<Vec<PathBuf>, DirectoryError> {
        let entries = self.fs.list_matching(&self.path, |name| name.ends_with(DELETE_SUFFIX));
        let retired = entries.context("list", &self.path)?.into_iter().filter(DirectoryEntry::may_be_directory);
        Ok(retired.map(|entry| self.path.join(entry.name)).collect())
    }

    /// Removes up to `max_files` files from the directory of a deleted partition, and removes the directory once no
    /// replica files are left. Returns whether the directory is gone. If the directory is a symbolic link, the target
    /// directory and any unrelated files in it are preserved.
    pub fn remove_retired(&self, retired: &Path, max_files: usize) -> Result<bool, DirectoryError> {
        let entries = match self.fs.list(retired) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(true),
            Err(error) if DanglingLink::is_cause_of(&error) => {
                tracing::warn!("only the link to a deleted replica is removed, not its files: {error}");
                Vec::new()
            }
            listed => listed.context("list", retired)?,
        };
        let files: Vec<_> = entries.iter().filter(|entry| is_replica_file(entry)).collect();
        for file in files.iter().take(max_files) {
            remove_if_exists(&*self.fs, &retired.join(&file.name))?;
        }
        if files.len() > max_files {
            return Ok(false);
        }
        self.fs.remove_directory(retired).context("remove", retired)?;
        Ok(true)
    }
}

/// Returns the partition that a directory belongs to. Returns `None` for the metadata log of the controllers.
pub(super) fn partition_of(entry: &DirectoryEntry) -> Option<TopicPartition> {
    let partition = parse_name(&entry.name)?;
    (entry.may_be_directory() && &*partition.topic != "__cluster_metadata").then_some(partition)
}

/// Returns `.<id><suffix>`, which is appended to the directory name of a deleted, stray or future replica.
fn ending(id: u128, suffix: &str) -> String {
    format!(".{id:032x}{suffix}")
}

/// Parses the directory name of a future replica, `<topic>-<partition>.<id>-future`. The topic name may contain dots.
fn future_of(name: &str) -> Option<TopicPartition> {
    let (partition, id) = name.strip_suffix(FUTURE_SUFFIX)?.rsplit_once('.')?;
    let is_id = !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_id { parse_name(partition) } else { None }
}

/// Parses `<topic>-<partition>`.
fn parse_name(name: &str) -> Option<TopicPartition> {
    let (topic, partition) = name.rsplit_once('-')?;
    let digits = !partition.is_empty() && partition.bytes().all(|b| b.is_ascii_digit());
    if !digits || validate_topic_name(topic).is_err() {
        return None;
    }
    Some(TopicPartition { topic: topic.into(), partition: partition.parse().ok()? })
}
