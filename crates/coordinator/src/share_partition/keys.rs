use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftsman_types::Offset;

/// Orders a share partition's deliveries by record key, with one queue per key hash. Only the first record of a queue
/// may be delivered. A record stays queued until the share coordinator has stored it as acknowledged or archived.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct KeyQueues {
    keys: BTreeMap<Offset, u64>,
    queues: BTreeSet<(u64, Offset)>,
}

impl KeyQueues {
    pub fn insert(&mut self, offset: Offset, key: u64) {
        self.keys.insert(offset, key);
        self.queues.insert((key, offset));
    }

    /// Removes the records at `offsets`, and returns the new heads of the queues that they were in.
    pub fn remove(&mut self, offsets: Range<Offset>) -> Vec<Offset> {
        let removed: Vec<(Offset, u64)> = self.within(offsets).collect();
        for (offset, key) in &removed {
            self.keys.remove(offset);
            self.queues.remove(&(*key, *offset));
        }
        removed.iter().filter_map(|(_, key)| self.head(*key)).collect()
    }

    /// The records among `offsets` that are not at the head of their queue.
    pub fn blocked(&self, offsets: Range<Offset>) -> Vec<Offset> {
        self.within(offsets)
            .filter(|(offset, key)| self.head(*key) != Some(*offset))
            .map(|(offset, _)| offset)
            .collect()
    }

    pub fn head_of_longest(&self) -> Option<Offset> {
        let all: Vec<&(u64, Offset)> = self.queues.iter().collect();
        let queues = all.chunk_by(|one, next| one.0 == next.0);
        queues.map(|queue| (Reverse(queue.len()), queue[0].1)).min().map(|(_, head)| head)
    }

    fn head(&self, key: u64) -> Option<Offset> {
        self.queues.range((key, Offset::MIN)..=(key, Offset::MAX)).next().map(|(_, offset)| *offset)
    }

    fn within(&self, offsets: Range<Offset>) -> impl Iterator<Item = (Offset, u64)> {
        self.keys.range(offsets.start..offsets.end.max(offsets.start)).map(|(offset, key)| (*offset, *key))
    }
}
