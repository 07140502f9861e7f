use raftsman_replica::sim::{ReplicaInspection, SteppedReplicas};
use raftsman_types::TopicIdPartition;

use crate::simulation::invariants::violation::{Checked, Violation};

/// A follower drops committed records only by emptying its log. If it kept the older records, it might never receive
/// their tombstones and markers again.
pub(crate) fn check(node: i32, at: TopicIdPartition, before: &ReplicaInspection, now: &ReplicaInspection) -> Checked {
    if now.cuts > before.cuts && (now.log_start_offset + 1..before.high_watermark).contains(&now.log_end_offset) {
        let what = format!("{at}: broker {node} goes from {before:?} to {now:?}");
        return Err(Violation::new("no follower truncates committed records", what));
    }
    Ok(())
}

/// No committed record is lost without an unclean election, so any such report is a false alarm.
pub(crate) fn check_reports(node: i32, replicas: &SteppedReplicas) -> Checked {
    let Some(line) = replicas.reported_loss() else { return Ok(()) };
    Err(Violation::new("no follower reports lost records", format!("broker {node}: {line}")))
}
