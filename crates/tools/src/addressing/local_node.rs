//! Chooses the cluster for `health` and `balance`, which scripts run on a node without an address. Release 0.2.0 then
//! used the local node and 0.3.0 uses `KAFKA_BOOTSTRAP_SERVERS`, so a script may mean either.

use std::time::Duration;

use futures::future::select_ok;
use raftsman_client::{Client, ClientError, ClientOptions};

use super::{ClusterArguments, DEFAULT_SERVER, Origin, Target};
use crate::failure::Failure;
use crate::kafka::{ConnectionArguments, SERVERS_VARIABLE, block_on};
use crate::output::complain;

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// The clusters that a command may mean.
#[derive(Debug)]
pub struct Candidates {
    pub chosen: ConnectionArguments,
    /// The local node, if `chosen` comes from the environment and is not known to be the same cluster.
    pub local: Option<ConnectionArguments>,
}

/// What an address leads to.
#[derive(Debug, PartialEq, Eq)]
enum Probe {
    Cluster(String),
    /// A node that hangs, or has not joined its cluster.
    Unidentified,
    Absent,
    /// A server that these credentials are not meant for, or another program.
    Foreign(String),
}

impl ClusterArguments {
    /// Ignores the addresses in a `--command-config` file, which are meant for other machines.
    pub fn resolve_on_node(&self) -> Result<Candidates, Failure> {
        let Target { connection, origin, .. } = self.resolve()?;
        let local = ConnectionArguments { bootstrap_server: Some(DEFAULT_SERVER.to_owned()), ..connection.clone() };
        Ok(match origin {
            Origin::File => Candidates { chosen: local, local: None },
            Origin::Variable if has_other_local_node(&connection)? => {
                Candidates { chosen: connection, local: Some(local) }
            }
            _ => Candidates { chosen: connection, local: None },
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
}

fn has_other_local_node(connection: &ConnectionArguments) -> Result<bool, Failure> {
    let servers = connection.bootstrap_server()?;
    if servers.split(',').any(|server| [DEFAULT_SERVER, "localhost:9092"].contains(&server)) {
        return Ok(false);
    }
    let options = connection.properties()?.client_options("raftsman-admin")?;
    // Only the probe's own timeout distinguishes a node that hangs from one that is absent.
    let longer = 2 * PROBE_TIMEOUT;
    let options = ClientOptions { connect_timeout: longer, request_timeout: longer, on_long_wait: None, ..options };
    block_on(async {
        Ok(match probe(DEFAULT_SERVER, &options).await {
            Probe::Absent => false,
            Probe::Unidentified => true,
            Probe::Foreign(why) => {
                complain!("WARN using {SERVERS_VARIABLE} ({servers}), not the local server: {why}");
                false
            }
            local @ Probe::Cluster(_) => probe(servers, &options).await != local,
        })
    })
}

async fn probe(servers: &str, options: &ClientOptions) -> Probe {
    let attempts = select_ok(servers.split(',').map(|server| Client::connect(server, options.clone())));
    match tokio::time::timeout(PROBE_TIMEOUT, attempts).await {
        Ok(Ok((client, _))) => client.metadata().cluster_id.clone().map_or(Probe::Unidentified, Probe::Cluster),
        Ok(Err(ClientError::Unreachable { cause, .. })) if cause.contains("refused") => Probe::Absent,
        Ok(Err(ClientError::Connection { .. })) | Err(_) => Probe::Unidentified,
        Ok(Err(error)) => Probe::Foreign(error.to_string()),
    }
}
