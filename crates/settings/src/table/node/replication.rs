use crate::table::*;

/// Higher values of `num.replica.fetchers` are reduced to this. Each stream has its own connection and buffers.
pub const MAX_REPLICA_FETCHERS: usize = 16;

settings! {
    OfNode:
    REPLICA_LAG_TIME_MAX_MS: i64 = "replica.lag.time.max.ms", LONG, "30000", AtStart, Live, Kafka;
        "How long a follower may lag behind its leader before it is removed from the ISR."
    REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS: i64 = "replica.high.watermark.checkpoint.interval.ms",
        LONG, "5000", AtStart, Live, Kafka;
        "Interval between high watermark checkpoints. At least 50."
    NUM_REPLICA_FETCHERS: i32 = "num.replica.fetchers", int(1), "1", Running, Live, Kafka;
        "Number of replication streams that a broker opens to each broker that it replicates from, at most 16. By \
         default there is one for every four CPU cores, from 1 to 8, and fewer in a cluster of more than five brokers."
    NUM_REPLICA_ALTER_LOG_DIRS_THREADS: i32 = "num.replica.alter.log.dirs.threads", INT, none, AtStart, Live, Kafka;
        "Threads that move replicas between log directories. Defaults to the number of directories."
    REPLICA_FETCH_BACKOFF_MS: i32 = "replica.fetch.backoff.ms", int(0), "1000", AtStart, Idle, Kafka;
        "Backoff of a follower after a failed fetch."
    REPLICA_FETCH_MAX_BYTES: i32 = "replica.fetch.max.bytes", int(0), "1048576", AtStart, Live, Kafka;
        "Unacknowledged bytes that a leader may always send to a lagging follower while clients produce. A fast \
         follower gets more. Higher values speed up catch-up but increase client latency."
    REPLICA_FETCH_MIN_BYTES: i32 = "replica.fetch.min.bytes", INT, "1", AtStart, Idle, Kafka;
        "Bytes that a leader waits for before it responds to a follower."
    REPLICA_FETCH_RESPONSE_MAX_BYTES: i32 = "replica.fetch.response.max.bytes",
        int(0), "10485760", AtStart, Idle, Kafka;
        "Maximum size of a fetch response to a follower."
    REPLICA_FETCH_WAIT_MAX_MS: i32 = "replica.fetch.wait.max.ms", INT, "500", AtStart, Idle, Kafka;
        "How long a leader lets a follower wait for new records."
    REPLICA_SOCKET_RECEIVE_BUFFER_BYTES: i32 = "replica.socket.receive.buffer.bytes",
        INT, "65536", AtStart, Idle, Kafka;
        "Receive buffer of a follower's socket."
    REPLICA_SOCKET_TIMEOUT_MS: i32 = "replica.socket.timeout.ms", INT, "30000", AtStart, Idle, Kafka;
        "How long a follower waits for its leader's response."
    REPLICA_SELECTOR_CLASS: String = "replica.selector.class", TEXT, none, AtStart, Live, Kafka;
        "Set to org.apache.kafka.common.replica.RackAwareReplicaSelector to enable follower fetching: consumers read \
         from a replica in their client.rack."
    LEADER_REPLICATION_THROTTLED_RATE: i64 = "leader.replication.throttled.rate",
        long(0), "9223372036854775807", OnlyRunning, Live WhereSet, Kafka;
        "Maximum bytes per second that a broker sends to throttled out-of-sync replicas."
    FOLLOWER_REPLICATION_THROTTLED_RATE: i64 = "follower.replication.throttled.rate",
        long(0), "9223372036854775807", OnlyRunning, Live WhereSet, Kafka;
        "Maximum bytes per second that a broker's throttled out-of-sync replicas receive."
    REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND: i64 = "replica.alter.log.dirs.io.max.bytes.per.second",
        long(0), "9223372036854775807", OnlyRunning, Live WhereSet, Kafka;
        "Maximum rate for moving replicas between the log directories of a broker."
    REPLICATION_QUOTA_WINDOW_NUM: i32 = "replication.quota.window.num", int(1), "11", AtStart, Idle, Kafka;
        "Number of sample windows for replication throttles."
    REPLICATION_QUOTA_WINDOW_SIZE_SECONDS: i32 = "replication.quota.window.size.seconds",
        int(1), "1", AtStart, Idle, Kafka;
        "Length of a sample window for replication throttles."
    ALTER_LOG_DIRS_REPLICATION_QUOTA_WINDOW_NUM: i32 = "alter.log.dirs.replication.quota.window.num",
        int(1), "11", AtStart, Idle, Kafka;
        "Number of sample windows for throttling moves between log directories."
    ALTER_LOG_DIRS_REPLICATION_QUOTA_WINDOW_SIZE_SECONDS: i32 = "alter.log.dirs.replication.quota.window.size.seconds",
        int(1), "1", AtStart, Idle, Kafka;
        "Length of a sample window for throttling moves between log directories."
}
