//! The check that a batch belongs to a transaction (KIP-890).

use raftsman_types::{LeaderEpoch, Offset};

/// The additional parameters for appending a transactional batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionalBatch {
    pub status: TransactionStatus,
    /// Whether the producer has a new epoch in each transaction (`transaction.version` 2).
    pub bumps_epoch: bool,
    /// Whether the batch was in flight behind a rejected one: see
    /// [`AppendOrigin::ClientAfterRejection`](crate::AppendOrigin).
    pub follows_rejection: bool,
}

/// Whether a partition belongs to a producer's transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionStatus {
    /// The log has an open transaction of the producer in this epoch, so the coordinator knows of
    /// the partition.
    Open,
    /// The log has no known open transaction of the producer. Verify with the transaction
    /// coordinator, then append with this guard.
    Unknown(TransactionGuard),
    /// Transaction verification is disabled.
    Unchecked,
}

/// The leader epoch and log position from before a transaction was verified with its coordinator. The append fails if a
/// marker has ended the transaction after that position, because the batch would start a hanging transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionGuard {
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) asked_at: Offset,
}
