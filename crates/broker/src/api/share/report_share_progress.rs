//! ReportShareProgress: a share coordinator has this broker measure the backlog of share groups.

use raftsman_protocol::messages::report_share_progress::{ReportShareProgressRequest, ReportShareProgressResponse};

use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

rejectable!(ReportShareProgressRequest, Cluster, ReportShareProgressResponse {});

pub async fn handle(
    ctx: &Context,
    request: ReportShareProgressRequest,
    _version: i16,
) -> Result<ReportShareProgressResponse, CloseReason> {
    ctx.state.share.measure_backlogs(&request.partitions).await;
    Ok(ReportShareProgressResponse::default())
}
