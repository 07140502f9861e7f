use super::*;

pub(super) const KEYS: &[ConfigKey] = settings! {
    "group.initial.rebalance.delay.ms", INT, "3000", AtStart, Live;
        "How long a group that was empty waits for more members before it assigns partitions."
    "group.min.session.timeout.ms", INT, "6000", AtStart, Live;
        "Shortest session timeout that a member of a classic group may ask for."
    "group.max.session.timeout.ms", INT, "1800000", AtStart, Live;
        "Longest session timeout that a member of a classic group may ask for."
    "group.max.size", int(1), "2147483647", AtStart, Live;
        "Most members of a classic group."
    "offsets.topic.num.partitions", int(1), "50", AtStart, Live;
        "Partitions of __consumer_offsets. It counts when the topic is created."
    "offsets.topic.replication.factor", short(1), "3", AtStart, Live;
        "Replicas of each partition of __consumer_offsets. 1 unless set where a node is a cluster of its own."
    "offsets.topic.segment.bytes", int(1), "104857600", AtStart, Live;
        "Size of a segment of __consumer_offsets. Small ones are compacted, and loaded, sooner."
    "offsets.topic.compression.codec", INT, "0", AtStart, Idle;
        "Codec of __consumer_offsets, by its number."
    "offset.metadata.max.bytes", INT, "4096", AtStart, Live;
        "Most metadata that a client may store with an offset."
    "offsets.retention.minutes", int(1), "10080", AtStart, Live;
        "How long the offsets of a group without members are kept."
    "offsets.retention.check.interval.ms", long(1), "600000", AtStart, Live;
        "Time between two searches for offsets that are no longer kept."
    "offsets.commit.timeout.ms", int(1), "5000", AtStart, Live;
        "How long a commit waits for the replicas of __consumer_offsets."
    "offsets.commit.required.acks", SHORT, "-1", AtStart, Idle WhereSet;
        "Acknowledgements that a commit needed in older clusters. It needs all in-sync replicas."
    "offsets.load.buffer.size", int(1), "5242880", AtStart, Idle;
        "Bytes of __consumer_offsets that are read at once while groups are loaded."
    "group.coordinator.new.enable", BOOLEAN, "true", AtStart, Idle WhereSet;
        "Chose the new coordinator in older clusters."
    "group.coordinator.rebalance.protocols", list_of(&["consumer", "classic", "share", "streams"]),
        "classic,consumer,streams", AtStart, Live;
        "Kinds of groups that are served. Without consumer, there are no groups of the new protocol."
    "group.coordinator.threads", int(1), "4", AtStart, Idle;
        "Threads of the group coordinator."
    "group.coordinator.background.threads", int(1), "2", AtStart, Idle;
        "Threads for the group coordinator's longer work."
    "group.coordinator.append.linger.ms", int(-1), "-1", AtStart, Idle;
        "How long the group coordinator collects writes; -1 adapts to the load."
    "group.coordinator.cached.buffer.max.bytes", int(524_288), "1048588", NotYet, Idle;
        "Largest write buffer that the group coordinator keeps for another use."
    "group.consumer.assignors", LIST, "uniform,range", AtStart, Live;
        "Ways to assign partitions that consumer groups may choose from. The first is the default."
    "group.consumer.assignor.offload.enable", BOOLEAN, "true", NotYet, Idle WhereSet;
        "Whether other threads make the assignments of consumer groups."
    "group.consumer.migration.policy", any_case(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]),
        "bidirectional", AtStart, Live;
        "In which directions a group with members may change between the classic protocol and that of consumer groups."
    "group.consumer.max.size", int(1), "2147483647", AtStart, Live;
        "Most members of a consumer group."
    "group.consumer.regex.refresh.interval.ms", int(10_000), "600000", AtStart, Live WhereSet;
        "Longest time until new topics reach the consumer groups whose regular expressions match them. One heartbeat is enough for that, whatever the value."
    "group.consumer.session.timeout.ms", int(1), "45000", AtStart, Live;
        "How long a member of a consumer group may be silent before it is removed."
    "group.consumer.min.session.timeout.ms", int(1), "45000", AtStart, Live;
        "Least value of a consumer group's own session timeout."
    "group.consumer.max.session.timeout.ms", int(1), "60000", AtStart, Live;
        "Greatest value of a consumer group's own session timeout."
    "group.consumer.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Longest time between two heartbeats of a consumer group's member. After a change it is shorter."
    "group.consumer.min.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Least value of a consumer group's own heartbeat interval."
    "group.consumer.max.heartbeat.interval.ms", int(1), "15000", AtStart, Live;
        "Greatest value of a consumer group's own heartbeat interval."
    "group.consumer.assignment.interval.ms", int(0), "1000", Running, Live;
        "Usual time between two assignments of a consumer group. Changes in between share one. Partitions of members that have gone wait less."
    "group.consumer.min.assignment.interval.ms", int(0), "0", AtStart, Live;
        "Least value of a consumer group's own assignment interval."
    "group.consumer.max.assignment.interval.ms", int(0), "15000", AtStart, Live;
        "Greatest value of a consumer group's own assignment interval."
    "group.streams.assignors", LIST, "sticky", AtStart, Idle WhereSet;
        "Ways to assign tasks that streams groups may choose from."
    "group.streams.assignor.offload.enable", BOOLEAN, "true", NotYet, Idle WhereSet;
        "Whether other threads make the assignments of streams groups."
    "group.streams.topology.description.plugin.class", CLASS, none, AtStart, Idle WhereSet;
        "Java class that stores descriptions of topologies."
    "group.streams.max.size", int(1), "2147483647", AtStart, Live;
        "Most members of a streams group."
    "group.streams.initial.rebalance.delay.ms", int(0), "3000", AtStart, Live;
        "How long a new streams group waits for more members before it assigns tasks."
    "group.streams.num.standby.replicas", int(0), "0", AtStart, Live;
        "Standby copies of each task's state in a streams group."
    "group.streams.rack.aware.assignment.tags", LIST, "", AtStart, Live WhereSet;
        "Tags of the clients, such as their zone, in which the processes with a copy of the same state should differ."
    "group.streams.max.standby.replicas", int(0), "2", AtStart, Live;
        "Greatest value of a streams group's own number of standby copies."
    "group.streams.num.warmup.replicas", int(0), "2", AtStart, Live WhereSet;
        "Tasks of a streams group whose next members build up their state at a time. With 0, tasks move without their state."
    "group.streams.max.warmup.replicas", int(0), "20", AtStart, Live WhereSet;
        "Greatest value of a streams group's own number of warm-up tasks."
    "group.streams.acceptable.recovery.lag", long(0), "10000", AtStart, Live WhereSet;
        "Records that a member's copy of a task's state may lack when the task moves there."
    "group.streams.task.offset.interval.ms", int(1), "60000", AtStart, Live WhereSet;
        "Longest time between two reports of how far a member's copies of state have come."
    "group.streams.min.task.offset.interval.ms", int(1), "15000", AtStart, Live WhereSet;
        "Least value of a streams group's own time between such reports."
    "group.streams.session.timeout.ms", int(1), "45000", AtStart, Live;
        "How long a member of a streams group may be silent before it is removed."
    "group.streams.min.session.timeout.ms", int(1), "45000", AtStart, Live;
        "Least value of a streams group's own session timeout."
    "group.streams.max.session.timeout.ms", int(1), "60000", AtStart, Live;
        "Greatest value of a streams group's own session timeout."
    "group.streams.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Longest time between two heartbeats of a streams group's member. After a change it is shorter."
    "group.streams.min.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Least value of a streams group's own heartbeat interval."
    "group.streams.max.heartbeat.interval.ms", int(1), "15000", AtStart, Live;
        "Greatest value of a streams group's own heartbeat interval."
    "group.streams.assignment.interval.ms", int(0), "1000", Running, Live;
        "Least time between two assignments of a streams group."
    "group.streams.min.assignment.interval.ms", int(0), "0", AtStart, Live;
        "Least value of a streams group's own assignment interval."
    "group.streams.max.assignment.interval.ms", int(0), "15000", AtStart, Live;
        "Greatest value of a streams group's own assignment interval."
};
