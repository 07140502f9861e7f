//! The list of a cluster's backups. Each backup is a snapshot of the metadata, stored as
//! `<cluster id>/backups/<time>-<metadata version>-<generation>.snapshot`.

use raftsman_types::WallTime;

use crate::{Bucket, BucketError};

/// Ordered by position in the metadata log. The time only breaks ties, because clocks jump.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotName {
    /// Increases when the metadata log goes back, because the cluster was created again with the same ID or its
    /// metadata was restored from a copy. Versions are comparable only within a generation.
    pub generation: u32,
    pub version: u64,
    pub taken_at: WallTime,
    /// Whether the key lacks a generation, as in release e4909e7. The generation is then inferred from decreases of the
    /// version.
    pub is_legacy: bool,
}

impl SnapshotName {
    /// The snapshots of a cluster, oldest first.
    ///
    /// # Errors
    /// The list request failed.
    pub async fn list(bucket: &dyn Bucket, cluster_id: &str) -> Result<Vec<SnapshotName>, BucketError> {
        let keys = bucket.list(&format!("{cluster_id}/backups")).await?;
        let parse = |key: &String| SnapshotName::parse(key).filter(|name| name.key(cluster_id) == *key);
        let mut names: Vec<SnapshotName> = keys.iter().filter_map(parse).collect();
        names.sort_unstable_by_key(|name| (name.taken_at, name.version));
        let (mut generation, mut version) = (0, 0);
        for name in names.iter_mut().filter(|name| name.is_legacy) {
            generation += u32::from(name.version < version);
            (name.generation, version) = (generation, name.version);
        }
        names.sort_unstable();
        Ok(names)
    }

    fn parse(key: &str) -> Option<SnapshotName> {
        let mut parts = key.rsplit('/').next()?.strip_suffix(".snapshot")?.split('-');
        let (taken_at, version) = (WallTime(parts.next()?.parse().ok()?), parts.next()?.parse().ok()?);
        let generation = parts.next().map(str::parse).transpose().ok()?;
        Some(SnapshotName { generation: generation.unwrap_or(0), version, taken_at, is_legacy: generation.is_none() })
    }

    pub fn key(self, cluster_id: &str) -> String {
        let generation = if self.is_legacy { String::new() } else { format!("-{}", self.generation) };
        format!("{cluster_id}/backups/{:013}-{}{generation}.snapshot", self.taken_at.0, self.version)
    }
}

/// A summary of the listed backups, which determines the objects that they protect from deletion.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ListedBackups {
    /// The lowest metadata version in the newest generation. `None` if there is no backup.
    pub(crate) oldest_version: Option<u64>,
    newest: Option<SnapshotName>,
    has_earlier_generation: bool,
}

impl ListedBackups {
    /// # Errors
    /// The list request failed.
    pub async fn load(bucket: &dyn Bucket, cluster_id: &str) -> Result<ListedBackups, BucketError> {
        let names = SnapshotName::list(bucket, cluster_id).await?;
        let earlier = names.partition_point(|name| names.last().is_some_and(|last| name.generation < last.generation));
        let oldest_version = names.get(earlier).map(|name| name.version);
        Ok(ListedBackups { oldest_version, newest: names.last().copied(), has_earlier_generation: earlier > 0 })
    }

    /// Ignores the backups if the newest snapshot is a legacy one. This is for brokers without `backup.interval.ms`.
    /// When backups were turned off, release e4909e7 deleted their objects but left their snapshots, and those
    /// snapshots must not suspend retention forever.
    #[must_use]
    pub fn without_legacy_leftovers(mut self) -> ListedBackups {
        if self.newest.is_some_and(|newest| newest.is_legacy) {
            self.oldest_version = Some(u64::MAX);
        }
        self
    }

    /// Whether a backup may refer to objects that are unknown to the metadata at `version`. Restored metadata is behind
    /// the newest backup until the first snapshot of its generation is taken.
    pub(crate) fn may_need_orphans(self, version: u64) -> bool {
        self.has_earlier_generation || self.newest.is_some_and(|newest| newest.version > version)
    }

    /// Whether a backup may refer to an object that has been unused since this metadata version.
    pub fn may_need(self, unused_since: u64) -> bool {
        self.oldest_version.is_some_and(|oldest| oldest < unused_since)
    }
}
