//! Copies found at start-up, left by moves that were under way or that a crash interrupted between
//! their two final renames. The copies have the same names as in Kafka.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::PartitionImage;
use raftsman_types::Offset;

use crate::ReplicaManager;
use crate::disk::recorded_directory;
use crate::manager::Replicas;
use crate::partition::Partition;
use crate::settings::CurrentImage;

impl ReplicaManager {
    /// Keeps the copies that were found when the replicas were opened. Their replicas are not
    /// compacted until the copies are resolved.
    pub(crate) fn take_copies(&self, copies: Vec<Arc<Partition>>) {
        for copy in &copies {
            if let Some(replica) = self.inner.partitions.read().get(&copy.at) {
                replica.set_copied(true);
            }
        }
        self.inner.moves.found(copies);
    }

    /// Continues, finishes or cancels the moves that the last run of this broker left. The first
    /// image with this broker's registration decides which.
    pub(crate) fn resolve_copies(&self, image: &CurrentImage) {
        for copy in self.inner.moves.copies() {
            let replica = self.inner.partitions.read().get(&copy.at).cloned();
            let state = image.partition(copy.at).filter(|state| state.has_replica(self.inner.core.me()));
            match (replica, state) {
                (Some(replica), Some(state)) => self.inner.resolve_copy(replica, copy, state, image),
                // The replica's directory has failed, or the replica is lost: see `adopt_copy`.
                (None, Some(_)) => {}
                (replica, None) => self.inner.discard(&copy, replica.as_deref()),
            }
        }
    }
}

impl Replicas {
    fn resolve_copy(
        self: &Arc<Self>,
        replica: Arc<Partition>,
        copy: Arc<Partition>,
        state: &PartitionImage,
        image: &CurrentImage,
    ) {
        let Some(to) = self.directories.iter().position(|directory| Arc::ptr_eq(directory, copy.directory())) else {
            return;
        };
        if copy.is_future() {
            if self.moves.copy_of(copy.at).is_some_and(|first| !Arc::ptr_eq(&first, &copy)) {
                // This copy is from an older move. Only one move of a replica can continue.
                return self.discard(&copy, Some(&replica));
            }
            tracing::info!(partition = %replica.name(), to = %copy.directory().path.display(), "the replica's move to another log directory goes on");
            copy.set_settings(&Arc::new(replica.settings_for_copy()));
            return self.begin_move(replica, copy, to);
        }
        // Both directories have a replica's name. The copy was renamed only after the metadata had
        // recorded its directory, so the metadata decides.
        let recorded = recorded_directory(state, self.core.me());
        let copy_is_right = recorded == Some(copy.directory().id) && recorded != Some(replica.directory().id);
        let (right, wrong) = if copy_is_right { (copy, replica) } else { (replica, copy) };
        tracing::warn!(
            partition = %right.name(),
            used = %right.directory().path.display(),
            "the replica is in two log directories: the other copy is removed"
        );
        self.moves.forget(&right);
        right.set_settings(&image.settings(right.at.topic_id, &self.core.config));
        self.partitions.write().insert(right.at, Arc::clone(&right));
        self.discard(&wrong, Some(&right));
    }

    /// Removes a copy that is not needed. It is kept under another name if it may have records that
    /// are nowhere else.
    fn discard(&self, copy: &Arc<Partition>, replica: Option<&Partition>) {
        let has_more = replica.is_none_or(|replica| copy.log_end().end > replica.log_end().end);
        replica.inspect(|replica| replica.set_copied(false));
        copy.end_copy();
        self.moves.forget(copy);
        match has_more && !copy.is_future() {
            true => copy.directory().set_strays_aside(&self.core, &[copy.path()]),
            false => copy.directory().retire(&self.core, &[copy.path()], Duration::ZERO),
        };
    }

    /// Turns the copy of a lost replica into the replica, which saves most of the copying from the
    /// leader. The metadata does not rely on its records. Renames its files to `path` and returns
    /// their flushed offset.
    pub fn adopt_copy(&self, copy: &Arc<Partition>, path: &Path) -> Option<Offset> {
        let (directory, flushed_offset) = (copy.directory(), copy.snapshot().flushed_offset);
        if !copy.end_copy() {
            return None;
        }
        self.moves.forget(copy);
        match directory.files.rename_partition(&copy.path(), path) {
            Ok(()) => Some(flushed_offset),
            Err(error) => {
                directory.fail(&self.core, &error);
                None
            }
        }
    }
}
