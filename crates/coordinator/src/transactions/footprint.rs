//! Estimates the memory of transactional ids.

use raftsman_protocol::Str;
use raftsman_types::ErrorCode;

use super::{Partition, Request, State, Status, Transaction};
use crate::runtime::{Budget, Demand, Priority};

const ID_BYTES: usize = 400;
/// The sets and timers of an open transaction.
const OPEN_BYTES: usize = 1_400;
/// The memory for each partition of a transaction. It includes the producer's state in that partition, which cannot be
/// evicted while the transaction is open.
const PARTITION_BYTES: usize = 256;

pub(super) fn transaction_bytes(id: &Str, transaction: &Transaction) -> usize {
    let open = if transaction.status.is_open() { OPEN_BYTES + id.len() } else { 0 };
    let deferred: usize = transaction.deferred.iter().map(|markers| 128 + 12 * markers.partitions.len()).sum();
    ID_BYTES + id.len() + open + transaction.partitions.iter().map(partition_bytes).sum::<usize>() + deferred
}

fn partition_bytes((topic, _): &Partition) -> usize {
    PARTITION_BYTES + topic.len()
}

pub(super) fn demand(state: &State, request: &Request) -> Option<Demand> {
    let id = request.transactional_id()?;
    let budget = Budget::TransactionalIds;
    match (request, state.get(id)) {
        (Request::InitProducerId(_), None) => {
            let error = ErrorCode::ThrottlingQuotaExceeded;
            Some(Demand { budget, priority: Priority::New, bytes: ID_BYTES + id.len(), held: 0, error })
        }
        (Request::AddPartitions(request), Some(stored)) if !request.verify_only => {
            let bytes = request.partitions.difference(&stored.partitions).map(partition_bytes).sum();
            // A flood of new ids must not take the whole reserve by leaving their first transactions open.
            let is_first = stored.status == Status::Empty && stored.producer.epoch.0 == 0;
            let priority = if is_first { Priority::Growth } else { Priority::Transaction };
            let held = stored.partitions.len() * PARTITION_BYTES;
            // All clients and partition leaders retry this error. Memory becomes available again when other
            // transactions end.
            Some(Demand { budget, priority, bytes, held, error: ErrorCode::CoordinatorLoadInProgress })
        }
        _ => None,
    }
}
