use raftsman_coordinator::transactions::TransactionCoordinatorConfig;
use raftsman_settings::{NodeSettings, node};

/// The settings of transactions and of `__transaction_state`.
#[derive(Debug, Clone, PartialEq)]
pub struct TransactionConfig {
    pub coordinator: TransactionCoordinatorConfig,
    pub verifies_partitions: bool,
    pub topic_num_partitions: i32,
    pub topic_replication_factor: i16,
    pub topic_min_insync_replicas: i32,
    pub topic_segment_bytes: i32,
}

impl TransactionConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S) -> Result<TransactionConfig, S::Error> {
        Ok(TransactionConfig {
            coordinator: TransactionCoordinatorConfig::from_settings(settings)?,
            verifies_partitions: settings.flag(node::TRANSACTION_PARTITION_VERIFICATION_ENABLE),
            topic_num_partitions: settings.number(node::TRANSACTION_STATE_LOG_NUM_PARTITIONS)?,
            topic_replication_factor: settings.number(node::TRANSACTION_STATE_LOG_REPLICATION_FACTOR)?,
            topic_min_insync_replicas: settings.number(node::TRANSACTION_STATE_LOG_MIN_ISR)?,
            topic_segment_bytes: settings.number(node::TRANSACTION_STATE_LOG_SEGMENT_BYTES)?,
        })
    }
}
