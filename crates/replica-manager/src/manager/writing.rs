//! Appends to partitions that this broker leads, ends transactions in them, and deletes their records.

use std::future::Future;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::{Instant, timeout, timeout_at};
use raftsman_log::TransactionMarker;
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicIdPartition};

use crate::requests::waiters::await_outcome;
use crate::{
    Acks, AppendError, AppendOrigin, Appended, Appender, DeleteRecordsError, MirrorChange, MirrorLog, RecordsDeleted,
    ReplicaManager, TransactionStatus,
};

/// The minimum time that DeleteRecords gets to make the new log start offset durable, in the local checkpoint or, for a
/// tiered topic, at the controller. A shorter request timeout limits only the wait for the followers.
const OWN_DISK_TIMEOUT: Duration = Duration::from_secs(5);

impl ReplicaManager {
    /// Appends records to the log on the calling thread, without waiting for replication. For acks=all, call
    /// [`await_commit`](ReplicaManager::await_commit) afterwards. This method does not validate schemas, so Produce
    /// uses an [`appender`](ReplicaManager::appender) instead.
    ///
    /// # Errors
    /// Nothing was written after an error, except that the outcome is unknown after `AppendError::Storage`.
    pub fn append(
        &self,
        at: TopicIdPartition,
        records: Bytes,
        acks: Acks,
        origin: AppendOrigin,
    ) -> Result<Appended, AppendError> {
        self.appender(at)?.append_records(records, acks, origin)
    }

    /// # Errors
    /// Fails if this broker has no usable replica of the partition.
    pub fn appender(&self, at: TopicIdPartition) -> Result<Appender, AppendError> {
        Ok(Appender::new(self.replica(at)?))
    }

    /// Completes when the record at `last_offset`, appended in `leader_epoch`, is committed, or when this broker can no
    /// longer tell whether the record will be committed.
    ///
    /// # Errors
    /// After `NotLeaderOrFollower`, `NotEnoughReplicasAfterAppend` and `TimedOut` the record may
    /// still be committed.
    pub fn await_commit(
        &self,
        at: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        last_offset: Offset,
        deadline: Instant,
    ) -> impl Future<Output = Result<(), AppendError>> + Send + use<> {
        let partition = self.replica(at).map_err(AppendError::from);
        let waiting = partition.and_then(|partition| partition.wait_for_commit(leader_epoch, last_offset));
        await_outcome(waiting, deadline)
    }

    /// Completes when this leader has flushed an appended batch, regardless of the followers.
    ///
    /// # Errors
    /// The batch may still be committed after any error.
    pub fn await_flush(
        &self,
        at: TopicIdPartition,
        appended: Appended,
        deadline: Instant,
    ) -> impl Future<Output = Result<(), AppendError>> + Send + use<> {
        let partition = self.replica(at).map_err(AppendError::from);
        let waiting = partition.and_then(|it| it.wait_for_flush(appended.leader_epoch, appended.last_offset));
        await_outcome(waiting, deadline)
    }

    /// Whether a producer's transaction is open in a partition.
    ///
    /// # Errors
    /// Fails if this broker cannot append to the partition.
    pub fn transaction_status(
        &self,
        at: TopicIdPartition,
        producer_id: ProducerId,
        producer_epoch: ProducerEpoch,
    ) -> Result<TransactionStatus, AppendError> {
        self.replica(at)?.transaction_status(producer_id, producer_epoch)
    }

    /// Appends a transaction marker to the partition of a coordinator that runs on this broker. `leader_epoch` is the
    /// partition's epoch at the time when the coordinator loaded its state from the partition.
    ///
    /// # Errors
    /// Nothing was written after an error, except that the outcome is unknown after `AppendError::Storage`.
    pub fn append_marker(
        &self,
        at: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        marker: &TransactionMarker,
    ) -> Result<Appended, AppendError> {
        self.replica(at)?.append_marker(marker, Some(leader_epoch))
    }

    /// Appends a marker that ends a producer's transaction in a partition, and completes when it is committed. The
    /// marker is appended before the future is polled. Call this method for all partitions before awaiting any of the
    /// futures, so that the markers share a flush.
    ///
    /// # Errors
    /// After `NotLeaderOrFollower`, `NotEnoughReplicasAfterAppend` and `TimedOut` the marker may still be
    /// committed. The call can be retried.
    pub fn end_transaction(
        &self,
        at: TopicIdPartition,
        marker: TransactionMarker,
        deadline: Instant,
    ) -> impl Future<Output = Result<(), AppendError>> + Send + use<> {
        let appended =
            self.replica(at).map_err(AppendError::from).and_then(|replica| replica.append_marker(&marker, None));
        let committed = appended.map(|marker| self.await_commit(at, marker.leader_epoch, marker.last_offset, deadline));
        async move { committed?.await }
    }

    /// Returns the state of a mirror partition's log, or `None` unless this broker leads the partition and
    /// its topic is a read-only mirror.
    pub fn mirror_log(&self, at: TopicIdPartition) -> Option<MirrorLog> {
        self.partition(at)?.mirror_log()
    }

    /// Applies `change` to a mirror partition's log, provided that the log's epochs and end offset still match
    /// `based_on`. May block on the disk.
    ///
    /// # Errors
    /// Returns `NotLeaderOrFollower` if the epochs or the end differ, or if the mirror state does not allow
    /// the change. After any error, some of the batches or markers may have been appended.
    pub fn change_mirror(
        &self,
        at: TopicIdPartition,
        based_on: MirrorLog,
        change: &MirrorChange,
    ) -> Result<(), AppendError> {
        self.replica(at)?.change_mirror(based_on, change)
    }

    /// Deletes the records below an offset on this broker, or below the high watermark if the offset is -1 (KIP-107).
    /// The followers delete the records when they receive the new log start offset. Use
    /// [`await_deletion`](ReplicaManager::await_deletion) to wait for the followers.
    ///
    /// # Errors
    /// Nothing was deleted after an error, except that the outcome is unknown after `DeleteRecordsError::Storage`.
    pub fn delete_records(&self, at: TopicIdPartition, offset: Offset) -> Result<RecordsDeleted, DeleteRecordsError> {
        self.replica(at)?.delete_records(offset)
    }

    /// Completes with the low watermark once every live replica has deleted the records durably, so that a crash cannot
    /// restore them.
    ///
    /// # Errors
    /// After `NotLeaderOrFollower`, `Storage` and `TimedOut` some replicas may have deleted the
    /// records.
    pub fn await_deletion(
        &self,
        at: TopicIdPartition,
        deleted: RecordsDeleted,
        deadline: Instant,
    ) -> impl Future<Output = Result<Offset, DeleteRecordsError>> + Send + use<> {
        let partition = self.replica(at);
        async move {
            let partition = partition?;
            let moved = timeout_at(
                deadline.max(Instant::now() + OWN_DISK_TIMEOUT),
                partition.tiering().wait_for_remote_start(deleted),
            );
            let tiered_start = moved.await.map_err(|_| DeleteRecordsError::TimedOut)??;
            let mut waiting = match partition.wait_for_deletion(deleted)? {
                Ok(low_watermark) => return Ok(tiered_start.unwrap_or(low_watermark)),
                Err(waiting) => waiting,
            };
            let mut outcome = timeout_at(deadline, &mut waiting).await;
            if outcome.is_err() && partition.is_deleted_elsewhere(deleted) {
                outcome = timeout(OWN_DISK_TIMEOUT, waiting).await;
            }
            match outcome {
                // The wait has ended, so the low watermark reached the requested offset, `deleted.before`. It may have
                // fallen again since, if a broker with an older log start offset came back online. Never report less
                // than `deleted.before`.
                Ok(Ok(Ok(()))) => Ok(tiered_start.or(partition.low_watermark()).unwrap_or(0).max(deleted.before)),
                Ok(Ok(Err(error))) => Err(error.into()),
                // The replica was closed and dropped its waiters.
                Ok(Err(_)) => Err(DeleteRecordsError::NotLeaderOrFollower),
                Err(_) => Err(DeleteRecordsError::TimedOut),
            }
        }
    }
}
