use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::RwLock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::per_address::{Counted, PerAddress};

/// Limits the connections to the controllers' listener.
///
/// A quarter of the connections is reserved for known addresses: those of controllers and brokers. A single unknown
/// address may use half of the unreserved connections. A single known address may use all unreserved connections and
/// half of the reserved ones.
pub struct ControllerLimiter {
    limits: Limits,
    handshake_timeout: Duration,
    for_all: Arc<Semaphore>,
    for_known: Arc<Semaphore>,
    per_address: PerAddress,
    known: RwLock<HashSet<IpAddr>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Limits {
    for_all: usize,
    for_known: usize,
    /// The limit for each unknown address.
    per_address: usize,
    /// The connection limit for each IP address that belongs to a broker or controller. It is higher than
    /// `per_address`, because all nodes may run on one host.
    per_known_address: usize,
}

impl Limits {
    fn of(max_connections: usize) -> Limits {
        let max_connections = max_connections.min(Semaphore::MAX_PERMITS);
        let for_known = max_connections / 4;
        let for_all = max_connections - for_known;
        Limits {
            for_all,
            for_known,
            per_address: for_all.div_ceil(2),
            per_known_address: max_connections - for_known / 2,
        }
    }
}

/// Holds one connection slot until dropped.
pub(crate) struct ControllerPermit {
    _permit: OwnedSemaphorePermit,
    _of_address: Counted,
}

impl ControllerLimiter {
    /// Creates a limiter. A new connection must begin HTTP/2, TLS or Kafka's protocol within `handshake_timeout`.
    pub fn new(max_connections: usize, handshake_timeout: Duration) -> ControllerLimiter {
        let limits = Limits::of(max_connections);
        ControllerLimiter {
            limits,
            handshake_timeout,
            for_all: Arc::new(Semaphore::new(limits.for_all)),
            for_known: Arc::new(Semaphore::new(limits.for_known)),
            per_address: PerAddress::default(),
            known: RwLock::default(),
        }
    }

    pub(crate) fn handshake_timeout(&self) -> Duration {
        self.handshake_timeout
    }

    /// Sets the addresses of the cluster's controllers and brokers, which may use the reserved connections.
    pub fn know(&self, addresses: impl IntoIterator<Item = IpAddr>) {
        *self.known.write() = addresses.into_iter().map(|address| address.to_canonical()).collect();
    }

    /// Admits a connection. Returns `None` if the limit for its address or the total limit is reached.
    pub(crate) fn admit(&self, address: IpAddr) -> Option<ControllerPermit> {
        let is_known = self.known.read().contains(&address.to_canonical());
        let limit = if is_known { self.limits.per_known_address } else { self.limits.per_address };
        let of_address = self.per_address.count(address, limit)?;
        let permit = match self.for_all.clone().try_acquire_owned() {
            Ok(permit) => permit,
            // A controller or broker takes a reserved slot only if no other slot is free. This saves the reserved slots
            // for when untrusted clients hold all the others.
            Err(_) if is_known => self.for_known.clone().try_acquire_owned().ok()?,
            Err(_) => return None,
        };
        Some(ControllerPermit { _permit: permit, _of_address: of_address })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limiter_of(max_connections: usize) -> ControllerLimiter {
        ControllerLimiter::new(max_connections, Duration::ZERO)
    }

    fn address(last: u8) -> IpAddr {
        [192, 0, 2, last].into()
    }

    /// Admits connections from `address` until the limiter rejects one, and returns their permits.
    fn take_all(limiter: &ControllerLimiter, address: IpAddr) -> Vec<ControllerPermit> {
        std::iter::from_fn(|| limiter.admit(address)).collect()
    }

    #[test]
    fn the_limits_leave_something_to_others() {
        let of = |max_connections| {
            let limits = Limits::of(max_connections);
            (limits.for_all, limits.for_known, limits.per_address, limits.per_known_address)
        };
        assert_eq!(of(4096), (3072, 1024, 1536, 3584));
        assert_eq!(of(32), (24, 8, 12, 28));
        assert_eq!(of(1), (1, 0, 1, 1), "a place is a place");
    }

    #[test]
    fn no_address_takes_all_connections() {
        let limiter = limiter_of(32);
        let untrusted_client = take_all(&limiter, address(1));
        assert_eq!(untrusted_client.len(), 12);
        assert_eq!(take_all(&limiter, address(2)).len(), 12);
        drop(untrusted_client);
        assert_eq!(take_all(&limiter, address(1)).len(), 12, "places come back");
    }

    #[test]
    fn untrusted_clients_of_many_addresses_leave_a_quarter_to_known_ones() {
        let limiter = limiter_of(32);
        limiter.know([address(100), address(101)]);
        let untrusted_clients: Vec<ControllerPermit> =
            (1..50).filter_map(|last| limiter.admit(address(last))).collect();
        assert_eq!(untrusted_clients.len(), 24);
        let _voter = limiter.admit("::ffff:192.0.2.100".parse().unwrap()).expect("a known address");
        assert_eq!(take_all(&limiter, address(101)).len(), 7, "and no more than there are");
    }

    #[test]
    fn a_known_address_has_space_for_a_cluster_and_leaves_space_to_the_others() {
        let limiter = limiter_of(32);
        limiter.know([address(100), address(101)]);
        let first = take_all(&limiter, address(100));
        assert_eq!(first.len(), 28);
        assert_eq!(take_all(&limiter, address(101)).len(), 4);
        limiter.know([]);
        assert!(limiter.admit(address(100)).is_none(), "known no longer");
    }

    #[test]
    fn rejected_connections_are_not_counted() {
        let limiter = limiter_of(4);
        let taken: Vec<ControllerPermit> = (1..=3).filter_map(|last| limiter.admit(address(last))).collect();
        assert_eq!(taken.len(), 3);
        for _ in 0..10 {
            assert!(limiter.admit(address(9)).is_none());
        }
        drop(taken);
        assert_eq!(take_all(&limiter, address(9)).len(), 2);
    }
}
