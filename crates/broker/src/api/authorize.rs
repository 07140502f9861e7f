pub use raftsman_metadata::{Operation, Resource};

use super::{Context, Node};

impl<S: Node> Context<S> {
    pub fn is_authorized(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.state.metadata().load().is_authorized(&self.principal, operation, resource)
    }

    /// The bit field of authorized operations on the cluster. It is 0 for a client that may not
    /// describe the cluster.
    pub fn cluster_operations(&self) -> i32 {
        match self.is_authorized(Operation::Describe, Resource::Cluster) {
            true => self.authorized_operations(Resource::Cluster),
            false => 0,
        }
    }

    /// The bit field of what this client may do to the resource (KIP-430).
    pub fn authorized_operations(&self, resource: Resource<'_>) -> i32 {
        let allowed = resource.operations().iter().filter(|operation| self.is_authorized(**operation, resource));
        allowed.fold(0, |bits, operation| bits | 1 << (*operation as u8))
    }
}
