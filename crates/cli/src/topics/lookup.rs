//! Looks up topics and their partitions, and suggests a name for a mistyped one.

use raftsman_changes::{ChangeError, topics};
use raftsman_cli_support::failure::Failure;
use raftsman_client::{Client, ConfigResource, ResourceKind, TopicMetadata};
use raftsman_queues::existing_topic;
use raftsman_settings::syntax::similar;
use raftsman_types::TopicPartition;

/// Describes a topic, and never creates it.
pub async fn find_topic(client: &Client, name: &str) -> Result<TopicMetadata, Failure> {
    let is_mistyped = matches!(existing_topic(client, name).await, Ok(None)) && client.is_topic_absent(name).await;
    if !is_mistyped {
        match topics::find(client, name).await {
            Err(ChangeError::NotFound(_)) => {}
            found => return Ok(found?),
        }
    }
    let all = client.describe_topics(None).await?;
    let remedy = match similar(name, all.topics.keys().map(|name| &**name)) {
        Some(meant) => format!("did you mean {meant}?"),
        None => "see `raftsman topics list` and `raftsman topics create`".to_owned(),
    };
    Err(Failure::Message(format!("there is no topic {name}; {remedy}")))
}

pub async fn is_compacted(client: &Client, topic: &str) -> Option<bool> {
    Some(topics::cleanup_policy(client, topic).await?.contains("compact"))
}

/// The partitions with these numbers, or all partitions if there is no number.
pub async fn find_partitions(client: &Client, topic: &str, numbers: &[i32]) -> Result<Vec<TopicPartition>, Failure> {
    Ok(topics::partitions(topic, &find_topic(client, topic).await?, numbers)?)
}

pub fn resource(topic: &str) -> ConfigResource {
    ConfigResource { kind: ResourceKind::Topic, name: topic.to_owned() }
}
