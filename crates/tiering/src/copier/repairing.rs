//! Replaces a corrupt object of a tiered log. The replacement is an ordinary piece in a new manifest,
//! so every later leader and every release reads it.

use raftsman_metadata::{RemoteLog, RemoteLogUse};
use raftsman_records::{RecordBatch, split_batches};
use raftsman_types::{Offset, WallTime};

use super::{Copier, CopyError, Leader, Round};
use crate::manifest::{Manifest, Piece, Retired, lacks_writer_id, offset_in_name};
use crate::object::{corrupt, load_index, load_page};
use crate::piece::{PieceDescription, describe};
use crate::repair::{is_abort_marker, unless_outage};
use crate::stored_log::check_piece;
use crate::{Aborted, ObjectRepair};

/// How long the pieces of a skipped manifest or page are kept. They are kept because they may be intact.
const SKIPPED_RETENTION_MS: i64 = 7 * 24 * 3_600_000;

impl Copier {
    /// The first offsets of the objects that the manifest marks as corrupt, as of the last round.
    pub fn corrupt_offsets(&self) -> &[Offset] {
        self.digest.as_ref().map_or(&[], |digest| &digest.corrupt)
    }

    /// Records in the manifest, for later leaders, whether the object that begins at `offset` is corrupt. If the
    /// manifest itself is corrupt, searches for a newer manifest instead.
    ///
    /// # Errors
    /// [`CopyError`].
    pub async fn mark(&mut self, leader: &impl Leader, offset: Offset, is_corrupt: bool) -> Result<(), CopyError> {
        let mut round = self.repair_round(leader).await?;
        let mut manifest = match round.take_manifest().await {
            Err(CopyError::Bucket(error)) if error.is_corruption() => return round.recover_manifest().await.map(drop),
            loaded => loaded?,
        };
        if manifest.corrupt.contains(&offset) == is_corrupt {
            return Ok(());
        }
        manifest.corrupt.retain(|marked| *marked != offset);
        manifest.corrupt.extend(is_corrupt.then_some(offset));
        round.commit_manifest(manifest, round.log.clone()).await
    }

    /// Replaces a corrupt object. The offsets that are still missing become a gap.
    ///
    /// # Errors
    /// [`CopyError`]. `Superseded` if the object is no longer in use.
    pub async fn replace_corrupt(&mut self, leader: &impl Leader, repair: &ObjectRepair) -> Result<(), CopyError> {
        let mut round = self.repair_round(leader).await?;
        if let Some(corrected) = &repair.corrected {
            return Ok(leader.bucket().put(&round.key(&repair.entry.page_object()), vec![corrected.clone()]).await?);
        }
        match round.log.manifest.as_deref() == Some(&repair.entry.name) {
            true => round.replace_manifest(repair).await,
            false => round.replace_entry(repair).await,
        }
    }

    async fn repair_round<'a, L: Leader>(&'a mut self, leader: &'a L) -> Result<Round<'a, L>, CopyError> {
        let local = leader.local_log().await?;
        let log = local.remote.clone().filter(|log| log.usage == RemoteLogUse::Tiered).ok_or(CopyError::Superseded)?;
        self.digest = None;
        Ok(Round { copier: self, leader, local, log, manifest: None })
    }
}

impl<L: Leader> Round<'_, L> {
    /// Searches for a newer manifest, because restored metadata may name a deleted one. Returns whether a successor was
    /// committed.
    async fn recover_manifest(&mut self) -> Result<bool, CopyError> {
        self.copier.is_corrupt = true;
        self.copier.has_searched = false;
        self.recover().await
    }

    async fn replace_manifest(&mut self, repair: &ObjectRepair) -> Result<(), CopyError> {
        let end = repair.entry.end;
        if self.recover_manifest().await? || self.local.start.min(self.log.end) > end {
            return Err(CopyError::Superseded);
        }
        let mut manifest = self.retire_everything().await?;
        if self.log.start < end {
            manifest.retired.iter_mut().for_each(|retired| retired.at_ms += SKIPPED_RETENTION_MS);
            let described = self.put_replacement(repair, Vec::new()).await?;
            manifest.push(described.piece, described.epochs);
        }
        self.commit_manifest(manifest, RemoteLog { end, ..self.log.clone() }).await
    }

    async fn replace_entry(&mut self, repair: &ObjectRepair) -> Result<(), CopyError> {
        let old = &repair.entry;
        let mut manifest = self.take_manifest().await?;
        if repair.is_piece() {
            self.inline_page_at(&mut manifest, old.start).await?;
        } else {
            let at = WallTime(self.retirement_time().0 + SKIPPED_RETENTION_MS);
            let mut objects = self.list_objects().await?;
            objects.retain(|object| !object.ends_with(".manifest") && !lacks_writer_id(object));
            objects.retain(|object| offset_in_name(object).is_some_and(|offset| repair.offsets().contains(&offset)));
            manifest.retired.extend(objects.into_iter().map(|object| Retired::new(object, false, at)));
        }
        let position = manifest.pieces.iter().position(|entry| entry == old).ok_or(CopyError::Superseded)?;
        let aborted = match &repair.aborted {
            Some(aborted) => aborted.clone(),
            None => self.rebuild_aborted(&mut manifest, repair).await?,
        };
        manifest.pieces[position] = self.put_replacement(repair, aborted).await?.piece;
        let now = self.retirement_time();
        manifest.retired.extend(old.objects().into_iter().map(|object| Retired::new(object, false, now)));
        manifest.corrupt.retain(|marked| *marked != old.start);
        self.commit_manifest(manifest, self.log.clone()).await
    }

    /// If a page contains `offset`, replaces the page's entry with the page's pieces.
    async fn inline_page_at(&self, manifest: &mut Manifest, offset: Offset) -> Result<(), CopyError> {
        let position = manifest.pieces.partition_point(|entry| entry.end <= offset);
        if let Some(entry) = manifest.pieces.get(position).filter(|entry| entry.is_page) {
            let page = load_page(self.leader.bucket(), self.key(&entry.page_object())).await?;
            manifest.inline_page(position, page, self.retirement_time());
        }
        Ok(())
    }

    /// Rebuilds a piece's list of aborted transactions by following its open transactions to their markers. The indexes
    /// of later pieces are only a fallback, because they may also be corrupt, or may have been rebuilt without the
    /// first offsets of transactions that began earlier.
    async fn rebuild_aborted(&self, manifest: &mut Manifest, repair: &ObjectRepair) -> Result<Vec<Aborted>, CopyError> {
        let (mut aborted, mut open) = repair.replay_transactions();
        let mut end = repair.entry.end;
        let later = loop {
            if open.is_empty() {
                return Ok(aborted);
            }
            self.inline_page_at(manifest, end).await?;
            let next = match manifest.pieces_from(end).first() {
                Some(next) => next,
                None if end < self.local.last_stable_offset => break self.leader.read(end, end + 1).await?.aborted,
                None => return Err(CopyError::Local("a transaction is still open".to_owned())),
            };
            let Some(markers) = self.read_markers(next).await? else {
                break load_index(self.leader.bucket(), self.key(&next.index_object())).await?.aborted;
            };
            for marker in markers {
                let producer_id = marker.header().producer_id.0;
                if let Some(first_offset) = open.remove(&producer_id).filter(|_| is_abort_marker(&marker)) {
                    aborted.push(Aborted { producer_id, first_offset, last_offset: marker.base_offset() });
                }
            }
            end = next.end;
        };
        aborted.extend(later);
        Ok(aborted)
    }

    /// The transaction markers of a piece. `None` if any of its records are corrupt or were skipped.
    async fn read_markers(&self, piece: &Piece) -> Result<Option<Vec<RecordBatch>>, CopyError> {
        let bytes = unless_outage(self.leader.bucket().get(&self.key(&piece.log_object()), None).await)?;
        let batches = split_batches(bytes.unwrap_or_default(), false).map_while(Result::ok);
        let (mut markers, mut end) = (Vec::new(), piece.start);
        for batch in batches {
            if !batch.crc_is_valid() || !(batch.base_offset()..=batch.last_offset()).contains(&end) {
                return Ok(None);
            }
            end = batch.base_offset().saturating_add(batch.header().record_count.into());
            markers.extend(batch.is_control().then_some(batch));
        }
        Ok((end == piece.end).then_some(markers))
    }

    /// Uploads the new piece, and reads it back to verify it.
    async fn put_replacement(
        &mut self,
        repair: &ObjectRepair,
        aborted: Vec<Aborted>,
    ) -> Result<PieceDescription, CopyError> {
        let start = repair.entry.start;
        let chunks = repair.chunks();
        let described = describe(self.new_name(start), start, &chunks, aborted, self.leader.now());
        let mut described = described.ok_or(CopyError::Superseded)?;
        described.piece.newest_ms = repair.entry.newest_ms;
        self.copier.has_orphans_since.get_or_insert(self.leader.now());
        self.put_piece(&described, vec![chunks.concat().into()]).await?;
        let index = load_index(self.leader.bucket(), self.key(&described.piece.index_object())).await?;
        let key = self.key(&described.piece.log_object());
        let bytes = self.leader.bucket().get(&key, None).await?;
        check_piece(&described.piece, &index, &bytes, start).map_err(corrupt(key))?;
        Ok(described)
    }
}
