//! The settings that single groups may have (KIP-848), ordered by name.

use super::*;

settings! {
    OfGroup:
    CONSUMER_ASSIGNMENT_INTERVAL_MS: i32 = "consumer.assignment.interval.ms", int(0), "1000", Running, Live,
        &[same(node::GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS)];
        "Usual time between two assignments of the consumer group."
    CONSUMER_ASSIGNOR_OFFLOAD_ENABLE: bool = "consumer.assignor.offload.enable",
        BOOLEAN, "true", Running, Idle WhereSet, &[same(node::GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE)];
        "Whether another thread makes the assignments of the consumer group."
    CONSUMER_HEARTBEAT_INTERVAL_MS: i32 = "consumer.heartbeat.interval.ms", int(1), "5000", Running, Live,
        &[same(node::GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS)];
        "Longest time between two heartbeats of a member of the consumer group."
    CONSUMER_SESSION_TIMEOUT_MS: i32 = "consumer.session.timeout.ms", int(1), "45000", Running, Live,
        &[same(node::GROUP_CONSUMER_SESSION_TIMEOUT_MS)];
        "How long a member of the consumer group may be silent before it is removed."
    ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE: bool = "errors.deadletterqueue.copy.record.enable",
        BOOLEAN, "false", Running, Live;
        "Whether dead letters have the key, value and headers of the record. Otherwise they only tell which one it was."
    ERRORS_DEADLETTERQUEUE_TOPIC_NAME: String = "errors.deadletterqueue.topic.name", TEXT, "", Running, Live;
        "Topic for records that the share group rejects or that were delivered to it too often."
    SHARE_ASSIGNMENT_INTERVAL_MS: i32 = "share.assignment.interval.ms", int(0), "1000", Running, Live,
        &[same(node::GROUP_SHARE_ASSIGNMENT_INTERVAL_MS)];
        "Least time between two assignments of the share group."
    SHARE_ASSIGNOR_OFFLOAD_ENABLE: bool = "share.assignor.offload.enable", BOOLEAN, "true", Running, Idle WhereSet,
        &[same(node::GROUP_SHARE_ASSIGNOR_OFFLOAD_ENABLE)];
        "Whether another thread makes the assignments of the share group."
    SHARE_AUTO_OFFSET_RESET: ShareBegin = "share.auto.offset.reset", TEXT, "latest", Running, Live;
        "Where the share group starts to read a partition: latest, earliest, or by_duration: with a duration like PT1H."
    SHARE_DELIVERY_COUNT_LIMIT: i32 = "share.delivery.count.limit", int(2), "5", Running, Live,
        &[same(node::GROUP_SHARE_DELIVERY_COUNT_LIMIT)];
        "How often a record is delivered to the share group before it is given up."
    SHARE_HEARTBEAT_INTERVAL_MS: i32 = "share.heartbeat.interval.ms", int(1), "5000", Running, Live,
        &[same(node::GROUP_SHARE_HEARTBEAT_INTERVAL_MS)];
        "Longest time between two heartbeats of a member of the share group."
    SHARE_ISOLATION_LEVEL: String = "share.isolation.level",
        one_of(&["read_committed", "read_uncommitted"]), "read_uncommitted", Running, Live;
        "Whether the share group gets records of open and aborted transactions."
    SHARE_PARTITION_MAX_RECORD_LOCKS: i32 = "share.partition.max.record.locks", int(100), "2000", Running, Live,
        &[same(node::GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS)];
        "Most records of a partition that members of the share group hold at a time."
    SHARE_RECORD_LOCK_DURATION_MS: i32 = "share.record.lock.duration.ms", int(1000), "30000", Running, Live,
        &[same(node::GROUP_SHARE_RECORD_LOCK_DURATION_MS)];
        "How long a member of the share group holds a record."
    SHARE_RENEW_ACKNOWLEDGE_ENABLE: bool = "share.renew.acknowledge.enable", BOOLEAN, "true", Running, Live;
        "Whether members of the share group may hold a record for longer."
    SHARE_SESSION_TIMEOUT_MS: i32 = "share.session.timeout.ms", int(1), "45000", Running, Live,
        &[same(node::GROUP_SHARE_SESSION_TIMEOUT_MS)];
        "How long a member of the share group may be silent before it is removed."
    STREAMS_ACCEPTABLE_RECOVERY_LAG: i64 = "streams.acceptable.recovery.lag", long(0), "10000", Running, Live WhereSet,
        &[same(node::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG)];
        "Records that a member's copy of a task's state may lack when the task moves there."
    STREAMS_ASSIGNMENT_INTERVAL_MS: i32 = "streams.assignment.interval.ms", int(0), "1000", Running, Live,
        &[same(node::GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS)];
        "Least time between two assignments of the streams group."
    STREAMS_ASSIGNOR_NAME: String = "streams.assignor.name", one_of(&["sticky"]), "sticky", Running, Live WhereSet;
        "How the streams group assigns tasks. There is one way."
    STREAMS_ASSIGNOR_OFFLOAD_ENABLE: bool = "streams.assignor.offload.enable", BOOLEAN, "true", Running, Idle WhereSet,
        &[same(node::GROUP_STREAMS_ASSIGNOR_OFFLOAD_ENABLE)];
        "Whether another thread makes the assignments of the streams group."
    STREAMS_HEARTBEAT_INTERVAL_MS: i32 = "streams.heartbeat.interval.ms", int(1), "5000", Running, Live,
        &[same(node::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS)];
        "Longest time between two heartbeats of a member of the streams group."
    STREAMS_INITIAL_REBALANCE_DELAY_MS: i32 = "streams.initial.rebalance.delay.ms", int(0), "3000", Running, Live,
        &[same(node::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS)];
        "How long the new streams group waits for more members before it assigns tasks."
    STREAMS_NUM_STANDBY_REPLICAS: i32 = "streams.num.standby.replicas", int(0), "0", Running, Live,
        &[same(node::GROUP_STREAMS_NUM_STANDBY_REPLICAS)];
        "Standby copies of each task's state in the streams group."
    STREAMS_NUM_WARMUP_REPLICAS: i32 = "streams.num.warmup.replicas", int(0), "2", Running, Live WhereSet,
        &[same(node::GROUP_STREAMS_NUM_WARMUP_REPLICAS)];
        "Tasks of the streams group whose next members build up their state at a time. With 0, tasks move without their state."
    STREAMS_RACK_AWARE_ASSIGNMENT_TAGS: List = "streams.rack.aware.assignment.tags", LIST, "", Running, Live WhereSet,
        &[same(node::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS)];
        "Tags of the clients, such as their zone, in which the processes with a copy of the same state should differ."
    STREAMS_SESSION_TIMEOUT_MS: i32 = "streams.session.timeout.ms", int(1), "45000", Running, Live,
        &[same(node::GROUP_STREAMS_SESSION_TIMEOUT_MS)];
        "How long a member of the streams group may be silent before it is removed."
    STREAMS_TASK_OFFSET_INTERVAL_MS: i32 = "streams.task.offset.interval.ms", int(1), "60000", Running, Live WhereSet,
        &[same(node::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS)];
        "Longest time between two reports of how far a member's copies of state have come."
}
