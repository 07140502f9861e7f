//! Looks up a group of any type, and rejects the changes that would harm it or its queue.

use raftsman_client::any_group::{self, Group, Kind};
use raftsman_client::{Client, ClientError};
use raftsman_protocol::redrive::{JOURNAL_SUFFIX, RECORD_SUFFIX};
use raftsman_queues::Queue;
use raftsman_types::{ErrorCode, listed};

use crate::ChangeError;

pub async fn find(client: &Client, name: &str) -> Result<Option<Group>, ClientError> {
    match any_group::ask(client.clone(), name.to_owned(), Kind::look_up(client, name).await?).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(None),
        group => Ok(Some(group?).filter(|group| group.described.state != "Dead")),
    }
}

pub fn check_inactive(Group { described, .. }: &Group) -> Result<(), ChangeError> {
    if described.members.is_empty() {
        return Ok(());
    }
    let clients = listed(described.members.iter().map(|member| &member.client_id), 5);
    Err(ChangeError::Rejected(format!("group {} is active; stop its members first: {clients}", described.group_id)))
}

/// Rejects deleting a group that an existing queue needs, or its offsets.
pub async fn check_deletion(client: &Client, name: &str) -> Result<(), ChangeError> {
    if let Some(queue) = existing_queue(client, name, &[RECORD_SUFFIX, JOURNAL_SUFFIX]).await? {
        return Err(needed(name, queue));
    }
    if Kind::look_up(client, name).await? != Kind::Share {
        return Ok(());
    }
    let is_queue = match Queue::load(client, name).await {
        // A plain share group can be deleted without the permission to read its settings.
        Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {
            find(client, name).await?.is_some_and(|group| !group.waiting.is_empty())
        }
        queue => queue?.exists(),
    };
    if is_queue {
        return Err(ChangeError::Rejected(format!(
            "the group {name} records which jobs of its queue are finished, and they would run again without it. \
             `raftsman queues delete` deletes the queue, and `kafka-share-groups --delete-offsets` removes another \
             topic from it"
        )));
    }
    Ok(())
}

/// Rejects resetting a queue's journal, whose offsets are no positions. Returns a sentence about the effect if the group
/// is a queue's record, whose reset is how an operator redrives jobs again.
pub(crate) async fn check_reset(client: &Client, name: &str) -> Result<Option<String>, ChangeError> {
    if let Some(queue) = existing_queue(client, name, &[JOURNAL_SUFFIX]).await? {
        return Err(needed(name, queue));
    }
    Ok(name.strip_suffix(RECORD_SUFFIX).map(|queue| {
        format!(
            "If {queue} is a queue, its dead letters from the new offsets on count as failed again, even if they were \
             redriven or discarded. Earlier ones count as discarded."
        )
    }))
}

/// The queue whose name, with one of the `suffixes`, is that of the group.
async fn existing_queue<'a>(
    client: &Client,
    group: &'a str,
    suffixes: &[&str],
) -> Result<Option<&'a str>, ClientError> {
    let Some(queue) = suffixes.iter().find_map(|suffix| group.strip_suffix(suffix)) else { return Ok(None) };
    Ok(Queue::load(client, queue).await?.exists().then_some(queue))
}

fn needed(group: &str, queue: &str) -> ChangeError {
    ChangeError::Rejected(format!(
        "the group {group} records which failed jobs of the queue {queue} were redriven or discarded, and must stay as \
         long as the queue. `raftsman queues delete` deletes both"
    ))
}
