use bytes::Bytes;
use raftsman_records::end_transaction_marker;
use raftsman_types::{ProducerEpoch, ProducerId, WallTime};

use super::state::ProducerState;
use crate::error::AppendError;

/// A commit or abort marker that the transaction coordinator asks the partition leader to append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionMarker {
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    pub committed: bool,
    /// The leader epoch of the coordinator's partition of `__transaction_state`.
    pub coordinator_epoch: i32,
    /// Whether the coordinator bumps the producer epoch at the end of every transaction (`transaction.version` 2). If
    /// so, the marker's epoch is higher than that of the transaction's records (KIP-1228).
    pub bumps_epoch: bool,
}

impl TransactionMarker {
    pub fn batch(&self, now: WallTime) -> Bytes {
        let TransactionMarker { producer_id, producer_epoch, committed, coordinator_epoch, .. } = *self;
        end_transaction_marker(producer_id, producer_epoch, committed, coordinator_epoch, now.0)
    }
}

impl ProducerState {
    /// Checks a marker's producer epoch and coordinator epoch, as Kafka does. A marker is valid even if its producer
    /// has no open transaction here. The coordinator sends markers to partitions that were added to the transaction but
    /// got no records, and resends a marker whose response was lost.
    pub(crate) fn check_marker(&self, marker: &TransactionMarker) -> Result<(), AppendError> {
        let TransactionMarker { producer_id, producer_epoch, coordinator_epoch, bumps_epoch, .. } = *marker;
        let Some(entry) = self.get(producer_id) else { return Ok(()) };
        let current = entry.epoch.0;
        let got = producer_epoch.0;
        // With `bumps_epoch`, a marker has the epoch of the producer's next transaction. If the log already has records
        // in that epoch, the next transaction has begun. The marker is then stale and must not end it.
        let is_late = bumps_epoch && got == current && (entry.transaction_start >= 0 || !entry.batches.is_empty());
        if got < current || is_late {
            return Err(AppendError::InvalidProducerEpoch { producer_id, current, got });
        }
        if coordinator_epoch < entry.coordinator_epoch {
            let current = entry.coordinator_epoch;
            let got = coordinator_epoch;
            return Err(AppendError::CoordinatorFenced { producer_id, current, got });
        }
        Ok(())
    }
}
