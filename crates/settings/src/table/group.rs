//! Per-group settings (KIP-848), ordered by name.

use super::*;

const RETRIES_EARLY: &str = "failed jobs are retried early";
const REPEATS_JOBS: &str = "jobs that are still running can be delivered again";

settings! {
    OfGroup:
    CONSUMER_ASSIGNMENT_INTERVAL_MS: i32 = "consumer.assignment.interval.ms", int(0), "1000", Running, Live, Kafka,
        &[same(node::GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS)];
        [Guard::Never]
        "Target interval between assignments of the consumer group."
    CONSUMER_ASSIGNOR_OFFLOAD_ENABLE: bool = "consumer.assignor.offload.enable",
        BOOLEAN, "true", Running, Idle WhereSet, Kafka, &[same(node::GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE)];
        [Guard::Never]
        "Whether a background thread computes the assignments of the consumer group."
    CONSUMER_HEARTBEAT_INTERVAL_MS: i32 = "consumer.heartbeat.interval.ms", int(1), "5000", Running, Live, Kafka,
        &[same(node::GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS)];
        [Guard::Never]
        "Maximum heartbeat interval for members of the consumer group."
    CONSUMER_SESSION_TIMEOUT_MS: i32 = "consumer.session.timeout.ms", int(1), "45000", Running, Live, Kafka,
        &[same(node::GROUP_CONSUMER_SESSION_TIMEOUT_MS)];
        [Guard::Never]
        "Time without a heartbeat after which a member of the consumer group is removed."
    ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE: bool = "errors.deadletterqueue.copy.record.enable",
        BOOLEAN, "false", Running, Live, Kafka;
        [Guard::Records(Becomes("false"), DROPS_JOBS)]
        "Whether dead-letter queue records include the original key, value and headers. If false, they only identify \
         the original record."
    ERRORS_DEADLETTERQUEUE_TOPIC_NAME: String = "errors.deadletterqueue.topic.name", TEXT, "", Running, Live, Kafka;
        [Guard::Records(Becomes(""), DROPS_JOBS)]
        "Dead-letter queue topic for records that the share group rejects or that reach its delivery limit."
    SHARE_ASSIGNMENT_INTERVAL_MS: i32 = "share.assignment.interval.ms", int(0), "1000", Running, Live, Kafka,
        &[same(node::GROUP_SHARE_ASSIGNMENT_INTERVAL_MS)];
        [Guard::Never]
        "Minimum interval between assignments of the share group."
    SHARE_ASSIGNOR_OFFLOAD_ENABLE: bool = "share.assignor.offload.enable",
        BOOLEAN, "true", Running, Idle WhereSet, Kafka,
        &[same(node::GROUP_SHARE_ASSIGNOR_OFFLOAD_ENABLE)];
        [Guard::Never]
        "Whether a background thread computes the assignments of the share group."
    SHARE_AUTO_OFFSET_RESET: ShareBegin = "share.auto.offset.reset", TEXT, "latest", Running, Live, Kafka;
        [Guard::Records(LaterStart, "can skip jobs that are waiting")]
        "Where the share group starts to read a partition: latest, earliest, or by_duration: with a duration like PT1H."
    SHARE_DELIVERY_COUNT_LIMIT: i32 = "share.delivery.count.limit", int(2), "5", Running, Live, Kafka,
        &[same(node::GROUP_SHARE_DELIVERY_COUNT_LIMIT)];
        [Guard::Records(Lower, "jobs are given up sooner")]
        "Maximum delivery attempts per record in the share group."
    SHARE_DELIVERY_ORDER: String = "share.delivery.order",
        one_of(&["none", "key"]), "none", Running, Live WhereSet, Raftsman;
        [Guard::Jobs(Becomes("none"), "the jobs of a key run in any order")]
        "If set to key, a record is delivered only after all earlier records with the same key in its partition are \
         finished. Records without a key never wait."
    SHARE_HEARTBEAT_INTERVAL_MS: i32 = "share.heartbeat.interval.ms", int(1), "5000", Running, Live, Kafka,
        &[same(node::GROUP_SHARE_HEARTBEAT_INTERVAL_MS)];
        [Guard::Never]
        "Maximum heartbeat interval for members of the share group."
    SHARE_ISOLATION_LEVEL: String = "share.isolation.level",
        one_of(&["read_committed", "read_uncommitted"]), "read_uncommitted", Running, Live, Kafka;
        [Guard::Jobs(Becomes("read_uncommitted"), "jobs of open and aborted transactions run")]
        "Whether the share group receives records of open and aborted transactions."
    SHARE_PARTITION_MAX_RECORD_LOCKS: i32 = "share.partition.max.record.locks", int(100), "2000", Running, Live, Kafka,
        &[same(node::GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS)];
        [Guard::Never]
        "Maximum records per partition that members of the share group can have acquired at a time."
    SHARE_PARTITION_MAX_WAITING_RECORDS: i32 = "share.partition.max.waiting.records",
        int_to(1, 20_000), "10000", Running, Live WhereSet, Raftsman;
        [Guard::Never]
        "Maximum records per partition that may wait for a retry, for their delivery time, or for an earlier record \
         with the same key. At this limit, the share group stops reading further records."
    SHARE_QUEUE_KEPT_TOPICS: String = "share.queue.kept.topics", TEXT, "", Running, Live WhereSet, Raftsman;
        [Guard::Never]
        "Comma-separated topics that `raftsman queues delete` keeps, because they existed before the queue."
    SHARE_RECORD_LOCK_DURATION_MS: i32 = "share.record.lock.duration.ms", int(1000), "30000", Running, Live, Kafka,
        &[same(node::GROUP_SHARE_RECORD_LOCK_DURATION_MS)];
        [Guard::Jobs(Lower, REPEATS_JOBS)]
        "Duration of the acquisition lock on a record in the share group."
    SHARE_RENEW_ACKNOWLEDGE_ENABLE: bool = "share.renew.acknowledge.enable", BOOLEAN, "true", Running, Live, Kafka;
        [Guard::Jobs(Becomes("false"), REPEATS_JOBS)]
        "Whether members of the share group may renew acquisition locks."
    SHARE_RETRY_BACKOFF_MAX_MS: i32 = "share.retry.backoff.max.ms", int(0), "300000", Running, Live WhereSet, Raftsman;
        [Guard::Jobs(Lower, RETRIES_EARLY)]
        "The retry backoff starts at share.retry.backoff.ms, and doubles with each attempt until it reaches this \
         value. Jitter is added afterwards."
    SHARE_RETRY_BACKOFF_MS: i32 = "share.retry.backoff.ms", int(0), "0", Running, Live WhereSet, Raftsman;
        [Guard::Jobs(Lower, RETRIES_EARLY)]
        "Delay before the second delivery of a record. The delay doubles with each further attempt, and up to 20% \
         jitter is added."
    SHARE_SESSION_TIMEOUT_MS: i32 = "share.session.timeout.ms", int(1), "45000", Running, Live, Kafka,
        &[same(node::GROUP_SHARE_SESSION_TIMEOUT_MS)];
        [Guard::Never]
        "Time without a heartbeat after which a member of the share group is removed."
    STREAMS_ACCEPTABLE_RECOVERY_LAG: i64 = "streams.acceptable.recovery.lag",
        long(0), "10000", Running, Live WhereSet, Kafka,
        &[same(node::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG)];
        [Guard::Never]
        "Maximum lag, in records, of a streams group member's state store for an active task to move to that member."
    STREAMS_ASSIGNMENT_INTERVAL_MS: i32 = "streams.assignment.interval.ms", int(0), "1000", Running, Live, Kafka,
        &[same(node::GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS)];
        [Guard::Never]
        "Minimum interval between assignments of the streams group."
    STREAMS_ASSIGNOR_NAME: String = "streams.assignor.name",
        one_of(&["sticky"]), "sticky", Running, Live WhereSet, Kafka;
        [Guard::Never]
        "Task assignor of the streams group. Only one is available."
    STREAMS_ASSIGNOR_OFFLOAD_ENABLE: bool = "streams.assignor.offload.enable",
        BOOLEAN, "true", Running, Idle WhereSet, Kafka,
        &[same(node::GROUP_STREAMS_ASSIGNOR_OFFLOAD_ENABLE)];
        [Guard::Never]
        "Whether a background thread computes the assignments of the streams group."
    STREAMS_HEARTBEAT_INTERVAL_MS: i32 = "streams.heartbeat.interval.ms", int(1), "5000", Running, Live, Kafka,
        &[same(node::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS)];
        [Guard::Never]
        "Maximum heartbeat interval for members of the streams group."
    STREAMS_INITIAL_REBALANCE_DELAY_MS: i32 = "streams.initial.rebalance.delay.ms",
        int(0), "3000", Running, Live, Kafka,
        &[same(node::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS)];
        [Guard::Never]
        "How long the new streams group waits for more members before it assigns tasks."
    STREAMS_NUM_STANDBY_REPLICAS: i32 = "streams.num.standby.replicas", int(0), "0", Running, Live, Kafka,
        &[same(node::GROUP_STREAMS_NUM_STANDBY_REPLICAS)];
        [Guard::Never]
        "Standby replicas per task in the streams group."
    STREAMS_NUM_WARMUP_REPLICAS: i32 = "streams.num.warmup.replicas", int(0), "2", Running, Live WhereSet, Kafka,
        &[same(node::GROUP_STREAMS_NUM_WARMUP_REPLICAS)];
        [Guard::Never]
        "Maximum concurrent warm-up tasks per streams group. With 0, tasks move before their state is restored."
    STREAMS_RACK_AWARE_ASSIGNMENT_TAGS: List = "streams.rack.aware.assignment.tags",
        LIST, "", Running, Live WhereSet, Kafka,
        &[same(node::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS)];
        [Guard::Never]
        "Client tags, such as the zone, across which a streams group spreads the active and standby replicas of a \
         task."
    STREAMS_SESSION_TIMEOUT_MS: i32 = "streams.session.timeout.ms", int(1), "45000", Running, Live, Kafka,
        &[same(node::GROUP_STREAMS_SESSION_TIMEOUT_MS)];
        [Guard::Never]
        "Time without a heartbeat after which a member of the streams group is removed."
    STREAMS_TASK_OFFSET_INTERVAL_MS: i32 = "streams.task.offset.interval.ms",
        int(1), "60000", Running, Live WhereSet, Kafka,
        &[same(node::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS)];
        [Guard::Never]
        "Maximum interval at which streams group members report their task offsets."
}
