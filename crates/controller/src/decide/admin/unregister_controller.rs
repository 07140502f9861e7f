//! Handles UnregisterController, which removes a controller's registration (the features that it supports) from the
//! metadata.

use raftsman_metadata::{MetadataRecord, Operation, Resource};
use raftsman_protocol::messages::unregister_controller::{UnregisterControllerRequest, UnregisterControllerResponse};
use raftsman_types::{BrokerId, ErrorCode};
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, Draft};
use crate::decide::partitions::min_isr::push_clearing_elr;

/// Removes a controller's registration without changing the voter set. A controller that is still running registers
/// again.
pub(super) fn unregister_controller(
    call: &Call<'_>,
    request: &UnregisterControllerRequest,
    _rng: &mut impl Rng,
) -> Decision<UnregisterControllerResponse> {
    let image = call.context.image;
    let controller = BrokerId(request.controller_id);
    let (code, message) = if !call.is_authorized(Operation::Alter, Resource::Cluster) {
        (ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.".to_owned())
    } else if image.controller.is_some_and(|(active, _)| active == controller) {
        (ErrorCode::InvalidRequest, "Controller cannot unregister itself while it is active.".to_owned())
    } else if !image.controllers.contains_key(&controller) {
        (ErrorCode::ControllerIdNotRegistered, format!("Controller ID {controller} is not currently registered."))
    } else {
        let mut draft = Draft::new(image);
        push_clearing_elr(&mut draft, MetadataRecord::UnregisterController { controller });
        return draft.finish(UnregisterControllerResponse::default());
    };
    let error_message = Some(message.into());
    Decision::unchanged(UnregisterControllerResponse { error_code: code.code(), error_message, ..Default::default() })
}
