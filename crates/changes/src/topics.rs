//! Looks up topics, their partitions and their offsets.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use raftsman_client::{Client, ClientError, OffsetAt, Offsets, ResourceKind, TopicMetadata};
use raftsman_queues::resource;
use raftsman_settings::topic::CLEANUP_POLICY;
use raftsman_types::{ErrorCode, TopicId, TopicPartition, is_internal_topic, listed};

use crate::ChangeError;

/// A broker that does not respond must not hold up a preview.
const SIZE_TIMEOUT: Duration = Duration::from_secs(5);

/// Describes a topic as it is now, and never creates it. Waits for a broker that has not heard of a new topic yet.
pub async fn find(client: &Client, name: &str) -> Result<TopicMetadata, ChangeError> {
    let mut found = client.describe_topics(Some(&[name])).await?.topics.remove(name);
    if found.as_ref().is_none_or(|topic| topic.error != ErrorCode::None) {
        found = match client.topic(name).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => None,
            metadata => metadata?.topics.get(name).cloned(),
        };
    }
    found.ok_or_else(|| ChangeError::NotFound(format!("there is no topic {name}")))
}

/// Fails if the name now belongs to another topic than before a preview or a long read.
pub async fn check_not_recreated(client: &Client, name: &str, id: TopicId, outcome: &str) -> Result<(), ChangeError> {
    if find(client, name).await?.id == id {
        return Ok(());
    }
    Err(ChangeError::Outdated(format!("the topic {name} was recreated meanwhile, so {outcome}")))
}

/// The partitions with these numbers, or all partitions if there is no number.
pub fn partitions(name: &str, topic: &TopicMetadata, numbers: &[i32]) -> Result<Vec<TopicPartition>, ChangeError> {
    let all = Vec::from_iter(topic.partitions.iter().map(|it| it.index));
    if let Some(number) = numbers.iter().find(|number| !all.contains(number)) {
        let last = all.len().saturating_sub(1);
        return Err(ChangeError::NotFound(format!("topic {name} has no partition {number}, only 0 to {last}")));
    }
    let chosen = all.into_iter().filter(|number| numbers.is_empty() || numbers.contains(number));
    Ok(chosen.map(|partition| TopicPartition { topic: name.into(), partition }).collect())
}

/// Whether the cluster keeps its own state in the topic. Kafka's protocol does not mark the registry's topic.
pub fn is_internal(name: &str) -> bool {
    is_internal_topic(name) || name == raftsman_schemas::registry::TOPIC
}

/// `None` if the user may not read the topic's settings.
pub async fn cleanup_policy(client: &Client, topic: &str) -> Option<String> {
    let settings = client.describe_configs(&resource(ResourceKind::Topic, topic)).await.ok()?;
    settings.into_iter().find(|it| it.name == CLEANUP_POLICY.name())?.value
}

/// The bytes of each partition on its leader's disk.
pub async fn partition_sizes(client: &Client, name: &str, topic: &TopicMetadata) -> Result<Vec<i64>, String> {
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for partition in &topic.partitions {
        by_leader.entry(partition.leader.ok_or("a partition has no leader")?).or_default().push(partition.index);
    }
    let requests = by_leader.iter().map(|(leader, partitions)| client.replica_sizes(*leader, name, partitions));
    let sizes = tokio::time::timeout(SIZE_TIMEOUT, try_join_all(Vec::from_iter(requests))).await;
    let sizes = sizes.map_err(|_| "a leader does not respond")?.map_err(|error| error.to_string())?.concat();
    let is_complete = sizes.len() == topic.partitions.len();
    is_complete.then_some(sizes).ok_or_else(|| "the leaders do not report all partitions".to_owned())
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
    pub async fn ask(client: &Client, mut partitions: Vec<TopicPartition>) -> Result<LogRanges, ClientError> {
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

    pub fn check_complete(&self) -> Result<(), ChangeError> {
        if self.unknown.is_empty() {
            return Ok(());
        }
        Err(ChangeError::Rejected(format!("the offsets of {} are unknown: {}", listed(&self.unknown, 10), self.cause)))
    }
}
