use std::net::IpAddr;

use super::per_address::{Counted, PerAddress};
use super::semaphore::{Permit, ResizableSemaphore};

const MAX_PER_ADDRESS: usize = 16;
const MAX_TOTAL: usize = 256;

/// Limits the connections that wait because their address exceeds `connection_creation_rate`. These connections do not
/// count against `max.connections` yet, but each uses a file descriptor.
pub(crate) struct HeldConnections {
    all: ResizableSemaphore,
    per_address: PerAddress,
}

/// The slot of one throttled connection, released on drop.
pub(crate) struct Hold {
    _counted: (Permit, Counted),
}

impl HeldConnections {
    pub(super) fn new(max_connections: usize) -> HeldConnections {
        let all = ResizableSemaphore::new(MAX_TOTAL.min(max_connections.div_ceil(16)));
        HeldConnections { all, per_address: PerAddress::default() }
    }

    pub(crate) fn hold(&self, address: IpAddr) -> Option<Hold> {
        Some(Hold { _counted: (self.all.try_take()?, self.per_address.count(address, MAX_PER_ADDRESS)?) })
    }
}
