//! `--reset-offsets`: computes new offsets for groups without members and commits them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{Offsets, Table, TableStyle, partitions_of, read_plan, with_warnings};
use raftsman_cli_support::output::{complain, say};
use raftsman_client::{Client, ResetTo};
use raftsman_types::TopicPartition;

use super::arguments::ConsumerGroupsArguments;
use super::list::{consumer_groups, find_group};
use super::reset_arguments::Target;

/// Moves the offsets of each group, or only shows where they would go.
pub async fn reset(client: &Client, arguments: &ConsumerGroupsArguments, target: &Target) -> Result<(), Failure> {
    let groups = match arguments.groups.all_groups {
        true => with_plan(consumer_groups(client).await?, target)?,
        false => arguments.groups.group.clone(),
    };
    let mut moved: BTreeMap<&str, Offsets> = BTreeMap::new();
    for group in &groups {
        // Committing offsets creates a group that does not exist yet.
        let found = find_group(client, group).await?;
        if arguments.all_topics && found.as_ref().is_some_and(|group| group.has_hidden_topics) {
            return Err(Failure::Usage(format!(
                "Group '{group}' also reads topics that you may not describe. Use --topic."
            )));
        }
        let state = found.map_or_else(|| "Empty".to_owned(), |group| group.state);
        if state != "Empty" {
            complain!(
                "Error: Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}. \
                 Stop its consumers first."
            );
            continue;
        }
        let partitions = match arguments.all_topics && !matches!(target, Target::File(_)) {
            true => client.committed_offsets(group).await?.into_keys().collect(),
            false => partitions_of(client, &arguments.topic).await?,
        };
        let offsets = match new_offsets(client, group, partitions, target).await {
            Err(Failure::Usage(why)) if groups.len() > 1 && matches!(target, Target::File(_)) => {
                complain!("Error: {why}");
                continue;
            }
            offsets => offsets?,
        };
        if arguments.groups.reset.execute && !offsets.is_empty() {
            client.alter_offsets(group, &offsets).await?;
        }
        moved.insert(group, offsets);
    }
    if arguments.groups.reset.export {
        let with_group = groups.len() != 1 || arguments.groups.all_groups;
        csv(&moved, with_group);
    } else {
        say!("");
        table(&moved).print();
    }
    check_applied(target, groups.len() - moved.len())
}

/// The groups among `all` that the target is for. A file is for those that it names.
///
/// # Errors
/// The file cannot be read, or names none of them.
pub fn with_plan(mut all: Vec<String>, target: &Target) -> Result<Vec<String>, Failure> {
    let Target::File(path) = target else { return Ok(all) };
    let plan = read_plan(path, &all.iter().map(String::as_str).collect::<Vec<_>>())?;
    for group in plan.keys().filter(|group| !group.is_empty() && !all.contains(group)) {
        complain!("WARN {}: there is no group {group}; --group {group} creates it", path.display());
    }
    all.retain(|group| plan.contains_key(group) || plan.contains_key(""));
    match all.is_empty() {
        true => Err(Failure::Usage(format!("{}: No reset plan for any group found", path.display()))),
        false => Ok(all),
    }
}

/// Fails if groups were skipped although a file has offsets for them. Otherwise a script could not
/// tell that the file had no effect.
pub fn check_applied(target: &Target, skipped_groups: usize) -> Result<(), Failure> {
    match target {
        Target::File(path) if skipped_groups > 0 => {
            Err(Failure::Message(format!("{} was not applied to every group", path.display())))
        }
        _ => Ok(()),
    }
}

/// Prints new offsets as `--from-file` takes them.
pub fn csv(moved: &BTreeMap<&str, Offsets>, with_group: bool) {
    for (group, offsets) in moved {
        for (at, offset) in offsets {
            let group = if with_group { format!("{group},") } else { String::new() };
            say!("{group}{},{},{offset}", at.topic, at.partition);
        }
    }
}

/// New offsets as Kafka's tools print them.
pub fn table(moved: &BTreeMap<&str, Offsets>) -> Table {
    let columns = [("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("NEW-OFFSET", 15)];
    let mut table = Table::new(TableStyle::Blanks, &columns);
    for (group, offsets) in moved {
        for (at, offset) in offsets {
            table.push([(*group).to_owned(), at.topic.to_string(), at.partition.to_string(), offset.to_string()]);
        }
    }
    table
}

/// Where the offsets of a group of consumers go.
pub async fn new_offsets(
    client: &Client,
    group: &str,
    partitions: Vec<TopicPartition>,
    target: &Target,
) -> Result<Offsets, Failure> {
    let committed = match target {
        Target::Shift(_) | Target::Current => client.committed_offsets(group).await?,
        _ => BTreeMap::new(),
    };
    let committed: BTreeMap<_, _> = committed.into_iter().map(|(at, committed)| (at, committed.offset)).collect();
    moved_offsets(client, group, partitions, target, &committed).await
}

/// The new offsets of a group that now has the offsets `current`. From a file, only these
/// partitions are used, or all if none are given.
pub async fn moved_offsets(
    client: &Client,
    group: &str,
    partitions: Vec<TopicPartition>,
    target: &Target,
    current: &Offsets,
) -> Result<Offsets, Failure> {
    let to = match target {
        Target::Log(wanted) => ResetTo::Log(*wanted),
        Target::Offset(offset) => ResetTo::Offset(*offset),
        Target::Shift(by) => ResetTo::Shift(*by),
        Target::Current => ResetTo::Current,
        Target::File(path) => {
            return Ok(with_warnings(client.plan_within_logs(planned(path, group, &partitions)?).await?));
        }
    };
    Ok(with_warnings(client.plan_reset(partitions, to, current).await?))
}

/// What a file has for these partitions of a group, or for all if none are given.
fn planned(path: &Path, group: &str, partitions: &[TopicPartition]) -> Result<Offsets, Failure> {
    let shown = path.display();
    let mut plan = read_plan(path, &[group])?;
    // A file without a group column applies to any group.
    let Some(mut planned) = plan.remove(group).or_else(|| plan.remove("")) else {
        let others = plan.into_keys().collect::<Vec<_>>().join(", ");
        return Err(Failure::Usage(format!("{shown}: No reset plan for group {group} found, only for {others}")));
    };
    let (all, wanted) = (planned.len(), partitions.iter().collect::<BTreeSet<_>>());
    planned.retain(|at, _| wanted.is_empty() || wanted.contains(at));
    if planned.is_empty() {
        return Err(Failure::Usage(format!("{shown}: none of its offsets is for the chosen topics of group {group}")));
    }
    if planned.len() < all {
        complain!("WARN {shown}: {} of {all} offsets are not for the chosen topics", all - planned.len());
    }
    Ok(planned)
}
