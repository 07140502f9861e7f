use std::sync::Arc;

use raftsman_types::{Offset, ProducerEpoch, ProducerId};

use super::entry::ProducerEntry;
use super::state::ProducerState;

/// The state of a producer in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ActiveProducer {
    pub id: ProducerId,
    /// The latest epoch that the producer wrote in.
    pub epoch: ProducerEpoch,
    /// The sequence number of the producer's last record; -1 if the log has only its transaction marker.
    pub last_sequence: i32,
    /// When the producer was last active, ms since 1970.
    pub last_timestamp: i64,
    /// Epoch of the coordinator that wrote the producer's last transaction marker; -1 if there is none.
    pub coordinator_epoch: i32,
    /// First offset of the producer's open transaction; -1 if there is none.
    pub transaction_start: Offset,
}

impl ProducerState {
    /// Returns all producers in ascending order of their ids.
    pub(crate) fn active(&self) -> Vec<ActiveProducer> {
        let describe = |(id, entry): (ProducerId, Arc<ProducerEntry>)| ActiveProducer {
            id,
            epoch: entry.epoch,
            last_sequence: entry.last_sequence(),
            last_timestamp: entry.last_timestamp,
            coordinator_epoch: entry.coordinator_epoch,
            transaction_start: entry.transaction_start,
        };
        let mut active: Vec<_> = self.entries().into_iter().map(describe).collect();
        active.sort_unstable_by_key(|producer| producer.id);
        active
    }
}
