//! The only code that deletes objects of a live topic. It is safe on a leader that has been deposed
//! without knowing it, because it deletes only what can never be listed again, and nothing that a
//! listed backup refers to.

use std::collections::BTreeSet;

use raftsman_metadata::RemoteLogUse;
use raftsman_types::{Offset, WallTime};

use super::{CopyError, Leader, Round};
use crate::BucketError;
use crate::manifest::{Manifest, Piece, Retired, epoch_in, lacks_writer_id, manifest_object, offset_in};
use crate::object::load_page;
use crate::policy::millis;

/// The longest wait before an object prefix is searched for orphans. Leaders that change often, as during
/// an upgrade, then do not list all their object prefixes each time.
const ORPHANS_WAIT_MS: i64 = 600_000;

/// Pieces below the committed start that could not be retired, because the bucket rejects writes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Expired {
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
        let wait_ms = millis(self.local.policy.delete_delay).min(ORPHANS_WAIT_MS);
        if self.copier.has_orphans_since.is_some_and(|since| self.leader.now().0.saturating_sub(since.0) >= wait_ms) {
            self.delete_orphans().await?;
        }
        Ok(())
    }

    async fn delete_expired(&mut self) -> Result<(), CopyError> {
        let Some(Expired { below, at, unused_since }) = self.copier.expired else { return Ok(()) };
        if at.0 <= self.due_through_ms() && !self.leader.backups().await?.may_need(unused_since) {
            let pieces = self.pieces().await?;
            self.delete(pieces.iter().filter(|piece| piece.end <= below).flat_map(Piece::objects).collect()).await?;
            self.copier.expired = None;
        }
        Ok(())
    }

    pub(super) fn due_through_ms(&self) -> i64 {
        self.leader.now().0.saturating_sub(millis(self.local.policy.delete_delay))
    }

    /// Deletes the objects whose delay is over. The next manifest that is written leaves them out.
    async fn delete_retired(&mut self) -> Result<(), CopyError> {
        let (through_ms, deleted_ms) = (self.due_through_ms(), self.copier.deleted_through_ms);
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
        // A page goes after what it lists, because nothing else names that.
        for page in due.iter().filter(|retired| retired.with_contents) {
            self.delete(self.objects_in_retired_page(&page.object).await?).await?;
        }
        self.delete(due.into_iter().map(|retired| retired.object).collect()).await?;
        (self.copier.deleted_through_ms, self.copier.digest) = (through_ms, None);
        self.digest().await.map(drop)
    }

    /// Deletes what this leader and earlier ones have uploaded and not committed.
    pub(super) async fn delete_orphans(&mut self) -> Result<(), CopyError> {
        let (listed, pieces) = (self.list_objects().await?, self.pieces().await?);
        let mut needed = pieces.iter().filter(|piece| piece.end > self.log.start).flat_map(Piece::objects);
        if self.log.usage == RemoteLogUse::Backup
            && let Some(lost) = needed.find(|object| !listed.contains(object))
        {
            return Err(BucketError::NotFound(self.key(&lost)).into());
        }
        let mut orphans = self.removable(listed);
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
            // After this commit, no request that is still on its way to the controller can apply.
            self.commit(self.log.clone()).await?;
            self.delete(orphans.into_iter().collect()).await?;
        }
        self.copier.has_orphans_since = None;
        Ok(())
    }

    /// Whether unlisted objects may have offsets that neither the pieces nor the local log have.
    fn may_be_only_copy(&self, unlisted: &BTreeSet<String>, pieces: &[Piece]) -> bool {
        let extend = |end: Offset, piece: &Piece| if piece.start <= end { end.max(piece.end) } else { end };
        let has_gap = pieces.iter().fold(self.log.start, extend) < self.local.start;
        let is_beyond_end = |object: &String| object.ends_with(".log") && offset_in(object) >= Some(self.local.end);
        (has_gap && self.log.usage == RemoteLogUse::Tiered) || unlisted.iter().any(is_beyond_end)
    }

    /// A successor of the committed manifest without pieces. If that manifest may be lost, the
    /// objects under the prefix are retired instead, because earlier backups still refer to them.
    pub(super) async fn retire_everything(&mut self) -> Result<Manifest, CopyError> {
        let retired = if self.copier.is_corrupt {
            let objects = self.removable(self.list_objects().await?);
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
        Ok(objects.filter(|object| epoch_in(object).is_some()).map(str::to_owned).collect())
    }

    /// Leaves out the objects of later leaders and of an unfinished replacement.
    fn removable(&self, mut objects: BTreeSet<String>) -> BTreeSet<String> {
        objects.retain(|object| epoch_in(object) <= Some(self.copier.leader_epoch));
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
