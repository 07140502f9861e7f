use crate::table::*;

settings! {
    OfNode:
    LOG_RETENTION_CHECK_INTERVAL_MS: i64 = "log.retention.check.interval.ms", long(1), "300000", AtStart, Live;
        "Time between two searches for segments that are too old or too many. At least 50."
    LOG_CLEANER_ENABLE: bool = "log.cleaner.enable", BOOLEAN, "true", AtStart, Live;
        "Compacts topics with cleanup.policy=compact. Without it they only grow, __consumer_offsets among them."
    LOG_CLEANER_THREADS: i32 = "log.cleaner.threads", int(0), "1", Running, Live;
        "Threads that compact logs."
    LOG_CLEANER_DEDUPE_BUFFER_SIZE: i64 = "log.cleaner.dedupe.buffer.size", LONG, "134217728", Running, Live;
        "Memory for the keys of the logs being compacted, over all threads."
    LOG_CLEANER_IO_BUFFER_SIZE: i32 = "log.cleaner.io.buffer.size", int(0), "524288", Running, Live;
        "Memory for reading and writing while logs are compacted, over all threads."
    LOG_CLEANER_IO_BUFFER_LOAD_FACTOR: f64 = "log.cleaner.io.buffer.load.factor", DOUBLE, "0.9", Running, Live;
        "How full the memory for keys may get, from 0 to 1."
    LOG_CLEANER_IO_MAX_BYTES_PER_SECOND: f64 = "log.cleaner.io.max.bytes.per.second",
        DOUBLE, "1.7976931348623157E308", Running, Live;
        "Bytes that compaction may read and write in a second, over all threads."
    LOG_CLEANER_BACKOFF_MS: i64 = "log.cleaner.backoff.ms", long(0), "15000", Running, Live;
        "Pause when no log needs compaction."
    LOG_FLUSH_OFFSET_CHECKPOINT_INTERVAL_MS: i32 = "log.flush.offset.checkpoint.interval.ms",
        int(0), "60000", AtStart, Idle;
        "Time between two notes of how far logs are flushed."
    LOG_FLUSH_START_OFFSET_CHECKPOINT_INTERVAL_MS: i32 = "log.flush.start.offset.checkpoint.interval.ms",
        int(0), "60000", AtStart, Idle;
        "Time between two notes of where logs begin."
    LOG_INITIAL_TASK_DELAY_MS: i64 = "log.initial.task.delay.ms", long(0), "30000", AtStart, Idle WhereSet;
        "Time from the start to the first upkeep of logs; for tests."
    PRODUCER_ID_EXPIRATION_MS: i32 = "producer.id.expiration.ms", int(1), "86400000", Running, Live;
        "How long a partition remembers an idempotent producer that no longer writes."
    PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS: i32 = "producer.id.expiration.check.interval.ms",
        int(1), "600000", AtStart, Live;
        "Time between two searches for producers to forget."
    DELETE_RECORDS_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "delete.records.purgatory.purge.interval.requests",
        INT, "1", AtStart, Idle;
        "Finished DeleteRecords requests that may pile up before they are cleared away."
    FETCH_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "fetch.purgatory.purge.interval.requests",
        INT, "1000", AtStart, Idle;
        "Finished Fetch requests that may pile up before they are cleared away."
    PRODUCER_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "producer.purgatory.purge.interval.requests",
        INT, "1000", AtStart, Idle;
        "Finished Produce requests that may pile up before they are cleared away."
    FETCH_MAX_BYTES: i32 = "fetch.max.bytes", int(1024), "57671680", AtStart, Live;
        "Most bytes of records in one answer to a Fetch. A single larger batch still goes out."
    MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS: i32 = "max.incremental.fetch.session.cache.slots",
        int(0), "1000", AtStart, Live;
        "Clients that need not name all their partitions with each Fetch. Others do, which costs more."
    MAX_REQUEST_PARTITION_SIZE_LIMIT: i32 = "max.request.partition.size.limit", int(1), "2000", AtStart, Idle;
        "Most partitions in one answer to DescribeTopicPartitions."
}
