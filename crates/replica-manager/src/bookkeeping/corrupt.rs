//! Replicas whose files exist, but cannot be opened.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_log::LogError;
use raftsman_metadata::MetadataImage;
use raftsman_types::{MonotonicTime, Offset, TopicIdPartition, TopicPartition};

use crate::integrity::findings::Corruption;
use crate::partition::core::Directory;

/// A replica whose log cannot be opened.
#[derive(Clone)]
pub(crate) struct CorruptReplica {
    pub directory: Arc<Directory>,
    pub path: PathBuf,
    /// The name in `path`. The topic may since have been deleted, or undeleted under another name.
    pub name: TopicPartition,
    pub cause: OpenFailure,
}

#[derive(Clone)]
pub(crate) enum OpenFailure {
    /// The log has lost its last flushed batches.
    Corrupt,
    /// The files are intact, but contain messages of format 0 or 1 that cannot be converted. Such files are kept when
    /// the replica is copied from its leader again.
    LegacyFormat,
    /// A read has failed, and the error may be transient. If this is the partition's only replica, the broker does not
    /// report the replica as lost, and keeps trying to open it.
    Unreadable(Reopening),
}

#[derive(Clone)]
pub(crate) struct Reopening {
    pub error: LogError,
    pub due: MonotonicTime,
    pub backoff: Duration,
    /// The quarantine path for the batches that log recovery truncates. All attempts to open the replica use this path.
    pub quarantine: PathBuf,
}

impl CorruptReplica {
    pub fn reopening(&self) -> Option<&Reopening> {
        match &self.cause {
            OpenFailure::Unreadable(reopening) => Some(reopening),
            OpenFailure::Corrupt | OpenFailure::LegacyFormat => None,
        }
    }
}

/// Replicas whose logs are corrupt below the flushed offset. They are copied again from their leaders, if the
/// metadata allows it. The set also has the unreadable replicas, which the broker keeps trying to open.
pub(crate) struct CorruptReplicas(Mutex<BTreeMap<TopicIdPartition, CorruptReplica>>);

impl CorruptReplicas {
    pub fn new(replicas: BTreeMap<TopicIdPartition, CorruptReplica>) -> CorruptReplicas {
        CorruptReplicas(Mutex::new(replicas))
    }

    pub fn get(&self, at: TopicIdPartition) -> Option<CorruptReplica> {
        self.0.lock().get(&at).cloned()
    }

    pub fn contains(&self, at: TopicIdPartition) -> bool {
        self.0.lock().contains_key(&at)
    }

    /// Returns the corrupt replica that occupies `path`, if that replica belongs to a partition other than `at`.
    pub fn other_at_path(&self, at: TopicIdPartition, path: &Path) -> Option<(TopicIdPartition, CorruptReplica)> {
        let corrupt = self.0.lock();
        let in_the_way = corrupt.iter().find(|(other, replica)| **other != at && replica.path == *path);
        in_the_way.map(|(other, replica)| (*other, replica.clone()))
    }

    pub fn paths(&self) -> Vec<PathBuf> {
        self.0.lock().values().map(|replica| replica.path.clone()).collect()
    }

    /// The replicas that the broker does not try to open again.
    pub fn given_up(&self) -> Vec<TopicIdPartition> {
        self.0.lock().iter().filter(|(_, it)| it.reopening().is_none()).map(|(at, _)| *at).collect()
    }

    /// Describes each replica for the operator, with the command that resolves the corruption.
    pub fn describe(&self, image: &MetadataImage) -> Vec<Corruption> {
        let describe = |(at, replica): (&TopicIdPartition, &CorruptReplica)| {
            let topic = Arc::clone(&image.topic(at.topic_id)?.name);
            let (path, flags) = (replica.path.display(), format!("--topic {topic} --partition {}", at.partition));
            let message = match replica.reopening() {
                Some(Reopening { error, .. }) => format!(
                    "{path} cannot be opened, and the broker keeps trying: {error}; to give up all records that it \
                     cannot read, run raftsman skip-corrupt {flags} --offsets 0-{}",
                    Offset::MAX - 1
                ),
                None => format!(
                    "{path} cannot be opened, and is copied again once another broker leads the partition; if none can, \
                     run raftsman kafka-leader-election --election-type unclean {flags}"
                ),
            };
            let is_unrecoverable = replica.reopening().is_some();
            Some(Corruption { at: *at, topic, offsets: None, is_unrecoverable, message, ends_with_command: true })
        };
        self.0.lock().iter().filter_map(describe).collect()
    }

    pub fn insert(&self, at: TopicIdPartition, replica: CorruptReplica) {
        self.0.lock().insert(at, replica);
    }

    pub fn extend(&self, replicas: BTreeMap<TopicIdPartition, CorruptReplica>) {
        self.0.lock().extend(replicas);
    }

    pub fn remove(&self, at: TopicIdPartition) {
        self.0.lock().remove(&at);
    }

    /// Calls `remove_files` under the lock, and forgets the replica if that call succeeds. Returns true if the replica
    /// was forgotten or was not in the set.
    pub fn discard(&self, at: TopicIdPartition, remove_files: impl FnOnce(&CorruptReplica) -> bool) -> bool {
        let mut corrupt = self.0.lock();
        let is_gone = corrupt.get(&at).is_none_or(remove_files);
        if is_gone {
            corrupt.remove(&at);
        }
        is_gone
    }

    /// Forgets the replicas for which `stays` returns false. `stays` runs under the lock.
    pub fn retain(&self, mut stays: impl FnMut(&TopicIdPartition, &CorruptReplica) -> bool) {
        self.0.lock().retain(|at, replica| stays(at, replica));
    }

    pub fn is_unreadable(&self, at: TopicIdPartition) -> bool {
        self.0.lock().get(&at).is_some_and(|replica| replica.reopening().is_some())
    }

    pub fn unreadable_names(&self) -> Vec<TopicPartition> {
        let corrupt = self.0.lock();
        corrupt.values().filter(|replica| replica.reopening().is_some()).map(|replica| replica.name.clone()).collect()
    }

    /// Marks an unreadable replica as corrupt, so that the broker stops trying to open it and copies it from its leader
    /// instead. Returns whether the replica was unreadable.
    pub fn treat_as_corrupt(&self, at: TopicIdPartition) -> bool {
        let mut corrupt = self.0.lock();
        let Some(replica) = corrupt.get_mut(&at).filter(|replica| replica.reopening().is_some()) else { return false };
        replica.cause = OpenFailure::Corrupt;
        true
    }

    /// When the next attempt to open an unreadable replica is due.
    pub fn next_reopening(&self) -> Option<MonotonicTime> {
        self.0.lock().values().filter_map(|replica| Some(replica.reopening()?.due)).min()
    }

    pub fn due_for_reopening(&self, now: MonotonicTime) -> Vec<TopicIdPartition> {
        let is_due = |replica: &CorruptReplica| replica.reopening().is_some_and(|it| it.due <= now);
        self.0.lock().iter().filter(|(_, it)| is_due(it)).map(|(at, _)| *at).collect()
    }

    pub fn postpone_reopening(&self, at: TopicIdPartition, reopening: Reopening) {
        self.0.lock().entry(at).and_modify(|replica| replica.cause = OpenFailure::Unreadable(reopening));
    }
}
