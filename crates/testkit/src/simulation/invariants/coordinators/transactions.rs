use std::collections::BTreeSet;

use bytes::Bytes;
use raftsman_broker::sim::SteppedTransactions;
use raftsman_coordinator::runtime::{Machine, TransactionEnd};
use raftsman_coordinator::transactions::{Record, Status, Transactions};
use raftsman_metadata::MetadataImage;
use raftsman_types::{Offset, ProducerEpoch, ProducerId, TopicIdPartition};

use super::committed_state::CommittedState;
use crate::simulation::invariants::logs::marker::LoggedMarker;
use crate::simulation::invariants::violation::Checked;

pub(crate) const TRANSACTIONS_TOPIC: &str = Transactions::TOPIC;

/// The decisions of transaction coordinators, as committed to their topic.
#[derive(Debug, Default)]
pub(crate) struct CoordinatorTruth {
    states: CommittedState<Transactions>,
    /// The decided outcomes, by producer and epoch. One epoch may have several transactions.
    decisions: BTreeSet<(ProducerId, ProducerEpoch, bool)>,
}

impl CoordinatorTruth {
    /// See [`CommittedState::process_ended`].
    pub fn process_ended(&mut self, node: i32) {
        self.states.process_ended(node);
    }

    /// Replays the newly committed offsets `from..upto` of a partition.
    pub fn committed(&mut self, at: TopicIdPartition, offsets: (Offset, Offset), chunks: &[Bytes]) -> Checked {
        self.states.committed(at, offsets, chunks, |record: &Record| {
            if let Some(transaction) = &record.value
                && let Status::Ending(end) = transaction.status
            {
                let producer = transaction.producer;
                self.decisions.insert((producer.id, producer.epoch, end == TransactionEnd::Committed));
            }
        })
    }

    /// Whether a coordinator has decided the outcome that this marker has.
    pub(crate) fn has_decided(&self, marker: &LoggedMarker) -> bool {
        let committed = marker.end == TransactionEnd::Committed;
        self.decisions.contains(&(marker.producer.id, marker.producer.epoch, committed))
    }

    /// Describes an open transaction, if there is one.
    pub fn unsettled(&self) -> Option<String> {
        let mut transactions = self.states.all().flatten();
        let (id, open) = transactions.find(|(_, transaction)| transaction.status.is_open())?;
        Some(format!("the transaction of {id} is open: {open:?}"))
    }

    /// See [`CommittedState::coordinator_stepped`].
    pub fn coordinator_stepped(
        &mut self,
        node: i32,
        coordinator: &SteppedTransactions,
        image: &MetadataImage,
        is_read: impl Fn(TopicIdPartition) -> bool,
    ) -> Checked {
        self.states.coordinator_stepped(node, coordinator, image, is_read)
    }
}
