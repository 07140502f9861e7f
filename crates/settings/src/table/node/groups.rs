use crate::table::*;

settings! {
    OfNode:
    GROUPS_MAX_BYTES: i64 = "groups.max.bytes", LONG, "-1", Running, Live WhereSet, Raftsman;
        "Memory budget for the groups that a broker coordinates, including their members. When it is full, new groups \
         are rejected. -1 derives the budget from the memory limit."
    OFFSETS_MAX_BYTES: i64 = "offsets.max.bytes", LONG, "-1", Running, Live WhereSet, Raftsman;
        "Memory budget for a broker's committed offsets and share group state. When it is full, new groups cannot \
         store offsets. -1 derives the budget from the memory limit."
    GROUP_INITIAL_REBALANCE_DELAY_MS: i32 = "group.initial.rebalance.delay.ms", INT, "3000", AtStart, Live, Kafka;
        "How long an empty classic group waits for more members before its first rebalance. Defaults to 0 in a \
         single-node cluster."
    GROUP_MIN_SESSION_TIMEOUT_MS: i32 = "group.min.session.timeout.ms", INT, "6000", AtStart, Live, Kafka;
        "Minimum session timeout that a member of a classic group may request."
    GROUP_MAX_SESSION_TIMEOUT_MS: i32 = "group.max.session.timeout.ms", INT, "1800000", AtStart, Live, Kafka;
        "Maximum session timeout that a member of a classic group may request."
    GROUP_MAX_SIZE: i32 = "group.max.size", int(1), "2147483647", AtStart, Live, Kafka;
        "Maximum size of a classic group."
    OFFSETS_TOPIC_NUM_PARTITIONS: i32 = "offsets.topic.num.partitions", int(1), "50", AtStart, Live, Kafka;
        "Partition count of __consumer_offsets. Used only when the topic is created."
    OFFSETS_TOPIC_REPLICATION_FACTOR: i16 = "offsets.topic.replication.factor", short(1), "3", AtStart, Live, Kafka;
        "Replication factor of __consumer_offsets. Defaults to 1 in a single-node cluster."
    OFFSETS_TOPIC_SEGMENT_BYTES: i32 = "offsets.topic.segment.bytes", int(1), "104857600", AtStart, Live, Kafka;
        "Segment size of __consumer_offsets. Smaller segments speed up compaction and loading."
    OFFSETS_TOPIC_COMPRESSION_CODEC: i32 = "offsets.topic.compression.codec", INT, "0", AtStart, Idle, Kafka;
        "Numeric compression codec of __consumer_offsets."
    OFFSET_METADATA_MAX_BYTES: i32 = "offset.metadata.max.bytes", INT, "4096", AtStart, Live, Kafka;
        "Maximum size of the metadata stored with a committed offset."
    OFFSETS_RETENTION_MINUTES: i32 = "offsets.retention.minutes", int(1), "10080", ClusterWide, Live, Kafka;
        "Retention time for the committed offsets of an empty group."
    OFFSETS_RETENTION_CHECK_INTERVAL_MS: i64 = "offsets.retention.check.interval.ms",
        long(1), "600000", AtStart, Live, Kafka;
        "Interval between checks for expired offsets."
    OFFSETS_COMMIT_TIMEOUT_MS: i32 = "offsets.commit.timeout.ms", int(1), "5000", AtStart, Live, Kafka;
        "How long an offset commit waits for the replicas of __consumer_offsets."
    OFFSETS_COMMIT_REQUIRED_ACKS: i16 = "offsets.commit.required.acks", SHORT, "-1", AtStart, Idle WhereSet, Kafka;
        "Acknowledgements required for an offset commit in older Kafka versions. Raftsman waits for all in-sync \
         replicas."
    OFFSETS_LOAD_BUFFER_SIZE: i32 = "offsets.load.buffer.size", int(1), "5242880", AtStart, Idle, Kafka;
        "Read buffer size for loading __consumer_offsets."
    GROUP_COORDINATOR_NEW_ENABLE: bool = "group.coordinator.new.enable", BOOLEAN, "true", AtStart, Idle WhereSet, Kafka;
        "Enabled the new group coordinator in older Kafka versions."
    GROUP_COORDINATOR_REBALANCE_PROTOCOLS: List = "group.coordinator.rebalance.protocols",
        list_of(&["consumer", "classic", "share", "streams"]), "classic,consumer,streams", AtStart, Live, Kafka;
        "Enabled rebalance protocols. The value consumer enables the KIP-848 protocol."
    GROUP_COORDINATOR_THREADS: i32 = "group.coordinator.threads", int(1), "4", AtStart, Idle, Kafka;
        "Threads of the group coordinator."
    GROUP_COORDINATOR_BACKGROUND_THREADS: i32 = "group.coordinator.background.threads",
        int(1), "2", AtStart, Idle, Kafka;
        "Background threads of the group coordinator."
    GROUP_COORDINATOR_APPEND_LINGER_MS: i32 = "group.coordinator.append.linger.ms", int(-1), "-1", AtStart, Idle, Kafka;
        "How long the group coordinator batches writes; -1 adapts to the load."
    GROUP_COORDINATOR_CACHED_BUFFER_MAX_BYTES: i32 = "group.coordinator.cached.buffer.max.bytes",
        int(524_288), "1048588", NotYet, Idle, Kafka;
        "Largest write buffer that the group coordinator keeps for reuse."
    GROUP_CONSUMER_ASSIGNORS: List = "group.consumer.assignors", LIST, "uniform,range", AtStart, Live, Kafka;
        "Server-side partition assignors available to consumer groups. The first is the default."
    GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE: bool = "group.consumer.assignor.offload.enable",
        BOOLEAN, "true", NotYet, Idle WhereSet, Kafka;
        "Whether background threads compute the assignments of consumer groups."
    GROUP_CONSUMER_MIGRATION_POLICY: String = "group.consumer.migration.policy",
        any_case(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]), "bidirectional", AtStart, Live, Kafka;
        "Directions in which a non-empty group may migrate between the classic and consumer protocols."
    GROUP_CONSUMER_MAX_SIZE: i32 = "group.consumer.max.size", int(1), "2147483647", AtStart, Live, Kafka;
        "Maximum size of a consumer group."
    GROUP_CONSUMER_REGEX_REFRESH_INTERVAL_MS: i32 = "group.consumer.regex.refresh.interval.ms",
        int(10_000), "600000", AtStart, Live WhereSet, Kafka;
        "Maximum delay before regex subscriptions pick up new topics. Raftsman picks them up within one heartbeat, \
         regardless of this value."
    GROUP_CONSUMER_SESSION_TIMEOUT_MS: i32 = "group.consumer.session.timeout.ms", int(1), "45000", AtStart, Live, Kafka;
        "Time without a heartbeat after which a member of a consumer group is removed."
    GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS: i32 = "group.consumer.min.session.timeout.ms",
        int(1), "45000", AtStart, Live, Kafka;
        "Lower bound for the group setting consumer.session.timeout.ms."
    GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS: i32 = "group.consumer.max.session.timeout.ms",
        int(1), "60000", AtStart, Live, Kafka;
        "Upper bound for the group setting consumer.session.timeout.ms."
    GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS: i32 = "group.consumer.heartbeat.interval.ms",
        int(1), "5000", AtStart, Live, Kafka;
        "Maximum heartbeat interval for consumer group members. The interval is shorter after a group change."
    GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS: i32 = "group.consumer.min.heartbeat.interval.ms",
        int(1), "5000", AtStart, Live, Kafka;
        "Lower bound for the group setting consumer.heartbeat.interval.ms."
    GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS: i32 = "group.consumer.max.heartbeat.interval.ms",
        int(1), "15000", AtStart, Live, Kafka;
        "Upper bound for the group setting consumer.heartbeat.interval.ms."
    GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS: i32 = "group.consumer.assignment.interval.ms",
        int(0), "1000", Running, Live, Kafka;
        "Target interval between assignments of a consumer group; changes within it are batched. Partitions of \
         departed members are reassigned sooner."
    GROUP_CONSUMER_MIN_ASSIGNMENT_INTERVAL_MS: i32 = "group.consumer.min.assignment.interval.ms",
        int(0), "0", AtStart, Live, Kafka;
        "Lower bound for the group setting consumer.assignment.interval.ms."
    GROUP_CONSUMER_MAX_ASSIGNMENT_INTERVAL_MS: i32 = "group.consumer.max.assignment.interval.ms",
        int(0), "15000", AtStart, Live, Kafka;
        "Upper bound for the group setting consumer.assignment.interval.ms."
    GROUP_STREAMS_ASSIGNORS: List = "group.streams.assignors", LIST, "sticky", AtStart, Idle WhereSet, Kafka;
        "Task assignors available to streams groups."
    GROUP_STREAMS_ASSIGNOR_OFFLOAD_ENABLE: bool = "group.streams.assignor.offload.enable",
        BOOLEAN, "true", NotYet, Idle WhereSet, Kafka;
        "Whether background threads compute the assignments of streams groups."
    GROUP_STREAMS_TOPOLOGY_DESCRIPTION_PLUGIN_CLASS: String = "group.streams.topology.description.plugin.class",
        CLASS, none, AtStart, Idle WhereSet, Kafka;
        "Java class that stores descriptions of topologies."
    GROUP_STREAMS_MAX_SIZE: i32 = "group.streams.max.size", int(1), "2147483647", AtStart, Live, Kafka;
        "Maximum size of a streams group."
    GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS: i32 = "group.streams.initial.rebalance.delay.ms",
        int(0), "3000", AtStart, Live, Kafka;
        "How long a new streams group waits for more members before it assigns tasks."
    GROUP_STREAMS_NUM_STANDBY_REPLICAS: i32 = "group.streams.num.standby.replicas", int(0), "0", AtStart, Live, Kafka;
        "Standby replicas per task in a streams group."
    GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS: List = "group.streams.rack.aware.assignment.tags",
        LIST, "", AtStart, Live WhereSet, Kafka;
        "Client tags, such as the zone, across which a streams group spreads the active and standby replicas of a \
         task."
    GROUP_STREAMS_MAX_STANDBY_REPLICAS: i32 = "group.streams.max.standby.replicas", int(0), "2", AtStart, Live, Kafka;
        "Upper bound for the group setting streams.num.standby.replicas."
    GROUP_STREAMS_NUM_WARMUP_REPLICAS: i32 = "group.streams.num.warmup.replicas",
        int(0), "2", AtStart, Live WhereSet, Kafka;
        "Maximum concurrent warm-up tasks per streams group. With 0, tasks move before their state is restored."
    GROUP_STREAMS_MAX_WARMUP_REPLICAS: i32 = "group.streams.max.warmup.replicas",
        int(0), "20", AtStart, Live WhereSet, Kafka;
        "Upper bound for the group setting streams.num.warmup.replicas."
    GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG: i64 = "group.streams.acceptable.recovery.lag",
        long(0), "10000", AtStart, Live WhereSet, Kafka;
        "Maximum lag, in records, of a streams group member's state store for an active task to move to that member."
    GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS: i32 = "group.streams.task.offset.interval.ms",
        int(1), "60000", AtStart, Live WhereSet, Kafka;
        "Maximum interval at which streams group members report their task offsets."
    GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS: i32 = "group.streams.min.task.offset.interval.ms",
        int(1), "15000", AtStart, Live WhereSet, Kafka;
        "Lower bound for the group setting streams.task.offset.interval.ms."
    GROUP_STREAMS_SESSION_TIMEOUT_MS: i32 = "group.streams.session.timeout.ms", int(1), "45000", AtStart, Live, Kafka;
        "Time without a heartbeat after which a member of a streams group is removed."
    GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS: i32 = "group.streams.min.session.timeout.ms",
        int(1), "45000", AtStart, Live, Kafka;
        "Lower bound for the group setting streams.session.timeout.ms."
    GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS: i32 = "group.streams.max.session.timeout.ms",
        int(1), "60000", AtStart, Live, Kafka;
        "Upper bound for the group setting streams.session.timeout.ms."
    GROUP_STREAMS_HEARTBEAT_INTERVAL_MS: i32 = "group.streams.heartbeat.interval.ms",
        int(1), "5000", AtStart, Live, Kafka;
        "Maximum heartbeat interval for streams group members. The interval is shorter after a group change."
    GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS: i32 = "group.streams.min.heartbeat.interval.ms",
        int(1), "5000", AtStart, Live, Kafka;
        "Lower bound for the group setting streams.heartbeat.interval.ms."
    GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS: i32 = "group.streams.max.heartbeat.interval.ms",
        int(1), "15000", AtStart, Live, Kafka;
        "Upper bound for the group setting streams.heartbeat.interval.ms."
    GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS: i32 = "group.streams.assignment.interval.ms",
        int(0), "1000", Running, Live, Kafka;
        "Minimum interval between assignments of a streams group."
    GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS: i32 = "group.streams.min.assignment.interval.ms",
        int(0), "0", AtStart, Live, Kafka;
        "Lower bound for the group setting streams.assignment.interval.ms."
    GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS: i32 = "group.streams.max.assignment.interval.ms",
        int(0), "15000", AtStart, Live, Kafka;
        "Upper bound for the group setting streams.assignment.interval.ms."
}
