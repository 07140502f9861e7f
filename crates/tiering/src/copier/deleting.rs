//! Deletes unused objects. No other code deletes objects of a live topic. Deletion is safe even on a leader that has
//! been deposed without knowing it, because it covers only objects that no manifest can list again and that no listed
//! backup refers to.

use std::collections::BTreeSet;

use raftsman_metadata::RemoteLogUse;
use raftsman_types::{Offset, WallTime};

use super::{CopyError, Leader, Round};
use crate::BucketError;
use crate::manifest::{Manifest, Piece, Retired, epoch_in_name, lacks_writer_id, manifest_object, offset_in_name};
use crate::object::load_page;
use crate::policy::millis;

/// The maximum delay before an object prefix is scanned for orphans. The delay avoids listing every object prefix at
/// each leader change when leaders change often, as during an upgrade.
const MAX_ORPHAN_SCAN_DELAY_MS: i64 = 600_000;

/// Pieces below the committed start offset that could not be retired, because object storage rejects writes.
#[derive(Debug, Clone, Copy)]
pub(super) struct ExpiredPieces {
    pub below: Offset,
    pub at: WallTime,
    pub unused_since: u64,
}

impl<L: Leader> Round<'_, L> {
    pub(super) async fn delete_unused(&mut self) -> Result<(), CopyError> {
        if self.local.policy.keeps_objects {
            return Ok(());
        }
        self.delete_expired().await?;
        self.delete_retired().await?;
        let wait_ms = millis(self.local.policy.delete_delay).min(MAX_ORPHAN_SCAN_DELAY_MS);
        if self.copier.has_orphans_since.is_some_and(|since| self.leader.now().0.saturating_sub(since.0) >= wait_ms) {
            self.delete_orphans().await?;
        }
        Ok(())
    }

    async fn delete_expired(&mut self) -> Result<(), CopyError> {
        let Some(ExpiredPieces { below, at, unused_since }) = self.copier.expired else { return Ok(()) };
        if at.0 <= self.deletion_cutoff_ms() && !self.leader.backups().await?.may_need(unused_since) {
            let pieces = self.pieces().await?;
            self.delete(pieces.iter().filter(|piece| piece.end <= below).flat_map(Piece::objects).collect()).await?;
            self.copier.expired = None;
        }
        Ok(())
    }

    pub(super) fn deletion_cutoff_ms(&self) -> i64 {
        self.leader.now().0.saturating_sub(millis(self.local.policy.delete_delay))
    }

    /// Deletes the retired objects whose deletion delay has elapsed. The next manifest that is written omits them.
    async fn delete_retired(&mut self) -> Result<(), CopyError> {
        let (through_ms, deleted_ms) = (self.deletion_cutoff_ms(), self.copier.deleted_through_ms);
        let oldest = self.digest().await?.retired.filter(|(at_ms, _)| *at_ms <= through_ms);
        let Some((_, unused_since)) = oldest else { return Ok(()) };
        let backups = self.leader.backups().await?;
        if backups.may_need(unused_since) {
            return Ok(());
        }
        let is_needed = |retired: &&Retired| retired.at_ms > deleted_ms && backups.may_need(retired.unused_since);
        let needed = self.manifest().await?.retired.iter().filter(is_needed);
        let through_ms = needed.map(|retired| retired.at_ms - 1).fold(through_ms, i64::min);
        let due = self.copier.deleted_through_ms.saturating_add(1)..=through_ms;
        let retired = self.manifest().await?.retired.iter();
        let due: Vec<Retired> = retired.filter(|retired| due.contains(&retired.at_ms)).cloned().collect();
        // A page is deleted after the objects that it lists, because nothing else refers to them.
        for page in due.iter().filter(|retired| retired.with_contents) {
            self.delete(self.objects_in_retired_page(&page.object).await?).await?;
        }
        self.delete(due.into_iter().map(|retired| retired.object).collect()).await?;
        (self.copier.deleted_through_ms, self.copier.digest) = (through_ms, None);
        self.digest().await.map(drop)
    }

    /// Deletes the objects that this leader or an earlier leader uploaded but did not commit.
    pub(super) async fn delete_orphans(&mut self) -> Result<(), CopyError> {
        let (listed, pieces) = (self.list_objects().await?, self.pieces().await?);
        let mut needed = pieces.iter().filter(|piece| piece.end > self.log.start).flat_map(Piece::objects);
        if self.log.usage == RemoteLogUse::Backup
            && let Some(lost) = needed.find(|object| !listed.contains(object))
        {
            return Err(BucketError::NotFound(self.key(&lost)).into());
        }
        let mut orphans = self.filter_removable(listed);
        let mut keep = |objects: Vec<String>| objects.iter().for_each(|object| _ = orphans.remove(object));
        keep(self.log.manifest.iter().map(|name| manifest_object(name)).collect());
        let manifest = self.manifest().await?.clone();
        keep(manifest.pieces.iter().chain(&pieces).flat_map(Piece::objects).collect());
        for retired in manifest.retired {
            if retired.with_contents {
                keep(self.objects_in_retired_page(&retired.object).await?);
            }
            keep(vec![retired.object]);
        }
        let may_be_only_copy = self.may_be_only_copy(&orphans, &pieces);
        orphans.retain(|object| !lacks_writer_id(object));
        if !orphans.is_empty() {
            let version = self.leader.metadata_version();
            if may_be_only_copy || self.leader.backups().await?.may_need_orphans(version) {
                self.copier.has_orphans_since = Some(self.leader.now());
                return Ok(());
            }
            // This commit fences all requests that are still in flight to the controller.
            self.commit(self.log.clone()).await?;
            self.delete(orphans.into_iter().collect()).await?;
        }
        self.copier.has_orphans_since = None;
        Ok(())
    }

    /// Whether the `unlisted` objects may contain offsets that are in neither `pieces` nor the local log.
    fn may_be_only_copy(&self, unlisted: &BTreeSet<String>, pieces: &[Piece]) -> bool {
        let extend = |end: Offset, piece: &Piece| if piece.start <= end { end.max(piece.end) } else { end };
        let has_gap = pieces.iter().fold(self.log.start, extend) < self.local.start;
        let is_beyond_end =
            |object: &String| object.ends_with(".log") && offset_in_name(object) >= Some(self.local.end);
        (has_gap && self.log.usage == RemoteLogUse::Tiered) || unlisted.iter().any(is_beyond_end)
    }

    /// Returns a successor of the committed manifest that has no pieces. If the committed manifest may be lost, the
    /// objects found under the prefix are retired instead. They are not deleted, because earlier backups still refer to
    /// them.
    pub(super) async fn retire_everything(&mut self) -> Result<Manifest, CopyError> {
        let retired = if self.copier.is_corrupt {
            let objects = self.filter_removable(self.list_objects().await?);
            let objects = objects.into_iter().filter(|object| !lacks_writer_id(object));
            objects.map(|object| Retired::new(object, false, self.retirement_time())).collect()
        } else {
            let mut manifest = self.take_manifest().await?;
            manifest.retire_all(self.retirement_time());
            manifest.retired
        };
        Ok(Manifest { retired, compacted_upto: self.local.compacted_upto, ..Manifest::default() })
    }

    /// The objects under the object prefix that any leader has written.
    pub(super) async fn list_objects(&self) -> Result<BTreeSet<String>, CopyError> {
        let (keys, prefix) = (self.leader.bucket().list(self.copier.prefix.path()).await?, self.key(""));
        let objects = keys.iter().filter_map(|key| key.strip_prefix(&prefix));
        Ok(objects.filter(|object| epoch_in_name(object).is_some()).map(str::to_owned).collect())
    }

    /// Filters out the objects of later leaders and of an unfinished replacement.
    fn filter_removable(&self, mut objects: BTreeSet<String>) -> BTreeSet<String> {
        objects.retain(|object| epoch_in_name(object) <= Some(self.copier.leader_epoch));
        let staged = self.copier.replacement.iter().flat_map(|replacement| &replacement.manifest.pieces);
        staged.flat_map(Piece::objects).for_each(|object| _ = objects.remove(&object));
        objects
    }

    /// The pieces of the committed manifest and of its pages.
    async fn pieces(&mut self) -> Result<Vec<Piece>, CopyError> {
        let mut pieces = Vec::new();
        for entry in self.manifest().await?.pieces.clone() {
            match entry.is_page {
                true => pieces.extend(load_page(self.leader.bucket(), self.key(&entry.page_object())).await?.pieces),
                false => pieces.push(entry),
            }
        }
        Ok(pieces)
    }

    async fn objects_in_retired_page(&self, object: &str) -> Result<Vec<String>, CopyError> {
        match load_page(self.leader.bucket(), self.key(object)).await {
            Ok(page) => {
                let retired = page.retired.into_iter().map(|retired| retired.object);
                Ok(page.pieces.iter().flat_map(Piece::objects).chain(retired).collect())
            }
            Err(BucketError::NotFound(_)) => Ok(Vec::new()),
            Err(error) => Err(error.into()),
        }
    }

    async fn delete(&self, objects: Vec<String>) -> Result<(), CopyError> {
        if !objects.is_empty() {
            self.leader.bucket().delete(objects.iter().map(|object| self.key(object)).collect()).await?;
        }
        Ok(())
    }
}
