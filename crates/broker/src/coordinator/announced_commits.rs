//! Notices a producer that sends AddOffsetsToTxn, but no TxnOffsetCommit after it.
//!
//! librdkafka discards a broker that Metadata omits, but keeps it as the group's coordinator and waits for it
//! (librdkafka#5511). It looks the coordinator up again only when a connection opens or closes, and at most once a second.
//! The transaction coordinator can tell, because group coordinators verify every TxnOffsetCommit with it.

use std::collections::HashMap;
use std::sync::Arc;

use raftsman_coordinator::transactions::Request;
use raftsman_env::sync::Mutex;
use raftsman_env::time::timeout;
use raftsman_net::overload::extend;
use raftsman_types::ProducerId;
use tokio::sync::oneshot;

use super::OFFSETS_TOPIC;
use crate::steering::waits;

/// The producers whose TxnOffsetCommit is expected. Dropping a sender ends the wait.
#[derive(Clone, Default)]
pub(crate) struct AnnouncedCommits(Arc<Mutex<HashMap<ProducerId, oneshot::Sender<()>>>>);

impl AnnouncedCommits {
    /// Calls `on_overdue` unless the producer's TxnOffsetCommit arrives in time.
    pub(crate) fn watch(&self, producer: ProducerId, on_overdue: impl FnOnce() + Send + 'static) {
        let (sender, arrived) = oneshot::channel();
        self.0.lock().insert(producer, sender);
        let expected = self.0.clone();
        raftsman_env::task::spawn(async move {
            if timeout(extend(waits::ANNOUNCED_COMMIT), arrived).await.is_err() {
                expected.lock().remove(&producer);
                on_overdue();
            }
        });
    }

    /// Observes a request to the transaction coordinator.
    pub(super) fn on_request(&self, request: &Request) {
        if let Request::AddPartitions(added) = request
            && added.partitions.iter().any(|(topic, _)| &**topic == OFFSETS_TOPIC)
        {
            self.0.lock().remove(&added.producer.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_coordinator::runtime::TransactionalProducer;
    use raftsman_coordinator::transactions::AddPartitions;
    use raftsman_types::ProducerEpoch;

    use super::*;

    async fn is_overdue_after_verifying(producer: i64, topic: &'static str) -> bool {
        let (commits, (sender, overdue)) = (AnnouncedCommits::default(), oneshot::channel());
        commits.watch(ProducerId(1), || sender.send(()).unwrap());
        commits.on_request(&Request::AddPartitions(AddPartitions {
            transactional_id: "payments".into(),
            producer: TransactionalProducer { id: ProducerId(producer), epoch: ProducerEpoch(0) },
            partitions: [(topic.into(), 0)].into_iter().collect(),
            topic_ids: Default::default(),
            verify_only: true,
            bumps_epoch: false,
        }));
        let is_overdue = overdue.await.is_ok();
        assert!(commits.0.lock().is_empty());
        is_overdue
    }

    #[tokio::test]
    async fn only_the_producers_own_offset_commit_ends_the_wait() {
        let cases = [(1, OFFSETS_TOPIC), (1, "orders"), (2, OFFSETS_TOPIC)];
        let overdue = cases.map(|(producer, topic)| is_overdue_after_verifying(producer, topic));
        assert_eq!(futures::future::join_all(overdue).await, [false, true, true]);
    }
}
