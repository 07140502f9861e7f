//! InitProducerId (key 22): an id and epoch for an idempotent or transactional producer.

use raftsman_coordinator::transactions::{Reply, Request};
use raftsman_metadata::ResourceType;
use raftsman_protocol::ApiKey;
use raftsman_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId};

use super::errors::{close_reason, known_error};
use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

/// The first version whose clients understand PRODUCER_FENCED.
const FENCED_FROM: i16 = 4;
/// The first version whose clients understand TRANSACTION_ABORTABLE.
const ABORTABLE_FROM: i16 = 5;

/// Without a transactional id, returns a new producer id at epoch 0. With a transactional id, responds after the
/// coordinator has fenced the previous producer and ended its open transaction.
pub async fn handle(
    ctx: &Context,
    request: InitProducerIdRequest,
    version: i16,
) -> Result<InitProducerIdResponse, CloseReason> {
    if request.transactional_id.is_some() {
        return transactional(ctx, request, version).await;
    }
    // Instead of IdempotentWrite on the cluster, Write on at least one topic is enough (KIP-679).
    if !ctx.permits(Operation::IdempotentWrite, Resource::Cluster)
        && !ctx.is_authorized_for_any(Operation::Write, ResourceType::Topic)
    {
        return Ok(rejected(ErrorCode::ClusterAuthorizationFailed));
    }
    match ctx.state.producer_ids.next().await {
        Ok(id) => Ok(InitProducerIdResponse { producer_id: id.0, producer_epoch: 0, ..Default::default() }),
        // Kafka returns the same retriable error while it waits for a block of ids.
        Err(_) => Ok(rejected(ErrorCode::CoordinatorLoadInProgress)),
    }
}

async fn transactional(
    ctx: &Context,
    request: InitProducerIdRequest,
    version: i16,
) -> Result<InitProducerIdResponse, CloseReason> {
    let transactional_id = request.transactional_id.as_deref().unwrap_or_default();
    if !ctx.is_authorized(Operation::Write, Resource::TransactionalId(transactional_id)) {
        return Ok(rejected(ErrorCode::TransactionalIdAuthorizationFailed));
    }
    let has_id = request.producer_id != ProducerId::NONE.0;
    let has_epoch = request.producer_epoch != ProducerEpoch::NONE.0;
    if transactional_id.is_empty() || has_id != has_epoch {
        return Ok(rejected(ErrorCode::InvalidRequest));
    }
    if !ctx.state.transactions.is_served() {
        return Ok(rejected(ErrorCode::CoordinatorNotAvailable));
    }
    match ctx.ask_transactions(&Request::InitProducerId(request), version).await {
        Reply::InitProducerId(mut response) => {
            response.error_code = known_error(response.error_code, version, FENCED_FROM, ABORTABLE_FROM);
            Ok(response)
        }
        other => Err(close_reason(ApiKey::InitProducerId, &other)),
    }
}

fn rejected(code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse { error_code: code.code(), producer_epoch: -1, ..Default::default() }
}
