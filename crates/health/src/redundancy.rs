//! Topics that keep fewer copies than the cluster could.

use std::collections::BTreeMap;

use raftsman_client::{ClusterDescription, Metadata, TopicMetadata};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{LOW_MIN_ISR, SINGLE_REPLICA};
use raftsman_schemas::registry::TOPIC as SCHEMAS_TOPIC;
use raftsman_types::listed;

const MAX_NAMES: usize = 10;

/// The internal topics whose default minimum ISR is 2.
const GUARDED_TOPICS: [&str; 2] = ["__transaction_state", "__share_group_state"];

/// Topics keep the replication factor that they were created with when a cluster grows.
pub fn single_replicas(cluster: &ClusterDescription, topics: &Metadata, connection_flags: &str) -> Vec<Condition> {
    let factor = cluster.brokers.len().min(3);
    let is_single = |topic: &TopicMetadata| factor > 1 && topic.partitions.iter().any(|it| it.replicas.len() == 1);
    let single = topics.topics.iter().filter(|(_, topic)| is_single(topic));
    let (internal, others): (Vec<_>, Vec<_>) =
        single.partition(|(name, topic)| topic.is_internal || ***name == *SCHEMAS_TOPIC);
    let [internal, others] = [internal, others].map(|all| Vec::from_iter(all.into_iter().map(|(name, _)| &**name)));
    let command =
        format!("To add replicas, run: raftsman balance {connection_flags} --min-replication-factor {factor}");
    let mut messages = Vec::new();
    if !internal.is_empty() {
        messages.push(format!(
            "internal topics have one replica, so they depend on a single broker. {command} --only-topics {} --execute",
            internal.join(",")
        ));
    }
    if !others.is_empty() {
        messages
            .push(format!("only one copy is kept of these topics: {}. {command} --execute", listed(others, MAX_NAMES)));
    }
    messages.into_iter().map(|message| Condition::new(&SINGLE_REPLICA, message)).collect()
}

/// These topics keep a minimum of 1 from Kafka's stock files, or from a release before 0.6.0 that added their replicas.
pub fn low_min_in_sync(
    topics: &Metadata,
    min_in_sync: &BTreeMap<String, String>,
    connection_flags: &str,
) -> Vec<Condition> {
    let is_low = |name: &&str| {
        let has_three = |topic: &TopicMetadata| topic.partitions.iter().all(|partition| partition.replicas.len() >= 3);
        topics.topics.get(*name).is_some_and(has_three) && min_in_sync.get(*name).is_some_and(|least| least == "1")
    };
    let condition = |name| {
        let message = format!(
            "{name} accepts writes that only one broker has, so one lost disk can lose them. To require two, run: \
             raftsman topics alter {name} -c min.insync.replicas=2 {connection_flags}"
        );
        Condition::new(&LOW_MIN_ISR, message)
    };
    GUARDED_TOPICS.into_iter().filter(is_low).map(condition).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{cluster, topics};

    fn with_replicas(name: &str, replicas: &[i32]) -> Metadata {
        let mut topic = topics(Some(1), replicas).topics["t"].clone();
        topic.partitions[0].replicas = replicas.to_vec();
        topic.is_internal = name.starts_with("__");
        Metadata { topics: [(std::sync::Arc::from(name), topic)].into(), ..Metadata::default() }
    }

    #[test]
    fn one_replica_is_reported_if_there_is_a_second_broker() {
        let mut cluster = cluster(false, Some(1));
        for (name, expected) in [("t", "these topics: t."), ("__consumer_offsets", "--only-topics __consumer_offsets")]
        {
            let found = single_replicas(&cluster, &with_replicas(name, &[1]), "");
            assert!(matches!(&found[..], [only] if only.message.contains(expected)), "{found:?}");
            assert_eq!(single_replicas(&cluster, &with_replicas(name, &[1, 2]), ""), []);
        }
        cluster.brokers.pop();
        assert_eq!(single_replicas(&cluster, &with_replicas("t", &[1]), ""), []);
    }

    #[test]
    fn a_minimum_of_one_is_reported_for_three_replicas_of_transactions() {
        let state = "__transaction_state";
        for (name, replicas, least, count) in [
            (state, &[1, 2, 3][..], "1", 1),
            (state, &[1, 2, 3], "2", 0),
            (state, &[1, 2], "1", 0),
            ("t", &[1, 2, 3], "1", 0),
        ] {
            let min_in_sync = [(name.to_owned(), least.to_owned())].into();
            assert_eq!(low_min_in_sync(&with_replicas(name, replicas), &min_in_sync, "").len(), count);
        }
    }
}
