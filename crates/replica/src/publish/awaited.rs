//! Whether this broker has caught up since its start, so that a rolling update may stop the next one.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use raftsman_metadata::{MetadataDelta, MetadataImage, PartitionImage};
use raftsman_types::{BrokerId, TopicIdPartition};

use crate::ReplicaManager;

/// The replicas that have not been in sync since this broker started. The set only shrinks; it is
/// `None` until the metadata has this broker's registration.
#[derive(Default)]
pub(crate) struct AwaitedReplicas(Mutex<Option<BTreeSet<TopicIdPartition>>>);

impl AwaitedReplicas {
    pub fn begin(&self, assigned: impl Iterator<Item = TopicIdPartition>, image: &MetadataImage, me: BrokerId) {
        let awaited = assigned.filter(|at| image.partition(*at).is_some_and(|state| is_catching_up(state, me)));
        *self.0.lock() = Some(awaited.collect());
    }

    pub fn update(&self, delta: &MetadataDelta, me: BrokerId) {
        let mut awaited = self.0.lock();
        let Some(awaited) = awaited.as_mut().filter(|awaited| !awaited.is_empty()) else { return };
        for change in &delta.partitions {
            if !change.after.as_ref().is_some_and(|state| is_catching_up(state, me)) {
                awaited.remove(&change.at);
            }
        }
    }
}

/// Without a leader there is nothing to copy. A replica that a move is adding was never counted on.
fn is_catching_up(state: &PartitionImage, me: BrokerId) -> bool {
    state.leader.is_some() && state.has_replica(me) && !state.isr.contains(&me) && !state.adding_replicas.contains(&me)
}

impl ReplicaManager {
    /// How many replicas have not been in sync since this broker started; `None` until it knows its
    /// replicas. Those on a failed or full disk do not count, because waiting does not help them.
    /// Once this is zero it stays so.
    pub fn catching_up(&self) -> Option<usize> {
        let mut awaited = self.inner.awaited.0.lock();
        let awaited = awaited.as_mut()?;
        let is_hopeless = |at: &TopicIdPartition| match self.inner.partitions.read().get(at) {
            Some(replica) => replica.directory().is_offline() || replica.directory().is_full(),
            None => self.offline_directories() > 0 || !self.full_directories().is_empty(),
        };
        let count = awaited.iter().filter(|at| !is_hopeless(at)).count();
        if count == 0 {
            awaited.clear();
        }
        Some(count)
    }
}
