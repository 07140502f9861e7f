//! Applies the cluster metadata to the replicas.

use std::sync::Arc;

use raftsman_metadata::{MetadataDelta, MetadataImage};
use raftsman_types::{BrokerEpoch, TopicId, TopicIdPartition};

use crate::publish::{Publisher, abandoned, removing};
use crate::{DeletionGuard, JobGuard, ReplicaManager};

impl ReplicaManager {
    /// Applies a change of the metadata: replicas are created or deleted, and start to lead or to
    /// follow. Call it with every image, in order, on one thread. The first delta starts from the
    /// empty image. Images without this broker's latest registration are not applied.
    pub fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        Publisher::lock(&self.inner).publish(delta, image);
    }

    /// Sets the broker epoch after a new registration. Replicas give up the roles that they had under an earlier epoch.
    pub fn on_registered(&self, broker_epoch: BrokerEpoch) {
        Publisher::lock(&self.inner).take_broker_epoch(broker_epoch);
        self.inner.core.contact.on_registered();
    }

    /// Returns the version of the newest metadata image that has been applied to the replicas. It can be slightly ahead
    /// of the image that request handlers see.
    pub fn metadata_version(&self) -> u64 {
        self.inner.core.image().version
    }

    /// Detects metadata that is older than this broker's logs, for example after a restore from a backup. Returns a
    /// description of the evidence, if any. Call it before the first image is published.
    pub fn find_newer_log(&self, image: &MetadataImage) -> Option<String> {
        removing::find_newer_log(&self.inner, image)
    }

    /// The guard that suspends the deletion of data on this broker, for example while its clock appears to be wrong.
    pub fn deletion_guard(&self) -> Option<&dyn DeletionGuard> {
        self.inner.core.config.deletion_guard.as_deref()
    }

    /// Lets `guard` exempt records from `retention.ms`. Call it before the first image is published.
    pub fn set_job_guard(&self, guard: Arc<dyn JobGuard>) {
        *self.inner.core.job_guard.write() = Some(guard);
    }

    /// Applies retention to a partition without waiting for the next check. Blocks on disk I/O.
    pub fn apply_retention(&self, at: TopicIdPartition) {
        if let Some(partition) = self.partition(at) {
            partition.apply_retention();
            partition.tiering().queue_copier();
        }
    }

    /// Renames the directories of the replicas that `delete_moved` kept while the metadata was outdated. They are not
    /// deleted, because an unclean election may have given their partitions an empty leader. Such a replica then holds
    /// the only copy of the records. Blocks on disk I/O.
    pub fn set_retained_aside(&self) {
        Publisher::lock(&self.inner).set_retained_aside();
    }

    /// Deletes the objects of permanently deleted topics once `RemoteConfig::delete_delay` has passed and no backup
    /// needs the objects. Runs only on the live broker with the lowest id. Returns the topics that have no objects
    /// left. Logs the first failure and stops there.
    pub async fn empty_abandoned_prefixes(&self) -> Vec<TopicId> {
        abandoned::empty_abandoned_prefixes(&self.inner.core).await
    }
}
