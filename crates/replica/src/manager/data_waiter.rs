use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};

use raftsman_types::TopicIdPartition;

use crate::ReplicaManager;
use crate::partition::Partition;
use crate::requests::waiters::ChangedPartitions;

/// Hears of new records in partitions, for a long poll or for all fetches of a session. Each
/// partition has a number that the reader chooses.
#[derive(Default)]
pub struct DataWaiter {
    changed: Arc<ChangedPartitions>,
    watched: HashMap<u32, Arc<Partition>>,
}

/// Reports other news than commits about one partition of a [`DataWaiter`].
#[derive(Clone)]
pub struct DataWaker {
    changed: Weak<ChangedPartitions>,
    number: u32,
}

impl DataWaker {
    /// Does nothing if the waiter was dropped.
    pub fn send(&self) {
        if let Some(changed) = self.changed.upgrade() {
            changed.add(self.number);
        }
    }
}

impl DataWaiter {
    /// From now on every commit in this partition and every change of its leader is news. Read the
    /// partition after this call: earlier commits are none.
    pub fn watch(&mut self, replicas: &ReplicaManager, at: TopicIdPartition, number: u32) {
        let found = replicas.partition(at);
        if let (Some(watched), Some(found)) = (self.watched.get(&number), &found)
            && Arc::ptr_eq(watched, found)
        {
            return;
        }
        self.forget(number);
        if let Some(found) = found {
            found.add_reader(number, &self.changed);
            self.watched.insert(number, found);
        }
    }

    pub fn sender(&self, number: u32) -> DataWaker {
        DataWaker { changed: Arc::downgrade(&self.changed), number }
    }

    pub fn forget(&mut self, number: u32) {
        if let Some(partition) = self.watched.remove(&number) {
            partition.remove_reader(number, &self.changed);
        }
    }

    /// Completes when there is news that was not taken.
    pub async fn woken(&self) {
        self.changed.arrived().await;
    }

    /// The numbers of the partitions with news since the last call. One that was forgotten can be
    /// among them.
    pub fn take_changed(&self) -> HashSet<u32> {
        self.changed.take()
    }
}

impl Drop for DataWaiter {
    fn drop(&mut self) {
        for (number, partition) in &self.watched {
            partition.remove_reader(*number, &self.changed);
        }
    }
}
