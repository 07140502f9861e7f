use raftsman_metadata::{Operation, Resource, Right};
use raftsman_types::Caller;

use crate::decide::context::Situation;

/// The situation, the caller and the API version of a forwarded request.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub(super) situation: &'a Situation<'a>,
    pub(super) caller: &'a Caller,
    pub(super) version: i16,
    /// The rights that the API's line in the table states.
    pub(super) rights: &'static [Right],
}

impl Call<'_> {
    pub(super) fn is_authorized(&self, operation: Operation, resource: Resource<'_>) -> bool {
        let right = (operation, resource.resource_type());
        debug_assert!(self.rights.contains(&right), "the API's line does not state {right:?}");
        self.situation.image.is_authorized(self.caller, operation, resource)
    }
}
