//! Kafka's range and round-robin assignors, which the leader of a classic group runs.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The partitions of each member, by topic.
pub(crate) type Assignment = BTreeMap<String, BTreeMap<Arc<str>, Vec<i32>>>;

/// The assignment strategy of a classic group (`partition.assignment.strategy`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Assignor {
    Range,
    RoundRobin,
}

impl Assignor {
    /// The protocol's name in JoinGroup.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Assignor::Range => "range",
            Assignor::RoundRobin => "roundrobin",
        }
    }

    pub(crate) fn assign(
        self,
        members: &BTreeMap<String, Vec<Arc<str>>>,
        partitions: &BTreeMap<Arc<str>, i32>,
    ) -> Assignment {
        match self {
            Assignor::Range => assign_ranges(members, partitions),
            Assignor::RoundRobin => assign_round_robin(members, partitions),
        }
    }
}

/// Gives each partition to the next member that subscribes to its topic.
fn assign_round_robin(members: &BTreeMap<String, Vec<Arc<str>>>, partitions: &BTreeMap<Arc<str>, i32>) -> Assignment {
    let mut assignment: Assignment = members.keys().map(|member| (member.clone(), BTreeMap::new())).collect();
    let mut turns = members.iter().cycle();
    for (topic, count) in partitions {
        for partition in 0..*count {
            let next = turns.by_ref().take(members.len()).find(|(_, topics)| topics.contains(topic));
            if let Some(own) = next.and_then(|(member, _)| assignment.get_mut(member)) {
                own.entry(topic.clone()).or_default().push(partition);
            }
        }
    }
    assignment
}

/// Splits each topic's partitions into one range per subscribed member, in member ID order. If the split is uneven,
/// the first members get one more partition.
fn assign_ranges(members: &BTreeMap<String, Vec<Arc<str>>>, partitions: &BTreeMap<Arc<str>, i32>) -> Assignment {
    let mut assignment: Assignment = members.keys().map(|member| (member.clone(), BTreeMap::new())).collect();
    for (topic, count) in partitions {
        let subscribed: Vec<&String> =
            members.iter().filter(|(_, topics)| topics.contains(topic)).map(|(member, _)| member).collect();
        let Ok(shares) = i32::try_from(subscribed.len()) else { continue };
        let mut next = 0;
        for (member, i) in subscribed.into_iter().zip(0..) {
            let share = count / shares + i32::from(i < count % shares);
            let run: Vec<i32> = (next..next + share).collect();
            next += share;
            if let Some(own) = assignment.get_mut(member).filter(|_| !run.is_empty()) {
                own.insert(topic.clone(), run);
            }
        }
    }
    assignment
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_partition_has_one_owner() {
        let topic: Arc<str> = "t".into();
        for members in 1..5 {
            for count in 0..7 {
                let subscribed = (0..members).map(|m| (format!("m{m}"), vec![topic.clone()])).collect();
                let assignment = assign_ranges(&subscribed, &BTreeMap::from([(topic.clone(), count)]));
                let mut all: Vec<i32> = assignment.values().flat_map(|own| own.values().flatten().copied()).collect();
                all.sort_unstable();
                assert_eq!(all, (0..count).collect::<Vec<i32>>());
                let sizes: Vec<usize> = assignment.values().map(|own| own.values().map(Vec::len).sum()).collect();
                assert!(sizes.iter().max().unwrap() - sizes.iter().min().unwrap() <= 1, "{sizes:?}");
            }
        }
    }

    #[test]
    fn round_robin_goes_on_across_topics() {
        let (a, b): (Arc<str>, Arc<str>) = ("a".into(), "b".into());
        let members = ["x", "y"].map(|member| (member.to_owned(), vec![a.clone(), b.clone()])).into();
        let assignment = Assignor::RoundRobin.assign(&members, &BTreeMap::from([(a.clone(), 3), (b.clone(), 1)]));
        assert_eq!(assignment["x"], BTreeMap::from([(a.clone(), vec![0, 2])]));
        assert_eq!(assignment["y"], BTreeMap::from([(a, vec![1]), (b, vec![0])]));
    }

    #[test]
    fn only_subscribers_get_partitions() {
        let (a, b): (Arc<str>, Arc<str>) = ("a".into(), "b".into());
        let members = BTreeMap::from([("x".to_owned(), vec![a.clone(), b.clone()]), ("y".to_owned(), vec![b.clone()])]);
        let assignment = assign_ranges(&members, &BTreeMap::from([(a.clone(), 2), (b.clone(), 3)]));
        assert_eq!(assignment["x"], BTreeMap::from([(a, vec![0, 1]), (b.clone(), vec![0, 1])]));
        assert_eq!(assignment["y"], BTreeMap::from([(b, vec![2])]));
    }
}
