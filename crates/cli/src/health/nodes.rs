//! Whether each address leads to the expected broker and cluster.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use raftsman_client::{Client, ClientOptions, ClusterDescription, NodeDescription};
use raftsman_config::Endpoint;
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
    let mut addresses: Vec<_> = cluster.brokers.iter().map(|broker| (broker.node_id, address_of(broker))).collect();
    let mut problems = Vec::new();
    for (broker, probed) in brokers().zip(of_brokers) {
        match probed {
            Ok(listeners) => addresses.extend(explicit_addresses(&listeners).map(|at| (broker.node_id, at))),
            Err(problem) => problems.push(problem),
        }
    }
    [shared_addresses(&addresses), problems, of_others.into_iter().flatten().collect()].concat()
}

/// Whether the address accepts a TCP connection from this machine.
pub async fn is_reachable(client: &Client, host: &str, port: u16) -> bool {
    let connected = connect(host, port, &Security::Plaintext);
    timeout(client.options().connect_timeout, connected).await.is_ok_and(|stream| stream.is_ok())
}

/// Returns a problem, or else the broker's `advertised.listeners`, which is empty if it cannot be read.
async fn probe(client: &Client, cluster: &ClusterDescription, broker: &NodeDescription) -> Result<String, String> {
    let (id, address, options) = (broker.node_id, address_of(broker), client.options());
    if !is_reachable(client, &broker.host, broker.port.try_into().unwrap_or(0)).await {
        return Ok(String::new());
    }
    // A restarted broker is unfenced in the metadata until it registers again, but serves no requests.
    let Some(found) = cluster_id(&address, options.clone()).await else {
        return Err(format!("Unresponsive: node {id} at {address}"));
    };
    if let Some(problem) = other_cluster(&address, &found, cluster) {
        return Err(problem);
    }
    match timeout(options.request_timeout, client.broker_config(id, node::ADVERTISED_LISTENERS.name())).await {
        Ok(Ok(Some(listeners))) => Ok(listeners),
        // A broker rejects requests for the settings of another broker.
        Ok(Err(error)) if error.code() == Some(ErrorCode::InvalidRequest) => {
            Err(format!("Wrong advertised.listeners: node {id} advertises {address}, where another broker responds"))
        }
        _ => Ok(String::new()),
    }
}

/// Skips the listeners whose host or port each broker fills in for itself.
fn explicit_addresses(listeners: &str) -> impl Iterator<Item = String> {
    let explicit = listeners.split(',').filter_map(Endpoint::parse).filter(|it| !it.is_wildcard() && it.port != 0);
    explicit.map(|it| join_host_port(&it.host, it.port))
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

fn shared_addresses(addresses: &[(i32, String)]) -> Vec<String> {
    let mut by_address = BTreeMap::<String, BTreeSet<i32>>::new();
    for (id, address) in addresses {
        by_address.entry(address.to_ascii_lowercase()).or_default().insert(*id);
    }
    let shared = by_address.iter().filter(|(_, ids)| ids.len() > 1);
    shared.map(|(at, ids)| format!("Wrong advertised.listeners: nodes {} share {at}", listed(ids, 10))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_explicit_addresses_of_different_brokers_are_shared() {
        let brokers =
            [(1, "A://:1,B://h:0,C://one:3,D://one:3,E://Edge:5"), (2, "A://:1,B://h:0,C://two:3, F://edge:5")];
        let addresses: Vec<_> =
            brokers.into_iter().flat_map(|(id, all)| explicit_addresses(all).map(move |at| (id, at))).collect();
        let shared = shared_addresses(&addresses);
        assert!(matches!(&shared[..], [only] if only.ends_with("share edge:5")), "{shared:?}");
    }
}
