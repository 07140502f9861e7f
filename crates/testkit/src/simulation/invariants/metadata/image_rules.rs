use raftsman_metadata::{BrokerState, MetadataImage, PartitionImage, TopicImage};
use raftsman_types::TopicIdPartition;

use super::moves;
use crate::simulation::invariants::violation::{Checked, Violation};

/// Checks a committed image: ISR and ELR are disjoint, the ELR is empty while enough replicas are
/// in sync, no fenced broker is in an ISR, and no epoch has fallen.
pub(crate) fn check(before: &MetadataImage, now: &MetadataImage) -> Checked {
    for topic in now.topics.values() {
        for (partition, state) in &topic.partitions {
            let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
            check_partition(now, topic, at, state)?;
            if let Some(old) = before.partition(at) {
                moves::check(now, at, old, state)?;
            }
            if let Some(old) = before.partition(at)
                && (old.leader_epoch > state.leader_epoch || old.partition_epoch > state.partition_epoch)
            {
                return Err(Violation::new("epochs never fall", format!("{at}: {old:?} to {state:?}")));
            }
        }
    }
    for (id, broker) in &now.brokers {
        if before.broker_epoch(*id).is_some_and(|epoch| epoch > broker.broker_epoch) {
            return Err(Violation::new("epochs never fall", format!("broker {id}: {broker:?}")));
        }
    }
    Ok(())
}

fn check_partition(image: &MetadataImage, topic: &TopicImage, at: TopicIdPartition, state: &PartitionImage) -> Checked {
    if state.elr.iter().any(|member| state.isr.contains(member)) {
        return Err(Violation::new("ISR ∩ ELR = ∅", format!("{at}: {state:?}")));
    }
    if !state.elr.is_empty() && state.isr.len() as i32 >= image.min_insync_replicas(topic, state) as i32 {
        return Err(Violation::new("no ELR while enough are in sync", format!("{at}: {state:?}")));
    }
    let is_fenced = |id: &raftsman_types::BrokerId| image.broker(*id).is_none_or(|b| b.state == BrokerState::Fenced);
    if let Some(member) = state.isr.iter().find(|id| is_fenced(id)) {
        return Err(Violation::new("no fenced broker in an ISR", format!("{at}: broker {member}, {state:?}")));
    }
    Ok(())
}

/// Whether no broker may lead a partition any more, short of an unclean election.
pub(crate) fn is_leaderless_for_good(image: &MetadataImage, state: &PartitionImage) -> bool {
    let mut placed = state.replicas.iter().zip(&state.directories);
    let last = placed.find(|(id, _)| Some(**id) == state.last_known_leader);
    // A simulated disk that was wiped never returns.
    let is_gone = last.is_none_or(|(id, directory)| {
        image.broker(*id).is_some_and(|broker| broker.offline_directories.is_empty() && !broker.reaches(*directory))
    });
    is_gone && state.leader.is_none() && state.isr.is_empty() && state.elr.is_empty()
}
