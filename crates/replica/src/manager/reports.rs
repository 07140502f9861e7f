//! What the broker reports to the controller, so that a stale or incomplete replica is not elected.

use raftsman_metadata::{Generations, LogReport, MetadataImage};
use raftsman_types::TopicIdPartition;

use crate::ReplicaManager;

impl ReplicaManager {
    /// Returns the generation of each online log directory (see `disk::generation`). Never blocks on a disk.
    pub fn generations(&self) -> Generations {
        let online = self.inner.directories.iter().filter(|directory| !directory.is_offline());
        online.map(|directory| (directory.id, directory.generation.stored())).collect()
    }

    /// Raises each log directory's generation, a counter stored in the directory. Earlier backups or snapshots then
    /// have a lower generation, and are detected as stale. Blocks on the disks.
    pub fn advance_generations(&self) {
        self.inner.directories.iter().for_each(|directory| directory.advance_generation(&self.inner.core));
    }

    /// Raises each log directory's generation above the one in the metadata. The generation is a counter stored in the
    /// directory, so a value below the metadata's reveals a restore from an older copy. Runs before the broker is
    /// unfenced.
    pub(crate) fn begin_generations(&self, image: &MetadataImage) {
        let recorded = image.generations.get(&self.inner.core.me());
        for directory in self.inner.directories.iter() {
            let remembered = recorded.and_then(|recorded| recorded.get(&directory.id)).copied().unwrap_or(0);
            let generation = directory.generation.stored();
            if generation < remembered {
                tracing::warn!(
                    directory = %directory.path.display(),
                    generation,
                    remembered,
                    "the log directory is stale: it is an older copy, such as a restored snapshot, or its journal \
                     was incomplete; its replicas are not eligible to lead until they have caught up"
                );
            }
            directory.generation.begin(remembered);
        }
        self.advance_generations();
    }

    pub fn has_log_reports(&self) -> bool {
        self.inner.leaderless.lock().has_unsent()
    }

    /// Takes the log reports to send with the next heartbeat. Each describes the local log of a leaderless partition.
    pub fn take_log_reports(&self) -> Vec<LogReport> {
        self.inner.leaderless.lock().take_unsent()
    }

    /// Queues all log reports to be sent again. Call it for each new heartbeat stream, because the controller
    /// may lack the earlier reports.
    pub fn resend_log_reports(&self) {
        self.inner.leaderless.lock().resend_all();
    }

    /// Updates a leaderless partition's log report, after its replica has applied the image. A partition with a single
    /// replica needs no report, because the controller has no logs to compare.
    pub(crate) fn update_log_report(&self, at: TopicIdPartition, image: &MetadataImage) {
        let is_compared = image.partition(at).filter(|state| {
            state.leader.is_none() && state.replicas.len() > 1 && state.has_replica(self.inner.core.me())
        });
        let Some(state) = is_compared else { return self.inner.leaderless.lock().remove(at) };
        let replica = self.inner.partitions.read().get(&at).cloned();
        let log = replica.and_then(|replica| replica.summarize_log()).map(Into::into);
        self.inner.leaderless.lock().insert(LogReport { at, leader_epoch: state.leader_epoch, log });
    }
}
