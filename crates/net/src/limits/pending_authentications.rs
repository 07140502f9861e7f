use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep, timeout_at};
use tokio::sync::oneshot;

use crate::handshake_threads::HandshakeThreads;

/// How long an authenticating connection is safe from eviction.
const MIN_STAY: Duration = Duration::from_secs(2);
/// How often a listener checks for a free slot while it is at its limit of unauthenticated connections.
const RETRY: Duration = Duration::from_millis(5);

/// Returns how long a connection that has sent nothing is safe from eviction. The time should cover a newly started
/// JVM, which needs about 200 ms to send its first bytes. It grows with `limit`, the maximum number of unauthenticated
/// connections: with few slots, each must be freed sooner for a full accept queue to drain in about a second.
fn shortest_silent_stay(limit: usize) -> Duration {
    Duration::from_millis(limit.clamp(100, 500) as u64)
}

/// The connections of a listener that have not completed TLS and authentication. When their number reaches the limit,
/// the oldest connection is evicted, so that unauthenticated clients cannot lock others out. Silent connections, which
/// have sent nothing, are evicted first. Every connection is safe from eviction for a grace period. That period is
/// shorter for silent connections, because new clients wait in the accept queue until a slot is free.
#[derive(Clone, Default)]
pub(crate) struct PendingAuthentications(Arc<Mutex<PendingSlots>>);

#[derive(Default)]
struct PendingSlots {
    next: u64,
    by_age: BTreeMap<u64, (Instant, oneshot::Sender<()>)>,
    /// The connections in `by_age` that are evicted first: those that have not begun TLS or authentication, and those
    /// whose authentication was rejected.
    silent: BTreeSet<u64>,
}

impl PendingSlots {
    /// Evicts the connection `number` if it was accepted at least `stay` ago. Returns whether it was evicted.
    fn displace(&mut self, number: u64, stay: Duration, now: Instant) -> bool {
        let is_due = self.by_age.get(&number).is_some_and(|(began, _)| *began + stay <= now);
        if is_due && let Some(displace) = self.remove(number) {
            // Ignore a failed send, which means that the connection is already closing.
            let _ = displace.send(());
        }
        is_due
    }

    fn remove(&mut self, number: u64) -> Option<oneshot::Sender<()>> {
        self.silent.remove(&number);
        self.by_age.remove(&number).map(|(_, displace)| displace)
    }
}

/// The slot of an unauthenticated connection, dropped once the client has authenticated.
pub(crate) struct PendingAuthentication {
    number: u64,
    all: PendingAuthentications,
}

/// Signals that an unauthenticated connection has timed out or was evicted.
pub(crate) struct AuthenticationDeadline {
    began: Instant,
    displaced: oneshot::Receiver<()>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Overdue {
    #[error("handshake and authentication were not complete after {0:?}")]
    Late(Duration),
    #[error("too many connections are unauthenticated, and this was the oldest")]
    Displaced,
}

impl PendingAuthentications {
    /// Evicts unauthenticated connections as their grace periods end, until fewer than `limit` are left.
    ///
    /// While the handshake threads have a backlog, only connections that have sent nothing are evicted. Otherwise, in a
    /// connection storm, every client would be evicted before its handshake could run.
    pub(crate) async fn make_space(&self, limit: usize, handshakes: &HandshakeThreads) {
        let without_handshakes = async {
            while !self.displace_silent(limit, Instant::now()) {
                sleep(RETRY).await;
            }
        };
        let after_handshakes = async {
            handshakes.catch_up().await;
            while !self.try_make_space(limit, Instant::now()) {
                sleep(RETRY).await;
                handshakes.catch_up().await;
            }
        };
        tokio::select! {
            biased;
            () = without_handshakes => {}
            () = after_handshakes => {}
        }
    }

    /// Like [`make_space`](PendingAuthentications::make_space), but may return without a free slot: it does not wait
    /// until a connection that has begun to authenticate can be evicted. The next connection in the accept queue may
    /// come from a broker, whose connect timeout could expire during such a wait.
    pub(crate) async fn make_space_soon(&self, limit: usize, handshakes: &HandshakeThreads) {
        while !self.displace_silent(limit, Instant::now()) {
            let silent = self.0.lock().silent.len();
            if silent < limit / 2 {
                handshakes.catch_up().await;
                self.try_make_space(limit, Instant::now());
                return;
            }
            sleep(RETRY).await;
        }
    }

    /// Evicts connections that have sent nothing, and returns whether a slot is free. Evicts nothing while such
    /// connections hold less than half of the slots, because they are then probably just slow clients.
    fn displace_silent(&self, limit: usize, now: Instant) -> bool {
        let mut slots = self.0.lock();
        while slots.by_age.len() >= limit
            && slots.silent.len() >= limit / 2
            && let Some(oldest) = slots.silent.first().copied()
            && slots.displace(oldest, shortest_silent_stay(limit), now)
        {}
        slots.by_age.len() < limit
    }

    fn try_make_space(&self, limit: usize, now: Instant) -> bool {
        let mut slots = self.0.lock();
        while slots.by_age.len() >= limit
            && let Some(oldest) = slots.by_age.keys().next().copied()
            && slots.displace(oldest, MIN_STAY, now)
        {}
        slots.by_age.len() < limit
    }

    pub(crate) fn enter(&self) -> (PendingAuthentication, AuthenticationDeadline) {
        let began = Instant::now();
        let (displace, displaced) = oneshot::channel();
        let mut slots = self.0.lock();
        let number = slots.next;
        slots.next += 1;
        slots.by_age.insert(number, (began, displace));
        slots.silent.insert(number);
        (PendingAuthentication { number, all: self.clone() }, AuthenticationDeadline { began, displaced })
    }
}

impl PendingAuthentication {
    /// Sets whether the connection counts as silent, in which case it is evicted first and after a shorter grace
    /// period. New connections start as silent.
    pub(crate) fn set_silent(&self, is_silent: bool) {
        let mut slots = self.all.0.lock();
        if is_silent && slots.by_age.contains_key(&self.number) {
            slots.silent.insert(self.number);
        } else {
            slots.silent.remove(&self.number);
        }
    }
}

impl Drop for PendingAuthentication {
    fn drop(&mut self) {
        self.all.0.lock().remove(self.number);
    }
}

impl AuthenticationDeadline {
    /// Waits until the connection is evicted or exceeds the `allowed` time for authentication. Never completes if the
    /// client authenticates first, which drops its [`PendingAuthentication`].
    pub(crate) async fn passed(self, allowed: Duration) -> Overdue {
        match timeout_at(self.began + allowed, self.displaced).await {
            Ok(Ok(())) => Overdue::Displaced,
            Ok(Err(_)) => std::future::pending().await,
            Err(_) => Overdue::Late(allowed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_oldest_makes_space_after_its_shortest_stay() {
        let pending = PendingAuthentications::default();
        let before = Instant::now();
        let ((_first, first_deadline), (second, _)) = (pending.enter(), pending.enter());
        assert!(pending.try_make_space(3, before) && !pending.try_make_space(2, before));
        assert!(pending.try_make_space(2, Instant::now() + MIN_STAY));
        assert_eq!(first_deadline.passed(Duration::from_secs(3600)).await, Overdue::Displaced);
        assert!(!pending.try_make_space(1, before));
        drop(second);
        assert!(pending.try_make_space(1, before));
    }

    #[tokio::test]
    async fn silent_connections_go_first_and_sooner_while_they_hold_half_of_the_places() {
        let (pending, before) = (PendingAuthentications::default(), Instant::now());
        let slots = [(); 4].map(|()| pending.enter().0);
        let left = || pending.0.lock().by_age.keys().copied().collect::<Vec<_>>();
        let soon = Instant::now() + shortest_silent_stay(4);
        assert!(!pending.displace_silent(4, before));
        slots[..3].iter().for_each(|slot| slot.set_silent(false));
        assert!(!pending.displace_silent(4, soon), "one slow client among others");
        slots[1].set_silent(true);
        assert!(pending.displace_silent(4, soon));
        assert_eq!(left(), [0, 2, 3]);
        slots[1].set_silent(true);
        assert!(!pending.displace_silent(2, soon));
        assert_eq!(left(), [0, 2]);
    }

    #[test]
    fn a_storm_of_clients_that_are_silent_for_200_ms_loses_none() {
        let (pending, before) = (PendingAuthentications::default(), Instant::now());
        let _slots: Vec<_> = (0..300).map(|_| pending.enter()).collect();
        assert!(!pending.displace_silent(300, before + Duration::from_millis(250)));
        assert!(pending.displace_silent(300, Instant::now() + Duration::from_millis(300)));
    }

    #[tokio::test]
    async fn brokers_do_not_wait_behind_authentications_that_have_begun() {
        let (pending, handshakes) = (PendingAuthentications::default(), HandshakeThreads::for_listeners());
        let slots = [(); 4].map(|()| pending.enter().0);
        slots.iter().for_each(|slot| slot.set_silent(false));
        for (number, (began, _)) in &mut pending.0.lock().by_age {
            *began = if *number == 0 { *began - MIN_STAY } else { *began + Duration::from_secs(3600) };
        }
        raftsman_env::time::timeout(Duration::from_secs(60), pending.make_space_soon(2, &handshakes)).await.unwrap();
        assert_eq!(pending.0.lock().by_age.keys().copied().collect::<Vec<_>>(), [1, 2, 3]);
    }

    #[tokio::test]
    async fn only_silent_connections_make_space_while_handshakes_wait_for_their_threads() {
        let (pending, handshakes) = (PendingAuthentications::default(), HandshakeThreads::for_listeners());
        let ((slot, deadline), _silent) = (pending.enter(), pending.enter());
        slot.set_silent(false);
        pending.0.lock().by_age.values_mut().for_each(|(began, _)| *began -= MIN_STAY);
        let work = handshakes.occupy();
        raftsman_env::time::timeout(Duration::from_secs(60), pending.make_space(2, &handshakes)).await.unwrap();
        let mut space = std::pin::pin!(pending.make_space(1, &handshakes));
        assert!(raftsman_env::time::timeout(RETRY * 4, &mut space).await.is_err());
        drop(work);
        space.await;
        assert_eq!(deadline.passed(Duration::from_secs(3600)).await, Overdue::Displaced);
    }
}
