use std::collections::BTreeSet;

use raftsman_env::sync::Mutex;
use raftsman_types::{TopicIdPartition, TopicPartition};

use super::syncing::in_parallel;
use super::{DirectoryError, LogDirectory, PartitionDirectory};
use crate::error::{IoContext, StorageError};
use crate::journal::JournalContent;
use crate::log::segments_among;
use crate::verdict::{Evidence, Verdict, judge};

/// The result of replaying a journal.
#[derive(Debug, Default)]
pub struct Replayed {
    pub bytes: u64,
    /// Partitions whose journal entries were not replayed, because the log directory has no replica of them.
    pub unmatched: BTreeSet<TopicIdPartition>,
}

impl LogDirectory {
    /// Replays the previous run's journal into the segments of the replicas in `found`, syncs them and removes the
    /// journal. Call this before taking the clean shutdown marker. An interrupted replay can be repeated. If the
    /// journal is incomplete or outdated, or continues bytes that are lost, the directory becomes stale, so that its
    /// replicas cannot win an election. Entries that an unreadable block keeps out of their segment move to the
    /// replica's directory, and are replayed when its log is opened.
    ///
    /// # Errors
    /// Fails on an I/O error or a corrupt frame, and then keeps the journal.
    pub fn replay_journal(&self, found: &[PartitionDirectory]) -> Result<Replayed, DirectoryError> {
        let mut replayed = Replayed::default();
        let is_clean = self.has_clean_shutdown()?;
        if let Some((mut content, files)) = JournalContent::read(&*self.fs, &self.path, is_clean)? {
            let with_id = found.iter().filter_map(|replica| {
                Some((TopicIdPartition { topic_id: replica.topic_id?, partition: replica.partition }, replica))
            });
            let replicas: Vec<_> = with_id.filter(|(at, _)| content.has(*at)).collect();
            let evidence = Evidence { is_clean, journal: Some(files), ..Evidence::default() };
            if let Some(defect) = self.find_defect(&mut content, evidence, &replicas)? {
                self.mark_stale()?;
                tracing::error!(
                    directory = %self.path.display(),
                    "{defect}, so the last acknowledged records may be lost here; the replicas are not eligible to lead \
                     until they have caught up, and a partition without another replica continues without those records"
                );
                self.take_clean_shutdown()?;
            }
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
            tracing::debug!(
                directory = %self.path.display(),
                partitions = replayed.unmatched.len(),
                %example,
                "the journal has entries of replicas that were deleted, moved or reported as missing"
            );
        }
        self.journal.remove()?;
        Ok(replayed)
    }

    /// Judges the journal alone, and then with each replica that has entries. Returns why the directory is stale, if it
    /// is. A defect of the journal itself also restricts the replay.
    fn find_defect(
        &self,
        content: &mut JournalContent,
        mut evidence: Evidence,
        replicas: &[(TopicIdPartition, &PartitionDirectory)],
    ) -> Result<Option<String>, StorageError> {
        if let Verdict::Stale(reason) = judge(&evidence, None) {
            content.defect = Some(reason);
            return Ok(Some(reason.to_owned()));
        }
        for (at, replica) in replicas {
            evidence.segments = segments_among(&self.fs.list(&replica.path).context("list", &replica.path)?);
            evidence.journalled = content.ranges_of(*at);
            if let Verdict::Stale(reason) = judge(&evidence, None) {
                return Ok(Some(format!("{reason} in {}", replica.path.display())));
            }
        }
        Ok(None)
    }

    /// Handles the partitions that have journal entries but no replica in this log directory (`unmatched`). If the
    /// replica may have been lost, saves its entries to separate files. A replica counts as lost if the recovery point
    /// checkpoint still lists it, because deleting or moving a replica removes it from there. The checkpoint also lists
    /// future replicas.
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
        let futures = self.future_partitions()?;
        for replica in found.iter().filter(|replica| replica.topic_id.is_some()).chain(&futures) {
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
                let written = match content.write_into(&*self.fs, *at, &replica.path, sync_each) {
                    Err(error) if error.is_unreadable() => {
                        tracing::error!("{error}; a block is unreadable, so the replica keeps its journal entries");
                        content.defer(&*self.fs, *at, &replica.path).map(|()| 0)
                    }
                    written => written,
                };
                outcomes.lock().push(written);
            });
            outcomes.into_inner().into_iter().sum::<Result<u64, _>>()
        };
        let bytes = write_all(1, false)?;
        if bytes > 0 && !self.sync_volume() {
            // The volume could not be synced, so sync each file. Write the entries again first: the handles of the
            // first pass are closed, and a write error is reliably reported only to a handle opened before the write.
            write_all(self.sync_parallelism, true)?;
        }
        Ok(bytes)
    }

    /// Frees disk space for the replay by removing deleted replicas and trimming the journal files. Normally a node
    /// frees this space only after opening its logs, which is too late for the replay.
    fn make_space(&self, content: &JournalContent) -> Result<(), DirectoryError> {
        self.remove_all_retired()?;
        Ok(content.trim_files(&*self.fs)?)
    }
}
