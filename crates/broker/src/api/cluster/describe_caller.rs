//! DescribeCaller: what the broker has read from the client's own credentials.

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_caller::{DescribeCallerRequest, DescribeCallerResponse};

use crate::api::{CloseReason, Context};

pub async fn handle(
    ctx: &Context,
    _request: DescribeCallerRequest,
    _version: i16,
) -> Result<DescribeCallerResponse, CloseReason> {
    Ok(DescribeCallerResponse {
        principal: ctx.caller.principal.to_string().into(),
        groups: ctx.caller.groups.names().iter().map(|name| Str::copy_from(name)).collect(),
        has_unknown_groups: ctx.state.metadata.load().acls.effective_caller(&ctx.caller).groups.is_unknown(),
        ..Default::default()
    })
}
