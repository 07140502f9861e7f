use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_coordinator::share_partition::{DeadLetters, KeptPartition, Limits, SharePartition};
use raftsman_coordinator::share_state::{Action, Key, NOT_BEGUN, Request};
use raftsman_net::runtime::boxed;
use raftsman_protocol::Str;
use raftsman_replica::{Clock, DataWaker, Isolation, ReplicaManager, ReplicaRole, SystemClock};
use raftsman_settings::ShareBegin;
use raftsman_types::{ErrorCode, LeaderEpoch, MonotonicTime, Offset, TopicIdPartition};
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::{DeadLetterTopics, ShareGroupSettings};
use crate::coordinator::{ShareStateService, is_temporary};

/// How long a share fetch waits for the share coordinator to return the partition's state.
const LOAD_TIMEOUT: Duration = Duration::from_secs(5);
/// How long loading a share partition waits for acknowledged writes to be committed, before it looks up the log end.
const COMMIT_WAIT: Duration = Duration::from_secs(1);
/// Special timestamps of ListOffsets.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// What the drivers of all partitions share.
pub(super) struct Shared {
    pub replicas: ReplicaManager,
    pub states: ShareStateService,
    pub dead_letters: DeadLetterTopics,
    pub write_timeout: Duration,
    pub clock: SystemClock,
    pub tokio: Handle,
}

/// A share-partition on its leader, for one leader epoch. The driver runs the state machine that tracks the group's
/// in-flight records, and persists the changes through the share coordinator.
pub(crate) struct Driver {
    pub(super) shared: Arc<Shared>,
    pub(super) at: TopicIdPartition,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) key: Key,
    /// Held while a member reads and acquires, so that two members do not read the same records.
    pub(super) fetching: tokio::sync::Mutex<()>,
    inner: Mutex<Inner>,
    progress: watch::Sender<Progress>,
}

struct Inner {
    kept: KeptPartition,
    /// Whether the task that writes to the dead-letter queue is running.
    is_archiving: bool,
    /// Whether this driver was unloaded while idle. It then persists nothing more, because a new driver takes over.
    has_ended: bool,
    /// The members to wake when records become available. A fetch adds its member, and a wake-up removes all members.
    waiting: HashMap<Str, DataWaker>,
    /// The group's limits on record locks and delivery attempts, as of the last fetch.
    limits: Limits,
}

impl Inner {
    fn wake_members(&mut self) {
        std::mem::take(&mut self.waiting).values().for_each(DataWaker::send);
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// The share coordinator has stored this many changes.
    Stored(u64),
    /// The share coordinator rejects changes, because another leader or an administrator has changed the state.
    Lost(ErrorCode),
}

impl Driver {
    /// Loads the state that the previous leader stored. Without a stored start offset, `share.auto.offset.reset`
    /// applies.
    pub(super) async fn load(
        shared: &Arc<Shared>,
        group: &Str,
        at: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        terms: &ShareGroupSettings,
    ) -> Result<Arc<Driver>, ErrorCode> {
        let key = Key { group: group.detached(), topic: at.topic_id.0, partition: at.partition };
        let read = Request { key: key.clone(), action: Action::Read { leader_epoch: leader_epoch.0 } };
        let stored = shared.states.ask(&read, LOAD_TIMEOUT).await?.ok_or(ErrorCode::UnknownServerError)?;
        shared.replicas.wait_for_acked_commit(at, tokio::time::Instant::now() + COMMIT_WAIT).await;
        let latest = offset_at(shared, at, leader_epoch, LATEST).await?;
        let first = match stored.start {
            NOT_BEGUN => first_offset(shared, at, leader_epoch, terms.begins, latest).await?,
            start => start,
        };
        let (kept, change) = KeptPartition::load(&stored, leader_epoch.0, (first, latest), &terms.limits)?;
        if change.as_ref().is_some_and(|change| change.finished_count < 0) {
            tracing::warn!(%group, partition = %at, start = stored.start, latest, "the log lacks records that the share group had read: their state is dropped");
        }
        if let Some(change) = change {
            shared.states.ask(&Request { key: key.clone(), action: Action::Write(change) }, LOAD_TIMEOUT).await?;
        }
        let driver = Arc::new(Driver {
            shared: Arc::clone(shared),
            at,
            leader_epoch,
            key,
            fetching: tokio::sync::Mutex::default(),
            inner: Mutex::new(Inner {
                kept,
                is_archiving: false,
                has_ended: false,
                waiting: HashMap::new(),
                limits: terms.limits,
            }),
            progress: watch::Sender::new(Progress::Stored(0)),
        });
        // An empty change starts writing any dead letters that the previous leader left unwritten.
        driver.change(|_, _| ());
        Ok(driver)
    }

    /// Updates the state machine and starts persisting the change. Returns the change's sequence number for
    /// [`stored`](Self::stored).
    pub fn change<T>(self: &Arc<Self>, change: impl FnOnce(&mut SharePartition, MonotonicTime) -> T) -> (T, u64) {
        let mut inner = self.inner.lock();
        let limits = inner.limits;
        let machine = inner.kept.machine_mut();
        let before = machine.changes();
        let was_full = machine.next_offset(&limits).is_none();
        let result = change(machine, self.shared.clock.monotonic());
        let after = machine.changes();
        // Wake members only for released records or freed locks. The replica wakes them for new records.
        if after != before && (machine.has_available() || was_full && machine.next_offset(&limits).is_some()) {
            inner.wake_members();
        }
        if inner.has_ended {
            return (result, after);
        }
        if inner.kept.begin_writing() {
            self.shared.tokio.spawn(boxed(Arc::clone(self).store_changes()));
        }
        if inner.kept.machine().dead_letters().is_some() && !std::mem::replace(&mut inner.is_archiving, true) {
            self.shared.tokio.spawn(boxed(Arc::clone(self).archive()));
        }
        (result, after)
    }

    /// Registers a member to be woken once, when records are released or the lock limit allows new records again.
    pub(super) fn watch(&self, member: &Str, news: DataWaker, limits: Limits) {
        let mut inner = self.inner.lock();
        inner.waiting.insert(member.detached(), news);
        inner.limits = limits;
    }

    pub(super) fn wake_members(&self) {
        self.inner.lock().wake_members();
    }

    /// Releases the records of a member whose session has ended.
    pub(super) fn release(self: &Arc<Self>, member: &Str, limits: &Limits) {
        self.inner.lock().waiting.remove(member);
        self.change(|machine, _| machine.release(member, limits));
    }

    /// Completes when the share coordinator has stored a change.
    ///
    /// # Errors
    /// The coordinator rejected the change or timed out. After a timeout, the change may still be stored.
    pub async fn stored(&self, change: u64) -> Result<(), ErrorCode> {
        let mut progress = self.progress.subscribe();
        let is_decided = |progress: &Progress| match progress {
            Progress::Stored(stored) => *stored >= change,
            Progress::Lost(_) => true,
        };
        match tokio::time::timeout(self.shared.write_timeout, progress.wait_for(is_decided)).await {
            Ok(Ok(progress)) => match *progress {
                Progress::Stored(_) => Ok(()),
                Progress::Lost(error) => Err(error),
            },
            Ok(Err(_)) | Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    /// Whether the share coordinator has rejected a change, so that the state must be reloaded.
    pub fn is_lost(&self) -> bool {
        matches!(*self.progress.borrow(), Progress::Lost(_))
    }

    /// Whether members hold records, changes are not stored yet, or dead letters wait.
    pub fn is_busy(&self) -> bool {
        let inner = self.inner.lock();
        let machine = inner.kept.machine();
        inner.kept.is_writing() || machine.is_held() || machine.dead_letters().is_some()
    }

    /// Ends this driver, unless members hold records or changes are not stored yet. Pending dead letters are left to
    /// the next driver. Returns whether the driver has ended.
    pub fn end_if_idle(&self) -> bool {
        let mut inner = self.inner.lock();
        inner.has_ended = !inner.kept.is_writing() && !inner.kept.machine().is_held();
        inner.has_ended
    }

    /// Returns the next dead letters to write, and the sequence number of the state change that must be stored first.
    pub(super) fn next_dead_letters(&self) -> Option<(DeadLetters, u64)> {
        let mut inner = self.inner.lock();
        let letters = inner.kept.machine().dead_letters().filter(|_| !inner.has_ended);
        inner.is_archiving = letters.is_some();
        letters.map(|letters| (letters, inner.kept.machine().changes()))
    }

    async fn store_changes(self: Arc<Self>) {
        while let Some((changes, request)) = self.next_write() {
            match self.shared.states.ask(&request, self.shared.write_timeout).await {
                Ok(_) => {
                    self.inner.lock().kept.written(changes);
                    self.progress.send_replace(Progress::Stored(changes));
                }
                // The outcome is unknown, so the whole state is written again.
                Err(error) if is_temporary(error) && self.is_leader() => {
                    tracing::warn!(group = %self.key.group, partition = %self.at, %error, "a share group's state is not stored yet");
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

    /// Returns the sequence number of the latest change and a request that persists the whole state, or `None` if
    /// everything is stored already.
    fn next_write(&self) -> Option<(u64, Request)> {
        let write = self.inner.lock().kept.next_write();
        write.map(|(changes, change)| (changes, Request { key: self.key.clone(), action: Action::Write(change) }))
    }

    pub(super) fn is_leader(&self) -> bool {
        let state = self.shared.replicas.partition_state(self.at);
        state.is_some_and(|state| state.role == ReplicaRole::Leader && state.leader_epoch == self.leader_epoch)
    }
}

async fn first_offset(
    shared: &Shared,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    begins: ShareBegin,
    latest: Offset,
) -> Result<Offset, ErrorCode> {
    match begins {
        ShareBegin::Latest => Ok(latest),
        ShareBegin::Earliest => offset_at(shared, at, leader_epoch, EARLIEST).await,
        ShareBegin::Ago(ago) => {
            let since =
                shared.replicas.wall_time().0.saturating_sub(i64::try_from(ago.as_millis()).unwrap_or(i64::MAX)).max(0);
            let found = offset_at(shared, at, leader_epoch, since).await?;
            Ok(if found < 0 { latest } else { found })
        }
    }
}

async fn offset_at(
    shared: &Shared,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    timestamp: i64,
) -> Result<Offset, ErrorCode> {
    let listed = shared.replicas.await_list_offset(at, timestamp, Isolation::ReadUncommitted, Some(leader_epoch)).await;
    listed.map(|listed| listed.offset).map_err(|error| error.error_code())
}
