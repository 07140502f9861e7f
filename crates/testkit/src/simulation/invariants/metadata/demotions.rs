use raftsman_metadata::MetadataImage;
use raftsman_types::TopicIdPartition;

use crate::simulation::invariants::violation::{Checked, Violation};

/// Checks a committed image of a run whose only faults are slow nodes. At most one broker or rack is
/// demoted, every partition keeps a leader, and no ISR shrinks below two or `min.insync.replicas`.
pub(crate) fn check(before: &MetadataImage, now: &MetadataImage) -> Checked {
    let racks = Vec::from_iter(now.demotions.keys().map(|id| now.broker(*id).and_then(|broker| broker.rack.clone())));
    if racks.windows(2).any(|pair| pair[0].is_none() || pair[0] != pair[1]) {
        return Err(Violation::new("one broker or rack is demoted at a time", format!("{:?}", now.demotions)));
    }
    for topic in now.topics.values() {
        for (partition, new) in &topic.partitions {
            let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
            let Some(old) = before.partition(at) else { continue };
            let least = now.min_insync_replicas(topic, new).max(2).min(old.isr.len());
            if new.isr.len() < least || new.leader.is_none() {
                return Err(Violation::new("slowness shrinks no ISR too far", format!("{at}: {old:?} to {new:?}")));
            }
        }
    }
    Ok(())
}
