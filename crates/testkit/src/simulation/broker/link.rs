use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use raftsman_replica::{BoxFuture, ControllerLink, IsrChange, IsrChangeFailure, IsrChangeResult};
use raftsman_types::{BrokerId, DirectoryId, TopicIdPartition};
use tokio::sync::oneshot;

pub(super) type IsrResponse = Result<Vec<IsrChangeResult>, IsrChangeFailure>;
type CorruptionReport = (Vec<IsrChange>, oneshot::Sender<IsrResponse>);

/// Holds what replicas report to the controller until the process sends it.
#[derive(Debug, Default)]
pub(super) struct ControllerOutbox {
    said: Mutex<PendingReports>,
}

#[derive(Debug, Default)]
struct PendingReports {
    unreachable: BTreeSet<BrokerId>,
    corruption: Option<CorruptionReport>,
    offline: BTreeSet<DirectoryId>,
    /// Replicas that are, or would be, in another directory than the metadata says.
    places: BTreeMap<TopicIdPartition, DirectoryId>,
}

impl ControllerOutbox {
    pub fn take_corruption_report(&self) -> Option<CorruptionReport> {
        self.said.lock().ok()?.corruption.take()
    }

    /// The brokers whose streams were lost since the last call.
    pub fn take_unreachable(&self) -> BTreeSet<BrokerId> {
        self.said.lock().map(|mut said| std::mem::take(&mut said.unreachable)).unwrap_or_default()
    }

    /// The replicas whose log directories have to be reported to the controller.
    pub fn places(&self) -> BTreeMap<TopicIdPartition, DirectoryId> {
        self.said.lock().map(|said| said.places.clone()).unwrap_or_default()
    }

    /// Forgets the directories that the controller has confirmed.
    pub fn placed(&self, places: &BTreeMap<TopicIdPartition, DirectoryId>) {
        if let Ok(mut said) = self.said.lock() {
            said.places.retain(|at, directory| places.get(at) != Some(directory));
        }
    }

    /// The directories that failed since the process began.
    pub fn offline(&self) -> BTreeSet<DirectoryId> {
        self.said.lock().map(|said| said.offline.clone()).unwrap_or_default()
    }
}

impl ControllerLink for ControllerOutbox {
    /// Only the repair task calls this. Stepped replicas return their other ISR changes to the caller.
    fn alter_partition(&self, changes: Vec<IsrChange>) -> BoxFuture<'_, IsrResponse> {
        let (sender, receiver) = oneshot::channel();
        if let Ok(mut said) = self.said.lock() {
            said.corruption = Some((changes, sender));
        }
        Box::pin(async move { receiver.await.expect("every request gets a response") })
    }

    fn report_unreachable(&self, broker: BrokerId) {
        if let Ok(mut said) = self.said.lock() {
            said.unreachable.insert(broker);
        }
    }

    fn report_replica_directory(&self, at: TopicIdPartition, actual: DirectoryId, recorded: DirectoryId) {
        if let Ok(mut said) = self.said.lock() {
            match actual == recorded {
                true => said.places.remove(&at),
                false => said.places.insert(at, actual),
            };
        }
    }

    fn directory_offline(&self, directory: DirectoryId) {
        if let Ok(mut said) = self.said.lock() {
            said.offline.insert(directory);
        }
    }
}
