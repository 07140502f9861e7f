use std::collections::{BTreeMap, BTreeSet};

use raftsman_types::Uuid;

use super::assign::{Reader, assign, assign_with_queues};
use crate::groups::consumer_protocol::Partitions;

const A: Uuid = Uuid([1; 16]);
const B: Uuid = Uuid([2; 16]);

fn counts(assigned: &[Partitions]) -> Vec<usize> {
    assigned.iter().map(|partitions| partitions.values().map(BTreeSet::len).sum()).collect()
}

#[test]
fn every_partition_has_a_reader_and_every_member_a_partition() {
    let (both, one) = (BTreeSet::from([A, B]), BTreeSet::from([B]));
    let topics = BTreeMap::from([(A, 3), (B, 1)]);
    let read = |topics| Reader { topics, target: None };
    let alone = assign(&[read(&both)], &topics);
    assert_eq!(counts(&alone), [4]);
    // The first member keeps as many of its partitions as balance allows.
    let kept = Reader { topics: &both, target: Some(&alone[0]) };
    let two = assign(&[kept, read(&both)], &topics);
    assert_eq!(counts(&two), [2, 2]);
    assert!(two[0].iter().all(|(topic, partitions)| partitions.is_subset(&alone[0][topic])));
    let five = assign(&[read(&both), read(&both), read(&both), read(&one), read(&one)], &topics);
    assert_eq!(counts(&five), [2, 1, 1, 1, 1]);
    let all: BTreeSet<(Uuid, i32)> =
        five.iter().flatten().flat_map(|(topic, partitions)| partitions.iter().map(|at| (*topic, *at))).collect();
    assert_eq!(all.len(), 4);
    assert_eq!(counts(&assign(&[read(&one)], &BTreeMap::from([(A, 3)]))), [0]);
}

#[test]
fn a_further_member_relieves_all_partitions() {
    let topics = BTreeSet::from([A]);
    for partitions in 1..=7 {
        let mut assigned: Vec<Partitions> = Vec::new();
        for members in 1..=20_usize {
            let readers =
                Vec::from_iter((0..members).map(|index| Reader { topics: &topics, target: assigned.get(index) }));
            assigned = assign(&readers, &BTreeMap::from([(A, partitions)]));
            for partition in 0..partitions {
                let sharing = assigned.iter().filter(|given| given[&A].contains(&partition)).count();
                assert_eq!(sharing, members.div_ceil(partitions as usize), "{assigned:?}");
            }
            if members == partitions as usize + 1 {
                // No two members may have the same set of partitions (unless there is only one partition). If two
                // members shared their partitions only with each other, the new member would take none of their load.
                assert_eq!(
                    BTreeSet::from_iter(&assigned).len(),
                    if partitions == 1 { 1 } else { members },
                    "{assigned:?}"
                );
            }
            let loads = counts(&assigned);
            assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1, "{assigned:?}");
        }
    }
}

#[test]
fn every_subscriber_gets_all_partitions_of_a_queue_unless_they_are_too_many() {
    let both = BTreeSet::from([A, B]);
    let one = BTreeSet::from([B]);
    let readers = [&both, &both, &one].map(|topics| Reader { topics, target: None });
    let with = |partitions| counts(&assign_with_queues(&readers, [(A, partitions), (B, 3)].into(), [A].into_iter()));
    assert_eq!(with(6), [7, 7, 1]);
    assert_eq!(with(26_000), [13_000, 13_000, 3]);
}
