//! `raftsman groups`: consumer, share and streams groups.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_client::Client;
use raftsman_client::any_group::Group;
use raftsman_settings::syntax::similar;

use super::group_history::history;
use super::group_lookup::{check_inactive, find};
use super::group_report::{StallCheck, describe, list};
use super::reset::{Reset, reset};
use crate::addressing::ClusterArguments;
use crate::dialog::{Format, confirm};
use crate::failure::Failure;
use crate::kafka::block_on;
use crate::output::complain;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  raftsman groups list
  raftsman groups describe billing --check-stalls
  raftsman groups history billing
  raftsman groups reset billing --to start
  raftsman groups reset billing --to -2h --topic orders --dry-run")]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    format: Format,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List groups of all types, with their lag.
    #[command(alias = "ls")]
    List(StallCheck),
    /// Show a group's offsets, lag and members.
    Describe {
        group: String,
        #[command(flatten)]
        check: StallCheck,
    },
    /// Show who has joined, left or timed out, and why the group rebalances.
    History { group: String },
    /// Move the offsets of a group that has no active members.
    #[command(alias = "seek")]
    Reset(Reset),
    /// Delete groups and their offsets.
    Delete {
        #[arg(required = true, value_name = "GROUP")]
        groups: Vec<String>,
        /// Do not ask for confirmation.
        #[arg(short, long)]
        yes: bool,
    },
}

pub fn run(Arguments { action, format, cluster }: &Arguments) -> Result<ExitCode, Failure> {
    let target = cluster.resolve()?;
    block_on(async {
        let client = &target.admin().await?;
        let servers = target.connection.bootstrap_server()?;
        match action {
            Action::List(check) => list(client, *check, *format).await?,
            Action::Describe { group, check } => {
                describe(client, existing(client, group).await?, *check, *format).await?
            }
            Action::History { group } => history(client, group, *format).await?,
            Action::Reset(arguments) => reset(client, arguments, servers, *format).await?,
            Action::Delete { groups, yes } => {
                for name in groups {
                    let group = existing(client, name).await?;
                    check_inactive(&group)?;
                    if let Some(queue) = group.redriven_queue() {
                        complain!("WARN {name} records the redriven jobs of {queue}; a later redrive may repeat them");
                    }
                }
                confirm(*yes, &format!("Delete {} with all offsets from {servers}", groups.join(", ")))?;
                for name in groups {
                    client.delete_group(name).await?;
                    format.done("Deleted", "group", name);
                }
            }
        }
        Ok(ExitCode::SUCCESS)
    })
}

pub(super) async fn existing(client: &Client, name: &str) -> Result<Group, Failure> {
    if let Some(group) = find(client, name).await? {
        return Ok(group);
    }
    let all = client.list_groups(&[], &[]).await?;
    let meant = similar(name, all.iter().map(|group| group.group_id.as_str()));
    let remedy = meant.map_or("see `raftsman groups list`".to_owned(), |meant| format!("did you mean {meant}?"));
    Err(Failure::Message(format!("there is no group {name}; {remedy}")))
}
