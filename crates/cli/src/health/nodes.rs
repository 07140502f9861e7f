//! Whether each address leads to the expected broker and cluster.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use raftsman_client::{Client, ClientOptions, ClusterDescription, NodeDescription};
use raftsman_net::{Security, connect, join_host_port};
use raftsman_settings::node;
use raftsman_types::{ErrorCode, listed};
use tokio::time::timeout;

use super::quorum::Quorum;

/// Returns a line for each problem. Probes the brokers, the other bootstrap `servers` and the missing voters.
pub async fn ask(
    client: &Client,
    cluster: &ClusterDescription,
    mut servers: BTreeSet<&str>,
    quorum: &Quorum,
) -> Vec<String> {
    let brokers = || cluster.brokers.iter().filter(|broker| !broker.is_fenced);
    servers.retain(|server| brokers().all(|broker| address_of(broker) != *server));
    let others =
        servers.into_iter().map(|server| (server, false)).chain(quorum.missing_addresses().map(|at| (at, true)));
    let others = others.map(|(address, at_controllers)| async move {
        let found = cluster_id(address, ClientOptions { at_controllers, ..client.options().clone() }).await?;
        other_cluster(address, &found, cluster)
    });
    let (of_brokers, of_others) =
        tokio::join!(join_all(brokers().map(|broker| probe(client, cluster, broker))), join_all(others));
    shared_addresses(cluster).into_iter().chain(of_brokers.into_iter().chain(of_others).flatten()).collect()
}

/// Whether the address accepts a TCP connection from this machine.
pub async fn is_reachable(client: &Client, host: &str, port: u16) -> bool {
    let connected = connect(host, port, &Security::Plaintext);
    timeout(client.options().connect_timeout, connected).await.is_ok_and(|stream| stream.is_ok())
}

async fn probe(client: &Client, cluster: &ClusterDescription, broker: &NodeDescription) -> Option<String> {
    let (id, address, options) = (broker.node_id, address_of(broker), client.options());
    if !is_reachable(client, &broker.host, broker.port.try_into().ok()?).await {
        return None;
    }
    // A restarted broker is unfenced in the metadata until it registers again, but serves no requests.
    let Some(found) = cluster_id(&address, options.clone()).await else {
        return Some(format!("Unresponsive: node {id} at {address}"));
    };
    if let Some(problem) = other_cluster(&address, &found, cluster) {
        return Some(problem);
    }
    // A broker rejects requests for the settings of another broker.
    let error = timeout(options.request_timeout, client.broker_config(id, node::NODE_ID.name())).await.ok()?.err()?;
    (error.code() == Some(ErrorCode::InvalidRequest))
        .then(|| format!("Wrong advertised.listeners: node {id} advertises {address}, where another broker responds"))
}

/// `None` if the node does not respond, or has not joined a cluster.
async fn cluster_id(address: &str, options: ClientOptions) -> Option<String> {
    let metadata = timeout(options.request_timeout, Client::connect(address, options)).await.ok()?.ok()?.metadata();
    metadata.cluster_id.clone().filter(|_| !metadata.brokers.is_empty())
}

fn other_cluster(address: &str, found: &str, cluster: &ClusterDescription) -> Option<String> {
    (found != cluster.cluster_id).then(|| format!("Different cluster ID: {address} belongs to cluster {found}"))
}

fn address_of(broker: &NodeDescription) -> String {
    join_host_port(&broker.host, broker.port.try_into().unwrap_or(0))
}

fn shared_addresses(cluster: &ClusterDescription) -> Vec<String> {
    let mut by_address = BTreeMap::<String, BTreeSet<i32>>::new();
    for broker in &cluster.brokers {
        by_address.entry(address_of(broker).to_ascii_lowercase()).or_default().insert(broker.node_id);
    }
    let shared = by_address.iter().filter(|(_, ids)| ids.len() > 1);
    shared.map(|(at, ids)| format!("Wrong advertised.listeners: nodes {} share {at}", listed(ids, 10))).collect()
}
