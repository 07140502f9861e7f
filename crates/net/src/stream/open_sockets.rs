use std::collections::HashSet;
use std::net::Shutdown;
use std::os::fd::{BorrowedFd, RawFd};
use std::sync::Arc;

use raftsman_env::simulation;
use raftsman_env::sync::Mutex;
use socket2::SockRef;

/// The open sockets of one network thread, so that other threads can close them.
#[derive(Default)]
pub(crate) struct OpenSockets {
    sockets: Mutex<HashSet<RawFd>>,
}

impl OpenSockets {
    /// Adds a socket to the set. The returned registration must be dropped before the socket is closed.
    pub(super) fn register(self: &Arc<Self>, descriptor: RawFd) -> Registration {
        self.sockets.lock().insert(descriptor);
        Registration { descriptor, open: Arc::clone(self) }
    }

    /// Shuts down all sockets and returns their number. Clients notice immediately, even while the network thread that
    /// owns the sockets is blocked.
    pub(crate) fn hang_up(&self) -> usize {
        let sockets = self.sockets.lock();
        for descriptor in sockets.iter() {
            if let Some(simulation) = simulation::current() {
                simulation.sockets().shutdown(*descriptor, Shutdown::Both);
                continue;
            }
            // SAFETY: every descriptor in the set is open. A descriptor is removed from the set before it is closed,
            // and removing it needs the lock that is held here.
            #[expect(unsafe_code, reason = "the descriptor belongs to a thread that stands still")]
            let socket = unsafe { BorrowedFd::borrow_raw(*descriptor) };
            if let Err(error) = SockRef::from(&socket).shutdown(Shutdown::Both) {
                // The client has already disconnected.
                tracing::debug!("a connection had ended already: {error}");
            }
        }
        sockets.len()
    }
}

pub(super) struct Registration {
    descriptor: RawFd,
    open: Arc<OpenSockets>,
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.open.sockets.lock().remove(&self.descriptor);
    }
}
