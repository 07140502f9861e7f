use crate::table::*;

settings! {
    OfNode:
    ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE: bool = "errors.deadletterqueue.auto.create.topics.enable",
        BOOLEAN, "false", Running, Live, Kafka;
        "Whether the dead-letter topic of a share group is created when it is missing."
    ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX: String = "errors.deadletterqueue.topic.name.prefix",
        TEXT, "dlq.", Running, Live, Kafka;
        "Required name prefix of dead-letter queue topics. Empty allows any name."
    GROUP_SHARE_ASSIGNORS: List = "group.share.assignors", LIST, "simple", AtStart, Idle, Kafka;
        "Partition assignors for share groups."
    GROUP_SHARE_ASSIGNOR_OFFLOAD_ENABLE: bool = "group.share.assignor.offload.enable",
        BOOLEAN, "true", NotYet, Idle WhereSet, Kafka;
        "Whether background threads compute the assignments of share groups."
    GROUP_SHARE_MAX_SIZE: i32 = "group.share.max.size", int_to(1, 1000), "200", AtStart, Live, Kafka;
        "Maximum size of a share group."
    GROUP_SHARE_MAX_SHARE_SESSIONS: i32 = "group.share.max.share.sessions", int(1), "2000", AtStart, Live, Kafka;
        "Maximum share sessions per broker."
    GROUP_SHARE_SESSION_TIMEOUT_MS: i32 = "group.share.session.timeout.ms", int(1), "45000", AtStart, Live, Kafka;
        "Time without a heartbeat after which a member of a share group is removed."
    GROUP_SHARE_MIN_SESSION_TIMEOUT_MS: i32 = "group.share.min.session.timeout.ms",
        int(1), "45000", AtStart, Live, Kafka;
        "Lower bound for the group setting share.session.timeout.ms."
    GROUP_SHARE_MAX_SESSION_TIMEOUT_MS: i32 = "group.share.max.session.timeout.ms",
        int(1), "60000", AtStart, Live, Kafka;
        "Upper bound for the group setting share.session.timeout.ms."
    GROUP_SHARE_HEARTBEAT_INTERVAL_MS: i32 = "group.share.heartbeat.interval.ms", int(1), "5000", AtStart, Live, Kafka;
        "Maximum heartbeat interval for share group members. The interval is shorter after a group change."
    GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS: i32 = "group.share.min.heartbeat.interval.ms",
        int(1), "5000", AtStart, Live, Kafka;
        "Lower bound for the group setting share.heartbeat.interval.ms."
    GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS: i32 = "group.share.max.heartbeat.interval.ms",
        int(1), "15000", AtStart, Live, Kafka;
        "Upper bound for the group setting share.heartbeat.interval.ms."
    GROUP_SHARE_ASSIGNMENT_INTERVAL_MS: i32 = "group.share.assignment.interval.ms",
        int(0), "1000", Running, Live, Kafka;
        "Minimum interval between assignments of a share group; changes within it are batched."
    GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS: i32 = "group.share.min.assignment.interval.ms",
        int(0), "0", AtStart, Live, Kafka;
        "Lower bound for the group setting share.assignment.interval.ms."
    GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS: i32 = "group.share.max.assignment.interval.ms",
        int(0), "15000", AtStart, Live, Kafka;
        "Upper bound for the group setting share.assignment.interval.ms."
    GROUP_SHARE_DELIVERY_COUNT_LIMIT: i32 = "group.share.delivery.count.limit",
        int_to(2, 10), "5", AtStart, Live, Kafka;
        "Maximum delivery attempts per record in a share group."
    GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT: i32 = "group.share.min.delivery.count.limit",
        int_to(2, 5), "2", AtStart, Live, Kafka;
        "Lower bound for the group setting share.delivery.count.limit."
    GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT: i32 = "group.share.max.delivery.count.limit",
        int_to(5, 25), "10", AtStart, Live, Kafka;
        "Upper bound for the group setting share.delivery.count.limit."
    GROUP_SHARE_RECORD_LOCK_DURATION_MS: i32 = "group.share.record.lock.duration.ms",
        int_to(1000, 3_600_000), "30000", AtStart, Live, Kafka;
        "Duration of the acquisition lock on a record in a share group."
    GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS: i32 = "group.share.min.record.lock.duration.ms",
        int_to(1000, 30_000), "15000", AtStart, Live, Kafka;
        "Lower bound for the group setting share.record.lock.duration.ms."
    GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS: i32 = "group.share.max.record.lock.duration.ms",
        int_to(30_000, 3_600_000), "3600000", AtStart, Live, Kafka;
        "Upper bound for the group setting share.record.lock.duration.ms."
    GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS: i32 = "group.share.partition.max.record.locks",
        int_to(100, 10_000), "2000", AtStart, Live, Kafka;
        "Maximum records per partition that members of a share group can have acquired at a time."
    GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS: i32 = "group.share.min.partition.max.record.locks",
        int_to(100, 2000), "100", AtStart, Live, Kafka;
        "Lower bound for the group setting share.partition.max.record.locks."
    GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS: i32 = "group.share.max.partition.max.record.locks",
        int_to(2000, 10_000), "4000", AtStart, Live, Kafka;
        "Upper bound for the group setting share.partition.max.record.locks."
    GROUP_SHARE_INITIALIZE_RETRY_INTERVAL_MS: i32 = "group.share.initialize.retry.interval.ms",
        int(1), "30000", AtStart, Idle WhereSet, Kafka;
        "Time until a share group's state is initialized again after a failure."
    GROUP_SHARE_PERSISTER_CLASS_NAME: String = "group.share.persister.class.name",
        TEXT, "org.apache.kafka.server.share.persister.DefaultStatePersister", AtStart, Idle WhereSet, Kafka;
        "Class that persists the state of share groups."
    SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS: i32 = "share.coordinator.state.topic.num.partitions",
        int(1), "50", AtStart, Live, Kafka;
        "Partition count of __share_group_state. Used only when the topic is created."
    SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: i16 = "share.coordinator.state.topic.replication.factor",
        short(1), "3", AtStart, Live, Kafka;
        "Replication factor of __share_group_state. Defaults to the lower of offsets.topic.replication.factor and \
         transaction.state.log.replication.factor, so 1 in a single-node cluster."
    SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: i16 = "share.coordinator.state.topic.min.isr",
        short(1), "2", AtStart, Live, Kafka;
        "min.insync.replicas of __share_group_state. The default is capped at the topic's replication factor."
    SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES: i32 = "share.coordinator.state.topic.segment.bytes",
        int(1), "104857600", AtStart, Live, Kafka;
        "Segment size of __share_group_state."
    SHARE_COORDINATOR_STATE_TOPIC_COMPRESSION_CODEC: i32 = "share.coordinator.state.topic.compression.codec",
        INT, "0", AtStart, Idle, Kafka;
        "Numeric compression codec of __share_group_state."
    SHARE_COORDINATOR_STATE_TOPIC_PRUNE_INTERVAL_MS: i32 = "share.coordinator.state.topic.prune.interval.ms",
        int(1), "300000", AtStart, Idle WhereSet, Kafka;
        "Interval at which obsolete records are pruned from __share_group_state."
    SHARE_COORDINATOR_SNAPSHOT_UPDATE_RECORDS_PER_SNAPSHOT: i32 =
        "share.coordinator.snapshot.update.records.per.snapshot", int_to(0, 500), "500", AtStart, Idle, Kafka;
        "Update records written between snapshots of a share partition."
    SHARE_COORDINATOR_COLD_PARTITION_SNAPSHOT_INTERVAL_MS: i32 =
        "share.coordinator.cold.partition.snapshot.interval.ms", int(1), "300000", AtStart, Idle WhereSet, Kafka;
        "Interval between snapshots of an idle share partition."
    SHARE_COORDINATOR_LOAD_BUFFER_SIZE: i32 = "share.coordinator.load.buffer.size",
        int(1), "5242880", AtStart, Idle, Kafka;
        "Read buffer size for loading __share_group_state."
    SHARE_COORDINATOR_THREADS: i32 = "share.coordinator.threads", int(1), "1", AtStart, Idle, Kafka;
        "Threads of the share coordinator."
    SHARE_COORDINATOR_WRITE_TIMEOUT_MS: i32 = "share.coordinator.write.timeout.ms",
        int(1), "5000", AtStart, Live, Kafka;
        "How long a write waits for the replicas of __share_group_state."
    SHARE_COORDINATOR_APPEND_LINGER_MS: i32 = "share.coordinator.append.linger.ms", int(-1), "-1", AtStart, Idle, Kafka;
        "How long the share coordinator batches writes; -1 adapts to the load."
    SHARE_COORDINATOR_CACHED_BUFFER_MAX_BYTES: i32 = "share.coordinator.cached.buffer.max.bytes",
        int(524_288), "1048588", NotYet, Idle, Kafka;
        "Largest write buffer that the share coordinator keeps for reuse."
    SHARE_FETCH_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "share.fetch.purgatory.purge.interval.requests",
        INT, "1000", AtStart, Idle, Kafka;
        "Number of completed ShareFetch requests between purges of the purgatory."
}
