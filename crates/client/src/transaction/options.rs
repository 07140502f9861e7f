use std::time::Duration;

use crate::ProducerOptions;

/// Transactional producer settings. The names in parentheses are those of Kafka's producer.
#[derive(Debug, Clone)]
pub struct TransactionOptions {
    /// The ID under which only the newest producer can write (`transactional.id`).
    pub transactional_id: String,
    /// How long a transaction may be open before its coordinator aborts it (`transaction.timeout.ms`).
    pub timeout: Duration,
    /// How records are sent. They are always idempotent and acknowledged by all in-sync replicas.
    pub producer: ProducerOptions,
}

impl Default for TransactionOptions {
    fn default() -> TransactionOptions {
        TransactionOptions {
            transactional_id: String::new(),
            timeout: Duration::from_secs(60),
            producer: ProducerOptions::default(),
        }
    }
}
