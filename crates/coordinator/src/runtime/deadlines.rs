use std::collections::BTreeSet;

use raftsman_protocol::Str;
use raftsman_types::MonotonicTime;

/// A shard's timers, earliest first. Each timer belongs to a group id or transactional id. Setting a timer again adds a
/// second entry. To reschedule, first call `cancel` with the old deadline.
#[derive(Debug)]
pub struct Deadlines<T> {
    entries: BTreeSet<(MonotonicTime, Str, T)>,
}

impl<T> Default for Deadlines<T> {
    fn default() -> Deadlines<T> {
        Deadlines { entries: BTreeSet::new() }
    }
}

impl<T: Ord> Deadlines<T> {
    /// Sets a timer, which the state machine receives as an input at time `at`.
    pub fn set(&mut self, at: MonotonicTime, name: &Str, timer: T) {
        self.entries.insert((at, name.clone(), timer));
    }

    pub fn cancel(&mut self, at: MonotonicTime, name: &Str, timer: T) {
        self.entries.remove(&(at, name.clone(), timer));
    }

    pub(super) fn next(&self) -> Option<MonotonicTime> {
        self.entries.first().map(|(at, _, _)| *at)
    }

    /// Removes the earliest entry that is due.
    pub(super) fn pop_due(&mut self, now: MonotonicTime) -> Option<(Str, T)> {
        if self.next()? > now {
            return None;
        }
        self.entries.pop_first().map(|(_, name, timer)| (name, timer))
    }
}
