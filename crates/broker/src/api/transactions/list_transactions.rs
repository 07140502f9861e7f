//! ListTransactions (key 66): the transactions that this broker coordinates (KIP-664).

use raftsman_coordinator::ClientPattern;
use raftsman_coordinator::transactions::Filter;
use raftsman_protocol::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, TransactionState,
};
use raftsman_types::{ErrorCode, ProducerId};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

/// The states that a filter may name. Raftsman never uses `PrepareEpochFence` or `Dead`.
const STATES: &[&str] = &[
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "PrepareEpochFence",
    "Dead",
];

/// Lists the transactions that match all filters of the request.
pub async fn handle(
    ctx: &Context,
    request: ListTransactionsRequest,
    version: i16,
) -> Result<ListTransactionsResponse, CloseReason> {
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let Ok(pattern) = pattern.map(ClientPattern::of_ids).transpose() else {
        return Ok(rejected(ErrorCode::InvalidRegularExpression));
    };
    let (known, unknown): (Vec<_>, Vec<_>) =
        request.state_filters.into_iter().partition(|state| STATES.contains(&&**state));
    if known.is_empty() && !unknown.is_empty() {
        return Ok(ListTransactionsResponse { unknown_state_filters: unknown, ..Default::default() });
    }
    let filter = Filter {
        states: known.into_iter().collect(),
        producers: request.producer_id_filters.into_iter().map(ProducerId).collect(),
        open_longer_than_ms: Some(request.duration_filter).filter(|duration| *duration >= 0),
    };
    let mut listed = match ctx.state.transactions.list(&ctx.request_context(version), &filter).await {
        Ok(listed) => listed,
        Err(error) => return Ok(rejected(error)),
    };
    listed.retain(|transaction| {
        let id = &transaction.transactional_id;
        pattern.as_ref().is_none_or(|pattern| pattern.matches(id))
            && ctx.permits(Operation::Describe, Resource::TransactionalId(id))
    });
    let listed = listed.into_iter().map(|transaction| TransactionState {
        transactional_id: transaction.transactional_id,
        producer_id: transaction.producer_id.0,
        transaction_state: transaction.state,
    });
    Ok(ListTransactionsResponse {
        unknown_state_filters: unknown,
        transaction_states: listed.collect(),
        ..Default::default()
    })
}

fn rejected(error: ErrorCode) -> ListTransactionsResponse {
    ListTransactionsResponse { error_code: error.code(), ..Default::default() }
}
