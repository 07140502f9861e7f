//! Manages a replica's records in object storage. `raftsman-tiering` defines the object formats and the tiering logic.
//!
//! The [`Log`](raftsman_log::Log) holds only the local records, and followers replicate only those. A leader presents
//! the remote and local records to clients as one log (`reading`), and runs the copier that uploads records
//! (`copying`). This module never waits for object storage under a replica's lock or on a thread that serves clients.

mod backups;
mod cache;
mod commits;
mod copying;
mod reading;
mod repairing;

use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_log::LogError;
use raftsman_metadata::{MetadataImage, RemoteLog, RemoteLogUse};
use raftsman_settings::node;
use raftsman_types::{BrokerId, LeaderEpoch, MonotonicTime, Offset};
use tokio::sync::{Notify, Semaphore, oneshot};

use self::backups::Backups;
use self::cache::Cache;
use self::commits::CommitQueue;
pub(super) use self::copying::CopierSlot;
use super::{Availability, Partition, ReplicaState, Role};
use crate::incidents::Incident;
use crate::metered_bucket::MeteredBucket;
use crate::partition::core::Core;
use crate::{BoxFuture, RemoteConfig};

/// The limit on concurrent object storage requests. `Remote::copying` and `Remote::reading` each have their own limit.
const MAX_REQUESTS: usize = 64;

/// The object storage state that all replicas of a broker share.
pub(crate) struct Remote {
    pub config: RemoteConfig,
    pub copying: MeteredBucket,
    pub reading: MeteredBucket,
    /// The configured limit on concurrent uploads, and a semaphore with that many permits. Uploads are limited because
    /// each one buffers a whole object in memory.
    turns: Mutex<(usize, Arc<Semaphore>)>,
    pub cache: Cache,
    pub commits: CommitQueue,
    backups: Backups,
    due_copiers: Mutex<Vec<Weak<Partition>>>,
    /// Notified when [`take_work`](Remote::take_work) may have new work to return.
    pub work: Notify,
}

/// One replica's object storage state, protected by the replica's lock.
#[derive(Default)]
pub(super) struct RemoteState {
    /// The remote log as recorded in the metadata.
    log: Option<Arc<RemoteLog>>,
    /// Set while this replica is the leader in the metadata, but has to download its log first.
    is_restoring: bool,
    /// Whether new compactions are paused because the copier is replacing the partition's backup.
    pub pauses_compaction: bool,
    /// Whether the copier has searched object storage for uploaded records that are missing from the metadata.
    has_searched: bool,
    /// The tasks that wait in `await_remote` for a change of the remote log, the role or the settings. Dropping a
    /// sender wakes its task.
    waiters: Vec<oneshot::Sender<()>>,
    /// When a consumer last read a cached block to its end. The time between blocks determines how much to prefetch.
    block_finished: Option<MonotonicTime>,
}

impl Remote {
    pub fn new(config: RemoteConfig) -> Remote {
        let metered = |rate| MeteredBucket::new(Arc::clone(&config.bucket), MAX_REQUESTS, rate);
        Remote {
            copying: metered(config.copy_bytes_per_second),
            reading: metered(config.fetch_bytes_per_second),
            turns: Mutex::new(turns(config.uploads)),
            cache: Cache::new(config.cache_bytes),
            commits: CommitQueue::default(),
            backups: Backups::default(),
            due_copiers: Mutex::default(),
            work: Notify::new(),
            config,
        }
    }

    /// Applies this broker's dynamic settings for the upload rate, the download rate and the number of concurrent
    /// uploads.
    pub fn set_limits(&self, image: &MetadataImage, broker: BrokerId) {
        let copy = image.broker_setting(broker, node::REMOTE_LOG_MANAGER_COPY_MAX_BYTES_PER_SECOND);
        let fetch = image.broker_setting(broker, node::REMOTE_LOG_MANAGER_FETCH_MAX_BYTES_PER_SECOND);
        self.copying.set_rate(copy.unwrap_or(self.config.copy_bytes_per_second));
        self.reading.set_rate(fetch.unwrap_or(self.config.fetch_bytes_per_second));
        let uploads = image.broker_setting(broker, node::REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE);
        let uploads = uploads.map_or(self.config.uploads, |uploads| uploads.unsigned_abs() as usize);
        let mut current = self.turns.lock();
        if current.0 != uploads {
            *current = turns(uploads);
        }
    }

    /// How long ListOffsets waits for object storage, unless the request has a timeout.
    pub fn lookup_timeout(&self, image: &MetadataImage, broker: BrokerId) -> Duration {
        let altered = image.broker_setting(broker, node::REMOTE_LIST_OFFSETS_REQUEST_TIMEOUT_MS);
        altered.map_or(self.config.lookup_timeout, |ms| Duration::from_millis(ms.unsigned_abs()))
    }

    /// Returns a future for each upload task (copier) that is due, and for each download that fits in the cache. The
    /// caller runs the futures concurrently.
    pub fn take_work(self: &Arc<Self>, core: &Core) -> Vec<BoxFuture<'static, ()>> {
        let due = std::mem::take(&mut *self.due_copiers.lock());
        let mut work: Vec<BoxFuture<'static, ()>> = Vec::new();
        for partition in due.iter().filter_map(Weak::upgrade) {
            let remote = Arc::clone(self);
            work.push(Box::pin(async move { partition.tiering().run_copier(remote).await }));
        }
        for (partition, address) in self.cache.begin_loads(core.now()) {
            let remote = Arc::clone(self);
            work.push(Box::pin(async move { partition.tiering().load(remote, address).await }));
        }
        work
    }
}

fn turns(count: usize) -> (usize, Arc<Semaphore>) {
    (count, Arc::new(Semaphore::new(count.max(1))))
}

impl RemoteState {
    pub fn end_role(&mut self) {
        self.is_restoring = false;
        self.pauses_compaction = false;
        self.has_searched = false;
        self.mark_changed();
    }

    pub fn mark_changed(&mut self) {
        self.waiters.clear();
    }
}

/// A replica's records in object storage. Its state is [`RemoteState`] and [`CopierSlot`].
#[derive(Clone, Copy)]
pub(crate) struct Tiering<'a> {
    partition: &'a Arc<Partition>,
}

impl Partition {
    pub fn tiering(self: &Arc<Self>) -> Tiering<'_> {
        Tiering { partition: self }
    }
}

impl Tiering<'_> {
    /// Applies the remote log from the metadata. Call it before the replica's role is applied.
    pub fn set_remote_log(self, log: Option<&Arc<RemoteLog>>) {
        let mut state = self.partition.state.lock();
        if state.remote.log.as_ref() != log {
            state.remote.log = log.cloned();
            state.remote.mark_changed();
            self.follow_remote_start(&mut state);
            state.readers.wake();
        }
    }

    /// If this replica leads a tiered topic, advances the local log start offset to the remote log's start offset, but
    /// not past the high watermark. The local records below that offset are deleted.
    pub(super) fn follow_remote_start(self, state: &mut ReplicaState) {
        let Some(start) = state.tiered().map(|log| log.start.min(state.high_watermark)) else { return };
        if matches!(state.role, Role::Leader(_)) && start > state.log.log_start_offset() {
            if let Err(error) = state.log.advance_log_start_offset(start, self.partition.core.wall_time()) {
                self.partition.directory().log_failed(&self.partition.core, &error);
            }
            self.partition.on_log_start_moved(state);
            self.partition.queue_flush();
        }
    }

    /// Makes a new leader's local log continue the remote log. If the local log is shorter, or has diverged after an
    /// unclean election, it is emptied and restarts at the remote log's end. The remote log takes precedence because it
    /// has only committed records.
    pub(super) fn continue_remote_log(self, state: &mut ReplicaState, is_unclean: bool) -> Result<(), LogError> {
        let Some(log) = state.tiered().cloned() else { return Ok(()) };
        let start = state.log.log_start_offset();
        let end = state.log.log_end_offset();
        let next = log.next_offset();
        if end < next || (is_unclean && !state.continues(&log)) {
            if next <= end {
                self.partition.quarantine_tail(state, start)?;
            }
            state.log.reset_to(next)?;
            state.rewrites.count_cut();
            state.high_watermark = next;
            self.partition.recheck_durable_log_start(state);
            if start < end {
                let example = || format!("{} from offsets {start}..{end} to {next}", self.partition.name());
                self.partition.core.incident_in(self.partition.at, Incident::RestartedAtRemoteEnd, example);
            }
        }
        state.high_watermark = state.high_watermark.max(next);
        Ok(())
    }

    /// Waits until `outcome` returns `Some`. `outcome` is called again when the remote log, the role or the
    /// settings change.
    async fn await_remote<T>(self, outcome: impl Fn(&ReplicaState) -> Option<T>) -> T {
        loop {
            let changed = {
                let mut state = self.partition.state.lock();
                if let Some(outcome) = outcome(&state) {
                    return outcome;
                }
                let (sender, changed) = oneshot::channel();
                state.remote.waiters.retain(|waiter| !waiter.is_closed());
                state.remote.waiters.push(sender);
                changed
            };
            // Nothing is ever sent on this channel: dropping the sender is the notification.
            let _dropped = changed.await;
        }
    }
}

impl ReplicaState {
    /// Sets `is_restoring` if this new leader has to download its log from object storage before it can lead. Returns
    /// the flag's value.
    pub(super) fn begin_restoring(&mut self) -> bool {
        self.remote.is_restoring = self.remote.log.as_ref().is_some_and(|log| log.usage == RemoteLogUse::Restoring);
        self.remote.is_restoring
    }

    /// The remote log of a tiered topic, which clients can read. `None` if the remote log is only a backup.
    pub(super) fn tiered(&self) -> Option<&Arc<RemoteLog>> {
        self.remote.log.as_ref().filter(|log| log.usage == RemoteLogUse::Tiered && self.log.config().is_tiered)
    }

    /// The log start offset as clients see it, which includes the records in tiered storage.
    pub(super) fn start(&self) -> Offset {
        let local = self.log.log_start_offset();
        self.tiered().map_or(local, |log| if log.start < log.end { log.start } else { log.start.max(local) })
    }

    /// Whether `offset` is in a gap between the remote and the local log, and the copier has not
    /// yet searched object storage for the missing records.
    pub(super) fn awaits_recovery(&self, offset: Offset) -> bool {
        let is_in_gap = |log: &Arc<RemoteLog>| (log.next_offset()..self.log.log_start_offset()).contains(&offset);
        !self.remote.has_searched && self.tiered().is_some_and(is_in_gap)
    }

    /// Whether this replica is a leader that cannot do its work without object storage.
    pub(super) fn needs_bucket(&self) -> bool {
        self.copying_epoch().is_some() && (self.log.config().is_tiered || self.remote.is_restoring)
    }

    /// Whether some of the records that clients may read are only in object storage.
    pub(super) fn has_remote_records(&self) -> bool {
        self.remote.is_restoring || self.start() < self.log.log_start_offset()
    }

    /// The offset up to which retention may delete segments.
    pub(super) fn deletable_upto(&self) -> Offset {
        match self.log.config().is_tiered {
            true => self.tiered().map_or(0, |log| log.next_offset()).min(self.high_watermark),
            false => self.high_watermark,
        }
    }

    /// Whether the local log continues the remote log: it reaches the remote log's end, and both logs have the same
    /// leader epoch for the last remote record. The epochs are not compared if that record is already deleted locally.
    /// A crash before the log start offset is checkpointed brings such a record back, but without its epoch.
    fn continues(&self, remote: &RemoteLog) -> bool {
        let is_comparable = remote.bytes > 0 && remote.end > self.log.log_start_offset();
        remote.next_offset() <= self.log.log_end_offset()
            && (!is_comparable || self.log.epoch_of(remote.end - 1).is_none_or(|epoch| epoch == remote.last_epoch))
    }

    /// The leader epoch in which this replica may change the remote log. `None` unless the replica is online, and
    /// either leads or is restoring its log in order to lead.
    fn copying_epoch(&self) -> Option<LeaderEpoch> {
        let leads = matches!(self.role, Role::Leader(_)) || self.remote.is_restoring;
        (leads && self.availability == Availability::Online).then_some(self.leader_epoch)
    }
}

/// Runs `work` on a blocking thread. Returns its result, or `None` if the broker is stopping.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    raftsman_env::task::spawn_blocking(work).await.ok()
}
