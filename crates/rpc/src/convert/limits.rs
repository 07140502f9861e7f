use raftsman_metadata::{MetadataRecord, NodeLimits};
use raftsman_types::BrokerId;

use crate::metadata as pb;
use crate::metadata::record::Record as Kind;

impl From<NodeLimits> for pb::NodeLimits {
    fn from(
        NodeLimits { partition_bytes, min_replication_factor, max_partitions, min_insync_replicas }: NodeLimits,
    ) -> Self {
        pb::NodeLimits { partition_bytes, min_replication_factor, max_partitions, min_insync_replicas }
    }
}

impl From<pb::NodeLimits> for NodeLimits {
    fn from(
        pb::NodeLimits { partition_bytes, min_replication_factor, max_partitions, min_insync_replicas }: pb::NodeLimits,
    ) -> Self {
        NodeLimits { partition_bytes, min_replication_factor, max_partitions, min_insync_replicas }
    }
}

pub(super) fn node_limits_to_pb(node: BrokerId, limits: NodeLimits) -> Kind {
    Kind::SetNodeLimits(pb::SetNodeLimits { node: node.0, limits: Some(limits.into()) })
}

pub(super) fn node_limits_from_pb(record: &pb::SetNodeLimits) -> MetadataRecord {
    MetadataRecord::SetNodeLimits { node: BrokerId(record.node), limits: record.limits.unwrap_or_default().into() }
}
