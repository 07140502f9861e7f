//! Checks the caller's rights. The line of each API in [`registry`](super::registry) states them.

pub use raftsman_metadata::{Operation, Resource};
use raftsman_protocol::Request;
use raftsman_types::ErrorCode;

use super::{Close, Context, Node};

/// A request that names one resource, so that the registry can refuse it before its handler runs.
pub(super) trait Refusable: Request {
    fn resource(&self) -> Resource<'_>;
    fn refusal(self, version: i16, error: ErrorCode) -> Result<Self::Response, Close>;
}

/// Implements [`Refusable`]. Takes the request, its resource with the field that names it, and
/// either the response with its fields besides `error_code`, or an expression that makes it.
macro_rules! refusable {
    ($request:ty, $resource:ident $(($name:ident))?, $response:ident { $($field:ident: $value:expr),* }) => {
        refusable!($request, $resource $(($name))?, |_request, _version, error| {
            Ok($response { error_code: error.code(), $($field: $value,)* ..Default::default() })
        });
    };
    ($request:ty, $resource:ident $(($name:ident))?, |$this:ident, $version:ident, $error:ident| $answer:expr) => {
        impl $crate::api::authorize::Refusable for $request {
            fn resource(&self) -> raftsman_metadata::Resource<'_> {
                raftsman_metadata::Resource::$resource $((&self.$name))?
            }

            fn refusal(self, $version: i16, $error: raftsman_types::ErrorCode) -> Result<Self::Response, Close> {
                let $this = self;
                $answer
            }
        }
    };
}

pub(super) use refusable;

/// Kafka's message for CLUSTER_AUTHORIZATION_FAILED.
pub(super) const CLUSTER_REFUSAL: &str = "Cluster authorization failed.";

impl<S: Node> Context<S> {
    pub fn is_authorized(&self, operation: Operation, resource: Resource<'_>) -> bool {
        let right = (operation, resource.resource_type());
        debug_assert!(self.rights.contains(&right), "the API's line in the registry does not state {right:?}");
        self.state.metadata().load().is_authorized(&self.caller, operation, resource)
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
        let image = self.state.metadata().load();
        let is_allowed = |operation: &&Operation| image.is_authorized(&self.caller, **operation, resource);
        resource.operations().iter().filter(is_allowed).fold(0, |bits, operation| bits | 1 << (*operation as u8))
    }
}
