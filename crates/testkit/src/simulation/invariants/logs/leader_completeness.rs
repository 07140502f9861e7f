use raftsman_types::{Offset, TopicIdPartition};

use super::truth::{BatchMark, PartitionTruth};
use crate::simulation::invariants::violation::{Checked, Violation};

/// LeaderCompleteness: the log of the newest epoch's leader reaches the committed end. [`agree`]
/// checks its content.
pub(crate) fn is_long_enough(node: i32, at: TopicIdPartition, end: Offset, committed: Offset) -> Checked {
    if end < committed {
        let what = format!("{at}: leader {node} ends at {end}, committed is up to {committed}");
        return Err(Violation::new("LeaderCompleteness", what));
    }
    Ok(())
}

/// NoCommittedRecordLost and ConsistentRead: a replica's batches between two offsets are the
/// committed ones.
pub(crate) fn agree(
    rule: &'static str,
    node: i32,
    at: TopicIdPartition,
    batches: &[BatchMark],
    truth: &PartitionTruth,
    from: Offset,
    upto: Offset,
) -> Checked {
    let first = batches.partition_point(|batch| batch.last < from);
    let own = batches[first..].iter().take_while(|batch| batch.base < upto);
    let committed = truth.batches_from(from).iter().take_while(|batch| batch.base < upto);
    let mut own = own.peekable();
    // Batches that retention has deleted may be missing.
    let begins = own.peek().map_or(upto, |batch| batch.base);
    for committed in committed.filter(|batch| batch.base >= begins) {
        match own.next() {
            Some(batch) if batch == committed => {}
            other => {
                let what = format!("{at}: broker {node} has {other:?} where {committed:?} is committed");
                return Err(Violation::new(rule, what));
            }
        }
    }
    Ok(())
}
