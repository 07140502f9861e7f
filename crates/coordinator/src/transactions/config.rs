use std::time::Duration;

/// Settings of transactions. Each field names its key in `server.properties`; the defaults are Kafka's.
#[derive(Debug, Clone, PartialEq)]
pub struct TransactionsConfig {
    /// `transaction.max.timeout.ms`: the longest timeout a client may ask for, in milliseconds.
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`: how long an unused transactional id is kept, in milliseconds.
    pub id_expiration_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`: how often expired ids are deleted.
    pub id_expiration_check_interval: Duration,
}

impl Default for TransactionsConfig {
    fn default() -> TransactionsConfig {
        TransactionsConfig {
            max_timeout_ms: 900_000,
            id_expiration_ms: 604_800_000,
            id_expiration_check_interval: Duration::from_secs(3_600),
        }
    }
}
