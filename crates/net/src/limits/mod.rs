//! Limits on the number, rate and source addresses of connections. This file has the limits for broker listeners.

pub(crate) mod controller;
pub(crate) mod creation_rate;
pub(crate) mod held;
pub(crate) mod pending_authentications;
mod per_address;
mod semaphore;
pub(crate) mod shortage;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raftsman_env::sync::{Mutex, RwLock};
use raftsman_env::task::unconstrained;
use raftsman_env::time::sleep;

use crate::limits::creation_rate::CreationRate;
use crate::limits::held::HeldConnections;
use crate::limits::per_address::PerAddress;
use crate::limits::semaphore::{Permit, ResizableSemaphore};
use crate::limits::shortage::{ConnectionLimit, ConnectionUsage, MAX_WAIT, Shortages};
use crate::{LimitsOfListener, NetworkConfig};

/// How many of the connection slots reserved for brokers one IP address may use, but never more than half of them.
/// Without this limit, one client could take them all: a connection holds its slot until its first bytes show that the
/// peer is not a broker.
const RESERVED_FOR_BROKERS_PER_IP: usize = 32;
/// The slots for health checks on listeners without slots for brokers. One check opens up to six connections.
const RESERVED_FOR_HEALTH_CHECKS: usize = 16;
/// The lower bound of [`ConnectionLimits::max_pending_authentications`]. That limit shrinks as the listener fills up.
/// If it became too small, a few clients that authenticate slowly could delay the connections of brokers.
const MIN_PENDING_AUTHENTICATIONS: usize = 64;

/// Limits the number of connections: in total (`max.connections`), per listener, and per address
/// (`max.connections.per.ip`). Slots are reserved, so that clients can lock out neither brokers nor health checks.
pub(crate) struct ConnectionLimits {
    clients: ResizableSemaphore,
    brokers: ResizableSemaphore,
    brokers_per_ip: usize,
    health_checks: ResizableSemaphore,
    per_ip: RwLock<PerIp>,
    all: PerAddress,
    in_reserved_slot: PerAddress,
    pub(crate) held: HeldConnections,
    pub(crate) shortages: Shortages,
    /// The limiters by lowercase listener name.
    listeners: Mutex<HashMap<String, Arc<ListenerLimiter>>>,
}

/// Enforces the limits of one listener.
pub(crate) struct ListenerLimiter {
    permits: ResizableSemaphore,
    pub(crate) rate: CreationRate,
    /// Whether no slot has been free since a connection waited in vain.
    is_locked: AtomicBool,
}

impl ListenerLimiter {
    /// The limit for which a new connection has to wait, if it has to wait.
    pub(crate) fn scarcest_limit(&self) -> ConnectionLimit {
        if self.permits.available() == 0 { ConnectionLimit::Listener } else { ConnectionLimit::Total }
    }

    fn new(limits: LimitsOfListener) -> Arc<ListenerLimiter> {
        let rate = CreationRate::new(limits.max_connection_creation_rate);
        Arc::new(ListenerLimiter {
            permits: ResizableSemaphore::new(limits.max_connections),
            rate,
            is_locked: false.into(),
        })
    }
}

/// How many connections one address may have.
struct PerIp {
    limit: usize,
    is_derived: bool,
    overrides: HashMap<IpAddr, usize>,
}

impl PerIp {
    fn of(config: &NetworkConfig) -> PerIp {
        let overrides = config.max_connections_per_ip_overrides.clone();
        PerIp { limit: config.max_connections_per_ip, is_derived: config.is_per_ip_limit_derived, overrides }
    }

    /// The number of connections that `address` may have, and the limit that sets this number.
    fn limit_of(&self, address: IpAddr) -> (usize, ConnectionLimit) {
        let (limit, source) = match self.overrides.get(&address.to_canonical()) {
            Some(limit) => (*limit, ConnectionLimit::AddressOverride),
            None if self.is_derived => (self.limit, ConnectionLimit::DerivedPerAddress),
            None => (self.limit, ConnectionLimit::PerAddress),
        };
        (limit, if limit == 0 { ConnectionLimit::BannedAddress } else { source })
    }
}

/// Permission to accept one more connection.
pub(crate) struct AcceptPermit {
    /// The permits that the connection holds. An ordinary connection holds one of the broker-wide limit and one of its
    /// listener's limit. A connection in a reserved slot holds only that slot's permit.
    slots: (Permit, Option<Permit>),
    /// Set for a reserved slot: the limit that left no ordinary slot.
    reserved_because: Option<ConnectionLimit>,
}

/// One connection's share of the connection limits (its slot), released on drop.
pub(crate) struct ConnectionPermit {
    _counted: Box<dyn Send>,
    /// See [`AcceptPermit::reserved_because`].
    pub(crate) reserved_because: Option<ConnectionLimit>,
}

impl ConnectionPermit {
    /// Wraps a permit that [`ConnectionLimits`] did not issue, such as that of the controller listener.
    pub(crate) fn counted_elsewhere(place: Box<dyn Send>) -> ConnectionPermit {
        ConnectionPermit { _counted: place, reserved_because: None }
    }

    /// Whether the slot is only for brokers and health checks.
    pub(crate) fn is_reserved(&self) -> bool {
        self.reserved_because.is_some()
    }
}

impl ConnectionLimits {
    pub(crate) fn new(config: &NetworkConfig) -> ConnectionLimits {
        let listeners = config.listeners.iter().map(|(name, limits)| (name.clone(), ListenerLimiter::new(*limits)));
        ConnectionLimits {
            listeners: Mutex::new(listeners.collect()),
            clients: ResizableSemaphore::new(config.max_connections),
            brokers: ResizableSemaphore::new(config.reserved_for_brokers),
            brokers_per_ip: RESERVED_FOR_BROKERS_PER_IP.min(config.reserved_for_brokers.div_ceil(2)),
            health_checks: ResizableSemaphore::new(RESERVED_FOR_HEALTH_CHECKS),
            per_ip: RwLock::new(PerIp::of(config)),
            all: PerAddress::default(),
            in_reserved_slot: PerAddress::default(),
            held: HeldConnections::new(config.max_connections),
            shortages: Shortages::default(),
        }
    }

    /// Applies new limits to future connections. Open connections are not closed.
    pub(crate) fn reconfigure(&self, config: &NetworkConfig) {
        self.clients.resize(config.max_connections);
        *self.per_ip.write() = PerIp::of(config);
        let mut listeners = self.listeners.lock();
        for (name, limits) in &config.listeners {
            listeners.entry(name.clone()).or_insert_with(|| ListenerLimiter::new(*limits));
        }
        for (name, listener) in listeners.iter() {
            let limits = config.listeners.get(name).copied().unwrap_or_default();
            listener.permits.resize(limits.max_connections);
            listener.rate.set(limits.max_connection_creation_rate);
        }
    }

    pub(crate) fn of_listener(&self, name: &str) -> Arc<ListenerLimiter> {
        let unlimited = || ListenerLimiter::new(LimitsOfListener::default());
        self.listeners.lock().entry(name.to_ascii_lowercase()).or_insert_with(unlimited).clone()
    }

    /// Whether more than half of `max.connections` are in use. Then connections that send nothing
    /// are closed.
    pub(crate) fn is_crowded(&self) -> bool {
        self.clients.is_crowded()
    }

    /// Returns the number of unauthenticated connections at which a listener starts to evict them, unless the
    /// configured limit is lower: half of the free connection slots, but at least `MIN_PENDING_AUTHENTICATIONS`. With a
    /// higher limit, unauthenticated connections could exhaust `max.connections` before any of them is evicted.
    pub(crate) fn max_pending_authentications(&self, listener: &ListenerLimiter) -> usize {
        (listener.permits.available().min(self.clients.available()) / 2).max(MIN_PENDING_AUTHENTICATIONS)
    }

    /// Waits until a listener may serve another connection. `with_brokers` is true for the inter-broker listener, which
    /// can also use the slots reserved for brokers. Other listeners that stay full use those for health checks, because
    /// a check would otherwise wait in the accept queue behind all other clients.
    pub(crate) async fn accept_permit(&self, listener: &ListenerLimiter, with_brokers: bool) -> Option<AcceptPermit> {
        let reserved_because = Some(listener.scarcest_limit());
        // Take the listener's permit first, so that a full listener holds no broker-wide permit while it waits.
        let for_clients = async {
            let own = listener.permits.take().await?;
            let slots = (self.clients.take().await?, Some(own));
            listener.is_locked.store(false, Ordering::Relaxed);
            Some(AcceptPermit { slots, reserved_because: None })
        };
        let reserved = async {
            if !with_brokers && !listener.is_locked.load(Ordering::Relaxed) {
                sleep(MAX_WAIT).await;
                listener.is_locked.store(true, Ordering::Relaxed);
            }
            if with_brokers { &self.brokers } else { &self.health_checks }.take().await
        };
        tokio::select! {
            biased;
            // Without `unconstrained`, Tokio's cooperative scheduling could return `Pending` although an ordinary
            // permit is free. The next branch would then win, and give a reserved slot to a client.
            permit = unconstrained(for_clients) => permit,
            permit = reserved => Some(AcceptPermit { slots: (permit?, None), reserved_because }),
        }
    }

    /// Applies `max.connections.per.ip` to an accepted connection. A connection over the limit may take a reserved
    /// slot, because it may be a health check or, on the inter-broker listener (`with_brokers`), a broker's.
    ///
    /// # Errors
    /// The limit because of which the connection must be rejected.
    pub(crate) fn admit(
        &self,
        address: IpAddr,
        permit: AcceptPermit,
        with_brokers: bool,
    ) -> Result<ConnectionPermit, ConnectionLimit> {
        let (limit, reached) = self.per_ip.read().limit_of(address);
        if limit == 0 && !with_brokers {
            return Err(reached);
        }
        if let Some(reached) = permit.reserved_because {
            return self.in_reserved_slot(address, permit, with_brokers).ok_or(reached);
        }
        if let Some(of_address) = self.all.count(address, limit) {
            return Ok(ConnectionPermit { _counted: Box::new((permit.slots, of_address)), reserved_because: None });
        }
        self.admit_reserved(address, reached, with_brokers).ok_or(reached)
    }

    /// Takes a reserved slot, if one is free.
    pub(crate) fn admit_reserved(
        &self,
        address: IpAddr,
        reached: ConnectionLimit,
        with_brokers: bool,
    ) -> Option<ConnectionPermit> {
        let slot = if with_brokers { &self.brokers } else { &self.health_checks }.try_take()?;
        self.in_reserved_slot(
            address,
            AcceptPermit { slots: (slot, None), reserved_because: Some(reached) },
            with_brokers,
        )
    }

    fn in_reserved_slot(&self, address: IpAddr, permit: AcceptPermit, with_brokers: bool) -> Option<ConnectionPermit> {
        let AcceptPermit { slots, reserved_because } = permit;
        let of_brokers =
            if with_brokers { Some(self.in_reserved_slot.count(address, self.brokers_per_ip)?) } else { None };
        let of_address = self.all.count(address, usize::MAX)?;
        Some(ConnectionPermit { _counted: Box::new((slots, of_address, of_brokers)), reserved_because })
    }

    pub(crate) fn by_address(&self) -> Vec<(IpAddr, usize)> {
        self.all.counts()
    }

    pub(crate) fn usage(&self) -> Vec<ConnectionUsage> {
        let listeners = self.listeners.lock();
        let of_listeners = listeners.iter().map(|(name, listener)| (Some(name.clone()), &listener.permits));
        let all = std::iter::once((None, &self.clients)).chain(of_listeners);
        all.map(|(listener, permits)| ConnectionUsage { listener, open: permits.taken(), limit: permits.size() })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_address_gets_half_of_a_small_broker_reserve() {
        let config = NetworkConfig { max_connections: 1, reserved_for_brokers: 4, ..NetworkConfig::default() };
        let limits = ConnectionLimits::new(&config);
        let (listener, mut places) = (limits.of_listener("A"), Vec::new());
        for (last, admitted) in [(1, true), (1, true), (1, true), (1, false), (2, true), (2, true)] {
            let permit = limits.accept_permit(&listener, true).await.expect("there is room");
            let place = limits.admit([192, 0, 2, last].into(), permit, true).ok();
            assert_eq!(place.is_some(), admitted, "after {}", places.len());
            places.extend(place);
        }
        let for_brokers: Vec<bool> = places.iter().map(ConnectionPermit::is_reserved).collect();
        assert_eq!(for_brokers, [false, true, true, true, true]);
        places.truncate(2);
        let permit = limits.accept_permit(&listener, true).await.expect("there is room again");
        assert!(limits.admit([192, 0, 2, 1].into(), permit, true).is_ok());
    }

    #[tokio::test]
    async fn a_listener_has_its_own_limit_which_can_change_and_keeps_no_broker_out() {
        let config = |max_connections| {
            let limits = LimitsOfListener { max_connections, ..LimitsOfListener::default() };
            NetworkConfig { listeners: [("outside".to_owned(), limits)].into(), ..NetworkConfig::default() }
        };
        let limits = ConnectionLimits::new(&config(1));
        let (outside, inside) = (limits.of_listener("OUTSIDE"), limits.of_listener("INSIDE"));
        let permit = async |listener, with_brokers| {
            tokio::select! {
                biased;
                permit = limits.accept_permit(listener, with_brokers) => permit,
                () = std::future::ready(()) => None,
            }
        };
        let first = permit(&outside, false).await;
        assert!(first.is_some() && permit(&outside, false).await.is_none() && permit(&inside, false).await.is_some());
        assert!(permit(&outside, true).await.is_some_and(|it| it.reserved_because == Some(ConnectionLimit::Listener)));
        limits.reconfigure(&config(2));
        let second = permit(&outside, false).await;
        assert!(second.is_some() && permit(&outside, false).await.is_none());
        limits.reconfigure(&NetworkConfig::default());
        assert!(permit(&outside, false).await.is_some());
    }
}
