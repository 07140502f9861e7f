use crate::table::*;

settings! {
    OfNode:
    BALANCER_ENABLE: bool = "balancer.enable", BOOLEAN, "false", ClusterWide, Live WhereSet, Raftsman;
        "Reassigns replicas automatically to balance the load across brokers, including new ones. A dynamic \
         cluster-wide value overrides server.properties."
    BALANCER_LOST_BROKER_TIMEOUT_MS: i64 = "balancer.lost.broker.timeout.ms",
        long(-1), "1800000", ClusterWide, Live WhereSet, Raftsman;
        "The replicas of a broker that has been down for this long are rebuilt on other brokers, also without \
         balancer.enable. -1 never rebuilds them."
    BALANCER_MAX_DISK_USAGE_PERCENT: i32 = "balancer.max.disk.usage.percent",
        int_to(1, 100), "95", ClusterWide, Live WhereSet, Raftsman;
        "Disk usage limit for balancing, in percent. The balancer moves replicas off brokers above the limit, and \
         none onto them."
    BALANCER_THROTTLE_BYTES_PER_SECOND: i64 = "balancer.throttle.bytes.per.second",
        long(1), "10485760", ClusterWide, Live WhereSet, Raftsman;
        "Per-broker replication throttle for the balancer's reassignments. A broker's \
         leader.replication.throttled.rate and follower.replication.throttled.rate take precedence."
    BALANCER_MOVES: List = "balancer.moves", LIST, "", OnlyRunning, Live WhereSet, Raftsman;
        "Partitions that the balancer is reassigning, as topic-partition, with :repair if they replace a \
         lost broker. Maintained by the controller."
}
