//! Ends transactions in partitions that this broker leads, and checks whether one is open.

use std::future::Future;

use raftsman_log::TransactionMarker;
use raftsman_types::{LeaderEpoch, ProducerEpoch, ProducerId, TopicIdPartition};
use tokio::time::Instant;

use crate::{AppendError, Appended, ReplicaManager, TransactionStatus};

impl ReplicaManager {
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
}
