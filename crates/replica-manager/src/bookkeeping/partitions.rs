//! The open replicas of this broker.

use std::collections::HashMap;
use std::sync::Arc;

use raftsman_env::sync::RwLock;
use raftsman_types::TopicIdPartition;

use crate::partition::Partition;
use crate::partition::core::Directory;

/// Each request looks up its partitions here, so the map uses a fast hash function. Clients cannot cause collisions,
/// because topic ids are random.
pub(crate) type PartitionMap = HashMap<TopicIdPartition, Arc<Partition>, raftsman_env::random::FastHashState>;

/// The open replicas, by partition. Future replicas are in `Moves` instead.
pub(crate) struct Partitions(RwLock<PartitionMap>);

impl Partitions {
    pub fn new(partitions: PartitionMap) -> Partitions {
        Partitions(RwLock::new(partitions))
    }

    pub fn get(&self, at: TopicIdPartition) -> Option<Arc<Partition>> {
        self.0.read().get(&at).cloned()
    }

    /// Returns the replica, if this broker has it. Also returns `None` while a write to the replica's log directory is
    /// blocked, because the caller would then block on the replica's lock.
    pub fn responsive(&self, at: TopicIdPartition) -> Option<Arc<Partition>> {
        self.0.read().get(&at).filter(|partition| !partition.directory().is_write_stuck()).cloned()
    }

    /// Returns those of the `wanted` replicas that this broker has, in the same order.
    pub fn get_all(&self, wanted: impl Iterator<Item = TopicIdPartition>) -> Vec<Arc<Partition>> {
        let partitions = self.0.read();
        wanted.filter_map(|at| partitions.get(&at).cloned()).collect()
    }

    pub fn contains(&self, at: TopicIdPartition) -> bool {
        self.0.read().contains_key(&at)
    }

    /// Whether `replica` is in use, as opposed to a future replica or one that was replaced.
    pub fn is_current(&self, replica: &Arc<Partition>) -> bool {
        self.0.read().get(&replica.at).is_some_and(|own| Arc::ptr_eq(own, replica))
    }

    /// Calls `visit` with the replica, if this broker has it. No replica is added or removed during the call.
    pub fn with<T>(&self, at: TopicIdPartition, visit: impl FnOnce(&Arc<Partition>) -> T) -> Option<T> {
        self.0.read().get(&at).map(visit)
    }

    /// Visits all replicas in an arbitrary order. No replica is added or removed during the call.
    pub fn filter_map<T>(&self, visit: impl FnMut(&Arc<Partition>) -> Option<T>) -> Vec<T> {
        self.0.read().values().filter_map(visit).collect()
    }

    /// All replicas, ordered by id, so that a simulation takes the same steps in every run.
    pub fn sorted(&self) -> Vec<Arc<Partition>> {
        let mut replicas: Vec<Arc<Partition>> = self.0.read().values().cloned().collect();
        replicas.sort_unstable_by_key(|replica| replica.at);
        replicas
    }

    pub fn ids(&self) -> Vec<TopicIdPartition> {
        let mut partitions: Vec<TopicIdPartition> = self.0.read().keys().copied().collect();
        partitions.sort_unstable();
        partitions
    }

    pub fn insert(&self, replica: Arc<Partition>) {
        self.0.write().insert(replica.at, replica);
    }

    pub fn remove(&self, at: TopicIdPartition) -> Option<Arc<Partition>> {
        self.0.write().remove(&at)
    }

    pub fn remove_all_in(&self, directory: &Arc<Directory>) {
        self.0.write().retain(|_, replica| !Arc::ptr_eq(replica.directory(), directory));
    }

    pub fn clear(&self) {
        self.0.write().clear();
    }
}
