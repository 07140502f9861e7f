//! TxnOffsetCommit (key 28): commits a group's offsets as part of a transaction. The offsets take effect when the
//! transaction is committed.

use raftsman_coordinator::groups::Reply;
use raftsman_coordinator::groups::Request;
use raftsman_coordinator::runtime::{TransactionalProducer, partition_for};
use raftsman_coordinator::transactions::AddPartitions;
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
};
use raftsman_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId};

use super::offset_commit;
use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};
use crate::coordinator::OFFSETS_TOPIC;

/// From this version on topics are named by id, and clients know STALE_MEMBER_EPOCH (KIP-1319).
const TOPIC_IDS_FROM: i16 = 6;
/// From this version on the request itself adds the group to the transaction (KIP-890). Older clients send
/// AddOffsetsToTxn first.
const ADDS_FROM: i16 = 5;
/// From this version on clients know TRANSACTION_ABORTABLE.
const ABORTABLE_FROM: i16 = 4;
/// The first version whose clients treat COORDINATOR_LOAD_IN_PROGRESS as retriable (KAFKA-7296).
const LOADING_FROM: i16 = 2;

/// Responds once the offsets are stored. The offsets take effect when the transaction is committed.
pub async fn handle(
    ctx: &Context,
    request: TxnOffsetCommitRequest,
    version: i16,
) -> Result<TxnOffsetCommitResponse, CloseReason> {
    let transactional_id = request.transactional_id.clone();
    let producer =
        TransactionalProducer { id: ProducerId(request.producer_id), epoch: ProducerEpoch(request.producer_epoch) };
    let commit = offset_commit(request);
    let rejected = if !ctx.is_authorized(Operation::Write, Resource::TransactionalId(&transactional_id)) {
        Some(ErrorCode::TransactionalIdAuthorizationFailed)
    } else if !ctx.is_authorized(Operation::Read, Resource::Group(&commit.group_id)) {
        Some(ErrorCode::GroupAuthorizationFailed)
    } else {
        None
    };
    let reply = match rejected {
        Some(error) => offset_commit::response(Request::TxnOffsetCommit(producer, commit).rejection(version, error)),
        None => {
            let store = async |known| store(ctx, transactional_id, producer, known, version).await;
            offset_commit::commit(ctx, commit, version >= TOPIC_IDS_FROM, store).await
        }
    };
    reply.map(|reply| response(reply, version))
}

/// Asks the transaction coordinator to add or verify the group's `__consumer_offsets` partition, and then stores the
/// offsets.
async fn store(
    ctx: &Context,
    transactional_id: Str,
    producer: TransactionalProducer,
    commit: OffsetCommitRequest,
    version: i16,
) -> Result<OffsetCommitResponse, CloseReason> {
    let group_id = commit.group_id.clone();
    let request = Request::TxnOffsetCommit(producer, commit);
    let reject = |error| offset_commit::response(request.rejection(version, error));
    ctx.state.coordinator.wait_until_loaded(&request).await;
    let verification = match ctx.state.coordinator.begin_verification(&request, producer.id) {
        Ok(verification) => verification,
        Err(error) => return reject(error),
    };
    let image = ctx.state.metadata.load();
    let Some(offsets) = image.topic_by_name(OFFSETS_TOPIC) else { return reject(ErrorCode::NotCoordinator) };
    let partition = partition_for(&group_id, i32::try_from(offsets.partitions.len()).unwrap_or(i32::MAX));
    let asked = AddPartitions {
        transactional_id,
        producer,
        partitions: [(OFFSETS_TOPIC.into(), partition)].into_iter().collect(),
        topic_ids: Default::default(),
        verify_only: version < ADDS_FROM,
        bumps_epoch: version >= ADDS_FROM,
    };
    let outcomes = ctx.state.transactions.join(asked).await;
    match outcomes.first().map_or(ErrorCode::UnknownServerError, |(_, outcome)| *outcome) {
        ErrorCode::None => loop {
            let request_context = ctx.request_context(version);
            let coordinator = &ctx.state.coordinator;
            let reply = match version >= ADDS_FROM {
                // The transaction may have ended while the transaction coordinator was being asked. `ask_verified`
                // detects that by checking whether a marker has arrived meanwhile. From version `ADDS_FROM` on, the
                // check would be wrong, because the marker may belong to the previous transaction. It is also
                // unnecessary: each transaction then has its own producer epoch, so the log rejects the offsets of an
                // ended transaction.
                true => coordinator.ask(&request_context, &request).await,
                false => coordinator.ask_verified(&request_context, &request, &verification).await,
            };
            match reply {
                Reply::Late(late) if ctx.confirm(late.suspicion, false).await => {}
                reply => break offset_commit::response(reply),
            }
        },
        error => reject(rejection_by_transaction(error, version)),
    }
}

/// Maps the transaction coordinator's error to the error for the client.
fn rejection_by_transaction(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE_FROM => ErrorCode::InvalidTxnState,
        // These errors come from the transaction coordinator. The client would take them to be about the group
        // coordinator, and look that up again. Return COORDINATOR_LOAD_IN_PROGRESS, so that it retries on this broker.
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NetworkException
        | ErrorCode::RequestTimedOut => ErrorCode::CoordinatorLoadInProgress,
        error => error,
    }
}

fn offset_commit(request: TxnOffsetCommitRequest) -> OffsetCommitRequest {
    let topic = |topic: TxnOffsetCommitRequestTopic| OffsetCommitRequestTopic {
        topic_id: topic.topic_id,
        name: topic.name,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| OffsetCommitRequestPartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                committed_metadata: partition.committed_metadata,
                ..OffsetCommitRequestPartition::default()
            })
            .collect(),
    };
    OffsetCommitRequest {
        group_id: request.group_id,
        generation_id_or_member_epoch: request.generation_id,
        member_id: request.member_id,
        group_instance_id: request.group_instance_id,
        topics: request.topics.into_iter().map(topic).collect(),
        ..OffsetCommitRequest::default()
    }
}

/// Maps an error to one that a client of this version knows. The client would treat an unknown error as fatal instead
/// of aborting the transaction.
fn known_error(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::CoordinatorLoadInProgress if version < LOADING_FROM => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::StaleMemberEpoch if version < TOPIC_IDS_FROM => ErrorCode::IllegalGeneration,
        error => error,
    }
}

fn response(response: OffsetCommitResponse, version: i16) -> TxnOffsetCommitResponse {
    let topics = response.topics.into_iter().map(|topic| TxnOffsetCommitResponseTopic {
        topic_id: topic.topic_id,
        name: topic.name,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| TxnOffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: known_error(ErrorCode::from_code(partition.error_code), version).code(),
            })
            .collect(),
    });
    TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_errors_that_they_know_and_that_send_them_nowhere_else() {
        use ErrorCode::{
            CoordinatorLoadInProgress as Loading, InvalidProducerEpoch, InvalidTxnState, NotCoordinator,
            ProducerFenced, TransactionAbortable,
        };
        let cases = [
            (ProducerFenced, 5, InvalidProducerEpoch),
            (TransactionAbortable, 3, InvalidTxnState),
            (TransactionAbortable, 4, TransactionAbortable),
            (NotCoordinator, 5, Loading),
            (ErrorCode::ConcurrentTransactions, 5, ErrorCode::ConcurrentTransactions),
        ];
        for (error, version, expected) in cases {
            assert_eq!(rejection_by_transaction(error, version), expected, "{error} in version {version}");
        }
        assert_eq!(known_error(ErrorCode::StaleMemberEpoch, 5), ErrorCode::IllegalGeneration);
        assert_eq!(known_error(ErrorCode::StaleMemberEpoch, 6), ErrorCode::StaleMemberEpoch);
        assert_eq!(known_error(Loading, 1), ErrorCode::CoordinatorNotAvailable);
    }
}
