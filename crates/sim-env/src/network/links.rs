use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use raftsman_env::random::{random, random_range};

const LOOPBACK_LATENCY: Duration = Duration::from_micros(10);

/// The state of the paths between hosts. A host always reaches itself.
pub(super) struct Links {
    pub cuts: BTreeSet<(Ipv4Addr, Ipv4Addr)>,
    pub isolated: BTreeSet<Ipv4Addr>,
    pub blocked_ports: BTreeSet<(Ipv4Addr, SocketAddr)>,
    pub latency: Range<Duration>,
    pub loss: f64,
}

impl Default for Links {
    fn default() -> Links {
        Links {
            cuts: BTreeSet::new(),
            isolated: BTreeSet::new(),
            blocked_ports: BTreeSet::new(),
            latency: Duration::from_micros(50)..Duration::from_millis(1),
            loss: 0.0,
        }
    }
}

impl Links {
    pub fn is_open(&self, from: SocketAddr, to: SocketAddr) -> bool {
        let (IpAddr::V4(sender), IpAddr::V4(receiver)) = (from.ip(), to.ip()) else { return false };
        sender == receiver
            || !(self.cuts.contains(&(sender, receiver))
                || self.isolated.contains(&sender)
                || self.isolated.contains(&receiver)
                || self.blocked_ports.contains(&(sender, to)))
    }

    pub fn loses_packet(&self, from: SocketAddr, to: SocketAddr) -> bool {
        !self.is_open(from, to) || (self.loss > 0.0 && from.ip() != to.ip() && random::<f64>() < self.loss)
    }

    pub fn delay(&self, from: SocketAddr, to: SocketAddr) -> Duration {
        if from.ip() == to.ip() { LOOPBACK_LATENCY } else { random_range(self.latency.clone()) }
    }
}
