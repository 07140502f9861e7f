use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use raftsman_conditions::Subject;
use raftsman_env::sync::Mutex;
use raftsman_replication::{IsrProposal, IsrResponse};
use raftsman_types::{ErrorCode, TopicIdPartition};
use tokio::sync::Notify;

use crate::conditions::retries::CHANGE_ISR;
use crate::contact::link::{IsrChange, IsrChangeFailure, IsrChangeResult};
use crate::partition::Partition;
use crate::partition::core::Core;

/// The maximum number of ISR changes per AlterPartition request, so that they fit into one metadata log entry.
const MAX_BATCH: usize = 1000;

/// The queue of ISR changes for the controller. A change is sent immediately if no request is in
/// flight. Otherwise it is batched into the next request.
#[derive(Default)]
pub(crate) struct IsrQueue {
    waiting: Mutex<BTreeMap<TopicIdPartition, (Arc<Partition>, IsrProposal)>>,
    wake: Notify,
}

impl IsrQueue {
    /// Queues a leader's ISR proposal, replacing any queued proposal for the same partition.
    pub fn push(&self, partition: Arc<Partition>, proposal: IsrProposal) {
        let at = partition.at;
        self.waiting.lock().insert(at, (partition, proposal));
        self.wake.notify_one();
    }

    /// Drops the proposals that were not sent.
    pub fn clear(&self) {
        self.waiting.lock().clear();
    }

    /// Takes the queued proposals for the next request, or returns `None` if the queue is empty.
    pub fn take(&self) -> Option<IsrBatch> {
        let mut waiting = self.waiting.lock();
        let keys: Vec<TopicIdPartition> = waiting.keys().take(MAX_BATCH).copied().collect();
        let proposals: Vec<_> = keys.iter().filter_map(|at| waiting.remove(at)).collect();
        (!proposals.is_empty()).then_some(IsrBatch(proposals))
    }
}

/// The ISR proposals that are sent to the controller in one request.
pub(crate) struct IsrBatch(Vec<(Arc<Partition>, IsrProposal)>);

impl IsrBatch {
    pub fn changes(&self) -> Vec<IsrChange> {
        self.0.iter().map(|(partition, proposal)| change(partition.at, proposal)).collect()
    }

    /// Passes the controller's response to each partition that has a proposal in this batch.
    pub fn on_response(self, response: Result<Vec<IsrChangeResult>, IsrChangeFailure>) {
        match response {
            Ok(results) => deliver(self.0, &results),
            Err(failure) => {
                let response = match failure {
                    IsrChangeFailure::NotTaken(_) => IsrResponse::NotTaken,
                    IsrChangeFailure::Unknown(_) => IsrResponse::Unknown,
                };
                for (partition, proposal) in self.0 {
                    partition.on_isr_response(proposal.leader_epoch, proposal.partition_epoch, response);
                }
            }
        }
    }
}

/// Sends proposals to the controller and reports the responses, until the broker stops.
pub(crate) async fn drive(core: Arc<Core>) {
    loop {
        let Some(batch) = core.isr_queue.take() else {
            core.isr_queue.wake.notified().await;
            continue;
        };
        let began = core.now();
        let response = core.link.alter_partition(batch.changes()).await;
        match &response {
            Ok(_) => core.succeeded(&CHANGE_ISR, &Subject::Node),
            Err(why) => core.failures.failed(began..core.now(), &CHANGE_ISR, Subject::Node, why),
        }
        batch.on_response(response);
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
        is_flush_report: proposal.is_flush_report,
    }
}

fn deliver(batch: Vec<(Arc<Partition>, IsrProposal)>, results: &[IsrChangeResult]) {
    let results: HashMap<TopicIdPartition, ErrorCode> = results.iter().map(|r| (r.at, r.error)).collect();
    for (partition, proposal) in batch {
        let response = match results.get(&partition.at) {
            Some(ErrorCode::None) => IsrResponse::Committed,
            Some(error) => IsrResponse::Rejected(*error),
            // If the response omits a partition, the outcome of its change is unknown.
            None => IsrResponse::Unknown,
        };
        partition.on_isr_response(proposal.leader_epoch, proposal.partition_epoch, response);
    }
}
