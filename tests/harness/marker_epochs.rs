//! The simulator's invariant about the epochs of transaction markers detects violations.

use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
use raftsman_testkit::simulation::invariants::{LoggedMarker, MarkerEpochs};
use raftsman_types::{ProducerEpoch, ProducerId, TopicId, TopicIdPartition, Uuid};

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
