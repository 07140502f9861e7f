use crate::table::*;

settings! {
    OfNode:
    ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE: bool = "errors.deadletterqueue.auto.create.topics.enable",
        BOOLEAN, "false", AtStart, Live;
        "Whether the dead-letter topic of a share group is created when it is missing."
    ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX: String = "errors.deadletterqueue.topic.name.prefix",
        TEXT, "dlq.", AtStart, Live;
        "How the names of dead-letter topics have to begin. If it is empty, all names are allowed."
    GROUP_SHARE_ASSIGNORS: List = "group.share.assignors", LIST, "simple", AtStart, Idle;
        "How share groups assign partitions."
    GROUP_SHARE_ASSIGNOR_OFFLOAD_ENABLE: bool = "group.share.assignor.offload.enable",
        BOOLEAN, "true", NotYet, Idle WhereSet;
        "Whether other threads make the assignments of share groups."
    GROUP_SHARE_MAX_SIZE: i32 = "group.share.max.size", int_to(1, 1000), "200", AtStart, Live;
        "Most members of a share group."
    GROUP_SHARE_MAX_SHARE_SESSIONS: i32 = "group.share.max.share.sessions", int(1), "2000", AtStart, Live;
        "Most sessions of share consumers on a broker."
    GROUP_SHARE_SESSION_TIMEOUT_MS: i32 = "group.share.session.timeout.ms", int(1), "45000", AtStart, Live;
        "How long a member of a share group may be silent before it is removed."
    GROUP_SHARE_MIN_SESSION_TIMEOUT_MS: i32 = "group.share.min.session.timeout.ms", int(1), "45000", AtStart, Live;
        "Least value of a share group's own session timeout."
    GROUP_SHARE_MAX_SESSION_TIMEOUT_MS: i32 = "group.share.max.session.timeout.ms", int(1), "60000", AtStart, Live;
        "Greatest value of a share group's own session timeout."
    GROUP_SHARE_HEARTBEAT_INTERVAL_MS: i32 = "group.share.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Longest time between two heartbeats of a share group's member. After a change it is shorter."
    GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS: i32 = "group.share.min.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Least value of a share group's own heartbeat interval."
    GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS: i32 = "group.share.max.heartbeat.interval.ms",
        int(1), "15000", AtStart, Live;
        "Greatest value of a share group's own heartbeat interval."
    GROUP_SHARE_ASSIGNMENT_INTERVAL_MS: i32 = "group.share.assignment.interval.ms", int(0), "1000", Running, Live;
        "Least time between two assignments of a share group. Changes in between share one."
    GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS: i32 = "group.share.min.assignment.interval.ms", int(0), "0", AtStart, Live;
        "Least value of a share group's own assignment interval."
    GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS: i32 = "group.share.max.assignment.interval.ms",
        int(0), "15000", AtStart, Live;
        "Greatest value of a share group's own assignment interval."
    GROUP_SHARE_DELIVERY_COUNT_LIMIT: i32 = "group.share.delivery.count.limit", int_to(2, 10), "5", AtStart, Live;
        "How often a record is delivered to a share group before it is given up."
    GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT: i32 = "group.share.min.delivery.count.limit",
        int_to(2, 5), "2", AtStart, Live;
        "Least value of a share group's own delivery limit."
    GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT: i32 = "group.share.max.delivery.count.limit",
        int_to(5, 25), "10", AtStart, Live;
        "Greatest value of a share group's own delivery limit."
    GROUP_SHARE_RECORD_LOCK_DURATION_MS: i32 = "group.share.record.lock.duration.ms",
        int_to(1000, 3_600_000), "30000", AtStart, Live;
        "How long a record that was handed to a member is kept from the others."
    GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS: i32 = "group.share.min.record.lock.duration.ms",
        int_to(1000, 30_000), "15000", AtStart, Live;
        "Least value of a share group's own lock duration."
    GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS: i32 = "group.share.max.record.lock.duration.ms",
        int_to(30_000, 3_600_000), "60000", AtStart, Live;
        "Greatest value of a share group's own lock duration."
    GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS: i32 = "group.share.partition.max.record.locks",
        int_to(100, 10_000), "2000", AtStart, Live;
        "Most records of a partition that members of a share group hold at a time."
    GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS: i32 = "group.share.min.partition.max.record.locks",
        int_to(100, 2000), "100", AtStart, Live;
        "Least value of a share group's own limit of held records."
    GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS: i32 = "group.share.max.partition.max.record.locks",
        int_to(2000, 10_000), "4000", AtStart, Live;
        "Greatest value of a share group's own limit of held records."
    GROUP_SHARE_INITIALIZE_RETRY_INTERVAL_MS: i32 = "group.share.initialize.retry.interval.ms",
        int(1), "30000", AtStart, Idle WhereSet;
        "Time until a share group's state is initialized again after a failure."
    GROUP_SHARE_PERSISTER_CLASS_NAME: String = "group.share.persister.class.name",
        TEXT, "org.apache.kafka.server.share.persister.DefaultStatePersister", AtStart, Idle WhereSet;
        "Class that keeps the state of share groups."
    SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS: i32 = "share.coordinator.state.topic.num.partitions",
        int(1), "50", AtStart, Live;
        "Partitions of __share_group_state. It counts when the topic is created."
    SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: i16 = "share.coordinator.state.topic.replication.factor",
        short(1), "3", AtStart, Live;
        "Replicas of each partition of __share_group_state."
    SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: i16 = "share.coordinator.state.topic.min.isr", short(1), "2", AtStart, Live;
        "In-sync replicas that __share_group_state needs for writes."
    SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES: i32 = "share.coordinator.state.topic.segment.bytes",
        int(1), "104857600", AtStart, Live;
        "Size of a segment of __share_group_state."
    SHARE_COORDINATOR_STATE_TOPIC_COMPRESSION_CODEC: i32 = "share.coordinator.state.topic.compression.codec",
        INT, "0", AtStart, Idle;
        "Codec of __share_group_state, by its number."
    SHARE_COORDINATOR_STATE_TOPIC_PRUNE_INTERVAL_MS: i32 = "share.coordinator.state.topic.prune.interval.ms",
        int(1), "300000", AtStart, Idle WhereSet;
        "Time between two deletions of what __share_group_state no longer needs."
    SHARE_COORDINATOR_SNAPSHOT_UPDATE_RECORDS_PER_SNAPSHOT: i32 =
        "share.coordinator.snapshot.update.records.per.snapshot", int_to(0, 500), "500", AtStart, Idle;
        "Changes of a share partition's state that are written between two snapshots of it."
    SHARE_COORDINATOR_COLD_PARTITION_SNAPSHOT_INTERVAL_MS: i32 =
        "share.coordinator.cold.partition.snapshot.interval.ms", int(1), "300000", AtStart, Idle WhereSet;
        "Time between two snapshots of a share partition that does not change."
    SHARE_COORDINATOR_LOAD_BUFFER_SIZE: i32 = "share.coordinator.load.buffer.size", int(1), "5242880", AtStart, Idle;
        "Bytes of __share_group_state that are read at once while it is loaded."
    SHARE_COORDINATOR_THREADS: i32 = "share.coordinator.threads", int(1), "1", AtStart, Idle;
        "Threads of the share coordinator."
    SHARE_COORDINATOR_WRITE_TIMEOUT_MS: i32 = "share.coordinator.write.timeout.ms", int(1), "5000", AtStart, Live;
        "How long a write waits for the replicas of __share_group_state."
    SHARE_COORDINATOR_APPEND_LINGER_MS: i32 = "share.coordinator.append.linger.ms", int(-1), "-1", AtStart, Idle;
        "How long the share coordinator collects writes; -1 adapts to the load."
    SHARE_COORDINATOR_CACHED_BUFFER_MAX_BYTES: i32 = "share.coordinator.cached.buffer.max.bytes",
        int(524_288), "1048588", NotYet, Idle;
        "Largest write buffer that the share coordinator keeps for another use."
    SHARE_FETCH_PURGATORY_PURGE_INTERVAL_REQUESTS: i32 = "share.fetch.purgatory.purge.interval.requests",
        INT, "1000", AtStart, Idle;
        "Finished ShareFetch requests that may pile up before they are cleared away."
}
