use super::*;

const HOUR_MS: i64 = 3_600_000;

/// Ordered by name. A row ends with the broker settings that the topic setting falls back to, in
/// order of precedence. The last of them has the default.
pub(super) const KEYS: &[ConfigKey] = settings! {
    "cleanup.policy", list_of(&["compact", "delete"]), "delete", Running, Live, &[same("log.cleanup.policy")];
        "What becomes of old records: delete removes whole segments by age and size, compact keeps the newest record \
         of each key. Both may stand together; with neither everything is kept."
    "compression.gzip.level", int_or(1, 9, -1), "-1", Running, Live, &[same("compression.gzip.level")];
        "Level of gzip, where compression.type is gzip; -1 is the codec's default."
    "compression.lz4.level", int_to(1, 17), "9", Running, Live, &[same("compression.lz4.level")];
        "Level of lz4, where compression.type is lz4."
    "compression.type", CODEC, "producer", Running, Live,
        &[same("compression.type")];
        "Codec in which records are stored; producer keeps what the producer chose."
    "compression.zstd.level", int_to(-131_072, 22), "3", Running, Live, &[same("compression.zstd.level")];
        "Level of zstd, where compression.type is zstd."
    "delete.retention.ms", long(0), "86400000", Running, Live, &[same("log.cleaner.delete.retention.ms")];
        "How long a compacted topic keeps the markers of deleted keys, so that consumers see them."
    "durability", one_of(&["flushed", "written"]), "flushed", Running, Live, &[same("log.durability")];
        "What an acknowledgement with acks=all promises: flushed, on the disk of every in-sync replica; written, in \
         their memory."
    "errors.deadletterqueue.group.enable", BOOLEAN, "false", Running, Live;
        "Lets share groups write the records that they give up to this topic."
    "file.delete.delay.ms", long(0), "60000", Running, Live, &[same("log.segment.delete.delay.ms")];
        "How long the files of a deleted segment stay on the disk."
    "flush.messages", long(1), "9223372036854775807", Running, Live, &[same("log.flush.interval.messages")];
        "Records after which the log is flushed to the disk."
    "flush.ms", long(0), "9223372036854775807", Running, Live,
        &[same("log.flush.interval.ms"), same("log.flush.scheduler.interval.ms")];
        "Time after which the log is flushed to the disk."
    "follower.replication.throttled.replicas", THROTTLED_REPLICAS, "", Running, Live;
        "Replicas that take in no more than follower.replication.throttled.rate while they are not in sync, as \
         partition:broker, or * for all."
    "index.interval.bytes", int(0), "4096", Running, Live, &[same("log.index.interval.bytes")];
        "Bytes of records between two entries of the offset index."
    "internal.segment.bytes", INT, none, Running, Live WhereSet;
        "Size of a segment in place of segment.bytes; for tests."
    "leader.replication.throttled.replicas", THROTTLED_REPLICAS, "", Running, Live;
        "Replicas whose leaders send them no more than leader.replication.throttled.rate while they are not in sync, \
         as partition:broker, or * for all."
    "local.retention.bytes", long(-2), "-2", Running, Idle, &[same("log.local.retention.bytes")];
        "Size of a partition that stays on brokers with tiered storage; -2 takes retention.bytes."
    "local.retention.ms", long(-2), "-2", Running, Idle, &[same("log.local.retention.ms")];
        "How long records stay on brokers with tiered storage; -2 takes retention.ms."
    "max.compaction.lag.ms", long(1), "9223372036854775807", Running, Live,
        &[same("log.cleaner.max.compaction.lag.ms")];
        "How long a record may stay uncompacted."
    "max.decompressed.message.bytes", int(0), "2147483639", Running, Live, &[same("max.decompressed.message.bytes")];
        "Largest record in a compressed batch."
    "max.message.bytes", int(0), "1048588", Running, Live, &[same("message.max.bytes")];
        "Largest batch of records that is taken."
    "message.downconversion.enable", BOOLEAN, "true", Running, Live, &[same("log.message.downconversion.enable")];
        "Whether old consumers get records in the format that they know."
    "message.timestamp.after.max.ms", long(0), "3600000", Running, Live, &[same("log.message.timestamp.after.max.ms")];
        "How far a record's timestamp may be ahead of the broker's clock."
    "message.timestamp.before.max.ms", long(0), "9223372036854775807", Running, Live,
        &[same("log.message.timestamp.before.max.ms")];
        "How far a record's timestamp may be behind the broker's clock."
    "message.timestamp.difference.max.ms", long(0), "9223372036854775807", Running, Live,
        &[same("log.message.timestamp.difference.max.ms")];
        "Older setting for both bounds of timestamps. Counts where those have their defaults."
    "message.timestamp.type", one_of(&["CreateTime", "LogAppendTime"]), "CreateTime", Running, Live,
        &[same("log.message.timestamp.type")];
        "Whose time records get: CreateTime, the producer's; LogAppendTime, the broker's."
    "min.cleanable.dirty.ratio", double(0.0, 1.0), "0.5", Running, Live, &[same("log.cleaner.min.cleanable.ratio")];
        "Part of a log that must be uncompacted before it is compacted again."
    "min.compaction.lag.ms", long(0), "0", Running, Live, &[same("log.cleaner.min.compaction.lag.ms")];
        "How long a record stays uncompacted at least."
    "min.insync.replicas", int(1), "1", Running, Live, &[same("min.insync.replicas")];
        "In-sync replicas that a partition needs for writes with acks=all, at most as many as it has replicas."
    "preallocate", BOOLEAN, "false", Running, Live, &[same("log.preallocate")];
        "Reserves the room of a new segment on the disk at once."
    "remote.copy.lag.bytes", long(-1), "-1", Running, Idle;
        "Bytes that stay on brokers before they are copied to remote storage."
    "remote.copy.lag.ms", long(-1), "0", Running, Idle;
        "How long records stay on brokers before they are copied to remote storage."
    "remote.log.copy.disable", BOOLEAN, "false", Running, Idle;
        "Stops copying to remote storage."
    "remote.log.delete.on.disable", BOOLEAN, "false", Running, Idle;
        "Deletes what is in remote storage when tiered storage is switched off."
    "remote.storage.enable", BOOLEAN, "false", Running, Idle;
        "Moves old segments to remote storage."
    "retention.bytes", long(-1), "-1", Running, Live, &[same("log.retention.bytes")];
        "Size of a partition above which its oldest segments are deleted; -1 for no limit."
    "retention.ms", long(-1), "604800000", Running, Live,
        &[same("log.retention.ms"), scaled("log.retention.minutes", 60_000), scaled("log.retention.hours", HOUR_MS)];
        "Age from which on segments are deleted; -1 for never."
    "segment.bytes", int(1_048_576), "1073741824", Running, Live, &[same("log.segment.bytes")];
        "Size of a segment of the log."
    "segment.index.bytes", int(4), "10485760", Running, Live, &[same("log.index.size.max.bytes")];
        "Largest index of a segment."
    "segment.jitter.ms", long(0), "0", Running, Live,
        &[same("log.roll.jitter.ms"), scaled("log.roll.jitter.hours", HOUR_MS)];
        "Random time by which segments are begun earlier than segment.ms, so that not all are begun together."
    "segment.ms", long(1), "604800000", Running, Live, &[same("log.roll.ms"), scaled("log.roll.hours", HOUR_MS)];
        "Time after which a new segment is begun even if the last is not full."
    "unclean.leader.election.enable", BOOLEAN, "false", Running, Live, &[same("unclean.leader.election.enable")];
        "Whether a replica that lacks acknowledged records may lead when no other is left. Such records are lost then."
};
