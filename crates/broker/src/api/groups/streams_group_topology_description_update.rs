//! StreamsGroupTopologyDescriptionUpdate (key 93). Responds as Kafka does when no topology description plugin is
//! configured. Heartbeat responses never ask members to send this request.

use raftsman_protocol::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as UpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse as UpdateResponse,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

rejectable!(UpdateRequest, Group(group_id), UpdateResponse {});

pub async fn handle(_ctx: &Context, _request: UpdateRequest, _version: i16) -> Result<UpdateResponse, CloseReason> {
    Ok(UpdateResponse {
        error_code: ErrorCode::UnsupportedVersion.code(),
        error_message: Some("The broker has no streams group topology description plugin configured.".into()),
        ..Default::default()
    })
}
