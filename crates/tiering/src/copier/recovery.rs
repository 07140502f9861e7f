//! Recovers tiered records after the metadata was restored from a copy. Such metadata refers to an
//! old manifest, while replicas have deleted the records that later manifests list.

use std::collections::BTreeSet;

use raftsman_metadata::{RemoteLog, RemoteLogUse};
use raftsman_types::Offset;

use super::{CopyError, Leader, Round};
use crate::manifest::{manifest_object, offset_in_name};
use crate::object::load_manifest;
use crate::{BucketError, StoredLog};

impl<L: Leader> Round<'_, L> {
    /// Commits the newest usable manifest under the object prefix if the committed manifest is lost or ends below the
    /// local log start offset. Returns whether a manifest was committed.
    pub(super) async fn recover(&mut self) -> Result<bool, CopyError> {
        let has_gap = self.log.next_offset() < self.local.start;
        if self.copier.has_searched || !(has_gap || self.copier.is_corrupt) {
            return Ok(false);
        }
        let objects = self.list_objects().await?;
        let ends = self.log.next_offset() + Offset::from(!self.copier.is_corrupt)..=self.local.end;
        let names =
            objects.iter().filter_map(|object| Some((offset_in_name(object)?, object.strip_suffix(".manifest")?)));
        let mut names: Vec<(Offset, &str)> =
            names.filter(|(end, name)| ends.contains(end) && self.log.manifest.as_deref() != Some(name)).collect();
        names.sort_by_cached_key(|(_, name)| Vec::from_iter(name.split('-').map(|part| part.parse::<u64>().ok())));
        for (end, name) in names.into_iter().rev() {
            match self.recoverable_log(name, end, &objects).await {
                Ok(Some(log)) if self.local.policy.is_tiered => {
                    if self.local.remote.is_none() {
                        self.create(RemoteLogUse::Tiered, 0).await?;
                    }
                    self.commit(log).await?;
                    (self.copier.is_corrupt, self.copier.has_searched) = (false, true);
                    return Ok(true);
                }
                Ok(Some(_)) => return Err(CopyError::UnknownTieredRecords(self.key(""))),
                Ok(None) | Err(BucketError::NotFound(_) | BucketError::Corrupt { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        self.copier.has_searched = true;
        // A gap follows failed uploads, which may have taken effect after the last scan for orphans.
        self.copier.has_orphans_since.get_or_insert(self.leader.now());
        Ok(false)
    }

    async fn recoverable_log(
        &self,
        name: &str,
        end: Offset,
        objects: &BTreeSet<String>,
    ) -> Result<Option<RemoteLog>, BucketError> {
        let manifest = load_manifest(self.leader.bucket(), self.key(&manifest_object(name))).await?;
        // A manifest is named after the end offset of its pieces, but a page is not.
        let is_page = manifest.pieces.last().map_or(manifest.start < end, |last| last.end != end);
        let start = manifest.pieces.first().map_or(end, |first| first.start).max(manifest.start).max(self.log.start);
        // Records that were deleted by disabling tiering stay deleted.
        let was_tiered_later = manifest.tiered_version > self.log.version && start < self.local.start.min(end);
        if is_page || !(self.log.usage == RemoteLogUse::Tiered || was_tiered_later) {
            return Ok(None);
        }
        let log = manifest.summary(name, RemoteLog { usage: RemoteLogUse::Tiered, start, end, ..self.log.clone() });
        let stored = StoredLog::open(self.leader.bucket(), self.copier.prefix.clone(), &log).await?;
        Ok(stored.objects().iter().all(|(object, _)| objects.contains(object)).then_some(log))
    }
}
