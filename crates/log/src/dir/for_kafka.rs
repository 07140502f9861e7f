//! Puts a log directory into a state that Kafka 3.3 and later can start on.
//!
//! Kafka reads neither Raftsman's journal nor its `recovery-point-cap` files, and trusts some files that Raftsman
//! verifies. This module therefore recovers every log and writes the resulting offsets to the checkpoint files. Each
//! step can be repeated if the process is killed.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_types::{TopicId, TopicPartition, WallTime};

use super::partitions::STRAY_SUFFIX;
use super::{DirectoryError, LogDirectory, PartitionDirectory};
use crate::atomic_file::{read_small, remove_if_exists, write_renamed};
use crate::error::{IoContext, LogError};
use crate::log::{base_offset_of, is_ignored_by_kafka};
use crate::producer::without_trailer;
use crate::state_file::StateFile;
use crate::{FlushTicket, Log, LogConfig, LogOpening, PreviousShutdown};

/// The subdirectory that hides stray replicas from Kafka. It is named like a partition of the metadata topic, which
/// Kafka skips. Kafka would load any other subdirectory, or fail at startup if it cannot parse the name.
const STRAYS: &str = "__cluster_metadata-1.strays-future";
/// The number of logs that are synced together. Each log keeps a file open until the sync completes.
const LOGS_PER_SYNC: usize = 64;
/// A placeholder for the current time, which does not matter here because no records are appended or served.
const NOW: WallTime = WallTime(0);

impl LogDirectory {
    /// Prepares the directory for Kafka. No log may be open. The clean shutdown marker, the ids in `meta.properties`
    /// and the metadata log are not changed.
    ///
    /// # Errors
    /// An I/O error, or a corrupt journal. The call can be repeated.
    pub fn prepare_for_kafka(&self) -> Result<(), DirectoryError> {
        self.replay_journal(&self.partitions()?)?;
        self.clear_replicas_without_id()?;
        // Remove the directories of deleted replicas. Raftsman shortens their names if the topic name is long, and
        // Kafka cannot parse a shortened name.
        let kept = self.remove_all_retired()?;
        self.set_strays_aside(&kept)?;
        self.hide_strays()?;
        // Remove the file that records the last applied metadata. It would be wrong after a later `raftsman takeover`,
        // which starts a new metadata log.
        StateFile::METADATA_POSITION.remove(&*self.fs, &self.path)?;
        StateFile::IDENTITY.remove(&*self.fs, &self.path)?;
        self.recover_logs()?;
        self.replicas_and_copies()?.iter().try_for_each(|replica| self.unseal_snapshots(&replica.path))
    }

    /// Removes Raftsman's trailer from a replica's producer snapshots before Kafka gets the directory. Kafka's cleaner
    /// can leave offset gaps between segments, and does not rewrite the snapshots. If the trailer stayed, a later
    /// `raftsman takeover` would assume that Raftsman wrote the log, and mistake such a gap for a lost segment.
    /// Also removes the files that Kafka would not update.
    fn unseal_snapshots(&self, replica: &Path) -> Result<(), DirectoryError> {
        let entries = self.fs.list(replica).context("list", replica)?;
        for entry in entries.iter().filter(|entry| base_offset_of(&entry.name, ".snapshot").is_some()) {
            let path = replica.join(&entry.name);
            if let Some(kafkas) = read_small(&*self.fs, &path)?.and_then(|ours| without_trailer(&ours)) {
                write_renamed(&*self.fs, &path, &kafkas, true)?;
            }
        }
        for entry in entries.iter().filter(|entry| is_ignored_by_kafka(&entry.name)) {
            remove_if_exists(&*self.fs, &replica.join(&entry.name))?;
        }
        Ok(self.fs.sync_directory(replica).sync_context(replica)?)
    }

    /// Removes replicas that have no topic id, because Kafka 3.3 fails on them at startup. An empty replica is deleted,
    /// and a replica with records is renamed to `*-stray`. The id is missing if the replica was never flushed or its
    /// `partition.metadata` is corrupt.
    fn clear_replicas_without_id(&self) -> Result<(), DirectoryError> {
        let mut unused: Vec<PathBuf> = Vec::new();
        let mut strays = Vec::new();
        for replica in self.replicas_and_copies()?.into_iter().filter(|replica| replica.topic_id.is_none()) {
            if self.has_records(&replica.path)? { strays.push(replica.path) } else { unused.push(replica.path) }
        }
        self.retire_partitions(&unused)?;
        self.set_strays_aside(&strays)?;
        Ok(())
    }

    fn replicas_and_copies(&self) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        Ok([self.future_partitions()?, self.partitions()?].concat())
    }

    /// Moves stray replicas into the `STRAYS` subdirectory, which Kafka ignores. Kafka before 3.6 cannot parse the
    /// names of strays, and later releases fail on a corrupt stray.
    fn hide_strays(&self) -> Result<(), DirectoryError> {
        let hidden = self.path.join(STRAYS);
        let entries = self.fs.list(&self.path).context("list", &self.path)?;
        for stray in entries.iter().filter(|entry| entry.is_directory && entry.name.ends_with(STRAY_SUFFIX)) {
            self.fs.create_directories(&hidden).context("create", &hidden)?;
            self.sync_names()?;
            // Each stray gets a numbered parent directory, because an earlier stray may have had the same name.
            let number = self.fs.list(&hidden).context("list", &hidden)?.len();
            let from = self.path.join(&stray.name);
            let above = hidden.join(number.to_string());
            self.fs.create_directories(&above).context("create", &above)?;
            self.fs.sync_directory(&hidden).sync_context(&hidden)?;
            self.fs.rename(&from, &above.join(&stray.name)).context("rename", &from)?;
            self.fs.sync_directory(&above).sync_context(&above)?;
            tracing::warn!(replica = %from.display(), to = %above.display(), "moved a stray replica to where Kafka ignores it");
        }
        self.sync_names()
    }

    fn recover_logs(&self) -> Result<(), DirectoryError> {
        let shutdown = match self.has_clean_shutdown()? {
            true => PreviousShutdown::Clean,
            false if self.sync_volume() => PreviousShutdown::UncleanSynced,
            false => PreviousShutdown::Unclean,
        };
        let config = Arc::new(LogConfig::default());
        let mut recovery_points = self.read_recovery_points()?;
        let mut log_starts = self.read_log_start_offsets()?;
        let mut high_watermarks = self.read_high_watermarks()?;
        let mut compacted = self.read_compacted_offsets()?;
        let mut logs = Vec::new();
        for group in self.replicas_and_copies()?.chunks(LOGS_PER_SYNC) {
            let first = logs.len();
            for replica in group {
                let name = TopicPartition { topic: replica.topic.as_str().into(), partition: replica.partition };
                let opening = LogOpening {
                    fs: Arc::clone(&self.fs),
                    directory: replica.path.clone(),
                    topic_id: TopicId::ZERO,
                    config: Arc::clone(&config),
                    shutdown,
                    recovery_point: recovery_points.get(&name).copied().unwrap_or(0),
                    high_watermark: high_watermarks.get(&name).copied().unwrap_or(0),
                    now: NOW,
                };
                let mut log = match opening.open(&|_| ()) {
                    Ok((log, _)) => log,
                    Err(LogError::Storage(error)) => return Err(error.into()),
                    Err(error) => {
                        tracing::warn!(partition = %name, "handing this replica to Kafka without verifying it: {error}");
                        continue;
                    }
                };
                log.restore_compacted_upto(compacted.get(&name).copied().unwrap_or(0));
                log.restore_log_start_offset(log_starts.get(&name).copied().unwrap_or(0), NOW)?;
                log.begin_close_for_kafka()?;
                recovery_points.insert(name.clone(), log.log_end_offset());
                log_starts.insert(name.clone(), log.log_start_offset());
                high_watermarks.insert(name.clone(), log.known_high_watermark());
                compacted.entry(name).and_modify(|offset| *offset = log.compacted_upto());
                logs.push(log);
            }
            self.flush_together(&mut logs[first..])?;
        }
        self.write_log_start_offsets(&log_starts)?;
        self.write_compacted_offsets(&compacted)?;
        self.write_high_watermarks(&high_watermarks)?;
        self.write_recovery_points(&recovery_points)?;
        for group in logs.chunks_mut(LOGS_PER_SYNC) {
            group.iter_mut().try_for_each(|log| log.on_recovery_point_checkpointed(log.recovery_point()))?;
            self.flush_together(group)?;
        }
        Ok(())
    }

    fn flush_together(&self, logs: &mut [Log]) -> Result<(), LogError> {
        let tickets: Vec<Option<FlushTicket>> = logs.iter_mut().map(Log::begin_flush).collect();
        if let Err(error) = self.sync_tickets(&tickets.iter().flatten().collect::<Vec<_>>()) {
            // Only log the error here. Each ticket stores its own error, which `complete_flush` returns below.
            tracing::debug!("a sync failed: {error}");
        }
        for (log, ticket) in logs.iter_mut().zip(tickets) {
            ticket.map(|ticket| log.complete_flush(ticket)).transpose()?;
            log.release_files();
        }
        Ok(())
    }
}
