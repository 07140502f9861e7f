//! The check that a batch belongs to a transaction (KIP-890).

use raftsman_types::{LeaderEpoch, Offset};

/// What the append of a transactional batch needs to know, in addition to a plain client's batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionalBatch {
    pub status: TransactionStatus,
    /// Whether the producer has a new epoch in each transaction (`transaction.version` 2).
    pub bumps_epoch: bool,
    /// As [`AppendOrigin::ClientAfterRejection`](crate::AppendOrigin).
    pub follows_rejection: bool,
}

/// Whether a partition belongs to a producer's transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionStatus {
    /// The log has an open transaction of the producer in this epoch, so the coordinator knows of
    /// the partition.
    Open,
    /// Only the coordinator can tell. Ask it, then append with this guard.
    Unknown(TransactionGuard),
    /// Transaction verification is disabled.
    Unchecked,
}

/// The state of a log before the transaction's coordinator was asked. If a marker ends the transaction
/// between the coordinator's response and the append, the append fails: no further marker would follow the
/// batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionGuard {
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) asked_at: Offset,
}
