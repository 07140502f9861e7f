//! `raftsman groups`: consumer, share and streams groups.

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_client::any_group::{self, Group, Kind};
use raftsman_client::{Client, GroupMember, Offsets, ResetTo, WaitingRecords};
use raftsman_settings::syntax::similar;
use raftsman_types::{CollectMap, ErrorCode, TopicPartition, listed};
use serde_json::{Value, json};

use super::position::position;
use super::{LogRanges, find_partitions};
use crate::addressing::ClusterArguments;
use crate::dialog::{Format, confirm};
use crate::failure::Failure;
use crate::kafka::block_on;
use crate::output::{complain, count};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  raftsman groups list
  raftsman groups describe billing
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
    /// List groups of all types.
    #[command(alias = "ls")]
    List,
    /// Show a group's offsets, lag and members.
    Describe { group: String },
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

#[derive(Debug, Args)]
struct Reset {
    group: String,
    /// start, end, an offset (42), a shift (-5, +5), an age (-10m, -2h, -7d), or a time
    /// (2025-05-17T08:30, in UTC unless it has a zone).
    #[arg(long, value_name = "POSITION", value_parser = position, allow_hyphen_values = true)]
    to: ResetTo,
    /// Reset these topics. By default, all topics for which the group has offsets.
    #[arg(short, long, value_delimiter = ',')]
    topic: Vec<String>,
    /// Reset only these partitions.
    #[arg(short, long, value_delimiter = ',', requires = "topic")]
    partition: Vec<i32>,
    /// Only show the new offsets.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub fn run(Arguments { action, format, cluster }: &Arguments) -> Result<ExitCode, Failure> {
    let target = cluster.resolve()?;
    block_on(async {
        let client = &target.admin().await?;
        let servers = target.connection.bootstrap_server()?;
        match action {
            Action::List => list(client, *format).await?,
            Action::Describe { group } => describe(client, &existing(client, group).await?, *format).await?,
            Action::Reset(arguments) => reset(client, arguments, servers, *format).await?,
            Action::Delete { groups, yes } => {
                for name in groups {
                    check_inactive(&existing(client, name).await?)?;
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

async fn list(client: &Client, format: Format) -> Result<(), Failure> {
    let groups = client.list_groups(&[], &[]).await?;
    let rows = groups.iter().map(|it| {
        json!({ "group": it.group_id, "type": Kind::of(it).name(), "protocol": it.protocol_type, "state": it.state })
    });
    format.rows(&["GROUP", "TYPE", "PROTOCOL", "STATE"], &Vec::from_iter(rows));
    // Brokers list only the groups that they coordinate.
    let topics = client.describe_topics(Some(&["__consumer_offsets"])).await?.topics;
    if topics.values().flat_map(|topic| &topic.partitions).any(|partition| partition.leader.is_none()) {
        let why = "groups may be missing, because a partition of __consumer_offsets is offline; see `raftsman health`";
        return Err(Failure::Message(why.to_owned()));
    }
    Ok(())
}

async fn find(client: &Client, name: &str) -> Result<Option<Group>, Failure> {
    match any_group::ask(client.clone(), name.to_owned(), Kind::look_up(client, name).await?).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(None),
        group => Ok(Some(group?).filter(|group| group.described.state != "Dead")),
    }
}

async fn existing(client: &Client, name: &str) -> Result<Group, Failure> {
    if let Some(group) = find(client, name).await? {
        return Ok(group);
    }
    let all = client.list_groups(&[], &[]).await?;
    let meant = similar(name, all.iter().map(|group| group.group_id.as_str()));
    let remedy = meant.map_or("see `raftsman groups list`".to_owned(), |meant| format!("did you mean {meant}?"));
    Err(Failure::Message(format!("there is no group {name}; {remedy}")))
}

fn check_inactive(Group { described, .. }: &Group) -> Result<(), Failure> {
    if described.members.is_empty() {
        return Ok(());
    }
    let clients = listed(described.members.iter().map(|member| &member.client_id), 5);
    Err(Failure::Message(format!("group {} is active; stop its members first: {clients}", described.group_id)))
}

async fn describe(client: &Client, group: &Group, format: Format) -> Result<(), Failure> {
    let mut readers: BTreeMap<&TopicPartition, Vec<&str>> = BTreeMap::new();
    readers.extend(group.committed.keys().chain(group.unfinished.keys()).map(|at| (at, Vec::new())));
    for member in &group.described.members {
        for at in &member.assignment {
            readers.entry(at).or_default().push(&member.client_id);
        }
    }
    let ranges = LogRanges::ask(client, readers.keys().copied().cloned().collect()).await?;
    let offset = |at: &TopicPartition| group.committed.get(at).map(|committed| committed.offset);
    let lag_of = |at: &TopicPartition| match group.kind {
        Kind::Share => group.unfinished.get(at).copied(),
        Kind::Consumer | Kind::Streams => lag(offset(at), *ranges.starts.get(at)?, *ranges.ends.get(at)?),
    };
    let partitions = readers.iter().map(|(&at, clients)| {
        json!({
            "topic": &*at.topic,
            "partition": at.partition,
            "offset": offset(at),
            "end_offset": ranges.ends.get(at),
            "lag": lag_of(at),
            "client_ids": clients,
        })
    });
    let member = |it: &GroupMember| {
        json!({
            "member_id": it.member_id,
            "client_id": it.client_id,
            "host": it.host,
            "partition_count": it.assignment.len(),
        })
    };
    let total: Option<i64> = readers.keys().map(|at| lag_of(at)).sum();
    let described = json!({
        "group": group.described.group_id,
        "type": group.kind.name(),
        "state": group.described.state,
        "coordinator": group.described.coordinator,
        "lag": total.filter(|_| !readers.is_empty()),
        "partitions": partitions.collect::<Value>(),
        "members": group.described.members.iter().map(member).collect::<Value>(),
        "waiting": group.waiting.iter().map(|(at, records)| waiting(at, *records)).collect::<Value>(),
    });
    let sections = [
        ("partitions", &["TOPIC", "PARTITION", "OFFSET", "END-OFFSET", "LAG", "CLIENT-IDS"][..]),
        ("waiting", &["TOPIC", "PARTITION", "BACKOFF", "DELAYED", "BLOCKED"]),
        ("members", &["MEMBER-ID", "CLIENT-ID", "HOST", "PARTITION-COUNT"]),
    ];
    format.sections(&described, &["GROUP", "TYPE", "STATE", "COORDINATOR", "LAG"], &sections);
    ranges.check_complete()
}

/// The records that a share group cannot receive yet.
fn waiting(at: &TopicPartition, records: Option<WaitingRecords>) -> Value {
    json!({
        "topic": &*at.topic,
        "partition": at.partition,
        "backoff": records.map(|it| it.backoff),
        "delayed": records.map(|it| it.delayed),
        "blocked": records.map(|it| it.blocked),
    })
}

/// Without a committed offset, the lag is known only if the log is empty.
fn lag(committed: Option<i64>, start: i64, end: i64) -> Option<i64> {
    let next = committed.or((start == end).then_some(end))?;
    Some((end - next.max(start)).max(0))
}

async fn reset(client: &Client, arguments: &Reset, servers: &str, format: Format) -> Result<(), Failure> {
    let name = &arguments.group;
    let group = find(client, name).await?;
    let committed = group.iter().flat_map(|group| &group.committed);
    let current: Offsets = committed.map(|(at, committed)| (at.clone(), committed.offset)).collect_map();
    let partitions = partitions_to_reset(client, arguments, &current).await?;
    if partitions.is_empty() {
        let why = if group.is_some() { "has no offsets to move" } else { "does not exist" };
        return Err(Failure::Message(format!("group {name} {why}; to give it offsets, add --topic TOPIC")));
    }
    match &group {
        None => complain!("WARN there is no group {name}, so the reset creates a consumer group"),
        Some(group) if !arguments.dry_run => check_inactive(group)?,
        Some(_) => {}
    }
    let plan = client.plan_reset(partitions, arguments.to, &current).await?;
    let rows = plan.iter().map(|(at, (offset, adjustment))| {
        json!({
            "topic": &*at.topic,
            "partition": at.partition,
            "offset": current.get(at),
            "new_offset": offset,
            "note": adjustment.map(|adjustment| adjustment.to_string()),
        })
    });
    format.rows(&["TOPIC", "PARTITION", "OFFSET", "NEW-OFFSET", "NOTE"], &Vec::from_iter(rows));
    if arguments.dry_run {
        return Ok(());
    }
    confirm(arguments.yes, &format!("Reset group {name} on {servers}"))?;
    let offsets: Offsets = plan.into_iter().map(|(at, (offset, _))| (at, offset)).collect_map();
    group.map_or(Kind::Consumer, |group| group.kind).alter_offsets(client, name, &offsets).await?;
    complain!("Reset {} of group {name}.", count(offsets.len(), "offset"));
    Ok(())
}

/// Includes the partitions without an offset, where a consumer would otherwise apply `auto.offset.reset`.
async fn partitions_to_reset(
    client: &Client,
    arguments: &Reset,
    current: &Offsets,
) -> Result<Vec<TopicPartition>, Failure> {
    let mut topics: Vec<&str> = arguments.topic.iter().map(String::as_str).collect();
    if topics.is_empty() {
        if matches!(arguments.to, ResetTo::Shift(_)) {
            return Ok(current.keys().cloned().collect());
        }
        topics.extend(current.keys().map(|at| &*at.topic));
        topics.dedup();
    }
    let mut partitions = Vec::new();
    for topic in topics {
        partitions.extend(find_partitions(client, topic, &arguments.partition).await?);
    }
    Ok(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_consumer_that_never_committed_has_an_unknown_lag() {
        assert_eq!([lag(None, 0, 9), lag(None, 9, 9)], [None, Some(0)]);
        assert_eq!([lag(Some(7), 5, 9), lag(Some(1), 5, 9)], [Some(2), Some(4)]);
    }
}
