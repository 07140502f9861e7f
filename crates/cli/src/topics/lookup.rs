//! Looks up topics, their partitions and their offsets.

use std::io::{IsTerminal, stderr};

use raftsman_cli_support::failure::Failure;
use raftsman_client::{Client, ConfigResource, OffsetAt, Offsets, ResourceKind, TopicMetadata};
use raftsman_settings::syntax::similar;
use raftsman_settings::topic::CLEANUP_POLICY;
use raftsman_types::{ErrorCode, TopicPartition, listed};

/// Describes a topic, and never creates it.
pub async fn find_topic(client: &Client, name: &str) -> Result<TopicMetadata, Failure> {
    let mut found = client.describe_topics(Some(&[name])).await?.topics.remove(name);
    let error = found.as_ref().map(|topic| topic.error);
    // A person has probably mistyped the name, whereas a script may run while another process creates the topic.
    if error == Some(ErrorCode::UnknownTopicOrPartition) && stderr().is_terminal() && client.is_topic_absent(name).await
    {
        found = None;
    } else if error != Some(ErrorCode::None) {
        // This call waits for a broker that has not heard of a new topic yet.
        found = match client.topic(name).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => None,
            metadata => metadata?.topics.get(name).cloned(),
        };
    }
    if let Some(topic) = found {
        return Ok(topic);
    }
    let all = client.describe_topics(None).await?;
    let remedy = match similar(name, all.topics.keys().map(|name| &**name)) {
        Some(meant) => format!("did you mean {meant}?"),
        None => "see `raftsman topics list` and `raftsman topics create`".to_owned(),
    };
    Err(Failure::Message(format!("there is no topic {name}; {remedy}")))
}

/// Fails if the name now belongs to another topic than the one that was `found` before a preview or a long read.
pub async fn check_not_recreated(
    client: &Client,
    name: &str,
    found: &TopicMetadata,
    outcome: &str,
) -> Result<(), Failure> {
    if find_topic(client, name).await?.id == found.id {
        return Ok(());
    }
    Err(Failure::Message(format!("{name} was recreated meanwhile, so {outcome}")))
}

/// `None` if the user may not read the topic's settings.
pub async fn cleanup_policy(client: &Client, topic: &str) -> Option<String> {
    let settings = client.describe_configs(&resource(topic)).await.ok()?;
    settings.into_iter().find(|it| it.name == CLEANUP_POLICY.name())?.value
}

pub async fn is_compacted(client: &Client, topic: &str) -> Option<bool> {
    Some(cleanup_policy(client, topic).await?.contains("compact"))
}

/// The partitions with these numbers, or all partitions if there is no number.
pub async fn find_partitions(client: &Client, topic: &str, numbers: &[i32]) -> Result<Vec<TopicPartition>, Failure> {
    let all: Vec<i32> = find_topic(client, topic).await?.partitions.iter().map(|it| it.index).collect();
    if let Some(number) = numbers.iter().find(|number| !all.contains(number)) {
        let last = all.len().saturating_sub(1);
        return Err(Failure::Message(format!("topic {topic} has no partition {number}, only 0 to {last}")));
    }
    let chosen = all.into_iter().filter(|number| numbers.is_empty() || numbers.contains(number));
    Ok(chosen.map(|partition| TopicPartition { topic: topic.into(), partition }).collect())
}

/// The first and the next offset of partitions, as far as their leaders report them.
pub struct LogRanges {
    pub starts: Offsets,
    pub ends: Offsets,
    unknown: Vec<TopicPartition>,
    cause: String,
}

impl LogRanges {
    /// Does not wait for partitions without a leader.
    pub async fn ask(client: &Client, mut partitions: Vec<TopicPartition>) -> Result<LogRanges, Failure> {
        let mut topics: Vec<&str> = partitions.iter().map(|at| &*at.topic).collect();
        topics.dedup();
        let metadata = client.describe_topics(Some(&topics)).await?;
        let is_offline =
            |at: &TopicPartition| metadata.partition(&at.topic, at.partition).is_some_and(|it| it.leader.is_none());
        let online: Vec<TopicPartition> = partitions.iter().filter(|at| !is_offline(at)).cloned().collect();
        let mut starts = Offsets::new();
        let mut ends = Offsets::new();
        let mut cause = "there is no leader; see `raftsman health`".to_owned();
        for (offsets, wanted) in [(&mut starts, OffsetAt::Earliest), (&mut ends, OffsetAt::Latest)] {
            for (at, listed) in client.list_offsets(online.clone(), wanted).await {
                match listed {
                    Ok(listed) => offsets.extend(listed.map(|listed| (at, listed.offset))),
                    Err(error) => cause = error.to_string(),
                }
            }
        }
        partitions.retain(|at| !starts.contains_key(at) || !ends.contains_key(at));
        Ok(LogRanges { starts, ends, unknown: partitions, cause })
    }

    pub fn check_complete(&self) -> Result<(), Failure> {
        if self.unknown.is_empty() {
            return Ok(());
        }
        Err(Failure::Message(format!("the offsets of {} are unknown: {}", listed(&self.unknown, 10), self.cause)))
    }
}

/// Kafka's protocol does not mark the registry's topic.
pub fn is_internal(name: &str, topic: &TopicMetadata) -> bool {
    topic.is_internal || name == raftsman_schemas::registry::TOPIC
}

pub fn resource(topic: &str) -> ConfigResource {
    ConfigResource { kind: ResourceKind::Topic, name: topic.to_owned() }
}
