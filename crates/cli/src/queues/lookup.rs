//! Looks up a queue, and who else uses its topics.

use std::collections::BTreeMap;

use raftsman_changes::groups;
use raftsman_cli_support::failure::Failure;
use raftsman_client::Client;
use raftsman_client::any_group::{self, Kind};
use raftsman_queues::{Queue, Selection};

use crate::groups::report::check_all_listed;

pub async fn find(client: &Client, name: &str) -> Result<Queue, Failure> {
    let queue = load(client, name).await?;
    if !queue.exists() {
        let remedy = "see `raftsman queues list` and `raftsman queues create`";
        return Err(Failure::Message(format!("there is no queue {name}; {remedy}")));
    }
    Ok(queue)
}

/// The queue need not exist, but no group of another type may have its name.
pub async fn load(client: &Client, name: &str) -> Result<Queue, Failure> {
    let group = groups::find(client, name).await?;
    if let Some(kind) = group.as_ref().map(|group| group.kind).filter(|kind| *kind != Kind::Share) {
        return Err(Failure::Message(format!("{name} is a {} group, but a queue needs a share group", kind.name())));
    }
    Ok(Queue::of(client, name, group).await?)
}

/// Parses the position of one dead letter.
pub fn one_job(text: &str) -> Result<Selection, String> {
    let (partition, offset) = text.split_once(':').unwrap_or(("0", text));
    match (partition.trim().parse(), offset.trim().parse()) {
        (Ok(partition @ 0..), Ok(offset @ 0..)) => Ok([(partition, offset..i64::saturating_add(offset, 1))].into()),
        _ => Err("expected a partition and an offset of the dead-letter topic, such as 0:17".to_owned()),
    }
}

pub fn no_such_job() -> Failure {
    Failure::Message("the queue has no such dead letter, or it was redriven or purged already".to_owned())
}

/// For each topic, another group that reads it or sends its dead letters to it.
pub async fn other_users(client: &Client, queue: &Queue) -> Result<BTreeMap<String, String>, Failure> {
    check_all_listed(client).await?;
    let mut listed = client.list_groups(&[], &[]).await?;
    let own = [queue.name.clone(), queue.redrive_group(), queue.journal_group()];
    listed.retain(|group| !own.contains(&group.group_id));
    let groups = any_group::ask_all(client, &listed).await;
    if groups.len() < listed.len() {
        return Err(Failure::Message("a group cannot be described, perhaps because you are not authorized".to_owned()));
    }
    let mut users = BTreeMap::new();
    for group in groups {
        let name = &group.described.group_id;
        users.extend(group.partitions().into_iter().map(|at| (at.topic.to_string(), name.clone())));
        if group.kind == Kind::Share {
            let other = Queue::of(client, name, None).await?;
            users.extend(other.dead_letter_topic().map(|topic| (topic.to_owned(), name.clone())));
        }
    }
    Ok(users)
}
