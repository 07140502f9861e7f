//! Authorizes requests. Each API's entry in [`registry`](super::registry) states the required
//! permissions.

use raftsman_metadata::{Authorizer, MetadataImage, ResourceType};
pub use raftsman_metadata::{Operation, Resource};
use raftsman_protocol::Request;
use raftsman_protocol::redrive::{JOURNAL_SUFFIX, RECORD_SUFFIX};
use raftsman_types::ErrorCode;

use super::{CloseReason, Context, Node};

/// A request that is authorized against a single resource. The API registry checks the permission before the handler
/// runs, and responds with `rejection` if it is denied.
pub(super) trait Rejectable: Request {
    fn resource(&self) -> Resource<'_>;
    fn rejection(self, version: i16, error: ErrorCode) -> Result<Self::Response, CloseReason>;
}

/// Implements [`Rejectable`]. The arguments are the request type, the resource type with the field that holds the
/// resource name, and the error response. The response is either a struct literal without `error_code`, or a closure.
macro_rules! rejectable {
    ($request:ty, $resource:ident $(($name:ident))?, $response:ident { $($field:ident: $value:expr),* }) => {
        rejectable!($request, $resource $(($name))?, |_request, _version, error| {
            Ok($response { error_code: error.code(), $($field: $value,)* ..Default::default() })
        });
    };
    ($request:ty, $resource:ident $(($name:ident))?, |$this:ident, $version:ident, $error:ident| $response:expr) => {
        impl $crate::api::authorize::Rejectable for $request {
            fn resource(&self) -> raftsman_metadata::Resource<'_> {
                raftsman_metadata::Resource::$resource $((&self.$name))?
            }

            fn rejection(self, $version: i16, $error: raftsman_types::ErrorCode) -> Result<Self::Response, CloseReason> {
                let $this = self;
                $response
            }
        }
    };
}

pub(super) use rejectable;

/// Kafka's message for CLUSTER_AUTHORIZATION_FAILED.
pub(super) const CLUSTER_REJECTION: &str = "Cluster authorization failed.";

impl<S: Node> Context<S> {
    pub fn authorizer(&self) -> &Authorizer {
        &self.state.config().authorizer
    }

    /// Whether the caller has the permission. A denial is logged.
    pub fn is_authorized(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_declared(operation, resource.resource_type());
        let is_allowed =
            self.run_authorizer(|authorizer, image| authorizer.is_authorized(image, &self.caller, operation, resource));
        self.note_authorization(operation, resource, is_allowed);
        is_allowed
    }

    /// Like `is_authorized`, but logs no denial. Used for implicit checks, such as filtering a list.
    pub fn permits(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_declared(operation, resource.resource_type());
        self.run_authorizer(|authorizer, image| authorizer.permits(image, &self.caller, operation, resource))
    }

    /// Whether the caller has at least one of the two permissions. If not, a denial of `second` is logged.
    pub fn is_authorized_by_either(&self, first: (Operation, Resource<'_>), second: (Operation, Resource<'_>)) -> bool {
        self.assert_declared(first.0, first.1.resource_type());
        self.assert_declared(second.0, second.1.resource_type());
        self.run_authorizer(|authorizer, image| authorizer.is_authorized_by_either(image, &self.caller, first, second))
    }

    /// Whether the caller may find a group's coordinator and fetch its offsets.
    ///
    /// A redrive stores its progress in a share group (`RECORD_SUFFIX`), and the most recent part of that progress in a
    /// journal group (`JOURNAL_SUFFIX`). Describe on the share group therefore also allows reading the journal's
    /// offsets. A caller who could read only the share group would redrive some jobs twice.
    pub fn may_fetch_offsets(&self, group: &str) -> bool {
        let own = (Operation::Describe, Resource::Group(group));
        match group.strip_suffix(JOURNAL_SUFFIX).map(|queue| format!("{queue}{RECORD_SUFFIX}")) {
            Some(record) => self.is_authorized_by_either((Operation::Describe, Resource::Group(&record)), own),
            None => self.is_authorized(own.0, own.1),
        }
    }

    /// Whether the caller has the permission on some resource of the type. A denial is logged.
    pub fn is_authorized_for_any(&self, operation: Operation, resource_type: ResourceType) -> bool {
        self.assert_declared(operation, resource_type);
        self.run_authorizer(|authorizer, image| {
            authorizer.is_authorized_for_any(image, &self.caller, operation, resource_type)
        })
    }

    /// The bit field of authorized operations on the cluster. It is 0 for a client that may not
    /// describe the cluster.
    pub fn cluster_operations(&self) -> i32 {
        match self.permits(Operation::Describe, Resource::Cluster) {
            true => self.authorized_operations(Resource::Cluster),
            false => 0,
        }
    }

    /// The bit field of the operations that this client is authorized to perform on the resource (KIP-430).
    pub fn authorized_operations(&self, resource: Resource<'_>) -> i32 {
        self.authorizer().authorized_operations(&self.state.metadata().load(), &self.caller, resource)
    }

    /// Runs an authorization check. Without an authorizer, allows the operation without loading the image.
    fn run_authorizer(&self, judge: impl FnOnce(&Authorizer, &MetadataImage) -> bool) -> bool {
        !self.authorizer().is_configured() || judge(self.authorizer(), &self.state.metadata().load())
    }

    fn assert_declared(&self, operation: Operation, resource_type: ResourceType) {
        let right = (operation, resource_type);
        debug_assert!(self.permissions.contains(&right), "the API's line in the registry does not state {right:?}");
    }
}
