//! `raftsman quorum`: offline repair of the controller quorum.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_config::process_environment;
use raftsman_server::{ReformPlan, ServerConfig, reform_quorum};
use raftsman_tools::failure::Failure;
use raftsman_tools::kafka::key_value;
use raftsman_tools::output::say;

/// How many partitions are named in a list.
const NAMED_PARTITIONS: usize = 20;

#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Make this stopped controller the only voter, after most controllers have lost their metadata.
    ///
    /// Metadata changes that this controller has not received are lost. The former voters can only
    /// rejoin with empty metadata directories.
    Reform(ReformArguments),
}

#[derive(Debug, Args)]
pub struct ReformArguments {
    /// The node's server.properties; without one, only the environment is used.
    pub properties: Option<PathBuf>,
    /// Show what may be lost, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Override a setting from the file or the environment; may be repeated.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = key_value)]
    pub overrides: Vec<(String, String)>,
}

pub fn run(QuorumCommand::Reform(arguments): &QuorumCommand) -> Result<ExitCode, Failure> {
    let (config, _) = ServerConfig::load(arguments.properties.as_deref(), &arguments.overrides, process_environment())?;
    let plan = reform_quorum(&config, arguments.dry_run).map_err(Failure::Said)?;
    say!("{}\n", report(config.node_id, &plan).join("\n"));
    if arguments.dry_run {
        say!("Dry run: nothing was changed. Without --dry-run, node {} becomes the only voter.", config.node_id);
        return Ok(ExitCode::SUCCESS);
    }
    say!("The quorum is re-formed: node {} is its only voter. Next steps:", config.node_id);
    for (number, step) in (1..).zip(next_steps(&config, &plan)) {
        say!("  {number}. {step}");
    }
    Ok(ExitCode::SUCCESS)
}

fn report(node_id: i32, ReformPlan { last, removed, other_cluster, at_risk }: &ReformPlan) -> Vec<String> {
    let removed: Vec<String> = removed.iter().map(ToString::to_string).collect();
    let mut lines = vec![
        format!("Cluster: {}", last.image.cluster_id.as_deref().unwrap_or_default()),
        format!("Metadata on node {node_id}: term {}, entry {}", last.term, last.index),
        format!("Topics: {}", last.image.topics.len()),
        format!("Voters to remove: {}", if removed.is_empty() { "none".to_owned() } else { removed.join(", ") }),
        "What may be lost:".to_owned(),
        format!(
            "  Metadata changes after entry {}, if the other voters made any without this node: topics, settings, \
             ACLs, users, reassignments and ISR changes.",
            last.index
        ),
    ];
    if last.acknowledged_index > last.index {
        lines.push(format!("  The quorum is known to have reached entry {}.", last.acknowledged_index));
    }
    for (partitions, what) in [
        (&at_risk.behind, "The newest records of partitions whose in-sync replicas were all on the removed nodes"),
        (&at_risk.lost, "All records of partitions whose replicas were all on the removed nodes"),
    ] {
        let mut names = partitions[..partitions.len().min(NAMED_PARTITIONS)].join(", ");
        if partitions.len() > NAMED_PARTITIONS {
            names += &format!(" and {} more", partitions.len() - NAMED_PARTITIONS);
        }
        lines.push(format!("  {what}: {}", if names.is_empty() { "none" } else { &names }));
    }
    lines.extend(other_cluster.iter().map(|it| {
        format!(
            "Node {} at {} belongs to another cluster, {}. Stop it and empty its data directories before you start \
             this node. Copy any records that you need from that cluster first.",
            it.node_id, it.address, it.cluster_id
        )
    }));
    lines
}

fn next_steps(config: &ServerConfig, plan: &ReformPlan) -> Vec<String> {
    let mut steps = vec![
        "Start this node.".to_owned(),
        "Start the other controllers with empty data directories and their usual settings. Restart any brokers that \
         kept running."
            .to_owned(),
    ];
    if config.voters.is_empty() {
        steps.push("Make them voters with `raftsman kafka-metadata-quorum add-controller`.".to_owned());
    }
    if !plan.at_risk.behind.is_empty() || !plan.at_risk.lost.is_empty() {
        steps.push(
            "Accept the loss of records with `raftsman kafka-leader-election --bootstrap-server HOST:PORT \
             --election-type unclean --all-topic-partitions`."
                .to_owned(),
        );
    }
    steps.push(
        "Repeat any changes to retention settings that were lost. If `raftsman health` reports that deletion is \
         suspended, run `raftsman resume-deletion --bootstrap-server HOST:PORT`."
            .to_owned(),
    );
    steps
}
