use std::sync::Arc;

use raftsman_conditions::NodeConditions;
use raftsman_log::fs::ZeroCopy;
use raftsman_replica_manager::RemoteConfig;

use super::{Loggers, NoLoggers, Stores};
use crate::budgets::ClientBudgets;
use crate::faults::FaultFile;

/// What the node provides to its broker, or to the Kafka APIs of its controller.
#[derive(Debug, Clone)]
pub struct NodeServices {
    /// What is wrong with this node. All its components report here.
    pub conditions: NodeConditions,
    /// The budgets for client state, which the replicas and the coordinators share.
    pub budgets: Arc<ClientBudgets>,
    /// The zero-copy state of the log directories, which counts the pinned pages.
    pub zero_copy: Arc<ZeroCopy>,
    /// Reads and changes the process's log levels.
    pub loggers: Arc<dyn Loggers>,
    /// Validates dynamic keystore changes. With `None`, every change is accepted.
    pub stores: Option<Arc<dyn Stores>>,
    /// The object storage, or `None` if `remote.log.storage.system.enable` is off.
    pub remote: Option<RemoteConfig>,
    /// Set only in a temporary cluster.
    pub faults: Option<FaultFile>,
}

impl Default for NodeServices {
    fn default() -> NodeServices {
        NodeServices {
            conditions: NodeConditions::default(),
            budgets: Arc::default(),
            zero_copy: Arc::default(),
            loggers: Arc::new(NoLoggers),
            stores: None,
            remote: None,
            faults: None,
        }
    }
}
