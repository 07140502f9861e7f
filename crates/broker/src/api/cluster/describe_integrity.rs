//! DescribeIntegrity: what is wrong with this node, or with the node that the request names.

use raftsman_protocol::messages::describe_integrity::{DescribeIntegrityRequest, DescribeIntegrityResponse};
use raftsman_types::{BrokerId, ErrorCode};

use super::conditions;
use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context, Node};
use crate::conditions::integrity;

pub async fn handle(
    ctx: &Context,
    request: DescribeIntegrityRequest,
    _version: i16,
) -> Result<DescribeIntegrityResponse, CloseReason> {
    if !ctx.is_authorized(Operation::Describe, Resource::Cluster) {
        return Ok(denied());
    }
    if request.relay_to >= 0 && request.relay_to != ctx.state.config.node_id.0 {
        return Ok(conditions::relay(ctx, BrokerId(request.relay_to), request.conditions_timeout_ms).await);
    }
    let is_visible = |topic: &str| ctx.permits(Operation::Describe, Resource::Topic(topic));
    let mut response = integrity::describe(&ctx.state, &is_visible);
    if request.counts_hidden_topics {
        let image = ctx.state.metadata.load();
        response.hidden_topics = image.topics.values().filter(|topic| !is_visible(&topic.name)).count() as i32;
    }
    if request.conditions_timeout_ms > 0 {
        response.has_conditions = true;
        response.controllers = conditions::controllers(&ctx.state);
        response.conditions = conditions::describe(ctx, request.conditions_timeout_ms).await;
    } else {
        response.findings = super::findings::describe(ctx).await?;
    }
    Ok(response)
}

/// A controller has no records, so it reports only its node's conditions.
pub async fn handle_on_controller(
    ctx: &Context<impl Node>,
    request: DescribeIntegrityRequest,
    _version: i16,
) -> Result<DescribeIntegrityResponse, CloseReason> {
    if !ctx.is_authorized(Operation::Describe, Resource::Cluster) {
        return Ok(denied());
    }
    Ok(DescribeIntegrityResponse {
        node_id: ctx.state.config().node_id.0,
        has_conditions: true,
        conditions: conditions::describe(ctx, request.conditions_timeout_ms).await,
        ..Default::default()
    })
}

fn denied() -> DescribeIntegrityResponse {
    DescribeIntegrityResponse { error_code: ErrorCode::ClusterAuthorizationFailed.code(), ..Default::default() }
}
