//! Creates the replicas that the metadata newly assigns to this broker.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use raftsman_log::Log;
use raftsman_metadata::{PartitionImage, TopicImage};
use raftsman_types::{Offset, TopicIdPartition, TopicPartition};

use crate::ReplicaManager;
use crate::bookkeeping::absent::OpenFailure;
use crate::disk::recorded_directory;
use crate::partition::Partition;
use crate::partition::core::Directory;
use crate::settings::CurrentImage;

impl ReplicaManager {
    /// Creates a replica that is not on this broker yet.
    pub(super) fn create(
        &self,
        at: TopicIdPartition,
        topic: &TopicImage,
        state: &PartitionImage,
        image: &CurrentImage,
    ) -> Option<Arc<Partition>> {
        let core = &self.inner.core;
        let name = TopicPartition { topic: Arc::clone(&topic.name), partition: at.partition };
        if let Some(partition) = self.open_elected(&name, at, state, image) {
            return Some(partition);
        }
        if self.must_not_create(at, state, image) || !self.discard_corrupt(at, topic, state) {
            return None;
        }
        let left = self.inner.moves.copy_of(at).filter(|copy| !copy.directory().is_offline());
        let in_use = left.as_ref().map(|copy| Arc::clone(copy.directory()));
        let Some(directory) =
            in_use.or_else(|| self.directory_of_incomplete(&name)).or_else(|| self.choose_directory(state, &name))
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
                let is_found = self.inner.absent.incomplete.lock().contains(&name);
                let recovery_point = directory.unopened.lock().get(&name).copied().filter(|_| is_found).unwrap_or(0);
                let flushed_offset = left.map_or(Some(recovery_point), |copy| self.inner.adopt_copy(&copy, &path))?;
                Log::open(fs, path, at.topic_id, settings.log.clone(), false, flushed_offset, core.wall_time())
            }
            Err(error) => Err(error.into()),
        };
        match opened {
            Ok((mut log, _)) => {
                self.inner.memory.grant(&mut log);
                self.inner.moves.forget_chosen(&name);
                let partition = Partition::new(Arc::clone(core), at, name.topic, directory, log, 0, settings);
                self.inner.partitions.write().insert(at, Arc::clone(&partition));
                partition.report_invalid_setting();
                Some(partition)
            }
            Err(error) if error.is_out_of_space() => {
                tracing::error!(topic = %topic.name, partition = at.partition, "the replica will be created when the disk has space: {error}");
                directory.out_of_space();
                self.inner.pending_replicas.lock().insert(at);
                None
            }
            Err(error) if error.is_out_of_files() => {
                directory.out_of_files(core, &error);
                self.inner.pending_replicas.lock().insert(at);
                None
            }
            Err(error) => {
                directory.fail(core, &error);
                None
            }
        }
    }

    /// Tries again to create the replicas that could not be created for lack of disk space or file descriptors.
    pub(crate) fn create_pending(&self) {
        if self.inner.pending_replicas.lock().is_empty() {
            return;
        }
        let publishing = self.inner.publishing.lock();
        if let Some(image) = self.inner.core.current_image().filter(|_| !publishing.stopped) {
            let pending = std::mem::take(&mut *self.inner.pending_replicas.lock());
            self.apply_states(&pending, &image);
        }
    }

    /// Moves away a replica that could not be opened, so that it can be copied from the leader again. A corrupt replica
    /// is quarantined. An intact replica whose file format cannot be converted is renamed. This happens only if another
    /// broker is the leader, and this broker is in neither the ISR nor the ELR. Returns whether the replica's path is
    /// free.
    fn discard_corrupt(&self, at: TopicIdPartition, topic: &TopicImage, state: &PartitionImage) -> bool {
        let me = self.inner.core.me();
        let mut corrupt = self.inner.corrupt.lock();
        let Some(replica) = corrupt.get(&at) else { return true };
        let counted = state.isr.contains(&me) || state.elr.contains(&me);
        if counted || state.leader.is_none() || state.leader == Some(me) {
            return false;
        }
        let path = std::slice::from_ref(&replica.path);
        let is_gone = match matches!(replica.cause, OpenFailure::LegacyFormat) {
            // The files are intact, but opening failed because their format cannot be converted. Rename them instead of
            // deleting them: they may be the only copy of the records, even though the metadata names another leader.
            true => replica.directory.set_strays_aside(&self.inner.core, path),
            false => self.quarantine_replica(&replica.directory, at, &topic.name, &replica.path),
        };
        if is_gone {
            corrupt.remove(&at);
        }
        is_gone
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
                directory.out_of_files(&self.inner.core, &error);
                self.inner.pending_replicas.lock().insert(at);
            } else {
                tracing::error!("cannot create a replica: {error}");
            }
            return false;
        }
        let found: Vec<TopicIdPartition> = self
            .inner
            .partitions
            .read()
            .values()
            .filter(|p| p.at != at && Arc::ptr_eq(p.directory(), directory))
            .filter(|p| directory.files.partition_path(&p.topic, p.at.partition) == *path)
            .map(|p| p.at)
            .collect();
        if !self.set_strays_aside(found) {
            return false;
        }
        let corrupt = self.inner.corrupt.lock();
        let in_the_way = corrupt.iter().find(|(other, replica)| **other != at && replica.path == *path);
        let Some((other, replica)) = in_the_way.map(|(other, replica)| (*other, replica.clone())) else { return true };
        drop(corrupt);
        if replica.reopening().is_some() {
            let is_free = self.rename_unreadable(other, replica);
            self.inner.pending_replicas.lock().extend((!is_free).then_some(at));
            return is_free;
        }
        self.inner.corrupt.lock().remove(&other);
        directory.set_strays_aside(&self.inner.core, &[path.to_owned()])
    }

    /// Returns the log directory in which startup found a directory for this partition that has no topic id. The
    /// replica must be created in that log directory, because the existing files may contain records.
    fn directory_of_incomplete(&self, name: &TopicPartition) -> Option<Arc<Directory>> {
        let holds = |directory: &&Arc<Directory>| {
            let path = directory.files.partition_path(&name.topic, name.partition);
            !directory.is_offline() && directory.files.file_system().exists(&path).unwrap_or(false)
        };
        let is_incomplete = self.inner.absent.incomplete.lock().contains(name);
        self.inner.directories.iter().filter(|_| is_incomplete).find(holds).cloned()
    }

    /// Chooses the log directory for a new replica. Prefers the directory that an administrator has chosen, then the
    /// one recorded in the metadata, then the online directory with the fewest replicas.
    fn choose_directory(&self, state: &PartitionImage, replica: &TopicPartition) -> Option<Arc<Directory>> {
        let me = self.inner.core.me();
        let named = [self.inner.moves.chosen(replica), recorded_directory(state, me)];
        let online = || self.inner.directories.iter().filter(|d| !d.is_offline());
        if let Some(directory) = named.into_iter().flatten().find_map(|id| online().find(|d| d.id == id)) {
            return Some(Arc::clone(directory));
        }
        if self.inner.directories.len() == 1 {
            return online().next().cloned();
        }
        // A cordoned directory should get no new replicas, so use one only if all online directories are cordoned. That
        // is rare, because the controller assigns no new replicas to such a broker.
        let any_is_open = online().any(|d| !d.is_cordoned());
        let online = || online().filter(|d| !any_is_open || !d.is_cordoned());
        // Use a full directory only if all directories are full.
        let any_has_space = online().any(|d| !d.is_full());
        let online = || online().filter(|d| !any_has_space || !d.is_full());
        online().min_by_key(|d| d.replicas.load(Ordering::Relaxed)).cloned()
    }
}
