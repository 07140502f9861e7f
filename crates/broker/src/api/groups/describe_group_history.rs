//! DescribeGroupHistory: the recent events of a group. Describe on the group already reveals its clients and their hosts.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::ApiKey;
use raftsman_protocol::messages::describe_group_history::{DescribeGroupHistoryRequest, DescribeGroupHistoryResponse};
use raftsman_types::ErrorCode;

use crate::api::authorize::rejectable;
use crate::api::group_handlers::close_reason;
use crate::api::{CloseReason, Context};

rejectable!(DescribeGroupHistoryRequest, Group(group_id), DescribeGroupHistoryResponse {});

pub async fn handle(
    ctx: &Context,
    DescribeGroupHistoryRequest { group_id }: DescribeGroupHistoryRequest,
    version: i16,
) -> Result<DescribeGroupHistoryResponse, CloseReason> {
    let coordinator = &ctx.state.coordinator;
    match coordinator.ask(&ctx.request_context(version), &Request::DescribeWaits(group_id.clone())).await {
        Reply::DescribeWaits(mut response) => {
            if response.error_code == ErrorCode::None.code() && !coordinator.add_history(&group_id, &mut response) {
                response.error_code = ErrorCode::NotCoordinator.code();
            }
            Ok(*response)
        }
        other => Err(close_reason(ApiKey::DescribeGroupHistory.name(), &other)),
    }
}
