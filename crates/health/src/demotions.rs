//! Demoted brokers, broken network links between brokers, and nodes in maintenance.

use raftsman_client::{ClusterDescription, Metadata, NodeDescription};
use raftsman_types::{listed, plural};

/// A line for each demoted broker, with the reason and what the broker still does, followed by the remedies.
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
    demoted.map(line).chain(cluster.brokers.iter().filter_map(remedy)).collect()
}

fn remedy(broker: &NodeDescription) -> Option<String> {
    let id = broker.node_id;
    let action = match broker.demotion_cause.as_deref()? {
        "disk" => format!("repair or replace the disk of broker {id}"),
        "cpu" => format!("give broker {id} more CPU"),
        "unreachable" => format!("restore the connections between broker {id} and the other brokers"),
        "full" => format!("free disk space on broker {id}, or enlarge its volume"),
        "flapping" => format!("check broker {id} for pauses, and its network for packet loss"),
        _ => return None,
    };
    Some(format!("Remedy: {action}. The demotion then ends automatically"))
}

/// A line for each broker that others cannot connect to, followed by the remedy.
pub fn broken_links(cluster: &ClusterDescription) -> Vec<String> {
    let unreachable = cluster.brokers.iter().filter(|broker| !broker.unreachable_from.is_empty());
    let mut lines = Vec::from_iter(unreachable.map(|NodeDescription { node_id, unreachable_from: peers, .. }| {
        format!("Broken link: broker{} {} cannot connect to broker {node_id}", plural(peers.len()), listed(peers, 10))
    }));
    if !lines.is_empty() {
        let remedy =
            "Remedy: check the firewall, routes and DNS for the inter-broker address that each broker advertises";
        lines.push(remedy.to_owned());
    }
    lines
}

pub fn maintenance(node: i32, connection_flags: &str) -> String {
    let command = format!("raftsman maintenance stop {node} {connection_flags}");
    format!("Maintenance: node {node}. To end it, run: {}", command.trim_end())
}
