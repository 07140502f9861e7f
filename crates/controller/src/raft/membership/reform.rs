//! Uses the metadata of one stopped controller to re-form a quorum that has lost its majority.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_env::time::system_time;
use raftsman_types::{BrokerId, WallTime};

use crate::config::ControllerConfig;
use crate::raft::network::address_book::AddressBook;
use crate::raft::network::peers::Peers;
use crate::raft::node::description::Description;
use crate::raft::storage::stopped::{LastState, StoppedController};
use crate::raft::types::format_address;

/// How long to wait for another controller's response. The timeout is long, because a running controller that is
/// overlooked will be excluded from the re-formed quorum.
const ASK_TIMEOUT: Duration = Duration::from_secs(3);

/// A controller that is running and has a cluster's metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningController {
    pub node_id: BrokerId,
    pub address: String,
    pub cluster_id: String,
}

impl LastState {
    /// Returns the running controllers found at the addresses in `config` and at the addresses of this log's voters.
    pub fn running_controllers<'a>(&'a self, config: &'a ControllerConfig) -> BoxFuture<'a, Vec<RunningController>> {
        Box::pin(async move {
            let address_book = AddressBook::new(config);
            let peers = Peers::new(config.controller_security.clone());
            let voters = self.voters.iter().filter(|voter| voter.node_id != config.node_id);
            let voters = voters.map(|voter| format_address(&voter.host, voter.port));
            let addresses: BTreeSet<String> = voters.chain(address_book.seeds()).collect();
            let responses = Description::collect(&peers, addresses, None, ASK_TIMEOUT).await;
            let running = |it: Description| {
                Some(RunningController { node_id: it.node.node_id, address: it.address, cluster_id: it.cluster_id? })
            };
            responses.into_iter().filter(Description::is_member).filter_map(running).collect()
        })
    }
}

impl StoppedController {
    /// Makes this controller the only voter of a re-formed quorum. Any other member of the old quorum stops itself when
    /// it contacts the new quorum.
    ///
    /// # Errors
    /// The store cannot be read or written. The store is then either unchanged or completely re-formed.
    pub fn reform_quorum(self, config: &ControllerConfig) -> BoxFuture<'static, io::Result<()>> {
        let now_ms = WallTime::from(system_time()).0.unsigned_abs();
        Box::pin(self.reform(AddressBook::new(config).own().clone(), now_ms))
    }
}
