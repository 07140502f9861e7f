use std::collections::BTreeMap;

use raftsman_types::{ProducerId, TopicIdPartition};

use super::transactions::LoggedMarker;
use crate::simulation::invariants::violation::{Checked, Violation};

/// Checks that the coordinator epochs of a producer's markers never fall, so that only one
/// coordinator at a time ends its transactions.
#[derive(Debug, Default)]
pub(crate) struct MarkerEpochs {
    newest: BTreeMap<(TopicIdPartition, ProducerId), i32>,
}

impl MarkerEpochs {
    pub fn check(&mut self, at: TopicIdPartition, marker: &LoggedMarker) -> Checked {
        let newest = self.newest.entry((at, marker.producer.id)).or_insert(marker.coordinator_epoch);
        if marker.coordinator_epoch < *newest {
            let what = format!("{at}: {marker:?} after one of coordinator epoch {newest}");
            return Err(Violation::new("one coordinator epoch at a time writes markers", what));
        }
        *newest = marker.coordinator_epoch;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
    use raftsman_types::{ProducerEpoch, TopicId, Uuid};

    use super::*;

    #[test]
    fn a_marker_of_an_older_coordinator_is_noticed() {
        let at = TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition: 0 };
        let marker = |id, coordinator_epoch| LoggedMarker {
            offset: 0,
            producer: TransactionalProducer { id: ProducerId(id), epoch: ProducerEpoch(0) },
            end: TransactionEnd::Committed,
            coordinator_epoch,
        };
        let mut epochs = MarkerEpochs::default();
        for (id, epoch, holds) in [(1, 3, true), (1, 3, true), (2, 2, true), (1, 4, true), (1, 3, false)] {
            assert_eq!(epochs.check(at, &marker(id, epoch)).is_ok(), holds, "producer {id}, epoch {epoch}");
        }
    }
}
