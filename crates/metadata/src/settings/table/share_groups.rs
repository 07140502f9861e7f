use super::*;

pub(super) const KEYS: &[ConfigKey] = settings! {
    "errors.deadletterqueue.auto.create.topics.enable", BOOLEAN, "false", AtStart, Live;
        "Whether the dead-letter topic of a share group is created when it is missing."
    "errors.deadletterqueue.topic.name.prefix", TEXT, "dlq.", AtStart, Live;
        "How the names of dead-letter topics have to begin. If it is empty, all names are allowed."
    "group.share.assignors", LIST, "simple", AtStart, Idle;
        "How share groups assign partitions."
    "group.share.assignor.offload.enable", BOOLEAN, "true", NotYet, Idle WhereSet;
        "Whether other threads make the assignments of share groups."
    "group.share.max.size", int_to(1, 1000), "200", AtStart, Live;
        "Most members of a share group."
    "group.share.max.share.sessions", int(1), "2000", AtStart, Live;
        "Most sessions of share consumers on a broker."
    "group.share.session.timeout.ms", int(1), "45000", AtStart, Live;
        "How long a member of a share group may be silent before it is removed."
    "group.share.min.session.timeout.ms", int(1), "45000", AtStart, Live;
        "Least value of a share group's own session timeout."
    "group.share.max.session.timeout.ms", int(1), "60000", AtStart, Live;
        "Greatest value of a share group's own session timeout."
    "group.share.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Longest time between two heartbeats of a share group's member. After a change it is shorter."
    "group.share.min.heartbeat.interval.ms", int(1), "5000", AtStart, Live;
        "Least value of a share group's own heartbeat interval."
    "group.share.max.heartbeat.interval.ms", int(1), "15000", AtStart, Live;
        "Greatest value of a share group's own heartbeat interval."
    "group.share.assignment.interval.ms", int(0), "1000", Running, Live;
        "Least time between two assignments of a share group. Changes in between share one."
    "group.share.min.assignment.interval.ms", int(0), "0", AtStart, Live;
        "Least value of a share group's own assignment interval."
    "group.share.max.assignment.interval.ms", int(0), "15000", AtStart, Live;
        "Greatest value of a share group's own assignment interval."
    "group.share.delivery.count.limit", int_to(2, 10), "5", AtStart, Live;
        "How often a record is delivered to a share group before it is given up."
    "group.share.min.delivery.count.limit", int_to(2, 5), "2", AtStart, Live;
        "Least value of a share group's own delivery limit."
    "group.share.max.delivery.count.limit", int_to(5, 25), "10", AtStart, Live;
        "Greatest value of a share group's own delivery limit."
    "group.share.record.lock.duration.ms", int_to(1000, 3_600_000), "30000", AtStart, Live;
        "How long a record that was handed to a member is kept from the others."
    "group.share.min.record.lock.duration.ms", int_to(1000, 30_000), "15000", AtStart, Live;
        "Least value of a share group's own lock duration."
    "group.share.max.record.lock.duration.ms", int_to(30_000, 3_600_000), "60000", AtStart, Live;
        "Greatest value of a share group's own lock duration."
    "group.share.partition.max.record.locks", int_to(100, 10_000), "2000", AtStart, Live;
        "Most records of a partition that members of a share group hold at a time."
    "group.share.min.partition.max.record.locks", int_to(100, 2000), "100", AtStart, Live;
        "Least value of a share group's own limit of held records."
    "group.share.max.partition.max.record.locks", int_to(2000, 10_000), "4000", AtStart, Live;
        "Greatest value of a share group's own limit of held records."
    "group.share.initialize.retry.interval.ms", int(1), "30000", AtStart, Idle WhereSet;
        "Time until a share group's state is initialized again after a failure."
    "group.share.persister.class.name", TEXT,
        "org.apache.kafka.server.share.persister.DefaultStatePersister", AtStart, Idle WhereSet;
        "Class that keeps the state of share groups."
    "share.coordinator.state.topic.num.partitions", int(1), "50", AtStart, Live;
        "Partitions of __share_group_state. It counts when the topic is created."
    "share.coordinator.state.topic.replication.factor", short(1), "3", AtStart, Live;
        "Replicas of each partition of __share_group_state."
    "share.coordinator.state.topic.min.isr", short(1), "2", AtStart, Live;
        "In-sync replicas that __share_group_state needs for writes."
    "share.coordinator.state.topic.segment.bytes", int(1), "104857600", AtStart, Live;
        "Size of a segment of __share_group_state."
    "share.coordinator.state.topic.compression.codec", INT, "0", AtStart, Idle;
        "Codec of __share_group_state, by its number."
    "share.coordinator.state.topic.prune.interval.ms", int(1), "300000", AtStart, Idle WhereSet;
        "Time between two deletions of what __share_group_state no longer needs."
    "share.coordinator.snapshot.update.records.per.snapshot", int_to(0, 500), "500", AtStart, Idle;
        "Changes of a share partition's state that are written between two snapshots of it."
    "share.coordinator.cold.partition.snapshot.interval.ms", int(1), "300000", AtStart, Idle WhereSet;
        "Time between two snapshots of a share partition that does not change."
    "share.coordinator.load.buffer.size", int(1), "5242880", AtStart, Idle;
        "Bytes of __share_group_state that are read at once while it is loaded."
    "share.coordinator.threads", int(1), "1", AtStart, Idle;
        "Threads of the share coordinator."
    "share.coordinator.write.timeout.ms", int(1), "5000", AtStart, Live;
        "How long a write waits for the replicas of __share_group_state."
    "share.coordinator.append.linger.ms", int(-1), "-1", AtStart, Idle;
        "How long the share coordinator collects writes; -1 adapts to the load."
    "share.coordinator.cached.buffer.max.bytes", int(524_288), "1048588", NotYet, Idle;
        "Largest write buffer that the share coordinator keeps for another use."
    "share.fetch.purgatory.purge.interval.requests", INT, "1000", AtStart, Idle;
        "Finished ShareFetch requests that may pile up before they are cleared away."
};
