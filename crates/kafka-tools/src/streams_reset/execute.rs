use std::collections::BTreeSet;
use std::process::ExitCode;

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{Offsets, log_offsets, partitions_of};
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::visibility::may_describe_topics_with_prefix;
use raftsman_client::{Client, OffsetAt};
use raftsman_types::{ErrorCode, TopicPartition};

use super::arguments::StreamsResetArguments;
use crate::consumer_groups::{Target, new_offsets};
use crate::streams_groups::is_internal;

/// Resets the application: its members go, offsets move, and its own topics are deleted.
pub async fn reset(client: &Client, arguments: &StreamsResetArguments, target: &Target) -> Result<ExitCode, Failure> {
    let prefix = format!("{}-", arguments.application_id);
    if arguments.internal_topics.is_empty() && !may_describe_topics_with_prefix(client, &prefix).await? {
        return Err(Failure::Message(format!(
            "ERROR: Finding the internal topics needs Describe on the topic prefix {prefix}. Nothing was reset. Grant that, \
             or name them with --internal-topics."
        )));
    }
    remove_members(client, arguments).await?;
    let all = client.describe_topics(None).await?;
    let topics: BTreeSet<&str> = all.topics.keys().map(|name| &**name).collect();
    if arguments.dry_run {
        say!("----Dry run displays the actions which will be performed when running Streams Reset Tool----");
    }
    let found_all = move_offsets(client, arguments, target, &topics).await?;
    delete_topics(client, arguments, &topics).await?;
    Ok(if found_all { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn remove_members(client: &Client, arguments: &StreamsResetArguments) -> Result<(), Failure> {
    let group = &arguments.application_id;
    let members = match client.describe_group(group).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => return Ok(()),
        described => described?.members,
    };
    if members.is_empty() {
        return Ok(());
    }
    if !arguments.force {
        let ids: Vec<&str> = members.iter().map(|member| member.member_id.as_str()).collect();
        return Err(Failure::Message(format!(
            "ERROR: Consumer group '{group}' is still active and has following members: {}. Make sure to stop all running \
             application instances before running the reset tool. You can use option '--force' to remove active members \
             from the group.",
            ids.join(", ")
        )));
    }
    say!("Force deleting all active members in the group: {group}");
    Ok(client.remove_members(group, &members).await?)
}

/// Moves the offsets of input and intermediate topics. Returns whether all of these topics exist.
async fn move_offsets(
    client: &Client,
    arguments: &StreamsResetArguments,
    target: &Target,
    topics: &BTreeSet<&str>,
) -> Result<bool, Failure> {
    let group = &arguments.application_id;
    let (input, intermediate) = (&arguments.input_topics, &arguments.intermediate_topics);
    if input.is_empty() && intermediate.is_empty() {
        say!("No input or intermediate topics specified. Skipping seek.");
        return Ok(true);
    }
    let mut offsets = Offsets::new();
    let mut found_all = true;
    let kinds = [
        (input, "Reset-offsets for input topics", "input", "reset to", target),
        (
            intermediate,
            "Seek-to-end for intermediate topics",
            "intermediate",
            "reset to end",
            &Target::Log(OffsetAt::Latest),
        ),
    ];
    for (names, words, kind, verb, target) in kinds.into_iter().filter(|(names, ..)| !names.is_empty()) {
        say!("{words} [{}]", names.join(", "));
        let (known, unknown): (Vec<String>, Vec<String>) =
            names.iter().map(|name| name.trim().to_owned()).partition(|name| topics.contains(name.as_str()));
        if !unknown.is_empty() {
            say!("Following {kind} topics are not found, skipping them");
            unknown.iter().for_each(|topic| say!("Topic: {topic}"));
            found_all = false;
        }
        if known.is_empty() {
            continue;
        }
        say!("Following {kind} topics offsets will be {verb} (for consumer group {group})");
        let partitions = partitions_of(client, &known).await?;
        let moved = match target {
            // The group may have no offsets yet: those start at the first record.
            Target::Shift(_) => shift_base(client, group, &partitions, target).await?,
            target => new_offsets(client, group, partitions, target).await?,
        };
        moved.iter().for_each(|(at, to)| say!("Topic: {} Partition: {} Offset: {to}", at.topic, at.partition));
        offsets.extend(moved);
    }
    if !arguments.dry_run && !offsets.is_empty() {
        client.alter_offsets(group, &offsets).await?;
    }
    if !offsets.is_empty() {
        say!("Done.");
    }
    Ok(found_all)
}

async fn shift_base(
    client: &Client,
    group: &str,
    partitions: &[TopicPartition],
    target: &Target,
) -> Result<Offsets, Failure> {
    let committed = client.committed_offsets(group).await?;
    let (with, without) = partitions.iter().cloned().partition(|at| committed.contains_key(at));
    let mut offsets = new_offsets(client, group, with, target).await?;
    offsets.extend(log_offsets(client, without, OffsetAt::Earliest).await?);
    Ok(offsets)
}

async fn delete_topics(
    client: &Client,
    arguments: &StreamsResetArguments,
    topics: &BTreeSet<&str>,
) -> Result<(), Failure> {
    let inferred: Vec<String> = topics
        .iter()
        .filter(|name| is_internal(name, &arguments.application_id))
        .map(|name| (*name).to_owned())
        .collect();
    let deleted = match arguments.internal_topics.is_empty() {
        true => &inferred,
        false => &arguments.internal_topics,
    };
    if let Some(other) = deleted.iter().find(|name| !inferred.contains(name)) {
        return Err(Failure::Usage(format!(
            "ERROR: Invalid topic specified in the --internal-topics option: {other} is not an internal topic of the \
             application. A dry run without the option lists them."
        )));
    }
    let which = if arguments.internal_topics.is_empty() { "inferred" } else { "specified" };
    say!("Deleting {which} internal topics [{}]", deleted.join(", "));
    let mut failed = false;
    for topic in deleted.iter().filter(|_| !arguments.dry_run) {
        if let Err(error) = client.delete_topic(topic).await {
            complain!("ERROR: deleting topic {topic}: {error}");
            failed = true;
        }
    }
    match failed {
        true => Err(Failure::Message("Encountered an error deleting one or more topics".to_owned())),
        false => {
            say!("Done.");
            Ok(())
        }
    }
}
