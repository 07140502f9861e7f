//! The result of a verification. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_health::with_flags;
use raftsman_tools::output::count;
use raftsman_types::listed;

use super::comparison::{Difference, compare};
use super::replica::{ReplicaCheck, State};
use crate::units::size;

const MAX_NAMES: usize = 10;

#[derive(Debug, Default)]
pub struct Report {
    pub notes: Vec<String>,
    /// The lines that fail the verification.
    pub problems: Vec<String>,
}

impl Report {
    /// `replicas` are ordered by partition.
    pub fn of(replicas: &[ReplicaCheck], connection_flags: &str) -> Report {
        let mut report = Report::default();
        let mut unchecked: BTreeMap<(i32, &str), Vec<String>> = BTreeMap::new();
        for replica in replicas {
            let name = format!("{} on node {}", replica.partition_name(), replica.node_id);
            match (&replica.state, &replica.corruption) {
                (State::Complete, Some(cause)) => report.notes.push(format!("Repaired: {name}: {cause}")),
                (State::Complete, None) => {}
                (State::Unrecoverable(cause), _) => {
                    report.problems.push(format!("Unrecoverable: {name}: {}", with_flags(cause, connection_flags)));
                }
                (state, _) => {
                    let cause = if let State::NotChecked(cause) = state { cause } else { "incomplete" };
                    unchecked.entry((replica.node_id, cause)).or_default().push(replica.partition_name());
                }
            }
            if replica.total.rebuilt_files > 0 {
                let files = count(replica.total.rebuilt_files as usize, "file");
                report.notes.push(format!("Rebuilt: {files} of {name} (indexes, snapshots or checkpoints)"));
            }
        }
        for ((node_id, cause), partitions) in unchecked {
            let cause = with_flags(cause, connection_flags);
            report.problems.push(format!("Not checked: {} on node {node_id}: {cause}", listed(&partitions, MAX_NAMES)));
        }
        for partition in replicas.chunk_by(|a, b| a.at == b.at) {
            report.problems.extend(compare(partition).map(|difference| describe(&partition[0], &difference)));
        }
        report.summarize(replicas);
        report
    }

    fn summarize(&mut self, replicas: &[ReplicaCheck]) {
        let topics = |is_included: fn(&ReplicaCheck) -> bool| {
            let names =
                BTreeSet::from_iter(replicas.iter().filter(|it| is_included(it)).map(|it| it.topic.to_string()));
            (!names.is_empty()).then(|| listed(names, MAX_NAMES))
        };
        let compacted =
            topics(|it| it.total.is_compacted && it.total.compacted_offset.max(it.total.rewritten_offset) > 0);
        self.notes
            .extend(compacted.map(|names| format!("Note: compacted records are checked, but not compared: {names}")));
        let complete = replicas.iter().filter(|replica| replica.state == State::Complete).count();
        let partitions = count(replicas.chunk_by(|a, b| a.at == b.at).count(), "partition");
        let bytes = size(replicas.iter().map(|replica| replica.total.read_bytes.unsigned_abs()).sum());
        self.notes
            .push(format!("Checked: {complete} of {} of {partitions}, {bytes}", count(replicas.len(), "replica")));
    }
}

fn describe(replica: &ReplicaCheck, Difference { offsets, groups }: &Difference) -> String {
    let group = |nodes: &Vec<i32>| Vec::from_iter(nodes.iter().map(|id| format!("node {id}"))).join(" and ");
    format!(
        "Different: {} has other records within offsets {}-{} on {}",
        replica.partition_name(),
        offsets.start,
        offsets.end - 1,
        Vec::from_iter(groups.iter().map(group)).join(" than on ")
    )
}
