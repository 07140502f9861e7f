use crate::table::*;

settings! {
    OfNode:
    TRANSACTION_MAX_TIMEOUT_MS: i32 = "transaction.max.timeout.ms", int(1), "900000", AtStart, Live, Kafka;
        "Maximum transaction timeout that a producer may request."
    TRANSACTIONAL_IDS_MAX_BYTES: i64 = "transactional.ids.max.bytes", LONG, "-1", Running, Live WhereSet, Raftsman;
        "Memory budget for the transactional IDs that a broker coordinates. When it is full, new IDs are rejected. -1 \
         derives the budget from the memory limit."
    TRANSACTIONAL_ID_EXPIRATION_MS: i32 = "transactional.id.expiration.ms",
        int(1), "604800000", ClusterWide, Live, Kafka;
        "Idle time after which a transactional ID expires."
    TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS: i32 =
        "transaction.abort.timed.out.transaction.cleanup.interval.ms", int(1), "10000", AtStart, Idle, Kafka;
        "Interval between checks for timed-out transactions. Raftsman aborts each transaction as soon as it times out."
    TRANSACTION_REMOVE_EXPIRED_TRANSACTION_CLEANUP_INTERVAL_MS: i32 =
        "transaction.remove.expired.transaction.cleanup.interval.ms", int(1), "3600000", AtStart, Live, Kafka;
        "Interval between checks for expired transactional IDs."
    TRANSACTION_PARTITION_VERIFICATION_ENABLE: bool = "transaction.partition.verification.enable",
        BOOLEAN, "true", NotYet, Live, Kafka;
        "Verifies that a partition was added to a transaction before accepting the transaction's records."
    TRANSACTION_TWO_PHASE_COMMIT_ENABLE: bool = "transaction.two.phase.commit.enable",
        BOOLEAN, "false", AtStart, Idle, Kafka;
        "Lets transactions participate in an externally coordinated two-phase commit."
    TRANSACTION_STATE_LOG_NUM_PARTITIONS: i32 = "transaction.state.log.num.partitions",
        int(1), "50", AtStart, Live, Kafka;
        "Partition count of __transaction_state. Used only when the topic is created."
    TRANSACTION_STATE_LOG_REPLICATION_FACTOR: i16 = "transaction.state.log.replication.factor",
        short(1), "3", AtStart, Live, Kafka;
        "Replication factor of __transaction_state. Defaults to 1 in a single-node cluster."
    TRANSACTION_STATE_LOG_MIN_ISR: i32 = "transaction.state.log.min.isr", int(1), "2", AtStart, Live, Kafka;
        "min.insync.replicas of __transaction_state. The default is capped at the topic's replication factor."
    TRANSACTION_STATE_LOG_SEGMENT_BYTES: i32 = "transaction.state.log.segment.bytes",
        int(1), "104857600", AtStart, Live, Kafka;
        "Segment size of __transaction_state. Smaller segments speed up compaction and loading."
    TRANSACTION_STATE_LOG_LOAD_BUFFER_SIZE: i32 = "transaction.state.log.load.buffer.size",
        int(1), "5242880", AtStart, Idle, Kafka;
        "Read buffer size for loading __transaction_state."
    ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MS: i32 = "add.partitions.to.txn.retry.backoff.ms",
        int(1), "20", AtStart, Idle, Kafka;
        "Initial backoff before retrying AddPartitionsToTxn. Raftsman's coordinator delays its response instead."
    ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MAX_MS: i32 = "add.partitions.to.txn.retry.backoff.max.ms",
        int(0), "100", AtStart, Idle, Kafka;
        "Maximum backoff before retrying AddPartitionsToTxn."
}
