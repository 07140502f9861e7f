use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_records::StreamsGroupTopologyValue;

use super::topology;
use super::topology::{TaskPlan, TopologyError};
use crate::groups::consumer::hash_topics;
use crate::groups::state::streams::StreamsGroup;

/// The result of checking a topology against the cluster's topics. The result is cached until the topology or its
/// topics change, so that the cost of a heartbeat does not grow with the topology.
#[derive(Debug)]
pub(super) struct Survey {
    topology: Arc<StreamsGroupTopologyValue>,
    needed: BTreeSet<Str>,
    pub metadata_hash: i64,
    pub plan: Result<TaskPlan, TopologyError>,
}

impl Survey {
    pub fn of(group: &StreamsGroup, image: &MetadataImage) -> Survey {
        let topology = group.topology.clone().unwrap_or_default();
        let needed = group.needed_topics();
        Survey { metadata_hash: hash_topics(image, &needed), plan: topology::plan(&topology, image), topology, needed }
    }

    pub fn has_topology_of(&self, group: &StreamsGroup) -> bool {
        group.topology.as_ref().is_some_and(|topology| Arc::ptr_eq(topology, &self.topology))
    }

    pub fn needs_any(&self, names: &[Arc<str>]) -> bool {
        names.iter().any(|name| self.needed.contains(&**name))
    }
}
