use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionEpoch};

use super::SubscriptionKey;

/// An ISR change to propose to the controller (KIP-497).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrProposal {
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the change is based on. The controller rejects the change if its partition epoch
    /// differs.
    pub partition_epoch: PartitionEpoch,
    /// The whole new ISR, with each member's broker epoch as known to the leader.
    pub new_isr: Vec<(BrokerId, BrokerEpoch)>,
    /// Whether the leader has recovered from an unclean election.
    pub recovered: bool,
    /// The last leader epoch in the sender's log. If this is set, the proposal does not change the ISR, but asks the
    /// controller to raise the partition's leader epoch above this value.
    pub log_epoch: Option<LeaderEpoch>,
    /// If set, the proposal does not change the ISR, but reports that all its members have flushed the committed
    /// records.
    pub is_flush_report: bool,
}

impl IsrProposal {
    /// Creates a request that the controller raise the partition's `leader_epoch` above `log_epoch`, the last epoch in
    /// a replica's log. The request has an empty ISR on purpose: an older controller that ignores the `log_epoch` field
    /// then rejects the request, instead of treating it as an ISR change.
    pub fn for_epoch_above(log_epoch: LeaderEpoch, leader_epoch: LeaderEpoch) -> IsrProposal {
        IsrProposal {
            leader_epoch,
            partition_epoch: PartitionEpoch(0),
            new_isr: Vec::new(),
            recovered: false,
            log_epoch: Some(log_epoch),
            is_flush_report: false,
        }
    }
}

/// An action that the caller of [`Leader::step`](super::Leader::step) must perform. Effects are performed in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaderEffect {
    /// Accept the subscription, and send the follower the records starting at offset `from`.
    Accept { key: SubscriptionKey, from: Offset },
    /// Tell the follower that its log diverges. The subscription is over.
    Diverge {
        key: SubscriptionKey,
        /// The latest leader epoch that the leader's and the follower's log may have in common.
        epoch: LeaderEpoch,
        /// The end offset of that epoch in the leader's log.
        end_offset: Offset,
    },
    /// Tell the follower why its subscription is rejected. The subscription is over.
    Reject {
        key: SubscriptionKey,
        error: ErrorCode,
        /// The leader's log start offset. A follower that is out of range restarts its log at this offset.
        log_start_offset: Offset,
    },
    /// Tell the follower to copy the log again, because compaction has removed batches below `compacted_upto` that are
    /// needed to compare the logs. The subscription is over.
    Recopy { key: SubscriptionKey, compacted_upto: Offset },
    /// Stop sending for this subscription. The follower needs no notice, because it has ended or replaced the
    /// subscription itself.
    Forget { key: SubscriptionKey },
    /// Everything below `to` is committed: complete the requests that wait for it.
    HighWatermarkAdvanced { to: Offset },
    /// The log start offset of every live replica is durably at or above `to`: complete the DeleteRecords requests
    /// that wait for it.
    LowWatermarkMoved { to: Offset },
    /// The committed ISR has shrunk below `min.insync.replicas`: fail the requests that wait for the high watermark.
    TooFewInSync,
    /// Send this proposal to the controller. Report the response, or the lack of one, with
    /// [`IsrResponse`](super::LeaderEvent::IsrResponse).
    AlterPartition(IsrProposal),
}
