use raftsman_metadata::{ConfigResource, ConfigResourceType, Operation, Resource, Settings};
use raftsman_settings::group;
use raftsman_types::ErrorCode;

use super::call::Call;
use crate::decide::context::{RequestError, rejection};

/// Brokers write dead letters with their own permissions, so the client that chooses the topic must be allowed to write
/// to it. A setting that stays unchanged needs no permission.
pub(super) fn authorize_dead_letter_topic(
    call: &Call<'_>,
    resource: &ConfigResource,
    after: &Settings,
) -> Result<(), RequestError> {
    if resource.resource_type != ConfigResourceType::Group {
        return Ok(());
    }
    let setting = group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME;
    let before = call.context.image.group_setting(&resource.name, setting);
    match setting.set_in(after).filter(|name| !name.is_empty() && Some(name) != before.as_ref()) {
        Some(name) if !call.is_authorized(Operation::Write, Resource::Topic(&name)) => {
            let message = format!("Setting {setting} requires the Write permission on the topic {name}.");
            Err(rejection(ErrorCode::TopicAuthorizationFailed, message))
        }
        _ => Ok(()),
    }
}
