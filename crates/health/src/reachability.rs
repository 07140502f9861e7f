//! Which brokers accept a connection from this machine at their advertised addresses.

use std::io::ErrorKind;

use futures::future::join_all;
use raftsman_client::{Client, ClusterDescription, NodeDescription};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{NOT_CHECKED, UNREACHABLE};
use raftsman_config::Endpoint;
use raftsman_net::{Security, connect, join_host_port};
use tokio::time::timeout;

const IF_PORT_CLOSED: &str = "Start the broker. If it is running, check its `advertised.listeners`";

#[derive(Debug, Default)]
pub struct Reachability {
    reached: usize,
    unreachable: Vec<Unreachable>,
}

#[derive(Debug)]
struct Unreachable {
    node_id: i32,
    address: String,
    cause: String,
    /// Whether the host has responded that nothing listens at the port.
    is_port_closed: bool,
    /// Whether nothing listens at a loopback address. That is how a container sees the published ports of the others.
    is_unused_loopback: bool,
}

impl Reachability {
    /// Probes the unfenced brokers.
    pub async fn probe(client: &Client, cluster: &ClusterDescription) -> Reachability {
        let brokers = cluster.brokers.iter().filter(|broker| !broker.is_fenced);
        let probed = join_all(brokers.map(|broker| probe(client, broker))).await;
        let count = probed.len();
        let mut unreachable = Vec::from_iter(probed.into_iter().flatten());
        unreachable.sort_by_key(|broker| broker.node_id);
        Reachability { reached: count - unreachable.len(), unreachable }
    }

    pub fn reaches(&self, node_id: i32) -> bool {
        self.unreachable.iter().all(|broker| broker.node_id != node_id)
    }

    /// A listener that works for other brokers is meant for clients on this machine, so these clients fail. If it works
    /// for no broker, or only for the one in this container, it may be meant for clients elsewhere.
    fn is_outage(&self) -> bool {
        self.reached > 1 || self.reached == 1 && self.unreachable.iter().any(|broker| !broker.is_unused_loopback)
    }

    pub fn conditions(&self) -> Vec<Condition> {
        let mut conditions = Vec::new();
        for Unreachable { node_id, address, cause, is_port_closed, .. } in &self.unreachable {
            conditions.push(Condition::new(&NOT_CHECKED, format!("node {node_id} at {address}")).on_node(*node_id));
            if self.is_outage() {
                let message =
                    format!("clients on this host reach other brokers, but not node {node_id} at {address}: {cause}");
                let condition = Condition::new(&UNREACHABLE, message).on_node(*node_id);
                conditions.push(if *is_port_closed { condition.with_remedy(IF_PORT_CLOSED) } else { condition });
            }
        }
        conditions
    }
}

/// Whether the broker's address accepts a TCP connection from this machine.
pub async fn is_reachable(client: &Client, broker: &NodeDescription) -> bool {
    probe(client, broker).await.is_none()
}

async fn probe(client: &Client, broker: &NodeDescription) -> Option<Unreachable> {
    let port = broker.port.try_into().unwrap_or(0);
    let connected = timeout(client.options().connect_timeout, connect(&broker.host, port, &Security::Plaintext)).await;
    let error = connected.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())).err()?;
    let address = join_host_port(&broker.host, port);
    let is_loopback = Endpoint::parse(&format!("ANY://{address}")).is_some_and(|endpoint| endpoint.is_loopback());
    let is_unused_loopback = is_loopback && error.kind() != ErrorKind::TimedOut;
    let is_port_closed = error.kind() == ErrorKind::ConnectionRefused;
    Some(Unreachable { node_id: broker.node_id, address, cause: error.to_string(), is_port_closed, is_unused_loopback })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreachable_broker_fails_the_check_unless_the_tool_may_be_in_a_container() {
        for (reached, is_unused_loopback, fails) in
            [(0, false, false), (0, true, false), (1, true, false), (1, false, true), (2, true, true), (2, false, true)]
        {
            let broker = Unreachable {
                node_id: 3,
                address: "h:1".into(),
                cause: String::new(),
                is_port_closed: false,
                is_unused_loopback,
            };
            let conditions = Reachability { reached, unreachable: vec![broker] }.conditions();
            assert_eq!(conditions[0].kind, &NOT_CHECKED);
            assert_eq!(conditions.iter().any(|it| it.kind.severity.fails()), fails, "{reached} {is_unused_loopback}");
        }
    }
}
