use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use raftsman_protocol::messages::transaction_log_record::{
    DeferredMarkersSchema, PartitionsSchema, TopicIdSchema, TransactionLogKey, TransactionLogValue,
};
use raftsman_protocol::{EncodeError, Message, Reader, Str};
use raftsman_types::{ProducerEpoch, ProducerId, TopicId};

use super::{DeferredMarkers, Partition, Status, Transaction};
use crate::runtime::{self, RecordError, TransactionEnd, TransactionalProducer, read_versioned, versioned};

const KEY: i16 = 0;
/// The newest value version without tagged fields.
const PLAIN_VALUE: i16 = 0;
const TAGGED_VALUE: i16 = 1;
/// The `client_transaction_version` of clients that get a new epoch for each transaction.
const EPOCH_BUMPING_CLIENT: i16 = 2;

/// One record of `__transaction_state`: a transactional id, and the state of its transaction.
/// `None` is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    pub id: Str,
    /// The new state of the transactional id.
    pub value: Option<Arc<Transaction>>,
    /// Whether to write the value without tagged fields, so that a migrated cluster can roll back to a Kafka version
    /// that cannot read tagged fields. Such a value lacks the deferred markers and the previous epoch. After loading
    /// it, a coordinator does not recognize retries that use the previous epoch, as in Kafka 3.
    pub omits_tags: bool,
}

impl runtime::Record for Record {
    type Key = Str;
    type Subject = Str;

    fn key(&self) -> Str {
        self.id.clone()
    }

    fn subject(&self) -> Str {
        self.id.clone()
    }

    /// Encodes the value in the lowest version that can hold all its fields.
    fn encode(&self) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let key = versioned(&TransactionLogKey { transactional_id: self.id.clone() }, KEY)?;
        let value = self.value.as_ref().map(|transaction| {
            let value = to_value(transaction);
            if self.omits_tags {
                return versioned(&without_tags(value), PLAIN_VALUE);
            }
            let is_plain = transaction.previous.is_none()
                && transaction.next_producer_id.is_none()
                && transaction.topic_ids.is_empty()
                && transaction.deferred.is_empty()
                && value.client_transaction_version == 0;
            versioned(&value, if is_plain { PLAIN_VALUE } else { TAGGED_VALUE })
        });
        Ok((key, value.transpose()?))
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordError> {
        let mut key = Reader::new(key);
        let version = key.i16()?;
        if version != KEY {
            return Err(RecordError::UnknownType(version));
        }
        let id = TransactionLogKey::decode(&mut key, version)?.transactional_id.detached();
        let value = match value {
            Some(bytes) => from_value(read_versioned(bytes, "transaction")?)?,
            None => None,
        };
        Ok(Some(Record { id, value: value.map(Arc::new), omits_tags: false }))
    }
}

/// An upper bound for the size of a transaction's record in bytes, whatever its status.
pub(super) fn record_bytes(id: &Str, transaction: &Transaction) -> usize {
    const FIXED: usize = 96;
    const PER_TOPIC: usize = 8;
    const PER_TOPIC_ID: usize = 24;
    const PER_DEFERRED: usize = 48;
    let topics: BTreeSet<&Str> = transaction.partitions.iter().map(|(topic, _)| topic).collect();
    let names: usize = topics.into_iter().map(|topic| topic.len() + PER_TOPIC).sum();
    let deferred_bytes = |partitions: usize| PER_DEFERRED + partitions * size_of::<i32>();
    let deferred: usize = transaction.deferred.iter().map(|markers| deferred_bytes(markers.partitions.len())).sum();
    // If a topic is deleted during the transaction, its markers are deferred and stored in the record. Reserve space
    // for that case for every topic.
    let id_bytes = |(name, _): &(Str, TopicId)| {
        name.len() + PER_TOPIC_ID + deferred_bytes(transaction.partitions_of(name).count())
    };
    let ids: usize = transaction.topic_ids.iter().map(id_bytes).sum();
    FIXED + id.len() + names + deferred + ids + transaction.partitions.len() * size_of::<i32>()
}

fn to_value(transaction: &Transaction) -> TransactionLogValue {
    let mut topics: BTreeMap<&Str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in &transaction.partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    let topic = |(topic, partition_ids): (&Str, Vec<i32>)| PartitionsSchema { topic: topic.clone(), partition_ids };
    let topic_id = |(topic, id): &(Str, TopicId)| TopicIdSchema { topic: topic.clone(), topic_id: id.0 };
    let previous = transaction.previous.unwrap_or(TransactionalProducer::NONE);
    TransactionLogValue {
        producer_id: transaction.producer.id.0,
        previous_producer_id: previous.id.0,
        next_producer_id: transaction.next_producer_id.unwrap_or(ProducerId::NONE).0,
        producer_epoch: transaction.producer.epoch.0,
        next_producer_epoch: ProducerEpoch::NONE.0,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: status_number(transaction.status),
        // Kafka writes and expects null partitions in the Empty state.
        transaction_partitions: (transaction.status != Status::Empty).then(|| topics.into_iter().map(topic).collect()),
        transaction_last_update_timestamp_ms: transaction.updated_ms,
        transaction_start_timestamp_ms: transaction.started_ms,
        client_transaction_version: if transaction.bumps_epoch { EPOCH_BUMPING_CLIENT } else { 0 },
        last_producer_epoch: previous.epoch.0,
        topic_ids: transaction.topic_ids.iter().map(topic_id).collect(),
        deferred_markers: transaction.deferred.iter().map(deferred_to_value).collect(),
    }
}

fn deferred_to_value(markers: &DeferredMarkers) -> DeferredMarkersSchema {
    DeferredMarkersSchema {
        topic_id: markers.topic_id.0,
        partition_ids: markers.partitions.iter().copied().collect(),
        producer_id: markers.producer.id.0,
        producer_epoch: markers.producer.epoch.0,
        committed: markers.end == TransactionEnd::Committed,
        bumps_epoch: markers.bumps_epoch,
    }
}

fn deferred_from_value(value: &DeferredMarkersSchema) -> DeferredMarkers {
    DeferredMarkers {
        topic_id: TopicId(value.topic_id),
        partitions: value.partition_ids.iter().copied().collect(),
        producer: TransactionalProducer {
            id: ProducerId(value.producer_id),
            epoch: ProducerEpoch(value.producer_epoch),
        },
        end: if value.committed { TransactionEnd::Committed } else { TransactionEnd::Aborted },
        bumps_epoch: value.bumps_epoch,
    }
}

fn without_tags(value: TransactionLogValue) -> TransactionLogValue {
    TransactionLogValue {
        previous_producer_id: ProducerId::NONE.0,
        next_producer_id: ProducerId::NONE.0,
        client_transaction_version: 0,
        last_producer_epoch: ProducerEpoch::NONE.0,
        topic_ids: Vec::new(),
        deferred_markers: Vec::new(),
        ..value
    }
}

/// Converts a record value to a transaction. Returns `None` for the state Dead, in which Kafka was about to delete the
/// transactional id.
fn from_value(value: TransactionLogValue) -> Result<Option<Transaction>, RecordError> {
    let Some(status) = status(value.transaction_status)? else { return Ok(None) };
    let bumps_epoch = value.client_transaction_version >= EPOCH_BUMPING_CLIENT;
    let producer =
        TransactionalProducer { id: ProducerId(value.producer_id), epoch: ProducerEpoch(value.producer_epoch) };
    let partitions: BTreeSet<Partition> = value.transaction_partitions.iter().flatten().flat_map(partitions).collect();
    Ok(Some(Transaction {
        status,
        producer,
        previous: previous(&value, producer, status),
        next_producer_id: (value.next_producer_id >= 0).then_some(ProducerId(value.next_producer_id)),
        partitions,
        topic_ids: value.topic_ids.iter().map(|entry| (entry.topic.detached(), TopicId(entry.topic_id))).collect(),
        deferred: value.deferred_markers.iter().map(deferred_from_value).collect(),
        timeout_ms: value.transaction_timeout_ms,
        started_ms: value.transaction_start_timestamp_ms,
        updated_ms: value.transaction_last_update_timestamp_ms,
        bumps_epoch,
    }))
}

fn partitions(topic: &PartitionsSchema) -> impl Iterator<Item = Partition> {
    let name = topic.topic.detached();
    topic.partition_ids.iter().map(move |partition| (name.clone(), *partition))
}

/// Returns the client's previous producer id and epoch, if known. Kafka before 4.4 does not store the previous epoch,
/// but it can be derived if ending the transaction bumped the epoch.
fn previous(
    value: &TransactionLogValue,
    producer: TransactionalProducer,
    status: Status,
) -> Option<TransactionalProducer> {
    if value.previous_producer_id < 0 {
        // Kafka 4.0 does not store the producer id and epoch from before the epoch bump. After a commit they can be
        // derived, because the client must have requested the commit with the preceding epoch. After an abort they
        // cannot: the coordinator may have aborted to fence the client, whose request must then not count as a retry.
        let is_commit = matches!(status, Status::Ending(end) | Status::Ended(end) if end == TransactionEnd::Committed);
        let is_bumped = value.client_transaction_version >= EPOCH_BUMPING_CLIENT && producer.epoch.0 > 0;
        let before = || TransactionalProducer { epoch: ProducerEpoch(producer.epoch.0 - 1), ..producer };
        return (is_commit && is_bumped && producer.id.0 >= 0).then(before);
    }
    let id = ProducerId(value.previous_producer_id);
    let has_ended = matches!(status, Status::Ending(_) | Status::Ended(_));
    let epoch = match value.last_producer_epoch {
        epoch if epoch >= 0 => epoch,
        _ if value.client_transaction_version < EPOCH_BUMPING_CLIENT || !has_ended => return None,
        _ if producer.epoch.0 > 0 => producer.epoch.0 - 1,
        _ => i16::MAX - 1,
    };
    Some(TransactionalProducer { id, epoch: ProducerEpoch(epoch) })
}

fn status_number(status: Status) -> i8 {
    match status {
        Status::Empty => 0,
        Status::Ongoing => 1,
        Status::Ending(TransactionEnd::Committed) => 2,
        Status::Ending(TransactionEnd::Aborted) => 3,
        Status::Ended(TransactionEnd::Committed) => 4,
        Status::Ended(TransactionEnd::Aborted) => 5,
    }
}

fn status(number: i8) -> Result<Option<Status>, RecordError> {
    Ok(Some(match number {
        0 => Status::Empty,
        1 => Status::Ongoing,
        2 => Status::Ending(TransactionEnd::Committed),
        // Status 7 is Kafka's PrepareEpochFence: the epoch was bumped to fence the producer, and the transaction must
        // be aborted.
        3 | 7 => Status::Ending(TransactionEnd::Aborted),
        4 => Status::Ended(TransactionEnd::Committed),
        5 => Status::Ended(TransactionEnd::Aborted),
        // 6 is Kafka's state Dead.
        6 => return Ok(None),
        number => return Err(RecordError::UnknownStatus { kind: "transaction", number }),
    }))
}

#[cfg(test)]
mod tests;
