//! `raftsman kubernetes`: what the pods of the Helm chart in `deploy/helm/raftsman` run.
//!
//! Reading order: [`layout`] (names and ports), [`node`] (a pod's own settings), then the hooks
//! [`before_upgrade`] and [`after_upgrade`], which share [`release`]. [`rollout`] decides whether pods may restart,
//! [`restart`] restarts them, and [`quorum_loss`] keeps brokers ready while most controllers are gone.

mod after_upgrade;
mod api;
mod before_upgrade;
mod layout;
mod node;
mod quorum_loss;
mod release;
mod restart;
mod rollout;
mod users;

use std::process::ExitCode;

use clap::Subcommand;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;

/// `raftsman kubernetes`.
#[derive(Debug, Subcommand)]
pub enum KubernetesCommand {
    /// Start a pod's node, with the id, roles and addresses that follow from the pod's index.
    Node(node::NodeArguments),
    /// Reject an upgrade that has invalid settings, or would stop writes, lose replicas or split the cluster.
    BeforeUpgrade(Box<before_upgrade::BeforeUpgradeArguments>),
    /// Restart the outdated pods one at a time, whenever a StatefulSet changes.
    Rollout(restart::RolloutArguments),
    /// Set the users' passwords, and unregister the brokers removed by scaling down.
    AfterUpgrade(after_upgrade::AfterUpgradeArguments),
}

pub fn run(command: &KubernetesCommand, log_level: Option<&str>) -> Result<ExitCode, Failure> {
    match command {
        KubernetesCommand::Node(arguments) => return node::run(arguments, log_level),
        KubernetesCommand::BeforeUpgrade(arguments) => block_on(before_upgrade::run(arguments))?,
        KubernetesCommand::Rollout(arguments) => block_on(restart::run(arguments))?,
        KubernetesCommand::AfterUpgrade(arguments) => block_on(after_upgrade::run(arguments))?,
    }
    Ok(ExitCode::SUCCESS)
}
