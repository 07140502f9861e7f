//! Replicas that are not on this broker's disks, or cannot be used. `startup::absent` finds them.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use raftsman_env::sync::Mutex;
use raftsman_metadata::{MetadataImage, PartitionImage, RecoveryState};
use raftsman_types::{BrokerId, DirectoryId, Offset, PartitionEpoch, TopicIdPartition, TopicPartition};

use crate::bookkeeping::directories::LogDirectories;
use crate::bookkeeping::found::FlushedElsewhere;
use crate::disk::recorded_directory;
use crate::partition::core::Core;
use crate::requests::unavailable::ReplicaUnavailable;

#[derive(Default)]
pub(crate) struct AbsentReplicas {
    /// Replicas that are lost although their log directory is online. Either their previously flushed files are
    /// missing, or their topic id cannot be read.
    gone: Mutex<BTreeSet<TopicPartition>>,
    /// Replicas with a directory but without a topic id. Their creation was interrupted and is
    /// completed later.
    incomplete: Mutex<BTreeSet<TopicPartition>>,
    /// Replicas that were missing at startup while a log directory was offline, and for which the metadata names no
    /// directory. They are assumed to be in the offline directory.
    directory_unknown: Mutex<BTreeSet<TopicIdPartition>>,
    /// Replicas that are not created because they may be in a failed directory.
    in_failed_directory: Mutex<BTreeSet<TopicIdPartition>>,
    /// Replicas of deleted or undeleted topics whose files are gone.
    files_lost: Mutex<BTreeSet<TopicIdPartition>>,
    flushed_elsewhere: FlushedElsewhere,
    /// Replicas that were opened in a working log directory, although the metadata assigns them to a failed directory.
    displaced: Mutex<BTreeSet<TopicIdPartition>>,
    missing: Mutex<MissingReplicas>,
    is_missing_some: AtomicBool,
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

/// The possible location of a replica that was not found on disk.
pub(crate) enum ReplicaLocation {
    FailedDirectory,
    Nowhere,
}

impl AbsentReplicas {
    pub fn new(
        gone: BTreeSet<TopicPartition>,
        incomplete: BTreeSet<TopicPartition>,
        flushed_elsewhere: FlushedElsewhere,
    ) -> AbsentReplicas {
        AbsentReplicas {
            gone: Mutex::new(gone),
            incomplete: Mutex::new(incomplete),
            flushed_elsewhere,
            ..AbsentReplicas::default()
        }
    }

    pub fn is_gone(&self, name: &TopicPartition) -> bool {
        self.gone.lock().contains(name)
    }

    pub fn is_incomplete(&self, name: &TopicPartition) -> bool {
        self.incomplete.lock().contains(name)
    }

    /// Returns how far the replica was once flushed in a log directory that it was not opened in.
    pub fn flushed_in(&self, at: TopicIdPartition, directory: DirectoryId) -> Option<Offset> {
        self.flushed_elsewhere.get(&(at, directory)).copied()
    }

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

    pub fn has_missing(&self) -> bool {
        self.is_missing_some.load(Ordering::Acquire)
    }

    pub fn missing(&self) -> MissingReplicas {
        self.missing.lock().clone()
    }

    /// Adds lost replicas to those that the next registration reports.
    pub fn add_missing(&self, lost: impl Iterator<Item = TopicIdPartition>) {
        self.missing.lock().gone.extend(lost);
    }

    /// Records what was not found in a log directory that has resumed after a pause.
    pub fn on_directory_resumed(&self, gone: BTreeSet<TopicPartition>, incomplete: BTreeSet<TopicPartition>) {
        self.gone.lock().extend(gone);
        self.incomplete.lock().extend(incomplete);
        self.in_failed_directory.lock().clear();
    }

    pub fn mark_displaced(&self, at: TopicIdPartition) {
        self.displaced.lock().insert(at);
    }

    /// Whether this broker may tell the controller which log directory holds the replica. Returns false while the
    /// replica may be a stale copy, because the report would make that copy eligible to lead.
    pub fn may_report_directory(&self, at: TopicIdPartition, state: &PartitionImage) -> bool {
        let mut displaced = self.displaced.lock();
        if state.leader.is_some() {
            displaced.remove(&at);
        }
        !displaced.contains(&at) && !self.has_missing()
    }

    /// Whether a missing replica must not be recreated as an empty one. That is the case if it may
    /// be in a failed log directory (it is then marked as offline), or if the metadata expects it
    /// to have records.
    pub fn must_not_create(
        &self,
        directories: &LogDirectories,
        me: BrokerId,
        at: TopicIdPartition,
        state: &PartitionImage,
        image: &MetadataImage,
    ) -> bool {
        if self.may_be_in_failed_directory(directories, me, at, state) {
            self.in_failed_directory.lock().insert(at);
            return true;
        }
        if directories.awaits_directory(me, state) {
            return true;
        }
        if relies_on_old_files(image, at, state, me) {
            self.files_lost.lock().insert(at);
            return true;
        }
        let missing = self.missing.lock();
        missing.gone.contains(&at) || missing.unconfirmed.contains(&at)
    }

    pub fn may_be_in_failed_directory(
        &self,
        directories: &LogDirectories,
        me: BrokerId,
        at: TopicIdPartition,
        state: &PartitionImage,
    ) -> bool {
        matches!(self.location_of(directories, me, at, state, false), ReplicaLocation::FailedDirectory)
    }

    /// Returns whether a missing replica may be in a failed log directory, given that one has failed. If the metadata
    /// names the replica's directory, the replica may be there unless that directory is online. If the metadata names
    /// no directory, the replica may be in a failed one only if it was already missing at startup.
    pub fn location_of(
        &self,
        directories: &LogDirectories,
        me: BrokerId,
        at: TopicIdPartition,
        state: &PartitionImage,
        at_start: bool,
    ) -> ReplicaLocation {
        if directories.offline_count() == 0 {
            return ReplicaLocation::Nowhere;
        }
        let directory = recorded_directory(state, me).unwrap_or(DirectoryId::ZERO);
        let is_in_failed = if directory == DirectoryId::ZERO {
            let mut directory_unknown = self.directory_unknown.lock();
            (at_start && directory_unknown.insert(at)) || directory_unknown.contains(&at)
        } else {
            !directories.iter().any(|online| online.id == directory && !online.is_offline())
        };
        if is_in_failed { ReplicaLocation::FailedDirectory } else { ReplicaLocation::Nowhere }
    }

    pub fn mark_files_lost(&self, at: TopicIdPartition) {
        self.files_lost.lock().insert(at);
    }

    pub fn clear_files_lost(&self, at: TopicIdPartition) {
        self.files_lost.lock().remove(&at);
    }

    /// Returns the replicas whose files are lost although the metadata relies on them, and forgets the others.
    pub fn lost_replicas(
        &self,
        core: &Core,
        directories: &LogDirectories,
        has_files: impl Fn(TopicIdPartition) -> bool,
    ) -> Vec<(TopicIdPartition, PartitionEpoch)> {
        let mut lost = self.files_lost.lock();
        lost.extend(directories.iter().flat_map(|directory| directory.kept.take_given_up()));
        let image = core.image();
        let me = core.me();
        let relied_on = |at: &TopicIdPartition| {
            let deleted = image.deleted_partition(*at).filter(|state| state.holders().contains(&me));
            let live = image.partition(*at).filter(|state| relies_on_old_files(&image, *at, state, me));
            let state = deleted.or(live).filter(|_| !has_files(*at))?;
            Some((*at, state.partition_epoch))
        };
        let relied_on: Vec<_> = lost.iter().filter_map(relied_on).collect();
        *lost = relied_on.iter().map(|(at, _)| *at).collect();
        relied_on
    }
}
