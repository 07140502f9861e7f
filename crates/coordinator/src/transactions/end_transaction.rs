use raftsman_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId, WallTime};

use super::add_partitions::check_producer;
use super::decision::{Decided, Decision, UnusedIds};
use super::{Reply, Status, Transaction};
use crate::runtime::{TransactionEnd, TransactionalProducer};

/// The first version of EndTxn that gives the client a new epoch (KIP-890).
pub(super) const EPOCH_BUMPING_VERSION: i16 = 5;

/// Commits or aborts the client's transaction.
pub(super) fn decide_end_transaction(
    stored: Option<&Transaction>,
    request: &EndTxnRequest,
    version: i16,
    unused: &mut UnusedIds,
    now: WallTime,
) -> Decided {
    let stored = stored.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    let sender =
        TransactionalProducer { id: ProducerId(request.producer_id), epoch: ProducerEpoch(request.producer_epoch) };
    let end = if request.committed { TransactionEnd::Committed } else { TransactionEnd::Aborted };
    if version >= EPOCH_BUMPING_VERSION {
        end_with_new_epoch(stored, sender, end, unused, now)
    } else {
        end_with_same_epoch(stored, sender, end, now)
    }
}

/// Ends a transaction without an epoch bump, as before KIP-890. All transactions of the client share one epoch, so only
/// its [connection](super::connections) distinguishes a delayed EndTxn from an EndTxn for the next transaction.
fn end_with_same_epoch(
    stored: &Transaction,
    sender: TransactionalProducer,
    end: TransactionEnd,
    now: WallTime,
) -> Decided {
    check_producer(stored, sender)?;
    match stored.status {
        Status::Ongoing => Ok(Decision::Write(stored.ending(end, now), end_txn_reply(stored.producer))),
        Status::Ending(was) | Status::Ended(was) if was == end => Ok(Decision::Reply(end_txn_reply(stored.producer))),
        _ => Err(ErrorCode::InvalidTxnState),
    }
}

fn end_with_new_epoch(
    stored: &Transaction,
    sender: TransactionalProducer,
    end: TransactionEnd,
    unused: &mut UnusedIds,
    now: WallTime,
) -> Decided {
    if let Status::Ending(was) | Status::Ended(was) = stored.status
        && stored.previous == Some(sender)
    {
        return match (was, end) {
            _ if was == end && stored.is_only_fencing() => Ok(renew_producer(stored, unused, now)),
            // This is a retry: the client did not receive the previous response.
            _ if was == end => Ok(Decision::Reply(end_txn_reply(stored.successor()))),
            // The client wants to commit, but the coordinator has already aborted the transaction, as after a timeout.
            (TransactionEnd::Aborted, _) => Err(ErrorCode::ProducerFenced),
            (TransactionEnd::Committed, _) => Err(ErrorCode::InvalidTxnState),
        };
    }
    check_producer(stored, sender)?;
    match stored.status {
        Status::Ending(_) => Ok(Decision::AwaitEnd),
        Status::Empty | Status::Ended(_) if end == TransactionEnd::Committed => Ok(Decision::IsEarly(sender)),
        Status::Empty | Status::Ended(_) | Status::Ongoing => {
            let next_producer_id = if stored.has_last_epoch() {
                let Some(id) = unused.take() else { return Ok(Decision::AwaitProducerId) };
                Some(id)
            } else {
                None
            };
            let next = stored.ending_with_epoch(end, next_producer_id, now);
            let reply = end_txn_reply(next.successor());
            Ok(Decision::Write(next, reply))
        }
    }
}

/// Gives the client a new producer id. This is needed when an abort by the coordinator has used up the last epoch of
/// the old producer id.
fn renew_producer(stored: &Transaction, unused: &mut UnusedIds, now: WallTime) -> Decision {
    if stored.status.is_open() {
        return Decision::AwaitEnd;
    }
    let Some(id) = unused.take() else { return Decision::AwaitProducerId };
    let producer = TransactionalProducer { id, epoch: ProducerEpoch(0) };
    Decision::Write(Transaction { producer, updated_ms: now.0, ..stored.clone() }, end_txn_reply(producer))
}

fn end_txn_reply(next: TransactionalProducer) -> Reply {
    Reply::EndTransaction(EndTxnResponse {
        producer_id: next.id.0,
        producer_epoch: next.epoch.0,
        ..EndTxnResponse::default()
    })
}
