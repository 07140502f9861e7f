//! The partition leader's side of share groups (KIP-932): tracks which member has acquired which records.
//!
//! The state machine is in [`raftsman_coordinator::share_partition`]. A `Driver` runs it for one group and partition,
//! reads the records, and persists every change through the share coordinator. A share session remembers a member's
//! partitions between requests. When the member disconnects, the session ends and its records are released.
//!
//! There is no timer per record. The next request or periodic check detects expired locks, backoffs and delays.
//!
//! Reading order: [`ShareService`], `driver`, `reading`, `decoding`, `waiting`, `dead_letters`, `sessions`,
//! `session_partitions`, `pace`, `settings`. For retention: `job_guard`, `readers`. For monitoring: `progress`,
//! `backlog`, `abandoned`, `findings`, `outcomes`, `streak`, `retention`, `expiry`.

mod abandoned;
mod backlog;
mod connection;
mod dead_letters;
mod decoding;
mod driver;
mod expiry;
mod findings;
mod job_guard;
mod location;
mod metrics;
mod offsets;
mod outcomes;
mod pace;
mod progress;
mod readers;
pub(crate) mod reading;
mod retention;
mod session_partitions;
pub(crate) mod sessions;
mod settings;
mod streak;
mod waiting;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

pub use backlog::Backlog;
pub use connection::ShareConnection;
pub use dead_letters::DeadLetterTopics;
pub(crate) use driver::Driver;
use driver::{LOAD_TIMEOUT, PreviousBackoffs, Shared};
pub use metrics::AcknowledgedRecords;
pub use outcomes::JobCounts;
use raftsman_coordinator::share_partition::{AcknowledgedBatch, Limits, SessionEnd};
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_replica_manager::{ReplicaManager, SystemClock};
use raftsman_types::{Counter, ErrorCode, LeaderEpoch, Principal, TopicIdPartition};
#[cfg(test)]
pub(crate) use reading::BYTES_READ;
pub(crate) use reading::{AcquiredBatches, PartitionFetch};
pub(crate) use session_partitions::SessionPartitions;
pub(crate) use sessions::{FINAL, FIRST};
use sessions::{Member, Sessions};
pub(crate) use settings::ShareGroupSettings;
use tokio::sync::OnceCell;

use crate::config::ShareConfig;
use crate::coordinator::ShareStateService;

/// A share partition is unloaded after this long without requests.
const IDLE: Duration = Duration::from_secs(300);
/// While the budget for waiting records is exhausted, a share partition that uses it is unloaded after this long without
/// requests.
const IDLE_WITHOUT_BUDGET: Duration = Duration::from_secs(30);
/// The [`Slot`] of an evicted driver is removed after this long without requests, since its group may have been deleted.
const IDLE_AFTER_EVICTION: Duration = Duration::from_hours(48);

/// A share group and a partition.
type GroupPartition = (Str, TopicIdPartition);

/// The partitions of a share session. A fetch holds this mutex until it responds.
pub(crate) type SharedPartitions = Arc<tokio::sync::Mutex<SessionPartitions>>;

/// Manages this broker's share sessions and the share-partitions that it leads. Cheap to clone.
#[derive(Clone)]
pub struct ShareService(Arc<Inner>);

struct Inner {
    config: ShareConfig,
    min_session_timeout: Duration,
    shared: Arc<Shared>,
    sessions: Sessions<SharedPartitions>,
    acknowledged: AcknowledgedRecords,
    slots: Mutex<Slots>,
    backlogs: Mutex<HashMap<GroupPartition, backlog::Measurement>>,
    old_dead_letters: Mutex<HashMap<TopicIdPartition, expiry::OldDeadLetters>>,
    lookups: job_guard::Lookups,
}

struct Slots {
    by_group: HashMap<Str, HashMap<TopicIdPartition, Slot>>,
}

/// The cache entry for a share-partition's [`Driver`] in one leader epoch. The driver is loaded on first use.
#[derive(Clone)]
struct Slot {
    leader_epoch: LeaderEpoch,
    used: Instant,
    driver: Arc<OnceCell<Arc<Driver>>>,
    previous: Arc<Mutex<PreviousBackoffs>>,
}

impl ShareService {
    /// Creates the service. The tasks that persist state changes run on `tokio`.
    pub fn new(
        config: &crate::BrokerConfig,
        services: &crate::config::NodeServices,
        replicas: ReplicaManager,
        states: ShareStateService,
        dead_letters: DeadLetterTopics,
        tokio: Handle,
    ) -> ShareService {
        let shared = Arc::new(Shared {
            replicas,
            states,
            dead_letters,
            write_timeout: config.share.write_timeout,
            conditions: services.conditions.clone(),
            clock: SystemClock::start(),
            tokio,
            waiting_total: Arc::default(),
            removed: Counter::default(),
            abandoned: Default::default(),
            outcomes: Default::default(),
        });
        let inner = Arc::new(Inner {
            config: config.share.clone(),
            min_session_timeout: Duration::from_millis(config.groups.coordinator.share.session_timeout.min_ms),
            shared,
            sessions: Sessions::new(config.share.max_sessions),
            acknowledged: AcknowledgedRecords::default(),
            slots: Mutex::new(Slots { by_group: HashMap::new() }),
            backlogs: Mutex::default(),
            old_dead_letters: Mutex::default(),
            lookups: job_guard::Lookups::new(),
        });
        inner.shared.tokio.spawn(boxed(waiting::check_periodically(Arc::downgrade(&inner))));
        ShareService(inner)
    }

    pub fn acknowledged(&self) -> &AcknowledgedRecords {
        &self.0.acknowledged
    }

    /// Counts acknowledgements that `driver` has applied.
    pub(crate) fn count_acknowledged(&self, driver: &Driver, batches: &[AcknowledgedBatch]) {
        driver.outcomes.add_succeeded(self.0.acknowledged.count(batches));
    }

    /// The driver for a group and a partition that this broker leads, loaded on first use.
    ///
    /// # Errors
    /// Another broker leads the partition, or the share coordinator is unavailable.
    pub(crate) async fn partition(
        &self,
        group: &Str,
        at: TopicIdPartition,
        terms: &ShareGroupSettings,
    ) -> Result<Arc<Driver>, ErrorCode> {
        let leader_epoch = self.0.shared.leader_epoch(at).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let slot = self.slot(group, at, leader_epoch);
        let load = || Driver::load(&self.0.shared, group, at, leader_epoch, terms, &slot.previous);
        let driver = slot.driver.get_or_try_init(load).await.cloned();
        if matches!(driver, Err(ErrorCode::ThrottlingQuotaExceeded)) {
            // The share coordinator has no room for the partition, so it must not take memory here either.
            drop(slot);
            self.0.slots.lock().remove_unused(group, at);
        }
        driver
    }

    /// Loads a partition that a member has added to its session, or reloads it if the group's offsets were reset. A
    /// driver can outlast a reset, because a member can leave the group without closing its session.
    ///
    /// # Errors
    /// As for [`partition`](Self::partition).
    pub(crate) async fn refresh(
        &self,
        group: &Str,
        at: TopicIdPartition,
        settings: &ShareGroupSettings,
    ) -> Result<(), ErrorCode> {
        if let Some(driver) = self.loaded(group, at).filter(|driver| driver.is_usable() && driver.is_leader()) {
            driver.check_for_reset(LOAD_TIMEOUT).await;
        }
        self.partition(group, at, settings).await.map(drop)
    }

    fn loaded(&self, group: &Str, at: TopicIdPartition) -> Option<Arc<Driver>> {
        self.0.slots.lock().by_group.get(group)?.get(&at)?.driver.get().cloned()
    }

    fn slot(&self, group: &Str, at: TopicIdPartition, leader_epoch: LeaderEpoch) -> Slot {
        let mut slots = self.0.slots.lock();
        let used = Instant::now();
        let is_current = |slot: &Slot| {
            slot.leader_epoch == leader_epoch && slot.driver.get().is_none_or(|driver| driver.is_usable())
        };
        let known = slots.by_group.get_mut(group).and_then(|own| own.get_mut(&at));
        if let Some(slot) = known.filter(|slot| is_current(slot)) {
            slot.used = used;
            return slot.clone();
        }
        let slot = Slot { leader_epoch, used, driver: Arc::default(), previous: Arc::default() };
        let replaced = slots.by_group.entry(group.detached()).or_default().insert(at, slot.clone());
        if let Some(driver) = replaced.as_ref().and_then(|replaced| replaced.driver.get()) {
            driver.wake_members();
            *slot.previous.lock() = PreviousBackoffs::Of(Arc::clone(driver));
        }
        slot
    }

    /// Continues a member's session, or starts one. Returns the partitions that the member fetches
    /// from.
    ///
    /// # Errors
    /// The session is unknown, the epoch is wrong, or the session limit is reached.
    pub(crate) fn advance(
        &self,
        connection: &ShareConnection,
        principal: &Principal,
        (group, member): (&Str, &Str),
        epoch: i32,
    ) -> Result<SharedPartitions, ErrorCode> {
        let member = Member { group: group.detached(), member: member.detached() };
        // If the member starts a new session, end its old session and release the records that it still holds.
        if epoch == FIRST
            && let Some(id) = self.0.sessions.id_of(&member, principal)
        {
            self.abort(&member, id);
        }
        let (id, partitions) =
            self.0.sessions.advance(&member, principal, epoch, |partitions| Arc::clone(partitions))?;
        self.record_request(group, Instant::now());
        connection.remember(self, member, id);
        Ok(partitions)
    }

    /// Ends a member's session and releases its acquired records.
    pub(crate) fn end(&self, group: &Str, member: &Str) {
        let member = Member { group: group.detached(), member: member.detached() };
        if self.0.sessions.remove(&member, None) {
            self.release(&member, SessionEnd::Closed);
        }
    }

    /// Ends session `id` and releases the member's records, for example because the connection closed. Does nothing if
    /// the member has since started a newer session.
    fn abort(&self, member: &Member, id: u64) {
        if self.0.sessions.remove(member, Some(id)) {
            self.release(member, SessionEnd::Lost);
        }
    }

    fn limits(&self, group: &str) -> Limits {
        ShareGroupSettings::of(&self.0.shared.image(), &self.0.config, group).limits
    }

    fn release(&self, member: &Member, end: SessionEnd) {
        let limits = self.limits(&member.group);
        for driver in self.drivers_of(&member.group) {
            driver.release(&member.member, &limits, end);
        }
    }

    fn drivers_of(&self, group: &Str) -> Vec<Arc<Driver>> {
        let slots = self.0.slots.lock();
        let own = slots.by_group.get(group).into_iter().flat_map(HashMap::values);
        own.filter_map(|slot| slot.driver.get().cloned()).collect()
    }

    /// Records a request, and unloads the group's idle drivers if the group may have been empty since its previous
    /// request, because an administrator may then have reset its offsets. That includes a group that has been silent: a
    /// hung member keeps its share session after the group coordinator has removed the member.
    ///
    /// A driver that holds records back for later delivery (`has_waits`) is ended but stays in its [`Slot`], so that
    /// the next driver can copy its backoff deadlines.
    pub(crate) fn record_request(&self, group: &Str, now: Instant) {
        let max_silence = self.0.min_session_timeout / 2;
        if self.0.sessions.record_request(group, now).is_some_and(|last| now.duration_since(last) < max_silence) {
            return;
        }
        if let Some(own) = self.0.slots.lock().by_group.get_mut(group) {
            own.retain(|_, slot| slot.driver.get().is_none_or(|driver| !driver.end_if_idle() || driver.has_waits()));
        }
    }
}

impl Slots {
    /// Removes a slot that has no driver, unless another request is loading one.
    fn remove_unused(&mut self, group: &Str, at: TopicIdPartition) {
        let Some(own) = self.by_group.get_mut(group) else { return };
        if own.get(&at).is_some_and(|slot| Arc::strong_count(&slot.driver) == 1 && !slot.driver.initialized()) {
            own.remove(&at);
        }
        if own.is_empty() {
            self.by_group.remove(group);
        }
    }

    /// Frees the budget for waiting records that idle drivers use. The next driver reads these records from the log
    /// again. The slots stay, so that it does not restart backoffs that have ended.
    fn evict_idle(&mut self, now: Instant) {
        let slots = self.by_group.values_mut().flat_map(HashMap::values_mut);
        for slot in slots.filter(|slot| now.duration_since(slot.used) >= IDLE_WITHOUT_BUDGET) {
            if let Some(driver) = slot.driver.get().filter(|driver| driver.is_evictable()) {
                driver.wake_members();
                slot.driver = Arc::default();
                *slot.previous.lock() = PreviousBackoffs::Ended;
            }
        }
    }

    /// Unloads the drivers whose leader epoch or state is obsolete. Also unloads drivers that have no unfinished work
    /// and got no request for [`IDLE`].
    fn sweep(&mut self, now: Instant) {
        let is_needed = |slot: &Slot| {
            let is_used = now.duration_since(slot.used) < IDLE;
            match slot.driver.get() {
                Some(driver) => driver.is_current() && (is_used || driver.is_busy()),
                None if matches!(*slot.previous.lock(), PreviousBackoffs::Ended) => {
                    now.duration_since(slot.used) < IDLE_AFTER_EVICTION
                }
                None => is_used,
            }
        };
        self.by_group.retain(|_, own| {
            for (_, slot) in own.extract_if(|_, slot| !is_needed(slot)) {
                if let Some(driver) = slot.driver.get() {
                    driver.wake_members();
                }
            }
            !own.is_empty()
        });
    }
}
