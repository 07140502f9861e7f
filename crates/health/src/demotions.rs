//! Demoted brokers, broken network links between brokers, and nodes in maintenance.

use raftsman_client::{ClusterDescription, Metadata, NodeDescription};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{BROKEN_LINK, DEMOTED, MAINTENANCE};
use raftsman_types::{listed, plural};

pub fn conditions(cluster: &ClusterDescription, topics: &Metadata, connection_flags: &str) -> Vec<Condition> {
    let links = cluster.brokers.iter().filter_map(broken_link);
    let demotions = cluster.brokers.iter().filter_map(|broker| demotion(broker, topics));
    let maintenance = cluster.nodes_in_maintenance.iter().map(|id| maintenance(*id, connection_flags));
    links.chain(demotions).chain(maintenance).collect()
}

/// Gives the reason, and what the broker still does.
fn demotion(broker: &NodeDescription, topics: &Metadata) -> Option<Condition> {
    let (id, reason) = (broker.node_id, broker.demotion_reason.as_ref()?);
    let partitions = topics.topics.values().flat_map(|topic| &topic.partitions);
    let held = Vec::from_iter(partitions.filter(|partition| partition.replicas.contains(&id)));
    let led = held.iter().filter(|partition| partition.leader == Some(id)).count();
    let in_sync = held.iter().filter(|partition| partition.isr.contains(&id)).count();
    let message = format!(
        "broker {id}, because {reason}. Of its {} partitions, it leads {led} and is in the ISR of {in_sync}",
        held.len()
    );
    Some(Condition { remedy: remedy(broker), ..Condition::new(&DEMOTED, message).on_node(id) })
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
    Some(format!("{action}. The demotion then ends automatically"))
}

fn broken_link(NodeDescription { node_id, unreachable_from: peers, .. }: &NodeDescription) -> Option<Condition> {
    (!peers.is_empty()).then(|| {
        let message = format!("broker{} {} cannot connect to broker {node_id}", plural(peers.len()), listed(peers, 10));
        Condition::new(&BROKEN_LINK, message)
            .on_node(*node_id)
            .with_remedy("check the firewall, routes and DNS for the inter-broker address that each broker advertises")
    })
}

fn maintenance(node: i32, connection_flags: &str) -> Condition {
    let command = format!("raftsman maintenance stop {node} {connection_flags}");
    Condition::new(&MAINTENANCE, format!("node {node}. To end it, run: {}", command.trim_end())).on_node(node)
}
