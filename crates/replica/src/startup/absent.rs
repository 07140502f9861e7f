//! Finds replicas that the metadata assigns to this broker but that are not on its disks. Only the first metadata image
//! that contains the broker's registration is checked, because partitions that appear in later images are new.
//!
//! A missing replica that may be in a failed log directory (KIP-858) stays offline. Recreating it in another directory
//! would silently replace its data with an empty log.
//!
//! Any other missing replica was lost from a working directory, or was never created. It is not recreated while the
//! metadata lists it as leader or in the ISR or ELR, because the empty replica could be elected leader. Instead the
//! broker registers again and reports the replica as missing.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::sync::atomic::Ordering;

use raftsman_metadata::{MetadataImage, PartitionImage};
use raftsman_types::{DirectoryId, TopicIdPartition, TopicPartition};

use crate::ReplicaManager;
use crate::bookkeeping::absent::{MissingReplicas, OpenFailure, relies_on_old_files};
use crate::disk::recorded_directory;
use crate::incidents::{Incident, REPLICA_MISSING};
use crate::partition::Partition;

/// The possible location of a replica that was not found on disk.
enum ReplicaLocation {
    FailedDirectory,
    Nowhere,
}

impl ReplicaManager {
    /// Whether replicas are missing from disk although the metadata expects this broker to have their records. If so,
    /// the broker should register again and report those replicas before it is unfenced.
    pub fn has_missing(&self) -> bool {
        self.inner.absent.is_missing_some.load(Ordering::Acquire)
    }

    /// Returns the replicas that this broker has to report as missing when it registers again.
    pub fn missing(&self) -> MissingReplicas {
        self.inner.absent.missing.lock().clone()
    }

    /// Finds the replicas that `image` assigns to this broker but that are not on disk. Call it with the first image
    /// after each registration. `at_start` is true for the first call in this process, and `has_resumed` for the first
    /// call after a log directory has resumed.
    pub(crate) fn find_absent(&self, image: &MetadataImage, at_start: bool, has_resumed: bool) {
        let absent = &self.inner.absent;
        let me = self.inner.core.me();
        let mut missing = MissingReplicas::default();
        let mut in_failed = 0;
        let directory_names = LazyCell::new(|| self.replica_directory_names());
        // Whether a replica on disk already has this partition's directory name. If that replica has another topic id,
        // it may still be the missing replica, with its stored topic id corrupted.
        let is_taken = |name: &TopicPartition| directory_names.contains(OsStr::new(&name.to_string()));
        for at in self.assigned(image) {
            let Some((topic, state)) = image.topic(at.topic_id).zip(image.partition(at)) else { continue };
            let replica = self.inner.partitions.read().get(&at).cloned();
            if let Some(replica) = replica.as_ref().filter(|_| at_start || has_resumed) {
                self.check_location(replica, state, &mut missing);
            }
            let is_counted_on = state.leader == Some(me) || state.isr.contains(&me) || state.elr.contains(&me);
            if state.replicas.len() > 1
                && self.treat_as_corrupt(at)
                && (is_counted_on || state.last_known_leader == Some(me))
            {
                missing.gone.insert(at);
            }
            if replica.is_some() || self.inner.corrupt.lock().contains_key(&at) || self.is_kept(at) {
                continue;
            }
            if let ReplicaLocation::FailedDirectory = self.location_of(at, state, at_start) {
                in_failed += 1;
                continue;
            }
            let name = TopicPartition { topic: topic.name.clone(), partition: at.partition };
            if self.awaits_directory(state) {
                self.inner.core.incident(Incident::Leaderless(REPLICA_MISSING), || name.to_string());
                continue;
            }
            let has_existed = image.is_undeleted(at);
            if absent.incomplete.lock().contains(&name) && !has_existed {
                continue;
            } else if has_existed
                || absent.gone.lock().contains(&name)
                || is_taken(&name)
                || self.is_metadata_outdated()
            {
                // With outdated metadata, even a replica that looks new is treated as lost. This broker may have had
                // the replica, and deleted it after a reassignment that the metadata does not show.
                if is_counted_on || state.last_known_leader == Some(me) {
                    self.inner.core.incident(Incident::Lost, || name.to_string());
                    missing.gone.insert(at);
                }
            } else if is_counted_on {
                self.inner.core.incident(Incident::NeverCreated, || name.to_string());
                missing.unconfirmed.insert(at);
            }
        }
        self.forget_unassigned(image);
        if in_failed > 0 {
            tracing::error!(
                replicas = in_failed,
                "replicas are offline because their log directory is offline: an earlier log line has the cause"
            );
        }
        absent.set_missing(missing);
    }

    /// Stops waiting for an unreadable replica, so that it is copied from its leader. Returns whether it was unreadable.
    fn treat_as_corrupt(&self, at: TopicIdPartition) -> bool {
        let mut corrupt = self.inner.corrupt.lock();
        let Some(replica) = corrupt.get_mut(&at).filter(|replica| replica.reopening().is_some()) else { return false };
        replica.cause = OpenFailure::Corrupt;
        true
    }

    /// Checks whether a replica is in the log directory that the metadata names, or is being moved there. A replica in
    /// any other directory may be a stale copy on a reattached disk.
    fn check_location(&self, replica: &Partition, state: &PartitionImage, missing: &mut MissingReplicas) {
        let absent = &self.inner.absent;
        let at = replica.at;
        let me = self.inner.core.me();
        let target = self.inner.moves.copy_of(at).map(|copy| copy.directory().id);
        let is_unexpected =
            |id: &DirectoryId| ![Some(DirectoryId::ZERO), Some(replica.directory().id), target].contains(&Some(*id));
        let Some(recorded) = recorded_directory(state, me).filter(is_unexpected) else { return };
        let holders = state.holders();
        let is_outdated = absent.flushed_elsewhere.get(&(at, recorded)).is_some_and(|end| *end > replica.log_end().end);
        if self.may_be_in_failed_directory(at, state) {
            absent.displaced.lock().insert(at);
        } else if is_outdated && (holders.contains(&me) || state.last_known_leader == Some(me)) {
            self.inner
                .core
                .incident(Incident::Lost, || format!("{}, of which only an older copy is left", replica.name()));
            missing.gone.insert(at);
        } else if holders.contains(&me) && holders.len() > 1 {
            missing.unconfirmed.insert(at);
        }
    }

    /// Whether this broker may tell the controller which log directory holds the replica. Returns false while the
    /// replica may be a stale copy, because the report would make that copy eligible to lead.
    pub(crate) fn may_report_directory(&self, at: TopicIdPartition, state: &PartitionImage) -> bool {
        let mut displaced = self.inner.absent.displaced.lock();
        if state.leader.is_some() {
            displaced.remove(&at);
        }
        !displaced.contains(&at) && !self.has_missing()
    }

    /// Removes the checkpointed recovery points of replicas that were not opened at startup, if `image` no longer
    /// assigns them to this broker.
    fn forget_unassigned(&self, image: &MetadataImage) {
        let is_assigned = |name: &TopicPartition| {
            let state = image.topic_by_name(&name.topic).and_then(|topic| topic.partition(name.partition));
            state.is_some_and(|state| state.has_replica(self.inner.core.me()))
        };
        let corrupt = self.inner.corrupt.lock();
        let unreadable = corrupt.values().filter(|replica| replica.reopening().is_some());
        let unreadable = Vec::from_iter(unreadable.map(|replica| replica.name.clone()));
        drop(corrupt);
        for directory in self.inner.directories.iter() {
            let mut unopened = directory.unopened.lock();
            let count = unopened.len();
            unopened.retain(|name, _| is_assigned(name) || unreadable.contains(name));
            directory.needs_full_checkpoint.fetch_or(unopened.len() < count, Ordering::AcqRel);
        }
    }

    /// Whether a missing replica must not be recreated as an empty one. That is the case if it may
    /// be in a failed log directory (it is then marked as offline), or if the metadata expects it
    /// to have records.
    pub(crate) fn must_not_create(&self, at: TopicIdPartition, state: &PartitionImage, image: &MetadataImage) -> bool {
        if self.may_be_in_failed_directory(at, state) {
            self.inner.absent.in_failed_directory.lock().insert(at);
            return true;
        }
        if self.awaits_directory(state) {
            return true;
        }
        if relies_on_old_files(image, at, state, self.inner.core.me()) {
            self.inner.absent.files_lost.lock().insert(at);
            return true;
        }
        let missing = self.inner.absent.missing.lock();
        missing.gone.contains(&at) || missing.unconfirmed.contains(&at)
    }

    /// Whether the replica has to wait for its log directory: the metadata names a directory that this broker was
    /// started without, and the partition has no leader to copy the records from.
    fn awaits_directory(&self, state: &PartitionImage) -> bool {
        state.leader.is_none() && self.is_in_missing_directory(state)
    }

    pub(crate) fn is_in_missing_directory(&self, state: &PartitionImage) -> bool {
        let recorded = recorded_directory(state, self.inner.core.me()).filter(|id| *id != DirectoryId::ZERO);
        recorded.is_some_and(|id| self.inner.directories.iter().all(|own| own.id != id))
    }

    /// Tells the controller that a replica cannot be created, because its log directory or all log
    /// directories have failed. The controller may have elected this broker before it knew of the
    /// failure. Without the report, the partition would have no leader until this broker restarts.
    pub(crate) fn report_failed_directory(&self, at: TopicIdPartition, state: &PartitionImage) {
        let core = &self.inner.core;
        let me = core.me();
        let is_counted_on = state.leader == Some(me) || state.isr.contains(&me) || state.elr.contains(&me);
        let recorded = recorded_directory(state, me).unwrap_or(DirectoryId::ZERO);
        let directories = &self.inner.directories;
        let failed =
            directories.iter().find(|directory| directory.id == recorded).or_else(|| directories.iter().next());
        let Some(failed) = failed.filter(|directory| is_counted_on && directory.is_offline()) else { return };
        if failed.id == recorded || directories.iter().all(|directory| directory.is_offline()) {
            core.link.report_replica_directory(at, failed.id, DirectoryId::ZERO);
        }
    }

    pub(crate) fn may_be_in_failed_directory(&self, at: TopicIdPartition, state: &PartitionImage) -> bool {
        matches!(self.location_of(at, state, false), ReplicaLocation::FailedDirectory)
    }

    /// Returns whether a missing replica may be in a failed log directory, given that one has failed. If the metadata
    /// names the replica's directory, the replica may be there unless that directory is online. If the metadata names
    /// no directory, the replica may be in a failed one only if it was already missing at startup.
    fn location_of(&self, at: TopicIdPartition, state: &PartitionImage, at_start: bool) -> ReplicaLocation {
        if self.offline_directories() == 0 {
            return ReplicaLocation::Nowhere;
        }
        let directory = recorded_directory(state, self.inner.core.me()).unwrap_or(DirectoryId::ZERO);
        let is_in_failed = if directory == DirectoryId::ZERO {
            let mut directory_unknown = self.inner.absent.directory_unknown.lock();
            (at_start && directory_unknown.insert(at)) || directory_unknown.contains(&at)
        } else {
            !self.inner.directories.iter().any(|online| online.id == directory && !online.is_offline())
        };
        if is_in_failed { ReplicaLocation::FailedDirectory } else { ReplicaLocation::Nowhere }
    }

    /// The names of the directories of all replicas on this broker.
    fn replica_directory_names(&self) -> BTreeSet<OsString> {
        let name = |path: &Path| path.file_name().map(OsStr::to_owned);
        let whole: Vec<_> = self.inner.partitions.read().values().filter_map(|replica| name(&replica.path())).collect();
        whole.into_iter().chain(self.inner.corrupt.lock().values().filter_map(|replica| name(&replica.path))).collect()
    }
}
