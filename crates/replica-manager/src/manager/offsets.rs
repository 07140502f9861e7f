//! Offset lookups in the logs of partitions, for ListOffsets and OffsetForLeaderEpoch.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{Instant, timeout_at};
use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition};

use crate::partition::Partition;
use crate::{FetchError, ListedOffset, OffsetReader, ReplicaManager};

/// The upper limit for the timeout of offset lookups in object storage, whether configured or set by the client.
const MAX_BUCKET_TIMEOUT: Duration = Duration::from_secs(3600);

impl ReplicaManager {
    /// Waits until the high watermark has passed the records produced so far with acks=0 or acks=1, so that their
    /// producers can read them back. Also completes if the records cannot be committed, or at the deadline.
    pub fn wait_for_acked_commit(
        &self,
        at: TopicIdPartition,
        deadline: Instant,
    ) -> impl Future<Output = ()> + Send + use<> {
        let waiting = self.partition(at).and_then(|partition| partition.wait_for_acked());
        async move {
            if let Some(waiting) = waiting {
                // Ignore a timeout or a failed commit. The caller then continues with the current high watermark.
                let _ended = timeout_at(deadline, waiting).await;
            }
        }
    }

    /// Like [`list_offset`](ReplicaManager::list_offset), but also searches object storage, and does not block the
    /// calling thread: lookups that read batches run on a blocking thread of the runtime.
    ///
    /// # Errors
    /// Fails if this broker cannot serve the lookup. Returns `OffsetNotAvailable` if a new leader does not
    /// know the high watermark yet (KIP-207).
    pub async fn await_list_offset(
        &self,
        at: TopicIdPartition,
        timestamp: i64,
        reader: impl Into<OffsetReader>,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<ListedOffset, FetchError> {
        self.list_offset_until(self.bucket_deadline(None), at, timestamp, reader.into(), current_leader_epoch).await
    }

    /// The deadline for the object storage lookups of a request that begins now. The client's `timeout` takes
    /// precedence over the configured one.
    pub fn bucket_deadline(&self, timeout: Option<Duration>) -> Instant {
        let core = &self.inner.core;
        let configured = || core.remote.as_ref().map(|remote| remote.lookup_timeout(&core.image(), core.me()));
        Instant::now() + timeout.or_else(configured).unwrap_or_default().min(MAX_BUCKET_TIMEOUT)
    }

    /// Like [`await_list_offset`](ReplicaManager::await_list_offset), with a deadline for object storage.
    ///
    /// # Errors
    /// Fails in the same cases as `await_list_offset`.
    pub async fn list_offset_until(
        &self,
        deadline: Instant,
        at: TopicIdPartition,
        timestamp: i64,
        reader: OffsetReader,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<ListedOffset, FetchError> {
        let partition = self.replica(at)?;
        if !Partition::is_lookup(timestamp) {
            return partition.list_offset(timestamp, reader, current_leader_epoch);
        }
        loop {
            let local_start = partition.local_start();
            let remote =
                timeout_at(deadline, partition.tiering().look_up_remote(timestamp, reader, current_leader_epoch));
            if let Some(listed) = remote.await.map_err(|_| FetchError::BucketTimedOut)?? {
                return Ok(listed);
            }
            let local = Arc::clone(&partition);
            let list = spawn_blocking(move || local.list_offset(timestamp, reader, current_leader_epoch));
            // The blocking task is cancelled if the broker is stopping. Send the client to another broker in that case.
            let listed = list.await.unwrap_or(Err(FetchError::NotLeaderOrFollower))?;
            // Retry if the local log start offset has moved. Local retention may then have deleted the matching record
            // between the two searches. The remote search skipped it because it was still local, and the local search
            // no longer found it (KAFKA-16073).
            if partition.local_start() == local_start {
                return Ok(listed);
            }
        }
    }

    /// Handles ListOffsets for one timestamp, including Kafka's special ones: -1 latest, -2 earliest, -3 the largest
    /// timestamp. Searches only the local log. May block on the disk; async code uses
    /// [`await_list_offset`](ReplicaManager::await_list_offset).
    ///
    /// # Errors
    /// Fails if this broker cannot serve the lookup. Returns `OffsetNotAvailable` if a new leader does not
    /// know the high watermark yet (KIP-207).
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

    /// Handles ListOffsets as before Kafka 0.10.1. Returns the log end offset and the base offsets of the segments that
    /// were last written at or before `timestamp`. The result has at most `max_offsets` offsets, in descending order.
    /// May block on the disk.
    ///
    /// # Errors
    /// Fails if this broker has no usable replica or the replica cannot serve the lookup.
    pub fn list_segment_offsets(
        &self,
        at: TopicIdPartition,
        timestamp: i64,
        max_offsets: usize,
    ) -> Result<Vec<Offset>, FetchError> {
        self.replica(at)?.list_segment_offsets(timestamp, max_offsets)
    }

    /// Returns the largest leader epoch in the log that is not later than `epoch`, and the offset after its
    /// last record (KIP-279).
    ///
    /// # Errors
    /// Fails if this broker has no usable replica or the replica cannot serve the lookup.
    pub fn offset_for_leader_epoch(
        &self,
        at: TopicIdPartition,
        current_leader_epoch: Option<LeaderEpoch>,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, FetchError> {
        let partition = self.replica(at)?;
        partition.offset_for_leader_epoch(current_leader_epoch, epoch)
    }

    /// Like [`offset_for_leader_epoch`](ReplicaManager::offset_for_leader_epoch), but also finds epochs whose records
    /// are only in object storage.
    ///
    /// # Errors
    /// Fails if this broker cannot serve the lookup, and with `FetchError::Bucket` if the deadline passes.
    pub async fn epoch_end(
        &self,
        deadline: Instant,
        at: TopicIdPartition,
        current_leader_epoch: Option<LeaderEpoch>,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, FetchError> {
        let partition = self.replica(at)?;
        timeout_at(deadline, partition.tiering().epoch_end(current_leader_epoch, epoch))
            .await
            .unwrap_or(Err(FetchError::Bucket))
    }
}
