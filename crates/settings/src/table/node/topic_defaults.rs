use crate::table::*;

settings! {
    OfNode:
    AUTO_CREATE_TOPICS_ENABLE: bool = "auto.create.topics.enable", BOOLEAN, "true", AtStart, Live, Kafka;
        "Automatically creates a missing topic when a client requests it."
    DELETE_TOPIC_ENABLE: bool = "delete.topic.enable", BOOLEAN, "true", AtStart, Live, Kafka;
        "Whether topics may be deleted."
    DELETED_TOPIC_RETENTION_MS: i64 = "deleted.topic.retention.ms", long(0), "3600000", AtStart, Live, Raftsman;
        "How long raftsman topics undelete can recover a deleted topic; 0 disables recovery. The active controller's \
         value applies. Brokers remove the files earlier if disk space runs low."
    NUM_PARTITIONS: i32 = "num.partitions", int(1), "1", AtStart, Live, Kafka;
        "Default partition count of new topics."
    DEFAULT_REPLICATION_FACTOR: i32 = "default.replication.factor", INT, "1", AtStart, Live, Kafka;
        "Default replication factor of new topics. Defaults to 3 with three or more brokers, except after a takeover \
         from Kafka."
    MIN_INSYNC_REPLICAS: i32 = "min.insync.replicas", int(1), "1", ClusterWide, Live, Kafka;
        "Default minimum ISR size for writes with acks=all. Defaults to 2 for partitions with three or more replicas, \
         except after a takeover from Kafka. If no dynamic value is set, the highest value in any node's \
         server.properties applies."
    UNCLEAN_LEADER_ELECTION_ENABLE: bool = "unclean.leader.election.enable", BOOLEAN, "false", ClusterWide, Live, Kafka;
        "Topic default for whether an out-of-sync replica may become leader as a last resort, which can lose \
         acknowledged records."
    UNCLEAN_LEADER_ELECTION_INTERVAL_MS: i64 = "unclean.leader.election.interval.ms",
        long(1), "300000", AtStart, Idle WhereSet, Kafka;
        "Interval between checks for partitions that need an unclean election."
    LEADER_PREFERRED_RACKS: PreferredRacks = "leader.preferred.racks", LIST, "", OnlyRunning, Live WhereSet, Raftsman;
        "Cluster-wide default for the topic setting leader.preferred.racks. It also applies to the internal topics."
    COMPRESSION_TYPE: String = "compression.type", CODEC, "producer", Running, Live, Kafka;
        "Default compression codec of topics. The value producer retains the producer's codec."
    COMPRESSION_GZIP_LEVEL: i32 = "compression.gzip.level", int_to(-1, 9), "-1", Running, Live, Kafka;
        "Default compression level for gzip on the broker; -1 is the codec's default."
    COMPRESSION_LZ4_LEVEL: i32 = "compression.lz4.level", int_to(1, 17), "9", Running, Live, Kafka;
        "Default compression level for lz4 on the broker."
    COMPRESSION_ZSTD_LEVEL: i32 = "compression.zstd.level", int_to(-131_072, 22), "3", Running, Live, Kafka;
        "Default compression level for zstd on the broker."
    LOG_DURABILITY: Durability = "log.durability",
        one_of(&["flushed", "written"]), "flushed", ClusterWide, Live WhereSet, Raftsman;
        "Default durability of writes with acks=all: flushed (on disk, as after fsync) or written (in the page \
         cache) on every in-sync replica."
    LOG_CLEANUP_POLICY: CleanupPolicy = "log.cleanup.policy",
        list_of(&["compact", "delete"]), "delete", Running, Live, Kafka;
        "Default for the topic setting cleanup.policy."
    LOG_RETENTION_HOURS: i32 = "log.retention.hours", INT, "168", Running, Live, Kafka;
        "Default for the topic setting retention.ms, in hours. Negative is unlimited; 0 is not allowed."
    LOG_RETENTION_MINUTES: i32 = "log.retention.minutes", INT, none, Running, Live, Kafka;
        "Default for the topic setting retention.ms, in minutes. Overrides log.retention.hours; 0 is not allowed."
    LOG_RETENTION_MS: i64 = "log.retention.ms", LONG, none, Running, Live, Kafka;
        "Default for the topic setting retention.ms. Overrides log.retention.minutes; 0 is not allowed."
    LOG_RETENTION_BYTES: i64 = "log.retention.bytes", LONG, "-1", Running, Live, Kafka;
        "Default for the topic setting retention.bytes."
    LOG_SEGMENT_BYTES: i32 = "log.segment.bytes", int(1_048_576), "1073741824", Running, Live, Kafka;
        "Default for the topic setting segment.bytes."
    LOG_ROLL_HOURS: i32 = "log.roll.hours", int(1), "168", Running, Live, Kafka;
        "Default for the topic setting segment.ms, in hours."
    LOG_ROLL_MS: i64 = "log.roll.ms", LONG, none, Running, Live, Kafka;
        "Default for the topic setting segment.ms. Overrides log.roll.hours."
    LOG_ROLL_JITTER_HOURS: i32 = "log.roll.jitter.hours", int(0), "0", Running, Live, Kafka;
        "Default for the topic setting segment.jitter.ms, in hours."
    LOG_ROLL_JITTER_MS: i64 = "log.roll.jitter.ms", LONG, none, Running, Live, Kafka;
        "Default for the topic setting segment.jitter.ms. Overrides log.roll.jitter.hours."
    LOG_SEGMENT_DELETE_DELAY_MS: i64 = "log.segment.delete.delay.ms", long(0), "60000", Running, Live, Kafka;
        "Default for the topic setting file.delete.delay.ms."
    LOG_INDEX_INTERVAL_BYTES: i32 = "log.index.interval.bytes", int(0), "4096", Running, Live, Kafka;
        "Default for the topic setting index.interval.bytes."
    LOG_INDEX_SIZE_MAX_BYTES: i32 = "log.index.size.max.bytes", int(4), "10485760", Running, Live, Kafka;
        "Default for the topic setting segment.index.bytes."
    LOG_PREALLOCATE: bool = "log.preallocate", BOOLEAN, "false", Running, Live, Kafka;
        "Default for the topic setting preallocate."
    LOG_FLUSH_INTERVAL_MESSAGES: i64 = "log.flush.interval.messages",
        long(1), "9223372036854775807", Running, Live, Kafka;
        "Default for the topic setting flush.messages."
    LOG_FLUSH_INTERVAL_MS: i64 = "log.flush.interval.ms", LONG, none, Running, Live, Kafka;
        "Default for the topic setting flush.ms."
    LOG_FLUSH_SCHEDULER_INTERVAL_MS: i64 = "log.flush.scheduler.interval.ms",
        LONG, "9223372036854775807", Running, Live, Kafka;
        "Default for the topic setting flush.ms where log.flush.interval.ms is not set."
    LOG_MESSAGE_TIMESTAMP_TYPE: TimestampType = "log.message.timestamp.type",
        one_of(&["CreateTime", "LogAppendTime"]), "CreateTime", Running, Live, Kafka;
        "Default for the topic setting message.timestamp.type."
    LOG_MESSAGE_TIMESTAMP_BEFORE_MAX_MS: i64 = "log.message.timestamp.before.max.ms",
        long(0), "9223372036854775807", Running, Live, Kafka;
        "Default for the topic setting message.timestamp.before.max.ms."
    LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS: i64 = "log.message.timestamp.after.max.ms",
        long(0), "3600000", Running, Live, Kafka;
        "Default for the topic setting message.timestamp.after.max.ms."
    LOG_MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS: i64 = "log.message.timestamp.difference.max.ms",
        LONG, "9223372036854775807", Running, Live WhereSet, Kafka;
        "Default for the topic setting message.timestamp.difference.max.ms."
    LOG_MESSAGE_DOWNCONVERSION_ENABLE: bool = "log.message.downconversion.enable",
        BOOLEAN, "true", Running, Live WhereSet, Kafka;
        "Default for the topic setting message.downconversion.enable."
    LOG_MESSAGE_FORMAT_VERSION: String = "log.message.format.version", TEXT, none, AtStart, Idle WhereSet, Kafka;
        "Format of stored records in older clusters. Records are always stored in the newest one."
    MESSAGE_MAX_BYTES: i32 = "message.max.bytes", int(0), "1048588", Running, Live, Kafka;
        "Default for the topic setting max.message.bytes."
    MAX_DECOMPRESSED_MESSAGE_BYTES: i32 = "max.decompressed.message.bytes",
        int(0), "2147483639", Running, Live WhereSet, Kafka;
        "Default for the topic setting max.decompressed.message.bytes."
    LOG_CLEANER_DELETE_RETENTION_MS: i64 = "log.cleaner.delete.retention.ms", long(0), "86400000", Running, Live, Kafka;
        "Default for the topic setting delete.retention.ms."
    LOG_CLEANER_MIN_CLEANABLE_RATIO: f64 = "log.cleaner.min.cleanable.ratio",
        double(0.0, 1.0), "0.5", Running, Live, Kafka;
        "Default for the topic setting min.cleanable.dirty.ratio."
    LOG_CLEANER_MIN_COMPACTION_LAG_MS: i64 = "log.cleaner.min.compaction.lag.ms", long(0), "0", Running, Live, Kafka;
        "Default for the topic setting min.compaction.lag.ms."
    LOG_CLEANER_MAX_COMPACTION_LAG_MS: i64 = "log.cleaner.max.compaction.lag.ms",
        long(1), "9223372036854775807", Running, Live, Kafka;
        "Default for the topic setting max.compaction.lag.ms."
    LOG_LOCAL_RETENTION_BYTES: i64 = "log.local.retention.bytes", long(-2), "-2", Running, Live, Kafka;
        "Default for the topic setting local.retention.bytes."
    LOG_LOCAL_RETENTION_MS: i64 = "log.local.retention.ms", long(-2), "-2", Running, Live, Kafka;
        "Default for the topic setting local.retention.ms."
    LOG_REMOTE_COPY_LAG_BYTES: i64 = "log.remote.copy.lag.bytes", long(-1), "-1", Running, Live, Kafka;
        "Default for the topic setting remote.copy.lag.bytes."
    LOG_REMOTE_COPY_LAG_MS: i64 = "log.remote.copy.lag.ms", long(-1), "0", Running, Live, Kafka;
        "Default for the topic setting remote.copy.lag.ms."
}
