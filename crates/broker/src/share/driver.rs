use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use raftsman_conditions::{NodeConditions, Subject};
use raftsman_coordinator::share_partition::{
    DeadLetters, DeliveryRules, KeptPartition, Limits, Readiness, SessionEnd, SharePartition, WaitingSummary,
};
use raftsman_coordinator::share_state::{Action, Key, Request};
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_share_group_offsets::HeldRecords;
use raftsman_replica_manager::{Clock, DataWaker, ReplicaManager, ReplicaRole, SystemClock};
use raftsman_types::{Counter, ErrorCode, LeaderEpoch, MonotonicTime, TopicIdPartition};
use tokio::sync::watch;

use super::abandoned::AbandonedRecords;
use super::dead_letters::{NOT_RESUMED, required_topic};
use super::offsets::{EARLIEST, leader_log, offset_at};
use super::outcomes::{AllOutcomes, Failure, Outcomes};
use super::waiting::WaitingBudget;
use super::{DeadLetterTopics, ShareGroupSettings};
use crate::conditions::operations::STORE_SHARE_STATE;
use crate::coordinator::{ShareStateService, is_temporary};

/// How long a share fetch waits for the share coordinator to return the partition's state.
pub(super) const LOAD_TIMEOUT: Duration = Duration::from_secs(5);
/// How long [`Driver::load`] waits, before it looks up the latest offset, for the high watermark to pass the records
/// that were already acknowledged to producers.
const COMMIT_WAIT: Duration = Duration::from_secs(1);

/// The resources that are shared by the [`Driver`]s of all share-partitions on this broker.
pub(super) struct Shared {
    pub replicas: ReplicaManager,
    pub states: ShareStateService,
    pub dead_letters: DeadLetterTopics,
    pub write_timeout: Duration,
    pub conditions: NodeConditions,
    pub clock: SystemClock,
    pub tokio: Handle,
    /// How much of the budget for waiting records is in use on this broker, summed over all [`WaitingBudget`]s.
    pub waiting_total: Arc<AtomicI64>,
    /// Counts the records that were deleted from the log while their delivery was still held back by a backoff, a delay
    /// or per-key ordering.
    pub removed: Counter,
    pub abandoned: AbandonedRecords,
    pub outcomes: AllOutcomes,
}

impl Shared {
    pub fn image(&self) -> Arc<MetadataImage> {
        self.dead_letters.peers.image()
    }

    pub fn is_queue(&self, group: &str, at: TopicIdPartition) -> bool {
        let image = self.image();
        image.topic(at.topic_id).is_some_and(|topic| image.is_queue(group, topic))
    }

    /// The partition's leader epoch, if this broker is its leader.
    pub fn leader_epoch(&self, at: TopicIdPartition) -> Option<LeaderEpoch> {
        let state = self.replicas.partition_state(at)?;
        (state.role == ReplicaRole::Leader).then_some(state.leader_epoch)
    }
}

/// What a new [`Driver`] knows about retry backoffs that began before it was loaded. Their deadlines are not stored.
#[derive(Default)]
pub(super) enum PreviousBackoffs {
    /// All backoffs restart.
    #[default]
    Unknown,
    /// The deadlines are copied from the previous driver.
    Of(Arc<Driver>),
    /// The previous driver was evicted after all backoffs had ended.
    Ended,
}

/// A share-partition on its leader, for one leader epoch. The driver runs the state machine that tracks the group's
/// in-flight records, and persists the changes through the share coordinator.
pub(crate) struct Driver {
    pub(super) shared: Arc<Shared>,
    pub(super) at: TopicIdPartition,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) key: Key,
    /// The [name](Key::name) of `key`, which every write needs.
    key_name: String,
    /// Held while a member reads and acquires, so that two members do not read the same records.
    pub(super) fetching: tokio::sync::Mutex<()>,
    inner: Mutex<Inner>,
    progress: watch::Sender<Progress>,
    /// Whether the next write must first check for an offset reset. Set whenever the state may change although the group
    /// has no members. The coordinator cannot fence such a write if the group was deleted and its state epoch reused.
    pub(super) may_be_reset: AtomicBool,
    /// Why dead letters cannot be written, unless the failure is brief.
    pub(super) dead_letter_failure: Mutex<Option<String>>,
    pub(super) outcomes: Arc<Outcomes>,
}

struct Inner {
    kept: KeptPartition,
    /// Whether the task that writes to the dead-letter queue is running.
    is_archiving: bool,
    /// Whether [`Driver::end_if_idle`] has ended this driver. An ended driver stores no more changes, because a new
    /// driver takes over the share-partition.
    has_ended: bool,
    /// The members to wake when records become available. Each fetch registers its member, and waking clears the map.
    waiting: HashMap<Str, DataWaker>,
    /// The group's limits on record locks, delivery attempts and waiting records, as of the last fetch.
    limits: Limits,
    budget: WaitingBudget,
}

struct BeforeChange {
    now: MonotonicTime,
    readiness: Readiness,
    removed: u64,
}

impl Inner {
    fn has_work_in_progress(&self) -> bool {
        self.kept.is_writing() || self.kept.machine().is_held() || self.kept.machine().dead_letters().is_some()
    }

    fn wake_members(&mut self) {
        std::mem::take(&mut self.waiting).values().for_each(DataWaker::send);
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// The share coordinator has stored all state changes up to this sequence number.
    Stored(u64),
    /// The share coordinator rejects changes, because another leader or an administrator has changed the state.
    Lost(ErrorCode),
}

impl Driver {
    pub fn subject(&self) -> Subject {
        Subject::Name(format!("group {} in {}", self.key.group, self.at))
    }

    /// Creates a driver from the state in the share coordinator. If no start offset is stored yet,
    /// `share.auto.offset.reset` decides where the group starts.
    pub(super) async fn load(
        shared: &Arc<Shared>,
        group: &Str,
        at: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        terms: &ShareGroupSettings,
        previous: &Mutex<PreviousBackoffs>,
    ) -> Result<Arc<Driver>, ErrorCode> {
        let key = Key { group: group.detached(), topic: at.topic_id.0, partition: at.partition };
        let read = Request { key: key.clone(), action: Action::Read { leader_epoch: leader_epoch.0 } };
        let stored = shared.states.ask(&read, LOAD_TIMEOUT).await?.ok_or(ErrorCode::UnknownServerError)?;
        shared.replicas.wait_for_acked_commit(at, Instant::now() + COMMIT_WAIT).await;
        let log = leader_log(shared, at, leader_epoch, &stored, terms.begins).await?;
        let end = log.common_end.unwrap_or(log.latest);
        let (mut kept, change) = KeptPartition::load(&stored, log, &terms.limits)?;
        if change.as_ref().is_some_and(|change| change.finished_count < 0) {
            tracing::warn!(%group, partition = %at, start = stored.start, lost_from = end, "the log lacks records that the share group had read: their state is dropped");
        }
        if let Some(change) = change {
            shared.states.ask(&Request { key: key.clone(), action: Action::Write(change) }, LOAD_TIMEOUT).await?;
        }
        let previous = std::mem::take(&mut *previous.lock());
        let now = shared.clock.monotonic();
        match previous {
            PreviousBackoffs::Unknown => kept.machine_mut().restart_backoffs(now, &terms.limits, None),
            PreviousBackoffs::Of(driver) => {
                kept.machine_mut().restart_backoffs(now, &terms.limits, Some(driver.inner.lock().kept.machine()));
            }
            PreviousBackoffs::Ended => {}
        }
        let is_resuming =
            kept.machine().dead_letter_count() > 0 && required_topic(&shared.image(), group, at).is_some();
        let driver = Arc::new(Driver {
            shared: Arc::clone(shared),
            at,
            leader_epoch,
            key_name: key.name(),
            key,
            fetching: tokio::sync::Mutex::default(),
            inner: Mutex::new(Inner {
                kept,
                is_archiving: false,
                has_ended: false,
                waiting: HashMap::new(),
                limits: terms.limits,
                budget: WaitingBudget::new(&shared.waiting_total),
            }),
            progress: watch::Sender::new(Progress::Stored(0)),
            may_be_reset: AtomicBool::new(false),
            dead_letter_failure: Mutex::new(is_resuming.then(|| NOT_RESUMED.to_owned())),
            outcomes: shared.outcomes.of(group, at.topic_id),
        });
        // The previous leader may have left records that still have to be written to the dead-letter topic. `react`
        // starts that write and runs after every change, so apply an empty change.
        driver.change(|_, _| ());
        Ok(driver)
    }

    /// Applies `change` to the state machine and starts persisting the new state. Returns the result of `change`, and
    /// the sequence number to pass to [`stored`](Self::stored).
    pub fn change<T>(self: &Arc<Self>, change: impl FnOnce(&mut SharePartition, MonotonicTime) -> T) -> (T, u64) {
        let mut inner = self.inner.lock();
        let before = self.prepare(&mut inner);
        let result = change(inner.kept.machine_mut(), before.now);
        self.react(&mut inner, &before);
        (result, inner.kept.machine().changes())
    }

    /// Runs before each state change. Updates the state machine's wall-clock time, and returns the values that `react`
    /// needs to detect what the change did.
    fn prepare(&self, inner: &mut Inner) -> BeforeChange {
        let now = self.shared.clock.monotonic();
        let machine = inner.kept.machine_mut();
        // Advance the time before capturing `readiness`. Otherwise a record whose delivery delay has just passed would
        // look like an effect of the change, and wake the members. They have their own timers for that.
        if machine.rules().delay_ms.is_some() {
            machine.set_wall_time(self.shared.replicas.wall_time());
        }
        BeforeChange { now, readiness: machine.readiness(now, &inner.limits), removed: machine.removed_count() }
    }

    /// Follows up on a state change: wakes members if records have become available, and starts the tasks that store
    /// the change and write dead letters.
    fn react(self: &Arc<Self>, inner: &mut Inner, before: &BeforeChange) {
        let failed = inner.kept.machine_mut().take_failed_attempts();
        if !failed.is_empty() {
            self.outcomes.add_failed_attempts(self.at.partition, &failed, Instant::now());
        }
        if let Some(abandoned) = inner.kept.machine_mut().take_abandoned() {
            self.outcomes.add_failed(Failure::Abandoned, abandoned.records, Instant::now());
            self.shared.abandoned.add(&self.shared.image(), (self.key.group.clone(), self.at), abandoned);
        }
        let machine = inner.kept.machine();
        inner.budget.set_used(machine.passed_over_count(&inner.limits));
        let records = machine.removed_count() - before.removed;
        if records > 0 {
            self.shared.removed.add(records);
            tracing::warn!(group = %self.key.group, partition = %self.at, records, "retention or DeleteRecords removed waiting records before the share group finished them");
        }
        // Wake members only if this state change made records available. When new records are committed to the log, the
        // replica wakes the members.
        if machine.readiness(before.now, &inner.limits).improves_on(before.readiness) {
            inner.wake_members();
        }
        if inner.has_ended {
            return;
        }
        if inner.kept.begin_writing() {
            self.shared.tokio.spawn(boxed(Arc::clone(self).store_changes()));
        }
        if inner.kept.machine().dead_letters().is_some() && !std::mem::replace(&mut inner.is_archiving, true) {
            self.shared.tokio.spawn(boxed(Arc::clone(self).archive()));
        }
    }

    /// Registers `news` to wake a member once, when records are released or the partition drops below its record lock
    /// limit. Returns `limits`, but with the limit on waiting records lowered to what this partition's
    /// [`WaitingBudget`] allows.
    pub(super) fn watch(&self, member: &Str, news: DataWaker, limits: Limits) -> Limits {
        let mut inner = self.inner.lock();
        inner.waiting.insert(member.detached(), news);
        inner.limits = Limits { waiting: limits.waiting.min(inner.budget.limit()), ..limits };
        inner.limits
    }

    pub(super) fn wake_members(&self) {
        self.inner.lock().wake_members();
    }

    /// Releases the records of a member whose session has ended.
    pub(super) fn release(self: &Arc<Self>, member: &Str, limits: &Limits, end: SessionEnd) {
        self.inner.lock().waiting.remove(member);
        self.may_be_reset.store(true, Ordering::Relaxed);
        self.change(|machine, now| machine.release(now, member, limits, end));
    }

    /// Waits until the share coordinator has stored the state change with the sequence number `change`.
    ///
    /// # Errors
    /// The coordinator rejected the change or timed out. After a timeout, the change may still be stored.
    pub async fn stored(&self, change: u64) -> Result<(), ErrorCode> {
        let mut progress = self.progress.subscribe();
        let is_decided = |progress: &Progress| match progress {
            Progress::Stored(stored) => *stored >= change,
            Progress::Lost(_) => true,
        };
        match timeout(self.shared.write_timeout, progress.wait_for(is_decided)).await {
            Ok(Ok(progress)) => match *progress {
                Progress::Stored(_) => Ok(()),
                Progress::Lost(error) => Err(error),
            },
            Ok(Err(_)) | Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    /// Whether the share coordinator has rejected a state change. If so, the share-partition's state must be reloaded
    /// from the coordinator.
    pub fn is_lost(&self) -> bool {
        matches!(*self.progress.borrow(), Progress::Lost(_))
    }

    /// Whether this driver can still serve requests: no change was rejected, and the driver was not ended while idle.
    /// Does not check the leader epoch, which the caller must do.
    pub(super) fn is_usable(&self) -> bool {
        !self.is_lost() && !self.inner.lock().has_ended
    }

    /// Whether this broker still leads the partition in the driver's leader epoch, and [`is_lost`](Self::is_lost) is
    /// false.
    pub(super) fn is_current(&self) -> bool {
        !self.is_lost() && self.is_leader()
    }

    pub(super) fn may_wait(&self) -> bool {
        let inner = self.inner.lock();
        inner.kept.machine().may_wait(&inner.limits) || inner.kept.machine().waiting_count() > 0
    }

    /// Reads the state machine, and the limits of the last fetch.
    pub(super) fn view<T>(&self, look: impl FnOnce(&SharePartition, &Limits) -> T) -> T {
        let inner = self.inner.lock();
        look(inner.kept.machine(), &inner.limits)
    }

    pub(super) fn has_waits(&self) -> bool {
        let inner = self.inner.lock();
        inner.kept.machine().has_waits(&inner.limits)
    }

    /// Summarizes the waiting records, given the current settings. Returns `None` if the driver is obsolete, or if no
    /// fetch has applied `rules` to the unfinished records yet.
    pub(super) fn waiting(self: &Arc<Self>, limits: Limits, rules: DeliveryRules) -> Option<WaitingSummary> {
        let limits = Limits { waiting: self.inner.lock().limits.waiting, ..limits };
        let summarize = |machine: &mut SharePartition, now| {
            machine.expire(now, &limits);
            let is_known = machine.rules() == rules || machine.start() == machine.end();
            is_known.then(|| machine.waiting(now, self.shared.replicas.wall_time(), &limits))
        };
        self.is_current().then(|| self.change(summarize).0)?
    }

    pub(super) fn held(self: &Arc<Self>, limit: usize) -> Vec<HeldRecords> {
        self.change(|machine, now| machine.held(now, limit)).0
    }

    /// Drops the state of records that were deleted from the log. Does nothing while the log start offset is
    /// unavailable.
    pub(super) async fn trim_to_log(self: &Arc<Self>) {
        if let Ok(log_start) = offset_at(&self.shared, self.at, self.leader_epoch, EARLIEST).await {
            let is_queue = self.shared.is_queue(&self.key.group, self.at);
            self.change(|machine, _| machine.trim(log_start, is_queue));
        }
    }

    /// Asks the share coordinator whether the stored state was reset or deleted. If so, sets [`Progress::Lost`], so
    /// that the state is reloaded. If the request fails, returns its error, and the next write repeats the check.
    pub(super) async fn check_for_reset(&self, max_wait: Duration) -> Option<ErrorCode> {
        let request = Request { key: self.key.clone(), action: Action::Summarize };
        let confirmed = self.inner.lock().kept.confirmed();
        let mut response = self.shared.states.ask(&request, max_wait).await;
        if matches!(&response, Ok(Some(summary)) if confirmed.needs_batches(summary)) {
            let action = Action::Read { leader_epoch: self.leader_epoch.0 };
            response = self.shared.states.ask(&Request { action, ..request }, max_wait).await;
        }
        match response {
            Ok(Some(stored)) if !self.inner.lock().kept.was_reset(confirmed, &stored) => {}
            Ok(_) => {
                self.progress.send_replace(Progress::Lost(ErrorCode::FencedStateEpoch));
                self.wake_members();
            }
            Err(error) => {
                self.may_be_reset.store(true, Ordering::Relaxed);
                return Some(error);
            }
        }
        None
    }

    /// Whether the driver has unfinished work: acquired records, unstored changes, waiting records or unwritten dead
    /// letters.
    pub fn is_busy(&self) -> bool {
        let inner = self.inner.lock();
        inner.has_work_in_progress() || inner.kept.machine().has_waits(&inner.limits)
    }

    /// Whether the driver uses the budget for waiting records, and a new driver could rebuild all of its state.
    pub(super) fn is_evictable(&self) -> bool {
        let inner = self.inner.lock();
        let machine = inner.kept.machine();
        machine.passed_over_count(&inner.limits) > 0 && !machine.has_running_backoff() && !inner.has_work_in_progress()
    }

    /// Ends this driver, unless members hold or are acquiring records, or state changes are not stored yet. Records
    /// that await the dead-letter topic are left to the next driver. Returns whether the driver has ended.
    pub fn end_if_idle(&self) -> bool {
        let turn = self.fetching.try_lock();
        let mut inner = self.inner.lock();
        inner.has_ended |= turn.is_ok() && !inner.kept.is_writing() && !inner.kept.machine().is_held();
        if inner.has_ended {
            inner.wake_members();
        }
        inner.has_ended
    }

    /// Returns the next records to write to the dead-letter topic. Also returns the sequence number of the state change
    /// that the share coordinator must store before they are written.
    pub(super) fn next_dead_letters(&self) -> Option<(DeadLetters, u64)> {
        let mut inner = self.inner.lock();
        let letters = inner.kept.machine().dead_letters().filter(|_| !inner.has_ended);
        inner.is_archiving = letters.is_some();
        letters.map(|letters| (letters, inner.kept.machine().changes()))
    }

    /// Sends one write, unless the offsets were reset or a required check for a reset fails.
    async fn write_state(&self, request: &Request) -> Result<(), ErrorCode> {
        if self.may_be_reset.swap(false, Ordering::Relaxed)
            && let Some(error) = Box::pin(self.check_for_reset(self.shared.write_timeout)).await
        {
            return Err(error);
        }
        if let Progress::Lost(error) = *self.progress.borrow() {
            return Err(error);
        }
        self.shared.states.ask_with_key(&self.key_name, request, self.shared.write_timeout).await.map(drop)
    }

    async fn store_changes(self: Arc<Self>) {
        while let Some((changes, request)) = self.next_write() {
            match self.write_state(&request).await {
                Ok(()) => {
                    self.confirm(changes);
                    self.progress.send_modify(|progress| {
                        if let Progress::Stored(stored) = progress {
                            *stored = changes;
                        }
                    });
                }
                // The outcome is unknown, so the changes are written again.
                Err(error) if is_temporary(error) && self.is_leader() => {
                    self.shared.conditions.failed(&STORE_SHARE_STATE, self.subject(), &error);
                }
                Err(error) => {
                    let error = if is_temporary(error) { ErrorCode::NotLeaderOrFollower } else { error };
                    tracing::info!(group = %self.key.group, partition = %self.at, %error, "a share group's state is loaded again");
                    self.progress.send_replace(Progress::Lost(error));
                    self.wake_members();
                    return;
                }
            }
        }
    }

    /// Tells the state machine that the share coordinator has stored all changes up to the sequence number `changes`.
    /// With per-key ordering, this may make the next record of a key available.
    fn confirm(self: &Arc<Self>, changes: u64) {
        let mut inner = self.inner.lock();
        let before = self.prepare(&mut inner);
        inner.kept.written(changes);
        self.react(&mut inner, &before);
    }

    /// Returns the sequence number of the latest change and a request that persists all changes, or `None` if
    /// everything is stored already.
    fn next_write(&self) -> Option<(u64, Request)> {
        let write = self.inner.lock().kept.next_write();
        write.map(|(changes, change)| (changes, Request { key: self.key.clone(), action: Action::Write(change) }))
    }

    pub(super) fn is_leader(&self) -> bool {
        self.shared.leader_epoch(self.at) == Some(self.leader_epoch)
    }
}
