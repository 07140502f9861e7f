//! `raftsman queues delete`. The settings are removed last, so an interrupted deletion can be repeated.

use clap::Args;
use raftsman_changes::groups;
use raftsman_changes::groups::check_inactive;
use raftsman_cli_support::dialog::{Format, confirm, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_cli_support::visibility::check_all_groups_visible;
use raftsman_client::any_group::Kind;
use raftsman_client::{Client, ConfigChange, ConfigSource, ResourceKind};
use raftsman_queues::{Queue, Status, default_dead_letter_topic, existing_topic, resource, value};
use raftsman_settings::{group, topic};
use raftsman_types::ErrorCode;

use super::lookup::{find, other_users};

#[derive(Debug, Args)]
pub struct Delete {
    pub(super) queue: String,
    /// Delete only the share group and its settings. Topics that existed before the queue are kept anyway, and so are
    /// those that other groups use.
    #[arg(long)]
    keep_topics: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub async fn delete(client: &Client, arguments: &Delete, servers: &str, format: Format) -> Result<(), Failure> {
    let name = &arguments.queue;
    let queue = find(client, name).await?;
    queue.group.iter().try_for_each(check_inactive)?;
    let topics = if arguments.keep_topics { Vec::new() } else { own_topics(client, &queue).await? };
    let counts = Status::of(client, &queue).await.json;
    let [jobs, letters] = ["unfinished", "dead_letters"]
        .map(|name| counts[name].as_i64().map_or("unknown".to_owned(), |it| it.to_string()));
    let parts = String::from_iter(topics.iter().map(|topic| format!(" and topic {topic}")));
    let question =
        format!("Unfinished jobs: {jobs}. Dead letters: {letters}. Delete group {name}{parts} from {servers}");
    confirm(arguments.yes, &question)?;
    // A worker may have started while the question was open.
    groups::find(client, name).await?.iter().try_for_each(check_inactive)?;
    // Delete the topics first. If the group were gone and a topic could not be deleted, the topic's finished jobs would
    // run again.
    for topic in &topics {
        let failed = |why| Failure::Message(format!("cannot delete topic {topic}, so the queue is kept: {why}"));
        client.delete_topic(topic).await.map_err(failed)?;
        format.done("Deleted", "topic", topic);
    }
    delete_group(client, name).await?;
    // Keep the redrive progress while the dead letters exist, so that a new queue of this name does not redrive them
    // again.
    if topics.iter().any(|topic| Some(&**topic) == queue.dead_letter_topic()) {
        delete_group(client, &queue.redrive_group()).await?;
        match client.delete_group(&queue.journal_group()).await {
            // The journal's entries were deleted with the topic.
            Err(error)
                if matches!(error.code(), Some(ErrorCode::GroupIdNotFound | ErrorCode::GroupAuthorizationFailed)) => {}
            deleted => deleted?,
        }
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
    check_all_groups_visible(client).await.map_err(unknown)?;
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
            None if !used.contains(topic) || queue.lacks_offsets && topic == queue.name => {
                "the queue has no offsets in it".to_owned()
            }
            None if topic != queue.name && topic != default_dead_letter_topic(&queue.name) => {
                "it is not named after the queue".to_owned()
            }
            None if existed_before(client, queue, topic).await? => "it may have existed before the queue".to_owned(),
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

/// `queues create` notes the existing topics that it uses. Release 0.4.0 did not, but it set `cleanup.policy` only on
/// the topics that it created.
async fn existed_before(client: &Client, queue: &Queue, name: &str) -> Result<bool, Failure> {
    let kept = value(&queue.settings, group::SHARE_QUEUE_KEPT_TOPICS.name()).unwrap_or_default();
    if kept.split(',').any(|kept| kept.trim() == name) {
        return Ok(true);
    }
    match client.describe_configs(&resource(ResourceKind::Topic, name)).await {
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Ok(true),
        settings => {
            Ok(!settings?.iter().any(|it| it.name == topic::CLEANUP_POLICY.name() && it.source == ConfigSource::TOPIC))
        }
    }
}
