use std::time::Duration;

use raftsman_settings::{NodeSettings, default_from_settings, node};

/// Settings of transactions. Each field names its key in `server.properties`.
#[derive(Debug, Clone, PartialEq)]
pub struct TransactionCoordinatorConfig {
    /// `transaction.max.timeout.ms`: the longest timeout a client may ask for, in milliseconds.
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`: how long an unused transactional id is kept, in milliseconds.
    pub id_expiration_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`: how often expired ids are deleted.
    pub id_expiration_check_interval: Duration,
}

impl TransactionCoordinatorConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S) -> Result<TransactionCoordinatorConfig, S::Error> {
        Ok(TransactionCoordinatorConfig {
            max_timeout_ms: settings.number(node::TRANSACTION_MAX_TIMEOUT_MS)?,
            id_expiration_ms: settings.number(node::TRANSACTIONAL_ID_EXPIRATION_MS)?,
            id_expiration_check_interval: settings
                .interval(node::TRANSACTION_REMOVE_EXPIRED_TRANSACTION_CLEANUP_INTERVAL_MS),
        })
    }
}

default_from_settings!(TransactionCoordinatorConfig);
