//! Keeps the replicas of deleted topics, and opens them again when a topic is undeleted.
//!
//! For each deleted partition, the metadata lists the brokers that hold all its records. If such a broker has lost the
//! files, it reports the loss to the controller. The topic may be undeleted before the report arrives. In that case,
//! the broker creates an empty replica only after the metadata has stopped listing the broker as a holder.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::MutexGuard;
use raftsman_log::dir::{CheckpointEntry, KeptPartition};
use raftsman_log::{FlushTicket, Log, LogError};
use raftsman_types::{Offset, TopicId, TopicIdPartition, TopicPartition};

use crate::disk::kept::give_up;
use crate::disk::log_sync_error;
use crate::incidents::Incident;
use crate::partition::Partition;
use crate::partition::core::Directory;
use crate::publish::Publisher;
use crate::publish::removing::end_replicas;
use crate::replicas::Replicas;
use crate::settings::CurrentImage;

impl Publisher<'_> {
    /// Closes replicas and renames their directories, so that the topics can be undeleted. A replica is deleted instead
    /// if it cannot be flushed for lack of disk space or file descriptors.
    pub fn keep(&self, replicas: impl Iterator<Item = TopicIdPartition>, image: &CurrentImage) {
        let mut replicas = replicas.peekable();
        if replicas.peek().is_none() {
            return;
        }
        let core = &self.replicas.core;
        let (ended, _pins) = end_and_pin_journals(self.replicas, replicas);
        ended.iter().for_each(|replica| {
            replica.incident(Incident::Deleted("their topics were deleted; the files are kept for a while"))
        });
        // Skip failed log directories. The deleted topics' replicas in them are renamed at the next startup.
        for directory in self.replicas.directories.online() {
            let here: Vec<_> = ended.iter().filter(|replica| Arc::ptr_eq(replica.directory(), directory)).collect();
            let mut whole = Vec::new();
            let mut incomplete = Vec::new();
            for (replica, closed) in here.chunks(directory.max_logs_per_flush()).flat_map(|some| close(directory, some))
            {
                let deleted_at = image.deleted_topics.get(&replica.at.topic_id).map(|deleted| deleted.deleted_at);
                let name = TopicPartition { topic: Arc::clone(&replica.topic), partition: replica.at.partition };
                match closed {
                    Ok(()) => whole.push((name, replica.as_kept(deleted_at.unwrap_or_else(|| core.wall_time())))),
                    Err(error) => {
                        tracing::warn!(partition = %name, "the files of a deleted replica cannot be kept: {error}");
                        directory.log_failed(core, &error);
                        incomplete.push(replica.path());
                    }
                }
            }
            if !incomplete.is_empty() && !directory.is_offline() {
                directory.retire(core, &incomplete, Duration::ZERO);
            }
            if !whole.is_empty() && !directory.is_offline() {
                match directory.files.keep_partitions(&whole) {
                    Ok(()) => whole.iter().for_each(|(_, kept)| directory.kept.add(*kept)),
                    Err(error) => directory.fail(core, &error),
                }
            }
        }
    }

    /// Reopens the replicas among `partitions` that were kept after their topic's deletion, if the
    /// image assigns them to this broker again.
    pub(super) fn revive(&self, partitions: &BTreeSet<TopicIdPartition>, image: &CurrentImage) {
        let core = &self.replicas.core;
        for directory in self.replicas.directories.iter().filter(|d| !d.is_offline() && !d.kept.is_empty()) {
            let revived: Vec<_> = partitions.iter().filter_map(|at| self.take_kept(directory, *at, image)).collect();
            if revived.is_empty() {
                continue;
            }
            let _exclusive = self.replicas.directories.lock_checkpoints();
            if let Err(error) = directory.files.undelete_partitions(&revived) {
                directory.fail(core, &error);
                continue;
            }
            // Checkpoint the replicas first. Without their recovery points, crash recovery would treat unreadable
            // records as never flushed.
            let entries = Vec::from_iter(revived.iter().map(|(name, kept)| (name.clone(), checkpoint_of(kept))));
            if let Err(error) = directory.files.update_checkpoints(&entries) {
                directory.write_failed(core, &error);
            }
            revived
                .into_iter()
                .filter(|_| !directory.is_offline())
                .for_each(|(name, kept)| self.reopen(directory, name, &kept, image));
        }
    }

    /// Prepares the undeletion of a replica: frees its original path, and takes it off the directory's list of kept
    /// replicas. Returns `None` if the image does not assign it to this broker, or if the path cannot be freed.
    fn take_kept(
        &self,
        directory: &Arc<Directory>,
        at: TopicIdPartition,
        image: &CurrentImage,
    ) -> Option<(TopicPartition, KeptPartition)> {
        let topic = image.topic(at.topic_id)?;
        if !directory.kept.has(at) || self.replicas.partitions.responsive(at).is_some() {
            return None;
        }
        if !topic.partition(at.partition)?.has_replica(self.replicas.core.me()) {
            return None;
        }
        let files = &directory.files;
        let name = TopicPartition { topic: topic.name.clone(), partition: at.partition };
        let exists = |path| files.file_system().exists(path).unwrap_or(true);
        let path = files.partition_path(&name.topic, name.partition);
        if !self.free_path(directory, &path, at) {
            return None;
        }
        // `free_path` does not move a leftover directory that has no topic id. If one occupies the path, rename it as a
        // stray, so that the kept replica can take its place.
        if exists(&path) && !directory.set_strays_aside(&self.replicas.core, std::slice::from_ref(&path)) {
            return None;
        }
        let kept = directory.kept.take(at)?;
        // Skip the replica if its directory is gone, for example because an operator has removed it.
        exists(&files.kept_path(&kept)).then_some((name, kept))
    }

    fn reopen(&self, directory: &Arc<Directory>, name: TopicPartition, kept: &KeptPartition, image: &CurrentImage) {
        let core = &self.replicas.core;
        let at = kept.at;
        let settings = image.settings(at.topic_id, &core.config);
        let fs = directory.files.file_system();
        let path = directory.files.partition_path(&name.topic, name.partition);
        let open = || {
            directory.files.journal().forget(at, Offset::MAX)?;
            let config = settings.log.clone();
            let end = kept.log_end_offset;
            let now = core.wall_time();
            let (mut log, _) = Log::open(Arc::clone(fs), path.clone(), at.topic_id, config, true, end, now)?;
            log.advance_log_start_offset(kept.log_start_offset, now)?;
            Ok(log)
        };
        let corruption = match open() {
            Ok(mut log)
                if (log.log_start_offset(), log.log_end_offset()) == (kept.log_start_offset, kept.log_end_offset) =>
            {
                self.replicas.memory.grant(&mut log);
                let core = Arc::clone(core);
                let directory = Arc::clone(directory);
                let high_watermark = kept.high_watermark;
                let partition = Partition::new(core, at, name.topic, directory, log, high_watermark, settings);
                partition.queue_checkpoint();
                self.replicas.partitions.insert(partition);
                return;
            }
            Ok(_) => "some of its segments are missing".to_owned(),
            Err(LogError::Storage(error)) if !error.is_unreadable() => return directory.fail(core, &error),
            Err(error @ LogError::Storage(_)) if image.partition(at).is_some_and(|it| it.holders() == [core.me()]) => {
                return self.reopen_later(directory, name, kept, error);
            }
            Err(error) => error.to_string(),
        };
        tracing::error!(partition = %name, "the kept replica is corrupt and will be copied from its leader: {corruption}");
        directory.set_strays_aside(core, &[path]);
    }

    /// Compares the replicas kept for undeletion with the image, for `topic` or for all topics. Deletes those that can
    /// no longer be undeleted. If the image lists this broker as holding a deleted partition whose files are missing,
    /// adds the partition to `files_lost`, to be reported to the controller.
    pub fn compare_kept(&self, topic: Option<TopicId>, image: &CurrentImage) {
        let me = self.replicas.core.me();
        let is_needed = |at: &TopicIdPartition| {
            let state = image.deleted_partition(*at).or(image.partition(*at));
            state.is_some_and(|state| state.has_replica(me)) && self.replicas.partitions.responsive(*at).is_none()
        };
        for directory in self.replicas.directories.online() {
            let over = directory.kept.list(topic).into_iter().filter(|at| !is_needed(at));
            let over: Vec<_> = over.filter_map(|at| directory.kept.take(at)).collect();
            if !over.is_empty() {
                give_up(&directory.files, &directory.removals, &over);
                self.replicas.core.housekeeping.wake();
            }
        }
        let ids = topic.map_or_else(|| image.deleted_topics.keys().copied().collect(), |topic_id| vec![topic_id]);
        for deleted in ids.iter().filter_map(|topic_id| image.deleted_topics.get(topic_id)) {
            for (partition, state) in deleted.topic.partitions.iter().filter(|(_, it)| it.holders().contains(&me)) {
                let at = TopicIdPartition { topic_id: deleted.topic.id, partition: *partition };
                if !self.replicas.directories.has_kept(at)
                    && !self.replicas.absent.may_be_in_failed_directory(&self.replicas.directories, me, at, state)
                    && !self.replicas.directories.is_in_missing_directory(me, state)
                {
                    self.replicas.absent.mark_files_lost(at);
                }
            }
        }
    }
}

/// Closes the replicas, and returns them with guards that keep the journals from discarding entries. Hold the
/// guards until the replicas are flushed, because a journal may have the only copy of a replica's last records.
pub(crate) fn end_and_pin_journals(
    replicas: &Replicas,
    ids: impl Iterator<Item = TopicIdPartition>,
) -> (Vec<Arc<Partition>>, Vec<MutexGuard<'_, ()>>) {
    let pins = replicas.directories.iter().map(|directory| directory.journal_pin.lock()).collect();
    (end_replicas(replicas, ids.inspect(|at| replicas.absent.forget(*at))), pins)
}

fn checkpoint_of(kept: &KeptPartition) -> CheckpointEntry {
    CheckpointEntry {
        recovery_point: Some(kept.log_end_offset),
        log_start_offset: Some(kept.log_start_offset),
        ..CheckpointEntry::default()
    }
}

/// Flushes and closes the replicas' logs, with their fsyncs batched. Returns the result for each replica.
fn close<'a>(
    directory: &Directory,
    replicas: &[&'a Arc<Partition>],
) -> Vec<(&'a Arc<Partition>, Result<(), LogError>)> {
    let begun: Vec<_> = replicas.iter().map(|replica| (*replica, replica.begin_keeping())).collect();
    let tickets: Vec<&FlushTicket> = begun.iter().filter_map(|(_, ticket)| ticket.as_ref().ok()?.as_ref()).collect();
    directory.files.begin_syncs(&tickets, &|| ());
    tickets.iter().for_each(|ticket| log_sync_error(ticket.sync()));
    let complete = |replica: &Partition, ticket: Option<_>| ticket.map_or(Ok(()), |it| replica.complete_close(it));
    begun.into_iter().map(|(replica, ticket)| (replica, ticket.and_then(|ticket| complete(replica, ticket)))).collect()
}
