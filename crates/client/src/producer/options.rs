use std::time::Duration;

use raftsman_records::Compression;

use crate::Partitioner;

/// Which replicas must have a record before it is acknowledged (`acks`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Acks {
    /// No replica: a record is treated as acknowledged once it is sent.
    None,
    /// Only the leader.
    Leader,
    /// All in-sync replicas.
    #[default]
    All,
}

impl Acks {
    /// The number on the wire.
    pub fn code(self) -> i16 {
        match self {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }
}

/// Producer settings. The names in parentheses are those of Kafka's producer.
#[derive(Debug, Clone)]
pub struct ProducerOptions {
    /// Which replicas must have a record (`acks`).
    pub acks: Acks,
    /// Whether brokers drop repeated batches (`enable.idempotence`); only with [`Acks::All`].
    pub is_idempotent: bool,
    /// The maximum batch size, in bytes before compression (`batch.size`).
    pub batch_bytes: usize,
    /// How long a batch waits for more records (`linger.ms`).
    pub linger: Duration,
    /// The codec (`compression.type`).
    pub compression: Compression,
    /// How long a record is retried before it fails (`delivery.timeout.ms`).
    pub delivery_timeout: Duration,
    /// How long a broker may wait for its replicas (`request.timeout.ms`).
    pub request_timeout: Duration,
    /// The maximum number of retries of a batch within the delivery timeout (`retries`).
    pub retries: u32,
    /// The largest record and batch, in bytes before compression (`max.request.size`).
    pub max_request_bytes: usize,
    pub partitioner: Partitioner,
}

impl ProducerOptions {
    /// A `batch_bytes` for bulk loads, just below a topic's default limit. A batch never waits to fill it.
    pub const LARGE_BATCH_BYTES: usize = 1_000_000;
}

impl Default for ProducerOptions {
    fn default() -> ProducerOptions {
        ProducerOptions {
            acks: Acks::All,
            is_idempotent: true,
            batch_bytes: 16_384,
            linger: Duration::ZERO,
            compression: Compression::None,
            delivery_timeout: Duration::from_secs(120),
            request_timeout: Duration::from_secs(30),
            retries: u32::MAX,
            max_request_bytes: usize::MAX,
            partitioner: Partitioner::default(),
        }
    }
}
