use crate::table::*;

settings! {
    OfNode:
    GROUP_INITIAL_REBALANCE_DELAY_MS: i32 = "group.initial.rebalance.delay.ms", INT, "3000", AtStart, Live;
        "How long a group that was empty waits for more members before it assigns partitions."
    GROUP_MIN_SESSION_TIMEOUT_MS: i32 = "group.min.session.timeout.ms", INT, "6000", AtStart, Live;
        "Shortest session timeout that a member of a classic group may ask for."
    GROUP_MAX_SESSION_TIMEOUT_MS: i32 = "group.max.session.timeout.ms", INT, "1800000", AtStart, Live;
        "Longest session timeout that a member of a classic group may ask for."
    GROUP_MAX_SIZE: i32 = "group.max.size", int(1), "2147483647", AtStart, Live;
        "Most members of a classic group."
    OFFSETS_TOPIC_NUM_PARTITIONS: i32 = "offsets.topic.num.partitions", int(1), "50", AtStart, Live;
        "Partitions of __consumer_offsets. It counts when the topic is created."
    OFFSETS_TOPIC_REPLICATION_FACTOR: i16 = "offsets.topic.replication.factor", short(1), "3", AtStart, Live;
        "Replicas of each partition of __consumer_offsets. 1 unless set where a node is a cluster of its own."
    OFFSETS_TOPIC_SEGMENT_BYTES: i32 = "offsets.topic.segment.bytes", int(1), "104857600", AtStart, Live;
        "Size of a segment of __consumer_offsets. Small ones are compacted, and loaded, sooner."
    OFFSETS_TOPIC_COMPRESSION_CODEC: i32 = "offsets.topic.compression.codec", INT, "0", AtStart, Idle;
        "Codec of __consumer_offsets, by its number."
    OFFSET_METADATA_MAX_BYTES: i32 = "offset.metadata.max.bytes", INT, "4096", AtStart, Live;
        "Most metadata that a client may store with an offset."
    OFFSETS_RETENTION_MINUTES: i32 = "offsets.retention.minutes", int(1), "10080", AtStart, Live;
        "How long the offsets of a group without members are kept."
    OFFSETS_RETENTION_CHECK_INTERVAL_MS: i64 = "offsets.retention.check.interval.ms", long(1), "600000", AtStart, Live;
        "Time between two searches for offsets that are no longer kept."
    OFFSETS_COMMIT_TIMEOUT_MS: i32 = "offsets.commit.timeout.ms", int(1), "5000", AtStart, Live;
        "How long a commit waits for the replicas of __consumer_offsets."
    OFFSETS_COMMIT_REQUIRED_ACKS: i16 = "offsets.commit.required.acks", SHORT, "-1", AtStart, Idle WhereSet;
        "Acknowledgements that a commit needed in older clusters. It needs all in-sync replicas."
    OFFSETS_LOAD_BUFFER_SIZE: i32 = "offsets.load.buffer.size", int(1), "5242880", AtStart, Idle;
        "Bytes of __consumer_offsets that are read at once while groups are loaded."
    GROUP_COORDINATOR_NEW_ENABLE: bool = "group.coordinator.new.enable", BOOLEAN, "true", AtStart, Idle WhereSet;
        "Chose the new coordinator in older clusters."
    GROUP_COORDINATOR_REBALANCE_PROTOCOLS: List = "group.coordinator.rebalance.protocols",
        list_of(&["consumer", "classic", "share", "streams"]), "classic,consumer,streams", AtStart, Live;
        "Kinds of groups that are served. Without consumer, there are no groups of the new protocol."
    GROUP_COORDINATOR_THREADS: i32 = "group.coordinator.threads", int(1), "4", AtStart, Idle;
        "Threads of the group coordinator."
    GROUP_COORDINATOR_BACKGROUND_THREADS: i32 = "group.coordinator.background.threads", int(1), "2", AtStart, Idle;
        "Threads for the group coordinator's longer work."
    GROUP_COORDINATOR_APPEND_LINGER_MS: i32 = "group.coordinator.append.linger.ms", int(-1), "-1", AtStart, Idle;
        "How long the group coordinator collects writes; -1 adapts to the load."
    GROUP_COORDINATOR_CACHED_BUFFER_MAX_BYTES: i32 = "group.coordinator.cached.buffer.max.bytes",
        int(524_288), "1048588", NotYet, Idle;
        "Largest write buffer that the group coordinator keeps for another use."
    GROUP_CONSUMER_ASSIGNORS: List = "group.consumer.assignors", LIST, "uniform,range", AtStart, Live;
        "Ways to assign partitions that consumer groups may choose from. The first is the default."
    GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE: bool = "group.consumer.assignor.offload.enable",
        BOOLEAN, "true", NotYet, Idle WhereSet;
        "Whether other threads make the assignments of consumer groups."
    GROUP_CONSUMER_MIGRATION_POLICY: String = "group.consumer.migration.policy",
        any_case(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]), "bidirectional", AtStart, Live;
        "In which directions a group with members may change between the classic protocol and that of consumer groups."
    GROUP_CONSUMER_MAX_SIZE: i32 = "group.consumer.max.size", int(1), "2147483647", AtStart, Live;
        "Most members of a consumer group."
    GROUP_CONSUMER_REGEX_REFRESH_INTERVAL_MS: i32 = "group.consumer.regex.refresh.interval.ms",
        int(10_000), "600000", AtStart, Live WhereSet;
        "Longest time until new topics reach the consumer groups whose regular expressions match them. One heartbeat is enough for that, whatever the value."
    GROUP_CONSUMER_SESSION_TIMEOUT_MS: i32 = "group.consumer.session.timeout.ms", int(1), "45000", AtStart, Live;
        "How long a member of a consumer group may be silent before it is removed."
    GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS: i32 = "group.consumer.min.session.timeout.ms",
        int(1), "45000", AtStart, Live;
        "Least value of a consumer group's own session timeout."
    GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS: i32 = "group.consumer.max.session.timeout.ms",
        int(1), "60000", AtStart, Live;
        "Greatest value of a consumer group's own session timeout."
    GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS: i32 = "group.consumer.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Longest time between two heartbeats of a consumer group's member. After a change it is shorter."
    GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS: i32 = "group.consumer.min.heartbeat.interval.ms",
        int(1), "5000", AtStart, Live;
        "Least value of a consumer group's own heartbeat interval."
    GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS: i32 = "group.consumer.max.heartbeat.interval.ms",
        int(1), "15000", AtStart, Live;
        "Greatest value of a consumer group's own heartbeat interval."
    GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS: i32 = "group.consumer.assignment.interval.ms", int(0), "1000", Running, Live;
        "Usual time between two assignments of a consumer group. Changes in between share one. Partitions of members that have gone wait less."
    GROUP_CONSUMER_MIN_ASSIGNMENT_INTERVAL_MS: i32 = "group.consumer.min.assignment.interval.ms",
        int(0), "0", AtStart, Live;
        "Least value of a consumer group's own assignment interval."
    GROUP_CONSUMER_MAX_ASSIGNMENT_INTERVAL_MS: i32 = "group.consumer.max.assignment.interval.ms",
        int(0), "15000", AtStart, Live;
        "Greatest value of a consumer group's own assignment interval."
    GROUP_STREAMS_ASSIGNORS: List = "group.streams.assignors", LIST, "sticky", AtStart, Idle WhereSet;
        "Ways to assign tasks that streams groups may choose from."
    GROUP_STREAMS_ASSIGNOR_OFFLOAD_ENABLE: bool = "group.streams.assignor.offload.enable",
        BOOLEAN, "true", NotYet, Idle WhereSet;
        "Whether other threads make the assignments of streams groups."
    GROUP_STREAMS_TOPOLOGY_DESCRIPTION_PLUGIN_CLASS: String = "group.streams.topology.description.plugin.class",
        CLASS, none, AtStart, Idle WhereSet;
        "Java class that stores descriptions of topologies."
    GROUP_STREAMS_MAX_SIZE: i32 = "group.streams.max.size", int(1), "2147483647", AtStart, Live;
        "Most members of a streams group."
    GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS: i32 = "group.streams.initial.rebalance.delay.ms",
        int(0), "3000", AtStart, Live;
        "How long a new streams group waits for more members before it assigns tasks."
    GROUP_STREAMS_NUM_STANDBY_REPLICAS: i32 = "group.streams.num.standby.replicas", int(0), "0", AtStart, Live;
        "Standby copies of each task's state in a streams group."
    GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS: List = "group.streams.rack.aware.assignment.tags",
        LIST, "", AtStart, Live WhereSet;
        "Tags of the clients, such as their zone, in which the processes with a copy of the same state should differ."
    GROUP_STREAMS_MAX_STANDBY_REPLICAS: i32 = "group.streams.max.standby.replicas", int(0), "2", AtStart, Live;
        "Greatest value of a streams group's own number of standby copies."
    GROUP_STREAMS_NUM_WARMUP_REPLICAS: i32 = "group.streams.num.warmup.replicas", int(0), "2", AtStart, Live WhereSet;
        "Tasks of a streams group whose next members build up their state at a time. With 0, tasks move without their state."
    GROUP_STREAMS_MAX_WARMUP_REPLICAS: i32 = "group.streams.max.warmup.replicas", int(0), "20", AtStart, Live WhereSet;
        "Greatest value of a streams group's own number of warm-up tasks."
    GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG: i64 = "group.streams.acceptable.recovery.lag",
        long(0), "10000", AtStart, Live WhereSet;
        "Records that a member's copy of a task's state may lack when the task moves there."
    GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS: i32 = "group.streams.task.offset.interval.ms",
        int(1), "60000", AtStart, Live WhereSet;
        "Longest time between two reports of how far a member's copies of state have come."
    GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS: i32 = "group.streams.min.task.offset.interval.ms",
        int(1), "15000", AtStart, Live WhereSet;
        "Least value of a streams group's own time between such reports."
    GROUP_STREAMS_SESSION_TIMEOUT_MS: i32 = "group.streams.session.timeout.ms", int(1), "45000", AtStart, Live;
        "How long a member of a streams group may be silent before it is removed."
    GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS: i32 = "group.streams.min.session.timeout.ms", int(1), "45000", AtStart, Live;
        "Least value of a streams group's own session timeout."
    GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS: i32 = "group.streams.max.session.timeout.ms", int(1), "60000", AtStart, Live;
        "Greatest value of a streams group's own session timeout."
    GROUP_STREAMS_HEARTBEAT_INTERVAL_MS: i32 = "group.streams.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Longest time between two heartbeats of a streams group's member. After a change it is shorter."
    GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS: i32 = "group.streams.min.heartbeat.interval.ms",
        int(1), "5000", AtStart, Live;
        "Least value of a streams group's own heartbeat interval."
    GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS: i32 = "group.streams.max.heartbeat.interval.ms",
        int(1), "15000", AtStart, Live;
        "Greatest value of a streams group's own heartbeat interval."
    GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS: i32 = "group.streams.assignment.interval.ms", int(0), "1000", Running, Live;
        "Least time between two assignments of a streams group."
    GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS: i32 = "group.streams.min.assignment.interval.ms",
        int(0), "0", AtStart, Live;
        "Least value of a streams group's own assignment interval."
    GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS: i32 = "group.streams.max.assignment.interval.ms",
        int(0), "15000", AtStart, Live;
        "Greatest value of a streams group's own assignment interval."
}
