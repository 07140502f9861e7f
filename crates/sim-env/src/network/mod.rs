//! TCP between simulated processes, and its faults.
//!
//! A connection delivers bytes in order or fails. A packet that is lost or meets a cut is sent again with exponential
//! backoff, so data can arrive long after the cut has ended, and after its sender has closed the socket or died.

mod links;
mod sockets;
mod transport;

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use self::links::Links;
pub(crate) use self::sockets::Tcp;
use crate::executor::{executor, uptime};

fn with_links<T>(change: impl FnOnce(&mut Links) -> T) -> T {
    change(&mut executor().tcp.0.borrow_mut().links)
}

/// Drops the packets from one host to another.
pub fn cut(from: Ipv4Addr, to: Ipv4Addr) {
    with_links(|it| it.cuts.insert((from, to)));
}

/// Ends a [`cut`].
pub fn restore(from: Ipv4Addr, to: Ipv4Addr) {
    with_links(|it| it.cuts.remove(&(from, to)));
}

/// Drops all packets between a host and the others, or stops doing so.
pub fn set_isolated(host: Ipv4Addr, is_isolated: bool) {
    with_links(|it| if is_isolated { it.isolated.insert(host) } else { it.isolated.remove(&host) });
}

/// Drops the packets from a host to a listener.
pub fn block_port(from: Ipv4Addr, listener: SocketAddr) {
    with_links(|it| it.blocked_ports.insert((from, listener)));
}

/// Sets the range of the one-way delay between different hosts.
pub fn set_latency(latency: Range<Duration>) {
    with_links(|it| it.latency = latency);
}

/// Sets the share of packets between different hosts that are lost.
pub fn set_loss(loss: f64) {
    with_links(|it| it.loss = loss);
}

/// Ends all faults, except for stalls.
pub fn heal() {
    with_links(|it| *it = Links::default());
}

/// Delays what the matching sockets send, until `duration` has passed. `matches` gets the local and the peer's address.
pub fn stall(duration: Duration, mut matches: impl FnMut(SocketAddr, SocketAddr) -> bool) {
    let until = uptime() + duration;
    for socket in executor().tcp.0.borrow_mut().sockets.values_mut().filter(|it| matches(it.local, it.peer)) {
        socket.stalled_until = until;
    }
}

/// Resets the matching connections, as a firewall does. `matches` gets the local and the peer's address.
pub fn reset(mut matches: impl FnMut(SocketAddr, SocketAddr) -> bool) {
    let mut transport = executor().tcp.0.borrow_mut();
    let matching = transport.sockets.iter().filter(|(_, it)| matches(it.local, it.peer)).map(|(socket, _)| *socket);
    for socket in Vec::from_iter(matching) {
        transport.abort(socket);
    }
}
