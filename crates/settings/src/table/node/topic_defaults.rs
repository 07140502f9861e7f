use crate::table::*;

settings! {
    OfNode:
    AUTO_CREATE_TOPICS_ENABLE: bool = "auto.create.topics.enable", BOOLEAN, "true", AtStart, Live;
        "Creates a topic that a client asks for and that does not exist."
    DELETE_TOPIC_ENABLE: bool = "delete.topic.enable", BOOLEAN, "true", AtStart, Live;
        "Whether topics may be deleted."
    DELETED_TOPIC_RETENTION_MS: i64 = "deleted.topic.retention.ms", long(0), "3600000", AtStart, Live;
        "How long raftsman topics undelete can bring a deleted topic back; 0 turns that off. The active controller's \
         value counts. Brokers give the files up earlier when a disk needs the room."
    NUM_PARTITIONS: i32 = "num.partitions", int(1), "1", AtStart, Live;
        "Partitions of a new topic that names no number."
    DEFAULT_REPLICATION_FACTOR: i32 = "default.replication.factor", INT, "1", AtStart, Live;
        "Replicas of each partition of a new topic that names no number."
    MIN_INSYNC_REPLICAS: i32 = "min.insync.replicas", int(1), "1", ClusterWide, Live;
        "In-sync replicas that a partition needs for writes with acks=all, for topics without a value of their own. \
         Of the file it counts only when the cluster is formed; later it is changed for all brokers at once."
    UNCLEAN_LEADER_ELECTION_ENABLE: bool = "unclean.leader.election.enable", BOOLEAN, "false", ClusterWide, Live;
        "Whether a replica that lacks acknowledged records may lead when no other is left, for topics without a value \
         of their own. Such records are lost then."
    UNCLEAN_LEADER_ELECTION_INTERVAL_MS: i64 = "unclean.leader.election.interval.ms",
        long(1), "300000", AtStart, Idle WhereSet;
        "Time between two searches for partitions that need an unclean election."
    COMPRESSION_TYPE: String = "compression.type", CODEC, "producer", Running, Live;
        "Codec in which records are stored, for topics without one of their own; producer keeps what the producer \
         chose."
    COMPRESSION_GZIP_LEVEL: i32 = "compression.gzip.level", int_to(-1, 9), "-1", Running, Live;
        "Level of gzip, where the broker compresses; -1 is the codec's default."
    COMPRESSION_LZ4_LEVEL: i32 = "compression.lz4.level", int_to(1, 17), "9", Running, Live;
        "Level of lz4, where the broker compresses."
    COMPRESSION_ZSTD_LEVEL: i32 = "compression.zstd.level", int_to(-131_072, 22), "3", Running, Live;
        "Level of zstd, where the broker compresses."
    LOG_DURABILITY: Durability = "log.durability",
        one_of(&["flushed", "written"]), "flushed", ClusterWide, Live WhereSet;
        "What an acknowledgement with acks=all promises, for topics without durability of their own: flushed, on the \
         disk of every in-sync replica; written, in their memory."
    LOG_CLEANUP_POLICY: CleanupPolicy = "log.cleanup.policy", list_of(&["compact", "delete"]), "delete", Running, Live;
        "Default of the topics' cleanup.policy."
    LOG_RETENTION_HOURS: i32 = "log.retention.hours", INT, "168", Running, Live;
        "Default of the topics' retention.ms, in hours. Negative is unlimited; 0 is not allowed."
    LOG_RETENTION_MINUTES: i32 = "log.retention.minutes", INT, none, Running, Live;
        "Default of the topics' retention.ms, in minutes. Overrides log.retention.hours; 0 is not allowed."
    LOG_RETENTION_MS: i64 = "log.retention.ms", LONG, none, Running, Live;
        "Default of the topics' retention.ms. Overrides log.retention.minutes; 0 is not allowed."
    LOG_RETENTION_BYTES: i64 = "log.retention.bytes", LONG, "-1", Running, Live;
        "Default of the topics' retention.bytes."
    LOG_SEGMENT_BYTES: i32 = "log.segment.bytes", int(1_048_576), "1073741824", Running, Live;
        "Default of the topics' segment.bytes."
    LOG_ROLL_HOURS: i32 = "log.roll.hours", int(1), "168", Running, Live;
        "Default of the topics' segment.ms, in hours."
    LOG_ROLL_MS: i64 = "log.roll.ms", LONG, none, Running, Live;
        "Default of the topics' segment.ms. Goes before log.roll.hours."
    LOG_ROLL_JITTER_HOURS: i32 = "log.roll.jitter.hours", int(0), "0", Running, Live;
        "Default of the topics' segment.jitter.ms, in hours."
    LOG_ROLL_JITTER_MS: i64 = "log.roll.jitter.ms", LONG, none, Running, Live;
        "Default of the topics' segment.jitter.ms. Goes before log.roll.jitter.hours."
    LOG_SEGMENT_DELETE_DELAY_MS: i64 = "log.segment.delete.delay.ms", long(0), "60000", Running, Live;
        "Default of the topics' file.delete.delay.ms."
    LOG_INDEX_INTERVAL_BYTES: i32 = "log.index.interval.bytes", int(0), "4096", Running, Live;
        "Default of the topics' index.interval.bytes."
    LOG_INDEX_SIZE_MAX_BYTES: i32 = "log.index.size.max.bytes", int(4), "10485760", Running, Live;
        "Default of the topics' segment.index.bytes."
    LOG_PREALLOCATE: bool = "log.preallocate", BOOLEAN, "false", Running, Live;
        "Default of the topics' preallocate."
    LOG_FLUSH_INTERVAL_MESSAGES: i64 = "log.flush.interval.messages", long(1), "9223372036854775807", Running, Live;
        "Default of the topics' flush.messages."
    LOG_FLUSH_INTERVAL_MS: i64 = "log.flush.interval.ms", LONG, none, Running, Live;
        "Default of the topics' flush.ms."
    LOG_FLUSH_SCHEDULER_INTERVAL_MS: i64 = "log.flush.scheduler.interval.ms",
        LONG, "9223372036854775807", Running, Live;
        "Default of the topics' flush.ms where log.flush.interval.ms is not set."
    LOG_MESSAGE_TIMESTAMP_TYPE: TimestampType = "log.message.timestamp.type",
        one_of(&["CreateTime", "LogAppendTime"]), "CreateTime", Running, Live;
        "Default of the topics' message.timestamp.type."
    LOG_MESSAGE_TIMESTAMP_BEFORE_MAX_MS: i64 = "log.message.timestamp.before.max.ms",
        long(0), "9223372036854775807", Running, Live;
        "Default of the topics' message.timestamp.before.max.ms."
    LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS: i64 = "log.message.timestamp.after.max.ms", long(0), "3600000", Running, Live;
        "Default of the topics' message.timestamp.after.max.ms."
    LOG_MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS: i64 = "log.message.timestamp.difference.max.ms",
        LONG, "9223372036854775807", Running, Live WhereSet;
        "Default of the topics' message.timestamp.difference.max.ms."
    LOG_MESSAGE_DOWNCONVERSION_ENABLE: bool = "log.message.downconversion.enable",
        BOOLEAN, "true", Running, Live WhereSet;
        "Default of the topics' message.downconversion.enable."
    LOG_MESSAGE_FORMAT_VERSION: String = "log.message.format.version", TEXT, none, AtStart, Idle WhereSet;
        "Format of stored records in older clusters. Records are always stored in the newest one."
    MESSAGE_MAX_BYTES: i32 = "message.max.bytes", int(0), "1048588", Running, Live;
        "Default of the topics' max.message.bytes."
    MAX_DECOMPRESSED_MESSAGE_BYTES: i32 = "max.decompressed.message.bytes",
        int(0), "2147483639", Running, Live WhereSet;
        "Default of the topics' max.decompressed.message.bytes."
    LOG_CLEANER_DELETE_RETENTION_MS: i64 = "log.cleaner.delete.retention.ms", long(0), "86400000", Running, Live;
        "Default of the topics' delete.retention.ms."
    LOG_CLEANER_MIN_CLEANABLE_RATIO: f64 = "log.cleaner.min.cleanable.ratio", double(0.0, 1.0), "0.5", Running, Live;
        "Default of the topics' min.cleanable.dirty.ratio."
    LOG_CLEANER_MIN_COMPACTION_LAG_MS: i64 = "log.cleaner.min.compaction.lag.ms", long(0), "0", Running, Live;
        "Default of the topics' min.compaction.lag.ms."
    LOG_CLEANER_MAX_COMPACTION_LAG_MS: i64 = "log.cleaner.max.compaction.lag.ms",
        long(1), "9223372036854775807", Running, Live;
        "Default of the topics' max.compaction.lag.ms."
    LOG_LOCAL_RETENTION_BYTES: i64 = "log.local.retention.bytes", long(-2), "-2", Running, Live;
        "Default of the topics' local.retention.bytes."
    LOG_LOCAL_RETENTION_MS: i64 = "log.local.retention.ms", long(-2), "-2", Running, Live;
        "Default of the topics' local.retention.ms."
}
