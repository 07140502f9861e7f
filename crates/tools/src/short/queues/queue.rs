//! Finds the parts of a queue.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftsman_client::any_group::{Group, Kind};
use raftsman_client::{Client, ConfigEntry, ConfigResource, ResourceKind, TopicMetadata};
use raftsman_settings::group;
use raftsman_types::{CollectMap, ErrorCode, TopicPartition};

use crate::failure::Failure;
use crate::short::{LogRanges, find_partitions, group_lookup};

pub struct Queue {
    pub name: String,
    /// `None` if only the settings exist, as after an interrupted creation or deletion.
    pub group: Option<Group>,
    pub settings: Vec<ConfigEntry>,
}

impl Queue {
    /// Also finds a share group that was given a backoff or a dead-letter topic by hand.
    pub async fn find(client: &Client, name: &str) -> Result<Queue, Failure> {
        let queue = Queue::of(client, name, group_lookup::find(client, name).await?).await?;
        if !queue.exists() {
            let remedy = "see `raftsman queues list` and `raftsman queues create`";
            return Err(Failure::Message(format!("there is no queue {name}; {remedy}")));
        }
        Ok(queue)
    }

    pub async fn of(client: &Client, name: &str, group: Option<Group>) -> Result<Queue, Failure> {
        if let Some(kind) = group.as_ref().map(|group| group.kind).filter(|kind| *kind != Kind::Share) {
            return Err(Failure::Message(format!(
                "{name} is a {} group, but a queue needs a share group",
                kind.name()
            )));
        }
        let settings = client.describe_configs(&resource(ResourceKind::Group, name)).await?;
        Ok(Queue { name: name.to_owned(), group, settings })
    }

    pub fn exists(&self) -> bool {
        self.dead_letter_topic().is_some() || self.group.as_ref().is_some_and(|group| !group.waiting.is_empty())
    }

    pub fn dead_letter_topic(&self) -> Option<&str> {
        value(&self.settings, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name()).filter(|name| !name.is_empty())
    }

    pub fn topics(&self) -> BTreeSet<&str> {
        self.group.iter().flat_map(Group::partitions).map(|at| &*at.topic).collect()
    }

    /// Its offsets mark the dead letters that were redriven. It is a share group, whose offsets never expire.
    pub fn redrive_group(&self) -> String {
        format!("{}.redrive", self.name)
    }

    /// The offsets of the dead letters that were not redriven.
    pub async fn dead_letters(&self, client: &Client) -> Result<BTreeMap<TopicPartition, Range<i64>>, Failure> {
        let missing = || Failure::Message(format!("queue {} has no dead-letter topic", self.name));
        let partitions = find_partitions(client, self.dead_letter_topic().ok_or_else(missing)?, &[]).await?;
        let redriven = match client.share_offsets(&self.redrive_group()).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => BTreeMap::new(),
            offsets => offsets?,
        };
        let ranges = LogRanges::ask(client, partitions).await?;
        ranges.check_complete()?;
        let pending = ranges.starts.into_iter().zip(ranges.ends.into_values()).map(|((at, start), end)| {
            let next = redriven.get(&at).and_then(|offset| offset.start).unwrap_or(start);
            (at, next.max(start).min(end)..end)
        });
        Ok(pending.collect_map())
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

pub async fn existing_topic(client: &Client, name: &str) -> Result<Option<TopicMetadata>, Failure> {
    let topic = client.describe_topics(Some(&[name])).await?.topics.remove(name);
    match topic.as_ref().map(|topic| topic.error) {
        None | Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
        Some(ErrorCode::None) => Ok(topic),
        Some(error) => Err(Failure::Message(format!("cannot describe topic {name}: {error}"))),
    }
}
