//! Dead-letter queues of share groups (KIP-1191).
//!
//! The partition leader first stores in the share coordinator that the records are undeliverable. It then writes a dead
//! letter for each record to the dead-letter topic. Finally it sets the records' state to archived. A new leader can
//! therefore resume the work: dead letters may be duplicated, but none are lost.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_coordinator::groups::TopicsToCreate;
use raftsman_coordinator::share_partition::DeadLetters;
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_metadata::{MetadataImage, StaticSettings, TopicImage};
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Records, Str};
use raftsman_records::{BatchBuilder, Compression, Record, RecordBatch, RecordHeader};
use raftsman_replica_manager::{FetchError, FetchRead, Isolation};
use raftsman_settings::{group, node, topic};
use raftsman_types::{Backoff, BrokerId, Caller, ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::Driver;
use super::outcomes::Failure;
use super::reading::batches;
use crate::conditions::operations::{COPY_DEAD_LETTER, WRITE_DEAD_LETTERS};
use crate::config::BrokerConfig;
use crate::coordinator::TopicCreator;
use crate::peers::Peers;

/// The newest Produce version that identifies topics by name.
const PRODUCE_VERSION: i16 = 12;
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for a newly created topic to appear in the metadata.
const CREATION_WAIT: Duration = Duration::from_secs(5);
const BACKOFF: Backoff = Backoff { initial: Duration::from_millis(100), max: Duration::from_secs(5) };
/// The approximate size limit for one read of original records, and for one batch written to the dead-letter topic.
const PORTION_BYTES: usize = 1 << 20;
/// The assumed size of a record, used to limit the bytes read when only a few original records are needed.
/// Underestimating is harmless, because a read always returns at least one batch.
const READ_BYTES_PER_RECORD: usize = 16 * 1024;

/// The cause that is reported for the dead letters of an earlier leader, until a write has succeeded or failed.
pub(super) const NOT_RESUMED: &str = "the partition leader has not resumed writing them yet";

/// The offset of a rejected or undeliverable record, and the record itself unless it is deleted or corrupt.
type Original = (Offset, Option<Record>);

/// Finds, creates and writes to the dead-letter topics of share groups.
pub struct DeadLetterTopics {
    node_id: BrokerId,
    /// The required prefix of dead-letter topic names. `prefix`, `creates` and `max_message_bytes` come from
    /// `server.properties`. A dynamic config may override each of them.
    prefix: String,
    creates: bool,
    max_message_bytes: usize,
    pub(super) peers: Peers,
    create: Arc<TopicCreator>,
}

/// Why dead letters were not written.
enum DeadLetterError {
    /// Retrying does not help until settings are changed.
    Permanent(String),
    /// A retry may succeed soon.
    Retriable(String),
}

/// A group's dead-letter topic.
struct Destination {
    name: Str,
    partition: i32,
    leader: BrokerId,
    max_message_bytes: usize,
    copies_records: bool,
}

impl DeadLetterTopics {
    pub fn new(config: &BrokerConfig, peers: Peers, create: Arc<TopicCreator>) -> DeadLetterTopics {
        DeadLetterTopics {
            node_id: config.node_id,
            prefix: config.share.dead_letter_prefix.clone(),
            creates: config.share.creates_dead_letter_topics,
            max_message_bytes: config.message_max_bytes,
            peers,
            create,
        }
    }

    /// Finds the topic, partition and leader that receive a group's dead letters from the source `partition`. Creates
    /// the topic if it is missing and the settings allow that.
    async fn destination(&self, group: &Str, partition: i32) -> Result<Destination, DeadLetterError> {
        let image = self.peers.image();
        let name = image.group_setting(group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME).unwrap_or_default();
        let name = name.as_str();
        let copies_records = image.group_setting(group, group::ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE) == Some(true);
        self.check(&image, name).map_err(DeadLetterError::Permanent)?;
        if image.topic_by_name(name).is_none() {
            self.create(group, name).await?;
        }
        let image = self.peers.image();
        self.check(&image, name).map_err(DeadLetterError::Permanent)?;
        let topic = image.topic_by_name(name);
        let topic = topic.ok_or_else(|| DeadLetterError::Retriable(format!("{name} is not known yet")))?;
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX).max(1);
        let partition = partition % count;
        let leader = leader_of(topic, partition)
            .ok_or_else(|| DeadLetterError::Retriable(format!("partition {partition} of {name} has no leader")))?;
        // Use the `max.message.bytes` that applies on the dead-letter partition's leader, including dynamic configs.
        let file = StaticSettings::from([(node::MESSAGE_MAX_BYTES.to_string(), self.max_message_bytes.to_string())]);
        let in_force = image.topic_config(name, Some(leader), &file).ok();
        let max_message_bytes = in_force.and_then(|config| usize::try_from(config.max_message_bytes).ok());
        Ok(Destination {
            name: Str::copy_from(name),
            partition,
            leader,
            max_message_bytes: max_message_bytes.unwrap_or(self.max_message_bytes),
            copies_records,
        })
    }

    /// Checks that the metadata allows dead letters in the topic `name`, or the creation of that topic.
    pub(super) fn check(&self, image: &MetadataImage, name: &str) -> Result<(), String> {
        if name.is_empty() {
            return Err("the group has no errors.deadletterqueue.topic.name any more".to_owned());
        }
        let dynamic = image.broker_setting(self.node_id, node::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
        let prefix = dynamic.as_ref().unwrap_or(&self.prefix);
        if name.starts_with("__") || !name.starts_with(prefix) {
            return Err(format!(
                "the name {name} is not allowed: it has to begin with {prefix:?} \
                 (errors.deadletterqueue.topic.name.prefix), and not with __"
            ));
        }
        let enable = topic::ERRORS_DEADLETTERQUEUE_GROUP_ENABLE;
        if image.topic_by_name(name).is_none() {
            let creates = image.broker_setting(self.node_id, node::ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE);
            if !creates.unwrap_or(self.creates) {
                return Err(format!("{name} does not exist. Run: raftsman topics create {name} -c {enable}=true"));
            }
        } else if image.topic_setting(name, enable) != Some(true) {
            return Err(format!(
                "{name} is not a dead-letter topic. Run: raftsman topics alter {name} -c {enable}=true"
            ));
        }
        Ok(())
    }

    async fn create(&self, group: &Str, name: &str) -> Result<(), DeadLetterError> {
        let entry = |name: &'static str, value: &'static str| CreatableTopicConfig {
            name: name.into(),
            value: Some(value.into()),
        };
        let topic = CreatableTopic {
            name: Str::copy_from(name),
            num_partitions: -1,
            replication_factor: -1,
            configs: vec![
                entry(topic::ERRORS_DEADLETTERQUEUE_GROUP_ENABLE.name(), "true"),
                entry(topic::MESSAGE_TIMESTAMP_TYPE.name(), "CreateTime"),
            ],
            ..Default::default()
        };
        let asked = TopicsToCreate { group_id: group.detached(), topics: vec![topic], creator: Caller::NODE };
        match (self.create)(asked).await {
            Some(why) => Err(DeadLetterError::Retriable(format!("{name} cannot be created: {why}"))),
            None => {
                let mut images = self.peers.images();
                let is_known = images.wait_for(|image| image.topic_by_name(name).is_some());
                let _ = timeout(CREATION_WAIT, is_known).await;
                Ok(())
            }
        }
    }

    async fn produce(&self, to: &Destination, batch: Bytes) -> Result<(), DeadLetterError> {
        let data = PartitionProduceData { index: to.partition, records: Some(Records::from(batch)) };
        let topic = TopicProduceData { name: to.name.clone(), partition_data: vec![data], ..Default::default() };
        let timeout_ms = i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX);
        let request = ProduceRequest { transactional_id: None, acks: -1, timeout_ms, topic_data: vec![topic] };
        let response = self.peers.ask(to.leader, &request, PRODUCE_VERSION, TIMEOUT * 2).await;
        let response = response.map_err(|error| DeadLetterError::Retriable(error.to_string()))?;
        let written = response.responses.iter().flat_map(|topic| &topic.partition_responses).next();
        let written =
            written.ok_or_else(|| DeadLetterError::Retriable(format!("writing to {}: no response", to.name)))?;
        let error = ErrorCode::from_code(written.error_code);
        if error == ErrorCode::None {
            return Ok(());
        }
        let details = written.error_message.as_ref().map(|message| format!(": {message}")).unwrap_or_default();
        let reason = format!("writing to {}: {error}{details}", to.name);
        Err(if error.is_retriable() { DeadLetterError::Retriable(reason) } else { DeadLetterError::Permanent(reason) })
    }
}

/// The dead-letter topic of a queue. `None` if the group has none, or is not a queue in this partition.
pub(super) fn required_topic(image: &MetadataImage, group: &str, at: TopicIdPartition) -> Option<String> {
    let name = image.group_setting(group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)?;
    (!name.is_empty() && image.is_queue(group, image.topic(at.topic_id)?)).then_some(name)
}

fn leader_of(topic: &TopicImage, partition: i32) -> Option<BrokerId> {
    topic.partition(partition)?.leader
}

/// Returns the name of the driver's topic, or the topic ID if the topic has been deleted.
fn name_of(image: &MetadataImage, driver: &Driver) -> String {
    image.topic(driver.at.topic_id).map_or_else(|| driver.at.topic_id.to_string(), |topic| topic.name.to_string())
}

impl Driver {
    /// Writes all pending dead letters, and then marks their source records as archived. If a configuration error
    /// prevents the write, the records of a queue wait. Other share groups abandon them, as in Kafka.
    pub(super) async fn archive(self: Arc<Self>) {
        let mut pause = BACKOFF.initial;
        while let Some((letters, change)) = self.next_dead_letters() {
            if !self.is_current() {
                return;
            }
            // Wait until the share coordinator has stored that the records are undeliverable. Otherwise a new leader
            // could deliver records that already have a dead letter.
            if self.stored(change).await.is_err() {
                continue;
            }
            let group = &self.key.group;
            let partition = self.at;
            let (last, written) = self.write(&letters).await;
            let (reason, is_lasting) = match written {
                Ok(()) => {
                    pause = BACKOFF.initial;
                    *self.dead_letter_failure.lock() = None;
                    self.change(|machine, _| machine.archive(&letters, last));
                    continue;
                }
                Err(DeadLetterError::Permanent(reason)) if !self.must_keep_dead_letters() => {
                    let first = letters.first;
                    tracing::error!(%group, %partition, first, last, "records are archived without being written to the dead-letter queue: {reason}");
                    self.change(|machine, _| machine.abandon(&letters, last));
                    continue;
                }
                Err(DeadLetterError::Permanent(reason)) => (reason, true),
                Err(DeadLetterError::Retriable(reason)) => {
                    (reason, pause >= BACKOFF.max || self.dead_letter_failure.lock().is_some())
                }
            };
            self.shared.conditions.failed(&WRITE_DEAD_LETTERS, self.subject(), &reason);
            *self.dead_letter_failure.lock() = is_lasting.then_some(reason);
            sleep(pause).await;
            pause = BACKOFF.after(pause);
            self.check_for_reset(Duration::ZERO).await;
        }
        *self.dead_letter_failure.lock() = None;
    }

    fn must_keep_dead_letters(&self) -> bool {
        required_topic(&self.shared.image(), &self.key.group, self.at).is_some()
    }

    /// Writes as many dead letters as fit into one batch. Returns the outcome, and the last offset of the source
    /// partition to which the outcome applies.
    async fn write(&self, letters: &DeadLetters) -> (Offset, Result<(), DeadLetterError>) {
        match self.next_batch(letters).await {
            Ok((_, batch, last)) if batch.is_empty() => (last, Ok(())),
            Ok((to, batch, last)) => {
                let count = batch.record_count().unsigned_abs().into();
                let written = self.shared.dead_letters.produce(&to, batch.build(0, LeaderEpoch(-1))).await;
                (last, written.map(|()| self.outcomes.add_failed(Failure::DeadLetter, count, Instant::now())))
            }
            Err(error) => (letters.last, Err(error)),
        }
    }

    /// Builds the next batch of dead letters. Returns its destination, the batch, and the last offset of the source
    /// partition that it covers.
    async fn next_batch(&self, letters: &DeadLetters) -> Result<(Destination, BatchBuilder, Offset), DeadLetterError> {
        let topics = &self.shared.dead_letters;
        let to = topics.destination(&self.key.group, self.at.partition).await?;
        let (originals, mut last) = self.originals(letters).await?;
        let topic = name_of(&topics.peers.image(), self);
        let now = self.shared.replicas.wall_time().0;
        let compose = |offset: Offset, original: Option<&Record>| Record {
            timestamp: now,
            ..letter(&topic, self.at.partition, &self.key.group, letters, offset, original)
        };
        let limit = to.max_message_bytes.min(PORTION_BYTES);
        let mut batch = BatchBuilder::new(Compression::None);
        for (offset, original) in originals {
            let mut letter = compose(offset, original.as_ref().filter(|_| to.copies_records));
            if size_of(&letter) > to.max_message_bytes {
                // The dead-letter record is too large, so leave out the original key, value and headers. The
                // `__dlq.errors.*` headers still give the original record's topic, partition and offset.
                letter = compose(offset, None);
                let cause = format_args!("raise max.message.bytes of {}", to.name);
                self.shared.conditions.failed(&COPY_DEAD_LETTER, self.subject(), &cause);
            }
            if !batch.is_empty() && batch.uncompressed_size() + size_of(&letter) > limit {
                last = offset - 1;
                break;
            }
            batch.append_record(&letter);
        }
        Ok((to, batch, last))
    }

    /// Reads the original records that `letters` refers to. Returns the records and the last offset that the read
    /// covers. Share consumers acquire whole offset ranges, so `letters` may include transaction markers and offsets
    /// removed by compaction. The result omits such offsets.
    async fn originals(&self, letters: &DeadLetters) -> Result<(Vec<Original>, Offset), DeadLetterError> {
        let unreadable = |last: Offset| Ok(((letters.first..=last).map(|offset| (offset, None)).collect(), last));
        let count = usize::try_from(letters.last - letters.first + 1).unwrap_or(usize::MAX);
        let read = FetchRead {
            fetch_offset: letters.first,
            current_leader_epoch: Some(self.leader_epoch),
            last_fetched_epoch: None,
            max_bytes: PORTION_BYTES.min(count.saturating_mul(READ_BYTES_PER_RECORD)),
            at_least_one: true,
            isolation: Isolation::ReadUncommitted,
            allows_follower: false,
        };
        let fetched = match self.shared.replicas.await_fetch(self.at, read).await {
            Ok(fetched) if fetched.is_pending => {
                return Err(DeadLetterError::Retriable("the records are being read from object storage".to_owned()));
            }
            Ok(fetched) => fetched,
            // Retention has deleted the records below `start`. The rest of the range, if any, is read in the next call.
            Err(FetchError::OffsetOutOfRange { start, .. }) if letters.first < start => {
                return unreadable(letters.last.min(start - 1));
            }
            Err(FetchError::OffsetOutOfRange { .. }) => return unreadable(letters.last),
            // A retry cannot read a corrupt batch either, so write the dead letter without the original record.
            Err(FetchError::Corrupt) => return unreadable(letters.first),
            Err(error) => return Err(DeadLetterError::Retriable(format!("reading records: {}", error.error_code()))),
        };
        let found = batches(&fetched).map(|batches| originals_in(&batches, letters));
        match found {
            Ok((originals, last)) if last >= letters.first => Ok((originals, last)),
            _ => unreadable(letters.first),
        }
    }
}

/// Returns the data records of `batches` in the offset range of `letters`. Also returns the last offset of that range
/// that `batches` cover.
fn originals_in(batches: &[RecordBatch], letters: &DeadLetters) -> (Vec<Original>, Offset) {
    let mut originals = Vec::new();
    for batch in batches.iter().filter(|batch| !batch.is_control() && batch.base_offset() <= letters.last) {
        let mut next = letters.first.max(batch.base_offset());
        let last = letters.last.min(batch.last_offset());
        for record in batch.records() {
            match record {
                Ok(record) if record.offset > last => break,
                Ok(record) if record.offset < next => {}
                Ok(record) => {
                    next = record.offset + 1;
                    originals.push((record.offset, Some(record)));
                }
                Err(_) => originals.extend((next..=last).map(|offset| (offset, None))),
            }
        }
    }
    (originals, batches.last().map_or(letters.first - 1, |batch| batch.last_offset().min(letters.last)))
}

/// Returns the size in bytes of a batch that contains only `record`.
fn size_of(record: &Record) -> usize {
    BatchBuilder::new(Compression::None).append_record(record).uncompressed_size()
}

/// Builds a dead-letter record. The `__dlq.errors.*` headers are appended after the original record's headers.
fn letter(
    topic: &str,
    partition: i32,
    group: &str,
    letters: &DeadLetters,
    offset: Offset,
    original: Option<&Record>,
) -> Record {
    let reason = match letters.is_rejected {
        true => "Offset rejected by client.",
        false => "Offset delivery count exceeded the threshold.",
    };
    let own = [
        ("__dlq.errors.topic", topic.to_owned()),
        ("__dlq.errors.partition", partition.to_string()),
        ("__dlq.errors.offset", offset.to_string()),
        ("__dlq.errors.group", group.to_owned()),
        ("__dlq.errors.delivery.count", letters.deliveries.to_string()),
        ("__dlq.errors.message", reason.to_owned()),
    ];
    let own =
        own.map(|(key, value)| RecordHeader { key: Bytes::from_static(key.as_bytes()), value: Some(value.into()) });
    let headers = original.iter().flat_map(|record| record.headers.clone()).chain(own).collect();
    Record {
        offset,
        timestamp: 0,
        key: original.and_then(|record| record.key.clone()),
        value: original.and_then(|record| record.value.clone()),
        headers,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transaction_markers_and_compacted_offsets_are_no_dead_letters() {
        let batch = |mut builder: BatchBuilder, first| {
            builder.append(0, None, None, &[]).append(0, None, None, &[]);
            RecordBatch::parse(builder.build(first, LeaderEpoch(0))).unwrap()
        };
        let data = || BatchBuilder::new(Compression::None);
        let batches = [batch(data(), 0), batch(data().control(), 2), batch(data(), 6)];
        for (first, last, offsets, covered) in [(1, 6, vec![1, 6], 6), (2, 5, vec![], 5), (7, 9, vec![7], 7)] {
            let (originals, end) =
                originals_in(&batches, &DeadLetters { first, last, deliveries: 5, is_rejected: false });
            assert_eq!((Vec::from_iter(originals.iter().map(|(offset, _)| *offset)), end), (offsets, covered));
        }
    }

    #[test]
    fn letters_tell_where_the_record_is_and_why_it_was_given_up() {
        let letters = DeadLetters { first: 7, last: 9, deliveries: 5, is_rejected: false };
        let original = Record {
            offset: 8,
            timestamp: 1,
            key: Some("k".into()),
            value: None,
            headers: vec![RecordHeader { key: "trace".into(), value: Some("1".into()) }],
        };
        let copy = letter("orders", 3, "workers", &letters, 8, Some(&original));
        let texts: Vec<String> = copy
            .headers
            .iter()
            .map(|header| {
                let value = header.value.clone().unwrap_or_default();
                format!("{}={}", String::from_utf8_lossy(&header.key), String::from_utf8_lossy(&value))
            })
            .collect();
        assert_eq!(
            texts,
            [
                "trace=1",
                "__dlq.errors.topic=orders",
                "__dlq.errors.partition=3",
                "__dlq.errors.offset=8",
                "__dlq.errors.group=workers",
                "__dlq.errors.delivery.count=5",
                "__dlq.errors.message=Offset delivery count exceeded the threshold.",
            ]
        );
        assert_eq!((copy.key, copy.value), (Some("k".into()), None));
        let bare = letter("orders", 3, "workers", &DeadLetters { is_rejected: true, ..letters }, 8, None);
        assert_eq!((bare.headers.len(), bare.key), (6, None));
    }
}
