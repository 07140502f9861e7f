use raftsman_metadata::PartitionImage;
use raftsman_replica::sim::LeaderInspection;
use raftsman_types::TopicIdPartition;

use crate::simulation::invariants::violation::{Checked, Violation};

/// ReplicationQuorumSuperset: the current leader waits for every replica that the controllers have
/// in the ISR.
pub(crate) fn check(node: i32, at: TopicIdPartition, leader: &LeaderInspection, state: &PartitionImage) -> Checked {
    if leader.leader_epoch != state.leader_epoch {
        return Ok(());
    }
    if let Some(missed) = state.isr.iter().find(|member| !leader.maximal_isr.contains(member)) {
        let what = format!(
            "{at}: leader {node} does not count broker {missed}: its maximal ISR is {:?}, the committed one {:?}",
            leader.maximal_isr, state.isr
        );
        return Err(Violation::new("ReplicationQuorumSuperset", what));
    }
    Ok(())
}
