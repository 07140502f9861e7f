//! `raftsman groups reset`.

use std::collections::BTreeSet;

use clap::Args;
use raftsman_cli_support::dialog::{Format, confirm};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::any_group::{Group, Kind};
use raftsman_client::{Client, Offsets, ResetTo};
use raftsman_types::{TopicId, TopicPartition};
use serde_json::json;

use super::lookup::{check_inactive, find};
use crate::position::{plan, position};
use crate::topics::lookup::{find_partitions, find_topic};

#[derive(Debug, Args)]
pub struct Reset {
    pub group: String,
    /// start, end, an offset (42), a shift (-5, +5), an age (-10m, -2h, -7d), a time
    /// (2025-05-17T08:30, in UTC unless it has a zone), or a Unix time (@1747470600).
    #[arg(long, value_name = "POSITION", value_parser = position, allow_hyphen_values = true)]
    to: ResetTo,
    /// Reset these topics. By default, all topics for which the group has offsets.
    #[arg(short, long, value_delimiter = ',')]
    pub topic: Vec<String>,
    /// Reset only these partitions.
    #[arg(short, long, value_delimiter = ',', requires = "topic")]
    partition: Vec<i32>,
    /// Only show the new offsets.
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub async fn reset(client: &Client, arguments: &Reset, servers: &str, format: Format) -> Result<(), Failure> {
    let name = &arguments.group;
    let group = find(client, name).await?;
    let current = offsets_of(group.as_ref());
    if arguments.topic.is_empty() && group.as_ref().is_some_and(|group| group.coverage.has_hidden_topics) {
        let why = "also reads topics that you may not describe; --topic resets only the others";
        return Err(Failure::Message(format!("group {name} {why}")));
    }
    let partitions = partitions_to_reset(client, arguments, &current).await?;
    if partitions.is_empty() {
        let why = if group.is_some() {
            "has no offsets to move in the topics that you may describe"
        } else {
            "does not exist"
        };
        return Err(Failure::Message(format!("group {name} {why}; to give it offsets, add --topic TOPIC")));
    }
    match &group {
        None => complain!("WARN there is no group {name}, so the reset creates a consumer group"),
        Some(group) if !arguments.dry_run => check_inactive(group)?,
        Some(_) => {}
    }
    let topics = topic_ids(client, partitions.iter()).await?;
    let (plan, beyond) = plan(client, partitions, arguments.to, &current).await?;
    if let Some(why) = beyond {
        return Err(Failure::Message(format!("{why}. Nothing was changed; `--to end` skips all records")));
    }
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
    if topic_ids(client, plan.keys()).await? != topics || offsets_of(find(client, name).await?.as_ref()) != current {
        let why = format!("group {name} has committed other offsets meanwhile, or a topic was recreated");
        return Err(Failure::Message(format!("{why}. Nothing was changed; run the command again")));
    }
    let offsets: Offsets = plan.into_iter().map(|(at, (offset, _))| (at, offset)).collect();
    group.map_or(Kind::Consumer, |group| group.kind).alter_offsets(client, name, &offsets).await?;
    raftsman_queues::reset_journal(client, name, &offsets).await?;
    complain!("Reset {} of group {name}.", count(offsets.len(), "offset"));
    Ok(())
}

fn offsets_of(group: Option<&Group>) -> Offsets {
    let committed = group.iter().flat_map(|group| &group.committed);
    committed.map(|(at, committed)| (at.clone(), committed.offset)).collect()
}

async fn topic_ids<'a>(
    client: &Client,
    partitions: impl Iterator<Item = &'a TopicPartition>,
) -> Result<Vec<TopicId>, Failure> {
    let mut ids = Vec::new();
    for topic in BTreeSet::from_iter(partitions.map(|at| &*at.topic)) {
        ids.push(find_topic(client, topic).await?.id);
    }
    Ok(ids)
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
