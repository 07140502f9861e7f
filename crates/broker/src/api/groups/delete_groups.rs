//! DeleteGroups (key 42): deletes empty groups and their committed offsets.

use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::delete_groups::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::share::delete_states;
use crate::api::{CloseReason, Context};

/// Responds once the deletions are committed.
pub async fn handle(
    ctx: &Context,
    request: DeleteGroupsRequest,
    version: i16,
) -> Result<DeleteGroupsResponse, CloseReason> {
    let deleted = request.groups_names.into_iter().map(|group_id| delete(ctx, group_id, version));
    let results = join_all(deleted).await.into_iter().collect::<Result<_, CloseReason>>()?;
    Ok(DeleteGroupsResponse { results, ..Default::default() })
}

async fn delete(ctx: &Context, group_id: Str, version: i16) -> Result<DeletableGroupResult, CloseReason> {
    let is_allowed = ctx.is_authorized(Operation::Delete, Resource::Group(&group_id));
    let request = Request::DeleteGroup(group_id.clone());
    let states = if is_allowed { delete_states(ctx, &group_id).await } else { ErrorCode::None };
    let reply = if states != ErrorCode::None {
        request.rejection(version, states)
    } else if is_allowed {
        ctx.state.coordinator.ask(&ctx.request_context(version), &request).await
    } else {
        request.rejection(version, ErrorCode::GroupAuthorizationFailed)
    };
    match reply {
        Reply::DeleteGroup(error) => {
            if error == ErrorCode::None {
                ctx.audit(|| format!("deleted group {group_id}"));
            }
            Ok(DeletableGroupResult { group_id, error_code: error.code(), ..Default::default() })
        }
        other => Err(CloseReason::because(format!("unexpected coordinator response to DeleteGroups: {other:?}"))),
    }
}
