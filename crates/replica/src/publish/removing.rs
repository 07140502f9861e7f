//! Removes replicas, by deleting their directories or by renaming them to keep the data ("setting aside"). Each
//! removal syncs the log directory's checkpoint files, so the replicas of one metadata change are removed
//! together.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raftsman_metadata::{MetadataDelta, MetadataImage};
use raftsman_types::{DirectoryId, TopicIdPartition};

use crate::incidents::{Incident, UNKNOWN_TOPIC};
use crate::partition::Partition;
use crate::partition::core::Directory;
use crate::settings::CurrentImage;
use crate::{DeletionGuard, ReplicaManager, ReplicaRole};

const NEWER_THAN_METADATA: &str = "they are assigned to other brokers, but the metadata is older than they are";

impl ReplicaManager {
    pub(super) fn delete_with_topics(&self, delta: &MetadataDelta, image: &CurrentImage) {
        let deleted = || delta.partitions.iter().filter(|change| change.after.is_none());
        // Keep the files of a deleted partition that can still be undeleted. Also keep them if the image still has the
        // partition, which means that its topic was already undeleted under another name.
        let may_return = |at: &TopicIdPartition| image.deleted_partition(*at).or(image.partition(*at)).is_some();
        self.keep(deleted().map(|change| change.at).filter(may_return), image);
        self.delete(deleted().map(|change| change.at), "their topics were deleted");
        self.inner.corrupt.lock().retain(|at, replica| {
            let is_over = !may_return(at)
                && (delta.deleted_topics.contains(&at.topic_id) || deleted().any(|change| change.at == *at));
            !is_over || !replica.directory.retire(&self.inner.core, std::slice::from_ref(&replica.path), Duration::ZERO)
        });
        deleted().for_each(|change| self.metrics().forget_if_deleted(&change.topic, image));
    }

    /// Deletes those of `replicas` that the image assigns to other brokers. If the metadata is known to be older than
    /// this broker's logs, they may hold the only copy of their records. They are then kept, neither leading nor
    /// following, so that they can be reassigned to this broker.
    pub(super) fn delete_moved(&self, replicas: impl Iterator<Item = TopicIdPartition>, image: &CurrentImage) {
        let me = self.inner.core.me();
        let moved = replicas.filter(|at| image.partition(*at).is_some_and(|state| !state.has_replica(me)));
        if self.is_metadata_outdated() {
            for replica in moved.filter_map(|at| self.partition(at)) {
                self.inner.has_retained.store(true, Ordering::Relaxed);
                replica.resign();
                replica.incident(Incident::Retained);
            }
        } else if self.inner.has_retained.load(Ordering::Relaxed) {
            self.set_aside(moved.collect(), NEWER_THAN_METADATA);
        } else {
            self.delete(moved, "they were moved to other brokers");
        }
    }

    /// The guard that suspends the deletion of data on this broker, for example while its clock appears to be wrong.
    pub fn deletion_guard(&self) -> Option<&dyn DeletionGuard> {
        self.inner.core.config.deletion_guard.as_deref()
    }

    pub(crate) fn is_metadata_outdated(&self) -> bool {
        self.deletion_guard().is_some_and(DeletionGuard::is_metadata_outdated)
    }

    /// Renames the directories of the replicas that `delete_moved` kept while the metadata was outdated. They are not
    /// deleted, because an unclean election may have given their partitions an empty leader. Such a replica then holds
    /// the only copy of the records. Blocks on disk I/O.
    pub fn set_retained_aside(&self) {
        let publishing = self.inner.publishing.lock();
        let core = &self.inner.core;
        let Some(image) = core.current_image() else { return };
        if publishing.stopped || self.is_metadata_outdated() {
            return;
        }
        let is_moved = |at: &TopicIdPartition| image.partition(*at).is_some_and(|state| !state.has_replica(core.me()));
        self.set_aside(self.partitions().into_iter().filter(is_moved).collect(), NEWER_THAN_METADATA);
        self.inner.corrupt.lock().retain(|at, replica| {
            !is_moved(at)
                || !replica.directory.set_aside(core, std::slice::from_ref(&replica.path), NEWER_THAN_METADATA)
        });
        self.inner.has_retained.store(false, Ordering::Relaxed);
    }

    /// Detects metadata that is older than this broker's logs, for example after a restore from a backup. Returns a
    /// description of the evidence, if any. Call it before the first image is published.
    pub fn find_newer_log(&self, image: &MetadataImage) -> Option<String> {
        let stopped_in = self.inner.clean_shutdown_epoch;
        let me = self.inner.core.me();
        // Skip this check for metadata imported from Kafka, whose broker epochs are not comparable with ours.
        if image.origin.is_none() && image.broker_epoch(me).is_some_and(|epoch| stopped_in >= epoch) {
            return Some(format!("it last stopped in broker epoch {stopped_in}, which the metadata had not reached"));
        }
        self.inner.replicas().iter().find_map(|replica| {
            let epoch = replica.log_end().last_epoch;
            let state = image.partition(replica.at)?;
            // A leader epoch above the metadata's proves nothing for a mirrored or restored log, whose epochs may come
            // from another cluster.
            let is_copied = image.mirrors.contains_key(&replica.at.topic_id)
                || image.remote_logs.get(&replica.at).is_some_and(|log| log.last_epoch >= epoch);
            (epoch > state.leader_epoch && !is_copied).then(|| {
                format!(
                    "{} has leader epoch {epoch} in its log, and {} in the metadata",
                    replica.name(),
                    state.leader_epoch
                )
            })
        })
    }

    fn delete(&self, replicas: impl Iterator<Item = TopicIdPartition>, reason: &'static str) {
        let ended = self.end(replicas.inspect(|at| self.inner.absent.forget(*at)));
        ended.iter().for_each(|partition| partition.incident(Incident::Deleted(reason)));
        for ((_, delay), (directory, paths)) in grouped(&ended, Partition::file_delete_delay) {
            directory.retire(&self.inner.core, &paths, delay);
        }
    }

    /// Renames the directories of replicas whose topics are not in the metadata. Returns whether the original paths are
    /// now free for new replicas.
    pub(super) fn set_strays_aside(&self, strays: Vec<TopicIdPartition>) -> bool {
        self.set_aside(strays, UNKNOWN_TOPIC)
    }

    /// Replaces each local follower that has no record in common with its leader with an empty replica. The old
    /// directories are renamed and kept.
    pub(crate) fn replace_diverged(&self) {
        let diverged = self.inner.core.housekeeping.take_diverged();
        if diverged.is_empty() {
            return;
        }
        let publishing = self.inner.publishing.lock();
        let Some(image) = self.inner.core.current_image().filter(|_| !publishing.stopped) else { return };
        // Check each replica again, because new metadata may have changed its role since its divergence was found.
        let is_unchanged = |replica: &&Arc<Partition>| self.is_ready_for_replacement(replica);
        let reason = crate::incidents::EMPTY_LEADER;
        self.set_aside(diverged.iter().filter(is_unchanged).map(|replica| replica.at).collect(), reason);
        self.apply_states(&diverged.iter().map(|replica| replica.at).collect(), &image);
    }

    /// Whether the replica can be replaced with an empty one. It must still be this broker's current replica, be online
    /// and idle, and satisfy [`Partition::is_replaceable`].
    pub(crate) fn is_ready_for_replacement(&self, replica: &Arc<Partition>) -> bool {
        self.partition(replica.at).is_some_and(|present| Arc::ptr_eq(&present, replica))
            && !replica.directory().is_offline()
            && replica.snapshot().role == ReplicaRole::Idle
            && replica.is_replaceable()
    }

    /// Whether a local replica must be kept although the image assigns it to other brokers, because
    /// the image may be older than the replica's data.
    fn may_be_last_copy(&self, at: TopicIdPartition, image: &CurrentImage) -> bool {
        let core = &self.inner.core;
        let Some(state) = image.partition(at) else { return false };
        if state.has_replica(core.me()) {
            return false;
        }
        let Some(replica) = self.partition(at) else { return false };
        self.inner.clean_shutdown_epoch >= core.broker_epoch() || replica.log_end().last_epoch > state.leader_epoch
    }

    fn set_aside(&self, strays: Vec<TopicIdPartition>, reason: &'static str) -> bool {
        // Sync the replicas' files before renaming their directories. Recent appends may be durable only in the log
        // directory's journal, and crash recovery does not replay the journal into renamed directories.
        strays.iter().filter_map(|at| self.partition(*at)).for_each(|stray| stray.sync_files());
        let core = &self.inner.core;
        let ended = self.end(strays.into_iter());
        let mut are_free = true;
        for (directory, paths) in grouped(&ended, |_| ()).into_values() {
            are_free &= directory.set_aside(core, &paths, reason);
        }
        ended.iter().for_each(|partition| core.metrics.forget_if_deleted(&partition.topic, &core.image()));
        are_free
    }

    /// Closes the given replicas and returns them. Ignores any that are not on this broker.
    pub(crate) fn end(&self, replicas: impl Iterator<Item = TopicIdPartition>) -> Vec<Arc<Partition>> {
        let end = |at| {
            self.inner.end_move(at);
            let partition = self.inner.partitions.write().remove(&at)?;
            partition.end();
            Some(partition)
        };
        replicas.filter_map(end).collect()
    }

    /// Removes the replicas that were deleted or reassigned while this broker was down. The image must contain the
    /// broker's current registration, because an older image may lack recent topics. A replica with an unknown topic id
    /// is renamed and kept, as in Kafka, because the id may have been corrupted on disk.
    pub(super) fn remove_strays(&self, image: &CurrentImage) {
        let core = &self.inner.core;
        let is_renamed = |at: &TopicIdPartition| {
            let topic = image.topic(at.topic_id).filter(|topic| topic.partition(at.partition).is_some());
            topic.zip(self.partition(*at)).is_some_and(|(topic, replica)| topic.name != replica.topic)
        };
        let may_return = |at: &TopicIdPartition| image.deleted_partition(*at).is_some() || is_renamed(at);
        self.keep(self.partitions().into_iter().filter(may_return), image);
        let (known, strays): (Vec<_>, _) = self.partitions().into_iter().partition(|at| image.partition(*at).is_some());
        self.set_strays_aside(strays);
        let is_outdated = self.is_metadata_outdated();
        let newer = known.iter().copied().filter(|at| !is_outdated && self.may_be_last_copy(*at, image)).collect();
        self.set_aside(newer, NEWER_THAN_METADATA);
        self.delete_moved(known.into_iter(), image);
        self.inner.corrupt.lock().retain(|at, replica| {
            let path = std::slice::from_ref(&replica.path);
            let is_only_copy = image.deleted_partition(*at).is_some_and(|state| state.holders() == [core.me()]);
            match image.partition(*at) {
                None if is_only_copy && replica.reopening().is_some() => true,
                None => !replica.directory.set_strays_aside(core, path),
                Some(state) if is_outdated || state.has_replica(core.me()) => true,
                Some(_) => !replica.directory.retire(core, path, Duration::ZERO),
            }
        });
    }
}

type Group<'a> = (&'a Arc<Directory>, Vec<PathBuf>);

/// Groups the replicas' paths by log directory and by the result of `key`.
fn grouped<K: Ord>(
    replicas: &[Arc<Partition>],
    key: impl Fn(&Partition) -> K,
) -> BTreeMap<(DirectoryId, K), Group<'_>> {
    let mut groups = BTreeMap::new();
    for replica in replicas {
        let directory = replica.directory();
        let (_, paths) = groups.entry((directory.id, key(replica))).or_insert_with(|| (directory, Vec::new()));
        paths.push(replica.path());
    }
    groups
}
