use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftsman_testkit::try_wait_until;

/// The durations of the clients' operations. Each belongs to a lane, which is a partition or a
/// client. Clones share the data.
#[derive(Debug, Clone)]
pub struct Waits {
    lanes: usize,
    inner: Arc<Mutex<WaitLog>>,
}

#[derive(Debug, Default)]
struct WaitLog {
    /// For each lane, the latest start of a successful operation.
    latest: BTreeMap<usize, Instant>,
    /// The lane, the start and the end of each successful operation.
    ended: Vec<(usize, Instant, Instant)>,
}

impl Waits {
    pub fn of(lanes: usize) -> Waits {
        Waits { lanes, inner: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, WaitLog> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a successful operation that has just ended.
    pub fn done(&self, lane: usize, begun: Instant) {
        self.done_at(lane, begun, Instant::now());
    }

    /// Adds a successful operation.
    pub fn done_at(&self, lane: usize, begun: Instant, ended: Instant) {
        let mut inner = self.lock();
        let latest = inner.latest.entry(lane).or_insert(begun);
        *latest = begun.max(*latest);
        inner.ended.push((lane, begun, ended));
    }

    /// The longest duration of an operation that ended after `since`.
    pub fn longest_since(&self, since: Instant) -> Duration {
        let all: Vec<usize> = (0..self.lanes).collect();
        self.longest_in(&all, since)
    }

    /// The same for each lane, in milliseconds.
    pub fn by_lane_since(&self, since: Instant) -> Vec<u128> {
        (0..self.lanes).map(|lane| self.longest_in(&[lane], since).as_millis()).collect()
    }

    /// The longest duration of an operation in these lanes that ended after `since`.
    pub fn longest_in(&self, lanes: &[usize], since: Instant) -> Duration {
        let inner = self.lock();
        let late = inner.ended.iter().filter(|(lane, _, ended)| *ended > since && lanes.contains(lane));
        late.map(|(_, begun, ended)| *ended - *begun).max().unwrap_or_default()
    }

    /// Waits until an operation that was started after this call has succeeded in every lane.
    ///
    /// # Errors
    /// This takes longer than `at_most`.
    pub fn wait_for_every_lane(&self, at_most: Duration) -> Result<(), String> {
        let now = Instant::now();
        try_wait_until("every client to go on", at_most, || self.behind(now).is_empty())
            .map_err(|error| format!("{error}; {:?} of {} stand still", self.behind(now), self.lanes))
    }

    /// The lanes without a successful operation that was started after `then`.
    pub fn behind(&self, then: Instant) -> Vec<usize> {
        let inner = self.lock();
        let is_past = |lane: &usize| inner.latest.get(lane).is_some_and(|latest| *latest > then);
        (0..self.lanes).filter(|lane| !is_past(lane)).collect()
    }
}
