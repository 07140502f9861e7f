//! Offset lookups in the logs of partitions, for ListOffsets and OffsetForLeaderEpoch.

use std::future::Future;

use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition};

use crate::partition::Partition;
use crate::{FetchError, ListedOffset, OffsetReader, ReplicaManager};

impl ReplicaManager {
    /// Completes when all records that producers were told are written have been committed, when
    /// that will not happen, or at the deadline.
    pub fn acked_committed(
        &self,
        at: TopicIdPartition,
        deadline: tokio::time::Instant,
    ) -> impl Future<Output = ()> + Send + use<> {
        let waiting = self.partition(at).and_then(|partition| partition.wait_for_acked());
        async move {
            if let Some(waiting) = waiting {
                // The result does not matter: consumers can read whatever is committed by then.
                let _ended = tokio::time::timeout_at(deadline, waiting).await;
            }
        }
    }

    /// Like [`list_offset`](ReplicaManager::list_offset), but does not block the calling thread:
    /// lookups that read batches run on a blocking thread of the runtime.
    ///
    /// # Errors
    /// [`FetchError`]; `OffsetNotAvailable` if a new leader does not know the high watermark yet
    /// (KIP-207).
    pub async fn listed(
        &self,
        at: TopicIdPartition,
        timestamp: i64,
        reader: impl Into<OffsetReader>,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<ListedOffset, FetchError> {
        let (partition, reader) = (self.replica(at)?, reader.into());
        let list = move || partition.list_offset(timestamp, reader, current_leader_epoch);
        if !Partition::is_lookup(timestamp) {
            return list();
        }
        // There is no result if the broker is stopping.
        tokio::task::spawn_blocking(list).await.unwrap_or(Err(FetchError::NotLeaderOrFollower))
    }

    /// Answers ListOffsets for one timestamp, including Kafka's special ones: -1 latest, -2
    /// earliest, -3 the largest timestamp. May block on the disk; async code uses
    /// [`listed`](ReplicaManager::listed).
    ///
    /// # Errors
    /// [`FetchError`]; `OffsetNotAvailable` if a new leader does not know the high watermark yet
    /// (KIP-207).
    pub fn list_offset(
        &self,
        at: TopicIdPartition,
        timestamp: i64,
        reader: impl Into<OffsetReader>,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<ListedOffset, FetchError> {
        let partition = self.replica(at)?;
        partition.list_offset(timestamp, reader.into(), current_leader_epoch)
    }

    /// Answers ListOffsets as before Kafka 0.10.1: the start offsets of segments that were last
    /// written at `timestamp` or earlier, and the log end. The latest come first, at most
    /// `offsets_max`.
    ///
    /// # Errors
    /// [`FetchError`].
    pub fn list_segment_offsets(
        &self,
        at: TopicIdPartition,
        timestamp: i64,
        offsets_max: usize,
    ) -> Result<Vec<Offset>, FetchError> {
        self.replica(at)?.list_segment_offsets(timestamp, offsets_max)
    }

    /// The largest leader epoch in the log that is not later than `epoch`, and the offset after its
    /// last record (KIP-279).
    ///
    /// # Errors
    /// [`FetchError`].
    pub fn offset_for_leader_epoch(
        &self,
        at: TopicIdPartition,
        current_leader_epoch: Option<LeaderEpoch>,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, FetchError> {
        let partition = self.replica(at)?;
        partition.offset_for_leader_epoch(current_leader_epoch, epoch)
    }
}
