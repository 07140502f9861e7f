//! Records who uses this broker, for `raftsman clients`. Each connection keeps its own counts, and the counts are added
//! up only when they are requested. Nothing is written to disk.
//!
//! Reading order: `activity` (a connection's counts), this file, `rejection_log`, `symptoms`.

mod activity;
mod meter;
pub(crate) mod reading;
mod rejection_log;
mod symptoms;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

pub use activity::{Activity, Failure, Subject};
pub(crate) use activity::{Direction, MAX_NAME_BYTES, is_routine};
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_types::{Caller, MonotonicTime, Principal, truncated};
use rejection_log::RejectionLog;
use symptoms::Symptoms;
pub use symptoms::Working;
pub(crate) use symptoms::{Symptom, Work};
use tokio::sync::Semaphore;

use crate::peers::without_incarnation;

/// How long failures and the activity of closed connections are reported.
pub(crate) const RETENTION: Duration = Duration::from_secs(15 * 60);
/// The memory for the activity of closed connections.
const MAX_CLOSED_BYTES: usize = 2 << 20;
/// How many connections may track more than a few topics, with 4 KiB each and their read positions.
const MAX_WIDE_CONNECTIONS: usize = 512;
/// A connection is idle if it has sent nothing but lookups for this long.
const IDLE_AFTER: Duration = Duration::from_secs(10);

/// Identifies a client. The identity includes the host, because many clients share their library's default client ID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    pub host: IpAddr,
    /// `None` until the connection has authenticated. Until then `client_id` is empty, because unauthenticated clients
    /// could otherwise fill the table of clients with arbitrary IDs.
    pub user: Option<Arc<str>>,
    pub client_id: Arc<str>,
}

/// A connection's activity. Only the connection's thread locks it, except while the activity is being reported.
#[derive(Debug, Default)]
pub struct SharedActivity(pub Mutex<Activity>);

/// The sum of a client's connections.
#[derive(Debug, Default)]
pub(crate) struct ClientSummary {
    pub connections: usize,
    pub idle_connections: usize,
    pub activity: Activity,
}

pub struct Clients {
    started: Instant,
    next_id: AtomicU64,
    open: Mutex<BTreeMap<u64, (IpAddr, Arc<SharedActivity>)>>,
    closed: Mutex<ClosedClients>,
    topic_permits: Arc<Semaphore>,
    pub(crate) rejections: RejectionLog,
    pub(crate) symptoms: Symptoms,
}

/// Keeps a connection in [`Clients`] until it is dropped.
pub(crate) struct Registration {
    clients: Arc<Clients>,
    id: u64,
}

/// The clients whose closed connections have failed or moved records. The least recently closed one is evicted first.
#[derive(Default)]
struct ClosedClients {
    by_identity: BTreeMap<Identity, (MonotonicTime, Activity)>,
    by_time: BTreeSet<(MonotonicTime, Identity)>,
    bytes: usize,
}

impl Default for Clients {
    fn default() -> Clients {
        Clients {
            started: Instant::now(),
            next_id: AtomicU64::new(0),
            open: Mutex::default(),
            closed: Mutex::default(),
            topic_permits: Arc::new(Semaphore::new(MAX_WIDE_CONNECTIONS)),
            rejections: RejectionLog::default(),
            symptoms: Symptoms::default(),
        }
    }
}

impl Clients {
    pub(crate) fn time_of(&self, instant: Instant) -> MonotonicTime {
        MonotonicTime::from_start(instant.saturating_duration_since(self.started))
    }

    pub(crate) fn now(&self) -> MonotonicTime {
        self.time_of(Instant::now())
    }

    pub(crate) fn register(self: &Arc<Self>, host: IpAddr, activity: &Arc<SharedActivity>) -> Registration {
        let mut own = activity.0.lock();
        (own.last_used, own.permits) = (self.now(), Some(self.topic_permits.clone()));
        drop(own);
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        self.open.lock().insert(id, (host, activity.clone()));
        Registration { clients: self.clone(), id }
    }

    pub(crate) fn summarize(&self, now: MonotonicTime) -> BTreeMap<Identity, ClientSummary> {
        let mut all = BTreeMap::<Identity, ClientSummary>::new();
        for (identity, (closed_at, activity)) in &self.closed.lock().by_identity {
            if now.since(*closed_at) < RETENTION {
                all.entry(identity.clone()).or_default().activity.add(activity);
            }
        }
        let open = Vec::from_iter(self.open.lock().values().cloned());
        for (host, activity) in open {
            let activity = activity.0.lock();
            let summary = all.entry(activity.identity_at(host)).or_default();
            summary.connections += 1;
            summary.idle_connections += usize::from(now.since(activity.last_used) >= IDLE_AFTER);
            summary.activity.add(&activity);
        }
        all
    }
}

impl Identity {
    /// Returns the caller's identity. Requests of the REST proxy and the console get their user's address instead of
    /// `peer`.
    pub(crate) fn of(caller: &Caller, peer: IpAddr) -> Identity {
        let client_id = without_incarnation(caller.client_id.as_deref().unwrap_or_default());
        let user = match &caller.principal {
            Principal::User(name) => name.clone(),
            Principal::Node => caller.principal.to_string().into(),
        };
        Identity {
            host: caller.address.unwrap_or(peer),
            user: Some(user),
            client_id: truncated(client_id, MAX_NAME_BYTES).into(),
        }
    }
}

impl Registration {
    /// Removes a connection that is not a client's.
    pub fn withdraw(&self) {
        self.clients.open.lock().remove(&self.id);
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let Some((host, activity)) = self.clients.open.lock().remove(&self.id) else { return };
        let activity = std::mem::take(&mut *activity.0.lock());
        if !activity.topics.is_empty() || !activity.failures.is_empty() {
            self.clients.closed.lock().add(activity.identity_at(host), &activity, self.clients.now());
        }
    }
}

impl ClosedClients {
    fn add(&mut self, identity: Identity, activity: &Activity, now: MonotonicTime) {
        let earlier = self.take(&identity).filter(|(closed_at, _)| now.since(*closed_at) < RETENTION);
        let mut sum = earlier.map(|(_, sum)| sum).unwrap_or_default();
        sum.add(activity);
        self.bytes += entry_bytes(&identity, &sum);
        self.by_time.insert((now, identity.clone()));
        self.by_identity.insert(identity, (now, sum));
        while self.bytes > MAX_CLOSED_BYTES
            && let Some((_, oldest)) = self.by_time.first().cloned()
        {
            self.take(&oldest);
        }
    }

    fn take(&mut self, identity: &Identity) -> Option<(MonotonicTime, Activity)> {
        let (closed_at, activity) = self.by_identity.remove(identity)?;
        self.by_time.remove(&(closed_at, identity.clone()));
        self.bytes -= entry_bytes(identity, &activity);
        Some((closed_at, activity))
    }
}

/// Estimates the memory of a closed client's entry. The fixed part is doubled, because B-tree nodes can be half empty.
fn entry_bytes(identity: &Identity, activity: &Activity) -> usize {
    let names = identity.client_id.len() + identity.user.as_ref().map_or(0, |user| user.len());
    2 * (2 * size_of::<Identity>() + size_of::<Activity>()) + names + activity.heap_bytes()
}
