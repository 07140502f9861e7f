//! Fetch sessions (KIP-227). A client lists all its partitions in the first request. Later requests and responses
//! contain only the partitions that have changed.

mod last_fetch;
mod partitions;
mod validity;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random_range;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_protocol::messages::fetch::FetchRequest;
use raftsman_replica_manager::DataWaiter;
use raftsman_types::{ErrorCode, Principal, StateBudget};

pub use self::last_fetch::LastFetch;
use self::partitions::TOPIC_IDS_FROM;
pub(super) use self::partitions::{PartitionNumber, Partitions, SentOffsets, TopicKey};
use self::validity::Validity;
use crate::api::Context;

/// The session epochs of full fetch requests: `FIRST` creates a session, and `NONE` fetches without a session.
const FIRST: i32 = 0;
const NONE: i32 = -1;
/// A session that has been idle for this long may be evicted when the cache is full.
const IDLE: Duration = Duration::from_secs(120);
/// The minimum interval between scans for idle sessions to evict. While the cache is full, clients that got no session
/// ask for one in every fetch, and each of these fetches would otherwise cause a scan.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// If the cache is full and no session is idle, a new session may evict the smallest one. The new session needs more
/// than this many times as many partitions. Larger sessions are preferred because they save more work.
const EVICTION_SIZE_RATIO: usize = 2;
/// The maximum total number of partitions in all sessions.
const MAX_PARTITIONS: usize = 500_000;
/// The approximate memory for one partition of a session.
const PARTITION_BYTES: usize = 256;
/// The maximum length of a topic name. A fetch that has a longer name gets no session, because no such topic can exist.
const MAX_NAME_BYTES: usize = 249;

/// The fetch session cache. A client whose session is evicted falls back to a full fetch.
pub struct FetchSessions {
    capacity: usize,
    all: Mutex<AllSessions>,
    /// The memory of every connection's [`LastFetch`].
    pub last_fetches: Arc<StateBudget>,
}

#[derive(Default)]
struct AllSessions {
    by_id: HashMap<i32, CachedSession>,
    /// The sessions as (partition count, session id), sorted to find the smallest session for eviction.
    by_size: BTreeSet<(usize, i32)>,
    swept: Option<Instant>,
    /// The total number of partitions in all sessions.
    partitions: usize,
    max_partitions: usize,
}

struct CachedSession {
    /// The principal that created the session. Other principals get FETCH_SESSION_ID_NOT_FOUND.
    owner: Principal,
    /// The session epoch that the client's next request must have.
    epoch: i32,
    used: Instant,
    has_topic_ids: bool,
    partitions: usize,
    /// The session's state, or `None` while a running fetch holds the state.
    session: Option<Session>,
}

/// The state of a fetch session: its partitions, and the `DataWaiter` that wakes a fetch when a partition changes.
#[derive(Default)]
pub(super) struct Session {
    pub partitions: Partitions,
    pub waiter: DataWaiter,
    /// Whether a partition is watched before it is read, so that it can be skipped until it changes.
    pub watches: bool,
    /// `None` before the first read.
    validity: Option<Validity>,
}

impl Session {
    /// Queues the partitions that have changed since they were read.
    pub fn make_changed_due(&mut self) {
        for number in self.waiter.take_changed() {
            self.partitions.make_due(number);
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A full fetch without a session.
    Sessionless,
    /// A full fetch that creates a session.
    First { has_topic_ids: bool },
    /// An incremental fetch, whose response has only the changed partitions.
    Next,
}

/// A fetch in progress. If it is dropped before [`close`](Fetch::close), its session is removed.
pub(super) struct Fetch<'a> {
    sessions: &'a FetchSessions,
    ctx: &'a Context,
    kind: Kind,
    /// Whether the connection may keep this fetch as its [`LastFetch`].
    is_repeatable: bool,
    /// The session id, or 0 without a session.
    id: i32,
    pub session: Session,
}

impl FetchSessions {
    /// Creates a cache for up to `capacity` sessions (`max.incremental.fetch.session.cache.slots`) and about `bytes` of
    /// memory. The [`LastFetch`] state of connections without a session has its own budget, which is half of the
    /// cache's.
    pub fn new(capacity: usize, bytes: usize) -> FetchSessions {
        let max_partitions = MAX_PARTITIONS.min(bytes / PARTITION_BYTES);
        let all = Mutex::new(AllSessions { max_partitions, ..AllSessions::default() });
        let last_fetches = Arc::new(StateBudget::default());
        last_fetches.set_limit(max_partitions * PARTITION_BYTES / 2);
        FetchSessions { capacity, all, last_fetches }
    }

    /// Starts a fetch. A full fetch uses the partitions in the request, and an incremental fetch uses those of its
    /// session.
    ///
    /// # Errors
    /// The session is unknown, or the request's epoch or use of topic ids does not match it. Clients then send a full
    /// fetch.
    pub(super) fn begin<'a>(
        &'a self,
        ctx: &'a Context,
        request: &mut FetchRequest,
        version: i16,
    ) -> Result<Fetch<'a>, ErrorCode> {
        let principal = &ctx.caller.principal;
        let fetch = |kind, id, session, is_repeatable| Fetch { sessions: self, ctx, kind, is_repeatable, id, session };
        let topics = std::mem::take(&mut request.topics);
        let id = request.session_id;
        let epoch = request.session_epoch;
        let is_cacheable = topics.iter().all(|topic| topic.topic.len() <= MAX_NAME_BYTES);
        if matches!(epoch, FIRST | NONE) {
            if id != 0 {
                let mut all = self.all.lock();
                if all.by_id.get(&id).is_some_and(|found| found.owner == *principal) {
                    all.remove(id);
                }
            }
            if epoch == NONE && is_cacheable {
                return Ok(fetch(Kind::Sessionless, 0, LastFetch::resume(ctx, request, topics, version), true));
            }
            let partitions = Partitions::new(topics, version);
            let is_first = epoch == FIRST
                && is_cacheable
                && partitions.len() > 0
                && self.all.lock().make_space(self.capacity, partitions.len(), Instant::now());
            let kind =
                if is_first { Kind::First { has_topic_ids: version >= TOPIC_IDS_FROM } } else { Kind::Sessionless };
            let mut session = Session { partitions, watches: is_first, ..Session::default() };
            session.revalidate(ctx, request, version);
            return Ok(fetch(kind, 0, session, false));
        }
        if !is_cacheable {
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        let mut session = self.take(principal, id, epoch, version >= TOPIC_IDS_FROM)?;
        let forgotten = std::mem::take(&mut request.forgotten_topics_data);
        for number in session.partitions.update(topics, forgotten, version) {
            session.waiter.forget(number);
        }
        session.revalidate(ctx, request, version);
        Ok(fetch(Kind::Next, id, session, false))
    }

    fn take(&self, principal: &Principal, id: i32, epoch: i32, has_topic_ids: bool) -> Result<Session, ErrorCode> {
        let mut all = self.all.lock();
        let found = all.by_id.get_mut(&id).filter(|found| found.owner == *principal);
        let found = found.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if found.epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if found.has_topic_ids != has_topic_ids {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        let session = found.session.take().ok_or(ErrorCode::InvalidFetchSessionEpoch)?;
        found.epoch = if epoch == i32::MAX { FIRST + 1 } else { epoch + 1 };
        found.used = Instant::now();
        Ok(session)
    }

    /// Returns the number of cached sessions and the total number of partitions in those sessions.
    pub fn size(&self) -> (usize, usize) {
        let all = self.all.lock();
        (all.by_id.len(), all.partitions)
    }

    /// Caches a new session. Returns its id, or 0 if the cache is full.
    fn add(&self, owner: Principal, mut session: Session, has_topic_ids: bool) -> i32 {
        session.partitions.index();
        let partitions = session.partitions.len();
        let mut all = self.all.lock();
        if !all.make_space(self.capacity, partitions, Instant::now()) {
            return 0;
        }
        let id = loop {
            let id = random_range(1..=i32::MAX);
            if !all.by_id.contains_key(&id) {
                break id;
            }
        };
        let kept = CachedSession {
            owner,
            epoch: FIRST + 1,
            used: Instant::now(),
            has_topic_ids,
            partitions,
            session: Some(session),
        };
        all.insert(id, kept);
        id
    }

    fn put_back(&self, id: i32, session: Session) {
        let mut all = self.all.lock();
        // The session may have been evicted, or closed by its client, while this fetch was running.
        let Some(kept) = all.by_id.get_mut(&id) else { return };
        let partitions = session.partitions.len();
        kept.session = Some(session);
        if kept.partitions != partitions
            && let Some(kept) = all.remove(id)
        {
            all.insert(id, CachedSession { partitions, ..kept });
        }
        if all.partitions > all.max_partitions {
            all.remove(id);
        }
    }
}

impl AllSessions {
    fn insert(&mut self, id: i32, kept: CachedSession) {
        self.partitions += kept.partitions;
        self.by_size.insert((kept.partitions, id));
        self.by_id.insert(id, kept);
    }

    fn remove(&mut self, id: i32) -> Option<CachedSession> {
        let kept = self.by_id.remove(&id)?;
        self.partitions -= kept.partitions;
        self.by_size.remove(&(kept.partitions, id));
        Some(kept)
    }

    /// Makes space for a new session by evicting idle sessions. If that is not enough, may evict the smallest session
    /// (see `EVICTION_SIZE_RATIO`). Returns whether the new session fits.
    fn make_space(&mut self, capacity: usize, partitions: usize, now: Instant) -> bool {
        let fits = |all: &AllSessions| all.by_id.len() < capacity && all.partitions + partitions <= all.max_partitions;
        if !fits(self) && self.swept.is_none_or(|swept| now >= swept + SWEEP_INTERVAL) {
            self.swept = Some(now);
            let idle = self.by_id.iter().filter(|(_, kept)| kept.session.is_some() && now > kept.used + IDLE);
            for id in idle.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.remove(id);
            }
        }
        if !fits(self)
            && let Some(&(least, id)) = self.by_size.first()
            && partitions > least * EVICTION_SIZE_RATIO
            && self.partitions - least + partitions <= self.max_partitions
        {
            self.remove(id);
        }
        fits(self)
    }
}

impl Fetch<'_> {
    pub fn is_incremental(&self) -> bool {
        self.kind == Kind::Next
    }

    /// Whether this fetch creates or continues a session.
    pub fn is_kept(&self) -> bool {
        self.kind != Kind::Sessionless
    }

    /// Stores the session in the cache for the client's next request. Returns the session id for the response.
    pub fn close(mut self) -> i32 {
        let session = std::mem::take(&mut self.session);
        match self.kind {
            Kind::Sessionless => {
                if self.is_repeatable {
                    self.ctx.connection.last_fetch.keep(session, &self.sessions.last_fetches);
                }
                0
            }
            Kind::First { has_topic_ids } => {
                self.sessions.add(self.ctx.caller.principal.clone(), session, has_topic_ids)
            }
            Kind::Next if session.partitions.len() == 0 => 0,
            Kind::Next => {
                let id = std::mem::take(&mut self.id);
                self.sessions.put_back(id, session);
                id
            }
        }
    }
}

impl Drop for Fetch<'_> {
    fn drop(&mut self) {
        if self.id != 0 {
            self.sessions.all.lock().remove(self.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_and_much_smaller_sessions_give_way() {
        let used = Instant::now();
        // Tries to fit a session with `partitions` into a full cache of two sessions, which have been idle for `after`.
        // Returns the ids of the remaining sessions, and whether the new session fits.
        let left = |partitions, after| {
            let mut all = FetchSessions::new(2, 100 * PARTITION_BYTES).all.into_inner();
            for (id, partitions) in [(1, 5), (2, 3)] {
                all.insert(
                    id,
                    CachedSession {
                        owner: Principal::Node,
                        epoch: 1,
                        used,
                        has_topic_ids: true,
                        partitions,
                        session: Some(Session::default()),
                    },
                );
            }
            let fits = all.make_space(2, partitions, used + after);
            (all.by_size.iter().map(|(_, id)| *id).collect::<Vec<_>>(), fits)
        };
        assert_eq!(left(6, IDLE), (vec![2, 1], false));
        assert_eq!(left(7, IDLE), (vec![1], true));
        assert_eq!(left(100, IDLE), (vec![2, 1], false));
        assert_eq!(left(1, IDLE * 2), (vec![], true));
    }
}
