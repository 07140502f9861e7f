use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::{ActiveProducer, ReadError};
use raftsman_metadata::LogSummary;
use raftsman_types::{BrokerId, LeaderEpoch, Offset, PartitionEpoch};

use super::{Availability, Partition, Role};
use crate::FetchError;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaDescription {
    pub topic: Arc<str>,
    pub partition: i32,
    /// Bytes of all segments.
    pub size_bytes: u64,
    /// The number of offsets by which a future replica's log end is behind the current replica's, and otherwise 0. The
    /// distance from the leader is in [`ReplicationLags`](crate::ReplicationLags).
    pub offset_lag: Offset,
    /// Whether this is a future replica, which will replace the current replica in another log directory.
    pub is_future: bool,
}

/// The state of a replica, for checking invariants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaInspection {
    /// The leader's state, or `None` if the replica does not lead.
    pub leader: Option<LeaderInspection>,
    /// The leader that this replica follows, and the leader epoch.
    pub follows: Option<(BrokerId, LeaderEpoch)>,
    /// The newest leader epoch in the metadata.
    pub leader_epoch: LeaderEpoch,
    /// The newest leader epoch in the log.
    pub log_epoch: LeaderEpoch,
    /// Records below this offset are committed, as far as the replica knows.
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
    /// Records below this offset are synced to disk.
    pub flushed_offset: Offset,
    pub log_end_offset: Offset,
    /// Increases whenever the log is truncated, or emptied and reset to a new offset.
    pub cuts: u64,
    /// Increases whenever segments are replaced by compaction, a repair or a move to another log directory.
    pub swaps: u64,
    /// Whether the replica's log directory has failed.
    pub is_offline: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderInspection {
    pub leader_epoch: LeaderEpoch,
    /// The ISR that the controller committed last.
    pub committed_isr: Vec<BrokerId>,
    /// The replicas that the high watermark waits for: the committed ISR plus the members of a
    /// pending ISR change.
    pub maximal_isr: Vec<BrokerId>,
    /// The partition epoch of the committed ISR.
    pub partition_epoch: PartitionEpoch,
}

impl Partition {
    /// The replica's size; `None` if it is not online.
    pub fn describe(&self) -> Option<ReplicaDescription> {
        let state = self.state.lock();
        (state.availability == Availability::Online).then(|| ReplicaDescription {
            topic: Arc::clone(&self.topic),
            partition: self.at.partition,
            size_bytes: state.log.size_in_bytes(),
            offset_lag: 0,
            is_future: false,
        })
    }

    /// The log's offsets and epochs, which the controller compares in an election; `None` if the replica is not online.
    pub fn summarize_log(&self) -> Option<LogSummary> {
        let state = self.state.lock();
        let end = state.log.log_end_offset();
        // If all records were deleted, the last offset has no epoch. Fall back to the latest epoch that the log knows.
        let latest = state.log.epoch_of(end - 1).or(state.log.latest_epoch().filter(|_| end > 0));
        let latest = latest.map(|epoch| (epoch, end));
        let previous = |(epoch, _): &(LeaderEpoch, Offset)| state.log.known_end_offset_for(LeaderEpoch(epoch.0 - 1));
        let epochs = std::iter::successors(latest, previous).take(LogSummary::MAX_EPOCHS).collect();
        // The high watermark cannot be below the log start offset, because only committed records are ever deleted.
        let high_watermark = state.high_watermark.max(state.log.log_start_offset()).min(end);
        (state.availability == Availability::Online).then_some(LogSummary { end, high_watermark, epochs })
    }

    /// Returns the log's active producers, for DescribeProducers. Works on followers as well as on the leader.
    pub fn active_producers(&self) -> Result<Vec<ActiveProducer>, FetchError> {
        let state = self.state.lock();
        self.check_epoch(&state, None)?;
        Ok(state.log.active_producers())
    }

    /// The state of the replica, for checking invariants.
    pub fn inspect(&self) -> ReplicaInspection {
        let state = self.state.lock();
        let leader = match &state.role {
            Role::Leader(leader) => Some(LeaderInspection {
                leader_epoch: leader.machine.leader_epoch(),
                committed_isr: leader.machine.isr().committed().to_vec(),
                maximal_isr: leader.machine.isr().maximal().collect(),
                partition_epoch: leader.machine.isr().partition_epoch(),
            }),
            _ => None,
        };
        ReplicaInspection {
            leader,
            follows: match &state.role {
                Role::Follower(follower) => Some((follower.machine.leader(), follower.machine.leader_epoch())),
                _ => None,
            },
            leader_epoch: state.leader_epoch,
            log_epoch: state.latest_epoch(),
            high_watermark: state.high_watermark,
            log_start_offset: state.log.log_start_offset(),
            flushed_offset: state.position().flushed,
            log_end_offset: state.log.log_end_offset(),
            cuts: state.cuts,
            swaps: state.swaps,
            is_offline: state.availability == Availability::Offline || self.directory().is_offline(),
        }
    }

    /// Reads batches starting at `from`, including uncommitted ones. Works even after the log directory has failed,
    /// because records that were committed before the failure stay committed.
    pub fn inspect_log(&self, from: Offset, max_bytes: usize) -> Result<Vec<Bytes>, ReadError> {
        let state = self.state.lock();
        let end = state.log.log_end_offset();
        if from >= end { Ok(Vec::new()) } else { Ok(state.log.inspect(from, max_bytes)?.chunks.into_vec()) }
    }
}
