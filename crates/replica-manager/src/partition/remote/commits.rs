//! Sends changes of remote logs to the controller. The changes are idempotent, so each is retried until the controller
//! accepts it or the metadata shows that it is obsolete.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use raftsman_env::sync::Mutex;
use raftsman_metadata::{RemoteLog, RemoteLogChange, RemoteLogRequest};
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};
use tokio::sync::Notify;

use super::{Remote, Tiering};
use crate::conditions::retries::COMMIT_REMOTE;
use crate::partition::{Partition, ReplicaState};
use crate::{DeleteRecordsError, IsrChangeFailure, RecordsDeleted};

/// The maximum number of remote log changes per request, so that they fit into one metadata log entry.
const MAX_BATCH: usize = 1000;

/// The key of a queued request: its partition and its kind (`true` for `AdvanceStart`, `false` for `Replace`). A
/// partition has at most one queued request of each kind.
type Key = (TopicIdPartition, bool);

#[derive(Default)]
pub(crate) struct CommitQueue {
    waiting: Mutex<BTreeMap<Key, (Weak<Partition>, RemoteLogRequest)>>,
    pub wake: Notify,
}

/// The remote log changes that are sent to the controller in one request.
pub(crate) struct CommitBatch(Vec<(Arc<Partition>, RemoteLogRequest)>);

/// Whether a queued request takes precedence over an `incoming` one with the same key. The higher leader epoch wins,
/// and then the higher start offset. Of two `Replace` requests, the newer one wins. That is `incoming`, unless
/// `incoming` is a retry. `Replace` requests cannot be ordered by their versions, because a new remote log is based on
/// version 0.
fn takes_precedence(queued: &RemoteLogRequest, incoming: &RemoteLogRequest, is_retry: bool) -> bool {
    match (&queued.change, &incoming.change) {
        _ if queued.leader_epoch != incoming.leader_epoch => queued.leader_epoch > incoming.leader_epoch,
        (RemoteLogChange::AdvanceStart(queued), RemoteLogChange::AdvanceStart(incoming)) => queued > incoming,
        _ => is_retry,
    }
}

impl CommitQueue {
    fn push(&self, partition: &Arc<Partition>, request: RemoteLogRequest) {
        self.enqueue(partition, request, false);
    }

    fn retry(&self, partition: &Arc<Partition>, request: RemoteLogRequest) {
        self.enqueue(partition, request, true);
    }

    fn enqueue(&self, partition: &Arc<Partition>, request: RemoteLogRequest, is_retry: bool) {
        let key = (request.at, matches!(request.change, RemoteLogChange::AdvanceStart(_)));
        let mut waiting = self.waiting.lock();
        let other = waiting.remove(&key).filter(|(_, other)| takes_precedence(other, &request, is_retry));
        waiting.insert(key, other.unwrap_or((Arc::downgrade(partition), request)));
        self.wake.notify_one();
    }

    /// Takes the queued requests in batches, and drops those that are already applied or obsolete.
    pub fn take(&self) -> Vec<CommitBatch> {
        let waiting = std::mem::take(&mut *self.waiting.lock()).into_values();
        let live = waiting.filter_map(|(partition, request)| Some((partition.upgrade()?, request)));
        let open: Vec<_> = live.filter(|(partition, request)| !partition.state.lock().has_settled(request)).collect();
        open.chunks(MAX_BATCH).map(|batch| CommitBatch(batch.to_vec())).collect()
    }
}

impl CommitBatch {
    pub fn requests(&self) -> Vec<RemoteLogRequest> {
        self.0.iter().map(|(_, request)| request.clone()).collect()
    }

    /// Requeues the changes that the controller has not accepted. Returns whether any change was accepted.
    pub fn on_response(self, remote: &Remote, response: &Result<Vec<ErrorCode>, IsrChangeFailure>) -> bool {
        let mut is_any_taken = false;
        for (index, (partition, request)) in self.0.into_iter().enumerate() {
            let why = match response.as_ref().map(|codes| codes.get(index)) {
                Ok(Some(ErrorCode::None)) => {
                    partition.core.succeeded(&COMMIT_REMOTE, &partition.subject());
                    is_any_taken = true;
                    continue;
                }
                Ok(Some(ErrorCode::UnsupportedVersion)) => Some("not all nodes have been upgraded".to_owned()),
                // Other errors normally mean that this broker and the controller have different metadata. They are not
                // reported, because a later metadata image will show what has changed.
                Ok(_) => None,
                Err(failure) => Some(failure.to_string()),
            };
            if let Some(why) = why {
                partition.core.failed(&COMMIT_REMOTE, partition.subject(), &why);
            }
            remote.commits.retry(&partition, request);
        }
        is_any_taken
    }
}

impl ReplicaState {
    /// Whether the request needs no further retry, because this broker's metadata shows that it is applied or obsolete.
    fn has_settled(&self, request: &RemoteLogRequest) -> bool {
        self.copying_epoch() != Some(request.leader_epoch)
            || match request.change {
                RemoteLogChange::Replace { based_on, .. } => {
                    self.remote.log.as_ref().map_or(0, |log| log.version) != based_on
                }
                RemoteLogChange::AdvanceStart(start) => {
                    !self.log.config().is_tiered || self.tiered().is_some_and(|log| log.start >= start)
                }
            }
    }
}

impl Tiering<'_> {
    /// Sends a change of the remote log to the controller, and waits until the change is applied or obsolete. Returns
    /// `Some` with the partition's current remote log (itself an `Option`), or `None` if the leader epoch has ended.
    pub(super) async fn commit_remote(
        self,
        remote: &Remote,
        leader_epoch: LeaderEpoch,
        change: RemoteLogChange,
    ) -> Option<Option<RemoteLog>> {
        let request = RemoteLogRequest { at: self.partition.at, leader_epoch, change };
        remote.commits.push(self.partition, request.clone());
        let current = |state: &ReplicaState| {
            (state.copying_epoch() == Some(leader_epoch)).then(|| state.remote.log.as_deref().cloned())
        };
        self.await_remote(|state| state.has_settled(&request).then(|| current(state))).await
    }

    /// Begins DeleteRecords on a tiered topic. The local records are deleted once the metadata has the new
    /// start offset.
    pub(in crate::partition) fn request_remote_start(
        self,
        deleted: RecordsDeleted,
    ) -> Result<RecordsDeleted, DeleteRecordsError> {
        let remote = self.partition.core.remote.as_ref().ok_or(DeleteRecordsError::Storage)?;
        remote.commits.push(self.partition, self.start_request(deleted));
        Ok(deleted)
    }

    /// Waits until the metadata has the start offset requested by [`request_remote_start`](Self::request_remote_start),
    /// and returns the log start offset. Returns `None` immediately if the log is not tiered.
    pub async fn wait_for_remote_start(self, deleted: RecordsDeleted) -> Result<Option<Offset>, DeleteRecordsError> {
        let request = self.start_request(deleted);
        let outcome = |state: &ReplicaState| match state.copying_epoch() == Some(deleted.leader_epoch) {
            true => Ok(state.tiered().map(|_| state.start())),
            false => Err(state.unavailable().into()),
        };
        self.await_remote(|state| state.has_settled(&request).then(|| outcome(state))).await
    }

    fn start_request(self, deleted: RecordsDeleted) -> RemoteLogRequest {
        let change = RemoteLogChange::AdvanceStart(deleted.before);
        RemoteLogRequest { at: self.partition.at, leader_epoch: deleted.leader_epoch, change }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::TopicId;

    use super::*;

    fn request(epoch: i32, change: RemoteLogChange) -> RemoteLogRequest {
        let at = TopicIdPartition { topic_id: TopicId::default(), partition: 0 };
        RemoteLogRequest { at, leader_epoch: LeaderEpoch(epoch), change }
    }

    #[test]
    fn the_retry_of_a_removal_does_not_displace_the_next_remote_log() {
        let removal = request(3, RemoteLogChange::Replace { based_on: 9, log: None });
        let creation = request(3, RemoteLogChange::Replace { based_on: 0, log: Some(RemoteLog::default()) });
        assert!(takes_precedence(&creation, &removal, true));
        assert!(!takes_precedence(&removal, &creation, false));
    }

    #[test]
    fn the_higher_epoch_and_then_the_higher_start_take_precedence() {
        let start = |epoch, offset| request(epoch, RemoteLogChange::AdvanceStart(offset));
        for is_retry in [false, true] {
            for (higher, lower) in [(start(4, 1), start(3, 9)), (start(3, 9), start(3, 1))] {
                assert!(takes_precedence(&higher, &lower, is_retry));
                assert!(!takes_precedence(&lower, &higher, is_retry));
            }
        }
    }
}
