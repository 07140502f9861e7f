//! Decides when quarantined files (corrupt replicas, and truncated or skipped records) are deleted.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::QuarantineKind;
use raftsman_log::{BatchPage, PagePosition, StorageError, last_salvageable_batch};
use raftsman_settings::node;
use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition, WallTime};

use super::entries::{Entry, reason};
use crate::bookkeeping::directories::LogDirectories;
use crate::integrity::findings::QuarantineEntry;
use crate::partition::core::{Core, Directory};
use crate::replicas::Replicas;

/// How often quarantined files are checked for expiry.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(2);
/// How often a new copy is checked for completion, while the segments that it replaces take disk space.
const COPY_INTERVAL: Duration = Duration::from_millis(250);
const MAX_PAGE_BYTES: usize = 1 << 20;

fn quarantined(directories: &LogDirectories) -> impl Iterator<Item = (&Arc<Directory>, Entry)> {
    let online = directories.online();
    online.flat_map(|directory| directory.quarantine.entries().into_iter().map(move |entry| (directory, entry)))
}

/// How often the quarantine has to be reviewed. `None` if it is empty.
pub(crate) fn review_interval(directories: &LogDirectories) -> Option<Duration> {
    quarantined(directories)
        .map(|(_, entry)| if entry.awaits_replacement() { COPY_INTERVAL } else { EXPIRY_INTERVAL })
        .min()
}

fn expiry_of(core: &Core, entry: &Entry) -> WallTime {
    let retention_ms = node::LOG_QUARANTINE_RETENTION_MS.value_in(&core.config.file);
    WallTime(entry.files.since.0.saturating_add(retention_ms.unwrap_or(i64::MAX)))
}

/// See [`ReplicaManager::read_quarantine`](crate::ReplicaManager::read_quarantine).
pub(crate) fn read_quarantine(
    core: &Core,
    directories: &LogDirectories,
    topic: &str,
    path: &Path,
    from: PagePosition,
) -> Option<Result<BatchPage, StorageError>> {
    let (directory, _) = quarantined(directories).find(|(directory, entry)| {
        *topic_of_entry(core, entry) == *topic && directory.files.quarantine_path(&entry.files) == path
    })?;
    Some(BatchPage::read(&**directory.files.file_system(), path, from, MAX_PAGE_BYTES))
}

/// Returns the entry's topic name. Prefers the name in the metadata, because a long topic name is truncated in the name
/// of the entry's directory.
fn topic_of_entry(core: &Core, entry: &Entry) -> Arc<str> {
    let image = core.image();
    Arc::clone(image.topic(entry.files.at.topic_id).map_or(&entry.files.topic, |topic| &topic.name))
}

/// See [`ReplicaManager::describe_quarantine`](crate::ReplicaManager::describe_quarantine).
pub(crate) fn describe_quarantine(core: &Core, directories: &LogDirectories) -> Vec<QuarantineEntry> {
    let describe = |(directory, entry): (&Arc<Directory>, Entry)| QuarantineEntry {
        at: entry.files.at,
        path: directory.files.quarantine_path(&entry.files),
        bytes: entry.bytes,
        reason: reason(entry.files.kind),
        expires: expiry_of(core, &entry),
        kind: entry.files.kind.name(),
        since: entry.files.since,
        topic: topic_of_entry(core, &entry),
    };
    quarantined(directories).map(describe).collect()
}

/// Deletes quarantined files that have expired. Also compares each former replica with the new one. Once the new
/// replica has committed the former replica's last batch, the former replica is redundant and is deleted. A redundant
/// replica that was corrupt is deleted before its expiry only if the disk is full. A deleted topic's files are deleted
/// if disk space is short. Blocks on disk I/O.
pub(crate) fn review_quarantine(replicas: &Replicas) {
    let core = &replicas.core;
    for (directory, mut entry) in quarantined(&replicas.directories) {
        let fs = directory.files.file_system();
        let path = directory.files.quarantine_path(&entry.files);
        let is_replica = matches!(entry.files.kind, QuarantineKind::Corrupt | QuarantineKind::Replaced);
        let is_needed = is_replica && awaits_copy(&replicas.core, entry.files.at);
        if is_replica && entry.last_batch.is_none() && !is_needed {
            match last_salvageable_batch(&**fs, &path) {
                Ok(last) => entry.last_batch = last.or(Some((-1, LeaderEpoch::NONE))),
                // If the last batch cannot be read, use the maximum offset, so that the entry never counts as
                // redundant.
                Err(error) if error.is_unreadable() => entry.last_batch = Some((Offset::MAX, LeaderEpoch::NONE)),
                Err(error) => tracing::debug!("cannot compare a quarantined replica with its copy: {error}"),
            }
        }
        let copy = replicas.partitions.responsive(entry.files.at).filter(|_| !is_needed).zip(entry.last_batch);
        entry.is_redundant = copy.is_some_and(|(copy, (offset, epoch))| copy.repair().has_committed(offset, epoch));
        let is_replaced = entry.is_redundant && entry.files.kind == QuarantineKind::Replaced;
        let is_deleted = core.current_image().is_some_and(|image| image.topic(entry.files.at.topic_id).is_none());
        let is_due = is_replaced
            || (is_deleted && directory.is_short_of(0))
            || (!is_needed && expiry_of(&replicas.core, &entry) <= core.wall_time());
        // An operator may have removed the directory.
        if (is_due && core.deletion_permit().is_some()) || fs.exists(&path).is_ok_and(|exists| !exists) {
            directory.quarantine.release(&directory.files, &directory.removals, |it| it.files == entry.files);
            core.housekeeping.wake();
        } else {
            directory.quarantine.update(entry);
        }
    }
}

/// Whether this broker is assigned the partition, but has no intact, in-sync replica yet. Also true if the broker
/// has no current metadata and so cannot tell.
pub(super) fn awaits_copy(core: &Core, at: TopicIdPartition) -> bool {
    let Some(image) = core.current_image() else { return true };
    let assigned = image.partition(at).filter(|state| state.has_replica(core.me()));
    assigned.is_some_and(|state| !state.isr.contains(&core.me()) || core.findings.has_any(at))
}
