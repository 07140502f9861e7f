//! Checks the log start offsets of replicas.

use raftsman_log::sim::Feature;
use raftsman_replica::Isolation;
use raftsman_replica::sim::{ReplicaInspection, SteppedReplicas};
use raftsman_types::TopicIdPartition;

use super::Observer;
use crate::simulation::invariants::Checked;
use crate::simulation::scenario::topics::{Cleanup, Tiering};

/// The timestamp that asks ListOffsets for the log start.
const EARLIEST: i64 = -2;

impl Observer {
    /// Checks where a replica starts, and what it tells clients about that.
    pub(super) fn check_start(
        &mut self,
        node: i32,
        at: TopicIdPartition,
        now: &ReplicaInspection,
        replicas: &SteppedReplicas,
    ) -> Checked {
        self.allow_size_retention(node, at, now, replicas);
        let tiering = self.tiering(at);
        let cleanup = if tiering == Tiering::Never { self.cleanup(at) } else { Cleanup::Newest };
        self.log_starts.check(node, at, cleanup, now)?;
        if tiering != Tiering::Always {
            return Ok(());
        }
        if now.log_start_offset > self.remote_logs.start(at) {
            self.count_feature(at, Feature::Tiering);
        }
        self.remote_logs.check_local_start(node, at, now.log_start_offset)?;
        let newest = self.metadata.newest().and_then(|image| image.partition(at));
        let is_newest =
            newest.zip(now.leader.as_ref()).is_some_and(|(state, own)| state.leader_epoch == own.leader_epoch);
        match is_newest.then(|| replicas.manager().list_offset(at, EARLIEST, Isolation::ReadUncommitted, None)) {
            Some(Ok(start)) => self.remote_logs.check_shown_start(at, start.offset),
            _ => Ok(()),
        }
    }

    /// Allows the new start of a compacted log if its leader still holds `retention.bytes`. A follower may have
    /// compacted less, so by its own size it would delete live keys that the leader keeps.
    fn allow_size_retention(
        &mut self,
        node: i32,
        at: TopicIdPartition,
        now: &ReplicaInspection,
        replicas: &SteppedReplicas,
    ) {
        let Some(limit) = self.kinds.get(&at.topic_id).and_then(|plan| plan.size_limit) else { return };
        let Some(before) = self.replicas.get(&(node, at)).map(|seen| &seen.inspection) else { return };
        let has_led = before.leader.is_some() || now.leader.is_some();
        if !has_led || now.log_start_offset <= before.log_start_offset {
            return;
        }
        // A compaction in the same step may have shrunk what retention had left.
        if before.swaps != now.swaps || replicas.with_log(at, |log| log.size_in_bytes() >= limit) == Some(true) {
            self.size_deletions += 1;
            self.log_starts.asked(at, now.log_start_offset);
        }
    }
}
