//! Decides when quarantined files (corrupt replicas, and truncated or skipped records) are deleted.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::QuarantineKind;
use raftsman_log::{BatchPage, PagePosition, StorageError, last_salvageable_batch};
use raftsman_settings::node;
use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition, WallTime};

use super::entries::{Entry, reason};
use crate::ReplicaManager;
use crate::integrity::findings::QuarantineEntry;
use crate::partition::core::Directory;

/// How often quarantined files are checked for expiry.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(2);
/// How often a new copy is checked for completion, while the segments that it replaces take disk space.
const COPY_INTERVAL: Duration = Duration::from_millis(250);
const MAX_PAGE_BYTES: usize = 1 << 20;

impl ReplicaManager {
    fn quarantined(&self) -> impl Iterator<Item = (&Arc<Directory>, Entry)> {
        let online = self.inner.directories.iter().filter(|directory| !directory.is_offline());
        online.flat_map(|directory| directory.quarantine.entries().into_iter().map(move |entry| (directory, entry)))
    }

    /// How often the quarantine has to be reviewed. `None` if it is empty.
    pub(crate) fn review_interval(&self) -> Option<Duration> {
        self.quarantined()
            .map(|(_, entry)| if entry.awaits_replacement() { COPY_INTERVAL } else { EXPIRY_INTERVAL })
            .min()
    }

    fn expiry_of(&self, entry: &Entry) -> WallTime {
        let retention_ms = node::LOG_QUARANTINE_RETENTION_MS.value_in(&self.inner.core.config.file);
        WallTime(entry.files.since.0.saturating_add(retention_ms.unwrap_or(i64::MAX)))
    }

    /// How many log directories are offline, so that their quarantine is unknown.
    pub fn unknown_quarantines(&self) -> usize {
        self.inner.directories.iter().filter(|directory| directory.is_offline()).count()
    }

    /// Reads from the quarantine directory at `path`. `None` if `topic` has no such directory. Blocks on disk I/O.
    pub fn read_quarantine(
        &self,
        topic: &str,
        path: &Path,
        from: PagePosition,
    ) -> Option<Result<BatchPage, StorageError>> {
        let (directory, _) = self.quarantined().find(|(directory, entry)| {
            *self.topic_of_entry(entry) == *topic && directory.files.quarantine_path(&entry.files) == path
        })?;
        Some(BatchPage::read(&**directory.files.file_system(), path, from, MAX_PAGE_BYTES))
    }

    /// A directory's name has only the beginning of a long topic name.
    fn topic_of_entry(&self, entry: &Entry) -> Arc<str> {
        let image = self.inner.core.image();
        Arc::clone(image.topic(entry.files.at.topic_id).map_or(&entry.files.topic, |topic| &topic.name))
    }

    pub fn describe_quarantine(&self) -> Vec<QuarantineEntry> {
        let describe = |(directory, entry): (&Arc<Directory>, Entry)| QuarantineEntry {
            at: entry.files.at,
            path: directory.files.quarantine_path(&entry.files),
            bytes: entry.bytes,
            reason: reason(entry.files.kind),
            expires: self.expiry_of(&entry),
            kind: entry.files.kind.name(),
            since: entry.files.since,
            topic: self.topic_of_entry(&entry),
        };
        self.quarantined().map(describe).collect()
    }

    /// Deletes quarantined files that have expired. Also compares each former replica with the new one. Once the new
    /// replica has committed the old one's last batch, the old one is redundant. It is then deleted, but if it was
    /// corrupt, only on a full disk. A deleted topic's files are deleted if space is short. Blocks on disk I/O.
    pub(crate) fn review_quarantine(&self) {
        let core = &self.inner.core;
        for (directory, mut entry) in self.quarantined() {
            let fs = directory.files.file_system();
            let path = directory.files.quarantine_path(&entry.files);
            let is_replica = matches!(entry.files.kind, QuarantineKind::Corrupt | QuarantineKind::Replaced);
            let is_needed = is_replica && self.awaits_copy(entry.files.at);
            if is_replica && entry.last_batch.is_none() && !is_needed {
                match last_salvageable_batch(&**fs, &path) {
                    Ok(last) => entry.last_batch = last.or(Some((-1, LeaderEpoch::NONE))),
                    // An end that cannot be read is never known to be redundant.
                    Err(error) if error.is_unreadable() => entry.last_batch = Some((Offset::MAX, LeaderEpoch::NONE)),
                    Err(error) => tracing::debug!("cannot compare a quarantined replica with its copy: {error}"),
                }
            }
            let copy = self.partition(entry.files.at).filter(|_| !is_needed).zip(entry.last_batch);
            entry.is_redundant = copy.is_some_and(|(copy, (offset, epoch))| copy.has_committed(offset, epoch));
            let is_replaced = entry.is_redundant && entry.files.kind == QuarantineKind::Replaced;
            let is_deleted = core.current_image().is_some_and(|image| image.topic(entry.files.at.topic_id).is_none());
            let is_due = is_replaced
                || (is_deleted && directory.is_short_of(0))
                || (!is_needed && self.expiry_of(&entry) <= core.wall_time());
            // An operator may have removed the directory.
            if (is_due && core.deletion_permit().is_some()) || fs.exists(&path).is_ok_and(|exists| !exists) {
                directory.quarantine.release(&directory.files, &directory.retired, |it| it.files == entry.files);
                core.housekeeping.wake();
            } else {
                directory.quarantine.update(entry);
            }
        }
    }

    /// Whether this broker is assigned the partition, but has no intact, in-sync replica yet. Also true if the broker
    /// has no current metadata and so cannot tell.
    pub(super) fn awaits_copy(&self, at: TopicIdPartition) -> bool {
        let core = &self.inner.core;
        let Some(image) = core.current_image() else { return true };
        let assigned = image.partition(at).filter(|state| state.has_replica(core.me()));
        assigned.is_some_and(|state| !state.isr.contains(&core.me()) || core.findings.has_any(at))
    }
}
