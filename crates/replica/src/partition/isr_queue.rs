use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use raftsman_replication::{IsrAnswer, IsrProposal};
use raftsman_types::{ErrorCode, TopicIdPartition};
use tokio::sync::Notify;

use crate::contact::link::{IsrChange, IsrChangeFailure, IsrChangeResult};
use crate::incidents::Incident;
use crate::partition::Partition;
use crate::partition::core::Core;

/// The most changes in one request, so that they fit into one metadata entry.
const BATCH_MAX: usize = 1000;

/// ISR changes on their way to the controller. A change is sent at once if no request is under way,
/// otherwise together with others after the answer.
#[derive(Default)]
pub(crate) struct IsrQueue {
    waiting: Mutex<BTreeMap<TopicIdPartition, (Arc<Partition>, IsrProposal)>>,
    wake: Notify,
}

impl IsrQueue {
    /// Queues a leader's proposal. It replaces an older one for the same partition.
    pub fn push(&self, partition: Arc<Partition>, proposal: IsrProposal) {
        let at = partition.at;
        self.waiting.lock().insert(at, (partition, proposal));
        self.wake.notify_one();
    }

    /// Drops the proposals that were not sent.
    pub fn clear(&self) {
        self.waiting.lock().clear();
    }

    /// The next request; `None` if no leader wants a change.
    pub fn take(&self) -> Option<IsrBatch> {
        let mut waiting = self.waiting.lock();
        let keys: Vec<TopicIdPartition> = waiting.keys().take(BATCH_MAX).copied().collect();
        let proposals: Vec<_> = keys.iter().filter_map(|at| waiting.remove(at)).collect();
        (!proposals.is_empty()).then_some(IsrBatch(proposals))
    }
}

/// One request to the controller.
pub(crate) struct IsrBatch(Vec<(Arc<Partition>, IsrProposal)>);

impl IsrBatch {
    pub fn changes(&self) -> Vec<IsrChange> {
        self.0.iter().map(|(partition, proposal)| change(partition.at, proposal)).collect()
    }

    /// Reports the answer to the leaders.
    pub fn answered(self, answer: Result<Vec<IsrChangeResult>, IsrChangeFailure>) {
        match answer {
            Ok(results) => deliver(self.0, &results),
            Err(failure) => {
                let incident = Incident::IsrChangeUnconfirmed(failure.to_string());
                let answer = match failure {
                    IsrChangeFailure::NotTaken(_) => IsrAnswer::NotTaken,
                    IsrChangeFailure::Unknown(_) => IsrAnswer::Unknown,
                };
                for (partition, proposal) in self.0 {
                    partition.incident(incident.clone());
                    partition.isr_answered(proposal.leader_epoch, proposal.partition_epoch, answer);
                }
            }
        }
    }
}

/// Sends proposals to the controller and reports the answers, until the broker stops.
pub(crate) async fn drive(core: Arc<Core>) {
    loop {
        let Some(batch) = core.isr_queue.take() else {
            core.isr_queue.wake.notified().await;
            continue;
        };
        let answer = core.link.alter_partition(batch.changes()).await;
        batch.answered(answer);
    }
}

fn change(at: TopicIdPartition, proposal: &IsrProposal) -> IsrChange {
    IsrChange {
        at,
        leader_epoch: proposal.leader_epoch,
        partition_epoch: proposal.partition_epoch,
        new_isr: proposal.new_isr.clone(),
        recovered: proposal.recovered,
        log_epoch: proposal.log_epoch,
        intact_replica: None,
    }
}

fn deliver(batch: Vec<(Arc<Partition>, IsrProposal)>, results: &[IsrChangeResult]) {
    let results: HashMap<TopicIdPartition, ErrorCode> = results.iter().map(|r| (r.at, r.error)).collect();
    for (partition, proposal) in batch {
        let answer = match results.get(&partition.at) {
            Some(ErrorCode::None) => IsrAnswer::Committed,
            Some(error) => IsrAnswer::Refused(*error),
            // An answer that omits a partition says nothing about it.
            None => IsrAnswer::Unknown,
        };
        partition.isr_answered(proposal.leader_epoch, proposal.partition_epoch, answer);
    }
}
