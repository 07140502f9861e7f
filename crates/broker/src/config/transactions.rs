pub use raftsman_coordinator::transactions::TransactionsConfig;

/// The settings of transactions and of `__transaction_state`.
#[derive(Debug, Clone, PartialEq)]
pub struct TransactionConfig {
    /// The settings of the transaction coordinator's state machine.
    pub machine: TransactionsConfig,
    /// `transaction.partition.verification.enable`.
    pub verifies_partitions: bool,
    /// `transaction.state.log.num.partitions`.
    pub topic_num_partitions: i32,
    /// `transaction.state.log.replication.factor`.
    pub topic_replication_factor: i16,
    /// `transaction.state.log.min.isr`.
    pub topic_min_insync_replicas: i32,
    /// `transaction.state.log.segment.bytes`.
    pub topic_segment_bytes: i32,
}

impl Default for TransactionConfig {
    fn default() -> TransactionConfig {
        TransactionConfig {
            machine: TransactionsConfig::default(),
            verifies_partitions: true,
            topic_num_partitions: 50,
            topic_replication_factor: 3,
            topic_min_insync_replicas: 2,
            topic_segment_bytes: 104_857_600,
        }
    }
}
