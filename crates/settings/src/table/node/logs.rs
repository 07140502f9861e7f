use crate::table::*;

settings! {
    OfNode:
    LOG_RETENTION_CHECK_INTERVAL_MS: i64 = "log.retention.check.interval.ms", long(1), "300000", AtStart, Live, Kafka;
        "Interval between checks for segments that exceed retention. At least 50."
    LOG_CLEANER_ENABLE: bool = "log.cleaner.enable", BOOLEAN, "true", AtStart, Live, Kafka;
        "Enables log compaction. If false, compacted topics, including __consumer_offsets, grow without limit."
    LOG_CLEANER_THREADS: i32 = "log.cleaner.threads", int(0), "1", Running, Live, Kafka;
        "Threads that compact logs."
    LOG_CLEANER_DEDUPE_BUFFER_SIZE: i64 = "log.cleaner.dedupe.buffer.size", LONG, "134217728", Running, Live, Kafka;
        "Total memory for key deduplication during log compaction. The default is lower with less than 2 GiB of memory, \
         and 1/32 of the memory above 4 GiB, up to 2 GiB."
    LOG_CLEANER_IO_BUFFER_SIZE: i32 = "log.cleaner.io.buffer.size", int(0), "524288", Running, Live, Kafka;
        "Total memory for I/O buffers during log compaction."
    LOG_CLEANER_IO_BUFFER_LOAD_FACTOR: f64 = "log.cleaner.io.buffer.load.factor", DOUBLE, "0.9", Running, Live, Kafka;
        "Maximum load factor of the log cleaner's deduplication buffer, from 0 to 1."
    LOG_CLEANER_IO_MAX_BYTES_PER_SECOND: f64 = "log.cleaner.io.max.bytes.per.second",
        DOUBLE, "1.7976931348623157E308", Running, Live, Kafka;
        "Limit on the total read and write rate of log compaction."
    LOG_CLEANER_BACKOFF_MS: i64 = "log.cleaner.backoff.ms", long(0), "15000", Running, Live, Kafka;
        "How long the log cleaner sleeps when no log needs compaction."
    LOG_QUARANTINE_RETENTION_MS: i64 = "log.quarantine.retention.ms",
        long(0), "604800000", AtStart, Live WhereSet, Raftsman;
        "How long a broker keeps corrupt replicas that it has replaced, and committed records that it has truncated."
    LOG_REPAIR_MAX_SEGMENTS_PER_DAY: i32 = "log.repair.max.segments.per.day",
        int(1), "50", AtStart, Live WhereSet, Raftsman;
        "Maximum segment repairs in a log directory within a day. The next corrupt segment takes the directory \
         offline, unless its partition has no other in-sync replica."
    LOG_SCRUB_INTERVAL_MS: i64 = "log.scrub.interval.ms", long(-1), "1209600000", Running, Live WhereSet, Raftsman;
        "Period in which the scrubber reads and checks all segments of a log directory. At least 1000; -1 disables \
         scrubbing."
    LOG_SCRUB_MAX_BYTES_PER_SECOND: i64 = "log.scrub.max.bytes.per.second",
        long(65536), "2097152", Running, Live WhereSet, Raftsman;
        "Limit on the scrubber's read rate in each log directory. The limit applies even if a full scrub then takes \
         longer than log.scrub.interval.ms."
    LOG_FLUSH_OFFSET_CHECKPOINT_INTERVAL_MS: i32 = "log.flush.offset.checkpoint.interval.ms",
        int(0), "60000", AtStart, Idle, Kafka;
        "Interval between checkpoints of log recovery points."
    LOG_FLUSH_START_OFFSET_CHECKPOINT_INTERVAL_MS: i32 = "log.flush.start.offset.checkpoint.interval.ms",
        int(0), "60000", AtStart, Idle, Kafka;
        "Interval between checkpoints of log start offsets."
    LOG_INITIAL_TASK_DELAY_MS: i64 = "log.initial.task.delay.ms", long(0), "30000", AtStart, Idle WhereSet, Kafka;
        "Delay between startup and the first log maintenance tasks; for tests."
    PRODUCER_IDS_MAX_BYTES: i64 = "producer.ids.max.bytes", LONG, "-1", Running, Live WhereSet, Raftsman;
        "Memory budget for the producer IDs of all partitions of a broker. When it is full, the least recently active \
         IDs are evicted. -1 derives the budget from the memory limit."
    PRODUCER_ID_EXPIRATION_MS: i32 = "producer.id.expiration.ms", int(1), "86400000", Running, Live, Kafka;
        "Idle time after which a partition expires a producer ID."
    PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS: i32 = "producer.id.expiration.check.interval.ms",
        int(1), "600000", AtStart, Live, Kafka;
        "Interval between checks for expired producer IDs."
    DELETE_RECORDS_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "delete.records.purgatory.purge.interval.requests",
        INT, "1", AtStart, Idle, Kafka;
        "Number of completed DeleteRecords requests between purges of the purgatory."
    FETCH_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "fetch.purgatory.purge.interval.requests",
        INT, "1000", AtStart, Idle, Kafka;
        "Number of completed Fetch requests between purges of the purgatory."
    PRODUCER_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "producer.purgatory.purge.interval.requests",
        INT, "1000", AtStart, Idle, Kafka;
        "Number of completed Produce requests between purges of the purgatory."
    FETCH_MAX_BYTES: i32 = "fetch.max.bytes", int(1024), "57671680", AtStart, Live, Kafka;
        "Maximum record bytes in a Fetch response. A single larger batch is still returned."
    FETCH_ZERO_COPY_ENABLE: bool = "fetch.zero.copy.enable", BOOLEAN, "true", AtStart, Live WhereSet, Raftsman;
        "Whether Fetch responses without TLS send recently written or verified batches directly from the page cache."
    MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS: i32 = "max.incremental.fetch.session.cache.slots",
        int(0), "1000", AtStart, Live, Kafka;
        "Maximum incremental fetch sessions. Clients without a session send full Fetch requests, which cost more."
    MAX_REQUEST_PARTITION_SIZE_LIMIT: i32 = "max.request.partition.size.limit", int(1), "2000", AtStart, Idle, Kafka;
        "Maximum partitions in a DescribeTopicPartitions response."
}
