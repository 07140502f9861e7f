//! Tells clients in a container's network from those that arrive through a published port.
//!
//! A container engine forwards a published port from the network's gateway, from an address outside of the network,
//! or (rootless Podman) from the container's own address. Other containers connect from their own addresses.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// How a client has reached this machine or container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// From the machine itself.
    Local,
    /// From a directly attached network, so the client can use the address that accepted the connection.
    Direct,
    /// Through a gateway, which may have translated the address.
    Forwarded,
}

impl Origin {
    pub(crate) fn of(client: IpAddr, local: IpAddr, routes: impl FnOnce() -> Vec<Route>) -> Origin {
        if client == local || local == Ipv4Addr::LOCALHOST {
            return Origin::Local;
        }
        let routes = routes();
        let is_attached = client.is_loopback() || routes.iter().any(|route| route.attaches(client));
        let is_gateway = routes.iter().any(|route| route.gateway == client);
        if is_attached && !is_gateway { Origin::Direct } else { Origin::Forwarded }
    }
}

/// An entry of the routing table.
pub(crate) struct Route {
    network: IpAddr,
    prefix_bits: u32,
    /// The unspecified address if the network is directly attached.
    gateway: IpAddr,
}

impl Route {
    /// Parses a line of Linux's IPv4 or IPv6 routing table. Returns `None` for the heading.
    pub(crate) fn parse(line: &str) -> Option<Route> {
        let number = |text| u32::from_str_radix(text, 16).ok();
        let v4 = |text| number(text).map(|bits| IpAddr::from(bits.to_ne_bytes()));
        let v6 = |text| u128::from_str_radix(text, 16).ok().map(|bits| IpAddr::from(Ipv6Addr::from(bits)));
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_, network, gateway, _, _, _, _, mask, _, _, _] => {
                Some(Route { network: v4(network)?, prefix_bits: number(mask)?.count_ones(), gateway: v4(gateway)? })
            }
            [network, prefix, _, _, gateway, _, _, _, _, _] => {
                Some(Route { network: v6(network)?, prefix_bits: number(prefix)?, gateway: v6(gateway)? })
            }
            _ => None,
        }
    }

    fn attaches(&self, address: IpAddr) -> bool {
        let common_bits = match (self.network, address) {
            (IpAddr::V4(network), IpAddr::V4(address)) => (network.to_bits() ^ address.to_bits()).leading_zeros(),
            (IpAddr::V6(network), IpAddr::V6(address)) => (network.to_bits() ^ address.to_bits()).leading_zeros(),
            _ => 0,
        };
        self.gateway.is_unspecified() && (1..=common_bits).contains(&self.prefix_bits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A container in 172.18.0.0/16 and fd00::/64, on a little-endian machine.
    const TABLES: &str = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
        eth0 00000000 010012AC 0003 0 0 0 00000000 0 0 0
        eth0 000012AC 00000000 0001 0 0 0 0000FFFF 0 0 0
        fd000000000000000000000000000000 40 0 00 0 100 1 0 1 eth0
        0 00 0 00 fd000000000000000000000000000001 400 1 0 3 eth0
        0 00 0 00 0 ffffffff 1 0 200200 lo";

    #[test]
    fn only_other_containers_of_the_network_are_direct() {
        for (client, local, expected) in [
            ("172.18.3.4", "172.18.0.2", Origin::Direct),
            ("172.18.0.1", "172.18.0.2", Origin::Forwarded),
            ("172.19.0.3", "172.18.0.2", Origin::Forwarded),
            ("172.18.0.2", "172.18.0.2", Origin::Local),
            ("127.0.0.1", "127.0.0.1", Origin::Local),
            ("127.0.0.1", "127.0.1.1", Origin::Direct),
            ("fd00::3", "fd00::2", Origin::Direct),
            ("fd00::1", "fd00::2", Origin::Forwarded),
            ("fd01::3", "fd00::2", Origin::Forwarded),
        ] {
            let routes = || TABLES.lines().filter_map(Route::parse).collect();
            assert_eq!(Origin::of(client.parse().unwrap(), local.parse().unwrap(), routes), expected, "{client}");
        }
    }
}
