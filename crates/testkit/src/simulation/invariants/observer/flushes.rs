//! Tracks which committed records a power loss of all nodes could remove.

use raftsman_metadata::{Durability, MetadataImage};
use raftsman_replica::sim::ReplicaInspection;
use raftsman_types::{BrokerId, Offset, TopicIdPartition};

use super::Observer;
use crate::simulation::invariants::{Checked, TRANSACTIONS_TOPIC, Violation};

/// A replica's flushed offsets, which outlive its process.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct FlushedOffsets {
    latest: Offset,
    /// A leader may still count an ack from before the replica's restart or the loss of its disk.
    highest: Offset,
}

impl Observer {
    pub(super) fn note_flush(&mut self, node: i32, at: TopicIdPartition, now: &ReplicaInspection) {
        let flushed = self.flushed.entry((node, at)).or_default();
        *flushed = FlushedOffsets { latest: now.flushed_offset, highest: flushed.highest.max(now.flushed_offset) };
    }

    /// Checks a leader that has just committed records. Its ISR must have flushed all that belongs to transactions, or
    /// a power loss at this moment would leave a part of one.
    pub(super) fn check_transactions_flushed(&self, at: TopicIdPartition, now: &ReplicaInspection) -> Checked {
        let truth = self.truth.partition(at);
        let end = if self.is_transaction_state(at) { truth.end() } else { truth.transactional_end };
        for member in now.leader.iter().flat_map(|leader| &leader.maximal_isr) {
            let flushed = self.flushed_by(*member, at).highest;
            if flushed < end {
                let what = format!("{at}: transactions are committed up to {end}, broker {member} flushed {flushed}");
                return Err(Violation::new("transactions survive a power loss", what));
            }
        }
        Ok(())
    }

    /// Checks a partition that the controller treats as `flushed`, when it begins to do so and after each commit. Its
    /// replicas stay eligible after a power loss, so they must have flushed all committed records.
    pub(super) fn check_recorded_durability(&self, at: TopicIdPartition) -> Checked {
        let state = self.newest_image().and_then(|image| image.partition(at));
        let Some(state) = state.filter(|state| state.durability == Durability::Flushed) else { return Ok(()) };
        let end = self.truth.partition(at).end();
        for member in state.isr.iter().chain(&state.elr) {
            let flushed = self.flushed_by(*member, at).highest;
            if flushed < end {
                let what = format!("{at}: records are committed up to {end}, broker {member} flushed {flushed}");
                return Err(Violation::new("a flushed partition survives a power loss", what));
            }
        }
        Ok(())
    }

    /// Checks a partition whose recorded durability may have risen with the newest image.
    pub(super) fn check_flush_report(&mut self, at: TopicIdPartition, before: &MetadataImage) -> Checked {
        let after = self.newest_image().and_then(|image| image.partition(at));
        if before.partition(at).zip(after).is_none_or(|(before, after)| before.durability >= after.durability) {
            return Ok(());
        }
        self.raised_durabilities += 1;
        self.check_recorded_durability(at)
    }

    /// Whether a `written` topic has committed records outside transactions that some replica has not flushed.
    pub fn has_volatile_records(&self) -> bool {
        let is_volatile = |at: TopicIdPartition, end: Offset| {
            self.newest_image().and_then(|image| image.partition(at)).is_some_and(|state| {
                state.durability == Durability::Written
                    && !self.is_transaction_state(at)
                    && state.replicas.iter().any(|id| self.flushed_by(*id, at).latest < end)
            })
        };
        self.truth.partitions().any(|(at, truth)| is_volatile(*at, truth.plain_end))
            || self.unread_commits.iter().any(|(at, end)| is_volatile(*at, *end))
    }

    fn flushed_by(&self, broker: BrokerId, at: TopicIdPartition) -> FlushedOffsets {
        self.flushed.get(&(broker.0, at)).copied().unwrap_or_default()
    }

    fn is_transaction_state(&self, at: TopicIdPartition) -> bool {
        let topic = self.newest_image().and_then(|image| image.topic(at.topic_id));
        topic.is_some_and(|topic| *topic.name == *TRANSACTIONS_TOPIC)
    }
}
