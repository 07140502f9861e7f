//! `raftsman groups`: consumer, share and streams groups.

mod history;
pub mod report;
mod reset;

use std::process::ExitCode;
use std::slice::from_ref;

pub use self::history::finding_lines;
use clap::{Args, Subcommand};
use history::history;
use raftsman_changes::groups::{check_deletion, check_inactive, find};
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::{Format, confirm};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::complain;
use raftsman_client::Client;
use raftsman_client::any_group::{Group, Kind};
use raftsman_metadata::{Operation, Resource};
use raftsman_settings::syntax::similar;
use raftsman_types::ErrorCode;
use report::{StallCheck, describe, list};
use reset::{Reset, reset};

use crate::denial::{Need, explained};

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
    /// Delete a group's offsets for topics that it no longer reads.
    DeleteOffsets {
        group: String,
        /// The topics, separated by commas.
        #[arg(short, long, value_delimiter = ',', required = true)]
        topic: Vec<String>,
        /// Do not ask for confirmation.
        #[arg(short, long)]
        yes: bool,
    },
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
        let client = &target.admin_for(action.is_report()).await?;
        let outcome = perform(client, action, target.connection.bootstrap_server()?, *format).await;
        explained(client, &action.needs(), outcome).await.map(|()| ExitCode::SUCCESS)
    })
}

impl Action {
    fn is_report(&self) -> bool {
        match self {
            Action::List(check) | Action::Describe { check, .. } => !check.check_stalls,
            Action::Reset(arguments) => arguments.dry_run,
            action => matches!(action, Action::History { .. }),
        }
    }

    fn needs(&self) -> Vec<Need<'_>> {
        let (operation, groups, topics) = match self {
            Action::List(_) => return Vec::new(),
            Action::Describe { group, .. } | Action::History { group } => {
                (Operation::Describe, from_ref(group), &[][..])
            }
            Action::Reset(arguments) => (Operation::Read, from_ref(&arguments.group), &arguments.topic[..]),
            Action::DeleteOffsets { group, topic, .. } => (Operation::Delete, from_ref(group), &topic[..]),
            Action::Delete { groups, .. } => (Operation::Delete, &groups[..], &[][..]),
        };
        let of_topics = topics.iter().map(|topic| (Operation::Read, Resource::Topic(topic)));
        groups.iter().map(|group| (operation, Resource::Group(group))).chain(of_topics).collect()
    }
}

async fn perform(client: &Client, action: &Action, servers: &str, format: Format) -> Result<(), Failure> {
    match action {
        Action::List(check) => list(client, *check, format).await,
        Action::Describe { group, check } => describe(client, existing(client, group).await?, *check, format).await,
        Action::History { group } => history(client, group, format).await,
        Action::Reset(arguments) => reset(client, arguments, servers, format).await,
        Action::DeleteOffsets { group: name, topic: topics, yes } => {
            check_deletion(client, name).await?;
            let group = existing(client, name).await?;
            if let Some(topic) = topics.iter().find(|topic| group.committed.keys().all(|at| *at.topic != ***topic)) {
                return Err(Failure::Message(format!(
                    "group {name} has no offsets for {topic}, so nothing was deleted"
                )));
            }
            if group.kind == Kind::Share {
                complain!("WARN a share group without offsets may deliver its finished jobs again");
            }
            confirm(*yes, &format!("Delete the offsets of {name} for {} from {servers}", topics.join(", ")))?;
            delete_offsets(client, &group, topics).await?;
            format.done("Altered", "group", name);
            Ok(())
        }
        Action::Delete { groups, yes } => delete(client, groups, *yes, servers, format).await,
    }
}

async fn delete(client: &Client, names: &[String], yes: bool, servers: &str, format: Format) -> Result<(), Failure> {
    // A group that has offsets only in deleted topics is not found, and only its deletion shows that it exists. Such
    // names go first, so that no visible group is deleted if one is misspelled.
    let (mut unknown, mut known) = (Vec::new(), Vec::new());
    for name in names {
        check_deletion(client, name).await?;
        let Some(group) = find(client, name).await? else {
            unknown.push(name);
            continue;
        };
        check_inactive(&group)?;
        known.push(name);
    }
    confirm(yes, &format!("Delete {} with all offsets from {servers}", names.join(", ")))?;
    for name in unknown.into_iter().chain(known) {
        match client.delete_group(name).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => return no_such_group(client, name).await,
            deleted => deleted?,
        }
        format.done("Deleted", "group", name);
    }
    Ok(())
}

async fn delete_offsets(client: &Client, group: &Group, topics: &[String]) -> Result<(), Failure> {
    let name = &group.described.group_id;
    let partitions = group.committed.keys().filter(|at| topics.iter().any(|topic| **topic == *at.topic));
    let results = match group.kind {
        Kind::Share => Vec::from_iter(client.delete_share_offsets(name, topics).await?.into_values()),
        _ => Vec::from_iter(client.delete_offsets(name, &Vec::from_iter(partitions.cloned())).await?.into_values()),
    };
    match results.into_iter().find_map(Result::err) {
        Some(error) if error.code() == Some(ErrorCode::GroupSubscribedToTopic) => {
            Err(Failure::Message(format!("{error}; stop the members that subscribe to the topic first")))
        }
        error => error.map_or(Ok(()), |error| Err(error.into())),
    }
}

pub async fn existing(client: &Client, name: &str) -> Result<Group, Failure> {
    match find(client, name).await? {
        Some(group) => Ok(group),
        None => no_such_group(client, name).await,
    }
}

async fn no_such_group<T>(client: &Client, name: &str) -> Result<T, Failure> {
    let all = client.list_groups(&[], &[]).await?;
    let meant = similar(name, all.iter().map(|group| group.group_id.as_str()));
    let remedy = meant.map_or("see `raftsman groups list`".to_owned(), |meant| format!("did you mean {meant}?"));
    Err(Failure::Message(format!("there is no group {name}; {remedy}")))
}
