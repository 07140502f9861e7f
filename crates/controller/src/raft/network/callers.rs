use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_net::overload::extend;
use raftsman_types::BrokerId;

const RECENT: Duration = Duration::from_secs(2);
const MAX_BROKERS: usize = 1024;

/// The brokers that have recently sent a request to this controller.
#[derive(Debug, Default)]
pub(in crate::raft) struct Callers {
    brokers: Mutex<BTreeMap<BrokerId, Instant>>,
    /// The last request for a session. Only its first heartbeat would name the broker, and a standby does not read that.
    session_request: Mutex<Option<Instant>>,
}

impl Callers {
    pub fn note(&self, broker: BrokerId) {
        let mut callers = self.brokers.lock();
        if callers.len() < MAX_BROKERS || callers.contains_key(&broker) {
            callers.insert(broker, Instant::now());
        }
    }

    pub fn note_session_request(&self) {
        *self.session_request.lock() = Some(Instant::now());
    }

    pub fn has_session_request(&self) -> bool {
        self.session_request.lock().is_some_and(|at| at.elapsed() < extend(RECENT))
    }

    pub fn recent(&self) -> Vec<BrokerId> {
        let mut callers = self.brokers.lock();
        callers.retain(|_, at| at.elapsed() < extend(RECENT));
        callers.keys().copied().collect()
    }
}
