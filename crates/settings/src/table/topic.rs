//! The settings of topics, ordered by name. A row ends with the broker settings that the topic
//! setting falls back to, in order of precedence. The last of them has the default.

use super::*;
use crate::value::SubjectNameStrategy;

const HOUR_MS: i64 = 3_600_000;
const STRATEGY: ConfigKind = one_of(&[
    "TopicNameStrategy",
    "RecordNameStrategy",
    "TopicRecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
]);

settings! {
    OfTopic:
    CLEANUP_POLICY: CleanupPolicy = "cleanup.policy", list_of(&["compact", "delete"]), "delete", Running, Live,
        &[same(node::LOG_CLEANUP_POLICY)];
        "What becomes of old records: delete removes whole segments by age and size, compact keeps the newest record \
         of each key. Both may stand together; with neither everything is kept."
    COMPRESSION_GZIP_LEVEL: i32 = "compression.gzip.level", int_or(1, 9, -1), "-1", Running, Live,
        &[same(node::COMPRESSION_GZIP_LEVEL)];
        "Level of gzip, where compression.type is gzip; -1 is the codec's default."
    COMPRESSION_LZ4_LEVEL: i32 = "compression.lz4.level", int_to(1, 17), "9", Running, Live,
        &[same(node::COMPRESSION_LZ4_LEVEL)];
        "Level of lz4, where compression.type is lz4."
    COMPRESSION_TYPE: String = "compression.type", CODEC, "producer", Running, Live, &[same(node::COMPRESSION_TYPE)];
        "Codec in which records are stored; producer keeps what the producer chose."
    COMPRESSION_ZSTD_LEVEL: i32 = "compression.zstd.level", int_to(-131_072, 22), "3", Running, Live,
        &[same(node::COMPRESSION_ZSTD_LEVEL)];
        "Level of zstd, where compression.type is zstd."
    CONFLUENT_KEY_SCHEMA_VALIDATION: bool = "confluent.key.schema.validation", BOOLEAN, "false", Running, Live WhereSet;
        "Refuses records whose key names no schema that is registered under the right subject. Null keys pass."
    CONFLUENT_KEY_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "confluent.key.subject.name.strategy", STRATEGY,
        "io.confluent.kafka.serializers.subject.TopicNameStrategy", Running, Live WhereSet;
        "The subject for the schemas of keys: TOPIC-key, the record's full name, or TOPIC-NAME."
    CONFLUENT_VALUE_SCHEMA_VALIDATION: bool = "confluent.value.schema.validation",
        BOOLEAN, "false", Running, Live WhereSet;
        "Refuses records whose value names no schema that is registered under the right subject. Null values pass."
    CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "confluent.value.subject.name.strategy", STRATEGY,
        "io.confluent.kafka.serializers.subject.TopicNameStrategy", Running, Live WhereSet;
        "The subject for the schemas of values: TOPIC-value, the record's full name, or TOPIC-NAME."
    DELETE_RETENTION_MS: i64 = "delete.retention.ms", long(0), "86400000", Running, Live,
        &[same(node::LOG_CLEANER_DELETE_RETENTION_MS)];
        "How long a compacted topic keeps the markers of deleted keys, so that consumers see them."
    DURABILITY: Durability = "durability", one_of(&["flushed", "written"]), "flushed", Running, Live,
        &[same(node::LOG_DURABILITY)];
        "What an acknowledgement with acks=all promises: flushed, on the disk of every in-sync replica; written, in \
         their memory."
    ERRORS_DEADLETTERQUEUE_GROUP_ENABLE: bool = "errors.deadletterqueue.group.enable", BOOLEAN, "false", Running, Live;
        "Lets share groups write the records that they give up to this topic."
    FILE_DELETE_DELAY_MS: i64 = "file.delete.delay.ms", long(0), "60000", Running, Live,
        &[same(node::LOG_SEGMENT_DELETE_DELAY_MS)];
        "How long the files of a deleted segment stay on the disk."
    FLUSH_MESSAGES: i64 = "flush.messages", long(1), "9223372036854775807", Running, Live,
        &[same(node::LOG_FLUSH_INTERVAL_MESSAGES)];
        "Records after which the log is flushed to the disk."
    FLUSH_MS: i64 = "flush.ms", long(0), "9223372036854775807", Running, Live,
        &[same(node::LOG_FLUSH_INTERVAL_MS), same(node::LOG_FLUSH_SCHEDULER_INTERVAL_MS)];
        "Time after which the log is flushed to the disk."
    FOLLOWER_REPLICATION_THROTTLED_REPLICAS: ThrottledReplicas = "follower.replication.throttled.replicas",
        THROTTLED_REPLICAS, "", Running, Live;
        "Replicas that take in no more than follower.replication.throttled.rate while they are not in sync, as \
         partition:broker, or * for all."
    INDEX_INTERVAL_BYTES: i32 = "index.interval.bytes", int(0), "4096", Running, Live,
        &[same(node::LOG_INDEX_INTERVAL_BYTES)];
        "Bytes of records between two entries of the offset index."
    INTERNAL_SEGMENT_BYTES: i32 = "internal.segment.bytes", INT, none, Running, Live WhereSet;
        "Size of a segment in place of segment.bytes; for tests."
    LEADER_REPLICATION_THROTTLED_REPLICAS: ThrottledReplicas = "leader.replication.throttled.replicas",
        THROTTLED_REPLICAS, "", Running, Live;
        "Replicas whose leaders send them no more than leader.replication.throttled.rate while they are not in sync, \
         as partition:broker, or * for all."
    LOCAL_RETENTION_BYTES: i64 = "local.retention.bytes", long(-2), "-2", Running, Live,
        &[same(node::LOG_LOCAL_RETENTION_BYTES)];
        "Size of a partition that stays on brokers with tiered storage; -2 takes retention.bytes."
    LOCAL_RETENTION_MS: i64 = "local.retention.ms", long(-2), "-2", Running, Live,
        &[same(node::LOG_LOCAL_RETENTION_MS)];
        "How long records stay on brokers with tiered storage; -2 takes retention.ms."
    MAX_COMPACTION_LAG_MS: i64 = "max.compaction.lag.ms", long(1), "9223372036854775807", Running, Live,
        &[same(node::LOG_CLEANER_MAX_COMPACTION_LAG_MS)];
        "How long a record may stay uncompacted."
    MAX_DECOMPRESSED_MESSAGE_BYTES: i32 = "max.decompressed.message.bytes", int(0), "2147483639", Running, Live,
        &[same(node::MAX_DECOMPRESSED_MESSAGE_BYTES)];
        "Largest record in a compressed batch."
    MAX_MESSAGE_BYTES: i32 = "max.message.bytes", int(0), "1048588", Running, Live, &[same(node::MESSAGE_MAX_BYTES)];
        "Largest batch of records that is taken."
    MESSAGE_DOWNCONVERSION_ENABLE: bool = "message.downconversion.enable", BOOLEAN, "true", Running, Live,
        &[same(node::LOG_MESSAGE_DOWNCONVERSION_ENABLE)];
        "Whether old consumers get records in the format that they know."
    MESSAGE_TIMESTAMP_AFTER_MAX_MS: i64 = "message.timestamp.after.max.ms", long(0), "3600000", Running, Live,
        &[same(node::LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS)];
        "How far a record's timestamp may be ahead of the broker's clock."
    MESSAGE_TIMESTAMP_BEFORE_MAX_MS: i64 = "message.timestamp.before.max.ms",
        long(0), "9223372036854775807", Running, Live, &[same(node::LOG_MESSAGE_TIMESTAMP_BEFORE_MAX_MS)];
        "How far a record's timestamp may be behind the broker's clock."
    MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS: i64 = "message.timestamp.difference.max.ms",
        long(0), "9223372036854775807", Running, Live, &[same(node::LOG_MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS)];
        "Older setting for both bounds of timestamps. Counts where those have their defaults."
    MESSAGE_TIMESTAMP_TYPE: TimestampType = "message.timestamp.type",
        one_of(&["CreateTime", "LogAppendTime"]), "CreateTime", Running, Live,
        &[same(node::LOG_MESSAGE_TIMESTAMP_TYPE)];
        "Whose time records get: CreateTime, the producer's; LogAppendTime, the broker's."
    MIN_CLEANABLE_DIRTY_RATIO: f64 = "min.cleanable.dirty.ratio", double(0.0, 1.0), "0.5", Running, Live,
        &[same(node::LOG_CLEANER_MIN_CLEANABLE_RATIO)];
        "Part of a log that must be uncompacted before it is compacted again."
    MIN_COMPACTION_LAG_MS: i64 = "min.compaction.lag.ms", long(0), "0", Running, Live,
        &[same(node::LOG_CLEANER_MIN_COMPACTION_LAG_MS)];
        "How long a record stays uncompacted at least."
    MIN_INSYNC_REPLICAS: i32 = "min.insync.replicas", int(1), "1", Running, Live, &[same(node::MIN_INSYNC_REPLICAS)];
        "In-sync replicas that a partition needs for writes with acks=all, at most as many as it has replicas."
    PREALLOCATE: bool = "preallocate", BOOLEAN, "false", Running, Live, &[same(node::LOG_PREALLOCATE)];
        "Reserves the room of a new segment on the disk at once."
    REDPANDA_KEY_SCHEMA_ID_VALIDATION: bool = "redpanda.key.schema.id.validation",
        BOOLEAN, none, Running, Live WhereSet;
        "Another name of confluent.key.schema.validation."
    REDPANDA_KEY_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "redpanda.key.subject.name.strategy",
        STRATEGY, none, Running, Live WhereSet;
        "Another name of confluent.key.subject.name.strategy."
    REDPANDA_VALUE_SCHEMA_ID_VALIDATION: bool = "redpanda.value.schema.id.validation",
        BOOLEAN, none, Running, Live WhereSet;
        "Another name of confluent.value.schema.validation."
    REDPANDA_VALUE_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "redpanda.value.subject.name.strategy",
        STRATEGY, none, Running, Live WhereSet;
        "Another name of confluent.value.subject.name.strategy."
    REMOTE_COPY_LAG_BYTES: i64 = "remote.copy.lag.bytes", long(-1), "-1", Running, Live;
        "Bytes that stay on brokers before they are copied to remote storage."
    REMOTE_COPY_LAG_MS: i64 = "remote.copy.lag.ms", long(-1), "0", Running, Live;
        "How long records stay on brokers before they are copied to remote storage."
    REMOTE_LOG_COPY_DISABLE: bool = "remote.log.copy.disable", BOOLEAN, "false", Running, Live;
        "Stops copying to the bucket. What is there stays readable, and expires."
    REMOTE_LOG_DELETE_ON_DISABLE: bool = "remote.log.delete.on.disable", BOOLEAN, "false", Running, Live;
        "Allows switching remote.storage.enable off, which deletes the records that only the bucket has."
    REMOTE_STORAGE_ENABLE: bool = "remote.storage.enable", BOOLEAN, "false", Running, Live;
        "Moves old segments to the bucket. It needs remote.log.storage.system.enable, and is not for compacted topics."
    RETENTION_BYTES: i64 = "retention.bytes", long(-1), "-1", Running, Live, &[same(node::LOG_RETENTION_BYTES)];
        "Size of a partition above which its oldest segments are deleted; -1 for no limit."
    RETENTION_MS: i64 = "retention.ms", long(-1), "604800000", Running, Live,
        &[same(node::LOG_RETENTION_MS), scaled(node::LOG_RETENTION_MINUTES, 60_000), scaled(node::LOG_RETENTION_HOURS, HOUR_MS)];
        "Age from which on segments are deleted; -1 for never."
    SCHEMA_VALIDATION_PAYLOAD: bool = "schema.validation.payload", BOOLEAN, "false", Running, Live WhereSet;
        "Also decodes the keys and values whose schemas are validated, and refuses those that do not fit."
    SEGMENT_BYTES: i32 = "segment.bytes", int(1_048_576), "1073741824", Running, Live, &[same(node::LOG_SEGMENT_BYTES)];
        "Size of a segment of the log."
    SEGMENT_INDEX_BYTES: i32 = "segment.index.bytes", int(4), "10485760", Running, Live,
        &[same(node::LOG_INDEX_SIZE_MAX_BYTES)];
        "Largest index of a segment."
    SEGMENT_JITTER_MS: i64 = "segment.jitter.ms", long(0), "0", Running, Live,
        &[same(node::LOG_ROLL_JITTER_MS), scaled(node::LOG_ROLL_JITTER_HOURS, HOUR_MS)];
        "Random time by which segments are begun earlier than segment.ms, so that not all are begun together."
    SEGMENT_MS: i64 = "segment.ms", long(1), "604800000", Running, Live,
        &[same(node::LOG_ROLL_MS), scaled(node::LOG_ROLL_HOURS, HOUR_MS)];
        "Time after which a new segment is begun even if the last is not full."
    UNCLEAN_LEADER_ELECTION_ENABLE: bool = "unclean.leader.election.enable", BOOLEAN, "false", Running, Live,
        &[same(node::UNCLEAN_LEADER_ELECTION_ENABLE)];
        "Whether a replica that lacks acknowledged records may lead when no other is left. Such records are lost then."
}
