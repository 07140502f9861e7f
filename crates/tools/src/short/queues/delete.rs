//! `raftsman queues delete`. The settings are removed last, so an interrupted deletion can be repeated.

use std::collections::BTreeMap;

use clap::Args;
use raftsman_client::any_group::{self, Kind};
use raftsman_client::{Client, ConfigChange, ConfigSource, ResourceKind};
use raftsman_types::ErrorCode;

use super::queue::{Queue, default_dead_letter_topic, existing_topic, resource};
use super::report::summary;
use crate::dialog::{Format, confirm, printable};
use crate::failure::Failure;
use crate::output::complain;
use crate::short::group_lookup::{self, check_inactive};
use crate::short::group_report::check_all_listed;

#[derive(Debug, Args)]
pub struct Delete {
    queue: String,
    /// Delete only the share group and its settings. Topics that other groups use are kept anyway, if you may
    /// describe those groups.
    #[arg(long)]
    keep_topics: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub async fn delete(client: &Client, arguments: &Delete, servers: &str, format: Format) -> Result<(), Failure> {
    let name = &arguments.queue;
    let queue = Queue::find(client, name).await?;
    queue.group.iter().try_for_each(check_inactive)?;
    let topics = if arguments.keep_topics { Vec::new() } else { own_topics(client, &queue).await? };
    let counts = summary(client, &queue, &mut Vec::new()).await;
    let [jobs, letters] = ["unfinished", "dead_letters"]
        .map(|name| counts[name].as_i64().map_or("unknown".to_owned(), |it| it.to_string()));
    let parts = String::from_iter(topics.iter().map(|topic| format!(" and topic {topic}")));
    let question =
        format!("Unfinished jobs: {jobs}. Dead letters: {letters}. Delete group {name}{parts} from {servers}");
    confirm(arguments.yes, &question)?;
    // A worker may have started while the question was open.
    group_lookup::find(client, name).await?.iter().try_for_each(check_inactive)?;
    // Without the group, the finished jobs of a topic that cannot be deleted would run again.
    for topic in &topics {
        let failed = |why| Failure::Message(format!("cannot delete topic {topic}, so the queue is kept: {why}"));
        client.delete_topic(topic).await.map_err(failed)?;
        format.done("Deleted", "topic", topic);
    }
    delete_group(client, name).await?;
    // While the dead letters exist, a new queue of this name must not redrive them again.
    if topics.iter().any(|topic| Some(&**topic) == queue.dead_letter_topic()) {
        delete_group(client, &queue.redrive_group()).await?;
    }
    let own = queue.settings.iter().filter(|entry| entry.source == ConfigSource::GROUP);
    let changes = Vec::from_iter(own.map(|entry| ConfigChange::Delete(entry.name.clone())));
    client.alter_configs(&resource(ResourceKind::Group, name), &changes).await?;
    format.done("Deleted", "queue", name);
    Ok(())
}

async fn delete_group(client: &Client, name: &str) -> Result<(), Failure> {
    if Kind::look_up(client, name).await? != Kind::Share {
        return Ok(());
    }
    match client.delete_group(name).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(()),
        deleted => Ok(deleted?),
    }
}

/// The topics that are named after the queue, and that only the queue uses, with the jobs first.
/// Says why the others are kept.
async fn own_topics(client: &Client, queue: &Queue) -> Result<Vec<String>, Failure> {
    let unknown =
        |why| Failure::Message(format!("cannot tell whether other groups use the topics: {why}; see --keep-topics"));
    let users = other_users(client, queue).await.map_err(unknown)?;
    let mut used = queue.topics();
    used.extend(queue.dead_letter_topic());
    let mut own = Vec::new();
    for topic in used.iter().copied().chain((!used.contains(&*queue.name)).then_some(&*queue.name)) {
        if existing_topic(client, topic).await?.is_none() {
            continue;
        }
        let why = match users.get(topic) {
            Some(group) => format!("group {} uses it", printable(group)),
            None if !used.contains(topic) => "the queue has no offsets in it".to_owned(),
            None if topic != queue.name && topic != default_dead_letter_topic(&queue.name) => {
                "it is not named after the queue".to_owned()
            }
            None => {
                own.push(topic.to_owned());
                continue;
            }
        };
        complain!("Topic {topic} is kept, because {why}. `raftsman topics delete` deletes it.");
    }
    own.sort_unstable_by_key(|topic| *topic != queue.name);
    Ok(own)
}

/// For each topic, another group that reads it or sends its dead letters to it.
async fn other_users(client: &Client, queue: &Queue) -> Result<BTreeMap<String, String>, Failure> {
    check_all_listed(client).await?;
    let mut listed = client.list_groups(&[], &[]).await?;
    listed.retain(|group| group.group_id != queue.name && group.group_id != queue.redrive_group());
    let groups = any_group::ask_all(client, &listed).await;
    if groups.len() < listed.len() {
        return Err(Failure::Message("a group cannot be described".to_owned()));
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
