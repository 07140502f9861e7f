//! Replicas that are not on this broker's disks, or cannot be used. `startup::absent` finds them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_log::LogError;
use raftsman_metadata::{MetadataImage, PartitionImage, RecoveryState};
use raftsman_types::{BrokerId, DirectoryId, MonotonicTime, Offset, TopicIdPartition, TopicPartition};

use crate::partition::core::Directory;
use crate::requests::unavailable::ReplicaUnavailable;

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
    /// A read has failed, which may pass. Unless the partition has another replica, the broker does not report this one
    /// as lost, and keeps trying to open it.
    Unreadable(Reopening),
}

#[derive(Clone)]
pub(crate) struct Reopening {
    pub error: LogError,
    pub due: MonotonicTime,
    pub backoff: Duration,
    /// Where every attempt keeps the batches that its recovery truncates.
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

/// Evidence that a replica was once flushed in a log directory other than the one in which it was opened at startup.
/// Maps the replica and that other directory to the recovery point in the directory's checkpoint file.
pub(crate) type FlushedElsewhere = BTreeMap<(TopicIdPartition, DirectoryId), Offset>;

#[derive(Default)]
pub(crate) struct AbsentReplicas {
    /// Replicas that are lost although their log directory is online. Either their previously flushed files are
    /// missing, or their topic id cannot be read.
    pub gone: Mutex<BTreeSet<TopicPartition>>,
    /// Replicas with a directory but without a topic id. Their creation was interrupted and is
    /// completed later.
    pub incomplete: Mutex<BTreeSet<TopicPartition>>,
    /// Replicas that were missing at startup while a log directory was offline, and for which the metadata names no
    /// directory. They are assumed to be in the offline directory.
    pub directory_unknown: Mutex<BTreeSet<TopicIdPartition>>,
    /// Replicas that are not created because they may be in a failed directory.
    pub in_failed_directory: Mutex<BTreeSet<TopicIdPartition>>,
    /// Replicas of deleted or undeleted topics whose files are gone.
    pub files_lost: Mutex<BTreeSet<TopicIdPartition>>,
    pub flushed_elsewhere: FlushedElsewhere,
    /// Replicas that were opened in a working log directory, although the metadata assigns them to a failed directory.
    pub displaced: Mutex<BTreeSet<TopicIdPartition>>,
    pub missing: Mutex<MissingReplicas>,
    pub is_missing_some: AtomicBool,
}

/// Replicas that the metadata expects on this broker but that do not exist, and cannot be in a failed directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MissingReplicas {
    /// Replicas that are known to have existed, so their records may be lost.
    pub gone: BTreeSet<TopicIdPartition>,
    /// Replicas that are reported as missing although nothing shows that they have lost data. Such a replica was either
    /// never created, so no acknowledged record depends on it, or it exists but may be outdated.
    pub unconfirmed: BTreeSet<TopicIdPartition>,
}

/// Whether the metadata relies on this broker to have the records of a partition that was deleted and then undeleted.
/// The broker may have kept the records from before the deletion, or replicated them since. Returns false during the
/// recovery from an unclean election.
pub(crate) fn relies_on_old_files(
    image: &MetadataImage,
    at: TopicIdPartition,
    state: &PartitionImage,
    me: BrokerId,
) -> bool {
    image.is_undeleted(at) && state.recovery_state == RecoveryState::Recovered && state.holders().contains(&me)
}

impl AbsentReplicas {
    /// Returns why this broker has no replica of a partition.
    pub fn reason(&self, at: TopicIdPartition) -> ReplicaUnavailable {
        if self.in_failed_directory.lock().contains(&at) {
            ReplicaUnavailable::Offline
        } else {
            ReplicaUnavailable::NotHere
        }
    }

    /// Forgets a replica that no longer belongs on this broker.
    pub fn forget(&self, at: TopicIdPartition) {
        self.directory_unknown.lock().remove(&at);
        self.in_failed_directory.lock().remove(&at);
        self.files_lost.lock().remove(&at);
    }

    /// Clears `missing` after the broker has registered again. The set is recomputed from the metadata image that
    /// contains the new registration.
    pub fn on_registered(&self) {
        self.set_missing(MissingReplicas::default());
    }

    pub fn set_missing(&self, missing: MissingReplicas) {
        let is_some = missing != MissingReplicas::default();
        *self.missing.lock() = missing;
        self.is_missing_some.store(is_some, Ordering::Release);
    }
}
