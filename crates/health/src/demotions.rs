//! Demoted brokers, broken network links between brokers, and nodes in maintenance.

use raftsman_client::{Client, ClusterDescription, Metadata, NodeDescription};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_types::{listed, plural};
use tokio::time::{Instant, timeout_at};

/// The first metadata level that records broken links.
const BROKEN_LINKS_LEVEL: i16 = 5;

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

/// Returns a warning if the cluster cannot report broken links.
pub async fn ask_unchecked_links(
    server: &Client,
    cluster: &ClusterDescription,
    deadline: Instant,
    connection_flags: &str,
) -> Option<String> {
    if cluster.brokers.len() < 2 {
        return None;
    }
    let reason = match timeout_at(deadline, server.describe_features()).await {
        Ok(Ok(it)) => return unchecked_links(it.features.get(RAFTSMAN_METADATA_VERSION)?.finalized, connection_flags),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the server did not respond in time".to_owned(),
    };
    Some(format!("Warning: cannot tell whether connections between brokers are checked: {reason}"))
}

fn unchecked_links(level: i16, connection_flags: &str) -> Option<String> {
    (level < BROKEN_LINKS_LEVEL).then(|| {
        format!(
            "Warning: connections between brokers are not checked below metadata level {BROKEN_LINKS_LEVEL}. To \
             finalize the upgrade of all nodes, run: raftsman kafka-features {connection_flags} upgrade --feature \
             {RAFTSMAN_METADATA_VERSION}={BROKEN_LINKS_LEVEL}"
        )
    })
}

pub fn maintenance(node: i32, connection_flags: &str) -> String {
    let command = format!("raftsman maintenance stop {node} {connection_flags}");
    format!("Maintenance: node {node}. To end it, run: {}", command.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Report;
    use crate::report::tests::{cluster, topics};

    #[test]
    fn unchecked_links_are_a_warning_even_in_a_strict_check() {
        let cluster = cluster(false, Some(1));
        for (level, is_warned) in [(4, true), (5, false)] {
            let mut report = Report { is_strict: true, ..Report::of(&cluster, &topics(Some(1), &[1, 2])) };
            report.nodes.warnings.extend(unchecked_links(level, "--bootstrap-server h:9092"));
            let remedy = "h:9092 upgrade --feature raftsman.metadata.version=5";
            assert_eq!(report.lines(&cluster).iter().any(|line| line.ends_with(remedy)), is_warned);
            assert!(report.is_well());
        }
    }
}
