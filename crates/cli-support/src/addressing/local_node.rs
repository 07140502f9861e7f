//! Chooses the cluster for `health` and `balance`, which scripts run on a node without giving an address. In that case,
//! release 0.2.0 used the local node and 0.3.0 uses `KAFKA_BOOTSTRAP_SERVERS`, so a script may mean either cluster.

use std::time::Duration;

use futures::future::join_all;
use raftsman_client::{Client, ClientError, ClientOptions};
use raftsman_net::listener::ListeningSocket;

use super::{ClusterArguments, DEFAULT_SERVER, Origin, Target};
use crate::failure::Failure;
use crate::kafka::{ConnectionArguments, SERVERS_VARIABLE, block_on};

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// The clusters that a command may mean.
#[derive(Debug)]
pub struct Candidates {
    pub chosen: ConnectionArguments,
    /// The local node, if `chosen` comes from the environment and is not known to be the same cluster.
    pub local: Option<ConnectionArguments>,
    /// Why the local server could not be queried. Set only if that server is not known to be a broker of `chosen`.
    pub foreign: Option<String>,
}

/// The result of probing an address.
#[derive(Debug, PartialEq, Eq)]
enum Probe {
    Cluster(String),
    /// A node that hangs, or has not joined its cluster.
    Unidentified,
    Absent,
    /// A server that these credentials are not meant for, or another program.
    Foreign(String),
}

/// How the local server relates to the cluster in the environment.
#[derive(Debug, PartialEq, Eq)]
enum LocalNode {
    SameOrAbsent,
    Other,
    Foreign(String),
}

impl ClusterArguments {
    /// Chooses the cluster as [`resolve`](Self::resolve) does. If the address comes from `KAFKA_BOOTSTRAP_SERVERS`,
    /// also looks for a local node.
    pub fn resolve_on_node(&self) -> Result<Candidates, Failure> {
        let Target { connection: chosen, origin, .. } = self.resolve()?;
        let local = ConnectionArguments { bootstrap_server: Some(DEFAULT_SERVER.to_owned()), ..chosen.clone() };
        let node = if origin == Origin::Variable { find_local_node(&chosen)? } else { LocalNode::SameOrAbsent };
        Ok(match node {
            LocalNode::SameOrAbsent => Candidates { chosen, local: None, foreign: None },
            LocalNode::Other => Candidates { chosen, local: Some(local), foreign: None },
            LocalNode::Foreign(why) => Candidates { chosen, local: None, foreign: Some(why) },
        })
    }
}

impl Candidates {
    /// Names both clusters, if there are two.
    pub fn ambiguity(&self) -> Option<String> {
        let servers = self.local.as_ref().and(self.chosen.bootstrap_server.as_ref())?;
        Some(format!(
            "the local node at {DEFAULT_SERVER} does not report the same cluster as {SERVERS_VARIABLE} ({servers})"
        ))
    }

    /// Says why there may be two clusters, of which only the chosen one can be used.
    pub fn doubt(&self) -> Option<String> {
        let (why, servers) = self.foreign.as_ref().zip(self.chosen.bootstrap_server.as_ref())?;
        Some(format!(
            "the local server at {DEFAULT_SERVER} may not belong to the cluster in {SERVERS_VARIABLE} ({servers}): {why}"
        ))
    }
}

fn is_default(server: &str) -> bool {
    [DEFAULT_SERVER, "localhost:9092"].contains(&server)
}

fn find_local_node(connection: &ConnectionArguments) -> Result<LocalNode, Failure> {
    let servers = connection.bootstrap_server()?;
    if servers.split(',').all(is_default) {
        return Ok(LocalNode::SameOrAbsent);
    }
    let options = connection.properties()?.client_options("raftsman-admin")?;
    // Only the probe's own timeout distinguishes a node that hangs from one that is absent.
    let longer = 2 * PROBE_TIMEOUT;
    let options = ClientOptions { connect_timeout: longer, request_timeout: longer, on_long_wait: None, ..options };
    block_on(async {
        let (local, _) = probe(DEFAULT_SERVER, &options).await;
        if local == Probe::Absent {
            return Ok(LocalNode::SameOrAbsent);
        }
        let others = servers.split(',').filter(|server| !is_default(server)).map(|server| probe(server, &options));
        let (others, clients): (Vec<Probe>, Vec<Option<Client>>) = join_all(others).await.into_iter().unzip();
        let node = compare(local, &others, servers.split(',').any(is_default));
        if let (LocalNode::Foreign(_), Some(client)) = (&node, clients.iter().flatten().next())
            && tokio::time::timeout(PROBE_TIMEOUT, has_broker_at_default_port(client)).await == Ok(true)
        {
            return Ok(LocalNode::SameOrAbsent);
        }
        Ok(node)
    })
}

/// `others` are the probes of the servers in `KAFKA_BOOTSTRAP_SERVERS`, except the local server. `is_listed` says
/// whether the variable also lists the local server.
fn compare(local: Probe, others: &[Probe], is_listed: bool) -> LocalNode {
    let differs = others.iter().any(|other| matches!(other, Probe::Cluster(_)) && *other != local);
    match local {
        Probe::Absent => LocalNode::SameOrAbsent,
        // The command is going to fail, with a more useful message.
        Probe::Foreign(_) if others.iter().all(|it| matches!(it, Probe::Foreign(_) | Probe::Absent)) => {
            LocalNode::SameOrAbsent
        }
        Probe::Foreign(why) => LocalNode::Foreign(why),
        Probe::Unidentified if is_listed => LocalNode::SameOrAbsent,
        Probe::Cluster(_) if !differs && (is_listed || others.contains(&local)) => LocalNode::SameOrAbsent,
        Probe::Unidentified | Probe::Cluster(_) => LocalNode::Other,
    }
}

/// Whether a broker of this cluster runs on this machine and has a listener on port 9092.
async fn has_broker_at_default_port(client: &Client) -> bool {
    let metadata = client.metadata();
    let check = async |id: i32, host: &str, port: u16| {
        // Only an address of this machine can be bound.
        let mut addresses = tokio::net::lookup_host((host, 0)).await.into_iter().flatten();
        if !addresses.any(|address| ListeningSocket::bind_address(address).is_ok()) {
            return false;
        }
        let has_port = |listeners: String| listeners.split(',').any(|listener| listener.trim().ends_with(":9092"));
        port == 9092 || client.broker_config(id, "listeners").await.ok().flatten().is_some_and(has_port)
    };
    join_all(metadata.brokers.values().map(|it| check(it.node_id, &it.host, it.port))).await.contains(&true)
}

async fn probe(server: &str, options: &ClientOptions) -> (Probe, Option<Client>) {
    let failure = match tokio::time::timeout(PROBE_TIMEOUT, Client::connect(server, options.clone())).await {
        Ok(Ok(client)) => {
            let cluster_id = client.metadata().cluster_id.clone();
            return (cluster_id.map_or(Probe::Unidentified, Probe::Cluster), Some(client));
        }
        Ok(Err(ClientError::Unreachable { cause, .. })) if cause.contains("refused") => Probe::Absent,
        Ok(Err(ClientError::Connection { .. })) | Err(_) => Probe::Unidentified,
        Ok(Err(error)) => Probe::Foreign(error.to_string()),
    };
    (failure, None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_server_in_the_variable_is_compared_with_the_local_one() {
        let cluster = |id: &str| Probe::Cluster(id.to_owned());
        let foreign = || Probe::Foreign("TLS".to_owned());
        for (local, others, is_listed, expected) in [
            (cluster("a"), vec![cluster("a"), Probe::Absent], false, LocalNode::SameOrAbsent),
            (cluster("a"), vec![cluster("a"), cluster("b")], false, LocalNode::Other),
            (cluster("a"), vec![cluster("b")], true, LocalNode::Other),
            (cluster("a"), vec![Probe::Absent], true, LocalNode::SameOrAbsent),
            (cluster("a"), vec![Probe::Absent], false, LocalNode::Other),
            (Probe::Unidentified, vec![cluster("a")], false, LocalNode::Other),
            (foreign(), vec![cluster("b")], false, LocalNode::Foreign("TLS".to_owned())),
            (foreign(), vec![foreign()], false, LocalNode::SameOrAbsent),
        ] {
            assert_eq!(compare(local, &others, is_listed), expected, "{others:?} {is_listed}");
        }
    }
}
