//! Finds partitions whose replicas share a rack, although another rack has none of them.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_client::{Metadata, PartitionMetadata};
use raftsman_conditions::Condition;
use raftsman_conditions::table::SHARED_RACK;
use raftsman_types::listed;

/// As in `raftsman balance`, racks apply only if every broker has one. The rack of a fenced broker is unknown, and is
/// taken for a separate one.
pub fn warning(topics: &Metadata, connection_flags: &str) -> Option<Condition> {
    let racks = topics.brokers.values().map(|broker| Some((broker.node_id, broker.rack.as_deref()?)));
    let racks: BTreeMap<i32, &str> = racks.collect::<Option<_>>()?;
    let available = BTreeSet::from_iter(racks.values()).len();
    let shares_rack = |partition: &&PartitionMetadata| {
        let used = BTreeSet::from_iter(partition.replicas.iter().map(|id| racks.get(id).ok_or(id)));
        used.len() < available.min(partition.replicas.len())
    };
    let names = Vec::from_iter(topics.topics.iter().flat_map(|(name, topic)| {
        topic.partitions.iter().filter(shares_rack).map(move |partition| format!("{name}-{}", partition.index))
    }));
    (!names.is_empty()).then(|| {
        let message = format!(
            "replicas of {} share a rack, although another rack has none of them. To separate them, run: \
             raftsman balance {connection_flags} --execute",
            listed(&names, 10)
        );
        Condition::new(&SHARED_RACK, message)
    })
}

#[cfg(test)]
mod tests {
    use raftsman_client::BrokerAddress;

    use super::*;
    use crate::tests::topics;

    #[test]
    fn only_an_avoidable_shared_rack_is_reported() {
        for (racks, is_reported) in [("aab", true), ("aba", false), ("aaa", false), ("aab-", false)] {
            let broker = |(rack, node_id): (char, i32)| {
                let rack = (rack != '-').then(|| rack.to_string());
                (node_id, BrokerAddress { node_id, host: "h".to_owned(), port: 1, rack })
            };
            let brokers = racks.chars().zip(1..).map(broker).collect();
            let line = warning(&Metadata { brokers, ..topics(Some(1), &[1, 2]) }, "");
            assert_eq!(line.map(|line| line.message.contains("t-0")), is_reported.then_some(true), "{racks}");
        }
    }
}
