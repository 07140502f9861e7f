use super::*;

pub(super) const KEYS: &[ConfigKey] = settings! {
    "consumer.assignment.interval.ms", int(0), "1000", Running, Live, &[same("group.consumer.assignment.interval.ms")];
        "Usual time between two assignments of the consumer group."
    "consumer.assignor.offload.enable", BOOLEAN, "true", Running, Idle WhereSet, &[same("group.consumer.assignor.offload.enable")];
        "Whether another thread makes the assignments of the consumer group."
    "consumer.heartbeat.interval.ms", int(1), "5000", Running, Live, &[same("group.consumer.heartbeat.interval.ms")];
        "Longest time between two heartbeats of a member of the consumer group."
    "consumer.session.timeout.ms", int(1), "45000", Running, Live, &[same("group.consumer.session.timeout.ms")];
        "How long a member of the consumer group may be silent before it is removed."
    "errors.deadletterqueue.copy.record.enable", BOOLEAN, "false", Running, Live;
        "Whether dead letters have the key, value and headers of the record. Otherwise they only tell which one it was."
    "errors.deadletterqueue.topic.name", TEXT, "", Running, Live;
        "Topic for records that the share group rejects or that were delivered to it too often."
    "share.assignment.interval.ms", int(0), "1000", Running, Live, &[same("group.share.assignment.interval.ms")];
        "Least time between two assignments of the share group."
    "share.assignor.offload.enable", BOOLEAN, "true", Running, Idle WhereSet, &[same("group.share.assignor.offload.enable")];
        "Whether another thread makes the assignments of the share group."
    "share.auto.offset.reset", TEXT, "latest", Running, Live;
        "Where the share group starts to read a partition: latest, earliest, or by_duration: with a duration like PT1H."
    "share.delivery.count.limit", int(2), "5", Running, Live, &[same("group.share.delivery.count.limit")];
        "How often a record is delivered to the share group before it is given up."
    "share.heartbeat.interval.ms", int(1), "5000", Running, Live, &[same("group.share.heartbeat.interval.ms")];
        "Longest time between two heartbeats of a member of the share group."
    "share.isolation.level", one_of(&["read_committed", "read_uncommitted"]), "read_uncommitted", Running, Live;
        "Whether the share group gets records of open and aborted transactions."
    "share.partition.max.record.locks", int(100), "2000", Running, Live, &[same("group.share.partition.max.record.locks")];
        "Most records of a partition that members of the share group hold at a time."
    "share.record.lock.duration.ms", int(1000), "30000", Running, Live, &[same("group.share.record.lock.duration.ms")];
        "How long a member of the share group holds a record."
    "share.renew.acknowledge.enable", BOOLEAN, "true", Running, Live;
        "Whether members of the share group may hold a record for longer."
    "share.session.timeout.ms", int(1), "45000", Running, Live, &[same("group.share.session.timeout.ms")];
        "How long a member of the share group may be silent before it is removed."
    "streams.acceptable.recovery.lag", long(0), "10000", Running, Live WhereSet,
        &[same("group.streams.acceptable.recovery.lag")];
        "Records that a member's copy of a task's state may lack when the task moves there."
    "streams.assignment.interval.ms", int(0), "1000", Running, Live, &[same("group.streams.assignment.interval.ms")];
        "Least time between two assignments of the streams group."
    "streams.assignor.name", one_of(&["sticky"]), "sticky", Running, Live WhereSet;
        "How the streams group assigns tasks. There is one way."
    "streams.assignor.offload.enable", BOOLEAN, "true", Running, Idle WhereSet, &[same("group.streams.assignor.offload.enable")];
        "Whether another thread makes the assignments of the streams group."
    "streams.heartbeat.interval.ms", int(1), "5000", Running, Live, &[same("group.streams.heartbeat.interval.ms")];
        "Longest time between two heartbeats of a member of the streams group."
    "streams.initial.rebalance.delay.ms", int(0), "3000", Running, Live, &[same("group.streams.initial.rebalance.delay.ms")];
        "How long the new streams group waits for more members before it assigns tasks."
    "streams.num.standby.replicas", int(0), "0", Running, Live, &[same("group.streams.num.standby.replicas")];
        "Standby copies of each task's state in the streams group."
    "streams.num.warmup.replicas", int(0), "2", Running, Live WhereSet, &[same("group.streams.num.warmup.replicas")];
        "Tasks of the streams group whose next members build up their state at a time. With 0, tasks move without their state."
    "streams.rack.aware.assignment.tags", LIST, "", Running, Live WhereSet,
        &[same("group.streams.rack.aware.assignment.tags")];
        "Tags of the clients, such as their zone, in which the processes with a copy of the same state should differ."
    "streams.session.timeout.ms", int(1), "45000", Running, Live, &[same("group.streams.session.timeout.ms")];
        "How long a member of the streams group may be silent before it is removed."
    "streams.task.offset.interval.ms", int(1), "60000", Running, Live WhereSet,
        &[same("group.streams.task.offset.interval.ms")];
        "Longest time between two reports of how far a member's copies of state have come."
};
