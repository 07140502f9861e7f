//! `raftsman health`: checks cluster health.
//!
//! `directories`, `leaders` and `quorum` each run one check, and `report` evaluates the results.
//! Scripts parse the output: lines keep their form, and new ones avoid the words of the old ones.

mod directories;
mod leaders;
mod quorum;
mod report;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use raftsman_client::{Client, ClientOptions};
use raftsman_tools::failure::Failure;
use raftsman_tools::kafka::{ClientProperties, block_on};
use raftsman_tools::output::say;
use tokio::time::{Instant, timeout_at};

use report::Report;

/// `raftsman health`.
#[derive(Debug, Args)]
pub struct HealthArguments {
    /// Brokers to connect to, as a comma-separated list of host:port.
    #[arg(long, default_value = "127.0.0.1:9092", value_name = "HOST:PORT", value_parser = raftsman_tools::kafka::servers)]
    pub bootstrap_server: String,
    /// Client properties file, for example with TLS and authentication settings.
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
    /// Response timeout in milliseconds.
    #[arg(long, default_value_t = 5000, value_name = "MS")]
    pub timeout_ms: u64,
    /// Check only that the server responds and is connected to its cluster, ignoring failures of
    /// other nodes. Suitable for a container health check.
    #[arg(long)]
    pub server_only: bool,
}

/// Prints nodes, quorum and partitions that miss something. Ends with 0 only if nothing is amiss.
pub fn run(arguments: &HealthArguments) -> Result<ExitCode, Failure> {
    let timeout = Duration::from_millis(arguments.timeout_ms);
    let properties = ClientProperties::read(arguments.command_config.as_deref(), &[])?;
    // A node that hangs costs a third of the time, and then another one is asked.
    let options = ClientOptions {
        connect_timeout: timeout / 3,
        request_timeout: timeout / 3,
        api_timeout: timeout,
        ..properties.client_options("raftsman-health")?
    };
    properties.warn_of_unused("this tool");
    block_on(async {
        let deadline = Instant::now() + timeout;
        let asked = async {
            let client = Client::connect(&arguments.bootstrap_server, options.clone()).await?;
            let cluster = client.describe_cluster().await?;
            let topics = client.describe_topics(None).await?;
            Ok::<_, Failure>((client, cluster, topics))
        };
        let late = |_| Failure::Said(format!("no answer within {} ms", arguments.timeout_ms));
        let (client, cluster, topics) = timeout_at(deadline, asked).await.map_err(late)??;
        let mut report = Report::of(&cluster, &topics);
        if !arguments.server_only {
            // Without an active controller the answer hangs, and would hold up all others on its
            // connection.
            let quorum_client = Client::unconnected(&arguments.bootstrap_server, options)?;
            let (directories, leaders, quorum, spare_replicas) = tokio::join!(
                directories::ask(&client, &cluster, deadline),
                leaders::ask(&client, &topics, deadline),
                quorum::ask(&quorum_client, deadline),
                leaders::spare_replicas(&client, &topics, deadline),
            );
            report = Report { directories, leaders, quorum: Some(quorum), spare_replicas, ..report };
        }
        report.lines(&cluster).iter().for_each(|line| say!("{line}"));
        let is_well = if arguments.server_only { report.has_controller } else { report.is_well() };
        Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    })
}
