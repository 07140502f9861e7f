//! Limits the requests that wait in the kernel, which cgroup v2 charges to the node.
//!
//! The kernel grows a receive buffer to several MiB. That costs no memory while the node keeps up, and links with a
//! long round trip need the space. So buffers are limited only under *pressure*: when the node has fallen behind, each
//! busy connection gets an equal part of the budget.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::platform;

/// The size with which Linux creates a receive buffer. No buffer is made smaller.
const MIN_BUFFER_BYTES: usize = 128 << 10;
/// A connection that is reading checks its buffer after this many bytes.
const CHECK_BYTES: usize = 256 << 10;
/// The minimum time between two checks of a connection.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// How long pressure outlasts its cause. Shrinking a buffer can drop packets, so it must not happen often.
const PRESSURE_DURATION: Duration = Duration::from_secs(10);

/// The memory for the receive buffers of all connections.
#[derive(Default)]
pub(crate) struct ReceiveBudget {
    limit: usize,
    unread: AtomicUsize,
    connections: AtomicUsize,
    pressure_until: Mutex<Option<Instant>>,
}

impl ReceiveBudget {
    pub(crate) fn new(limit: usize) -> Arc<ReceiveBudget> {
        Arc::new(ReceiveBudget { limit, ..ReceiveBudget::default() })
    }

    /// The maximum size of a buffer, or `None` without pressure.
    fn share(&self, now: Instant, lacks_request_memory: bool) -> Option<usize> {
        let mut until = self.pressure_until.lock();
        if lacks_request_memory || self.unread.load(Relaxed) > self.limit / 2 {
            *until = Some(now + PRESSURE_DURATION);
        }
        (Some(now) < *until).then(|| (self.limit / self.connections.load(Relaxed).max(1)).max(MIN_BUFFER_BYTES))
    }
}

/// One connection's part of the [`ReceiveBudget`].
pub(super) struct ReceiveBuffer {
    budget: Arc<ReceiveBudget>,
    unread: usize,
    read_since_check: usize,
    next_check: Instant,
    /// The size that the buffer had before it was shrunk.
    tuned_bytes: Option<usize>,
}

impl ReceiveBuffer {
    pub(super) fn new(budget: Arc<ReceiveBudget>, now: Instant) -> ReceiveBuffer {
        budget.connections.fetch_add(1, Relaxed);
        ReceiveBuffer { budget, unread: 0, read_since_check: 0, next_check: now, tuned_bytes: None }
    }

    /// Records a read from the socket. Returns whether a [`check`](Self::check) is due.
    pub(super) fn on_read(&mut self, bytes: usize) -> bool {
        self.read_since_check += bytes;
        self.read_since_check >= CHECK_BYTES
    }

    pub(super) fn set_unread(&mut self, bytes: usize) {
        if bytes != self.unread {
            self.budget.unread.fetch_add(bytes.wrapping_sub(self.unread), Relaxed);
            self.unread = bytes;
        }
    }

    /// Counts the unread bytes in the socket, and shrinks or restores its buffer.
    pub(super) fn check(&mut self, socket: &TcpStream, now: Instant, lacks_request_memory: bool) -> io::Result<()> {
        if now < self.next_check {
            return Ok(());
        }
        self.next_check = now + CHECK_INTERVAL;
        self.read_since_check = 0;
        self.set_unread(rustix::io::ioctl_fionread(socket)? as usize);
        let Some(share) = self.budget.share(now, lacks_request_memory) else {
            return self.tuned_bytes.take().map_or(Ok(()), |bytes| platform::restore_receive_buffer(socket, bytes));
        };
        let bytes = SockRef::from(socket).recv_buffer_size()?;
        if bytes > share {
            platform::fix_receive_buffer(socket, share)?;
            self.tuned_bytes.get_or_insert(bytes);
        }
        Ok(())
    }
}

impl Drop for ReceiveBuffer {
    fn drop(&mut self) {
        self.set_unread(0);
        self.budget.connections.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn buffers_are_limited_only_while_the_node_is_behind() {
        let (budget, now) = (ReceiveBudget::new(16 * MIB), Instant::now());
        let mut buffers = Vec::from_iter((0..256).map(|_| ReceiveBuffer::new(budget.clone(), now)));
        buffers[0].set_unread(6 * MIB);
        assert_eq!(budget.share(now, false), None);
        buffers[99].set_unread(6 * MIB);
        assert_eq!(budget.share(now, false), Some(MIN_BUFFER_BYTES));
        buffers.truncate(16);
        assert_eq!(budget.share(now + PRESSURE_DURATION / 2, false), Some(MIB));
        assert_eq!(budget.share(now + PRESSURE_DURATION, false), None);
        assert_eq!(budget.share(now + PRESSURE_DURATION, true), Some(MIB));
    }
}
