//! DescribeTransactions (key 65, KIP-664): the state of transactional ids that this broker coordinates.

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::transactions::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TransactionState,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

/// Describes each requested transactional id. Topics that the client may not describe are left out.
pub async fn handle(
    ctx: &Context,
    request: DescribeTransactionsRequest,
    version: i16,
) -> Result<DescribeTransactionsResponse, CloseReason> {
    // Drop duplicate ids. Otherwise repeating the id of a transaction with many partitions would inflate the response.
    let mut seen = HashSet::new();
    let once = request.transactional_ids.into_iter().filter(|id| seen.insert(id.clone()));
    let described = once.map(|id| describe(ctx, id, version));
    let mut transaction_states = join_all(described).await.into_iter().collect::<Result<Vec<_>, CloseReason>>()?;
    for state in transaction_states.iter_mut().filter(|_| !request.includes_clients) {
        (state.client_id, state.client_host) = Default::default();
    }
    Ok(DescribeTransactionsResponse { transaction_states, ..Default::default() })
}

async fn describe(ctx: &Context, transactional_id: Str, version: i16) -> Result<TransactionState, CloseReason> {
    let is_allowed = ctx.is_authorized(Operation::Describe, Resource::TransactionalId(&transactional_id));
    let request = Request::Describe(transactional_id);
    let reply = if is_allowed {
        ctx.state.transactions.ask(&ctx.request_context(version), &request).await
    } else {
        request.rejection(ErrorCode::TransactionalIdAuthorizationFailed)
    };
    match reply {
        Reply::Describe(mut described) => {
            described.topics.retain(|topic| ctx.permits(Operation::Describe, Resource::Topic(&topic.topic)));
            Ok(*described)
        }
        other => {
            Err(CloseReason::because(format!("unexpected coordinator response to DescribeTransactions: {other:?}")))
        }
    }
}
