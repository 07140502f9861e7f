//! Metadata silently omits the topics that a user may not describe. A verdict about the whole cluster needs them all.

use raftsman_client::{Client, Metadata};
use raftsman_types::ErrorCode;

use crate::failure::Failure;
use crate::output::count;

/// The metadata of all topics.
///
/// # Errors
/// The user may not describe some topics, or cannot tell. No server responds.
pub async fn all_topics(client: &Client) -> Result<Metadata, Failure> {
    let metadata = client.describe_topics(None).await?;
    let why = match client.describe_integrity(None, true).await.map(|it| it.hidden_topics) {
        Ok(0) => return Ok(metadata),
        Ok(hidden) => format!("you may not describe {}", count(hidden.unsigned_abs() as usize, "topic")),
        // Kafka does not count hidden topics, and counting needs Describe on the cluster.
        Err(_) if may_describe_any_topic(client).await? => return Ok(metadata),
        Err(_) => "there may be topics that you may not describe".to_owned(),
    };
    Err(Failure::Message(format!("{why}, and this needs a view of all topics: Describe on the topic *")))
}

pub async fn may_describe_any_topic(client: &Client) -> Result<bool, Failure> {
    may_describe_topics_with_prefix(client, "").await
}

pub async fn may_describe_topics_with_prefix(client: &Client, prefix: &str) -> Result<bool, Failure> {
    let described = client.describe_topics(Some(&[&random_name(prefix)])).await?;
    Ok(described.topics.values().all(|topic| topic.error != ErrorCode::TopicAuthorizationFailed))
}

/// Brokers silently omit the groups that a user may not describe, unless the user may describe the cluster.
pub async fn check_all_groups_visible(client: &Client) -> Result<(), Failure> {
    if client.may_describe_cluster().await? {
        return Ok(());
    }
    let why = "there may be groups that you may not see, and listing all needs Describe on the cluster";
    Err(Failure::Message(format!("{why}: {}", ErrorCode::ClusterAuthorizationFailed)))
}

/// Only a wildcard, or an ACL for the prefix, matches such a name.
fn random_name(prefix: &str) -> String {
    format!("{prefix}{:x}", rand::random::<u64>())
}
