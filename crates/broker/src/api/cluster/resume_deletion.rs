//! ResumeDeletion: lists the reasons why data deletion is suspended in the cluster, and lets an operator confirm that
//! deletion may resume.

use std::time::Duration;

use raftsman_protocol::messages::resume_deletion::{
    DescribedSuspension, ResumeDeletionRequest, ResumeDeletionResponse,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};
use crate::deletion::{self, Finding};

/// How long a `validate_only` request waits for the active controller. Shorter than the timeout of health checks.
const LIST_TIMEOUT: Duration = Duration::from_millis(700);

pub async fn handle(
    ctx: &Context,
    request: ResumeDeletionRequest,
    _version: i16,
) -> Result<ResumeDeletionResponse, CloseReason> {
    let failure = |code: ErrorCode, message: String| ResumeDeletionResponse {
        error_code: code.code(),
        error_message: Some(message.into()),
        ..Default::default()
    };
    let operation = if request.validate_only { Operation::Describe } else { Operation::Alter };
    if !ctx.is_authorized(operation, Resource::Cluster) {
        let message = format!("This requires the {operation:?} permission on the cluster.");
        return Ok(failure(ErrorCode::ClusterAuthorizationFailed, message));
    }
    let findings = if request.validate_only {
        // If no controller is reachable, the broker reports the suspensions that it last knew of.
        if let Err(error) = deletion::exchange(&ctx.state, LIST_TIMEOUT).await {
            tracing::debug!("the list of suspensions may be outdated: {error}");
        }
        ctx.state.deletion.status.findings()
    } else {
        match deletion::confirm(&ctx.state).await {
            Ok(findings) => findings,
            Err(message) => return Ok(failure(ErrorCode::RequestTimedOut, message)),
        }
    };
    if !request.validate_only && findings.iter().any(|finding| finding.cause.needs_confirmation()) {
        ctx.audit(|| "resume deletion".to_owned());
    }
    let describe = |Finding { cause, message }| DescribedSuspension {
        cause: cause.name().into(),
        message: message.into(),
        needs_confirmation: cause.needs_confirmation(),
    };
    Ok(ResumeDeletionResponse { suspensions: findings.into_iter().map(describe).collect(), ..Default::default() })
}
