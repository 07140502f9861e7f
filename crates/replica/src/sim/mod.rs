//! A broker's replicas for simulations, without threads, tasks, sockets or clocks of their own.
//!
//! Apart from those, a simulation runs the production code: appends, idempotence, waiting for commits, group commit,
//! ISR proposals, role changes, truncation, applying metadata, starting and stopping. The owner of a
//! [`SteppedReplicas`] calls these methods in place of the background threads and tasks, one at a time and in any
//! order:
//!
//! - [`begin_flush`](SteppedReplicas::begin_flush) and [`Flush::complete`] replace the flush
//!   threads, and [`run_housekeeping`](SteppedReplicas::run_housekeeping) the housekeeping thread;
//! - [`write_behind`](SteppedReplicas::write_behind) replaces the thread that empties the journal;
//! - [`begin_cleaning`](SteppedReplicas::begin_cleaning) and [`clean`](SteppedReplicas::clean)
//!   replace the cleaner thread, and [`step_move`](SteppedReplicas::step_move) those that move
//!   replicas between log directories;
//! - [`isr_request`](SteppedReplicas::isr_request) and [`IsrRequest::on_response`] replace the task
//!   that talks to the controller. There is one, which waits for each response before it sends the
//!   next request;
//! - [`wanted_streams`](SteppedReplicas::wanted_streams), [`dial`](SteppedReplicas::dial) and
//!   [`FollowerStream`] replace the task that keeps a stream to each leader, and
//!   [`accept`](SteppedReplicas::accept) and [`AcceptedStream`] the gRPC service;
//! - [`bucket_work`](SteppedReplicas::bucket_work) and
//!   [`remote_log_commits`](SteppedReplicas::remote_log_commits) replace the object storage task;
//! - [`poll_repair`](SteppedReplicas::poll_repair) replaces the repair task, and [`scrub`](SteppedReplicas::scrub) the
//!   scrubber thread.

mod flush;
mod repair;

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use raftsman_log::dir::LogDirectory;
use raftsman_log::{Log, ReadError, Stopped, Throttler};
use raftsman_metadata::RemoteLogRequest;
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, MonotonicTime, Offset, TopicIdPartition};
use tokio::sync::oneshot;
use tonic::Status;

pub use self::flush::Flush;
pub(crate) use self::repair::ManualDrivers;
pub use self::repair::RepairRequest;
use self::repair::RepairRequests;
use crate::background::cleaner::Cleaner;
use crate::background::housekeeping::Housekeeping;
use crate::background::write_behind::WriteBehind;
use crate::partition::isr_queue::IsrBatch;
use crate::partition::remote::{CommitBatch, Remote};
use crate::partition::{CompactionRun, Partition};
pub use crate::partition::{LeaderInspection, ReplicaInspection};
use crate::publish::creating::create_pending;
use crate::publish::removing::replace_diverged;
use crate::requests::waiters::CommitOutcome;
use crate::streams::follower_connection::{FollowerConnection, FollowerFrames};
use crate::streams::leader_connection::{LeaderConnection, LeaderFrames};
use crate::{
    AppendError, BoxFuture, Clock, ControllerLink, DeleteRecordsError, HeartbeatOutcome, IsrChange, IsrChangeFailure,
    IsrChangeResult, OpenError, RecordsDeleted, ReplicaConfig, ReplicaManager, TransactionMarker, startup,
};

pub struct SteppedReplicas {
    manager: ReplicaManager,
    housekeeping: Housekeeping,
    cleaner: Cleaner,
    /// The journal rotation in progress, for each log directory.
    turns: Vec<Option<WriteBehind>>,
    repair_task: BoxFuture<'static, ()>,
    repair_requests: Arc<RepairRequests>,
}

/// The current state of a wait for a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommitState {
    Waiting,
    Committed,
    /// The wait has failed. This broker cannot tell whether the records will be committed.
    Failed(AppendError),
}

#[derive(Debug)]
pub struct CommitWait(Option<oneshot::Receiver<CommitOutcome>>);

impl CommitWait {
    /// Returns the current state. Do not call it again after it has returned a state other than
    /// [`Waiting`](CommitState::Waiting).
    pub fn state(&mut self) -> CommitState {
        let Some(receiver) = &mut self.0 else { return CommitState::Committed };
        match receiver.try_recv() {
            Ok(Ok(())) => CommitState::Committed,
            Ok(Err(error)) => CommitState::Failed(error),
            Err(oneshot::error::TryRecvError::Empty) => CommitState::Waiting,
            // The replica was closed and dropped its waiters.
            Err(oneshot::error::TryRecvError::Closed) => CommitState::Failed(AppendError::NotLeaderOrFollower),
        }
    }
}

/// A pending DeleteRecords request, which completes when all live replicas have deleted the records.
pub struct DeletionWait {
    partition: Arc<Partition>,
    deleted: RecordsDeleted,
    /// In a tiered log, the new start offset is first committed to the cluster metadata. This future waits for that
    /// commit, and is `None` afterwards.
    moving: Option<BoxFuture<'static, Result<Option<Offset>, DeleteRecordsError>>>,
    tiered_start: Option<Offset>,
    receiver: Option<oneshot::Receiver<CommitOutcome>>,
}

impl DeletionWait {
    /// Returns `None` while the deletion is pending, and then the same result as [`ReplicaManager::await_deletion`]:
    /// the low watermark. Do not call it again after it has returned `Some`.
    ///
    /// # Errors
    /// As for [`ReplicaManager::await_deletion`].
    pub fn state(&mut self) -> Option<Result<Offset, DeleteRecordsError>> {
        if let Err(error) = self.wait_for_replicas() {
            return Some(Err(error));
        }
        match self.receiver.as_mut().map(oneshot::Receiver::try_recv) {
            None if self.moving.is_some() => None,
            None | Some(Ok(Ok(()))) => {
                Some(Ok(self.tiered_start.or(self.low_watermark()).unwrap_or(0).max(self.deleted.before)))
            }
            Some(Ok(Err(error))) => Some(Err(error.into())),
            Some(Err(oneshot::error::TryRecvError::Empty)) => None,
            Some(Err(oneshot::error::TryRecvError::Closed)) => Some(Err(DeleteRecordsError::NotLeaderOrFollower)),
        }
    }

    /// Returns the current low watermark, the smallest log start offset among the live replicas. It can be lower than
    /// the offset that `state` returned, if a broker that missed the deletion has come back online.
    pub fn low_watermark(&self) -> Option<Offset> {
        self.partition.low_watermark()
    }

    /// Whether `state` returns the start offset of a tiered log instead of the replicas' low watermark.
    pub fn is_tiered(&self) -> bool {
        self.tiered_start.is_some()
    }

    /// Checks whether the new start offset has been committed to the cluster metadata. If so, starts to wait for the
    /// followers to delete the records.
    fn wait_for_replicas(&mut self) -> Result<(), DeleteRecordsError> {
        let Some(moving) = &mut self.moving else { return Ok(()) };
        let Poll::Ready(moved) = moving.as_mut().poll(&mut Context::from_waker(Waker::noop())) else { return Ok(()) };
        self.tiered_start = moved?;
        self.moving = None;
        self.receiver = self.partition.wait_for_deletion(self.deleted)?.err();
        Ok(())
    }
}

/// A leader to which the simulation should open a replication stream, because a replica here follows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WantedStream {
    pub leader: BrokerId,
    pub host: Arc<str>,
    pub port: u16,
}

impl SteppedReplicas {
    /// Opens the replicas in these directories, as [`ReplicaManager::open`] does.
    ///
    /// # Errors
    /// As for [`ReplicaManager::open`].
    pub fn open(
        config: ReplicaConfig,
        directories: Vec<LogDirectory>,
        link: Arc<dyn ControllerLink>,
        clock: Arc<dyn Clock>,
    ) -> Result<SteppedReplicas, OpenError> {
        assert_eq!(config.fetchers, 1, "a simulation has one stream for each leader");
        // Give the cleaner a fixed hash key, so that simulations are deterministic.
        let cleaner = Cleaner::new(config.cleaner, [0x5e; 16]);
        let repair_requests = Arc::default();
        let drivers = ManualDrivers(Arc::downgrade(&repair_requests));
        let manager = ReplicaManager { inner: startup::open(drivers, config, directories, link, clock)? };
        let housekeeping = Housekeeping::new(manager.core());
        let turns = manager.inner.directories.iter().map(|_| None).collect();
        let repair_task =
            Box::pin(crate::integrity::repair::drive(Arc::clone(manager.core()), Arc::downgrade(&manager.inner)));
        Ok(SteppedReplicas { manager, housekeeping, cleaner, turns, repair_task, repair_requests })
    }

    pub fn manager(&self) -> &ReplicaManager {
        &self.manager
    }

    pub fn broker_epoch(&self) -> BrokerEpoch {
        self.manager.core().broker_epoch()
    }

    /// See [`ReplicaManager::on_controller_response`].
    pub fn on_controller_response(&self, sent: MonotonicTime, response: &HeartbeatOutcome) -> bool {
        self.manager.core().on_controller_response(sent, response)
    }

    /// Whether this broker's process has just resumed from a pause, and does not know yet whether it still leads its
    /// partitions. Requests wait during that time: see [`ReplicaManager::listening`].
    pub fn is_listening(&self) -> bool {
        self.manager.is_listening()
    }

    /// Starts to wait for the commit of appended records.
    ///
    /// # Errors
    /// As for [`ReplicaManager::await_commit`].
    pub fn wait_for_commit(
        &self,
        at: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        last_offset: Offset,
    ) -> Result<CommitWait, AppendError> {
        let partition = self.manager.partition(at).ok_or(AppendError::NotLeaderOrFollower)?;
        partition.wait_for_commit(leader_epoch, last_offset).map(CommitWait)
    }

    /// Appends a marker that ends a producer's transaction, and starts to wait for its commit.
    ///
    /// # Errors
    /// As for [`ReplicaManager::end_transaction`].
    pub fn end_transaction(&self, at: TopicIdPartition, marker: &TransactionMarker) -> Result<CommitWait, AppendError> {
        let partition = self.manager.partition(at).ok_or(AppendError::NotLeaderOrFollower)?;
        let appended = partition.append_marker(marker, None)?;
        partition.wait_for_commit(appended.leader_epoch, appended.last_offset).map(CommitWait)
    }

    /// Starts to wait until no live replica has the deleted records any more.
    ///
    /// # Errors
    /// As for [`ReplicaManager::await_deletion`].
    pub fn wait_for_deletion(
        &self,
        at: TopicIdPartition,
        deleted: RecordsDeleted,
    ) -> Result<DeletionWait, DeleteRecordsError> {
        let partition = self.manager.partition(at).ok_or(DeleteRecordsError::NotLeaderOrFollower)?;
        let leader = Arc::clone(&partition);
        let moving = Box::pin(async move { leader.wait_for_remote_start(deleted).await });
        let mut wait = DeletionWait { partition, deleted, moving: Some(moving), tiered_start: None, receiver: None };
        wait.wait_for_replicas().map(|()| wait)
    }

    /// The state of a replica; `None` if there is none here.
    pub fn inspect(&self, at: TopicIdPartition) -> Option<ReplicaInspection> {
        self.manager.partition(at).map(|partition| partition.inspect())
    }

    /// Reads batches of a replica's log, committed or not.
    ///
    /// # Errors
    /// The [`ReadError`] if the batches cannot be read.
    pub fn inspect_log(&self, at: TopicIdPartition, from: Offset, max_bytes: usize) -> Result<Vec<Bytes>, ReadError> {
        self.manager.partition(at).map_or(Ok(Vec::new()), |partition| partition.inspect_log(from, max_bytes))
    }

    /// Calls `inspect` with a replica's log. Returns `None` if the replica is absent or offline.
    pub fn with_log<T>(&self, at: TopicIdPartition, inspect: impl FnOnce(&Log) -> T) -> Option<T> {
        self.manager.partition(at)?.with_open_log(|log| inspect(log))
    }

    /// Returns a warning about lost records that this broker is about to log, if there is one.
    pub fn reported_loss(&self) -> Option<String> {
        self.manager.core().incidents.pending_loss()
    }

    /// Does the housekeeping that is due. Call it about every 100 ms, and sooner when
    /// [`is_urgent`](SteppedReplicas::is_urgent).
    pub fn run_housekeeping(&mut self) {
        let work = self.manager.core().housekeeping.take();
        self.housekeeping.run(&self.manager.inner, work);
        replace_diverged(&self.manager.inner);
        create_pending(&self.manager.inner);
    }

    /// Whether there is work for which the housekeeping thread would wake immediately.
    pub fn is_urgent(&self) -> bool {
        self.manager.core().housekeeping.is_urgent()
    }

    /// Takes the next step of each journal rotation that is due or in progress. A rotation empties the journal by
    /// making its records durable in the segments. Returns whether any rotation is still in progress.
    pub fn write_behind(&mut self) -> bool {
        let inner = &self.manager.inner;
        for (turn, directory) in self.turns.iter_mut().zip(inner.directories.iter()) {
            *turn = match turn.take() {
                Some(mut going) => going.step().then_some(going),
                None if directory.turns.take_due(inner.core.now()) => WriteBehind::begin(inner, directory),
                None => None,
            };
        }
        self.turns.iter().any(Option::is_some)
    }

    /// Starts to compact the next log that is due. Finish this compaction before starting another, as the cleaner
    /// thread does.
    pub fn begin_cleaning(&self) -> Option<Cleaning> {
        self.cleaner.choose(&self.manager.inner).map(Cleaning)
    }

    /// Takes one step of a compaction; returns `None` once it is over. The log may change between
    /// two steps.
    pub fn clean(&self, mut cleaning: Cleaning) -> Option<Cleaning> {
        let outcome = match cleaning.0.step(&Unthrottled) {
            Ok(true) => return Some(cleaning),
            Ok(false) => Ok(()),
            Err(error) => Err(error),
        };
        self.cleaner.ended(&cleaning.0, &outcome);
        None
    }

    /// Takes the next step in moving a replica to another log directory. Returns false if no step is due.
    pub fn step_move(&self) -> bool {
        let inner = &self.manager.inner;
        let due = inner.moves.take_due(inner.core.now());
        due.map(|due| inner.moves.step(due, &inner.core, inner.directories.opened())).is_some()
    }

    /// Takes the queued ISR changes as one request for the controller. Returns `None` if none are queued.
    pub fn isr_request(&self) -> Option<IsrRequest> {
        self.manager.core().isr_queue.take().map(IsrRequest)
    }

    /// Returns a future for each object storage upload task and download that is due. The futures need no runtime, and
    /// wait only for object storage, for each other and for metadata.
    pub fn bucket_work(&self) -> Vec<BoxFuture<'static, ()>> {
        let core = self.manager.core();
        core.remote.as_ref().map(|remote| remote.take_work(core)).unwrap_or_default()
    }

    /// Takes the queued remote log changes, batched into requests for the controller.
    pub fn remote_log_commits(&self) -> Vec<RemoteLogCommit> {
        let Some(remote) = &self.manager.core().remote else { return Vec::new() };
        remote.commits.take().into_iter().map(|batch| RemoteLogCommit(batch, Arc::clone(remote))).collect()
    }

    /// Returns the replication streams that should be open. The caller reconnects a broken stream after a pause.
    pub fn wanted_streams(&self) -> Vec<WantedStream> {
        let streams = self.manager.inner.streams.all();
        let wanted =
            streams.iter().filter_map(|stream| stream.needed_address().map(|address| (stream.leader, address)));
        wanted.map(|(leader, address)| WantedStream { leader, host: address.host, port: address.port }).collect()
    }

    /// Starts a connection to a leader; `None` if no replica here ever followed that leader.
    pub fn dial(&self, leader: BrokerId) -> Option<FollowerStream> {
        let stream = self.manager.inner.streams.get(leader, 0)?;
        let connection = FollowerConnection::begin(self.manager.core(), &stream);
        let frames = connection.frames();
        Some(FollowerStream { connection, frames })
    }

    /// Accepts a follower's connection with its first frame.
    ///
    /// # Errors
    /// The gRPC status to send if the frame is addressed to another broker or cluster.
    pub fn accept(&self, first: pb::FollowerFrame) -> Result<AcceptedStream, Status> {
        let connection = LeaderConnection::open(&self.manager.inner, first)?;
        let frames = connection.frames();
        Ok(AcceptedStream { connection, frames })
    }
}

pub struct Cleaning(CompactionRun);

/// A no-op throttler, because simulations do not limit the compaction rate.
struct Unthrottled;

impl Throttler for Unthrottled {
    fn maybe_throttle(&self, _bytes: u64) -> Result<(), Stopped> {
        Ok(())
    }
}

/// A request to the controller to change the ISRs of partitions that this broker leads.
pub struct IsrRequest(IsrBatch);

impl IsrRequest {
    pub fn changes(&self) -> Vec<IsrChange> {
        self.0.changes()
    }

    /// Passes the controller's response to the partitions that proposed the changes.
    pub fn on_response(self, response: Result<Vec<IsrChangeResult>, IsrChangeFailure>) {
        self.0.on_response(response);
    }
}

/// A request to the controller to change the remote log metadata of partitions that this broker leads.
pub struct RemoteLogCommit(CommitBatch, Arc<Remote>);

impl RemoteLogCommit {
    pub fn requests(&self) -> Vec<RemoteLogRequest> {
        self.0.requests()
    }

    /// Requeues the changes that the controller has not accepted. Returns whether any change was accepted.
    pub fn on_response(self, response: &Result<Vec<ErrorCode>, IsrChangeFailure>) -> bool {
        self.0.on_response(&self.1, response)
    }
}

/// The follower's end of a connection to a leader.
pub struct FollowerStream {
    connection: FollowerConnection,
    frames: FollowerFrames,
}

impl FollowerStream {
    /// The next frame to send, if there is one. The first frame carries `pb::Hello`.
    pub fn next_frame(&self) -> Option<pb::FollowerFrame> {
        ready(self.frames.poll_frame(&mut Context::from_waker(Waker::noop())))
    }

    /// Subscribes all partitions. Call it when the leader has accepted the stream.
    pub fn on_connected(&mut self) {
        self.connection.on_connected();
    }

    pub fn receive(&mut self, frame: pb::LeaderFrame) {
        self.connection.receive(frame);
    }

    /// When [`retry`](FollowerStream::retry) is due, if at all.
    pub fn retry_at(&self) -> Option<MonotonicTime> {
        self.connection.retry_at()
    }

    /// Resubscribes the partitions whose subscriptions were rejected, if their backoff has expired.
    pub fn retry(&mut self) {
        self.connection.retry();
    }

    /// Whether this connection must be closed, because a newer one replaces it or none is needed.
    pub fn is_superseded(&self) -> bool {
        self.connection.is_superseded()
    }

    /// Reports that the connection is closed.
    pub fn on_end(self) {
        self.connection.on_end();
    }
}

/// The leader's end of a follower's connection.
pub struct AcceptedStream {
    connection: LeaderConnection,
    frames: LeaderFrames,
}

impl AcceptedStream {
    /// The next frame to send, if there is one.
    pub fn next_frame(&self) -> Option<pb::LeaderFrame> {
        ready(self.frames.poll_frame(&mut Context::from_waker(Waker::noop())))
    }

    pub fn receive(&self, frame: pb::FollowerFrame) {
        self.connection.receive(frame);
    }

    /// Reports that the connection is closed.
    pub fn on_end(self) {
        self.connection.on_end();
    }
}

fn ready<T>(frame: Poll<Option<T>>) -> Option<T> {
    match frame {
        Poll::Ready(frame) => frame,
        Poll::Pending => None,
    }
}
