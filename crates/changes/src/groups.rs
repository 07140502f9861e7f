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

/// Rejects deleting the offsets of the groups in which an existing queue records its redrives.
pub async fn check_deletion(client: &Client, name: &str) -> Result<(), ChangeError> {
    check_unused_by(client, name, name.strip_suffix(RECORD_SUFFIX).or(name.strip_suffix(JOURNAL_SUFFIX))).await
}

/// Rejects resetting a queue's journal, whose offsets are no positions. A reset of the queue's record is how an operator
/// redrives jobs again.
pub(crate) async fn check_reset(client: &Client, name: &str) -> Result<(), ChangeError> {
    check_unused_by(client, name, name.strip_suffix(JOURNAL_SUFFIX)).await
}

async fn check_unused_by(client: &Client, name: &str, queue: Option<&str>) -> Result<(), ChangeError> {
    match queue {
        Some(queue) if Queue::load(client, queue).await?.exists() => Err(ChangeError::Rejected(format!(
            "{name} records which failed jobs of the queue {queue} were redriven or discarded, and must stay as long \
             as the queue. `raftsman queues delete` deletes both"
        ))),
        _ => Ok(()),
    }
}
