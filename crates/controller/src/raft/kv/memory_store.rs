use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

use raftsman_env::sync::Mutex;

use super::{MetaStore, Visit, Write};

type Map = BTreeMap<Vec<u8>, Vec<u8>>;

/// An in-memory store, which can simulate a slow disk, and a power failure that loses all unsynced writes. A simulated
/// controller uses the `Arc<MemoryStore>` that is its process's substitute.
#[derive(Default)]
pub struct MemoryStore {
    /// The current and the durable content.
    state: Mutex<(Map, Map)>,
    wait_for_disk: Option<Arc<dyn Fn() + Send + Sync>>,
}

impl MemoryStore {
    /// Creates a store that calls `wait_for_disk` before and after a sync takes effect.
    pub fn with_delay(wait_for_disk: Arc<dyn Fn() + Send + Sync>) -> MemoryStore {
        MemoryStore { state: Mutex::default(), wait_for_disk: Some(wait_for_disk) }
    }

    /// Returns a copy of the store with only the synced data, as a restart would find it after a power failure.
    pub fn after_power_cut(&self) -> MemoryStore {
        let durable = self.state.lock().1.clone();
        MemoryStore { state: Mutex::new((durable.clone(), durable)), wait_for_disk: self.wait_for_disk.clone() }
    }
}

impl MetaStore for MemoryStore {
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.state.lock().0.get(key).cloned())
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
        for (key, value) in self.state.lock().0.range(from.to_vec()..to.to_vec()) {
            if let ControlFlow::Break(()) = visit(key, value) {
                break;
            }
        }
        Ok(())
    }

    fn last(&self, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        let state = self.state.lock();
        Ok(state.0.range(from.to_vec()..to.to_vec()).next_back().map(|(k, v)| (k.clone(), v.clone())))
    }

    fn write(&self, batch: Vec<Write>) -> io::Result<()> {
        let mut state = self.state.lock();
        for write in batch {
            match write {
                Write::Put(key, value) => state.0.insert(key, value),
                Write::Remove(key) => state.0.remove(&key),
            };
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let written = self.state.lock().0.clone();
        self.wait_for_disk.iter().for_each(|wait| wait());
        self.state.lock().1 = written;
        self.wait_for_disk.iter().for_each(|wait| wait());
        Ok(())
    }
}
