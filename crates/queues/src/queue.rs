//! Finds the parts of a queue: a share group with its settings and topics.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_client::any_group::{self, Group, Kind};
use raftsman_client::{
    Client, ClientError, ConfigEntry, ConfigResource, ConfigSource, OffsetAt, ResourceKind, SharePosition,
    TopicMetadata,
};
use raftsman_protocol::redrive::{JOURNAL_SUFFIX, RECORD_SUFFIX};
use raftsman_settings::group;
use raftsman_types::{ErrorCode, TopicPartition};

use crate::QueueError;

#[derive(Debug, Clone)]
pub struct Queue {
    pub name: String,
    /// `None` if only the settings exist, as after an interrupted creation or deletion.
    pub group: Option<Group>,
    pub settings: Vec<ConfigEntry>,
    /// Whether the queue has its settings and the topic of its name, but no offsets yet.
    pub lacks_offsets: bool,
}

impl Queue {
    /// The result need not [exist](Self::exists).
    pub async fn load(client: &Client, name: &str) -> Result<Queue, ClientError> {
        let group = match any_group::ask(client.clone(), name.to_owned(), Kind::Share).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => None,
            group => Some(group?),
        };
        Queue::of(client, name, group).await
    }

    pub async fn of(client: &Client, name: &str, group: Option<Group>) -> Result<Queue, ClientError> {
        let settings = client.describe_configs(&resource(ResourceKind::Group, name)).await?;
        let mut queue = Queue { name: name.to_owned(), group, settings, lacks_offsets: false };
        if queue.exists() && queue.topics().is_empty() && queue.starts_at_earliest() && queue.has_all_settings() {
            let topics = client.describe_topics(Some(&[name])).await?.topics;
            queue.lacks_offsets = topics.get(name).is_some_and(|topic| topic.error == ErrorCode::None);
        }
        Ok(queue)
    }

    /// Includes a share group that was given a backoff or a dead-letter topic by hand.
    pub fn exists(&self) -> bool {
        self.dead_letter_topic().is_some() || self.group.as_ref().is_some_and(|group| !group.waiting.is_empty())
    }

    pub fn dead_letter_topic(&self) -> Option<&str> {
        value(&self.settings, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name()).filter(|name| !name.is_empty())
    }

    pub(crate) fn starts_at_earliest(&self) -> bool {
        value(&self.settings, group::SHARE_AUTO_OFFSET_RESET.name()) == Some("earliest")
    }

    /// Whether the group has every setting that `raftsman queues create` writes. Only then does it read the topic of its
    /// name. A group that was configured by hand can read any topic.
    fn has_all_settings(&self) -> bool {
        let names = [
            group::SHARE_ISOLATION_LEVEL.name(),
            group::SHARE_DELIVERY_COUNT_LIMIT.name(),
            group::SHARE_RETRY_BACKOFF_MS.name(),
            group::SHARE_RECORD_LOCK_DURATION_MS.name(),
            group::ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE.name(),
        ];
        names.iter().all(|name| self.settings.iter().any(|it| it.name == *name && it.source == ConfigSource::GROUP))
    }

    pub fn topics(&self) -> BTreeSet<&str> {
        let read = self.group.iter().flat_map(Group::partitions).map(|at| &*at.topic);
        read.chain(self.lacks_offsets.then_some(&*self.name)).collect()
    }

    /// Its finished records are the dead letters that were redriven. It is a share group, whose offsets never expire.
    pub fn redrive_group(&self) -> String {
        format!("{}{RECORD_SUFFIX}", self.name)
    }

    pub fn journal_group(&self) -> String {
        format!("{}{JOURNAL_SUFFIX}", self.name)
    }

    /// Stores the offsets that the first worker would get, so that the brokers monitor the queue before that.
    pub async fn complete(&self, client: &Client) -> Result<(), QueueError> {
        if self.lacks_offsets {
            let logs = log_ranges(client, &self.name).await?.into_iter();
            let starts = logs.map(|(at, log)| (at, log.position(log.start)));
            match client.write_share_offsets(&self.name, starts.collect(), true).await {
                // A worker has started meanwhile.
                Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => {}
                written => written?,
            }
        }
        Ok(())
    }
}

pub fn default_dead_letter_topic(queue: &str) -> String {
    format!("dlq.{queue}")
}

pub fn resource(kind: ResourceKind, name: &str) -> ConfigResource {
    ConfigResource { kind, name: name.to_owned() }
}

pub fn value<'a>(settings: &'a [ConfigEntry], name: &str) -> Option<&'a str> {
    settings.iter().find(|entry| entry.name == name)?.value.as_deref()
}

pub async fn existing_topic(client: &Client, name: &str) -> Result<Option<TopicMetadata>, ClientError> {
    let topic = client.describe_topics(Some(&[name])).await?.topics.remove(name);
    match topic.as_ref().map(|topic| topic.error) {
        None | Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
        Some(ErrorCode::None) => Ok(topic),
        Some(code) => Err(ClientError::Server { code, message: format!("cannot describe topic {name}: {code}") }),
    }
}

/// The offsets in a partition, and the leader epoch in which they were read.
#[derive(Debug, Clone, Copy, Default)]
pub struct LogRange {
    pub start: i64,
    pub end: i64,
    pub epoch: Option<i32>,
}

impl LogRange {
    /// The position of a share group that starts at this offset of the log.
    pub fn position(&self, start: i64) -> SharePosition {
        SharePosition { start, finished: Vec::new(), log_epoch: self.epoch }
    }
}

/// The offsets in each partition of a topic.
pub async fn log_ranges(client: &Client, topic: &str) -> Result<BTreeMap<TopicPartition, LogRange>, QueueError> {
    ranges_of(client, partitions(client, topic).await?).await
}

pub(crate) async fn partitions(client: &Client, topic: &str) -> Result<Vec<TopicPartition>, QueueError> {
    let missing = || QueueError::Message(format!("there is no topic {topic}"));
    let count = existing_topic(client, topic).await?.ok_or_else(missing)?.partitions.len();
    Ok((0..).take(count).map(|partition| TopicPartition { topic: topic.into(), partition }).collect())
}

pub(crate) async fn ranges_of(
    client: &Client,
    partitions: Vec<TopicPartition>,
) -> Result<BTreeMap<TopicPartition, LogRange>, QueueError> {
    let (starts, ends) = tokio::join!(
        client.list_offsets(partitions.clone(), OffsetAt::Earliest),
        client.list_offsets(partitions, OffsetAt::Latest)
    );
    let mut ranges = BTreeMap::new();
    for ((at, start), end) in starts.into_iter().zip(ends.into_values()) {
        let unknown = || QueueError::Message(format!("the offsets of {at} are unknown; see `raftsman health`"));
        let (start, end) = start?.zip(end?).ok_or_else(unknown)?;
        ranges.insert(at, LogRange { start: start.offset.min(end.offset), end: end.offset, epoch: end.leader_epoch });
    }
    Ok(ranges)
}
