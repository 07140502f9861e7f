//! `raftsman kafka-cluster`: a cluster's id and nodes, with the commands of kafka-cluster.sh.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_cli_support::departure::{replica_warning, vote_warning};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ConnectionArguments, Table, TableStyle};
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::visibility::all_topics;
use raftsman_client::{Client, NodeDescription};

use crate::broker_api_versions;

/// The flags of kafka-cluster.sh.
#[derive(Debug, Clone, Args)]
pub struct KafkaClusterArguments {
    /// Where the cluster is.
    #[command(flatten)]
    pub connection: ConnectionArguments,
    /// What to do.
    #[command(subcommand)]
    pub command: ClusterCommand,
}

/// The commands of kafka-cluster.sh.
#[derive(Debug, Clone, Subcommand)]
pub enum ClusterCommand {
    /// Print the cluster's id.
    ClusterId,
    /// Unregister a decommissioned broker.
    Unregister {
        /// The broker.
        #[arg(long, short)]
        id: i32,
    },
    /// Unregister a stopped controller that is no longer a voter.
    UnregisterController {
        /// The controller.
        #[arg(long, short)]
        id: i32,
    },
    /// List the API versions that each node supports.
    ApiVersions,
    /// List the nodes' endpoints.
    ListEndpoints {
        /// Include fenced brokers.
        #[arg(long)]
        include_fenced_brokers: bool,
    },
}

pub fn run(arguments: &KafkaClusterArguments) -> Result<ExitCode, Failure> {
    arguments.connection.run("admin", async |client| {
        match arguments.command {
            ClusterCommand::ClusterId => say!("Cluster ID: {}", client.describe_cluster().await?.cluster_id),
            ClusterCommand::Unregister { id } => unregister(&client, id, arguments.connection.servers()?.0).await?,
            ClusterCommand::UnregisterController { id } => {
                client.unregister_controller(id).await?;
                say!("Controller {id} is no longer registered.");
            }
            ClusterCommand::ApiVersions => broker_api_versions::print(&client).await?,
            ClusterCommand::ListEndpoints { include_fenced_brokers } if client.options().at_controllers => {
                if include_fenced_brokers {
                    let words = "The option --include-fenced-brokers is only supported with --bootstrap-server option";
                    return Err(Failure::Usage(words.to_owned()));
                }
                list_controllers(client.describe_cluster().await?.brokers).print();
            }
            ClusterCommand::ListEndpoints { include_fenced_brokers } => {
                let racks = client.describe_topics(Some(&[])).await?.brokers;
                let columns =
                    [("ID", 10), ("HOST", 9), ("PORT", 10), ("RACK", 10), ("STATE", 10), ("ENDPOINT_TYPE", 15)];
                let mut table = Table::new(TableStyle::Blanks, &columns);
                let mut brokers = client.describe_cluster().await?.brokers;
                brokers.sort_by_key(|broker| broker.node_id);
                for broker in brokers.into_iter().filter(|broker| include_fenced_brokers || !broker.is_fenced) {
                    let rack = racks.get(&broker.node_id).and_then(|known| known.rack.clone());
                    let state = if broker.is_fenced { "fenced" } else { "unfenced" };
                    table.push([
                        broker.node_id.to_string(),
                        broker.host,
                        broker.port.to_string(),
                        rack.unwrap_or_else(|| "null".to_owned()),
                        state.to_owned(),
                        "broker".to_owned(),
                    ]);
                }
                table.print();
            }
        }
        Ok(ExitCode::SUCCESS)
    })
}

/// Unregisters a broker, and says what is left of it. That is looked up first, while it still counts
/// as in sync.
async fn unregister(client: &Client, id: i32, servers: &str) -> Result<(), Failure> {
    let replicas = match all_topics(client).await {
        Ok(metadata) => replica_warning(&metadata, id, servers),
        Err(error) => Some(format!("Whether broker {id} still has replicas is unknown: {error}")),
    };
    let vote = vote_warning(client, id, servers).await;
    let is_running = !client.options().at_controllers && client.metadata().brokers.contains_key(&id);
    let running = is_running.then(|| format!("Broker {id} was not stopped. If it still runs, it registers again."));
    client.unregister_broker(id).await?;
    say!("Broker {id} is no longer registered.");
    for warning in [running, replicas, vote].into_iter().flatten() {
        complain!("WARN {warning}");
    }
    Ok(())
}

fn list_controllers(mut controllers: Vec<NodeDescription>) -> Table {
    let columns = [("ID", 10), ("HOST", 9), ("PORT", 10), ("RACK", 10), ("ENDPOINT_TYPE", 15)];
    let mut table = Table::new(TableStyle::Blanks, &columns);
    controllers.sort_by_key(|controller| controller.node_id);
    for NodeDescription { node_id, host, port, .. } in controllers {
        table.push([node_id.to_string(), host, port.to_string(), "null".to_owned(), "controller".to_owned()]);
    }
    table
}
