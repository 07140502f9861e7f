//! Encodes the records of one coordinator operation (a state machine step) as batches, for an atomic write if possible.
//!
//! A batch is atomic in replication and recovery, so the records go into one batch, which is compressed if necessary.
//! Records that exceed the batch size limit even when compressed are split into several batches. After a failover, the
//! new leader may have only the first of these batches. State machines therefore write the record that completes a
//! change last.

use bytes::Bytes;
use raftsman_coordinator::runtime::{Record, TransactionalProducer};
use raftsman_metadata::{MetadataImage, StaticSettings};
use raftsman_protocol::EncodeError;
use raftsman_records::{BATCH_HEADER_BYTES, BatchBuilder, Compression, DEFAULT_MAX_DECOMPRESSED_BYTES, NO_SEQUENCE};
use raftsman_settings::node;
use raftsman_types::{BrokerId, LeaderEpoch, WallTime};

/// The maximum encoded size of a record in a batch, excluding its key and value.
const RECORD_OVERHEAD: usize = 32;

/// The size limits, in bytes, for writes to a coordinator's topic.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub batch: usize,
    /// The maximum size of one append, which has to fit into a segment.
    pub append: usize,
}

impl Limits {
    /// The topic's effective limits on this broker. `message_max_bytes` is the value in `server.properties`.
    pub fn of(topic: &str, image: &MetadataImage, broker: BrokerId, message_max_bytes: usize) -> Limits {
        let file = StaticSettings::from([(node::MESSAGE_MAX_BYTES.to_string(), message_max_bytes.to_string())]);
        // An invalid setting is not reported here, because the replicas already report it.
        let Ok(config) = image.topic_config(topic, Some(broker), &file) else {
            return Limits { batch: message_max_bytes, append: usize::MAX };
        };
        let [batch, append] =
            [config.max_message_bytes, config.segment_bytes].map(|bytes| usize::try_from(bytes).unwrap_or(0));
        Limits { batch: batch.min(append), append }
    }

    /// Returns the maximum combined size of one record's key and value.
    pub fn record(self) -> usize {
        self.batch.saturating_sub(BATCH_HEADER_BYTES + RECORD_OVERHEAD)
    }
}

/// Why the records of one coordinator operation cannot be written. None of them reaches the log.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unwritable {
    #[error(transparent)]
    Format(#[from] EncodeError),
    #[error("a record of {bytes} bytes exceeds the limit of {limit}; raise the topic's max.message.bytes")]
    TooLarge { bytes: usize, limit: usize },
}

/// Encodes the records as batches, which are transactional if `transaction` is given. Returns one buffer per log
/// append. There are several buffers only if the batches might not fit into one segment.
pub(super) fn encode<R: Record>(
    records: &[R],
    transaction: Option<TransactionalProducer>,
    now: WallTime,
    limits: Limits,
) -> Result<Vec<Bytes>, Unwritable> {
    let encoded = records.iter().map(R::encode).collect::<Result<Vec<_>, _>>()?;
    let mut batches = Vec::new();
    let mut batch = empty(Compression::None, transaction);
    for (key, value) in &encoded {
        let bytes = key.len() + value.as_ref().map_or(0, Bytes::len) + RECORD_OVERHEAD;
        if !batch.is_empty() && batch.uncompressed_size() + bytes > limits.batch {
            batches.push(finish(&std::mem::replace(&mut batch, empty(Compression::None, transaction))));
        }
        batch.append(now.0, Some(key), value.as_deref(), &[]);
        if batch.uncompressed_size() > limits.batch {
            return Err(Unwritable::TooLarge { bytes: batch.uncompressed_size(), limit: limits.batch });
        }
    }
    batches.push(finish(&batch));
    if batches.len() == 1 {
        return Ok(batches);
    }
    if let Some(whole) = compress(&encoded, transaction, now).filter(|whole| whole.len() <= limits.batch) {
        return Ok(vec![whole]);
    }
    let per_append = limits.append / limits.batch;
    Ok(batches.chunks(per_append).map(|batches| Bytes::from(batches.concat())).collect())
}

/// Encodes the records as one compressed batch. `None` if they exceed the readers' decompression limit.
fn compress(
    records: &[(Bytes, Option<Bytes>)],
    transaction: Option<TransactionalProducer>,
    now: WallTime,
) -> Option<Bytes> {
    let mut whole = empty(Compression::Zstd, transaction);
    for (key, value) in records {
        whole.append(now.0, Some(key), value.as_deref(), &[]);
        if whole.uncompressed_size() > DEFAULT_MAX_DECOMPRESSED_BYTES {
            return None;
        }
    }
    Some(finish(&whole))
}

fn empty(compression: Compression, transaction: Option<TransactionalProducer>) -> BatchBuilder {
    let batch = BatchBuilder::new(compression);
    match transaction {
        None => batch,
        // Coordinator batches have no sequence numbers.
        Some(producer) => batch.producer(producer.id, producer.epoch, NO_SEQUENCE).transactional(true),
    }
}

/// Builds the batch with a placeholder base offset and leader epoch, which the log overwrites on append.
fn finish(batch: &BatchBuilder) -> Bytes {
    batch.build(0, LeaderEpoch::NONE)
}
