//! Applies retention. The start offset advances in the metadata first. Replicas delete segments when they see the new
//! start offset, and objects are deleted after `remote.delete.delay.ms`.

use raftsman_metadata::{RemoteLog, RemoteLogChange, RemoteLogUse};
use raftsman_types::Offset;

use super::deleting::ExpiredPieces;
use super::{CopyError, Leader, Round};
use crate::object::load_page;
use crate::policy::{Retention, Span};

impl<L: Leader> Round<'_, L> {
    /// Applies retention, treating the remote log as one span. This needs no manifest, so disk space is freed even
    /// while object storage is unavailable. Returns whether retention required a later start offset.
    pub(super) async fn expire_without_bucket(&mut self) -> Result<bool, CopyError> {
        let RemoteLog { start, end, bytes, max_timestamp, .. } = self.log;
        let remote = (start < end).then_some(Span { end, bytes, newest_ms: max_timestamp, is_active: false });
        let spans: Vec<Span> = remote.into_iter().chain(self.local.uncopied.iter().copied()).collect();
        let leader = self.leader;
        let retention = self.local.policy.retention;
        let due = retention.start(&spans, self.local.high_watermark, leader.now(), &|end| leader.is_needed(end));
        let Some(due) = due.filter(|due| *due > start) else { return Ok(false) };
        let reason = retention.reason(&spans[0], self.leader.now());
        if self.leader.commit(RemoteLogChange::AdvanceStart(due)).await?.is_some_and(|log| log.start >= due) {
            self.leader.retention_applied(start..due, &reason);
        }
        Ok(true)
    }

    /// Retires the pieces below `start` and, in a tiered log, the pieces that exceed the retention limits.
    pub(super) async fn expire_pieces(&mut self, mut start: Offset) -> Result<(), CopyError> {
        let is_tiered = self.log.usage == RemoteLogUse::Tiered;
        let retention = if is_tiered { self.local.policy.retention } else { Retention::default() };
        let (now, uncopied) = (self.leader.now(), self.local.uncopied.iter().map(|span| span.bytes).sum::<u64>());
        let mut total = self.log.bytes.saturating_add(uncopied);
        let leader = self.leader;
        let is_due = |span: &Span, start, total| {
            span.end <= start || retention.is_due(span, total, now, &|end| leader.is_needed(end))
        };
        if !self.digest().await?.oldest.is_some_and(|oldest| is_due(&oldest, start, total)) {
            if start > self.log.start {
                self.commit(RemoteLog { start, ..self.log.clone() }).await?;
            }
            return Ok(());
        }
        let (mut manifest, retired_at) = (self.take_manifest().await?, self.retirement_time());
        let mut expired = None;
        while let Some(first) = manifest.pieces.first() {
            if is_due(&first.span(), start, total) {
                if first.end > start {
                    expired.get_or_insert_with(|| (start, retention.reason(&first.span(), now)));
                }
                (start, total) = (start.max(first.end), total.saturating_sub(first.bytes));
                manifest.retire_first(retired_at);
            } else if first.is_page {
                let page = load_page(self.leader.bucket(), self.key(&first.page_object())).await?;
                manifest.inline_page(0, page, retired_at);
            } else {
                break;
            }
        }
        let committed = self.commit_manifest(manifest, RemoteLog { start, ..self.log.clone() }).await;
        // Full object storage rejects the new manifest. Committing only the start offset then releases the pieces.
        if matches!(committed, Err(CopyError::Bucket(_))) {
            if start > self.log.start {
                self.commit(RemoteLog { start, ..self.log.clone() }).await?;
            }
            let (at, unused_since) = (self.leader.now(), self.leader.metadata_version());
            self.copier.expired.get_or_insert(ExpiredPieces { below: start, at, unused_since });
        }
        if let Some((from, reason)) = expired.filter(|_| self.log.start >= start) {
            self.leader.retention_applied(from..start, &reason);
        }
        committed
    }
}
