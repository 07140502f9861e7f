use raftsman_log::Log;
use raftsman_types::{LeaderEpoch, TopicIdPartition};

use super::truth::PartitionTruth;
use crate::simulation::invariants::violation::{Checked, Violation};

/// A replica that has all committed records knows where each leader epoch begins, even if compaction has removed the
/// records on both sides. As a leader, it would otherwise tell followers and consumers to truncate.
pub(crate) fn check(node: i32, at: TopicIdPartition, log: &Log, truth: &PartitionTruth) -> Checked {
    for pair in truth.batches_from(log.log_start_offset()).windows(2).filter(|pair| pair[0].epoch != pair[1].epoch) {
        let (start, epoch) = (pair[1].base, Some(LeaderEpoch(pair[1].epoch)));
        let (before, after) = (log.epoch_of(start - 1), log.epoch_of(start));
        if before >= epoch || after != epoch {
            let what =
                format!("{at}: {epoch:?} begins at {start}, where broker {node} goes from {before:?} to {after:?}");
            return Err(Violation::new("every replica knows the true epoch boundaries", what));
        }
    }
    Ok(())
}
