use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::ShareService;
use super::sessions::Member;

/// The share sessions of one client connection. The sessions end when the connection closes.
#[derive(Default)]
pub struct ShareConnection {
    sessions: Mutex<HashMap<Member, (ShareService, u64)>>,
    longest_lock_ms: AtomicU64,
}

impl ShareConnection {
    /// The longest duration for which records were locked over this connection. Closing the connection releases the
    /// records, so it may be idle for that long.
    pub(crate) fn longest_lock(&self) -> Duration {
        Duration::from_millis(self.longest_lock_ms.load(Ordering::Relaxed))
    }

    pub(crate) fn record_lock(&self, lock: Duration) {
        self.longest_lock_ms.fetch_max(lock.as_millis() as u64, Ordering::Relaxed);
    }

    pub(super) fn remember(&self, service: &ShareService, member: Member, id: u64) {
        let mut sessions = self.sessions.lock();
        if sessions.insert(member, (service.clone(), id)).is_none() {
            sessions.retain(|member, (service, id)| service.0.sessions.is_open(member, *id));
        }
    }
}

impl Drop for ShareConnection {
    fn drop(&mut self) {
        for (member, (service, id)) in self.sessions.get_mut().drain() {
            service.abort(&member, id);
        }
    }
}
