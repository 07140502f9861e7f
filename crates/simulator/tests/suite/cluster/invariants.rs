//! Checks each metadata image that a broker publishes. The invariants of a single partition are asserted by the product.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{BrokerState, MetadataImage, PartitionImage};
use raftsman_types::TopicIdPartition;
use tokio::sync::watch;

/// Runs until the broker ends.
pub async fn check_images(mut images: watch::Receiver<Arc<MetadataImage>>) {
    let mut before = images.borrow_and_update().clone();
    while images.changed().await.is_ok() {
        let image = images.borrow_and_update().clone();
        check(&before, &image);
        before = image;
    }
}

fn check(before: &MetadataImage, image: &MetadataImage) {
    let is_fenced = |id| image.broker(id).is_none_or(|broker| broker.state == BrokerState::Fenced);
    for topic in image.topics.values() {
        for (index, partition) in &topic.partitions {
            let at = TopicIdPartition { topic_id: topic.id, partition: *index };
            assert!(!partition.isr.iter().copied().any(is_fenced), "a fenced broker is in the ISR: {partition:?}");
            let has_min_isr = || partition.isr.len() >= image.min_insync_replicas(topic, partition);
            assert!(partition.elr.is_empty() || !has_min_isr(), "the ELR has outlasted its purpose: {partition:?}");
            before.partition(at).inspect(|old| check_change(image, old, partition));
        }
    }
}

fn check_change(image: &MetadataImage, old: &PartitionImage, new: &PartitionImage) {
    let epochs_rise = old.leader_epoch <= new.leader_epoch && old.partition_epoch <= new.partition_epoch;
    assert!(epochs_rise, "an epoch has decreased from {old:?} to {new:?}");
    let racks = |state: &PartitionImage| {
        let target = state.replicas.iter().filter(|id| !state.removing_replicas.contains(id));
        BTreeSet::from_iter(target.filter_map(|id| image.broker(*id)?.rack.clone())).len()
    };
    assert!(racks(new) >= racks(old), "a partition has lost a rack from {old:?} to {new:?}");
    let is_next = new.partition_epoch.0 == old.partition_epoch.0 + 1;
    if is_next && !old.removing_replicas.is_empty() && new.removing_replicas.is_empty() {
        let in_sync = old.isr.iter().filter(|id| !old.adding_replicas.contains(id) && image.is_active(**id)).count();
        let keeps_isr = new.isr.len() >= in_sync.min(new.replicas.len());
        assert!(keeps_isr, "a reassignment has shrunk the ISR from {old:?} to {new:?}");
    }
}
