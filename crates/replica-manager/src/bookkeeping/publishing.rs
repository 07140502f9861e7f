use std::sync::Arc;

use raftsman_metadata::{MetadataDelta, MetadataImage};
use raftsman_types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::bookkeeping::shared::SharedPartitions;

/// What [`publish`](crate::ReplicaManager::publish) remembers between calls.
#[derive(Default)]
pub(crate) struct PublishState {
    /// Whether the log directories have been checked for missing and stray replicas since this broker registered.
    disks_inspected: bool,
    was_ever_registered: bool,
    /// The broker epoch in which a log directory has resumed. No metadata image is applied in that epoch. The field is
    /// cleared when the disks are next inspected.
    resumed_in: Option<BrokerEpoch>,
    /// The newest image, if it was not applied because it lacks this broker's registration.
    held_back: Option<Arc<MetadataImage>>,
    shared: SharedPartitions,
    /// Whether this broker keeps replicas that the metadata assigns to other brokers, because the metadata is known to
    /// be outdated (for example, restored from a backup). Once the `DeletionGuard` no longer reports it as outdated,
    /// these replicas are renamed to `*-stray` instead of being deleted.
    has_retained: bool,
    stopped: bool,
}

/// The occasion on which the log directories are checked for missing and stray replicas.
pub(crate) struct Inspection {
    /// Whether this is the first check in this process.
    pub at_start: bool,
    /// Whether this is the first check after a log directory has resumed.
    pub has_resumed: bool,
}

impl PublishState {
    pub fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// Marks the replicas as stopped. Returns false if they were already stopped.
    pub fn stop(&mut self) -> bool {
        !std::mem::replace(&mut self.stopped, true)
    }

    pub fn hold_back(&mut self, image: Arc<MetadataImage>) {
        self.held_back = Some(image);
    }

    pub fn take_held_back(&mut self) -> Option<Arc<MetadataImage>> {
        self.held_back.take()
    }

    pub fn on_registered(&mut self) {
        self.disks_inspected = false;
    }

    pub fn on_directory_resumed(&mut self, broker_epoch: BrokerEpoch) {
        self.resumed_in = Some(broker_epoch);
    }

    /// Whether images may be applied in this broker epoch.
    pub fn may_apply_in(&self, broker_epoch: BrokerEpoch) -> bool {
        self.resumed_in != Some(broker_epoch)
    }

    /// Returns `None` if the log directories have been inspected since this broker registered.
    pub fn begin_inspection(&mut self) -> Option<Inspection> {
        if std::mem::replace(&mut self.disks_inspected, true) {
            return None;
        }
        let at_start = !std::mem::replace(&mut self.was_ever_registered, true);
        Some(Inspection { at_start, has_resumed: self.resumed_in.take().is_some() })
    }

    pub fn update_shared(&mut self, delta: &MetadataDelta, me: BrokerId) {
        self.shared.update(delta, me);
    }

    /// The partitions that have a replica on both `broker` and this broker.
    pub fn shared_with(&self, broker: BrokerId) -> impl Iterator<Item = TopicIdPartition> {
        self.shared.with(broker)
    }

    pub fn has_retained(&self) -> bool {
        self.has_retained
    }

    pub fn set_retained(&mut self, has_retained: bool) {
        self.has_retained = has_retained;
    }
}
