use std::sync::Arc;
use std::time::Duration;

use raftsman_cli_support::delivery::OutputGuard;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ClientProperties, TopicFilter};
use raftsman_cli_support::output::complain;
use raftsman_client::{
    Client, ClientError, Consumer, ConsumerOptions, ConsumerRecord, GroupConsumer, Offsets, StartAt,
};
use raftsman_types::TopicPartition;
use tokio::sync::watch;

use super::arguments::ConsumerArguments;
use super::subscription::{PartitionCounts, Subscription, missing};
use super::write_out;

/// The default of Kafka's consumer. A slow reader of the output delays a rebalance by that many records.
const MAX_POLL_RECORDS: usize = 500;

/// Where records come from.
pub enum Source {
    /// A member of a group, which notices added partitions itself. Boxed because it is large.
    Group(Box<GroupConsumer>, Topics, Arc<OutputGuard>),
    /// All partitions of the topics. Kafka's tool makes up a group for that, which commits nothing.
    All(Consumer, Topics),
    Partitions(Consumer, Vec<TopicPartition>),
}

pub struct Topics {
    read: PartitionCounts,
    found: watch::Receiver<PartitionCounts>,
}

impl Topics {
    /// Applies the latest partition counts. If they have changed, returns the previous ones.
    fn update(&mut self) -> Option<PartitionCounts> {
        let has_changed = self.found.has_changed().unwrap_or(false);
        has_changed.then(|| std::mem::replace(&mut self.read, self.found.borrow_and_update().clone()))
    }

    fn names(&self) -> Vec<Arc<str>> {
        self.read.keys().cloned().collect()
    }

    fn partitions(&self) -> Vec<TopicPartition> {
        missing(&self.read, &PartitionCounts::new())
    }
}

impl Source {
    /// Opens what the arguments ask for.
    pub async fn open(
        client: Client,
        arguments: &ConsumerArguments,
        properties: &ClientProperties,
    ) -> Result<Source, Failure> {
        let options = properties.consumer_options()?;
        let is_member = arguments.partition.is_none() && properties.get("group.id").is_some();
        let mut group = is_member.then(|| properties.group_options()).transpose()?;
        if let Some(group) = &mut group {
            group.max_poll_records = properties.number("max.poll.records")?.unwrap_or(MAX_POLL_RECORDS).max(1);
        }
        let (subscription, read) = subscribe(&client, arguments, properties).await?;
        if let (Some(partition), Some((topic, count))) = (arguments.partition, read.first_key_value()) {
            if !(0..*count).contains(&partition) {
                return Err(Failure::Message(format!(
                    "topic {topic} has no partition {partition}, only {count} partitions"
                )));
            }
            let (consumer, at) = (Consumer::new(client, options), TopicPartition { topic: topic.clone(), partition });
            consumer.assign(vec![(at.clone(), arguments.start()?)]).await?;
            return Ok(Source::Partitions(consumer, vec![at]));
        }
        let topics = Topics { found: subscription.follow(client.clone(), read.clone()), read };
        if let Some(group) = group {
            let mut member = Box::new(GroupConsumer::new(client, topics.names(), group, options));
            let guard = Arc::new(OutputGuard::new(arguments.max_messages == Some(1)));
            member.guard_commits(guard.clone());
            return Ok(Source::Group(member, topics, guard));
        }
        let no_start = || Failure::Usage("auto.offset.reset=none needs a --group with committed offsets".to_owned());
        let start = options.offset_reset.start().ok_or_else(no_start)?;
        let consumer = Consumer::new(client, options);
        consumer.assign(topics.partitions().into_iter().map(|at| (at, start)).collect()).await?;
        Ok(Source::All(consumer, topics))
    }

    /// Reads partitions of one topic from these offsets. With `is_whole_topic`, added partitions are read too.
    pub async fn at_offsets(
        client: Client,
        options: ConsumerOptions,
        starts: Offsets,
        is_whole_topic: bool,
    ) -> Result<Source, ClientError> {
        let consumer = Consumer::new(client.clone(), options);
        consumer.assign(starts.iter().map(|(at, offset)| (at.clone(), StartAt::Offset(*offset))).collect()).await?;
        let Some((last, _)) = starts.last_key_value().filter(|_| is_whole_topic) else {
            return Ok(Source::Partitions(consumer, starts.into_keys().collect()));
        };
        let read = PartitionCounts::from([(last.topic.clone(), last.partition + 1)]);
        let found = Subscription::Topic(last.topic.clone()).follow(client, read.clone());
        Ok(Source::All(consumer, Topics { read, found }))
    }

    /// The next records.
    pub async fn poll(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>, ClientError> {
        match self {
            Source::Group(group, topics, _) => {
                if topics.update().is_some_and(|before| !before.keys().eq(topics.read.keys())) {
                    group.subscribe(topics.names()).await?;
                }
                group.poll(timeout).await
            }
            Source::All(consumer, topics) => {
                if let Some(before) = topics.update() {
                    // All records of a new partition were written after the tool began.
                    let added = missing(&topics.read, &before).into_iter().map(|at| (at, StartAt::Earliest));
                    consumer.change_assignment(missing(&before, &topics.read), added.collect()).await?;
                }
                consumer.poll(timeout).await
            }
            Source::Partitions(consumer, _) => consumer.poll(timeout).await,
        }
    }

    /// The partitions that are being read.
    pub fn partitions(&self) -> Vec<TopicPartition> {
        match self {
            Source::Group(group, ..) => group.partitions().to_vec(),
            Source::All(_, topics) => topics.partitions(),
            Source::Partitions(_, partitions) => partitions.clone(),
        }
    }

    /// Writes formatted records to standard output. A member keeps its session while a slow reader blocks the write.
    pub async fn write_out(&mut self, bytes: Vec<u8>) -> Result<(), Failure> {
        let Source::Group(group, ..) = self else { return write_out(&bytes) };
        let written = group.keep_alive(tokio::task::spawn_blocking(move || write_out(&bytes))).await?;
        written.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }

    /// Marks a record as printed. Only those are committed, once the reader of the output has taken them.
    pub fn processed(&mut self, record: &ConsumerRecord) {
        if let Source::Group(group, ..) = self {
            group.processed(record);
        }
    }

    /// Commits and leaves, where that applies. A failure of the `read` takes precedence, unless it is a closed output.
    pub async fn close(self, read: Result<(), Failure>) -> Result<(), Failure> {
        let Source::Group(group, _, guard) = self else { return read };
        let closed = group.close().await.map_err(Failure::from).and_then(|()| Ok(guard.outcome()?));
        if matches!(read, Err(Failure::OutputClosed)) { closed.and(read) } else { read.and(closed) }
    }
}

/// The subscription, and what it has at first. A single topic is waited for, or created.
async fn subscribe(
    client: &Client,
    arguments: &ConsumerArguments,
    properties: &ClientProperties,
) -> Result<(Subscription, PartitionCounts), Failure> {
    let text = arguments.filter().unwrap_or_default();
    let subscription = match &arguments.topic {
        Some(topic) => Subscription::Topic(topic.as_str().into()),
        None => Subscription::Matching {
            filter: TopicFilter::parse(text)?,
            exclude_internal: properties.boolean("exclude.internal.topics")?.unwrap_or(true),
        },
    };
    properties.warn_of_unused("the consumer");
    let mut found = subscription.look(client).await?;
    if let Subscription::Topic(topic) = &subscription
        && found.get(topic) == Some(&0)
    {
        found.insert(topic.clone(), client.topic(topic).await?.partition_count(topic));
    }
    if found.is_empty() {
        complain!("WARN no topic matches {text:?} yet");
    }
    Ok((subscription, found))
}
