//! Reports to the controller in which log directory each replica is (KIP-858).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::sleep;
use raftsman_rpc::{controller as pb, id_bytes};
use raftsman_types::{DirectoryId, TopicIdPartition};
use tokio::sync::Notify;

use super::ControllerClient;

/// The maximum number of replicas in a request. The resulting changes have to fit into one metadata entry.
const MAX_BATCH: usize = 1000;
/// The pause after a failed request.
const RETRY: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(4);

/// The replicas whose log directory has to be reported to the controller, because the metadata has no directory or the
/// wrong directory for them.
#[derive(Default)]
pub(super) struct UnreportedDirectories {
    waiting: Mutex<BTreeMap<TopicIdPartition, DirectoryId>>,
    wake: Notify,
}

impl UnreportedDirectories {
    /// Queues a report if a replica's `actual` directory differs from the one `recorded` in the metadata. Otherwise
    /// cancels any pending report for the replica.
    pub fn note(&self, at: TopicIdPartition, actual: DirectoryId, recorded: DirectoryId) {
        let mut waiting = self.waiting.lock();
        if actual == recorded {
            waiting.remove(&at);
        } else if waiting.insert(at, actual) != Some(actual) {
            self.wake.notify_one();
        }
    }

    fn batch(&self) -> BTreeMap<TopicIdPartition, DirectoryId> {
        self.waiting.lock().iter().take(MAX_BATCH).map(|(at, directory)| (*at, *directory)).collect()
    }

    /// Dequeues the assignments in `batch`, which the controller has accepted. A replica stays queued if it moved or
    /// its directory failed while the request was in flight.
    fn remove_reported(&self, batch: &BTreeMap<TopicIdPartition, DirectoryId>, failed_since: &BTreeSet<DirectoryId>) {
        let mut waiting = self.waiting.lock();
        waiting.retain(|at, directory| batch.get(at) != Some(directory) || failed_since.contains(directory));
    }
}

impl ControllerClient {
    /// Reports the directories of replicas whenever there is something to report. Never returns.
    pub(crate) async fn report_directories(&self) {
        let unknown = self.unreported_directories();
        loop {
            let batch = unknown.batch();
            if batch.is_empty() {
                unknown.wake.notified().await;
                continue;
            }
            let failed = self.broker_status().offline_directories();
            match self.assign_directories(request(self.sender(), &batch, &failed), TIMEOUT).await {
                Ok(()) => {
                    let now = self.broker_status().offline_directories();
                    unknown.remove_reported(&batch, &now.difference(&failed).copied().collect());
                }
                Err(error) => {
                    tracing::debug!(
                        "cannot report the log directories of {} replicas to the controller: {error}",
                        batch.len()
                    );
                    sleep(RETRY).await;
                }
            }
        }
    }
}

fn request(
    sender: pb::Sender,
    batch: &BTreeMap<TopicIdPartition, DirectoryId>,
    failed: &BTreeSet<DirectoryId>,
) -> pb::AssignDirectoriesRequest {
    let mut by_directory: BTreeMap<DirectoryId, Vec<TopicIdPartition>> = BTreeMap::new();
    for (at, directory) in batch {
        by_directory.entry(*directory).or_default().push(*at);
    }
    let assignments = by_directory.into_iter().map(|(directory, partitions)| pb::DirectoryAssignment {
        directory: id_bytes(directory.0),
        partitions: partitions.into_iter().map(Into::into).collect(),
        failed: failed.contains(&directory),
    });
    pb::AssignDirectoriesRequest { sender: Some(sender), assignments: assignments.collect() }
}

#[cfg(test)]
mod tests {
    use raftsman_types::{TopicId, Uuid};

    use super::*;

    fn at(partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition }
    }

    fn directory(number: u8) -> DirectoryId {
        DirectoryId(Uuid([number; 16]))
    }

    #[test]
    fn a_wrong_directory_assignment_is_reported_once() {
        let unknown = UnreportedDirectories::default();
        unknown.note(at(0), directory(1), directory(1));
        unknown.note(at(1), directory(1), DirectoryId::ZERO);
        unknown.note(at(2), directory(2), directory(1));
        let batch = unknown.batch();
        assert_eq!(batch, BTreeMap::from([(at(1), directory(1)), (at(2), directory(2))]));
        // While the report is in flight, replica 1 moves to another directory and the directory of replica 2 fails.
        unknown.note(at(1), directory(3), DirectoryId::ZERO);
        unknown.remove_reported(&batch, &BTreeSet::from([directory(2)]));
        assert_eq!(unknown.batch(), BTreeMap::from([(at(1), directory(3)), (at(2), directory(2))]));
        unknown.remove_reported(&unknown.batch(), &BTreeSet::new());
        assert!(unknown.batch().is_empty());
    }

    #[test]
    fn assignments_mark_failed_directories() {
        let batch = BTreeMap::from([(at(0), directory(1)), (at(1), directory(2)), (at(2), directory(1))]);
        let request = request(pb::Sender::default(), &batch, &BTreeSet::from([directory(2)]));
        let said: Vec<(usize, bool)> = request.assignments.iter().map(|a| (a.partitions.len(), a.failed)).collect();
        assert_eq!(said, [(2, false), (1, true)]);
    }
}
