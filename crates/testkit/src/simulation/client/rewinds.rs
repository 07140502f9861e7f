use std::collections::BTreeSet;

use raftsman_types::{Offset, TopicIdPartition};

use super::ClientContext;

/// Makes a consumer go back now and then, so that it reads from the bucket. After the faults it reads
/// each partition once more from the beginning.
#[derive(Debug, Default)]
pub(super) struct Rewinds {
    /// The partitions whose last pass has begun.
    last_passes: BTreeSet<TopicIdPartition>,
}

impl Rewinds {
    /// Perhaps lowers a position. No fetch of the partition may be open.
    pub fn rewind(&mut self, at: TopicIdPartition, position: &mut Offset, context: &mut ClientContext<'_>) {
        if context.faults_over {
            if self.last_passes.insert(at) {
                *position = 0;
            }
        } else if context.env.one_in(25) {
            *position = if context.env.one_in(3) { 0 } else { context.env.between(0, *position as u64) as Offset };
        }
    }

    pub fn is_over(&self, at: TopicIdPartition) -> bool {
        self.last_passes.contains(&at)
    }
}
