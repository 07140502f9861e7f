//! `raftsman takeover`: checks a Kafka node before migration, or rolls a node back to Kafka. The
//! takeover itself is part of `raftsman server`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{ArgGroup, Args};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::key_value;
use raftsman_cli_support::output::say;
use raftsman_config::process_environment;
use raftsman_server::{ServerConfig, logging, takeover};

/// `raftsman takeover`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("action").required(true),
    after_help = "To take a cluster over, stop Kafka and run `raftsman server server.properties` on all its nodes."
)]
pub struct TakeoverArguments {
    /// Report what would be migrated from Kafka and what blocks the migration. Read-only; Kafka may
    /// be running.
    #[arg(long, group = "action")]
    pub check: bool,
    /// Roll the stopped cluster back to Kafka. Run it on all nodes; they wait for each other.
    #[arg(long, group = "action")]
    pub back: bool,
    /// With --back: allow a rollback that requires a newer Kafka version than the original.
    #[arg(long, conflicts_with = "check")]
    pub newer_kafka: bool,
    /// The node's server.properties; without one, only the environment is used.
    pub properties: Option<PathBuf>,
    /// Override a setting from the file or the environment; may be repeated.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = key_value)]
    pub overrides: Vec<(String, String)>,
}

pub fn run(arguments: &TakeoverArguments, log_level: Option<&str>) -> Result<ExitCode, Failure> {
    logging::start(log_level, if arguments.check { "error" } else { "info" });
    let loaded = ServerConfig::load(arguments.properties.as_deref(), &arguments.overrides, process_environment());
    if arguments.check {
        let report = takeover::check(loaded);
        say!("{report}");
        return Ok(if report.has_obstacles() { ExitCode::FAILURE } else { ExitCode::SUCCESS });
    }
    let (config, _) = loaded?;
    crate::file_modes::deny_others();
    raftsman_cli_support::signals::install()?;
    let release =
        takeover::give_back(&config, arguments.newer_kafka).map_err(|error| Failure::Message(error.to_string()))?;
    let kafka = release.map_or_else(|| "Kafka".to_owned(), |release| format!("Kafka {release} or later"));
    say!("Node {} is Kafka's. When this has ended on all nodes, start {kafka} with the same settings.", config.node_id);
    Ok(ExitCode::SUCCESS)
}
