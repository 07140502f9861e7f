use std::net::SocketAddr;
use std::time::Duration;

use raftsman_client::{Client, ClientError, ClientOptions, ClusterDescription, Security};

use super::Node;

/// One node's description of the cluster, or why it gave none.
type DescribeResult = Result<ClusterDescription, ClientError>;

/// Long enough for an overloaded node, because each timeout costs that node another connection.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// One client per node, which connects only to that node. The connections are kept, because repeated TLS handshakes and
/// authentication would take CPU time from the starting cluster.
pub struct NodeClients(Vec<(SocketAddr, Client)>);

impl NodeClients {
    /// # Errors
    /// None in practice: the addresses are well formed.
    pub fn new(nodes: &[Node], security: &Security) -> Result<NodeClients, String> {
        let options = ClientOptions {
            client_id: "raftsman-cluster".to_owned(),
            security: security.clone(),
            connect_timeout: RESPONSE_TIMEOUT,
            request_timeout: RESPONSE_TIMEOUT,
            api_timeout: RESPONSE_TIMEOUT,
            max_retry_backoff: if security.tls().is_some() { MAX_PAUSE } else { MAX_PAUSE / 5 },
            ..ClientOptions::default()
        };
        let connect = |node: &Node| {
            let address = node.layout().place.clients;
            let client = Client::unconnected(&address.to_string(), options.clone());
            Ok((address, client.map_err(|error| error.to_string())?))
        };
        nodes.iter().map(connect).collect::<Result<_, _>>().map(NodeClients)
    }

    /// The clients, in the order of the nodes.
    pub fn iter(&self) -> impl Iterator<Item = &Client> {
        self.0.iter().map(|(_, client)| client)
    }

    /// Returns the active controller if the cluster serves.
    ///
    /// # Errors
    /// What is still missing.
    pub async fn check_ready(&self) -> Result<i32, String> {
        let mut views = Vec::with_capacity(self.0.len());
        for (address, client) in &self.0 {
            views.push((*address, client.describe_cluster().await));
        }
        judge(&views)
    }
}

/// The pause before a cluster is asked again. It grows with the wait, because a slow cluster may be short of CPU.
pub fn pause_after(waited: Duration, shortest: Duration) -> Duration {
    (waited / 10).min(MAX_PAUSE).max(shortest)
}

/// Whether the cluster serves: every node sees every node, none fenced, and the same active controller. If not, why.
fn judge(views: &[(SocketAddr, DescribeResult)]) -> Result<i32, String> {
    let mut controllers = Vec::new();
    for (address, view) in views {
        let cluster = view.as_ref().map_err(|error| format!("{address} does not respond yet: {error}"))?;
        let serving = cluster.brokers.iter().filter(|broker| !broker.is_fenced).count();
        if serving < views.len() {
            return Err(format!("{address} sees {serving} of {} brokers", views.len()));
        }
        controllers.push(cluster.controller_id.ok_or_else(|| format!("{address} sees no active controller"))?);
    }
    match controllers.first() {
        Some(first) if controllers.iter().all(|id| id == first) => Ok(*first),
        _ => Err(format!("the nodes do not agree on the active controller: {controllers:?}")),
    }
}

#[cfg(test)]
mod tests {
    use raftsman_client::NodeDescription;

    use super::*;

    fn view(controller_id: Option<i32>, fenced: &[i32]) -> DescribeResult {
        let brokers = (1..=2).map(|node_id| NodeDescription {
            node_id,
            host: "h".to_owned(),
            port: 1,
            is_fenced: fenced.contains(&node_id),
            ..Default::default()
        });
        Ok(ClusterDescription {
            cluster_id: "c".to_owned(),
            controller_id,
            brokers: brokers.collect(),
            ..Default::default()
        })
    }

    fn judged(views: [DescribeResult; 2]) -> Result<i32, String> {
        let address = SocketAddr::from(([127, 0, 0, 1], 9092));
        judge(&views.map(|view| (address, view)))
    }

    #[test]
    fn ready_means_that_every_node_sees_all_of_them_and_one_controller() {
        assert_eq!(judged([view(Some(2), &[]), view(Some(2), &[])]), Ok(2));
        for (views, why) in [
            ([view(Some(2), &[]), view(Some(2), &[1])], "sees 1 of 2 brokers"),
            ([view(Some(2), &[]), view(None, &[])], "no active controller"),
            ([view(Some(2), &[]), view(Some(1), &[])], "do not agree"),
            ([view(Some(2), &[]), Err(ClientError::Closed)], "does not respond yet"),
        ] {
            let error = judged(views).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
