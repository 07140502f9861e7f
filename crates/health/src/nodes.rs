//! Whether each address leads to the expected broker and cluster, and which listeners lack authentication.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use raftsman_client::{Client, ClientError, ClientOptions, ClusterDescription, NodeDescription};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{DIFFERENT_CLUSTER, LISTENERS_UNKNOWN, OPEN_LISTENER, UNRESPONSIVE, WRONG_ADDRESS};
use raftsman_config::Endpoint;
use raftsman_net::join_host_port;
use raftsman_settings::node;
use raftsman_types::{ErrorCode, listed};
use tokio::time::timeout;

use super::Checked;
use super::quorum::Quorum;
use super::reachability::is_reachable;

pub const CLIENT_ID: &str = raftsman_net::HEALTH_CLIENT_ID;

#[derive(Debug, Default)]
pub struct Nodes {
    pub checked: Checked,
    /// Loopback addresses that several brokers advertise on listeners that this check does not use.
    /// Each machine has its own loopback interface, so local tools can use such a listener.
    pub shared_loopback: Vec<Condition>,
    /// The brokers that have responded to this check at their advertised addresses.
    pub responsive: BTreeSet<i32>,
}

/// A broker's settings about its listeners. They are empty if they cannot be read.
#[derive(Default)]
struct Listeners {
    advertised: String,
    unauthenticated: String,
    /// Whether the user lacks the permission to read them.
    is_denied: bool,
}

/// Probes the brokers, the other bootstrap `servers` and the missing voters.
pub async fn ask(client: &Client, cluster: &ClusterDescription, mut servers: BTreeSet<&str>, quorum: &Quorum) -> Nodes {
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
    let (mut loopback, mut conditions) = (Vec::new(), Vec::new());
    if of_brokers.iter().flatten().flatten().any(|listeners| listeners.is_denied) {
        conditions.push(Condition::new(
            &LISTENERS_UNKNOWN,
            "listeners without authentication may be missing from this report: the user needs DescribeConfigs on the \
             cluster",
        ));
    }
    let mut responsive = BTreeSet::new();
    for (id, probed) in brokers().map(|broker| broker.node_id).zip(of_brokers) {
        match probed {
            Ok(None) => {}
            Ok(Some(Listeners { advertised, unauthenticated, .. })) => {
                responsive.insert(id);
                for entry in explicit_entries(&advertised) {
                    let list = if entry.is_loopback() { &mut loopback } else { &mut addresses };
                    list.push((id, join_host_port(&entry.host, entry.port)));
                }
                conditions.extend((!unauthenticated.is_empty()).then(|| {
                    let message =
                        format!("node {id} requires authentication, but not on these listeners: {unauthenticated}");
                    Condition::new(&OPEN_LISTENER, message).on_node(id)
                }));
            }
            Err(problem) => conditions.push(problem.on_node(id)),
        }
    }
    let shared = shared_addresses(&addresses);
    let shared_loopback = shared_addresses(&loopback).into_iter().filter(|line| !shared.contains(line)).collect();
    conditions.extend(shared.into_iter().chain(of_others.into_iter().flatten()));
    Nodes { checked: Checked { conditions, notes: Vec::new() }, shared_loopback, responsive }
}

/// Returns a problem, or else the broker's listeners. Returns `None` if the broker itself was not reached.
async fn probe(
    client: &Client,
    cluster: &ClusterDescription,
    broker: &NodeDescription,
) -> Result<Option<Listeners>, Box<Condition>> {
    let (id, address, options) = (broker.node_id, address_of(broker), client.options());
    if !is_reachable(client, broker).await {
        return Ok(None);
    }
    // A restarted broker is unfenced in the metadata until it registers again, but serves no requests.
    let Some(found) = cluster_id(&address, options.clone()).await else {
        return Err(Condition::new(&UNRESPONSIVE, format!("node {id} at {address}")).into());
    };
    if let Some(problem) = other_cluster(&address, &found, cluster) {
        return Err(problem.into());
    }
    let settings = async {
        let [advertised, unauthenticated] = [node::ADVERTISED_LISTENERS, node::UNAUTHENTICATED_LISTENERS]
            .map(|key| client.broker_config(id, key.name()));
        tokio::try_join!(advertised, unauthenticated)
    };
    match timeout(options.request_timeout, settings).await {
        Ok(Ok((advertised, unauthenticated))) => Ok(Some(Listeners {
            advertised: advertised.unwrap_or_default(),
            unauthenticated: unauthenticated.unwrap_or_default(),
            is_denied: false,
        })),
        Ok(Err(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            Ok(Some(Listeners { is_denied: true, ..Listeners::default() }))
        }
        // A broker that is too old to confirm its identity rejects requests for the settings of another broker.
        Ok(Err(error))
            if matches!(error, ClientError::WrongNode { .. }) || error.code() == Some(ErrorCode::InvalidRequest) =>
        {
            let message = format!("node {id} advertises {address}, where another broker responds");
            Err(Condition::new(&WRONG_ADDRESS, message).into())
        }
        _ => Ok(None),
    }
}

/// Skips the listeners whose host or port each broker fills in for itself.
fn explicit_entries(listeners: &str) -> impl Iterator<Item = Endpoint> {
    listeners.split(',').filter_map(Endpoint::parse).filter(|it| !it.is_wildcard() && it.port != 0)
}

/// `None` if the node does not respond, or has not joined a cluster.
async fn cluster_id(address: &str, options: ClientOptions) -> Option<String> {
    // The console's client ID has a secret, and the node may belong to another cluster.
    let options = ClientOptions { client_id: CLIENT_ID.to_owned(), ..options };
    let metadata = timeout(options.request_timeout, Client::connect(address, options)).await.ok()?.ok()?.metadata();
    metadata.cluster_id.clone().filter(|_| !metadata.brokers.is_empty())
}

fn other_cluster(address: &str, found: &str, cluster: &ClusterDescription) -> Option<Condition> {
    (found != cluster.cluster_id)
        .then(|| Condition::new(&DIFFERENT_CLUSTER, format!("{address} belongs to cluster {found}")))
}

fn address_of(broker: &NodeDescription) -> String {
    join_host_port(&broker.host, broker.port.try_into().unwrap_or(0))
}

fn shared_addresses(addresses: &[(i32, String)]) -> Vec<Condition> {
    let mut by_address = BTreeMap::<String, BTreeSet<i32>>::new();
    for (id, address) in addresses {
        by_address.entry(address.to_ascii_lowercase()).or_default().insert(*id);
    }
    let shared = by_address.iter().filter(|(_, ids)| ids.len() > 1);
    shared.map(|(at, ids)| Condition::new(&WRONG_ADDRESS, format!("nodes {} share {at}", listed(ids, 10)))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_explicit_addresses_of_different_brokers_are_shared() {
        let brokers =
            [(1, "A://:1,B://h:0,C://one:3,D://one:3,E://Edge:5"), (2, "A://:1,B://h:0,C://two:3, F://edge:5")];
        let addresses = |(id, all)| explicit_entries(all).map(move |it| (id, join_host_port(&it.host, it.port)));
        let addresses: Vec<_> = brokers.into_iter().flat_map(addresses).collect();
        let shared = shared_addresses(&addresses);
        assert!(matches!(&shared[..], [only] if only.message.ends_with("share edge:5")), "{shared:?}");
    }
}
