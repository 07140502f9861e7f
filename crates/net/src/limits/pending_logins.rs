use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};

use crate::handshake_threads::HandshakeThreads;

/// How long a connection keeps its place even if others wait for one.
const SHORTEST_STAY: Duration = Duration::from_secs(2);
/// How often a full listener checks for a free place.
const RETRY: Duration = Duration::from_millis(5);

/// The connections of a listener that have not completed their handshake and login. When there are
/// too many, the oldest is closed, so that silent connections keep nobody out.
#[derive(Clone, Default)]
pub(crate) struct PendingLogins(Arc<Mutex<Places>>);

#[derive(Default)]
struct Places {
    next: u64,
    by_age: BTreeMap<u64, (Instant, oneshot::Sender<()>)>,
}

/// The place of one connection. It is dropped when the client is known.
pub(crate) struct PendingLogin {
    number: u64,
    all: PendingLogins,
}

/// Tells when a connection has to end because its client is not known.
pub(crate) struct LoginDeadline {
    began: Instant,
    displaced: oneshot::Receiver<()>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Overdue {
    #[error("handshake and login were not complete after {0:?}")]
    Late(Duration),
    #[error("too many connections have not logged in, and this was the oldest")]
    Displaced,
}

impl PendingLogins {
    /// Returns when fewer than `limit` are pending.
    ///
    /// Nobody is closed while handshakes wait for their threads. When thousands of clients connect
    /// at once, each would otherwise be closed before its turn, and none would get in.
    pub(crate) async fn make_room(&self, limit: usize, handshakes: &HandshakeThreads) {
        let one_has_left = async {
            while self.0.lock().by_age.len() >= limit {
                sleep(RETRY).await;
            }
        };
        let one_is_displaced = async {
            handshakes.catch_up().await;
            while !self.try_make_room(limit, Instant::now()) {
                sleep(RETRY).await;
                handshakes.catch_up().await;
            }
        };
        tokio::select! {
            biased;
            () = one_has_left => {}
            () = one_is_displaced => {}
        }
    }

    fn try_make_room(&self, limit: usize, now: Instant) -> bool {
        let mut places = self.0.lock();
        if places.by_age.len() >= limit
            && let Some(oldest) = places.by_age.first_entry().filter(|oldest| oldest.get().0 + SHORTEST_STAY <= now)
        {
            // The connection may be ending already.
            let _ = oldest.remove().1.send(());
        }
        places.by_age.len() < limit
    }

    pub(crate) fn enter(&self) -> (PendingLogin, LoginDeadline) {
        let (began, (displace, displaced)) = (Instant::now(), oneshot::channel());
        let mut places = self.0.lock();
        let number = places.next;
        places.next += 1;
        places.by_age.insert(number, (began, displace));
        (PendingLogin { number, all: self.clone() }, LoginDeadline { began, displaced })
    }
}

impl Drop for PendingLogin {
    fn drop(&mut self) {
        self.all.0.lock().by_age.remove(&self.number);
    }
}

impl LoginDeadline {
    /// Never returns once the [`PendingLogin`] is dropped.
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
    async fn the_oldest_makes_room_after_its_shortest_stay() {
        let pending = PendingLogins::default();
        let before = Instant::now();
        let ((_first, first_deadline), (second, _)) = (pending.enter(), pending.enter());
        assert!(pending.try_make_room(3, before) && !pending.try_make_room(2, before));
        assert!(pending.try_make_room(2, Instant::now() + SHORTEST_STAY));
        assert_eq!(first_deadline.passed(Duration::from_secs(3600)).await, Overdue::Displaced);
        assert!(!pending.try_make_room(1, before));
        drop(second);
        assert!(pending.try_make_room(1, before));
    }

    #[tokio::test]
    async fn nobody_makes_room_while_handshakes_wait_for_their_threads() {
        let (pending, handshakes) = (PendingLogins::default(), HandshakeThreads::default());
        let (_place, deadline) = pending.enter();
        pending.0.lock().by_age.values_mut().for_each(|(began, _)| *began -= SHORTEST_STAY);
        let work = handshakes.occupy();
        let mut room = std::pin::pin!(pending.make_room(1, &handshakes));
        assert!(tokio::time::timeout(RETRY * 4, &mut room).await.is_err());
        drop(work);
        room.await;
        assert_eq!(deadline.passed(Duration::from_secs(3600)).await, Overdue::Displaced);
    }
}
