use std::sync::Arc;

use raftsman_types::BrokerId;

/// The state of a controller, for health checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerHealth {
    pub node_id: BrokerId,
    /// The cluster ID, once the cluster is formed and this controller knows the ID.
    pub cluster_id: Option<Arc<str>>,
    /// The ID of the cluster that this controller belongs to, is joining, or has promised to help form.
    pub bound_to: Option<Arc<str>>,
    /// The `node.id` of the active controller, if known.
    pub active_controller: Option<BrokerId>,
    /// Whether this controller is active: it leads the quorum and decides requests.
    pub is_active: bool,
    pub metadata_version: u64,
    pub voters: usize,
    /// The number of non-voting controllers (observers).
    pub learners: usize,
    /// The fatal error that has stopped this controller, with advice for the operator. If set, the process should exit.
    pub failure: Option<String>,
}

impl ControllerHealth {
    pub(crate) fn starting(node_id: BrokerId) -> ControllerHealth {
        ControllerHealth {
            node_id,
            cluster_id: None,
            bound_to: None,
            active_controller: None,
            is_active: false,
            metadata_version: 0,
            voters: 0,
            learners: 0,
            failure: None,
        }
    }
}
