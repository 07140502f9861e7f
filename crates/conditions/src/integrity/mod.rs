//! The conditions that a broker's figures on corruption, budgets and scrubbing show. A broker evaluates its own
//! figures, and `raftsman health` those of a release that reports no conditions.

mod budgets;

use raftsman_protocol::messages::describe_integrity::{DescribeIntegrityResponse, DescribedCorruption};

use crate::Condition;
use crate::table::{CORRUPT, SCRUB_OVERDUE, UNRECOVERABLE};

const MAX_RANGES: usize = 10;

pub fn conditions(node: &DescribeIntegrityResponse) -> Vec<Condition> {
    let id = node.node_id;
    let mut conditions = Vec::from_iter(node.corrupt_ranges.iter().take(MAX_RANGES).map(|range| of_range(id, range)));
    let more = i64::from(node.corrupt_count) - conditions.len() as i64;
    conditions.extend((more > 0).then(|| Condition::new(&CORRUPT, format!("{more} more ranges on node {id}"))));
    conditions.extend(node.budgets.iter().filter_map(|budget| budgets::describe(id, budget, &node.budgets)));
    conditions.extend(node.is_scrub_overdue.then(|| {
        let message = format!(
            "node {id} has completed no scrub for twice log.scrub.interval.ms. Raise that setting or \
             log.scrub.max.bytes.per.second"
        );
        Condition::new(&SCRUB_OVERDUE, message)
    }));
    conditions.into_iter().map(|condition| condition.on_node(id)).collect()
}

fn of_range(node_id: i32, range: &DescribedCorruption) -> Condition {
    let DescribedCorruption { topic, partition, start_offset, end_offset, message, .. } = range;
    let kind = if range.is_unrecoverable { &UNRECOVERABLE } else { &CORRUPT };
    let offsets =
        if start_offset < end_offset { format!(", offsets {start_offset}-{}", end_offset - 1) } else { String::new() };
    Condition {
        // Release 0.5.0 does not say so, but has a command for all unrecoverable offsets.
        ends_with_command: range.ends_with_command || range.is_unrecoverable && start_offset < end_offset,
        ..Condition::new(kind, format!("{topic}-{partition} on node {node_id}{offsets}: {message}"))
    }
    .naming_topic(&**topic)
}
