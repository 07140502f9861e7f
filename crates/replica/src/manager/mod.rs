pub(crate) mod data_waiter;
mod disk_health;
pub(crate) mod leadership;
mod measuring;
mod mirrors;
pub(crate) mod moving;
mod offsets;
mod peers;
mod reading;
mod reports;
mod transactions;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, TopicIdPartition, WallTime};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::bookkeeping::absent::{AbsentReplicas, CorruptReplica};
use crate::bookkeeping::awaited::AwaitedReplicas;
use crate::bookkeeping::lag_scans::LagScans;
use crate::bookkeeping::leader_channels::LeaderChannels;
use crate::bookkeeping::leaderless::LeaderlessLogs;
use crate::bookkeeping::shared::SharedPartitions;
use crate::bookkeeping::watched_peers::WatchedPeers;
use crate::disk::log_memory::LogMemory;
use crate::integrity::io::RepairIo;
use crate::moves::Moves;
use crate::partition::Partition;
use crate::partition::core::{Core, Directories, Directory, FetchStream};
use crate::requests::unavailable::ReplicaUnavailable;
use crate::requests::waiters::await_outcome;
use crate::startup::replicas::FoundReplicas;
use crate::subscriptions::spread::{stream_count, stream_of};
use crate::{
    Acks, AppendError, AppendOrigin, Appended, Appender, CleanerConfig, DeleteRecordsError, PartitionState,
    RecordsDeleted, ReplicaRole,
};

/// The minimum time that DeleteRecords gets to make the new log start offset durable, in the local checkpoint or, for a
/// tiered topic, at the controller. A shorter request timeout limits only the wait for the followers.
const OWN_DISK_TIMEOUT: Duration = Duration::from_secs(5);

/// Each request looks up its partitions here, so the map uses a fast hash function. Clients cannot cause collisions,
/// because topic ids are random.
pub(crate) type PartitionMap = HashMap<TopicIdPartition, Arc<Partition>, foldhash::fast::RandomState>;

/// All replicas on this broker. Clones refer to the same manager.
#[derive(Clone)]
pub struct ReplicaManager {
    pub(crate) inner: Arc<Replicas>,
}

pub(crate) struct Replicas {
    pub core: Arc<Core>,
    pub directories: Arc<Directories>,
    /// Log directories that could not be opened.
    pub unusable: Vec<PathBuf>,
    pub partitions: RwLock<PartitionMap>,
    /// Replicas whose logs are corrupt below the flushed offset. They are copied again from their leaders, if the
    /// metadata allows it.
    pub corrupt: Mutex<BTreeMap<TopicIdPartition, CorruptReplica>>,
    pub absent: AbsentReplicas,
    /// Log directories that were opened again after a pause, and wait for a new registration.
    pub reopened: Mutex<Vec<FoundReplicas>>,
    /// Replicas that move between the log directories.
    pub moves: Arc<Moves>,
    /// Replicas that could not be created because the disk was full or too many files were open.
    pub pending_replicas: Mutex<BTreeSet<TopicIdPartition>>,
    /// The replication streams to leaders, keyed by leader and fetcher index.
    pub streams: Mutex<BTreeMap<(BrokerId, usize), Arc<FetchStream>>>,
    /// Locked before `streams`.
    pub peers: Mutex<WatchedPeers>,
    pub memory: LogMemory,
    pub lag_scans: LagScans,
    pub lag_channels: LeaderChannels,
    /// Locked while the set of replicas or their roles change.
    pub publishing: Mutex<PublishState>,
    /// A checkpoint holds this mutex while it lists the replicas and writes the files. An undelete also holds the
    /// mutex, so that a concurrent checkpoint cannot overwrite the log start offsets that the undelete restores.
    pub checkpointing: Mutex<()>,
    pub awaited: AwaitedReplicas,
    pub leaderless: Mutex<LeaderlessLogs>,
    pub stuck_writes: watch::Sender<bool>,
    /// Whether this broker keeps replicas that the metadata assigns to other brokers, because the metadata is known to
    /// be outdated (for example, restored from a backup). Once the `DeletionGuard` no longer reports it as outdated,
    /// these replicas are renamed to `*-stray` instead of being deleted. Changed under the `publishing` lock.
    pub has_retained: AtomicBool,
    pub clean_shutdown_epoch: BrokerEpoch,
    pub drivers: Box<dyn Drivers>,
}

/// Runs the background work on threads and tasks. The default methods do nothing, which suits a simulation
/// that runs each step itself.
pub(crate) trait Drivers: Send + Sync {
    /// Starts the threads, and the tasks for ISR changes and for object storage.
    fn start(&self, _: &Arc<Replicas>) -> std::io::Result<()> {
        Ok(())
    }

    /// Starts the threads of one log directory.
    fn start_directory(&self, _: &Arc<Replicas>, _: &Arc<Directory>) -> std::io::Result<()> {
        Ok(())
    }

    fn repair_io(&self) -> Arc<dyn RepairIo>;

    /// Whether work may run on several threads at the same time.
    fn has_threads(&self) -> bool {
        false
    }

    /// Applies new log cleaner settings, and starts or stops cleaner threads as needed.
    fn reconfigure_cleaner(&self, _: &Arc<Replicas>, _: CleanerConfig) -> std::io::Result<()> {
        Ok(())
    }

    /// Starts the threads that move replicas between log directories, unless they are running.
    fn start_movers(&self, _: &Replicas) -> std::io::Result<()> {
        Ok(())
    }

    /// Starts the task that keeps a stream to a leader open.
    fn start_fetch_stream(&self, _: &Arc<Core>, _: &Arc<FetchStream>) {}

    /// Stops the cleaner and the tasks. The other threads end when their queues are stopped.
    fn stop(&self) {}

    /// Waits until the threads have ended. They must have been stopped before.
    fn join(&self) {}
}

/// What [`publish`](ReplicaManager::publish) remembers between calls.
#[derive(Default)]
pub(crate) struct PublishState {
    /// Whether the log directories have been checked for missing and stray replicas since this broker registered.
    pub disks_inspected: bool,
    pub was_ever_registered: bool,
    /// The broker epoch in which a log directory has resumed, until the disks are inspected. No image is applied in it.
    pub resumed_in: Option<BrokerEpoch>,
    /// The newest image, if it was not applied because it lacks this broker's registration.
    pub held_back: Option<Arc<MetadataImage>>,
    pub shared: SharedPartitions,
    pub stopped: bool,
}

impl ReplicaManager {
    /// Returns the replicas that are corrupt below the flushed offset. The broker's registration must not claim that
    /// these replicas are complete. Unreadable ones become [`missing`](Self::missing) if they have other replicas.
    pub fn corrupt(&self) -> Vec<TopicIdPartition> {
        self.inner.corrupt.lock().iter().filter(|(_, it)| it.reopening().is_none()).map(|(at, _)| *at).collect()
    }

    /// Returns how many replicas have not been in sync since this broker started; `None` until it knows its replicas.
    /// Replicas on a failed or full disk are excluded, because they cannot catch up.
    /// So are those that have caught up, but stay out of the ISR because this broker is slow.
    pub fn catching_up(&self) -> Option<usize> {
        let core = self.core();
        let image = core.image();
        let is_kept_out = self.is_kept_out_as_slow();
        let is_spare = |at: TopicIdPartition| {
            let known = image.topic(at.topic_id).zip(image.partition(at));
            known.is_some_and(|(topic, state)| image.is_spare(topic, state, core.me()))
        };
        self.inner.awaited.count(|at| match self.inner.partitions.read().get(at) {
            Some(_) if is_kept_out && is_spare(*at) => true,
            Some(replica) => replica.directory().is_offline() || replica.directory().is_full(),
            None => self.offline_directories() > 0 || !self.full_directories().is_empty(),
        })
    }

    /// Whether this broker has caught up, but stays out of the ISRs that can spare it because it is slow.
    pub fn is_kept_out_as_slow(&self) -> bool {
        self.is_demoted_as_slow() && !self.core().catch_up.is_running(self.core().now())
    }

    /// The ids of the log directories that are online.
    pub fn directory_ids(&self) -> Vec<DirectoryId> {
        self.inner.directories.iter().filter(|d| !d.is_offline()).map(|d| d.id).collect()
    }

    /// Like [`directory_ids`](Self::directory_ids), but includes the offline directories whose ids are known.
    pub fn known_directory_ids(&self) -> Vec<DirectoryId> {
        self.inner.directories.iter().map(|d| d.id).collect()
    }

    /// The number of log directories whose ids are unknown, because they could not be opened.
    pub fn unusable_directories(&self) -> usize {
        self.inner.unusable.len()
    }

    /// Whether all log directories are cordoned: this broker gets no new replicas.
    pub fn is_cordoned(&self) -> bool {
        self.inner.directories.iter().all(|directory| directory.is_cordoned())
    }

    pub fn offline_directories(&self) -> usize {
        self.inner.unusable.len() + self.inner.directories.iter().filter(|d| d.is_offline()).count()
    }

    /// Returns the log directories that had only reserved space left at the last check. These directories reject
    /// clients' writes.
    pub fn full_directories(&self) -> Vec<PathBuf> {
        self.inner.directories.iter().filter(|d| d.is_full()).map(|d| d.path.clone()).collect()
    }

    /// Returns the time for record timestamps. This is the local wall-clock time, or the time of the majority of nodes
    /// if the local clock is far off.
    pub fn wall_time(&self) -> WallTime {
        self.inner.core.wall_time()
    }

    /// The broker epoch in which all directories were closed cleanly; [`BrokerEpoch::NONE`] after
    /// an unclean stop.
    pub fn clean_shutdown_epoch(&self) -> BrokerEpoch {
        self.inner.clean_shutdown_epoch
    }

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
            let moved = tokio::time::timeout_at(
                deadline.max(Instant::now() + OWN_DISK_TIMEOUT),
                partition.wait_for_remote_start(deleted),
            );
            let tiered_start = moved.await.map_err(|_| DeleteRecordsError::TimedOut)??;
            let mut waiting = match partition.wait_for_deletion(deleted)? {
                Ok(low_watermark) => return Ok(tiered_start.unwrap_or(low_watermark)),
                Err(waiting) => waiting,
            };
            let mut outcome = tokio::time::timeout_at(deadline, &mut waiting).await;
            if outcome.is_err() && partition.is_deleted_elsewhere(deleted) {
                outcome = tokio::time::timeout(OWN_DISK_TIMEOUT, waiting).await;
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

    /// The current state of a replica; `None` if there is none here.
    pub fn partition_state(&self, at: TopicIdPartition) -> Option<PartitionState> {
        self.partition(at).map(|partition| partition.snapshot())
    }

    pub fn is_leader(&self, at: TopicIdPartition) -> bool {
        self.partition_state(at).is_some_and(|state| state.role == ReplicaRole::Leader)
    }

    /// Returns the version of the newest metadata image that has been applied to the replicas. It can be slightly ahead
    /// of the image that request handlers see.
    pub fn metadata_version(&self) -> u64 {
        self.inner.core.image().version
    }

    pub fn partitions(&self) -> Vec<TopicIdPartition> {
        let mut partitions: Vec<TopicIdPartition> = self.inner.partitions.read().keys().copied().collect();
        partitions.sort_unstable();
        partitions
    }

    /// Applies new log cleaner settings from the next compaction on. A change of `log.cleaner.enable` is ignored.
    ///
    /// # Errors
    /// Fails if a thread cannot be started.
    pub fn reconfigure_cleaner(&self, config: CleanerConfig) -> std::io::Result<()> {
        self.inner.drivers.reconfigure_cleaner(&self.inner, config)
    }

    pub(crate) fn core(&self) -> &Arc<Core> {
        &self.inner.core
    }

    /// Returns the replica, if this broker has it. Also returns `None` while a write to the replica's log directory is
    /// blocked, because the caller would then block on the replica's lock.
    pub(crate) fn partition(&self, at: TopicIdPartition) -> Option<Arc<Partition>> {
        self.inner.partitions.read().get(&at).filter(|partition| !partition.directory().is_write_stuck()).cloned()
    }

    /// Like [`partition`](Self::partition), but returns the reason if the replica is unavailable.
    pub(crate) fn replica(&self, at: TopicIdPartition) -> Result<Arc<Partition>, ReplicaUnavailable> {
        self.partition(at).ok_or_else(|| match self.inner.core.is_deleted(at) {
            true => ReplicaUnavailable::Deleted,
            false => self.inner.absent.reason(at),
        })
    }
}

impl Replicas {
    /// Returns the replication stream to a partition's leader. Creates the stream if it does not exist yet.
    pub fn stream(&self, leader: BrokerId, at: TopicIdPartition) -> Arc<FetchStream> {
        self.numbered_stream(leader, stream_of(at, stream_count(&self.core.image(), &self.core.config)))
    }

    pub fn numbered_stream(&self, leader: BrokerId, index: usize) -> Arc<FetchStream> {
        let mut streams = self.streams.lock();
        let stream = streams.entry((leader, index)).or_insert_with(|| {
            let stream = FetchStream::new(&self.core, leader, index == 0);
            stream.watch(self.core.watched_epoch(leader));
            self.drivers.start_fetch_stream(&self.core, &stream);
            stream
        });
        Arc::clone(stream)
    }

    /// Closes the streams to all leaders.
    pub fn stop_streams(&self) {
        let streams = std::mem::take(&mut *self.streams.lock());
        for stream in streams.values() {
            stream.stop();
        }
    }

    /// All replicas, ordered by id, so that a simulation takes the same steps in every run.
    pub fn replicas(&self) -> Vec<Arc<Partition>> {
        let mut replicas: Vec<Arc<Partition>> = self.partitions.read().values().cloned().collect();
        replicas.sort_unstable_by_key(|replica| replica.at);
        replicas
    }

    /// Returns all replicas, including the future replicas of moves between log directories.
    pub fn replicas_and_copies(&self) -> Vec<Arc<Partition>> {
        let mut all = self.replicas();
        all.extend(self.moves.copies());
        all
    }

    /// Ends the tasks and threads and drops the work that is queued for them.
    pub fn stop_working(&self) {
        self.moves.stop();
        self.stop_streams();
        self.drivers.stop();
        self.core.isr_queue.clear();
        self.core.housekeeping.stop();
        self.core.scrubber.stop();
        for directory in self.directories.iter() {
            directory.flushes.stop();
            directory.segment_flushes.stop();
            directory.turns.stop();
        }
    }
}

impl Drop for Replicas {
    fn drop(&mut self) {
        // If the manager is dropped without a shutdown, still stop all background work, so that the log directories are
        // unlocked. No clean shutdown marker is written.
        self.stop_working();
    }
}
