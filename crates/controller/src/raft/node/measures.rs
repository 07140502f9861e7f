use raftsman_metadata::{MetadataEntry, MetadataRecord, RecoveryState};

use super::RaftNode;

/// This controller's Raft metrics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftMeasures {
    pub term: u64,
    /// The index of the last log entry.
    pub last_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    /// The number of elections whose winner this controller has seen since it started.
    pub elections: u64,
}

impl RaftNode {
    /// Returns the current Raft measurements, or `None` if Raft has stopped. Waits if the Raft task is busy.
    pub async fn measure(&self) -> Option<RaftMeasures> {
        let committed = self.raft.with_raft_state(|state| state.local_committed().map(|id| id.index)).await.ok()?;
        let metrics = self.metrics().borrow().clone();
        Some(RaftMeasures {
            term: metrics.current_term,
            last_index: metrics.last_log_index.unwrap_or(0),
            committed_index: committed.unwrap_or(0),
            applied_index: metrics.last_applied.map_or(0, |id| id.index),
            elections: self.elections(),
        })
    }
}

/// Counts the unclean partition leader elections in `entry`.
pub(in crate::raft) fn unclean_elections(entry: &MetadataEntry) -> u64 {
    let is_unclean = |record: &&MetadataRecord| match record {
        MetadataRecord::ChangePartition(change) => {
            change.leader.flatten().is_some() && change.recovery_state == Some(RecoveryState::Recovering)
        }
        _ => false,
    };
    entry.records.iter().filter(is_unclean).count() as u64
}
