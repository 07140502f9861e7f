//! Remembers which limits keep rejecting or delaying new connections, for health checks.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::task::unconstrained;
use raftsman_env::time::{Instant, timeout};

use crate::streak::Streak;

/// A connection that waits this long for one limit counts as locked out, because all others queue behind it.
const MAX_WAIT: Duration = Duration::from_secs(2);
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

#[derive(Default)]
pub(crate) struct Shortages(Mutex<BTreeMap<StreakKey, Streak>>);

impl Shortages {
    pub(crate) fn record_rejection(&self, listener: &Arc<str>, limit: ConnectionLimit, address: IpAddr) {
        let effect = match limit {
            ConnectionLimit::Total | ConnectionLimit::Listener => LimitEffect::LocksOut,
            _ => LimitEffect::Rejects(address.to_canonical()),
        };
        self.record(Instant::now(), listener, limit, effect);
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
            () = std::future::ready(()) => self.record(Instant::now(), listener, limit, LimitEffect::Delays),
        }
        loop {
            match timeout(MAX_WAIT, &mut admission).await {
                Ok(admitted) => return admitted,
                Err(_) => self.record(Instant::now(), listener, limit, LimitEffect::LocksOut),
            }
        }
    }

    fn record(&self, now: Instant, listener: &Arc<str>, limit: ConnectionLimit, effect: LimitEffect) {
        let mut streaks = self.0.lock();
        let key = (listener.clone(), limit, effect);
        if let Some(streak) = streaks.get_mut(&key) {
            return streak.record(now);
        }
        streaks.retain(|_, streak| !streak.has_ended(now));
        if streaks.len() < MAX_ADDRESSES || !matches!(effect, LimitEffect::Rejects(_)) {
            streaks.insert(key, Streak::new(now));
        }
    }

    /// Sorted by listener and limit.
    pub(crate) fn lasting(&self, now: Instant) -> Vec<Shortage> {
        let streaks = self.0.lock();
        let lasting = streaks.iter().filter_map(|((listener, limit, effect), streak)| {
            Some(Shortage { listener: listener.clone(), limit: *limit, effect: *effect, age: streak.lasting(now)? })
        });
        lasting.collect()
    }

    #[cfg(test)]
    pub(crate) fn has_recorded(&self, limit: ConnectionLimit, effect: LimitEffect) -> bool {
        self.0.lock().keys().any(|key| (key.1, key.2) == (limit, effect))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_addresses_use_bounded_memory_and_hide_no_full_listener() {
        let (shortages, listener, start) = (Shortages::default(), Arc::from("A"), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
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
