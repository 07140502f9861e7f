use crate::table::*;

settings! {
    OfNode:
    TRANSACTION_MAX_TIMEOUT_MS: i32 = "transaction.max.timeout.ms", int(1), "900000", AtStart, Live;
        "Longest timeout that a producer may ask for its transactions."
    TRANSACTIONAL_ID_EXPIRATION_MS: i32 = "transactional.id.expiration.ms", int(1), "604800000", AtStart, Live;
        "How long a transactional.id without transactions is remembered."
    TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS: i32 =
        "transaction.abort.timed.out.transaction.cleanup.interval.ms", int(1), "10000", AtStart, Idle;
        "Time between two searches for transactions that took too long. Here each is aborted when its time is over."
    TRANSACTION_REMOVE_EXPIRED_TRANSACTION_CLEANUP_INTERVAL_MS: i32 =
        "transaction.remove.expired.transaction.cleanup.interval.ms", int(1), "3600000", AtStart, Live;
        "Time between two searches for transactional.ids to forget."
    TRANSACTION_PARTITION_VERIFICATION_ENABLE: bool = "transaction.partition.verification.enable",
        BOOLEAN, "true", NotYet, Live;
        "Checks that a partition belongs to a transaction before it takes the transaction's records."
    TRANSACTION_TWO_PHASE_COMMIT_ENABLE: bool = "transaction.two.phase.commit.enable", BOOLEAN, "false", AtStart, Idle;
        "Lets transactions take part in a commit that another system decides about."
    TRANSACTION_STATE_LOG_NUM_PARTITIONS: i32 = "transaction.state.log.num.partitions", int(1), "50", AtStart, Live;
        "Partitions of __transaction_state. It counts when the topic is created."
    TRANSACTION_STATE_LOG_REPLICATION_FACTOR: i16 = "transaction.state.log.replication.factor",
        short(1), "3", AtStart, Live;
        "Replicas of each partition of __transaction_state. 1 unless set where a node is a cluster of its own."
    TRANSACTION_STATE_LOG_MIN_ISR: i32 = "transaction.state.log.min.isr", int(1), "2", AtStart, Live;
        "In-sync replicas that __transaction_state needs for writes. Unless set, at most the number of its replicas."
    TRANSACTION_STATE_LOG_SEGMENT_BYTES: i32 = "transaction.state.log.segment.bytes",
        int(1), "104857600", AtStart, Live;
        "Size of a segment of __transaction_state. Small ones are compacted, and loaded, sooner."
    TRANSACTION_STATE_LOG_LOAD_BUFFER_SIZE: i32 = "transaction.state.log.load.buffer.size",
        int(1), "5242880", AtStart, Idle;
        "Bytes of __transaction_state that are read at once while it is loaded."
    ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MS: i32 = "add.partitions.to.txn.retry.backoff.ms", int(1), "20", AtStart, Idle;
        "First pause before a partition is added to a transaction again. Here the coordinator answers when it is possible."
    ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MAX_MS: i32 = "add.partitions.to.txn.retry.backoff.max.ms",
        int(0), "100", AtStart, Idle;
        "Longest pause before a partition is added to a transaction again."
}
