//! A cache with a budget in bytes, which evicts the least recently used entries.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

pub(crate) struct Cache<K, V> {
    budget: usize,
    state: Mutex<State<K, V>>,
}

struct State<K, V> {
    entries: BTreeMap<K, Entry<V>>,
    bytes: usize,
    uses: u64,
}

struct Entry<V> {
    value: V,
    bytes: usize,
    last_use: u64,
}

impl<K: Ord + Clone, V: Clone> Cache<K, V> {
    pub const fn new(budget: usize) -> Self {
        Self { budget, state: Mutex::new(State { entries: BTreeMap::new(), bytes: 0, uses: 0 }) }
    }

    fn lock(&self) -> MutexGuard<'_, State<K, V>> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.uses += 1;
        state
    }

    pub fn get(&self, key: &K) -> Option<V> {
        let state = &mut *self.lock();
        let entry = state.entries.get_mut(key)?;
        entry.last_use = state.uses;
        Some(entry.value.clone())
    }

    /// An entry that exceeds the budget is kept alone, until the next insertion.
    pub fn insert(&self, key: K, value: V, bytes: usize) {
        self.make_space(bytes);
        let state = &mut *self.lock();
        state.entries.entry(key).or_insert_with(|| {
            state.bytes += bytes;
            Entry { value, bytes, last_use: state.uses }
        });
    }

    pub fn make_space(&self, bytes: usize) {
        // Declared before the lock, so that the entries are freed after its release.
        let mut evicted = Vec::new();
        let state = &mut *self.lock();
        if state.bytes + bytes > self.budget {
            let mut by_age: BTreeMap<_, _> = state.entries.iter().map(|(key, it)| (it.last_use, key.clone())).collect();
            // Freeing a quarter at once spreads the cost of sorting over many insertions.
            while state.bytes + bytes > self.budget / 4 * 3
                && let Some(entry) = by_age.pop_first().and_then(|(_, key)| state.entries.remove(&key))
            {
                state.bytes -= entry.bytes;
                evicted.push(entry);
            }
        }
    }
}
