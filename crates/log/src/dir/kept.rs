//! Kept replicas: replicas of deleted topics that stay on disk so that the topic can be undeleted.
//!
//! The directory name of a kept replica holds its checkpointed offsets, so keeping a replica takes one rename and works
//! on a full disk. The name ends in `-delete`, like that of any deleted replica. Kafka and earlier Raftsman releases
//! therefore remove the directory, and `retired_partitions` lists it.

use std::path::{Path, PathBuf};

use raftsman_types::{Offset, TopicId, TopicIdPartition, TopicPartition, Uuid, WallTime};

use super::partitions::DELETE_SUFFIX;
use super::{CheckpointEntry, DirectoryError, LogDirectory};
use crate::error::IoContext;

const PREFIX: &str = "kept_";

/// A replica of a deleted topic, closed, synced and kept so that the topic can be undeleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeptPartition {
    pub at: TopicIdPartition,
    pub deleted_at: WallTime,
    pub log_start_offset: Offset,
    pub high_watermark: Offset,
    pub log_end_offset: Offset,
}

impl KeptPartition {
    fn name(&self) -> String {
        let KeptPartition { at, deleted_at, log_start_offset: start, high_watermark, log_end_offset: end } = self;
        let id = u128::from_be_bytes(at.topic_id.0.0);
        format!("{PREFIX}{id:032x}-{}.{}_{start}_{high_watermark}_{end}{DELETE_SUFFIX}", at.partition, deleted_at.0)
    }

    /// Parses a directory name. Returns `None` if the directory is not a kept replica.
    pub fn of_path(path: &Path) -> Option<KeptPartition> {
        let name = path.file_name()?.to_str()?.strip_prefix(PREFIX)?.strip_suffix(DELETE_SUFFIX)?;
        let (partition, numbers) = name.split_once('.')?;
        let (id, partition) = partition.split_once('-')?;
        let topic_id = TopicId(Uuid(u128::from_str_radix(id, 16).ok()?.to_be_bytes()));
        let numbers: Vec<i64> = numbers.split('_').map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let [deleted_at, log_start_offset, high_watermark, log_end_offset] = numbers.try_into().ok()?;
        let at = TopicIdPartition { topic_id, partition: partition.parse().ok()? };
        Some(KeptPartition { at, deleted_at: WallTime(deleted_at), log_start_offset, high_watermark, log_end_offset })
    }
}

impl LogDirectory {
    pub fn kept_path(&self, kept: &KeptPartition) -> PathBuf {
        self.path.join(kept.name())
    }

    /// Keeps a deleted topic's replicas for an undelete: durably renames their directories to `kept_*` and removes them
    /// from the checkpoint files. [`retired_partitions`](LogDirectory::retired_partitions) lists them from then on.
    pub fn keep_partitions(&self, partitions: &[(TopicPartition, KeptPartition)]) -> Result<(), DirectoryError> {
        let names = Vec::from_iter(partitions.iter().map(|(name, _)| name.clone()));
        // After a crash, a recovery point without its directory would make a new topic of the same name look lost.
        match self.forget_recovery_points(&names) {
            Err(error) if error.is_out_of_space() => tracing::debug!("cannot remove recovery points yet: {error}"),
            forgotten => forgotten?,
        }
        for (name, kept) in partitions {
            let path = self.partition_path(&name.topic, name.partition);
            self.fs.rename(&path, &self.kept_path(kept)).context("rename", &path)?;
        }
        self.sync_names()?;
        // Remove the remaining entries only after the renames are durable. If a crash undid a rename, that replica
        // would still need its checkpointed log start offset.
        self.forget_offsets_if_there_is_space(&names)
    }

    /// Undeletes kept replicas by durably renaming their directories to `<topic>-<partition>`. Unless the disk is full,
    /// their log start offsets are checkpointed first, so that a crash does not bring deleted records back.
    pub fn undelete_partitions(&self, partitions: &[(TopicPartition, KeptPartition)]) -> Result<(), DirectoryError> {
        // Set only the log start offset, and clear the partition's other checkpoint entries. A crash may have left
        // entries that belong to another topic with the same name.
        let entry = |start| CheckpointEntry { log_start_offset: Some(start), ..CheckpointEntry::default() };
        let entries: Vec<_> =
            partitions.iter().map(|(name, kept)| (name.clone(), entry(kept.log_start_offset))).collect();
        match self.update_checkpoints(&entries).map(drop) {
            Err(error) if error.is_out_of_space() => {
                tracing::debug!("log start offsets will be stored with the next checkpoint: {error}")
            }
            written => written?,
        }
        for (name, kept) in partitions {
            let path = self.kept_path(kept);
            self.fs.rename(&path, &self.partition_path(&name.topic, name.partition)).context("rename", &path)?;
        }
        self.sync_names()
    }

    /// Durably renames `kept_*` directories to ordinary `*-delete` names. Do this before removing their files, so that
    /// a crash cannot leave a partial replica that looks as if it could be undeleted. Returns the new paths, skipping
    /// partitions that do not exist.
    pub fn retire_kept_partitions(&self, partitions: &[KeptPartition]) -> Result<Vec<PathBuf>, DirectoryError> {
        let mut retired = Vec::with_capacity(partitions.len());
        for kept in partitions {
            let path = self.kept_path(kept);
            if self.fs.exists(&path).context("check", &path)? {
                let aside =
                    self.free_path(&format!("{PREFIX}-{}", kept.at.partition), kept.at.topic_id, DELETE_SUFFIX)?;
                self.fs.rename(&path, &aside).context("rename", &path)?;
                retired.push(aside);
            }
        }
        self.sync_names()?;
        Ok(retired)
    }

    /// Immediately removes the directories of all deleted partitions, except those kept for an undelete, whose paths it
    /// returns. A kept directory must stay until current metadata shows whether its topic has been undeleted.
    pub(super) fn remove_all_retired(&self) -> Result<Vec<PathBuf>, DirectoryError> {
        let (kept, retired): (Vec<_>, Vec<_>) =
            self.retired_partitions()?.into_iter().partition(|path| KeptPartition::of_path(path).is_some());
        retired.iter().try_for_each(|retired| self.remove_retired(retired, usize::MAX).map(drop))?;
        Ok(kept)
    }
}
