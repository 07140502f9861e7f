//! One replica: its log, its role and the requests that wait for it, behind one lock.
//!
//! The lock is held for one operation at a time. Appends and reads of recent records run on the calling thread. Flushes
//! run on other threads, without the lock. Lock order: the partition first, then streams and queues, then the
//! partition's settings. Never lock two partitions at the same time, except for a replica followed by its future
//! replica in another log directory.

mod appender;
mod appending;
mod availability;
mod cleaning;
mod cleanup;
mod comparing;
mod consumer_view;
pub(crate) mod core;
mod current_directory;
mod deleting;
mod durable_start;
mod flush_target;
mod flushing;
mod following;
mod inspection;
mod invariants;
pub(crate) mod isr_queue;
mod keeping;
mod leading;
mod listing;
mod measuring;
mod mirroring;
mod moving;
mod problems;
mod quarantining;
mod queued_work;
mod reading;
pub(crate) mod remote;
mod repairing;
mod rewrites;
mod scrubbing;
mod sending;
pub(crate) mod serving;
mod snapshots;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use raftsman_env::sync::{Mutex, RwLock};
use raftsman_log::{FlushTicket, Log, LogError, ProducerWait};
use raftsman_replication::SubscriptionKey;
use raftsman_replication::epochs::LogEnd;
use raftsman_replication::{Durability, Follower, IsrProposal, Leader, LeadershipView, LogPosition};
use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition, TrafficMeter, WallTime};

pub use self::appender::{Appender, ValidBatch};
use self::availability::Availability;
pub(crate) use self::cleaning::CompactionRun;
use self::cleaning::CompactionState;
use self::comparing::KnownBatches;
pub use self::consumer_view::ConsumerView;
use self::current_directory::ReplicaDirectory;
use self::durable_start::DurableStart;
use self::flush_target::FlushTarget;
pub(crate) use self::flushing::LogIsOffline;
pub use self::inspection::ReplicaDescription;
use self::invariants::CheckedState;
use self::moving::MoveOut;
pub(crate) use self::moving::{CopyError, CopyRead, LogVersion};
pub(crate) use self::problems::LogProblem;
use self::queued_work::QueuedWork;
use self::remote::{CopierSlot, RemoteState};
use self::repairing::RepairState;
use self::rewrites::Rewrites;
pub use self::scrubbing::LogExtent;
pub(crate) use self::scrubbing::ScrubError;

use crate::activity::WatchedMutex;
use crate::incidents::Incident;
use crate::metrics::TopicTraffic;
use crate::partition::core::{Core, Directory, FetchStream, SendStream};
use crate::requests::waiters::{CommitWaiters, ReadWaiters};
use crate::settings::TopicSettings;
use crate::{AppendError, FetchSettings, PartitionState, ReplicaRole};

pub(crate) struct Partition {
    pub at: TopicIdPartition,
    pub topic: Arc<str>,
    directory: ReplicaDirectory,
    /// The path of a future replica's files; `None` for a current replica.
    future_path: Option<PathBuf>,
    pub traffic: Arc<TopicTraffic>,
    meter: OnceLock<Arc<Mutex<TrafficMeter>>>,
    core: Arc<Core>,
    settings: RwLock<Arc<TopicSettings>>,
    state: WatchedMutex<ReplicaState, Partition>,
    /// Requests that wait for a commit. Kept outside `state`, so that they can be failed even while a blocked
    /// write holds the state's lock.
    commits: Mutex<CommitWaiters>,
    /// Requests with acks=1 that wait for this leader's flush.
    flush_waiters: Mutex<CommitWaiters>,
    queued: QueuedWork,
    copier: CopierSlot,
}

struct ReplicaState {
    log: Log,
    role: Role,
    /// The newest leader epoch in the metadata.
    leader_epoch: LeaderEpoch,
    high_watermark: Offset,
    /// The log end offset at the last call of `flush_or_release`, which uses it to detect an idle log.
    end_at_checkpoint: Offset,
    readers: ReadWaiters,
    /// DeleteRecords requests that wait for the low watermark to reach their offset.
    deletions: CommitWaiters,
    durable_start: DurableStart,
    availability: Availability,
    rewrites: Rewrites,
    compaction: CompactionState,
    /// The offset after the last record that was appended with acks=0 or acks=1. That record may not be committed yet.
    acked_end: Offset,
    flush_target: FlushTarget,
    /// A metadata update that switches this leader's durability to `Written`, postponed until the records that are
    /// buffered in memory have been written to the log files.
    pending_view: Option<Box<LeadershipView>>,
    /// A pending request that the controller raise the partition's leader epoch. Set while the epoch in the metadata is
    /// too low for the epochs in this log, for example after a metadata backup was restored.
    epoch_request: Option<Box<IsrProposal>>,
    batches: KnownBatches,
    repair: RepairState,
    move_out: MoveOut,
    remote: RemoteState,
    checked: CheckedState,
}

enum Role {
    Idle,
    Leader(LeaderRole),
    Follower(FollowerRole),
}

struct LeaderRole {
    machine: Leader,
    subscribers: Vec<(SubscriptionKey, Arc<SendStream>)>,
    /// The latest log start offset that was sent to the followers, or is queued to be sent.
    sent_log_start: Offset,
    /// Set if the log has lacked producer state during this leadership.
    producer_wait: Option<Box<ProducerWait>>,
}

struct FollowerRole {
    machine: Follower,
    stream: Arc<FetchStream>,
    /// Whether the leader's last rejection of a subscription showed that this log ends within the compacted part of the
    /// leader's log. If the follower then has to discard its whole log, that is expected, and is not treated as data
    /// loss.
    is_behind_compaction: bool,
}

impl Partition {
    pub fn new(
        core: Arc<Core>,
        at: TopicIdPartition,
        topic: Arc<str>,
        directory: Arc<Directory>,
        mut log: Log,
        high_watermark: Offset,
        settings: Arc<TopicSettings>,
    ) -> Arc<Partition> {
        let high_watermark = high_watermark.clamp(log.log_start_offset(), log.log_end_offset());
        let durable_start = DurableStart::of_opened(&log);
        let is_named = log.directory() == directory.files.partition_path(&topic, at.partition);
        if core.config.journal_bytes > 0 {
            log.set_journal(Arc::clone(directory.files.journal()), at);
        }
        if is_named {
            problems::report_corrupt_files(&core, at, &topic, &log);
        }
        let partition = Arc::new_cyclic(|partition| Partition {
            at,
            traffic: core.metrics.topic(&topic),
            meter: OnceLock::new(),
            topic,
            directory: ReplicaDirectory::new(directory),
            future_path: (!is_named).then(|| log.directory().to_owned()),
            settings: RwLock::new(settings),
            state: WatchedMutex::new(
                ReplicaState {
                    flush_target: FlushTarget::of_opened(&log),
                    log,
                    role: Role::Idle,
                    leader_epoch: LeaderEpoch::NONE,
                    high_watermark,
                    end_at_checkpoint: -1,
                    readers: ReadWaiters::default(),
                    deletions: CommitWaiters::default(),
                    durable_start,
                    availability: Availability::Online,
                    rewrites: Rewrites::default(),
                    compaction: CompactionState::default(),
                    acked_end: 0,
                    pending_view: None,
                    epoch_request: None,
                    batches: KnownBatches::default(),
                    repair: RepairState::default(),
                    checked: CheckedState::default(),
                    move_out: MoveOut::default(),
                    remote: RemoteState::default(),
                },
                partition.clone(),
                core.activity.clone(),
            ),
            core,
            commits: Mutex::default(),
            flush_waiters: Mutex::default(),
            queued: QueuedWork::default(),
            copier: CopierSlot::default(),
        });
        partition.state.mark_active();
        partition
    }

    pub fn directory(&self) -> &Arc<Directory> {
        self.directory.get()
    }

    /// Applies a topic's changed settings.
    pub fn set_settings(self: &Arc<Self>, settings: &Arc<TopicSettings>) {
        if **self.settings.read() != **settings {
            let mut state = self.state.lock();
            state.log.set_config(settings.log.clone());
            *self.settings.write() = Arc::clone(settings);
            state.remote.mark_changed();
            drop(state);
            self.tiering().queue_copier();
            self.report_invalid_setting();
        }
    }

    pub fn report_invalid_setting(&self) {
        let invalid = self.settings.read().invalid.clone();
        if let Some(error) = invalid {
            self.incident(Incident::InvalidSetting(error));
        }
    }

    /// Reports an incident on this partition, to be summarized in the broker's log output.
    pub fn incident(&self, incident: Incident) {
        self.core.incident_in(self.at, incident, || self.name());
    }

    pub fn fetch_settings(&self) -> FetchSettings {
        self.settings.read().fetch_settings
    }

    /// Returns the replica's current role and offsets, for request handlers, health checks and tests.
    pub fn snapshot(&self) -> PartitionState {
        let state = self.state.lock();
        PartitionState {
            role: match &state.role {
                Role::Idle => ReplicaRole::Idle,
                Role::Leader(_) => ReplicaRole::Leader,
                Role::Follower(_) => ReplicaRole::Follower,
            },
            leader_epoch: state.leader_epoch,
            high_watermark: state.high_watermark,
            log_end_offset: state.log.log_end_offset(),
            flushed_offset: state.position().flushed,
            log_start_offset: state.log.log_start_offset(),
            in_sync: if let Role::Leader(leader) = &state.role { leader.machine.isr().committed().len() } else { 0 },
        }
    }

    /// Makes this replica neither lead nor follow, because the metadata names no leader.
    pub fn become_idle(self: &Arc<Self>, leader_epoch: LeaderEpoch) {
        let mut state = self.state.lock();
        if leader_epoch >= state.leader_epoch && state.availability == Availability::Online {
            state.leader_epoch = leader_epoch;
            self.leave_role(&mut state, &AppendError::NotLeaderOrFollower);
        }
    }

    /// Makes this replica stop leading or following. Called if the metadata lacks this broker's current registration,
    /// or if outdated metadata assigns the replica to other brokers.
    pub fn resign(self: &Arc<Self>) {
        self.leave_role(&mut self.state.lock(), &AppendError::NotLeaderOrFollower);
    }

    /// Fails the waiting requests, so that clients look for another leader. Called while a disk write is stuck. That
    /// write may hold the replica's lock, so this function never waits for the lock.
    pub fn fail_waiters(&self) {
        self.commits.lock().fail(&AppendError::NotLeaderOrFollower);
        self.flush_waiters.lock().fail(&AppendError::NotLeaderOrFollower);
        if let Some(mut state) = self.state.try_lock() {
            state.deletions.fail(&AppendError::NotLeaderOrFollower);
            state.readers.wake();
        }
    }

    /// Fails the waiting requests after the log directory has gone offline. This `Partition` never serves again. The
    /// replica is opened anew when a paused directory resumes, or when the broker restarts.
    pub fn go_offline(self: &Arc<Self>) {
        let mut state = self.state.lock();
        if state.availability == Availability::Online {
            state.availability = Availability::Offline;
            self.leave_role(&mut state, &AppendError::Storage);
            state.log.abandon_files();
        }
    }

    /// Closes the replica before its deletion: waiting requests fail, and nothing more is written.
    pub fn end(self: &Arc<Self>) {
        let mut state = self.state.lock();
        state.availability = if self.core.is_deleted(self.at) { Availability::Deleted } else { Availability::Closed };
        let error = state.unavailable().into();
        self.leave_role(&mut state, &error);
        state.log.detach_flushes();
        state.log.release_files();
    }

    pub fn path(&self) -> PathBuf {
        let named = || self.directory().files.partition_path(&self.topic, self.at.partition);
        self.future_path.clone().unwrap_or_else(named)
    }

    /// How long the replica's files are kept after its deletion (`file.delete.delay.ms`).
    pub fn file_delete_delay(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.settings.read().log.file_delete_delay_ms).unwrap_or(0))
    }

    /// Begins to close the replica at shutdown. The caller syncs the returned ticket together with
    /// those of other replicas, and then passes it to
    /// [`complete_close`](Partition::complete_close).
    ///
    /// # Errors
    /// An I/O error while writing the log's remaining data.
    pub fn begin_close(self: &Arc<Self>) -> Result<Option<FlushTicket>, LogError> {
        let mut state = self.state.lock();
        self.leave_role(&mut state, &AppendError::NotLeaderOrFollower);
        if std::mem::replace(&mut state.availability, Availability::Closed) != Availability::Online {
            return Ok(None);
        }
        self.write_last_summaries(&mut state.log)?;
        state.log.begin_close()?;
        Ok(state.log.begin_flush())
    }

    /// Closes the log after its last sync.
    ///
    /// # Errors
    /// If the sync failed.
    pub fn complete_close(&self, ticket: FlushTicket) -> Result<(), LogError> {
        let mut state = self.state.lock();
        state.log.complete_flush(ticket)?;
        state.log.release_files();
        Ok(())
    }

    /// With `Durability::Written`, a follower acknowledges only records that are in its log files. In that mode, this
    /// function writes the buffered records to the files so that they can be acknowledged.
    fn prepare_acks(self: &Arc<Self>, state: &mut ReplicaState, durability: Durability) {
        if durability == Durability::Written {
            if state.has_unwritten_records() {
                // Also queue a flush, which sends the ack. If the write below fails, the flush is retried until the
                // records are written.
                self.queue_flush();
            }
            self.write_out(state);
        }
    }

    /// Returns the version of `view` that this leader can apply now. With `Durability::Written`, a leader assumes that
    /// its whole log is in the files, so records buffered in memory are written first. If that write fails, returns
    /// `view` with `Durability::Flushed` instead, and saves the original in `pending_view` for a retry.
    fn prepare_to_lead(self: &Arc<Self>, state: &mut ReplicaState, view: LeadershipView) -> LeadershipView {
        let is_ready = view.durability != Durability::Written || self.write_out(state);
        state.pending_view = (!is_ready).then(|| Box::new(view.clone()));
        if is_ready {
            view
        } else {
            LeadershipView { durability: Durability::Flushed, awaits_flush_report: false, ..view }
        }
    }

    /// Writes the records that are buffered in memory to the log files. Returns whether the write succeeded.
    fn write_out(self: &Arc<Self>, state: &mut ReplicaState) -> bool {
        let write = self.directory().disk.begin_write(self.core.now());
        let written = state.log.write_out();
        drop(write);
        if let Err(error) = &written {
            self.directory().log_failed(&self.core, error);
        }
        written.is_ok()
    }

    fn leave_role(self: &Arc<Self>, state: &mut ReplicaState, error: &AppendError) {
        state.pending_view = None;
        state.epoch_request = None;
        state.remote.end_role();
        match std::mem::replace(&mut state.role, Role::Idle) {
            Role::Idle => {}
            Role::Leader(leader) => self.stop_leading(leader),
            Role::Follower(follower) => follower.stream.remove(self.at),
        }
        self.commits.lock().fail(error);
        self.flush_waiters.lock().fail(error);
        state.deletions.fail(error);
        state.readers.wake();
    }

    /// Whether this is a future replica, whose directory does not have its final name yet.
    pub fn is_future(&self) -> bool {
        self.future_path.is_some()
    }

    pub fn log_end(&self) -> LogEnd {
        let state = self.state.lock();
        let position = state.position();
        LogEnd { start: position.start, end: position.end, last_epoch: state.latest_epoch() }
    }

    /// Runs `work` on the locked log, unless the replica is closed or offline.
    pub fn with_open_log<T>(&self, work: impl FnOnce(&mut Log) -> T) -> Option<T> {
        let mut state = self.state.lock();
        (state.availability == Availability::Online).then(|| work(&mut state.log))
    }
}

impl ReplicaState {
    /// Whether the log should be flushed now. It should if acknowledgements wait for a flush, if the topic's flush
    /// settings require one, or if too many files are open because unflushed logs cannot close theirs.
    fn wants_flush(&mut self, now: WallTime) -> bool {
        let is_awaited = self.is_flush_awaited() || self.has_unwritten_records();
        is_awaited || self.log.flush_is_due(now) || self.log.wants_files_flushed()
    }

    fn has_unwritten_records(&self) -> bool {
        self.log.written_offset() < self.log.log_end_offset()
    }

    /// Whether this replica acks records once they are written, or only once they are flushed.
    fn durability(&self) -> Durability {
        match &self.role {
            Role::Idle => Durability::Flushed,
            Role::Leader(leader) => leader.machine.durability(),
            Role::Follower(follower) => follower.machine.durability(),
        }
    }

    fn position(&self) -> LogPosition {
        LogPosition {
            start: self.log.log_start_offset(),
            end: self.log.log_end_offset(),
            flushed: self.move_out.cap_flushed(self.log.flushed_offset()),
            flush_target: self.flush_target(),
        }
    }

    fn latest_epoch(&self) -> LeaderEpoch {
        self.log.latest_epoch().unwrap_or(LeaderEpoch::NONE)
    }

    /// The epoch of the log's last record.
    fn last_record_epoch(&self) -> LeaderEpoch {
        self.epoch_before(self.log.log_end_offset())
    }

    /// The epoch of the record before an offset, if the log has that record.
    fn epoch_before(&self, offset: Offset) -> LeaderEpoch {
        if offset <= self.log.log_start_offset() {
            return LeaderEpoch::NONE;
        }
        self.log.epoch_of(offset - 1).unwrap_or(LeaderEpoch::NONE)
    }
}
