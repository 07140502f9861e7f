//! Compares the replicas of one partition by their digests. No I/O.

use std::collections::BTreeMap;
use std::ops::Range;

use raftsman_protocol::messages::verify_replicas::{OpenTransaction, VerifiedReplica};
use raftsman_types::Offset;

use super::live_keys::Unmatched;
use super::replica::{ReplicaCheck, State};

#[derive(Debug, Clone, PartialEq)]
pub enum Difference {
    /// The records or transaction markers differ.
    Records(Mismatch),
    /// The records are the same, but `read_committed` consumers skip different ones.
    Aborted(Mismatch),
    /// The log start offset on each node.
    LogStart(Vec<(i32, Offset)>),
    OpenTransaction {
        node_id: i32,
        transaction: OpenTransaction,
        ended_on: Vec<i32>,
    },
    LiveKeys(BTreeMap<i32, Unmatched>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    /// Contains all batches that differ.
    pub offsets: Range<Offset>,
    /// The nodes whose replicas agree with each other.
    pub groups: Vec<Vec<i32>>,
}

/// Chooses the offsets to compare, once the replicas are described, and lets their scrubs begin.
pub fn plan(replicas: &mut [ReplicaCheck]) {
    let described =
        || replicas.iter().filter(|replica| replica.state == State::Described).map(|replica| &replica.total);
    let end = described().map(|log| log.high_watermark).max().unwrap_or(0);
    let start = described().map(|log| log.log_start_offset.max(log.compacted_offset)).max().unwrap_or(0);
    let views = || replicas.iter().flat_map(|replica| &replica.view);
    let common_start = views().map(|view| view.start_offset).max().unwrap_or(0);
    let stable_offset = views().map(|view| view.last_stable_offset).min().unwrap_or(0);
    for replica in replicas.iter_mut().filter(|replica| replica.state == State::Described) {
        (replica.compared, replica.state) = (start.min(end)..end, State::Pending(None));
        replica.common_start = common_start;
        replica.stable_offset = stable_offset;
    }
}

/// Whether compaction keeps [`compare`] from covering all records.
pub fn has_compacted_records(replicas: &[ReplicaCheck]) -> bool {
    let logs = || replicas.iter().map(|replica| &replica.total);
    logs().any(|log| log.is_compacted)
        && (logs().any(|log| log.compacted_offset.max(log.rewritten_offset) > log.log_start_offset)
            || replicas.iter().any(|replica| replica.compared.start > replica.total.log_start_offset))
}

/// Groups the nodes that have equal values, ordered by their first node.
pub fn group<T: Ord>(values: impl IntoIterator<Item = (i32, T)>) -> Vec<(Vec<i32>, T)> {
    let mut groups: BTreeMap<T, Vec<i32>> = BTreeMap::new();
    values.into_iter().for_each(|(node_id, value)| groups.entry(value).or_default().push(node_id));
    let mut groups = Vec::from_iter(groups.into_iter().map(|(value, nodes)| (nodes, value)));
    groups.sort();
    groups
}

/// Compares the complete checks. Each replica deletes and compacts on its own schedule, so whatever
/// one of them has deleted or compacted is left out.
pub fn compare(replicas: &[ReplicaCheck]) -> Option<Difference> {
    let complete: Vec<&ReplicaCheck> = replicas.iter().filter(|replica| replica.state == State::Complete).collect();
    let comparable = Vec::from_iter(replicas.iter().filter(|replica| replica.is_comparable()));
    let records = find_mismatch(&complete, |log| &log.digests).map(Difference::Records);
    records.or_else(|| find_mismatch(&comparable, |log| &log.aborted_digests).map(Difference::Aborted))
}

fn find_mismatch(complete: &[&ReplicaCheck], digests: fn(&VerifiedReplica) -> &[i64]) -> Option<Mismatch> {
    let (compared, width) = complete.first().map(|first| (first.compared.clone(), first.offsets_per_digest()))?;
    let logs = || complete.iter().map(|replica| &replica.total);
    let is_compacted = logs().any(|log| log.is_compacted);
    let comparable_from =
        logs().map(|log| log.log_start_offset.max(if is_compacted { log.rewritten_offset } else { 0 })).max()?;
    let start_of = |part: usize| compared.start + part as i64 * width;
    let digest = |replica: &ReplicaCheck, part: usize| digests(&replica.total).get(part).copied().unwrap_or(0);
    let parts = (0..logs().map(|log| digests(log).len()).max()?).filter(|part| start_of(*part) >= comparable_from);
    let differs = |part: &usize| complete.iter().any(|replica| digest(replica, *part) != digest(complete[0], *part));
    let different: Vec<usize> = parts.filter(differs).collect();
    let offsets = start_of(*different.first()?)..start_of(different.last()? + 1).min(compared.end);
    let values = |replica: &ReplicaCheck| Vec::from_iter(different.iter().map(|part| digest(replica, *part)));
    let groups = group(complete.iter().map(|replica| (replica.node_id, values(replica))));
    Some(Mismatch { offsets, groups: groups.into_iter().map(|(nodes, _)| nodes).collect() })
}

#[cfg(test)]
mod tests {
    use raftsman_types::{TopicId, TopicIdPartition};

    use super::*;

    /// Three replicas of 640 offsets, of which the third sends these responses.
    fn compared_with(responses: &[VerifiedReplica]) -> Option<Difference> {
        let at = TopicIdPartition { topic_id: TopicId::ZERO, partition: 0 };
        let mut replicas = [1, 2, 3].map(|node_id| ReplicaCheck::new(at, "t".into(), node_id));
        for replica in &mut replicas {
            replica.add(
                VerifiedReplica { high_watermark: 640, view: Some(Default::default()), ..Default::default() },
                true,
            );
        }
        plan(&mut replicas);
        replicas[..2].iter_mut().for_each(|replica| assert!(replica.add(log(&[5, 6, 7]), false)));
        for response in responses {
            replicas[2].add(response.clone(), false);
        }
        compare(&replicas)
    }

    fn log(digests: &[i64]) -> VerifiedReplica {
        VerifiedReplica { digests: digests.to_vec(), is_complete: true, ..Default::default() }
    }

    #[test]
    fn aborted_transactions_are_compared_once_their_index_is_readable() {
        let other = VerifiedReplica { aborted_digests: vec![0, 6], ..log(&[5, 6, 7]) };
        let unreadable = VerifiedReplica { aborted_index_error: Some("corrupt".into()), ..other.clone() };
        assert_eq!(compared_with(&[unreadable.clone(), log(&[5, 6, 7])]), None);
        let mismatch = Mismatch { offsets: 10..20, groups: vec![vec![1, 2], vec![3]] };
        assert_eq!(compared_with(&[unreadable, other]), Some(Difference::Aborted(mismatch)));
    }

    #[test]
    fn only_deletion_and_compaction_excuse_a_difference() {
        let different = |offsets| Some(Difference::Records(Mismatch { offsets, groups: vec![vec![1, 2], vec![3]] }));
        let first_segment = VerifiedReplica { is_complete: false, ..log(&[5, 2]) };
        for (responses, expected) in [
            (vec![log(&[5, 6, 7])], None),
            (vec![first_segment, log(&[0, 4, 7])], None),
            (vec![log(&[5, 9, 7])], different(10..20)),
            (vec![log(&[5])], different(10..30)),
            (vec![VerifiedReplica { log_start_offset: 11, ..log(&[0, 1, 7]) }], None),
            (vec![VerifiedReplica { log_start_offset: 10, ..log(&[0, 1, 7]) }], different(10..20)),
            (vec![VerifiedReplica { rewritten_offset: 15, is_compacted: true, ..log(&[1, 1, 7]) }], None),
            (vec![VerifiedReplica { rewritten_offset: 15, is_compacted: true, ..log(&[1, 1, 1]) }], different(20..30)),
            (vec![VerifiedReplica { rewritten_offset: 15, ..log(&[5, 1, 7]) }], different(10..20)),
        ] {
            assert_eq!(compared_with(&responses), expected, "{responses:?}");
        }
    }
}
