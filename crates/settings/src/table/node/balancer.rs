use crate::table::*;

settings! {
    OfNode:
    BALANCER_ENABLE: bool = "balancer.enable", BOOLEAN, "false", ClusterWide, Live WhereSet;
        "Moves replicas by itself, so that all brokers carry the same load and a new one fills. In files it counts while \
         the cluster has no value of its own."
    BALANCER_MAX_DISK_USAGE_PERCENT: i32 = "balancer.max.disk.usage.percent",
        int_to(1, 100), "95", ClusterWide, Live WhereSet;
        "How full a broker's disks may get by moves of replicas, in percent. Fuller ones get nothing and give replicas \
         away."
    BALANCER_THROTTLE_BYTES_PER_SECOND: i64 = "balancer.throttle.bytes.per.second",
        long(1), "10485760", ClusterWide, Live WhereSet;
        "Bytes a second that each broker sends and receives at most while the balancer moves replicas. The broker's own \
         leader.replication.throttled.rate and follower.replication.throttled.rate go before it."
    BALANCER_MOVES: List = "balancer.moves", LIST, "", OnlyRunning, Live WhereSet;
        "Partitions that the balancer is moving, as topic-partition. The controller keeps this list."
}
