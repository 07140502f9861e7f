use std::ops::Range;

use bytes::Bytes;
use raftsman_metadata::{RemoteLog, RemoteLogUse};
use raftsman_types::Offset;

use super::backup::INCOMPLETE;
use super::{CopyError, Leader, Progress, Round};
use crate::manifest::Manifest;
use crate::piece::{PieceDescription, describe};

/// A backlog is committed after this many pieces or this much time, so that disk space is freed and retention runs
/// while the rest is copied.
const COMMIT_AFTER_PIECES: usize = 8;
const COMMIT_AFTER_MS: i64 = 2000;

impl<L: Leader> Round<'_, L> {
    /// Copies the closed segments that are due, or all stable records if a backup is due.
    pub(super) async fn copy_tiered(&mut self) -> Result<Progress, CopyError> {
        let (local, now) = (&self.local, self.leader.now());
        let due = local.policy.copy_lag.map_or(&[][..], |lag| lag.due(&local.uncopied, now));
        let closed = due.iter().map(|span| span.end).take_while(|end| *end <= local.last_stable_offset).last();
        let Some(upto) = closed.max(self.due_backup().map(|due| due.end)) else { return Ok(Progress::Done) };
        self.copy(self.log.start..upto).await
    }

    /// Extends the remote log towards the end of `wanted`. Uploaded pieces are committed even if a later upload fails.
    pub(super) async fn copy(&mut self, wanted: Range<Offset>) -> Result<Progress, CopyError> {
        let (from, mut log) = (self.local.start.max(self.log.next_offset()), self.log.clone());
        if from < wanted.end {
            // Loads the manifest first, so that no piece is uploaded that could not be added to it.
            self.manifest().await?;
        }
        let mut copied = Manifest::default();
        let outcome = self.upload(&mut copied, from, wanted.end).await;
        let is_done = outcome == Ok(Progress::Done);
        if log.usage == RemoteLogUse::Backup && from > log.next_offset() {
            // The local log start offset has passed the end of the backup.
            log.start = from;
            log.max_timestamp = if is_done { log.max_timestamp } else { INCOMPLETE };
        } else if is_done {
            log.start = log.start.max(wanted.start);
        }
        if let Some(end) = copied.pieces.last().map(|last| last.end) {
            let mut manifest = self.take_manifest().await?;
            manifest.append(copied);
            self.commit_manifest(manifest, RemoteLog { end, ..log }).await?;
        } else if is_done && log != self.log {
            self.commit(log).await?;
        }
        if is_done {
            self.finish_backup().await?;
        }
        outcome
    }

    /// Uploads pieces until `upto` is reached or a commit is due, and adds them to `copied`.
    async fn upload(&mut self, copied: &mut Manifest, mut from: Offset, upto: Offset) -> Result<Progress, CopyError> {
        let began = self.leader.now();
        while let Some((described, chunks, _turn)) = self.read_piece(from, upto).await? {
            // A record that compaction removed may be the tombstone of a copied key, or be superseded by a record
            // beyond `upto`.
            if described.has_gaps && self.log.usage == RemoteLogUse::Backup {
                self.replacement();
                return Ok(Progress::More);
            }
            self.put_piece(&described, chunks).await?;
            from = described.piece.end;
            copied.push(described.piece, described.epochs);
            let is_late = self.leader.now().0.saturating_sub(began.0) >= COMMIT_AFTER_MS;
            if from < upto && (copied.pieces.len() == COMMIT_AFTER_PIECES || is_late) {
                return Ok(Progress::More);
            }
        }
        Ok(Progress::Done)
    }

    /// Reads the first piece of a range. `None` if the range has no batches.
    pub(super) async fn read_piece(
        &self,
        from: Offset,
        upto: Offset,
    ) -> Result<Option<(PieceDescription, Vec<Bytes>, L::Turn)>, CopyError> {
        if from >= upto {
            return Ok(None);
        }
        let turn = self.leader.turn().await?;
        // A piece expires as a whole, so it must not span more than one segment.
        let segment_end = self.local.uncopied.iter().map(|span| span.end).find(|end| (from + 1..upto).contains(end));
        let mut batches = self.leader.read(from, segment_end.unwrap_or(upto)).await?;
        if batches.chunks.is_empty() && segment_end.is_some() {
            batches = self.leader.read(from, upto).await?;
        }
        let described = describe(self.new_name(from), from, &batches.chunks, batches.aborted, self.leader.now());
        Ok(described.map(|described| (described, batches.chunks, turn)))
    }

    /// Uploads a piece's batches and then its index. In this order, retries do not use up the remaining space of nearly
    /// full object storage.
    pub(super) async fn put_piece(
        &mut self,
        described: &PieceDescription,
        chunks: Vec<Bytes>,
    ) -> Result<(), CopyError> {
        self.put(&described.piece.log_object(), chunks).await?;
        self.put(&described.piece.index_object(), vec![described.index.encode()]).await
    }
}
