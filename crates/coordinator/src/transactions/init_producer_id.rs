use raftsman_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId, WallTime};

use super::decision::{Decided, Decision, UnusedIds};
use super::{Reply, Status, Transaction, TransactionCoordinatorConfig};
use crate::runtime::TransactionalProducer;

/// Handles InitProducerId: gives the client a new producer epoch, which fences all earlier producers of the
/// transactional id. An open transaction is aborted first.
///
/// A client that sends its current producer id and epoch (KIP-360) gets PRODUCER_FENCED if another client has
/// initialized the transactional id in the meantime.
pub(super) fn decide_init_producer_id(
    config: &TransactionCoordinatorConfig,
    stored: Option<&Transaction>,
    request: &InitProducerIdRequest,
    unused: &mut UnusedIds,
    now: WallTime,
) -> Decided {
    check(config, request)?;
    let sender = sender(request)?;
    let Some(stored) = stored else {
        return Ok(first_epoch(request, None, unused, now));
    };
    let is_repeated = sender.is_some_and(|sender| sender != stored.successor());
    if is_repeated && sender != stored.previous {
        return Err(ErrorCode::ProducerFenced);
    }
    match stored.status {
        Status::Ending(_) => Ok(Decision::AwaitEnd),
        Status::Ongoing => Ok(Decision::EndFirst(stored.fenced(sender, now))),
        // The client missed the response that gave it the current producer id and epoch. Send them again.
        _ if is_repeated && !stored.is_only_fencing() => Ok(Decision::Reply(init_producer_id_reply(stored.producer))),
        _ if stored.has_last_epoch() => Ok(first_epoch(request, sender, unused, now)),
        _ => {
            let producer = stored.producer.next_epoch();
            let next = Transaction::new(producer, sender, request.transaction_timeout_ms, now);
            Ok(Decision::Write(next, init_producer_id_reply(producer)))
        }
    }
}

fn check(config: &TransactionCoordinatorConfig, request: &InitProducerIdRequest) -> Result<(), ErrorCode> {
    // Reject two-phase commit (KIP-939) with the error that Kafka returns when the feature is disabled.
    if request.enable2_pc {
        return Err(ErrorCode::TransactionalIdAuthorizationFailed);
    }
    if request.keep_prepared_txn {
        return Err(ErrorCode::UnsupportedVersion);
    }
    if !(1..=config.max_timeout_ms).contains(&request.transaction_timeout_ms) {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    Ok(())
}

/// The producer id and epoch in the request, if any.
fn sender(request: &InitProducerIdRequest) -> Result<Option<TransactionalProducer>, ErrorCode> {
    let sender =
        TransactionalProducer { id: ProducerId(request.producer_id), epoch: ProducerEpoch(request.producer_epoch) };
    match (sender.id == ProducerId::NONE, sender.epoch == ProducerEpoch::NONE) {
        (true, true) => Ok(None),
        (false, false) => Ok(Some(sender)),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

fn first_epoch(
    request: &InitProducerIdRequest,
    sender: Option<TransactionalProducer>,
    unused: &mut UnusedIds,
    now: WallTime,
) -> Decision {
    let Some(id) = unused.take() else { return Decision::AwaitProducerId };
    let producer = TransactionalProducer { id, epoch: ProducerEpoch(0) };
    Decision::Write(
        Transaction::new(producer, sender, request.transaction_timeout_ms, now),
        init_producer_id_reply(producer),
    )
}

fn init_producer_id_reply(producer: TransactionalProducer) -> Reply {
    Reply::InitProducerId(InitProducerIdResponse {
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0,
        ..InitProducerIdResponse::default()
    })
}
