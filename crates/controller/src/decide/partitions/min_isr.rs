//! Keeps the ELRs valid when `min.insync.replicas` changes without a dynamic setting: with a node's server.properties,
//! with the set of nodes, or with the feature level.

use raftsman_metadata::{ConfigResource, MetadataRecord, PartitionImage};
use raftsman_settings::node;

use super::election::{change_between, partitions_of, partitions_where};
use crate::decide::context::Draft;

/// Adds a record that may change the `min.insync.replicas` that topics inherit. If it does, the ELRs are cleared first.
pub(in crate::decide) fn push_clearing_elr(draft: &mut Draft, record: MetadataRecord) {
    let mut after = draft.image().clone();
    after.replay_record(&record);
    if after.cluster_min_isr() != draft.image().cluster_min_isr() {
        clear_elr(draft, None);
    }
    draft.push(record);
}

/// Clears the ELRs of a topic, or of all topics, because eligibility depends on `min.insync.replicas` (KIP-966).
/// Leaderless partitions keep their ELR: they commit no records whatever the setting is, and need their ELR to elect a
/// leader.
pub(in crate::decide) fn clear_elr(draft: &mut Draft, topic: Option<&str>) {
    let has_elr = |partition: &PartitionImage| !partition.elr.is_empty() && partition.leader.is_some();
    let affected = match topic {
        Some(name) => partitions_of(draft.image().topic_by_name(name), has_elr),
        None => partitions_where(draft.image(), has_elr),
    };
    for (topic, partition) in affected {
        let Some(before) = topic.partition(partition) else { continue };
        let mut after = (**before).clone();
        after.elr.clear();
        if let Some(change) = change_between(&topic, partition, before, &after) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
}

/// Deletes the cluster-wide `min.insync.replicas` that releases before 0.7.0 stored when they created a cluster, which
/// would override the files and the default forever. It was 1, or the value in the files. Any other value is an
/// operator's, and so the deletion never lowers the minimum.
pub(in crate::decide) fn delete_initial_value(draft: &mut Draft) {
    let Some(stored) = draft.image().cluster_setting(node::MIN_INSYNC_REPLICAS) else { return };
    if stored == 1 || Some(stored) == draft.image().static_min_isr {
        let (resource, key) = (ConfigResource::cluster(), node::MIN_INSYNC_REPLICAS.name().into());
        push_clearing_elr(draft, MetadataRecord::SetConfig { resource, key, value: None });
    }
}
