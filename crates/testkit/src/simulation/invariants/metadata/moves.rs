use raftsman_metadata::{MetadataImage, PartitionImage};
use raftsman_types::TopicIdPartition;

use crate::simulation::invariants::violation::{Checked, Violation};

/// Checks that completing a reassignment does not shrink the ISR, unless brokers were fenced in the
/// same step.
pub(crate) fn check(now: &MetadataImage, at: TopicIdPartition, old: &PartitionImage, new: &PartitionImage) -> Checked {
    let has_ended = !old.removing_replicas.is_empty() && new.removing_replicas.is_empty();
    let counts = |id: &&raftsman_types::BrokerId| !old.adding_replicas.contains(id) && now.is_active(**id);
    let in_sync_before = old.isr.iter().filter(counts).count();
    if has_ended && new.isr.len() < in_sync_before.min(new.replicas.len()) {
        let what = format!("{at}: {old:?} to {new:?}");
        return Err(Violation::new("a move leaves as many replicas in sync", what));
    }
    Ok(())
}
