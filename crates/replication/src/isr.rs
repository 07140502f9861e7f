//! Which replicas count as in sync while an ISR change is in progress.

use raftsman_types::{BrokerId, MonotonicTime, PartitionEpoch};

/// The leader's view of the ISR: the ISR that the controller has committed, and at most one proposed change whose
/// outcome the leader does not know yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Isr {
    committed: Vec<BrokerId>,
    partition_epoch: PartitionEpoch,
    pending: Option<PendingProposal>,
}

/// An ISR change that the leader has proposed, and whose outcome it does not know yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingProposal {
    pub proposed: Vec<BrokerId>,
    /// Whether the proposal keeps the ISR, and reports that all its members have flushed the committed records.
    pub is_flush_report: bool,
    /// When to send the proposal again. `None` while the leader waits for the controller's response, or for a metadata
    /// update that shows the outcome.
    pub resend_at: Option<MonotonicTime>,
    /// When an AlterPartition request for this proposal last ended with an unknown outcome.
    pub unknown_at: Option<MonotonicTime>,
}

impl Isr {
    pub fn new(committed: Vec<BrokerId>, partition_epoch: PartitionEpoch) -> Isr {
        Isr { committed, partition_epoch, pending: None }
    }

    pub fn committed(&self) -> &[BrokerId] {
        &self.committed
    }

    /// The partition epoch of the committed ISR.
    pub fn partition_epoch(&self) -> PartitionEpoch {
        self.partition_epoch
    }

    pub fn pending(&self) -> Option<&PendingProposal> {
        self.pending.as_ref()
    }

    /// Returns the maximal ISR: the union of the committed ISR and the proposed ISR. The high watermark waits for all
    /// of these replicas, so it is correct whether or not the controller commits the proposal (KIP-497).
    pub fn maximal(&self) -> impl Iterator<Item = BrokerId> + '_ {
        let proposed = self.pending.iter().flat_map(|p| p.proposed.iter());
        self.committed.iter().chain(proposed.filter(|id| !self.committed.contains(id))).copied()
    }

    pub fn maximal_contains(&self, broker: BrokerId) -> bool {
        self.maximal().any(|id| id == broker)
    }

    /// Records a new proposal.
    ///
    /// # Panics
    /// Panics if a proposal is already pending.
    pub fn propose(&mut self, proposed: Vec<BrokerId>) {
        assert!(self.pending.is_none(), "one ISR change at a time: {:?} is under way", self.pending);
        self.pending = Some(PendingProposal { proposed, is_flush_report: false, resend_at: None, unknown_at: None });
    }

    /// Records a new flush report.
    ///
    /// # Panics
    /// Panics if a proposal is already pending.
    pub fn propose_flush_report(&mut self) {
        self.propose(self.committed.clone());
        self.pending.iter_mut().for_each(|pending| pending.is_flush_report = true);
    }

    pub fn has_pending_flush_report(&self) -> bool {
        self.pending.as_ref().is_some_and(|pending| pending.is_flush_report)
    }

    /// Returns the pending proposal, so that the caller can record a resend or an unknown outcome.
    pub fn pending_mut(&mut self) -> Option<&mut PendingProposal> {
        self.pending.as_mut()
    }

    /// Drops the pending proposal. Call it only if the proposal has not taken effect and never
    /// will.
    pub fn abandon(&mut self) {
        self.pending = None;
    }

    /// Sets the committed ISR from a newer state of the partition. This drops the pending proposal, which was based on
    /// an older partition epoch and so has either taken effect or never will. Returns false, and changes nothing, if
    /// `partition_epoch` is not newer.
    pub fn commit(&mut self, isr: Vec<BrokerId>, partition_epoch: PartitionEpoch) -> bool {
        if partition_epoch <= self.partition_epoch {
            return false;
        }
        self.committed = isr;
        self.partition_epoch = partition_epoch;
        self.pending = None;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().map(|&id| BrokerId(id)).collect()
    }

    #[test]
    fn the_maximal_isr_is_the_union_until_the_change_is_decided() {
        let mut isr = Isr::new(ids(&[1, 2]), PartitionEpoch(4));
        isr.propose(ids(&[1, 3]));
        assert_eq!(isr.maximal().collect::<Vec<_>>(), ids(&[1, 2, 3]));
        assert!(!isr.commit(ids(&[1]), PartitionEpoch(4)), "an epoch already known changes nothing");
        assert_eq!(isr.maximal().collect::<Vec<_>>(), ids(&[1, 2, 3]));
        assert!(isr.commit(ids(&[1, 3]), PartitionEpoch(5)));
        assert_eq!(isr.maximal().collect::<Vec<_>>(), ids(&[1, 3]));
        assert!(isr.pending().is_none());
    }

    #[test]
    #[should_panic(expected = "one ISR change at a time")]
    fn there_is_one_change_at_a_time() {
        let mut isr = Isr::new(ids(&[1, 2]), PartitionEpoch(4));
        isr.propose(ids(&[1]));
        isr.propose(ids(&[1]));
    }
}
