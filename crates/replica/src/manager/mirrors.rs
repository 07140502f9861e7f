use raftsman_types::TopicIdPartition;

use crate::{AppendError, MirrorChange, MirrorLog, ReplicaManager};

impl ReplicaManager {
    /// Returns the state of a mirror partition's log, or `None` unless this broker leads the partition and
    /// its topic is a read-only mirror.
    pub fn mirror_log(&self, at: TopicIdPartition) -> Option<MirrorLog> {
        self.partition(at)?.mirror_log()
    }

    /// Applies `change` to a mirror partition's log, provided that the log's epochs and end offset still match
    /// `based_on`. May block on the disk.
    ///
    /// # Errors
    /// Returns `NotLeaderOrFollower` if the epochs or the end differ, or if the mirror state does not allow
    /// the change. After any error, some of the batches or markers may have been appended.
    pub fn change_mirror(
        &self,
        at: TopicIdPartition,
        based_on: MirrorLog,
        change: &MirrorChange,
    ) -> Result<(), AppendError> {
        self.replica(at)?.change_mirror(based_on, change)
    }
}
