use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::Subject;
use raftsman_coordinator::runtime::{
    Budget, DeletedTopic, Effect, Event, Machine, Now, Record, RequestId, Shard, Stored, TransactionEnd,
    TransactionalProducer, WriteId,
};
use raftsman_env::random::rng;
use raftsman_env::runtime::boxed;
use raftsman_env::sync::{Mutex, MutexGuard};
use raftsman_env::time::sleep;
use raftsman_metadata::{MetadataImage, ShardBytes};
use raftsman_net::panics::contain;
use raftsman_replica_manager::{AppendError, TransactionMarker};
use raftsman_types::{ErrorCode, LeaderEpoch, MonotonicTime, Offset, ProducerId, TopicIdPartition, TopicPartition};
use tokio::sync::oneshot;

use super::RequestContext;
use super::batches::{self, Unwritable};
use super::incident_log::Line;
use super::response::{Response, ShardReply};
use super::runtime::{Runtime, gone_topics};
use super::verification::{Verification, Verifications};
use crate::conditions::operations::{APPEND_COORDINATOR, COMMIT_COORDINATOR};

/// The timeout of one wait for a write to be committed. The driver then waits again, if this broker is still the
/// leader.
const COMMIT_WAIT: Duration = Duration::from_secs(10);
/// The backoff before waiting for a commit again, after a timeout or because there were too few in-sync replicas.
const COMMIT_RETRY: Duration = Duration::from_millis(100);

/// Drives the shard of one coordinator partition that this broker leads, for one leader epoch.
pub(super) struct ShardDriver<M: Machine> {
    pub at: TopicIdPartition,
    pub leader_epoch: LeaderEpoch,
    runtime: Arc<Runtime<M>>,
    last_bytes: Mutex<ShardBytes>,
    inner: Mutex<Inner<M>>,
}

struct Inner<M: Machine> {
    phase: Phase<M>,
    /// When this shard began to load. All writes of earlier shards for this partition happened before this time.
    load_started_at: MonotonicTime,
    next_request: u64,
    waiting: HashMap<RequestId, oneshot::Sender<ShardReply<M>>>,
    verifications: Verifications,
    /// The newest write that is in the log but not yet known to be committed.
    uncommitted: Option<Uncommitted>,
    is_committing: bool,
    /// Incremented whenever the shard is dropped, so that commits and call results from before a reload can be
    /// recognized and ignored. The write ID is not enough for that, because a reloaded shard numbers its writes from 1
    /// again.
    incarnation: u64,
}

/// A write that is in the log and not known to be committed.
#[derive(Debug, Clone, Copy)]
struct Uncommitted {
    incarnation: u64,
    write: WriteId,
    last_offset: Offset,
}

enum Phase<M: Machine> {
    /// The log is being read.
    Loading,
    Active(Box<Shard<M>>),
    /// This broker no longer leads the partition in this epoch.
    Retired,
}

/// The outcome of an append.
enum Written {
    All(Offset),
    Nothing(ErrorCode),
    /// Only some of the records were written, or the outcome is unknown.
    Unknown,
}

impl<M: Machine> ShardDriver<M> {
    pub fn new(runtime: Arc<Runtime<M>>, at: TopicIdPartition, leader_epoch: LeaderEpoch) -> Arc<ShardDriver<M>> {
        let inner = Inner {
            phase: Phase::Loading,
            load_started_at: runtime.now().monotonic,
            next_request: 0,
            waiting: HashMap::new(),
            verifications: Verifications::default(),
            uncommitted: None,
            is_committing: false,
            incarnation: 0,
        };
        Arc::new(ShardDriver { at, last_bytes: Mutex::default(), leader_epoch, runtime, inner: Mutex::new(inner) })
    }

    /// Starts a [`Verification`] for a transactional offset commit. Call this first, then ask the transaction
    /// coordinator whether this partition belongs to the transaction, and pass the verification to `ask_verified`.
    pub fn begin_verification(&self, producer: ProducerId) -> Result<Verification, ErrorCode> {
        let mut inner = self.inner.lock();
        inner.check_active()?;
        Ok(inner.verifications.begin(producer))
    }

    /// Passes a request to the shard. Returns the response, or a receiver if the response is deferred.
    pub fn ask(self: &Arc<Self>, request_context: &RequestContext, request: &M::Request) -> Response<M> {
        self.ask_verified(request_context, request, None)
    }

    /// Like [`ask`](Self::ask), but for a request that writes within a transaction. The caller must have started
    /// `verification` before checking the partition with the transaction coordinator.
    pub fn ask_verified(
        self: &Arc<Self>,
        request_context: &RequestContext,
        request: &M::Request,
        verification: Option<&Verification>,
    ) -> Response<M> {
        if !self.runtime.log.is_serving(self.at, self.leader_epoch) {
            // This broker no longer leads the partition in the shard's epoch. The replica learns that before the
            // coordinator does, which is why the replica is asked.
            return Response::Ready(Err(ErrorCode::NotCoordinator));
        }
        let mut inner = self.inner.lock();
        if let Err(error) = inner.check_active() {
            return Response::Ready(Err(error));
        }
        if verification.is_some_and(Verification::is_void) {
            return Response::Ready(Err(ErrorCode::InvalidTxnState));
        }
        inner.next_request += 1;
        let id = RequestId(inner.next_request);
        let origin = request_context.origin(id, inner.load_started_at);
        if let Phase::Active(shard) = &inner.phase
            && let Some(demand) = shard.demand(&origin, request)
            && let Err(error) = self.runtime.budgets.admit(&demand, request_context)
        {
            return Response::Ready(Err(error));
        }
        let (sender, mut receiver) = oneshot::channel();
        inner.waiting.insert(id, sender);
        let mut step = || self.step(&mut inner, Event::Request(&origin, request));
        if !M::only_reads(request) {
            step();
        } else if contain("a request that only reads a coordinator", step).is_err() {
            inner.respond(id, Err(ErrorCode::UnknownServerError));
        }
        match receiver.try_recv() {
            Ok(response) => Response::Ready(response),
            Err(_) => Response::Deferred(receiver),
        }
    }

    /// Handles the timers that are due. The shard's lock is released between timers, so that requests can run.
    pub fn tick(self: &Arc<Self>, now: MonotonicTime) {
        loop {
            let mut inner = self.inner.lock();
            if inner.next_deadline().is_none_or(|due| due > now) {
                return;
            }
            self.step(&mut inner, Event::Tick);
            raftsman_env::sync::MutexGuard::unlock_fair(inner);
        }
    }

    /// When the next timer is due.
    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        self.inner.lock().next_deadline()
    }

    /// Notifies an active shard of deleted topics. A loading shard checks for them on activation.
    pub fn on_topics_deleted(self: &Arc<Self>, topics: &[DeletedTopic]) {
        let mut inner = self.inner.lock();
        if matches!(inner.phase, Phase::Active(_)) {
            self.step(&mut inner, Event::TopicsDeleted(topics));
        }
    }

    /// Notifies an active shard of changed topics, replicas, brokers, ACLs, or group or broker configs. A loading shard
    /// gets the metadata on activation.
    pub fn on_topics_changed(self: &Arc<Self>, image: &Arc<MetadataImage>) {
        let mut inner = self.inner.lock();
        if matches!(inner.phase, Phase::Active(_)) {
            self.step(&mut inner, Event::TopicsChanged(image));
        }
    }

    /// Starts the shard's call to another service. The result is dropped if the shard is reloaded meanwhile.
    fn start_call(self: &Arc<Self>, incarnation: u64, call: M::Call) {
        let (driver, response) = (Arc::clone(self), (self.runtime.dial)(self.leader_epoch, call));
        self.runtime.tokio.spawn(boxed(async move {
            let response = response.await;
            let mut inner = driver.inner.lock();
            if inner.incarnation == incarnation {
                driver.step(&mut inner, Event::CallResult(response));
            }
        }));
    }

    /// Appends the marker that ends a producer's transaction, and returns its offset.
    pub fn end_transaction(self: &Arc<Self>, marker: &TransactionMarker) -> Result<Offset, ErrorCode> {
        let mut inner = self.inner.lock();
        inner.check_active()?;
        match self.runtime.log.append_marker(self.at, self.leader_epoch, marker) {
            Ok(appended) => {
                inner.verifications.transaction_ended(marker.producer_id);
                let end = if marker.committed { TransactionEnd::Committed } else { TransactionEnd::Aborted };
                self.step(&mut inner, Event::TransactionEnded(marker.producer_id, end));
                if let Phase::Active(shard) = &inner.phase {
                    let incarnation = inner.incarnation;
                    let write = shard.last_write();
                    inner.uncommitted = Some(Uncommitted { incarnation, write, last_offset: appended.last_offset });
                }
                self.await_commit(&mut inner);
                Ok(appended.last_offset)
            }
            // The log rejected the marker because it is stale or comes from a fenced coordinator. Nothing was written.
            Err(error @ (AppendError::InvalidProducerEpoch(_) | AppendError::Invalid { .. })) => {
                Err(error.error_code())
            }
            Err(error) => match self.handle_append_error(&error, &[], false) {
                Written::Nothing(error) => Err(error),
                Written::All(_) | Written::Unknown => {
                    self.reload(&mut inner, ErrorCode::CoordinatorNotAvailable);
                    Err(ErrorCode::CoordinatorNotAvailable)
                }
            },
        }
    }

    /// Drops the shard, because this broker no longer leads the partition in this epoch.
    pub fn retire(self: &Arc<Self>) {
        self.drop_shard(&mut self.inner.lock(), Phase::Retired, ErrorCode::NotCoordinator);
    }

    /// Calls `look` with the shard's state, which is `None` unless the shard is active.
    pub fn inspect<T>(&self, look: impl FnOnce(Option<&M::State>) -> T) -> T {
        match &self.inner.lock().phase {
            Phase::Active(shard) => look(Some(shard.state())),
            Phase::Loading | Phase::Retired => look(None),
        }
    }

    /// Returns the shard's memory usage for each budget. Returns the previous result while the shard is locked, because
    /// broker heartbeats report this value and must not wait for a disk.
    pub fn stored_bytes(&self) -> ShardBytes {
        if let Some(Inner { phase: Phase::Active(shard), .. }) = self.inner.try_lock().as_deref() {
            *self.last_bytes.lock() = Budget::ALL.map(|budget| shard.bytes(budget) as u64);
        }
        *self.last_bytes.lock()
    }

    pub fn is_loading(&self) -> bool {
        matches!(self.inner.lock().phase, Phase::Loading)
    }

    pub fn is_retired(&self) -> bool {
        matches!(self.inner.lock().phase, Phase::Retired)
    }

    /// Starts serving from the state that was read from the log.
    pub fn activate(self: &Arc<Self>, stored: Stored<M>) {
        let mut inner = self.inner.lock();
        if !matches!(inner.phase, Phase::Loading) {
            return;
        }
        let image = self.runtime.image();
        let gone = gone_topics(M::topics(stored.state()), &image);
        let (config, budgets) = (self.runtime.config.clone(), self.runtime.budgets.coordinators.clone());
        inner.phase = Phase::Active(Box::new(Shard::load(config, budgets, stored, self.runtime.now())));
        self.runtime.shards_changed.notify_waiters();
        self.step(&mut inner, Event::TopicsChanged(&image));
        if !gone.is_empty() {
            self.step(&mut inner, Event::TopicsDeleted(&gone));
        }
    }

    fn step(self: &Arc<Self>, inner: &mut MutexGuard<'_, Inner<M>>, event: Event<'_, M>) {
        let now = self.runtime.now();
        let effects = inner.step(&self.runtime, now, event);
        self.apply_effects(inner, now, effects);
        self.runtime.timer.expect(inner.next_deadline());
    }

    /// Applies the state machine's effects, including any further effects that applying them produces.
    fn apply_effects(self: &Arc<Self>, inner: &mut MutexGuard<'_, Inner<M>>, now: Now, effects: Vec<Effect<M>>) {
        let mut effects = std::collections::VecDeque::from(effects);
        while let Some(effect) = effects.pop_front() {
            match effect {
                Effect::Reply { request, reply } => inner.respond(request, Ok(reply)),
                Effect::Reject { request, error } => inner.respond(request, Err(error)),
                Effect::Call(call) => self.start_call(inner.incarnation, call),
                Effect::Report(incident) => self.runtime.report_incident(self.at, incident, now),
                Effect::Append { write, transaction, records } => match self.append(now, transaction, &records) {
                    Written::All(last_offset) => {
                        M::count(&records, &self.runtime.metrics);
                        effects.extend(inner.step(&self.runtime, now, Event::Appended));
                        let incarnation = inner.incarnation;
                        inner.uncommitted = Some(Uncommitted { incarnation, write, last_offset });
                        self.await_commit(inner);
                    }
                    Written::Nothing(error) => {
                        effects.extend(inner.step(&self.runtime, now, Event::NotAppended(error)))
                    }
                    Written::Unknown => self.reload(inner, ErrorCode::CoordinatorNotAvailable),
                },
            }
        }
    }

    fn append(&self, now: Now, transaction: Option<TransactionalProducer>, records: &[M::Record]) -> Written {
        let appends = match batches::encode(records, transaction, now.wall, self.runtime.limits()) {
            Ok(appends) => appends,
            Err(error) => {
                self.report_rejection(records, &error);
                return Written::Nothing(match error {
                    Unwritable::TooLarge { .. } => M::too_large(records),
                    Unwritable::Format(_) => ErrorCode::UnknownServerError,
                });
            }
        };
        let mut last_offset = None;
        for batch in appends {
            match self.runtime.log.append(self.at, self.leader_epoch, batch) {
                Ok(appended) => last_offset = Some(appended.last_offset),
                Err(error) => return self.handle_append_error(&error, records, last_offset.is_some()),
            }
        }
        last_offset.map_or(Written::Unknown, Written::All)
    }

    pub fn subject(&self) -> Subject {
        Subject::Partition(TopicPartition { topic: M::TOPIC.into(), partition: self.at.partition })
    }

    fn report_rejection(&self, records: &[M::Record], error: &dyn Display) {
        let about = records.first().map(|record| format!(" about {:?}", record.subject())).unwrap_or_default();
        let text = format!("the coordinator could not write to {}-{}{about}: {error}", M::TOPIC, self.at.partition);
        self.runtime.report(Line::warning("rejected writes of a coordinator", text));
    }

    fn handle_append_error(&self, error: &AppendError, records: &[M::Record], is_partial: bool) -> Written {
        if matches!(error, AppendError::Invalid { .. } | AppendError::InvalidProducerEpoch(_)) {
            self.report_rejection(records, error);
        } else {
            self.runtime.conditions.failed(&APPEND_COORDINATOR, self.subject(), error);
        }
        match error {
            _ if is_partial => Written::Unknown,
            AppendError::NotLeaderOrFollower | AppendError::UnknownTopicOrPartition => {
                Written::Nothing(ErrorCode::NotCoordinator)
            }
            AppendError::NotEnoughReplicas { .. } | AppendError::DiskFull { .. } => {
                Written::Nothing(ErrorCode::CoordinatorNotAvailable)
            }
            AppendError::Invalid { code: ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge, .. } => {
                Written::Nothing(M::too_large(records))
            }
            // The producer has been fenced.
            AppendError::InvalidProducerEpoch(_) => Written::Nothing(ErrorCode::InvalidProducerEpoch),
            AppendError::Invalid { .. } => Written::Nothing(ErrorCode::UnknownServerError),
            _ => Written::Unknown,
        }
    }

    /// Rejects all waiting requests and reloads the log, because the state in memory may differ from the log.
    fn reload(self: &Arc<Self>, inner: &mut MutexGuard<'_, Inner<M>>, error: ErrorCode) {
        self.drop_shard(inner, Phase::Loading, error);
        self.runtime.load(Arc::clone(self));
    }

    fn drop_shard(&self, inner: &mut MutexGuard<'_, Inner<M>>, next: Phase<M>, error: ErrorCode) {
        let now = self.runtime.now();
        let effects = inner.step(&self.runtime, now, Event::Abandoned(error));
        inner.phase = next;
        inner.load_started_at = now.monotonic;
        inner.uncommitted = None;
        inner.incarnation += 1;
        for effect in effects {
            if let Effect::Reject { request, error } = effect {
                inner.respond(request, Err(error));
            }
        }
        // Some requests may still be waiting, because the state machine produced no rejection for them. Reject them
        // here, so that every request gets a response.
        for (_, waiting) in inner.waiting.drain() {
            let _ = waiting.send(Err(error));
        }
    }

    /// Starts the task that waits for commits, unless it is already running.
    fn await_commit(self: &Arc<Self>, inner: &mut MutexGuard<'_, Inner<M>>) {
        if !std::mem::replace(&mut inner.is_committing, true) {
            self.runtime.tokio.spawn(boxed(Arc::clone(self).follow_commits()));
        }
    }

    /// Waits for commits until no uncommitted write is left. Each iteration waits only for the newest write, because
    /// its commit implies that all earlier writes are committed.
    async fn follow_commits(self: Arc<Self>) {
        while let Some(newest) = self.next_uncommitted() {
            let log = &self.runtime.log;
            let outcome = log.committed(self.at, self.leader_epoch, newest.last_offset, COMMIT_WAIT).await;
            if let Some(pause) = self.handle_commit_result(newest, outcome) {
                sleep(pause).await;
            }
        }
    }

    /// Takes the newest uncommitted write, so that the task in `follow_commits` can wait for its commit. If there is
    /// none, that task must end, because the next write starts a new one.
    fn next_uncommitted(&self) -> Option<Uncommitted> {
        let mut inner = self.inner.lock();
        let next = inner.uncommitted.take();
        inner.is_committing = next.is_some();
        next
    }

    /// Handles the outcome of a wait for a commit. Returns the backoff before the next wait, if any.
    fn handle_commit_result(
        self: &Arc<Self>,
        newest: Uncommitted,
        outcome: Result<(), AppendError>,
    ) -> Option<Duration> {
        match outcome {
            Ok(()) => self.committed(newest),
            Err(AppendError::TimedOut | AppendError::NotEnoughReplicasAfterAppend) => {
                // Keep waiting, because the write is in this leader's log and may still be committed. The requests that
                // depend on the write have their own timeouts.
                self.requeue_uncommitted(newest);
                return Some(COMMIT_RETRY);
            }
            Err(error) => {
                self.runtime.conditions.failed(&COMMIT_COORDINATOR, self.subject(), &error);
                self.on_commit_failed(newest);
            }
        }
        None
    }

    fn committed(self: &Arc<Self>, newest: Uncommitted) {
        let mut inner = self.inner.lock();
        if inner.incarnation == newest.incarnation {
            self.step(&mut inner, Event::Committed(newest.write));
        }
    }

    fn requeue_uncommitted(&self, newest: Uncommitted) {
        let mut inner = self.inner.lock();
        if inner.incarnation == newest.incarnation && inner.uncommitted.is_none() {
            inner.uncommitted = Some(newest);
        }
    }

    fn on_commit_failed(self: &Arc<Self>, newest: Uncommitted) {
        let mut inner = self.inner.lock();
        if inner.incarnation == newest.incarnation {
            self.reload(&mut inner, ErrorCode::NotCoordinator);
        }
    }
}

impl<M: Machine> Inner<M> {
    fn step(&mut self, runtime: &Runtime<M>, now: Now, event: Event<'_, M>) -> Vec<Effect<M>> {
        let mut effects = Vec::new();
        if let Phase::Active(shard) = &mut self.phase {
            shard.limit_records(runtime.limits().record());
            shard.step(now, event, &mut rng(), &mut effects);
        }
        effects
    }

    fn check_active(&self) -> Result<(), ErrorCode> {
        match &self.phase {
            Phase::Active(_) => Ok(()),
            Phase::Loading => Err(ErrorCode::CoordinatorLoadInProgress),
            Phase::Retired => Err(ErrorCode::NotCoordinator),
        }
    }

    fn respond(&mut self, request: RequestId, response: ShardReply<M>) {
        if let Some(waiting) = self.waiting.remove(&request) {
            // The client may have disconnected.
            let _ = waiting.send(response);
        }
    }

    fn next_deadline(&self) -> Option<MonotonicTime> {
        match &self.phase {
            Phase::Active(shard) => shard.next_deadline(),
            Phase::Loading | Phase::Retired => None,
        }
    }
}
