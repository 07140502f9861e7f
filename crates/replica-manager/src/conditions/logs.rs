//! The conditions that only the logs show. Finding them locks each replica in turn.

use std::collections::BTreeMap;

use raftsman_conditions::Condition;
use raftsman_conditions::table::{
    COMPACTION_FAILING, DISK_FILLING, PRODUCERS_WAIT, REMOTE_READS_FAILING, RETENTION_FAILING, TIERING_FAILING,
};
use raftsman_types::{BrokerId, DirectoryId, TopicPartition, size};

use super::disks::directory_name;
use super::of_partitions;
use crate::partition::LogProblem;
use crate::replicas::Replicas;

const SET_UP_BUCKET: &str = "Set `remote.log.storage.system.enable` and `remote.storage.url` on every broker";

pub(crate) fn check(replicas: &Replicas) -> Vec<Condition> {
    let me = replicas.core.me();
    let mut affected = BTreeMap::<LogProblem, Vec<TopicPartition>>::new();
    let mut stored = BTreeMap::<DirectoryId, u64>::new();
    for replica in replicas.partitions.sorted().iter().filter(|it| !it.directory().is_write_stuck()) {
        let (problems, bytes) = replica.problems_and_size();
        *stored.entry(replica.directory().id).or_default() += bytes;
        for problem in problems {
            let name = TopicPartition { topic: replica.topic.clone(), partition: replica.at.partition };
            affected.entry(problem).or_default().push(name);
        }
    }
    let filling = replicas.directories.online().filter(|it| !it.is_full()).filter_map(|directory| {
        let (total, free) = (directory.total_bytes(), directory.free_bytes()?);
        is_filling(total, free, *stored.get(&directory.id)?).then(|| {
            let name = directory_name(&directory.path, me);
            Condition::new(
                &DISK_FILLING,
                format!("the disk with {name} has only {} of {} left", size(free), size(total)),
            )
        })
    });
    affected.iter().filter_map(|(problem, partitions)| describe(me, problem, partitions)).chain(filling).collect()
}

/// Whether the logs are filling up the volume. A volume that is mostly filled by other programs is not reported,
/// because that is normal on a developer's machine.
fn is_filling(total_bytes: u64, free_bytes: u64, stored_bytes: u64) -> bool {
    free_bytes < total_bytes / 10 && stored_bytes >= total_bytes / 4
}

fn describe(me: BrokerId, problem: &LogProblem, partitions: &[TopicPartition]) -> Option<Condition> {
    match problem {
        LogProblem::ProducersWait => of_partitions(&PRODUCERS_WAIT, partitions, |names| {
            format!("node {me} rejects possible retries of idempotent producers in {names}, because a file is corrupt")
        }),
        LogProblem::CompactionFails => {
            of_partitions(&COMPACTION_FAILING, partitions, |names| format!("node {me} cannot compact {names}"))
        }
        LogProblem::CleanerDisabled => of_partitions(&COMPACTION_FAILING, partitions, |names| {
            format!("node {me} does not compact {names}, because log.cleaner.enable is false")
        })
        .map(|condition| condition.with_remedy("Remove `log.cleaner.enable`, and restart the node")),
        LogProblem::InvalidSetting(error) => of_partitions(&RETENTION_FAILING, partitions, |names| {
            format!("records of {names} may not expire on node {me}, because a setting is invalid: {error}")
        }),
        LogProblem::NoBucket { has_remote_records } => {
            let (kind, verb) = match has_remote_records {
                true => (&REMOTE_READS_FAILING, "read"),
                false => (&TIERING_FAILING, "upload"),
            };
            let message =
                |names: &str| format!("node {me} has no object storage, so it cannot {verb} records of {names}");
            of_partitions(kind, partitions, message).map(|condition| condition.with_remedy(SET_UP_BUCKET))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_filling_only_if_the_logs_take_much_of_it() {
        assert!(is_filling(1000, 99, 250));
        assert!(!is_filling(1000, 100, 900));
        assert!(!is_filling(1000, 10, 50));
    }
}
