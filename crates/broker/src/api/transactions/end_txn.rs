//! EndTxn (key 26): commits or aborts a producer's transaction.

use raftsman_coordinator::transactions::{Reply, Request};
use raftsman_protocol::ApiKey;
use raftsman_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};

use super::errors::{close_reason, known_error};
use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

/// The first EndTxn version whose clients understand the error PRODUCER_FENCED.
const FENCED_FROM: i16 = 2;
/// The first EndTxn version whose clients understand the error TRANSACTION_ABORTABLE.
const ABORTABLE_FROM: i16 = 4;

rejectable!(EndTxnRequest, TransactionalId(transactional_id), EndTxnResponse {});

/// Responds once the PrepareCommit or PrepareAbort record is committed. The markers are written afterwards.
pub async fn handle(ctx: &Context, request: EndTxnRequest, version: i16) -> Result<EndTxnResponse, CloseReason> {
    match ctx.state.transactions.ask(&ctx.producer_context(version), &Request::EndTransaction(request)).await {
        Reply::EndTransaction(mut response) => {
            response.error_code = known_error(response.error_code, version, FENCED_FROM, ABORTABLE_FROM);
            Ok(response)
        }
        other => Err(close_reason(ApiKey::EndTxn, &other)),
    }
}
