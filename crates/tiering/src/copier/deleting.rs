//! The only code that deletes objects of a live topic. It is safe on a leader that has been deposed
//! without knowing it, because it deletes only what can never be listed again.

use std::collections::HashSet;

use super::{CopyError, Leader, Round};
use crate::BucketError;
use crate::manifest::{Piece, Retired, epoch_in, manifest_object};
use crate::object::load_page;
use crate::policy::millis;

/// The longest wait before a folder is searched for orphans. Leaders that change often, as during
/// an upgrade, then do not list all their folders each time.
const ORPHANS_WAIT_MS: i64 = 600_000;

impl<L: Leader> Round<'_, L> {
    pub(super) async fn delete_unused(&mut self) -> Result<(), CopyError> {
        self.delete_retired().await?;
        let wait_ms = millis(self.local.policy.delete_delay).min(ORPHANS_WAIT_MS);
        if self.copier.has_orphans_since.is_some_and(|since| self.leader.now().0.saturating_sub(since.0) >= wait_ms) {
            self.delete_orphans().await?;
        }
        Ok(())
    }

    /// Deletes the objects whose delay is over. The next manifest that is written leaves them out.
    pub(super) async fn delete_retired(&mut self) -> Result<(), CopyError> {
        let through_ms = self.leader.now().0.saturating_sub(millis(self.local.policy.delete_delay));
        if self.digest().await?.retired_ms.is_none_or(|retired_ms| retired_ms > through_ms) {
            return Ok(());
        }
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
        let prefix = self.key("");
        let listed = self.leader.bucket().list(self.copier.folder.path()).await?;
        let is_ours = |object: &&str| epoch_in(object).is_some_and(|epoch| epoch <= self.copier.leader_epoch);
        let mut orphans: HashSet<&str> =
            listed.iter().filter_map(|key| key.strip_prefix(&prefix)).filter(is_ours).collect();
        let mut keep = |objects: Vec<String>| objects.iter().for_each(|object| _ = orphans.remove(&**object));
        keep(self.log.manifest.iter().map(|name| manifest_object(name)).collect());
        let manifest = self.manifest().await?.clone();
        for entry in &manifest.pieces {
            keep(entry.objects());
            if entry.is_page {
                let page = load_page(self.leader.bucket(), self.key(&entry.page_object())).await?;
                keep(page.pieces.iter().flat_map(Piece::objects).collect());
            }
        }
        for retired in manifest.retired {
            if retired.with_contents {
                keep(self.objects_in_retired_page(&retired.object).await?);
            }
            keep(vec![retired.object]);
        }
        if !orphans.is_empty() {
            // After this commit, no request that is still on its way to the controller can apply.
            self.commit(self.log.clone()).await?;
            let mut orphans: Vec<String> = orphans.into_iter().map(str::to_owned).collect();
            orphans.sort_unstable();
            self.delete(orphans).await?;
        }
        self.copier.has_orphans_since = None;
        Ok(())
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
