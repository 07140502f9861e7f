//! Tracks whether a controller has applied everything that was committed before it started.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::raft::AppendEntriesRequest;
use raftsman_metadata::MetadataImage;
use tokio::sync::{Notify, watch};

use super::RaftNode;
use crate::raft::types::TypeConfig;

pub(in crate::raft) struct CatchUp {
    /// The log index that this controller must apply to be caught up. It is `u64::MAX` until a leader is known.
    target: AtomicU64,
    target_changed: Notify,
    is_complete: watch::Sender<bool>,
}

impl CatchUp {
    pub fn new() -> CatchUp {
        CatchUp {
            target: AtomicU64::new(u64::MAX),
            target_changed: Notify::new(),
            is_complete: watch::Sender::new(false),
        }
    }

    /// Returns the log index that this controller must apply to be caught up with the leader that sent `request`.
    /// Returns `None` until the leader has committed an entry of its own term, because only then does the leader know
    /// the commit index.
    pub fn target_of(request: &AppendEntriesRequest<TypeConfig>) -> Option<u64> {
        let committed = request.leader_commit.filter(|id| id.leader_id.term == request.vote.leader_id.term)?;
        // Also wait for the request's last entry. A leader that has restarted may report a stored commit index that is
        // lower than what was really committed.
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        Some(committed.index.max(last.map_or(0, |id| id.index)))
    }

    pub fn offer_target(&self, index: u64) {
        if index < self.target.fetch_min(index, Ordering::AcqRel) {
            self.target_changed.notify_one();
        }
    }
}

impl RaftNode {
    /// Runs until this controller has caught up.
    pub async fn track_catch_up(self: Arc<RaftNode>) {
        let catch_up = &self.catch_up;
        let mut metrics = self.metrics();
        loop {
            metrics.mark_unchanged();
            if self.state().leads_in_term.is_some() {
                catch_up.offer_target(metrics.borrow().last_log_index.unwrap_or(0));
            }
            if metrics.borrow().last_applied.is_some_and(|id| id.index >= catch_up.target.load(Ordering::Acquire)) {
                return self.set_caught_up();
            }
            tokio::select! {
                biased;
                changed = metrics.changed() => if changed.is_err() { return },
                () = catch_up.target_changed.notified() => {}
            }
        }
    }

    pub fn set_caught_up(&self) {
        self.catch_up.is_complete.send_replace(true);
    }

    pub(in crate::raft) fn is_caught_up(&self) -> bool {
        *self.catch_up.is_complete.borrow()
    }

    pub async fn wait_until_caught_up(&self) {
        // The wait cannot fail, because `self` owns the channel's sender.
        let _ = self.catch_up.is_complete.subscribe().wait_for(|is_complete| *is_complete).await;
    }

    /// Returns the metadata image to use for authorization. Until this controller has caught up, the image is empty, so
    /// that stale ACLs grant nothing.
    pub fn current_image(&self) -> MetadataImage {
        if self.is_caught_up() { self.feed.image() } else { MetadataImage::default() }
    }
}
