//! `raftsman quorum`: offline repair of the controller quorum.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::key_value;
use raftsman_cli_support::output::say;
use raftsman_config::process_environment;
use raftsman_server::{ReformPlan, ServerConfig, reform_quorum};

/// How many partitions are named in a list.
const NAMED_PARTITIONS: usize = 20;

#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Make this stopped controller the only voter, after most controllers have lost their metadata.
    ///
    /// Metadata changes that this controller has not received are lost. The former voters can only
    /// rejoin with empty metadata directories. If this controller's metadata is corrupt, the part that
    /// is still readable is used, and the corrupt files are kept.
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
    let plan = reform_quorum(&config, arguments.dry_run).map_err(Failure::Message)?;
    say!("{}\n", report(config.node_id, &plan).join("\n"));
    let node_id = config.node_id;
    match (arguments.dry_run, plan.removed.is_empty()) {
        (true, true) => say!("Dry run: nothing was changed."),
        (true, false) => {
            say!("Dry run: nothing was changed. Without --dry-run, node {node_id} becomes the only voter.")
        }
        (false, true) => say!("Next steps:"),
        (false, false) => say!("The quorum is re-formed: node {node_id} is its only voter. Next steps:"),
    }
    if arguments.dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    for (number, step) in (1..).zip(next_steps(&config)) {
        say!("  {number}. {step}");
    }
    Ok(ExitCode::SUCCESS)
}

fn report(node_id: i32, ReformPlan { last, removed, other_cluster, at_risk, corruption }: &ReformPlan) -> Vec<String> {
    let removed: Vec<String> = removed.iter().map(ToString::to_string).collect();
    let mut lines = vec![
        format!("Cluster: {}", last.image.cluster_id.as_deref().unwrap_or_default()),
        format!("Metadata on node {node_id}: term {}, entry {}", last.term, last.index),
        format!("Topics: {}", last.image.topics.len()),
        match removed.is_empty() {
            true => format!("Node {node_id} is already the only voter."),
            false => format!("Voters to remove: {}", removed.join(", ")),
        },
        "What may be lost:".to_owned(),
        format!(
            "  Metadata changes after entry {}, if the other voters made any without this node: topics, settings, \
             ACLs, users, reassignments and ISR changes.",
            last.index
        ),
    ];
    lines.extend(corruption.iter().map(|problem| {
        format!("  This node's own changes after entry {}, unless it was stopped cleanly: {problem}.", last.index)
    }));
    if last.acknowledged_index > last.index {
        lines.push(format!("  The quorum is known to have reached entry {}.", last.acknowledged_index));
    }
    lines.push(
        "  Records of any partition that were written after this node stopped or lost contact with the others. This \
         node cannot tell which partitions have such records."
            .to_owned(),
    );
    for (partitions, what) in [
        (&at_risk.behind, "The newest records of partitions whose in-sync replicas were all on the removed nodes"),
        (&at_risk.lost, "All records of partitions whose replicas were all on the removed nodes"),
    ] {
        if partitions.is_empty() {
            continue;
        }
        let mut names = partitions[..partitions.len().min(NAMED_PARTITIONS)].join(", ");
        if partitions.len() > NAMED_PARTITIONS {
            names += &format!(" and {} more", partitions.len() - NAMED_PARTITIONS);
        }
        lines.push(format!("  {what}, as far as this node knows: {names}"));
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

fn next_steps(config: &ServerConfig) -> Vec<String> {
    let mut steps = vec![
        "Start this node.".to_owned(),
        "Start the other controllers with their usual settings. Do not remove replicas that they still have. Restart \
         any brokers that kept running."
            .to_owned(),
    ];
    if config.voters.is_empty() {
        steps.push("Make them voters with `raftsman kafka-metadata-quorum add-controller`.".to_owned());
    }
    steps.push(
        "If partitions stay offline once all brokers are running, accept the loss of records with `raftsman \
         kafka-leader-election --bootstrap-server HOST:PORT --election-type unclean --all-topic-partitions`."
            .to_owned(),
    );
    steps.push(
        "Repeat any changes to retention settings that were lost. If `raftsman health` reports that deletion is \
         suspended, run `raftsman resume-deletion --bootstrap-server HOST:PORT`."
            .to_owned(),
    );
    steps
}
