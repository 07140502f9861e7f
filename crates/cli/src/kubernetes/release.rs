//! What the hooks know of the release that is being installed, and how they reach its cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::ClientProperties;
use raftsman_cli_support::visibility::all_topics;
use raftsman_client::{Client, ClientOptions};

use super::layout::Layout;

#[derive(Debug, Args)]
pub struct Release {
    #[command(flatten)]
    pub layout: Layout,
    /// The number of pods after the upgrade.
    #[arg(long, value_name = "NUMBER")]
    pub replicas: i32,
    /// A file with properties of the client, for the listeners between nodes.
    #[arg(long, value_name = "FILE")]
    pub command_config: PathBuf,
}

impl Release {
    pub async fn brokers(&self) -> Result<Client, Failure> {
        Ok(Client::connect(&self.layout.broker_servers(self.replicas), self.options()?).await?)
    }

    pub async fn controllers(&self) -> Result<Client, Failure> {
        let options = ClientOptions { at_controllers: true, ..self.options()? };
        Ok(Client::connect(&self.layout.controller_servers(), options).await?)
    }

    fn options(&self) -> Result<ClientOptions, Failure> {
        ClientProperties::read(Some(&self.command_config), &[])?.client_options("raftsman-chart")
    }

    /// The brokers that hold replicas and have no pod in this release, with the number of replicas.
    pub async fn stranded_replicas(&self, client: &Client) -> Result<BTreeMap<i32, usize>, Failure> {
        // A broker without a quorum might know too few topics. For it, this request fails.
        client.describe_quorum().await?;
        let metadata = all_topics(client).await?;
        let partitions = metadata.topics.values().flat_map(|topic| &topic.partitions);
        let mut stranded = BTreeMap::new();
        for id in partitions.flat_map(|partition| &partition.replicas).filter(|id| **id >= self.replicas) {
            *stranded.entry(*id).or_default() += 1;
        }
        Ok(stranded)
    }
}
