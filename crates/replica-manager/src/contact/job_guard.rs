use raftsman_metadata::MetadataImage;
use raftsman_types::{Offset, TopicIdPartition};

/// Keeps `retention.ms` from removing the unfinished jobs and unhandled dead letters of queues. Implemented by the
/// broker crate.
pub trait JobGuard: Send + Sync + 'static {
    /// Returns the first offset that a queue may still need, or `Offset::MAX` if no queue reads the partition. Called
    /// only if records have expired, and possibly under the replica's lock, so it must not block or use the replica.
    ///
    /// A guard that has to find out returns 0, and then calls
    /// [`ReplicaManager::apply_retention`](crate::ReplicaManager::apply_retention).
    fn first_needed(&self, image: &MetadataImage, at: TopicIdPartition) -> Offset;
}
