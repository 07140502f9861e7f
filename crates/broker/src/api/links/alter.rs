//! AlterLink: the active controller decides it. For `create`, this broker first reads the source cluster.

use raftsman_metadata::{LinkAction, features};
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterLinkResponse};
use raftsman_rpc::controller::OperationResult;
use raftsman_types::ErrorCode;

use crate::api::admin::forward::{Forwarded, forward};
use crate::api::admin::forwarded::{TIMEOUT_MS, next};
use crate::api::authorize::refusable;
use crate::api::{CloseReason, Context};

const DENIED: &str = "Managing cluster links requires the Alter permission on the cluster.";

refusable!(AlterLinkRequest, Cluster, AlterLinkResponse { error_message: Some(DENIED.into()) });

impl Forwarded for AlterLinkRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn answered(&self, _version: i16, results: &mut dyn Iterator<Item = OperationResult>) -> AlterLinkResponse {
        let (error_code, error_message) = next(results);
        AlterLinkResponse { error_code, error_message, ..Default::default() }
    }
}

pub async fn handle(
    ctx: &Context,
    mut request: AlterLinkRequest,
    version: i16,
) -> Result<AlterLinkResponse, CloseReason> {
    let supported = features::check_links(&ctx.state.metadata.load());
    let prepared = match (supported, LinkAction::from_name(&request.action)) {
        (Err(message), _) => Err(message.to_owned()),
        (_, Some(LinkAction::Sync)) => Err("Only the link coordinator may use the action sync.".to_owned()),
        (_, Some(LinkAction::Create)) => {
            let broker = ctx.state.config.node_id;
            ctx.state
                .links
                .prepare(&mut request)
                .await
                .map_err(|why| format!("Broker {broker} cannot set up the link: {why}"))
        }
        _ => Ok(Vec::new()),
    };
    match prepared {
        Ok(notes) => {
            let mut response = forward(ctx, request, version).await?;
            response.notes.extend(notes);
            Ok(response)
        }
        Err(message) => Ok(AlterLinkResponse {
            error_code: ErrorCode::InvalidRequest.code(),
            error_message: Some(message.into()),
            ..Default::default()
        }),
    }
}
