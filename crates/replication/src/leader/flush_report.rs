//! Restores the guarantees of `durability=flushed` to a partition that has had `durability=written`.
//!
//! The controller does not elect a replica after a power loss if committed records may have been unflushed. Changing
//! the setting does not flush the earlier records, so the leader sends a *flush report* once the whole ISR has flushed
//! them. The report must stay true until the controller has handled it, even if the setting changes again. Like an ISR
//! change, it is therefore pending until the partition epoch changes, and the leader keeps `Flushed` until then.

use raftsman_types::MonotonicTime;

use super::progress::ReplicaProgress;
use super::{Leader, LeaderEffect, LeadershipView};
use crate::Durability;

impl Leader {
    /// Applies the durability in `view`. Call this after the view's partition epoch is applied.
    pub(super) fn update_durability(&mut self, view: &LeadershipView) {
        self.durability = if self.isr.has_pending_flush_report() { Durability::Flushed } else { view.durability };
        self.awaits_flush_report = view.awaits_flush_report;
    }

    /// Sends a flush report if the controller awaits one, and every replica that it may elect has flushed all records
    /// that this leader or an earlier one may have committed.
    pub(super) fn report_flush(&mut self, now: MonotonicTime, effects: &mut Vec<LeaderEffect>) {
        let is_wanted = self.awaits_flush_report && self.durability == Durability::Flushed && !self.recovering;
        if !is_wanted || self.isr.pending().is_some() || !self.elr.is_empty() {
            return;
        }
        let committed = self.high_watermark.max(self.epoch_start);
        let is_ready = |replica: &ReplicaProgress| match replica.broker == self.me {
            true => self.log.flushed >= committed && replica.blocked_until <= now,
            false => replica.stored_offset(Durability::Flushed).is_some_and(|flushed| flushed >= committed),
        };
        if self.replicas.iter().filter(|replica| self.isr.maximal_contains(replica.broker)).all(is_ready) {
            self.isr.propose_flush_report();
            effects.push(LeaderEffect::AlterPartition(self.proposal(self.isr.committed())));
        }
    }
}
