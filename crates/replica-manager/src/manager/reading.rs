//! Reads for consumers.

use std::collections::HashSet;

use raftsman_env::task::spawn_blocking;
use raftsman_log::{ActiveProducer, Transfer};
use raftsman_records::ConsumerLag;
use raftsman_types::{BrokerId, Offset, TopicIdPartition};

use crate::bookkeeping::lag_scans::Position;
use crate::{FetchError, FetchRead, FetchSettings, Fetched, LagSurvey, ReplicaManager, ReplicationLags, consumer_lag};

impl ReplicaManager {
    /// Reads committed records for a consumer. May block on the disk; async code uses
    /// [`await_fetch`](ReplicaManager::await_fetch).
    ///
    /// # Errors
    /// Returns a [`FetchError`] if this broker has no usable replica or the replica cannot serve the read.
    pub fn fetch(&self, at: TopicIdPartition, read: FetchRead) -> Result<Fetched, FetchError> {
        self.replica(at)?.fetch(read)
    }

    /// Like [`fetch`](ReplicaManager::fetch), but does not block the calling thread: records in memory are read
    /// immediately, others on a blocking thread of the runtime.
    ///
    /// # Errors
    /// Returns a [`FetchError`] if this broker has no usable replica or the replica cannot serve the read.
    pub async fn await_fetch(&self, at: TopicIdPartition, read: FetchRead) -> Result<Fetched, FetchError> {
        self.await_transfer(at, read, Transfer::Copy).await
    }

    /// Like [`await_fetch`](ReplicaManager::await_fetch), with a choice of how the batches are returned.
    ///
    /// # Errors
    /// As for `await_fetch`.
    pub async fn await_transfer(
        &self,
        at: TopicIdPartition,
        read: FetchRead,
        transfer: Transfer,
    ) -> Result<Fetched, FetchError> {
        let partition = self.replica(at)?;
        let fetched = match partition.fetch_without_waiting(read, transfer) {
            Ok(Ok(fetched)) => return Ok(fetched),
            Ok(Err(cold)) => {
                let partition = partition.clone();
                let reading = spawn_blocking(move || partition.fetch_from_disk(read, transfer, cold));
                // Awaiting the task fails if the runtime cancels it because the broker is stopping.
                reading.await.unwrap_or(Err(FetchError::NotLeaderOrFollower))
            }
            Err(error) => Err(error),
        };
        fetched.inspect_err(|error| partition.traffic.read_failed(*error))
    }

    /// Like [`await_transfer`](ReplicaManager::await_transfer), but returns `None` if the records are not in memory.
    pub fn fetch_cached(
        &self,
        at: TopicIdPartition,
        read: FetchRead,
        transfer: Transfer,
    ) -> Option<Result<Fetched, FetchError>> {
        let partition = match self.replica(at) {
            Ok(partition) => partition,
            Err(unavailable) => return Some(Err(unavailable.into())),
        };
        match partition.fetch_without_waiting(read, transfer) {
            Ok(cached) => cached.ok().map(Ok),
            Err(error) => {
                partition.traffic.read_failed(error);
                Some(Err(error))
            }
        }
    }

    /// Returns the in-sync followers that have the records from `offset` on, if this broker leads the partition.
    pub fn followers_with(&self, at: TopicIdPartition, offset: Offset) -> Vec<BrokerId> {
        self.partition(at).map_or_else(Vec::new, |partition| partition.followers_with(offset))
    }

    /// Returns the topic settings that decide how requests with old Fetch versions are served. Returns `None` if this
    /// broker has no replica of the partition.
    pub fn fetch_settings(&self, at: TopicIdPartition) -> Option<FetchSettings> {
        self.partition(at).map(|partition| partition.fetch_settings())
    }

    /// Whether a reader can rely on being woken when a replica that has served it can no longer do so. Returns false
    /// after a loss of controller contact and while a write is stuck, because replicas then stop serving without waking
    /// their readers.
    pub fn wakes_readers_of_all_changes(&self) -> bool {
        self.is_in_contact() && !self.inner.directories.has_stuck_write()
    }

    /// Returns the active producers of the local replica, which may be a leader or a follower.
    ///
    /// # Errors
    /// Fails if the replica is offline or not on this broker.
    pub fn active_producers(&self, at: TopicIdPartition) -> Result<Vec<ActiveProducer>, FetchError> {
        self.replica(at)?.active_producers()
    }

    /// Returns the consumer lag at each position, in the same order. An entry is `None` for a partition
    /// without a leader, or whose leader does not respond. Asks a leader only if this broker has no in-sync
    /// replica. Never waits for a disk.
    pub async fn consumer_lag(&self, positions: Vec<Position>) -> Vec<Option<ConsumerLag>> {
        self.survey_lag(&mut LagSurvey::in_parts(1), positions).await
    }

    /// Like [`consumer_lag`](Self::consumer_lag), for one part of a survey.
    pub async fn survey_lag(&self, survey: &mut LagSurvey, positions: Vec<Position>) -> Vec<Option<ConsumerLag>> {
        consumer_lag::survey_lag(&self.inner, survey, positions).await
    }

    /// Returns the number of committed records that each follower replica lacks, or each of the `wanted` ones.
    /// Asks the leaders only for replicas that may be outside the ISR. Returns `None` until the broker has metadata.
    pub async fn replication_lags(&self, wanted: Option<&HashSet<TopicIdPartition>>) -> Option<ReplicationLags> {
        consumer_lag::replication_lags(&self.inner, wanted).await
    }
}
