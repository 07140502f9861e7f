use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_types::BrokerId;

use crate::raft::env::{Instant, extend};

const RECENT: Duration = Duration::from_secs(2);
const MAX_BROKERS: usize = 1024;

/// The brokers that have recently sent a request to this controller.
#[derive(Debug, Default)]
pub(in crate::raft) struct Callers(Mutex<BTreeMap<BrokerId, Instant>>);

impl Callers {
    pub fn note(&self, broker: BrokerId) {
        let mut callers = self.0.lock();
        if callers.len() < MAX_BROKERS || callers.contains_key(&broker) {
            callers.insert(broker, Instant::now());
        }
    }

    pub fn recent(&self) -> Vec<BrokerId> {
        let mut callers = self.0.lock();
        callers.retain(|_, at| at.elapsed() < extend(RECENT));
        callers.keys().copied().collect()
    }
}
