//! EndTxn (key 26): commits or aborts a producer's transaction.

use raftsman_coordinator::transactions::{Reply, Request};
use raftsman_protocol::ApiKey;
use raftsman_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};

use super::errors::{close_reason, known_error};
use crate::api::authorize::rejectable;
use crate::api::faults::{RequestFaults, Target};
use crate::api::{CloseReason, Context};
use crate::faults::RequestKind;

/// The first EndTxn version whose clients understand the error PRODUCER_FENCED.
const FENCED_FROM: i16 = 2;
/// The first EndTxn version whose clients understand the error TRANSACTION_ABORTABLE.
const ABORTABLE_FROM: i16 = 4;

rejectable!(EndTxnRequest, TransactionalId(transactional_id), EndTxnResponse {});

/// Responds once the PrepareCommit or PrepareAbort record is committed. The markers are written afterwards.
pub async fn handle(ctx: &Context, request: EndTxnRequest, version: i16) -> Result<EndTxnResponse, CloseReason> {
    let known = |code: i16| known_error(code, version, FENCED_FROM, ABORTABLE_FROM);
    let mut faults =
        RequestFaults::of(ctx, RequestKind::EndTransaction).map(|faults| (faults, request.transactional_id.clone()));
    if let Some(error) = faults.as_mut().and_then(|(faults, id)| faults.rejection(Target::Named(id))) {
        return Ok(EndTxnResponse { error_code: known(error.code()), ..Default::default() });
    }
    let request = Request::EndTransaction(request);
    let response = match ctx.ask_transactions(&request, version).await {
        Reply::EndTransaction(response) => response,
        other => return Err(close_reason(ApiKey::EndTxn, &other)),
    };
    if let Some((faults, id)) = faults.filter(|_| response.error_code == 0) {
        Box::pin(faults.hold_response(&[Target::Named(&id)])).await?;
    }
    Ok(EndTxnResponse { error_code: known(response.error_code), ..response })
}
