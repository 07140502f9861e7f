use raftsman_client::{ClusterDescription, Metadata};

/// A line for each demoted broker: how slow it is, and what it still does.
pub fn lines(cluster: &ClusterDescription, topics: &Metadata) -> Vec<String> {
    let demoted = cluster.brokers.iter().filter_map(|broker| Some((broker.node_id, broker.demotion_reason.as_ref()?)));
    let line = |(id, reason): (i32, &String)| {
        let partitions = topics.topics.values().flat_map(|topic| &topic.partitions);
        let held = Vec::from_iter(partitions.filter(|partition| partition.replicas.contains(&id)));
        let led = held.iter().filter(|partition| partition.leader == Some(id)).count();
        let in_sync = held.iter().filter(|partition| partition.isr.contains(&id)).count();
        format!(
            "Demoted: broker {id}, because {reason}. Of its {} partitions, it leads {led} and is in the ISR of {in_sync}",
            held.len()
        )
    };
    demoted.map(line).collect()
}
