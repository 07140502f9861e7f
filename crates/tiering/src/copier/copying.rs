use raftsman_metadata::RemoteLog;
use raftsman_types::Offset;

use super::{CopyError, Leader, Progress, Round};
use crate::manifest::Manifest;
use crate::piece::{Description, describe};
use crate::policy::millis;

/// A backlog is committed after this many pieces or this time, so that disks are freed meanwhile and
/// retention has its turn.
const COMMIT_AFTER_PIECES: usize = 8;
const COMMIT_AFTER_MS: i64 = 2000;

/// A compacted log is copied whole again when its backup is twice its size and this much more.
const COMPACTED_SLACK_BYTES: u64 = 1 << 20;

impl<L: Leader> Round<'_, L> {
    /// Copies the closed segments that are due, or all stable records if a backup is due.
    pub(super) async fn copy_tiered(&mut self, start: Offset) -> Result<Progress, CopyError> {
        let (local, now) = (&self.local, self.leader.now());
        let due = local.policy.copy_lag.map_or(&[][..], |lag| lag.due(&local.uncopied, now));
        let closed = due.iter().map(|span| span.end).take_while(|end| *end <= local.last_stable_offset).last();
        let Some(upto) = closed.max(self.backup_end()) else { return Ok(Progress::Done) };
        self.copy_on(start.max(self.log.next_offset()), upto).await
    }

    /// Brings the backup of a topic that is not tiered up to date, if that is due.
    pub(super) async fn back_up(&mut self) -> Result<Progress, CopyError> {
        let Some(upto) = self.backup_end() else { return Ok(Progress::Done) };
        let start = self.local.start;
        if self.local.policy.is_compacted {
            return self.back_up_compacted().await;
        }
        self.expire_pieces(start).await?;
        self.copy_on(start.max(self.log.next_offset()), upto).await
    }

    /// Part of a compacted log is no state that its topic ever had, so this commits only once.
    async fn back_up_compacted(&mut self) -> Result<Progress, CopyError> {
        let (start, upto) = (self.local.start, self.local.last_stable_offset);
        // Compaction may have removed a tombstone that is not copied, for a key that is.
        let is_behind = self.local.compacted_upto.max(start) > self.log.next_offset() && self.log.bytes > 0;
        let is_bloated = self.log.bytes > self.local.bytes.saturating_mul(2) + COMPACTED_SLACK_BYTES;
        // A new leader may not know yet how far the log is committed.
        let is_whole = !self.local.continues_remote || ((is_behind || is_bloated) && upto >= self.log.end);
        let from = if is_whole { start } else { start.max(self.log.next_offset()) };
        if is_whole || from < upto {
            let (mut manifest, mut copied) = (self.take_manifest().await?, Manifest::default());
            let (end, outcome) = self.upload(&mut copied, from, upto, false).await;
            outcome?;
            // The old pieces were in use throughout the upload, so their delay begins only now.
            if is_whole {
                manifest.retire_all(self.retirement_time());
            }
            manifest.append(copied);
            while manifest.pieces.first().is_some_and(|first| first.end <= start) {
                manifest.retire_first(self.retirement_time());
            }
            self.commit_manifest(manifest, RemoteLog { start, end, ..self.log.clone() }).await?;
        }
        self.backup_is_complete();
        Ok(Progress::Done)
    }

    /// Where the backup that is due ends. That is fixed when it begins, so that it gets done.
    fn backup_end(&mut self) -> Option<Offset> {
        let interval = self.leader.now().0.div_euclid(millis(self.local.policy.backup_interval?).max(1));
        if self.copier.backup.is_none() && self.copier.backed_up == Some(interval) {
            return None;
        }
        let begun = self.copier.backup.filter(|(begun_in, _)| *begun_in == interval);
        Some(self.copier.backup.insert(begun.unwrap_or((interval, self.local.last_stable_offset))).1)
    }

    fn backup_is_complete(&mut self) {
        if let Some((interval, _)) = self.copier.backup.take() {
            self.copier.backed_up = Some(interval);
        }
    }

    /// Copies some pieces and commits them, also if a later one fails.
    async fn copy_on(&mut self, from: Offset, upto: Offset) -> Result<Progress, CopyError> {
        let mut progress = Progress::Done;
        if from < upto {
            let mut manifest = self.take_manifest().await?;
            let (end, outcome) = self.upload(&mut manifest, from, upto, true).await;
            if end > from {
                self.commit_manifest(manifest, RemoteLog { end, ..self.log.clone() }).await?;
            }
            progress = outcome?;
        }
        if progress == Progress::Done {
            self.backup_is_complete();
        }
        Ok(progress)
    }

    /// Uploads pieces and adds them to a manifest. Returns the offset after them, and why it ended.
    async fn upload(
        &mut self,
        manifest: &mut Manifest,
        mut from: Offset,
        upto: Offset,
        may_pause: bool,
    ) -> (Offset, Result<Progress, CopyError>) {
        let (began, mut pieces) = (self.leader.now(), 0);
        while from < upto {
            let is_late = pieces > 0 && self.leader.now().0.saturating_sub(began.0) >= COMMIT_AFTER_MS;
            if may_pause && (pieces == COMMIT_AFTER_PIECES || is_late) {
                return (from, Ok(Progress::More));
            }
            // A piece expires as a whole, so it spans no more than a segment does.
            let segment_end =
                self.local.uncopied.iter().map(|span| span.end).find(|end| (from + 1..upto).contains(end));
            let uploaded = match self.upload_piece(from, segment_end.unwrap_or(upto)).await {
                Ok(None) if segment_end.is_some() => self.upload_piece(from, upto).await,
                uploaded => uploaded,
            };
            match uploaded {
                Ok(Some(Description { piece, epochs, .. })) => {
                    (from, pieces) = (piece.end, pieces + 1);
                    manifest.push(piece, epochs);
                }
                // Compaction has left nothing in the rest of the range.
                Ok(None) => break,
                Err(error) => return (from, Err(self.failed(error))),
            }
        }
        (from, Ok(Progress::Done))
    }

    async fn upload_piece(&self, from: Offset, upto: Offset) -> Result<Option<Description>, CopyError> {
        let _turn = self.leader.turn().await?;
        let batches = self.leader.read(from, upto).await?;
        let described = describe(self.new_name(from), from, &batches.chunks, batches.aborted, self.leader.now());
        let Some(described) = described else { return Ok(None) };
        let (log, index) = (self.key(&described.piece.log_object()), self.key(&described.piece.index_object()));
        let bucket = self.leader.bucket();
        let (log, index) =
            futures::join!(bucket.put(&log, batches.chunks), bucket.put(&index, vec![described.index.encode()]));
        log.and(index)?;
        Ok(Some(described))
    }
}
