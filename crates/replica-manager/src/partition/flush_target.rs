//! The flush target: the offset up to which a log is flushed before it is acknowledged, whatever its durability.
//!
//! A transaction spans several logs, and a power loss must not remove its part from only some of them. So the leader
//! raises the target for everything that belongs to a transaction, and sends the target to its followers with the
//! records. The high watermark waits for the flushes, which covers retries, consumers and new ISR members too.

use raftsman_log::{AppendInfo, Log};
use raftsman_records::BatchHeader;
use raftsman_replication::Durability;
use raftsman_types::{LeaderEpoch, Offset};
use tokio::sync::oneshot;

use super::{Partition, ReplicaState, Role};
use crate::AppendError;
use crate::requests::waiters::CommitOutcome;

const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";

/// A log's flush target. The target is not persisted, so it is set to the log end offset when the log is opened.
#[derive(Debug)]
pub(super) struct FlushTarget(Offset);

impl FlushTarget {
    pub fn of_opened(log: &Log) -> FlushTarget {
        FlushTarget(log.log_end_offset())
    }
}

impl Partition {
    /// Whether the batches that this leader has just appended raise the flush target. Transactional batches and appends
    /// to `__transaction_state` raise it. As in Kafka, so does the batch that reaches `flush.messages`.
    pub(super) fn needs_flush(&self, state: &ReplicaState, appended: &AppendInfo) -> bool {
        let unflushed = state.log.log_end_offset() - state.log.flushed_offset().max(state.flush_target());
        unflushed.unsigned_abs() >= state.log.config().flush_messages
            || *self.topic == *TRANSACTION_STATE_TOPIC
            || has_transactional_batch(&appended.bytes)
    }

    /// Returns a receiver that completes when this leader has flushed `last_offset`, or `None` if it already has.
    pub fn wait_for_flush(
        &self,
        leader_epoch: LeaderEpoch,
        last_offset: Offset,
    ) -> Result<Option<oneshot::Receiver<CommitOutcome>>, AppendError> {
        let state = self.state.lock();
        if !matches!(&state.role, Role::Leader(leader) if leader.machine.leader_epoch() == leader_epoch) {
            return Err(state.unavailable().into());
        }
        Ok((state.position().flushed <= last_offset).then(|| self.flush_waiters.lock().wait(last_offset)))
    }
}

impl ReplicaState {
    pub(super) fn flush_target(&self) -> Offset {
        self.flush_target.0.min(self.log.log_end_offset())
    }

    pub(super) fn clamp_flush_target(&mut self) {
        self.flush_target.0 = self.flush_target();
    }

    /// Raises the flush target, at most to the log end.
    pub(super) fn raise_flush_target(&mut self, to: Offset) {
        self.flush_target.0 = self.flush_target.0.max(to).min(self.log.log_end_offset());
    }

    /// Whether acknowledgements depend on the next flush.
    pub(super) fn is_flush_awaited(&self) -> bool {
        self.durability() == Durability::Flushed || self.log.flushed_offset() < self.flush_target()
    }
}

/// Whether any batch is transactional. That includes transaction markers and transactional offset commits.
fn has_transactional_batch(mut batches: &[u8]) -> bool {
    while let Ok(header) = BatchHeader::parse(batches) {
        if header.is_transactional() {
            return true;
        }
        batches = batches.get(header.size_in_bytes()..).unwrap_or_default();
    }
    false
}
