//! Remembers which limits keep rejecting or delaying new connections, for health checks.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::task::unconstrained;
use raftsman_env::time::timeout;
use raftsman_types::{MonotonicTime, Recurrence, Streaks};

use crate::clock::monotonic_time;

/// A connection that waits this long for one limit counts as locked out, because all others queue behind it.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(2);
/// Further addresses are not tracked.
const MAX_ADDRESSES: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConnectionLimit {
    /// `max.connections`.
    Total,
    /// `listener.name.NAME.max.connections`.
    Listener,
    /// `max.connection.creation.rate`, of the broker or the listener.
    CreationRate,
    /// `max.connections.per.ip`.
    PerAddress,
    /// The default of `max.connections.per.ip`, which is half of `max.connections`.
    DerivedPerAddress,
    /// The address's entry in `max.connections.per.ip.overrides`.
    AddressOverride,
    /// `max.connections.per.ip` is 0 for the address, so the operator wants it rejected.
    BannedAddress,
    /// The quota `connection_creation_rate`.
    AddressRate,
    /// The limits of the controller listener.
    Controller,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LimitEffect {
    Delays,
    LocksOut,
    /// Locks out one address.
    Rejects(IpAddr),
}

/// A limit that keeps affecting the new connections of a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortage {
    pub listener: Arc<str>,
    pub limit: ConnectionLimit,
    pub effect: LimitEffect,
    pub age: Duration,
}

/// How much of a limit on open connections is in use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectionUsage {
    /// The lowercase name of a listener, or `None` for `max.connections`.
    pub listener: Option<String>,
    pub open: usize,
    pub limit: usize,
}

/// A listener, its limit, and what that limit does to clients.
type StreakKey = (Arc<str>, ConnectionLimit, LimitEffect);

pub(crate) struct Shortages {
    of_listeners: Mutex<Streaks<StreakKey>>,
    of_addresses: Mutex<Streaks<StreakKey>>,
}

impl Default for Shortages {
    fn default() -> Shortages {
        let [of_listeners, of_addresses] = [usize::MAX, MAX_ADDRESSES].map(|most| Mutex::new(Streaks::new(most)));
        Shortages { of_listeners, of_addresses }
    }
}

impl Shortages {
    pub(crate) fn record_rejection(&self, listener: &Arc<str>, limit: ConnectionLimit, address: IpAddr) {
        let effect = match limit {
            ConnectionLimit::Total | ConnectionLimit::Listener => LimitEffect::LocksOut,
            _ => LimitEffect::Rejects(address.to_canonical()),
        };
        self.record(monotonic_time(), listener, limit, effect);
    }

    /// Awaits `admission`, and records it if `limit` makes the connection wait.
    pub(crate) async fn wait<T>(
        &self,
        listener: &Arc<str>,
        limit: ConnectionLimit,
        admission: impl Future<Output = T>,
    ) -> T {
        // Without `unconstrained`, Tokio's cooperative scheduling would look like a wait.
        let mut admission = pin!(unconstrained(admission));
        tokio::select! {
            biased;
            admitted = &mut admission => return admitted,
            () = std::future::ready(()) => self.record(monotonic_time(), listener, limit, LimitEffect::Delays),
        }
        loop {
            match timeout(MAX_WAIT, &mut admission).await {
                Ok(admitted) => return admitted,
                Err(_) => self.record(monotonic_time(), listener, limit, LimitEffect::LocksOut),
            }
        }
    }

    fn record(&self, now: MonotonicTime, listener: &Arc<str>, limit: ConnectionLimit, effect: LimitEffect) {
        let streaks = if matches!(effect, LimitEffect::Rejects(_)) { &self.of_addresses } else { &self.of_listeners };
        streaks.lock().record(now, Recurrence::RETRIES, (listener.clone(), limit, effect), ());
    }

    /// Sorted by listener and limit.
    pub(crate) fn lasting(&self, now: MonotonicTime) -> Vec<Shortage> {
        let mut lasting = Vec::new();
        for streaks in [&self.of_listeners, &self.of_addresses] {
            lasting.extend(streaks.lock().lasting(now).map(|((listener, limit, effect), streak)| Shortage {
                listener: listener.clone(),
                limit: *limit,
                effect: *effect,
                age: now.since(streak.since),
            }));
        }
        lasting.sort_by_key(|it| (it.listener.clone(), it.limit));
        lasting
    }

    #[cfg(test)]
    pub(crate) fn has_recorded(&self, limit: ConnectionLimit, effect: LimitEffect) -> bool {
        let has = |streaks: &Mutex<Streaks<StreakKey>>| {
            streaks.lock().current(monotonic_time()).any(|(key, _)| (key.1, key.2) == (limit, effect))
        };
        has(&self.of_listeners) || has(&self.of_addresses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_addresses_use_bounded_memory_and_hide_no_full_listener() {
        let (shortages, listener) = (Shortages::default(), Arc::from("A"));
        let at = |seconds: u64| MonotonicTime::from_millis(1000 * seconds);
        for now in [0, 10, 20].map(at) {
            for last in 0..=255 {
                let effect = LimitEffect::Rejects([192, 0, 2, last].into());
                shortages.record(now, &listener, ConnectionLimit::PerAddress, effect);
            }
            shortages.record(now, &listener, ConnectionLimit::Total, LimitEffect::LocksOut);
        }
        let lasting = shortages.lasting(at(21));
        assert_eq!((lasting.len(), lasting[0].limit), (MAX_ADDRESSES + 1, ConnectionLimit::Total));
        assert_eq!(shortages.lasting(at(60)), []);
    }
}
