//! The result of a verification. No I/O.

use std::collections::BTreeMap;

use raftsman_cli_support::output::count;
use raftsman_types::listed;

use super::comparison::{Difference, Mismatch, group};
use super::partition::PartitionCheck;
use super::replica::{ReplicaCheck, State};
use crate::units::size;

const MAX_NAMES: usize = 10;
const NOT_COMPARED: &str = "the broker has not described its log start offsets, transactions and live keys";
const REMEDY: &str = "Remedy: find out which replica is right, for example with raftsman kafka-dump-log; the majority can \
    be wrong. Stop each broker with a wrong replica, and wait until a right one leads. Then move the wrong replica's \
    directory out of the log directory, keep it, and start the broker, which copies the partition from the leader.";

#[derive(Debug, Default)]
pub struct Report {
    pub notes: Vec<String>,
    /// The lines that fail the verification.
    pub problems: Vec<String>,
}

/// Completes a broker's message that ends with a command.
fn with_flags(message: &str, connection_flags: &str) -> String {
    if message.contains("raftsman ") { format!("{message} {connection_flags}") } else { message.to_owned() }
}

impl Report {
    pub fn of(partitions: &[PartitionCheck<'_>], connection_flags: &str) -> Report {
        let replicas = Vec::from_iter(partitions.iter().flat_map(|partition| partition.replicas.iter()));
        let mut report = Report::default();
        let mut unchecked: BTreeMap<(i32, &str), Vec<String>> = BTreeMap::new();
        for replica in &replicas {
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
        for replica in partitions.iter().filter(|it| it.replicas.len() > 1).flat_map(|it| it.replicas.iter()) {
            if replica.state == State::Complete && !replica.is_comparable() {
                unchecked.entry((replica.node_id, NOT_COMPARED)).or_default().push(replica.partition_name());
            }
        }
        for ((node_id, cause), partitions) in unchecked {
            let cause = with_flags(cause, connection_flags);
            report.problems.push(format!("Not checked: {} on node {node_id}: {cause}", listed(&partitions, MAX_NAMES)));
        }
        for partition in partitions {
            let name = partition.replicas[0].partition_name();
            report
                .problems
                .extend(partition.differences.iter().map(|it| format!("Different: {name} {}", describe(it))));
        }
        if partitions.iter().any(|partition| !partition.differences.is_empty()) {
            report.problems.push(REMEDY.to_owned());
        }
        report.summarize(&replicas);
        report
    }

    fn summarize(&mut self, replicas: &[&ReplicaCheck]) {
        let complete = replicas.iter().filter(|replica| replica.state == State::Complete).count();
        let partitions = count(replicas.chunk_by(|a, b| a.at == b.at).count(), "partition");
        let bytes = size(replicas.iter().map(|replica| replica.total.read_bytes.unsigned_abs()).sum());
        self.notes
            .push(format!("Checked: {complete} of {} of {partitions}, {bytes}", count(replicas.len(), "replica")));
    }
}

fn describe(difference: &Difference) -> String {
    match difference {
        Difference::Records(mismatch) => format!("has other records {}", locate(mismatch)),
        Difference::Aborted(mismatch) => format!("has other aborted transactions {}", locate(mismatch)),
        Difference::LogStart(starts) => {
            let starts = group(starts.iter().copied()).into_iter().map(|(ids, at)| format!("{at} on {}", nodes(&ids)));
            format!(
                "has the log start offset {}. If a replica with a later start leads, the others delete their older records",
                Vec::from_iter(starts).join(", but ")
            )
        }
        Difference::OpenTransaction { node_id, transaction, ended_on } => format!(
            "has an open transaction on node {node_id} that has ended on {}: producer {}, from offset {}",
            nodes(ended_on),
            transaction.producer_id,
            transaction.first_offset
        ),
        Difference::LiveKeys(unmatched) => {
            let groups = group(unmatched.clone());
            let details = groups.iter().filter_map(|(ids, records)| {
                let keys = count(records.count, "key");
                Some(format!("{keys} on {} (first at offset {})", nodes(ids), records.first_offset?))
            });
            format!(
                "has other live keys on {}. Deleted, missing or different on another replica: {}",
                Vec::from_iter(groups.iter().map(|(ids, _)| nodes(ids))).join(" than on "),
                Vec::from_iter(details).join(", ")
            )
        }
    }
}

fn locate(Mismatch { offsets, groups }: &Mismatch) -> String {
    let groups = Vec::from_iter(groups.iter().map(|ids| nodes(ids))).join(" than on ");
    format!("within offsets {}-{} on {groups}", offsets.start, offsets.end - 1)
}

fn nodes(ids: &[i32]) -> String {
    Vec::from_iter(ids.iter().map(|id| format!("node {id}"))).join(" and ")
}
