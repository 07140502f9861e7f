use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use raftsman_env::sync::Mutex;

/// The number of open connections per address. IPv4-mapped IPv6 addresses count as their IPv4 address.
#[derive(Debug, Default)]
pub(crate) struct PerAddress {
    open: Arc<Mutex<HashMap<IpAddr, usize>>>,
}

/// Counts one connection against its address until dropped.
#[derive(Debug)]
pub(crate) struct Counted {
    address: IpAddr,
    open: Arc<Mutex<HashMap<IpAddr, usize>>>,
}

impl PerAddress {
    /// Counts one more connection from an address. Returns `None` if the address already has `limit` connections.
    pub(crate) fn count(&self, address: IpAddr, limit: usize) -> Option<Counted> {
        let address = address.to_canonical();
        let mut open = self.open.lock();
        // Check the limit before inserting. Otherwise rejected addresses would leave entries that are never removed.
        if open.get(&address).copied().unwrap_or(0) >= limit {
            return None;
        }
        *open.entry(address).or_default() += 1;
        Some(Counted { address, open: Arc::clone(&self.open) })
    }

    pub(crate) fn counts(&self) -> Vec<(IpAddr, usize)> {
        self.open.lock().iter().map(|(address, count)| (*address, *count)).collect()
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let mut open = self.open.lock();
        if let Some(count) = open.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_a_limit_and_closed_connections_do_not_count() {
        let per_address = PerAddress::default();
        let address = "192.0.2.1".parse().unwrap();
        let (first, second) = (per_address.count(address, 2), per_address.count(address, 2));
        assert!(first.is_some() && second.is_some() && per_address.count(address, 2).is_none());
        assert!(per_address.count("192.0.2.2".parse().unwrap(), 2).is_some());
        assert!(per_address.count("::ffff:192.0.2.1".parse().unwrap(), 2).is_none(), "the same peer");
        drop(first);
        assert!(per_address.count(address, 2).is_some());
    }

    #[test]
    fn closed_and_rejected_connections_leave_no_entry() {
        let per_address = PerAddress::default();
        drop(per_address.count("192.0.2.1".parse().unwrap(), 1));
        assert!(per_address.count("192.0.2.2".parse().unwrap(), 0).is_none());
        assert!(per_address.open.lock().is_empty());
    }
}
