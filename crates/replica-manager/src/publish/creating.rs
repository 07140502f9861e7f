//! Creates the replicas that the metadata newly assigns to this broker.

use std::path::Path;
use std::sync::Arc;

use raftsman_log::Log;
use raftsman_metadata::{PartitionImage, TopicImage};
use raftsman_types::{Offset, TopicIdPartition, TopicPartition};

use crate::bookkeeping::absent::AbsentReplicas;
use crate::bookkeeping::corrupt::OpenFailure;
use crate::bookkeeping::directories::LogDirectories;
use crate::disk::recorded_directory;
use crate::partition::Partition;
use crate::partition::core::Directory;
use crate::publish::Publisher;
use crate::replicas::Replicas;
use crate::settings::CurrentImage;
use crate::startup::leftover_copies::adopt_copy;

impl Publisher<'_> {
    /// Creates a replica that is not on this broker yet.
    pub(super) fn create(
        &self,
        at: TopicIdPartition,
        topic: &TopicImage,
        state: &PartitionImage,
        image: &CurrentImage,
    ) -> Option<Arc<Partition>> {
        let Replicas { core, directories, absent, moves, .. } = self.replicas;
        let name = TopicPartition { topic: Arc::clone(&topic.name), partition: at.partition };
        if let Some(partition) = self.open_elected(&name, at, state, image) {
            return Some(partition);
        }
        if absent.must_not_create(directories, core.me(), at, state, image) || !self.discard_corrupt(at, topic, state) {
            return None;
        }
        let left = moves.copy_of(at).filter(|copy| !copy.directory().is_offline());
        let in_use = left.as_ref().map(|copy| Arc::clone(copy.directory()));
        let Some(directory) = in_use
            .or_else(|| directory_of_incomplete(directories, absent, &name))
            .or_else(|| choose_directory(self.replicas, state, &name))
        else {
            tracing::error!(topic = %topic.name, partition = at.partition, "cannot create the replica: no log directory is online");
            return None;
        };
        let settings = image.settings(at.topic_id, &core.config);
        let fs = Arc::clone(directory.files.file_system());
        let path = directory.files.partition_path(&topic.name, at.partition);
        if !self.free_path(&directory, &path, at) {
            return None;
        }
        // Discard the journal entries of any earlier replica of this partition, so that a replay after a crash cannot
        // write them into the new replica.
        let opened = match directory.files.journal().forget(at, Offset::MAX) {
            Ok(()) => {
                let is_found = absent.is_incomplete(&name);
                let recovery_point = directory.unopened.lock().get(&name).copied().filter(|_| is_found).unwrap_or(0);
                let adopt = |copy| adopt_copy(core, moves, &copy, &path);
                let flushed_offset = left.map_or(Some(recovery_point), adopt)?;
                Log::open(fs, path, at.topic_id, settings.log.clone(), false, flushed_offset, core.wall_time())
            }
            Err(error) => Err(error.into()),
        };
        match opened {
            Ok((mut log, _)) => {
                self.replicas.memory.grant(&mut log);
                moves.forget_chosen(&name);
                let partition = Partition::new(Arc::clone(core), at, name.topic, directory, log, 0, settings);
                self.replicas.partitions.insert(Arc::clone(&partition));
                partition.report_invalid_setting();
                Some(partition)
            }
            Err(error) if error.is_out_of_space() => {
                tracing::error!(topic = %topic.name, partition = at.partition, "the replica will be created when the disk has space: {error}");
                directory.out_of_space();
                self.replicas.pending.insert(at);
                None
            }
            Err(error) if error.is_out_of_files() => {
                core.ran_out_of_files(&error);
                self.replicas.pending.insert(at);
                None
            }
            Err(error) => {
                directory.fail(core, &error);
                None
            }
        }
    }

    /// Moves away a replica that could not be opened, so that it can be copied from the leader again. A corrupt replica
    /// is quarantined. An intact replica whose file format cannot be converted is renamed. This happens only if another
    /// broker is the leader, and this broker is in neither the ISR nor the ELR. Returns whether the replica's path is
    /// free.
    fn discard_corrupt(&self, at: TopicIdPartition, topic: &TopicImage, state: &PartitionImage) -> bool {
        let me = self.replicas.core.me();
        self.replicas.corrupt.discard(at, |replica| {
            let counted = state.isr.contains(&me) || state.elr.contains(&me);
            if counted || state.leader.is_none() || state.leader == Some(me) {
                return false;
            }
            let path = std::slice::from_ref(&replica.path);
            match matches!(replica.cause, OpenFailure::LegacyFormat) {
                // The files are intact, but opening failed because their format cannot be converted. Rename them
                // instead of deleting them: they may be the only copy of the records, even though the metadata names
                // another leader.
                true => replica.directory.set_strays_aside(&self.replicas.core, path),
                false => self.quarantine_replica(&replica.directory, at, &topic.name, &replica.path),
            }
        })
    }

    /// Frees the path of a new replica by renaming a leftover directory that has the same name but another topic id.
    /// Such a directory exists if its topic was deleted while this broker was down, or if its topic id is corrupt.
    /// Returns whether the path is free.
    pub(super) fn free_path(&self, directory: &Arc<Directory>, path: &Path, at: TopicIdPartition) -> bool {
        if !directory.files.file_system().exists(path).unwrap_or(true) {
            return true;
        }
        if let Err(error) = directory.files.check_case(path) {
            if error.is_out_of_files() {
                self.replicas.core.ran_out_of_files(&error);
                self.replicas.pending.insert(at);
            } else {
                tracing::error!("cannot create a replica: {error}");
            }
            return false;
        }
        let is_in_the_way = |other: &Partition| {
            other.at != at
                && Arc::ptr_eq(other.directory(), directory)
                && directory.files.partition_path(&other.topic, other.at.partition) == *path
        };
        let found = self.replicas.partitions.filter_map(|other| is_in_the_way(other).then_some(other.at));
        if !self.set_strays_aside(found) {
            return false;
        }
        let Some((other, replica)) = self.replicas.corrupt.other_at_path(at, path) else { return true };
        if replica.reopening().is_some() {
            let is_free = self.rename_unreadable(other, replica);
            if !is_free {
                self.replicas.pending.insert(at);
            }
            return is_free;
        }
        self.replicas.corrupt.remove(other);
        directory.set_strays_aside(&self.replicas.core, &[path.to_owned()])
    }
}

/// Tries again to create the replicas that could not be created for lack of disk space or file descriptors.
pub(crate) fn create_pending(replicas: &Replicas) {
    if replicas.pending.is_empty() {
        return;
    }
    let mut publisher = Publisher::lock(replicas);
    if let Some(image) = publisher.current_image() {
        let pending = replicas.pending.take();
        publisher.apply_states(&pending, &image);
    }
}

/// Returns the log directory in which startup found a directory for this partition that has no topic id. The
/// replica must be created in that log directory, because the existing files may contain records.
fn directory_of_incomplete(
    directories: &LogDirectories,
    absent: &AbsentReplicas,
    name: &TopicPartition,
) -> Option<Arc<Directory>> {
    let holds = |directory: &&Arc<Directory>| {
        let path = directory.files.partition_path(&name.topic, name.partition);
        !directory.is_offline() && directory.files.file_system().exists(&path).unwrap_or(false)
    };
    let is_incomplete = absent.is_incomplete(name);
    directories.iter().filter(|_| is_incomplete).find(holds).cloned()
}

/// Chooses the log directory for a new replica. Prefers the directory that an administrator has chosen, then the
/// one recorded in the metadata, then the online directory with the fewest replicas.
fn choose_directory(replicas: &Replicas, state: &PartitionImage, replica: &TopicPartition) -> Option<Arc<Directory>> {
    replicas.directories.choose([replicas.moves.chosen(replica), recorded_directory(state, replicas.core.me())])
}
