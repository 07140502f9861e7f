//! The settings of topics, ordered by name. A row lists the broker settings that the topic
//! setting falls back to, in order of precedence. The last of them has the default.

use raftsman_types::SubjectNameStrategy;

use super::*;

const DELETES: &str = "can delete records";
const COMPACTS: &str = "compaction removes records sooner";
const WEAKENS: &str = "a failure can lose acknowledged records";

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
    CLEANUP_POLICY: CleanupPolicy = "cleanup.policy", list_of(&["compact", "delete"]), "delete", Running, Live, Kafka,
        &[same(node::LOG_CLEANUP_POLICY)];
        [Copied::EffectiveOr("delete"), Restored::Effective, Guard::Records(AnyChange, DELETES)]
        "How old records are removed: delete removes segments by age and size; compact retains the latest record per \
         key. The two can be combined. An empty list retains everything."
    COMPRESSION_GZIP_LEVEL: i32 = "compression.gzip.level", int_or(1, 9, -1), "-1", Running, Live, Kafka,
        &[same(node::COMPRESSION_GZIP_LEVEL)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Compression level if compression.type is gzip; -1 is the codec's default."
    COMPRESSION_LZ4_LEVEL: i32 = "compression.lz4.level", int_to(1, 17), "9", Running, Live, Kafka,
        &[same(node::COMPRESSION_LZ4_LEVEL)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Compression level if compression.type is lz4."
    COMPRESSION_TYPE: String = "compression.type", CODEC, "producer", Running, Live, Kafka,
        &[same(node::COMPRESSION_TYPE)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Compression codec of stored records. The value producer retains the producer's codec."
    COMPRESSION_ZSTD_LEVEL: i32 = "compression.zstd.level", int_to(-131_072, 22), "3", Running, Live, Kafka,
        &[same(node::COMPRESSION_ZSTD_LEVEL)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Compression level if compression.type is zstd."
    CONFLUENT_KEY_SCHEMA_VALIDATION: bool = "confluent.key.schema.validation",
        BOOLEAN, "false", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Rejects records whose key has no schema ID registered under the expected subject. Null keys are accepted."
    CONFLUENT_KEY_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "confluent.key.subject.name.strategy", STRATEGY,
        "io.confluent.kafka.serializers.subject.TopicNameStrategy", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Subject name strategy for key schemas: TOPIC-key, the record's full name, or TOPIC-NAME."
    CONFLUENT_VALUE_SCHEMA_VALIDATION: bool = "confluent.value.schema.validation",
        BOOLEAN, "false", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Rejects records whose value has no schema ID registered under the expected subject. Null values are accepted."
    CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "confluent.value.subject.name.strategy", STRATEGY,
        "io.confluent.kafka.serializers.subject.TopicNameStrategy", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Subject name strategy for value schemas: TOPIC-value, the record's full name, or TOPIC-NAME."
    DELETE_RETENTION_MS: i64 = "delete.retention.ms", long(0), "86400000", Running, Live, Kafka,
        &[same(node::LOG_CLEANER_DELETE_RETENTION_MS)];
        [Copied::Effective, Restored::Effective, Guard::Records(Lower, COMPACTS)]
        "How long a compacted topic retains tombstones."
    DELIVERY_DELAY_MS: i64 = "delivery.delay.ms", long(-1), "-1", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Jobs(Lower, "waiting jobs run early")]
        "How long after its timestamp a record becomes available to consumers. With 0, only records with a future \
         timestamp wait; -1 disables the delay. Must be less than retention.ms. Not supported for compacted topics."
    DURABILITY: Durability = "durability", one_of(&["flushed", "written"]), "flushed", Running, Live, Raftsman,
        &[same(node::LOG_DURABILITY)];
        [Copied::Never, Restored::IfSet, Guard::Records(Becomes("written"), WEAKENS)]
        "Durability of writes with acks=all: flushed (on disk, as after fsync) or written (in the page cache) on \
         every in-sync replica."
    ERRORS_DEADLETTERQUEUE_GROUP_ENABLE: bool = "errors.deadletterqueue.group.enable",
        BOOLEAN, "false", Running, Live, Kafka;
        [Copied::IfSet, Restored::IfSet, Guard::Records(Becomes("false"), DROPS_JOBS)]
        "Allows share groups to use this topic as a dead-letter queue."
    FILE_DELETE_DELAY_MS: i64 = "file.delete.delay.ms", long(0), "60000", Running, Live, Kafka,
        &[same(node::LOG_SEGMENT_DELETE_DELAY_MS)];
        [Copied::Never, Restored::IfSet, Guard::Never]
        "How long the files of a deleted segment stay on the disk."
    FLUSH_MESSAGES: i64 = "flush.messages", long(1), "9223372036854775807", Running, Live, Kafka,
        &[same(node::LOG_FLUSH_INTERVAL_MESSAGES)];
        [Copied::Never, Restored::IfSet, Guard::Never]
        "Number of records after which the log is flushed to disk (fsync)."
    FLUSH_MS: i64 = "flush.ms", long(0), "9223372036854775807", Running, Live, Kafka,
        &[same(node::LOG_FLUSH_INTERVAL_MS), same(node::LOG_FLUSH_SCHEDULER_INTERVAL_MS)];
        [Copied::Never, Restored::IfSet, Guard::Never]
        "Time after which the log is flushed to disk (fsync)."
    FOLLOWER_REPLICATION_THROTTLED_REPLICAS: ThrottledReplicas = "follower.replication.throttled.replicas",
        THROTTLED_REPLICAS, "", Running, Live, Kafka;
        [Copied::Never, Restored::Never, Guard::Never]
        "Replicas to which follower.replication.throttled.rate applies while they are out of sync, as \
         partition:broker, or * for all."
    INDEX_INTERVAL_BYTES: i32 = "index.interval.bytes", int(0), "4096", Running, Live, Kafka,
        &[same(node::LOG_INDEX_INTERVAL_BYTES)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Bytes of records between two entries of the offset index."
    INTERNAL_SEGMENT_BYTES: i32 = "internal.segment.bytes", INT, none, Running, Live WhereSet, Kafka;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Overrides segment.bytes; for tests."
    LEADER_PREFERRED_RACKS: PreferredRacks = "leader.preferred.racks", LIST, "", Running, Live WhereSet, Raftsman,
        &[same(node::LEADER_PREFERRED_RACKS)];
        [Copied::Never, Restored::Never, Guard::Never]
        "Racks whose replicas lead while they are healthy, the best first. + joins equal racks, as in a+b,c."
    LEADER_REPLICATION_THROTTLED_REPLICAS: ThrottledReplicas = "leader.replication.throttled.replicas",
        THROTTLED_REPLICAS, "", Running, Live, Kafka;
        [Copied::Never, Restored::Never, Guard::Never]
        "Replicas to which leader.replication.throttled.rate applies during catch-up replication, as \
         partition:broker, or * for all."
    LOCAL_RETENTION_BYTES: i64 = "local.retention.bytes", long(-2), "-2", Running, Live, Kafka,
        &[same(node::LOG_LOCAL_RETENTION_BYTES)];
        [Copied::Never, Restored::IfTiered, Guard::Never]
        "Bytes per partition retained on local disk with tiered storage; -2 uses retention.bytes."
    LOCAL_RETENTION_MS: i64 = "local.retention.ms", long(-2), "-2", Running, Live, Kafka,
        &[same(node::LOG_LOCAL_RETENTION_MS)];
        [Copied::Never, Restored::IfTiered, Guard::Never]
        "Retention time on local disk with tiered storage; -2 uses retention.ms."
    MAX_COMPACTION_LAG_MS: i64 = "max.compaction.lag.ms", long(1), "9223372036854775807", Running, Live, Kafka,
        &[same(node::LOG_CLEANER_MAX_COMPACTION_LAG_MS)];
        [Copied::Effective, Restored::Effective, Guard::Records(Lower, COMPACTS)]
        "How long a record may stay uncompacted."
    MAX_DECOMPRESSED_MESSAGE_BYTES: i32 = "max.decompressed.message.bytes", int(0), "2147483639", Running, Live, Kafka,
        &[same(node::MAX_DECOMPRESSED_MESSAGE_BYTES)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Maximum decompressed size of a record in a compressed batch."
    MAX_MESSAGE_BYTES: i32 = "max.message.bytes", int(0), "1048588", Running, Live, Kafka,
        &[same(node::MESSAGE_MAX_BYTES)];
        [Copied::Effective, Restored::Effective, Guard::Never]
        "Maximum size of a record batch."
    MESSAGE_DOWNCONVERSION_ENABLE: bool = "message.downconversion.enable", BOOLEAN, "true", Running, Live, Kafka,
        &[same(node::LOG_MESSAGE_DOWNCONVERSION_ENABLE)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Whether records are down-converted for consumers that need an older message format."
    MESSAGE_TIMESTAMP_AFTER_MAX_MS: i64 = "message.timestamp.after.max.ms", long(0), "3600000", Running, Live, Kafka,
        &[same(node::LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "How far a record's timestamp may be ahead of the broker's clock."
    MESSAGE_TIMESTAMP_BEFORE_MAX_MS: i64 = "message.timestamp.before.max.ms",
        long(0), "9223372036854775807", Running, Live, Kafka, &[same(node::LOG_MESSAGE_TIMESTAMP_BEFORE_MAX_MS)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "How far a record's timestamp may be behind the broker's clock."
    MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS: i64 = "message.timestamp.difference.max.ms",
        long(0), "9223372036854775807", Running, Live, Kafka, &[same(node::LOG_MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Legacy setting for both message.timestamp.before.max.ms and message.timestamp.after.max.ms. If you change it, \
         it replaces each of those that still has its default value."
    MESSAGE_TIMESTAMP_TYPE: TimestampType = "message.timestamp.type",
        one_of(&["CreateTime", "LogAppendTime"]), "CreateTime", Running, Live, Kafka,
        &[same(node::LOG_MESSAGE_TIMESTAMP_TYPE)];
        [Copied::Effective, Restored::Effective, Guard::Jobs(AnyChange, "new jobs can run early")]
        "Source of record timestamps: CreateTime (the producer) or LogAppendTime (the broker)."
    MIN_CLEANABLE_DIRTY_RATIO: f64 = "min.cleanable.dirty.ratio", double(0.0, 1.0), "0.5", Running, Live, Kafka,
        &[same(node::LOG_CLEANER_MIN_CLEANABLE_RATIO)];
        [Copied::IfSet, Restored::Effective, Guard::Never]
        "Fraction of a log that must be uncompacted before it is compacted again."
    MIN_COMPACTION_LAG_MS: i64 = "min.compaction.lag.ms", long(0), "0", Running, Live, Kafka,
        &[same(node::LOG_CLEANER_MIN_COMPACTION_LAG_MS)];
        [Copied::Effective, Restored::Effective, Guard::Records(Lower, COMPACTS)]
        "Minimum age of a record before it can be compacted."
    MIN_INSYNC_REPLICAS: i32 = "min.insync.replicas", int(1), "1", Running, Live, Kafka,
        &[same(node::MIN_INSYNC_REPLICAS)];
        [Copied::Never, Restored::Effective, Guard::Records(Lower, WEAKENS)]
        "Minimum ISR size for writes with acks=all, capped at the replication factor. Defaults to 2 with three or more \
         replicas, except after a takeover from Kafka."
    PREALLOCATE: bool = "preallocate", BOOLEAN, "false", Running, Live, Kafka, &[same(node::LOG_PREALLOCATE)];
        [Copied::Never, Restored::IfSet, Guard::Never]
        "Preallocates disk space for each new segment."
    REDPANDA_KEY_SCHEMA_ID_VALIDATION: bool = "redpanda.key.schema.id.validation",
        BOOLEAN, none, Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Alias for confluent.key.schema.validation."
    REDPANDA_KEY_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "redpanda.key.subject.name.strategy",
        STRATEGY, none, Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Alias for confluent.key.subject.name.strategy."
    REDPANDA_VALUE_SCHEMA_ID_VALIDATION: bool = "redpanda.value.schema.id.validation",
        BOOLEAN, none, Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Alias for confluent.value.schema.validation."
    REDPANDA_VALUE_SUBJECT_NAME_STRATEGY: SubjectNameStrategy = "redpanda.value.subject.name.strategy",
        STRATEGY, none, Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Alias for confluent.value.subject.name.strategy."
    REMOTE_COPY_LAG_BYTES: i64 = "remote.copy.lag.bytes", long(-1), "-1", Running, Live, Kafka,
        &[same(node::LOG_REMOTE_COPY_LAG_BYTES)];
        [Copied::Never, Restored::IfTiered, Guard::Never]
        "Delays the upload of a closed segment until this many newer bytes follow it, or until remote.copy.lag.ms is \
         reached. -1 uses local.retention.bytes. If either lag setting is 0, or both are unlimited, there is no delay."
    REMOTE_COPY_LAG_MS: i64 = "remote.copy.lag.ms", long(-1), "0", Running, Live, Kafka,
        &[same(node::LOG_REMOTE_COPY_LAG_MS)];
        [Copied::Never, Restored::IfTiered, Guard::Never]
        "Delays the upload of a closed segment until its newest record is this old, or until remote.copy.lag.bytes is \
         reached. -1 uses local.retention.ms. If either lag setting is 0, or both are unlimited, there is no delay."
    REMOTE_LOG_COPY_DISABLE: bool = "remote.log.copy.disable", BOOLEAN, "false", Running, Live, Kafka;
        [Copied::Never, Restored::IfTiered, Guard::Never]
        "Stops uploads to object storage. Uploaded records remain readable until they expire."
    REMOTE_LOG_DELETE_ON_DISABLE: bool = "remote.log.delete.on.disable", BOOLEAN, "false", Running, Live, Kafka;
        [Copied::Never, Restored::IfTiered, Guard::Never]
        "Allows disabling remote.storage.enable, which deletes the records that exist only in object storage."
    REMOTE_STORAGE_ENABLE: bool = "remote.storage.enable", BOOLEAN, "false", Running, Live, Kafka;
        [Copied::Never, Restored::IfTiered, Guard::Records(Becomes("false"), "deletes the records in object storage")]
        "Enables tiered storage, which moves old segments to object storage. Requires \
         remote.log.storage.system.enable. Not supported for compacted topics."
    RESTORE_TIMESTAMP_MS: i64 = "restore.timestamp.ms", long(-1), "-1", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::Never, Guard::Records(Lower, DELETES)]
        "When `raftsman restore` created the topic, in milliseconds since 1970. For older records, retention.ms counts \
         from this time."
    RETENTION_BYTES: i64 = "retention.bytes", long(-1), "-1", Running, Live, Kafka, &[same(node::LOG_RETENTION_BYTES)];
        [Copied::EffectiveOr("-1"), Restored::Effective, Guard::Records(LowerLimit, DELETES)]
        "Size of a partition above which its oldest segments are deleted; -1 for no limit."
    RETENTION_MS: i64 = "retention.ms", long(-1), "604800000", Running, Live, Kafka,
        &[same(node::LOG_RETENTION_MS), scaled(node::LOG_RETENTION_MINUTES, 60_000), scaled(node::LOG_RETENTION_HOURS, HOUR_MS)];
        [Copied::EffectiveOr("-1"), Restored::Effective, Guard::Records(LowerLimit, DELETES)]
        "Age after which segments are deleted; -1 for no limit."
    SCHEMA_VALIDATION_FORMATS: bool = "schema.validation.formats", BOOLEAN, "false", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Extends payload validation to the format keyword of JSON Schema, such as date-time, email and uuid."
    SCHEMA_VALIDATION_PAYLOAD: bool = "schema.validation.payload", BOOLEAN, "false", Running, Live WhereSet, Raftsman;
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Extends schema validation to payloads: rejects keys and values that do not match their schema."
    SEGMENT_BYTES: i32 = "segment.bytes", int(1_048_576), "1073741824", Running, Live, Kafka,
        &[same(node::LOG_SEGMENT_BYTES)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Size at which the log rolls a new segment."
    SEGMENT_INDEX_BYTES: i32 = "segment.index.bytes", int(4), "10485760", Running, Live, Kafka,
        &[same(node::LOG_INDEX_SIZE_MAX_BYTES)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Maximum size of a segment's index."
    SEGMENT_JITTER_MS: i64 = "segment.jitter.ms", long(0), "0", Running, Live, Kafka,
        &[same(node::LOG_ROLL_JITTER_MS), scaled(node::LOG_ROLL_JITTER_HOURS, HOUR_MS)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Maximum random jitter subtracted from segment.ms, so that partitions do not roll simultaneously."
    SEGMENT_MS: i64 = "segment.ms", long(1), "604800000", Running, Live, Kafka,
        &[same(node::LOG_ROLL_MS), scaled(node::LOG_ROLL_HOURS, HOUR_MS)];
        [Copied::IfSet, Restored::IfSet, Guard::Never]
        "Time after which the log rolls a new segment, even if the active segment is not full."
    UNCLEAN_LEADER_ELECTION_ENABLE: bool = "unclean.leader.election.enable", BOOLEAN, "false", Running, Live, Kafka,
        &[same(node::UNCLEAN_LEADER_ELECTION_ENABLE)];
        [Copied::Never, Restored::IfSet, Guard::Records(Becomes("true"), WEAKENS)]
        "Whether an out-of-sync replica may become leader as a last resort, which can lose acknowledged records."
}
