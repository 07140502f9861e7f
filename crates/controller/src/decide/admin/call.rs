use raftsman_metadata::{Operation, Resource, Right};
use raftsman_types::Caller;

use super::NodeSurvey;
use crate::decide::context::DecisionContext;

/// The decision context, the caller and the API version of a forwarded request.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub(super) context: &'a DecisionContext<'a>,
    pub(super) caller: &'a Caller,
    pub(super) version: i16,
    pub(super) survey: Option<&'a NodeSurvey>,
    /// The permissions that the `apis!` table declares for this API. Debug builds assert that the handler checks no
    /// others.
    pub(super) permissions: &'static [Right],
}

impl Call<'_> {
    /// Whether the caller has the permission. A denial is logged.
    pub(super) fn is_authorized(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_stated(operation, resource);
        self.context.authorizer.is_authorized(self.context.image, self.caller, operation, resource)
    }

    /// Like `is_authorized`, but does not log a denial. Used for implicit checks, such as whether a CreateTopics
    /// response may include the topic's settings.
    pub(super) fn permits(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_stated(operation, resource);
        self.context.authorizer.permits(self.context.image, self.caller, operation, resource)
    }

    /// Whether the caller has either permission. If it has neither, only `second` is logged as denied.
    pub(super) fn is_authorized_by_either(
        &self,
        first: (Operation, Resource<'_>),
        second: (Operation, Resource<'_>),
    ) -> bool {
        self.assert_stated(first.0, first.1);
        self.assert_stated(second.0, second.1);
        self.context.authorizer.is_authorized_by_either(self.context.image, self.caller, first, second)
    }

    fn assert_stated(&self, operation: Operation, resource: Resource<'_>) {
        let right = (operation, resource.resource_type());
        debug_assert!(self.permissions.contains(&right), "the API's line does not state {right:?}");
    }
}
