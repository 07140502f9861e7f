//! Handles the future replicas (copies) that are found at startup. Either their moves were still in progress, or the
//! broker crashed between a move's two final renames. Their directories are named like Kafka's (`-future`).

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_types::Offset;

use crate::ReplicaManager;
use crate::manager::Replicas;
use crate::partition::Partition;
use crate::settings::CurrentImage;

impl ReplicaManager {
    /// Registers the future replicas that were found at startup. Compaction of their source
    /// replicas is paused until the moves are finished or cancelled.
    pub(crate) fn take_copies(&self, copies: Vec<Arc<Partition>>) {
        for copy in &copies {
            if let Some(replica) = self.inner.partitions.read().get(&copy.at) {
                replica.set_copied(true);
            }
        }
        self.inner.moves.found(copies);
    }

    /// Continues, finishes or cancels the moves between log directories that a restart interrupted. `image` is the
    /// first image with this broker's registration.
    pub(crate) fn resolve_copies(&self, image: &CurrentImage) {
        self.resolve_duplicates(image);
        for copy in self.inner.moves.leftover_copies() {
            let replica = self.inner.partitions.read().get(&copy.at).cloned();
            let is_assigned = image.partition(copy.at).is_some_and(|state| state.has_replica(self.inner.core.me()));
            match (replica, is_assigned) {
                (Some(replica), true) => self.inner.continue_move(replica, copy),
                // The source replica is lost, or its log directory has failed. Keep the copy, so that `adopt_copy` can
                // replace the source replica with it.
                (None, true) => {}
                (replica, false) => self.inner.discard(&copy, replica.as_deref()),
            }
        }
    }
}

impl Replicas {
    fn continue_move(self: &Arc<Self>, replica: Arc<Partition>, copy: Arc<Partition>) {
        let Some(to) = self.directories.iter().position(|directory| Arc::ptr_eq(directory, copy.directory())) else {
            return;
        };
        // Startup may find several future replicas of one partition. Resume the move to the first, and discard the
        // others. Also discard a future replica that is in the same log directory as the replica itself.
        let is_superseded = self.moves.copy_of(copy.at).is_some_and(|first| !Arc::ptr_eq(&first, &copy));
        if is_superseded || Arc::ptr_eq(replica.directory(), copy.directory()) {
            return self.discard(&copy, Some(&replica));
        }
        tracing::info!(partition = %replica.name(), to = %copy.directory().path.display(), "resuming the replica's move to another log directory");
        copy.set_settings(&Arc::new(replica.settings_for_copy()));
        replica.set_copied(true);
        self.begin_move(replica, copy, to);
    }

    /// Removes a future replica that is not needed.
    fn discard(&self, copy: &Arc<Partition>, replica: Option<&Partition>) {
        copy.end_copy();
        self.moves.forget(copy);
        replica.inspect(|replica| replica.set_copied(self.moves.copy_of(copy.at).is_some()));
        copy.directory().retire(&self.core, &[copy.path()], Duration::ZERO);
    }

    /// Replaces a lost replica with its future replica, so that fewer records have to be fetched from the leader.
    /// Renames the future replica's directory to `path`, and returns its flushed offset. This is only an optimization:
    /// the cluster metadata does not rely on this broker having the adopted records.
    pub fn adopt_copy(&self, copy: &Arc<Partition>, path: &Path) -> Option<Offset> {
        let directory = copy.directory();
        let flushed_offset = copy.snapshot().flushed_offset;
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
