use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use raftsman_types::{TopicIdPartition, TopicPartition};

use super::syncing::in_parallel;
use super::{DirectoryError, LogDirectory, PartitionDirectory};
use crate::error::StorageError;
use crate::journal::JournalContent;

/// The result of replaying a journal.
#[derive(Debug, Default)]
pub struct Replayed {
    pub bytes: u64,
    /// Partitions whose entries were dropped, because no replica has their topic id and number.
    pub unmatched: BTreeSet<TopicIdPartition>,
}

impl LogDirectory {
    /// Writes what the journal of an earlier process holds into the segments of these replicas,
    /// durably, and removes the journal. Call it before any log is opened. A replay that is
    /// interrupted can be repeated.
    ///
    /// # Errors
    /// Storage, or a journal that is corrupt or out of date. The journal is kept then.
    pub fn replay_journal(&self, found: &[PartitionDirectory]) -> Result<Replayed, DirectoryError> {
        let mut replayed = Replayed::default();
        if let Some(content) = JournalContent::read(&*self.fs, &self.path)? {
            let with_id = found.iter().filter_map(|replica| {
                Some((TopicIdPartition { topic_id: replica.topic_id?, partition: replica.partition }, replica))
            });
            let replicas: Vec<_> = with_id.filter(|(at, _)| content.has(*at)).collect();
            replayed.bytes = match self.write_durably(&content, &replicas) {
                Err(error) if error.is_out_of_space() => {
                    self.make_space(&content)?;
                    self.write_durably(&content, &replicas).map_err(|source| match source.is_out_of_space() {
                        true => DirectoryError::NoSpaceForJournal { bytes: content.bytes(), source },
                        false => source.into(),
                    })?
                }
                written => written?,
            };
            let matched: BTreeSet<TopicIdPartition> = replicas.iter().map(|(at, _)| *at).collect();
            replayed.unmatched = content.partitions().filter(|at| !matched.contains(at)).collect();
            self.save_unmatched(&content, &replayed.unmatched, found)?;
        }
        if let Some(example) = replayed.unmatched.first() {
            tracing::warn!(
                directory = %self.path.display(),
                partitions = replayed.unmatched.len(),
                %example,
                "the journal has records of replicas that are not here; unless these were deleted or moved by the \
                 broker, their directories lack the records of the last seconds"
            );
        }
        self.journal.remove()?;
        Ok(replayed)
    }

    /// Saves the entries that may belong to a replica whose directory has disappeared. A replica that
    /// the broker has deleted or moved is no longer in the checkpoint file.
    fn save_unmatched(
        &self,
        content: &JournalContent,
        unmatched: &BTreeSet<TopicIdPartition>,
        found: &[PartitionDirectory],
    ) -> Result<(), DirectoryError> {
        if unmatched.is_empty() {
            return Ok(());
        }
        let mut missing = self.read_recovery_points()?;
        for replica in found.iter().filter(|replica| replica.topic_id.is_some()) {
            missing.remove(&TopicPartition { topic: replica.topic.as_str().into(), partition: replica.partition });
        }
        let numbers: BTreeSet<i32> = missing.keys().map(|name| name.partition).collect();
        let mut needed = unmatched.iter().filter(|at| numbers.contains(&at.partition));
        Ok(needed.try_for_each(|at| content.save(&*self.fs, *at, &self.path))?)
    }

    fn write_durably(
        &self,
        content: &JournalContent,
        replicas: &[(TopicIdPartition, &PartitionDirectory)],
    ) -> Result<u64, StorageError> {
        let write_all = |threads: usize, sync_each: bool| {
            let outcomes = Mutex::new(Vec::new());
            in_parallel(replicas, threads, |(at, replica)| {
                let written = content.write_into(&*self.fs, *at, &replica.path, sync_each);
                outcomes.lock().unwrap_or_else(PoisonError::into_inner).push(written);
            });
            outcomes.into_inner().unwrap_or_else(PoisonError::into_inner).into_iter().sum::<Result<u64, _>>()
        };
        let bytes = write_all(1, false)?;
        if bytes > 0 && !self.sync_volume() {
            // The entries are written again, because only a handle opened before a write is sure to report its failure.
            write_all(self.sync_parallelism, true)?;
        }
        Ok(bytes)
    }

    /// Frees disk space for the replay: removes deleted replicas and trims the journal files. A node
    /// would otherwise free this space only after opening its logs.
    fn make_space(&self, content: &JournalContent) -> Result<(), DirectoryError> {
        self.remove_all_retired()?;
        Ok(content.trim_files(&*self.fs)?)
    }
}
