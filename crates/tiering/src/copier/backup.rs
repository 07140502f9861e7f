//! Backs up a partition that is not tiered. Every commit is either a state that the log actually had, or is marked as
//! incomplete. Records are appended to the backup as long as compaction has removed none of them. Otherwise the whole
//! log is copied again, and the new copy replaces the backup in one commit.

use std::ops::Range;

use raftsman_metadata::{RemoteLog, RemoteLogUse};
use raftsman_types::Offset;

use super::{Copier, CopyError, Leader, LocalLog, Progress, Round};
use crate::manifest::Manifest;
use crate::policy::millis;
use crate::transactions::OpenTransactions;

/// A log up to this size is copied again after each compaction. A larger log is copied again when its backup is twice
/// the size of the log, and otherwise once per `remote.delete.delay.ms`, so that values removed by compaction are also
/// removed from object storage.
const SMALL_LOG_BYTES: u64 = 8 << 20;

/// The `max_timestamp` that marks a copy as incomplete. Older nodes read it as an ordinary upper bound.
pub(super) const INCOMPLETE: i64 = i64::MAX;

/// Whether a remote log is unusable as a backup, for example because its first copy has not finished.
pub fn is_incomplete(log: &RemoteLog) -> bool {
    log.max_timestamp == INCOMPLETE && (log.usage == RemoteLogUse::Backup || log.start >= log.end)
}

/// An uncommitted copy of the whole log. The copy is resumed after a failed upload.
#[derive(Debug, Default)]
pub(super) struct Replacement {
    pub manifest: Manifest,
    transactions: OpenTransactions,
}

/// The last change of [`LocalLog::swaps`] that the copier has seen.
#[derive(Debug, Clone, Copy)]
pub(super) struct LastSwap {
    swaps: u64,
    /// Compaction has relied only on records and commit markers below this offset.
    horizon: Offset,
}

impl Copier {
    /// Restarts the replacement if compaction has swapped segments, and returns whether there was a swap. A mix of
    /// pieces from before and after a swap may lack a key, or the tombstone of a key.
    pub(super) fn observe_swaps(&mut self, local: &LocalLog, leader: &impl Leader) -> bool {
        // A new leader's high watermark may be lower than the one that earlier compactions used.
        let last = self.last_swap.get_or_insert(LastSwap { swaps: local.swaps, horizon: local.end });
        if last.swaps == local.swaps {
            return false;
        }
        *last = LastSwap { swaps: local.swaps, horizon: last.horizon.max(local.high_watermark) };
        if let Some(replacement) = &mut self.replacement {
            *replacement = Replacement::default();
            self.has_orphans_since.get_or_insert(leader.now());
        }
        true
    }
}

impl<L: Leader> Round<'_, L> {
    /// Brings the backup up to date if a backup is due.
    pub(super) async fn back_up(&mut self) -> Result<Progress, CopyError> {
        let Some(due) = self.due_backup() else { return Ok(Progress::Done) };
        let copied = if self.needs_replacement().await? { self.replace().await } else { self.copy(due).await };
        let mut start = self.log.start;
        // Retention must be able to free space in full object storage. The remaining pieces are not a state that the
        // log ever had, so the backup is marked as incomplete.
        if matches!(copied, Err(CopyError::Bucket(_))) && self.local.start > start {
            self.mark_incomplete().await?;
            start = self.local.start;
        }
        if copied != Err(CopyError::Superseded) && !self.copier.is_corrupt {
            self.expire_pieces(start).await?;
        }
        copied
    }

    /// The offset range of the backup that is due. The range is fixed when the backup begins, so that the backup
    /// finishes even if the log keeps growing.
    pub(super) fn due_backup(&mut self) -> Option<Range<Offset>> {
        let interval = self.leader.now().0.div_euclid(millis(self.local.policy.backup_interval?).max(1));
        if self.copier.backup.is_none() && self.copier.backed_up_interval == Some(interval) {
            return None;
        }
        Some(self.copier.backup.get_or_insert((interval, self.local.start..self.local.last_stable_offset)).1.clone())
    }

    pub(super) async fn finish_backup(&mut self) -> Result<(), CopyError> {
        let Some((interval, _)) = self.copier.backup.take() else { return Ok(()) };
        if is_incomplete(&self.log) && self.local.high_watermark >= self.compaction_horizon() {
            let max_timestamp = self.manifest().await?.newest_ms().min(INCOMPLETE - 1);
            self.commit(RemoteLog { max_timestamp, ..self.log.clone() }).await?;
        }
        self.copier.backed_up_interval = Some(interval);
        Ok(())
    }

    /// Marks the backup as incomplete if the partition has stable records that are not copied, so that a restore
    /// reports the partition.
    pub(super) async fn mark_incomplete(&mut self) -> Result<(), CopyError> {
        if !is_incomplete(&self.log) && self.log.next_offset() < self.local.last_stable_offset {
            self.commit(RemoteLog { max_timestamp: INCOMPLETE, ..self.log.clone() }).await?;
        }
        Ok(())
    }

    /// Whether the backup is corrupt, or has records that the log has lost or compaction has removed.
    pub(super) async fn needs_replacement(&mut self) -> Result<bool, CopyError> {
        if self.copier.replacement.is_some() || self.copier.is_corrupt || !self.local.continues_remote {
            return Ok(true);
        }
        let LocalLog { start, bytes, compacted_upto, policy, .. } = self.local;
        if self.log.end <= start.max(self.log.start) {
            return Ok(false);
        }
        let is_bloated = self.log.bytes > bytes.max(SMALL_LOG_BYTES).saturating_mul(2);
        let is_old = self.copier.replaced_at.0 <= self.deletion_cutoff_ms();
        let digest = self.digest().await?;
        let is_outdated = compacted_upto > digest.compacted_upto.max(start);
        Ok(match policy.is_compacted {
            // A copy written by release e4909e7 has no `compacted_upto`, and may lack keys.
            true => is_bloated || (is_outdated && (is_old || bytes <= SMALL_LOG_BYTES || digest.compacted_upto == 0)),
            // No later compaction would remove the obsolete records from a restored or tiered log.
            false => is_outdated || digest.was_compactable,
        })
    }

    /// Copies the whole log. The previous backup stays committed until the copy is complete.
    pub(super) async fn replace(&mut self) -> Result<Progress, CopyError> {
        let (start, upto) = (self.local.start, self.local.last_stable_offset);
        let mut end = self.replacement().manifest.pieces.last().map_or(start, |last| last.end.max(start));
        if self.local.high_watermark < self.compaction_horizon() {
            return Ok(Progress::Done);
        }
        while let Some((described, chunks, _turn)) = self.read_piece(end, upto).await? {
            if self.copier.observe_swaps(&self.leader.local_log().await?, self.leader) {
                return Ok(Progress::Done);
            }
            let transactions = OpenTransactions::of_piece(&chunks, &described.index.aborted);
            self.put_piece(&described, chunks).await?;
            // Compaction is paused only after a successful upload, so that an object storage outage does not stop it.
            self.leader.pause_compaction(true);
            end = described.piece.end;
            self.replacement().manifest.push(described.piece, described.epochs);
            self.replacement().transactions.append(transactions);
        }
        // A restore aborts open transactions, but compaction may have removed the values they replace.
        let splits_transaction = upto < self.compaction_horizon() && !self.replacement().transactions.is_empty();
        // The rest of the range may be empty only because compaction has swapped segments.
        if splits_transaction || (end < upto && self.copier.observe_swaps(&self.leader.local_log().await?, self.leader))
        {
            return Ok(Progress::Done);
        }
        let mut manifest = self.retire_everything().await?;
        manifest.append(self.replacement().manifest.clone());
        let log = RemoteLog { start, end, max_timestamp: -1, ..self.log.clone() };
        let committed = self.commit_manifest(manifest, log).await;
        if !matches!(committed, Err(CopyError::Bucket(_))) {
            self.copier.replacement = None;
        }
        committed?;
        self.copier.replaced_at = self.leader.now();
        self.finish_backup().await?;
        Ok(Progress::More)
    }

    pub(super) fn replacement(&mut self) -> &mut Replacement {
        self.copier.replacement.get_or_insert_default()
    }

    fn compaction_horizon(&self) -> Offset {
        self.copier.last_swap.map_or(self.local.end, |last| last.horizon)
    }
}
