//! ListGroups (key 16): the groups that this broker coordinates.

use raftsman_protocol::Str;
use raftsman_protocol::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

/// Lists the groups that match the state and type filters. An empty filter matches all groups.
pub async fn handle(
    ctx: &Context,
    request: ListGroupsRequest,
    version: i16,
) -> Result<ListGroupsResponse, CloseReason> {
    let (mut groups, error) = ctx.state.coordinator.list_groups(&ctx.request_context(version)).await;
    groups.retain(|group| is_wanted(&request, group));
    if !ctx.permits(Operation::Describe, Resource::Cluster) {
        groups.retain(|group| ctx.permits(Operation::Describe, Resource::Group(&group.group_id)));
    }
    Ok(ListGroupsResponse { error_code: error.code(), groups, ..Default::default() })
}

fn is_wanted(request: &ListGroupsRequest, group: &ListedGroup) -> bool {
    let names = |filter: &[Str], value: &Str| filter.is_empty() || filter.iter().any(|f| f.eq_ignore_ascii_case(value));
    names(&request.states_filter, &group.group_state) && names(&request.types_filter, &group.group_type)
}
