//! AddOffsetsToTxn (key 25): adds a group's offsets to a producer's transaction.

use raftsman_coordinator::runtime::{TransactionalProducer, partition_for};
use raftsman_coordinator::transactions::{AddPartitions, Reply, Request};
use std::sync::Arc;

use raftsman_protocol::ApiKey;
use raftsman_protocol::messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId};

use super::errors::{close_reason, known_error};
use crate::api::authorize::{Operation, Resource, rejectable};
use crate::api::internal_topics;
use crate::api::{CloseReason, Context};
use crate::coordinator::OFFSETS_TOPIC;
use crate::steering::rules::{Occasion, Steering};

/// The first API version whose clients understand the PRODUCER_FENCED error.
const FENCED_FROM: i16 = 2;
/// The first API version whose clients understand the TRANSACTION_ABORTABLE error.
const ABORTABLE_FROM: i16 = 4;

rejectable!(AddOffsetsToTxnRequest, TransactionalId(transactional_id), AddOffsetsToTxnResponse {});

/// Adds the group's partition of `__consumer_offsets` to the transaction. The topic may have to be created first,
/// because clients send this request before they look up the group coordinator.
pub async fn handle(
    ctx: &Context,
    request: AddOffsetsToTxnRequest,
    version: i16,
) -> Result<AddOffsetsToTxnResponse, CloseReason> {
    let producer = ProducerId(request.producer_id);
    let error = add(ctx, request, version).await?.err().unwrap_or(ErrorCode::None);
    if error == ErrorCode::None
        && ctx.state.config.failover_close
        && ctx.steer(Occasion::MissingCommit) != Steering::Serve
    {
        let connection = Arc::downgrade(&ctx.connection);
        ctx.state.transactions.announced_commits.watch(producer, move || {
            tracing::debug!(%producer, "no TxnOffsetCommit has followed AddOffsetsToTxn: closing the connection");
            connection.upgrade().inspect(|connection| connection.disconnect.request());
        });
    }
    let error_code = known_error(error.code(), version, FENCED_FROM, ABORTABLE_FROM);
    Ok(AddOffsetsToTxnResponse { error_code, ..Default::default() })
}

async fn add(
    ctx: &Context,
    request: AddOffsetsToTxnRequest,
    version: i16,
) -> Result<Result<(), ErrorCode>, CloseReason> {
    if !ctx.is_authorized(Operation::Read, Resource::Group(&request.group_id)) {
        return Ok(Err(ErrorCode::GroupAuthorizationFailed));
    }
    internal_topics::create_offsets_topic(ctx).await;
    let image = ctx.state.metadata.load();
    let Some(offsets) = image.topic_by_name(OFFSETS_TOPIC) else {
        return Ok(Err(ErrorCode::CoordinatorNotAvailable));
    };
    let partition = partition_for(&request.group_id, i32::try_from(offsets.partitions.len()).unwrap_or(i32::MAX));
    let asked = Request::AddPartitions(AddPartitions {
        transactional_id: request.transactional_id,
        producer: TransactionalProducer {
            id: ProducerId(request.producer_id),
            epoch: ProducerEpoch(request.producer_epoch),
        },
        partitions: [(OFFSETS_TOPIC.into(), partition)].into_iter().collect(),
        topic_ids: Default::default(),
        verify_only: false,
        bumps_epoch: false,
    });
    match ctx.ask_transactions(&asked, version).await {
        Reply::AddPartitions(outcomes) => Ok(match outcomes.first() {
            Some((_, ErrorCode::None)) => Ok(()),
            Some((_, error)) => Err(*error),
            None => Err(ErrorCode::UnknownServerError),
        }),
        other => Err(close_reason(ApiKey::AddOffsetsToTxn, &other)),
    }
}
