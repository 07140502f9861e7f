use crate::table::*;

settings! {
    OfNode:
    CONTROLLER_QUORUM_VOTERS: List = "controller.quorum.voters", LIST, "", AtStart, Live, Kafka;
        "Static controller quorum, as id@host:port; identical on every node. A node with no controllers configured \
         forms a single-node cluster."
    CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: List = "controller.quorum.bootstrap.servers", LIST, "", AtStart, Live, Kafka;
        "Controller addresses for discovering a dynamic quorum, as host:port. Used if controller.quorum.voters is \
         not set."
    CONTROLLER_LISTENER_NAMES: List = "controller.listener.names", LIST, "CONTROLLER", AtStart, Live, Kafka;
        "Names of the listeners for controllers. Brokers connect to the first."
    CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: bool = "controller.quorum.auto.join.enable",
        BOOLEAN, "false", AtStart, Live, Kafka;
        "Lets a new controller join the quorum as a voter automatically, if controller.quorum.voters is not set."
    TAKEOVER_WITHOUT: List = "takeover.without", LIST, "", AtStart, Live WhereSet, Raftsman;
        "IDs of nodes that a takeover from Kafka, or its rollback, does not wait for. Must be identical on all \
         controllers."
    TAKEOVER_CLIENTS_VERIFIED: bool = "takeover.clients.verified", BOOLEAN, "false", AtStart, Live WhereSet, Raftsman;
        "Set to true to continue a takeover from Kafka that has found signs that clients would be rejected, after you \
         have checked that none of your clients is affected."
    TAKEOVER_SKIP_UNREADABLE_RECORDS: bool = "takeover.skip.unreadable.records",
        BOOLEAN, "false", AtStart, Live WhereSet, Raftsman;
        "Allows a takeover from Kafka to drop group, offset and transaction records that Raftsman cannot read."
    CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS: i32 = "controller.quorum.election.timeout.ms",
        int(0), "1000", AtStart, Idle, Kafka;
        "How long a controller waits for votes before it starts another election."
    CONTROLLER_QUORUM_ELECTION_BACKOFF_MAX_MS: i32 = "controller.quorum.election.backoff.max.ms",
        int(0), "1000", AtStart, Idle, Kafka;
        "Maximum backoff after a failed controller election."
    CONTROLLER_QUORUM_FETCH_TIMEOUT_MS: i32 = "controller.quorum.fetch.timeout.ms", int(0), "800", AtStart, Live, Kafka;
        "How long controllers wait for an unresponsive active controller before an election; at least 800. A \
         detected crash triggers an election immediately."
    CONTROLLER_QUORUM_REQUEST_TIMEOUT_MS: i32 = "controller.quorum.request.timeout.ms",
        int(0), "2000", AtStart, Idle, Kafka;
        "Timeout for requests between controllers."
    CONTROLLER_QUORUM_RETRY_BACKOFF_MS: i32 = "controller.quorum.retry.backoff.ms", int(0), "20", AtStart, Idle, Kafka;
        "Backoff before retrying a failed request to a controller."
    CONTROLLER_QUORUM_APPEND_LINGER_MS: i32 = "controller.quorum.append.linger.ms", int(0), "25", AtStart, Idle, Kafka;
        "How long the active controller batches changes before it writes them."
    CONTROLLER_QUORUM_FETCH_MAX_BYTES: i32 = "controller.quorum.fetch.max.bytes",
        int(1), "1048576", AtStart, Idle, Kafka;
        "Maximum size of a controller's metadata fetch."
    CONTROLLER_QUORUM_FETCH_SNAPSHOT_MAX_BYTES: i32 = "controller.quorum.fetch.snapshot.max.bytes",
        int(1), "1048576", AtStart, Idle, Kafka;
        "Maximum size of a metadata snapshot fetch."
    CONTROLLER_SOCKET_TIMEOUT_MS: i32 = "controller.socket.timeout.ms", INT, "30000", AtStart, Idle, Kafka;
        "Timeout for requests from a controller to a broker."
    CONTROLLER_PERFORMANCE_ALWAYS_LOG_THRESHOLD_MS: i64 = "controller.performance.always.log.threshold.ms",
        long(0), "2000", AtStart, Idle WhereSet, Kafka;
        "Duration above which a controller event is logged."
    CONTROLLER_PERFORMANCE_SAMPLE_PERIOD_MS: i64 = "controller.performance.sample.period.ms",
        long(100), "60000", AtStart, Idle WhereSet, Kafka;
        "Interval between controller performance reports."
    BROKER_HEARTBEAT_INTERVAL_MS: i32 = "broker.heartbeat.interval.ms", INT, "200", AtStart, Live, Kafka;
        "Interval between a broker's heartbeats to the active controller."
    BROKER_SESSION_TIMEOUT_MS: i32 = "broker.session.timeout.ms", INT, "1000", AtStart, Live, Kafka;
        "Time without a heartbeat after which the controller fences a broker and elects new leaders. At least twice \
         broker.heartbeat.interval.ms."
    BROKER_DEMOTION_ENABLE: bool = "broker.demotion.enable", BOOLEAN, "true", ClusterWide, Live WhereSet, Raftsman;
        "Demotes a broker that is much slower than the others, is unreachable, has a full disk or is fenced \
         repeatedly: the broker gives up its leaderships and leaves the ISRs that can spare it. A dynamic \
         cluster-wide value overrides the active controller's server.properties."
    BROKER_DEMOTION_THRESHOLD_MS: i32 = "broker.demotion.threshold.ms",
        int(1), "100", ClusterWide, Live WhereSet, Raftsman;
        "Minimum flush time or scheduling delay at which a broker is demoted. The broker's measured time must also be \
         at least five times that of the other brokers, for three seconds."
    AUTO_LEADER_REBALANCE_ENABLE: bool = "auto.leader.rebalance.enable", BOOLEAN, "true", AtStart, Live, Kafka;
        "Returns leadership to a partition's preferred replica once that replica is in sync."
    LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS: i64 = "leader.imbalance.check.interval.seconds",
        long(1), "10", AtStart, Live, Kafka;
        "Delay between a preferred replica rejoining the ISR and regaining leadership."
    ELIGIBLE_LEADER_REPLICAS_ENABLE: bool = "eligible.leader.replicas.enable",
        BOOLEAN, "true", AtStart, Idle WhereSet, Kafka;
        "Tracks eligible leader replicas (ELR), which have left the ISR but have all acknowledged records. ELR is \
         always enabled."
    METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS: i64 = "metadata.log.max.record.bytes.between.snapshots",
        long(1), "20971520", AtStart, Idle, Kafka;
        "Metadata log bytes written between snapshots."
    METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS: i64 = "metadata.log.max.snapshot.interval.ms",
        long(0), "3600000", AtStart, Idle, Kafka;
        "Maximum interval between metadata snapshots."
    METADATA_LOG_SEGMENT_BYTES: i32 = "metadata.log.segment.bytes", int(8_388_608), "1073741824", AtStart, Idle, Kafka;
        "Segment size of the metadata log."
    METADATA_LOG_SEGMENT_MS: i64 = "metadata.log.segment.ms", LONG, "604800000", AtStart, Idle, Kafka;
        "Time after which the metadata log rolls a new segment."
    METADATA_MAX_IDLE_INTERVAL_MS: i32 = "metadata.max.idle.interval.ms", int(0), "500", AtStart, Idle, Kafka;
        "Interval between no-op records of an idle active controller; 0 disables them."
    METADATA_MAX_RETENTION_BYTES: i64 = "metadata.max.retention.bytes", LONG, "104857600", AtStart, Idle, Kafka;
        "Retention size of the metadata log and its snapshots."
    METADATA_MAX_RETENTION_MS: i64 = "metadata.max.retention.ms", LONG, "604800000", AtStart, Idle, Kafka;
        "Retention time of metadata log files."
    INTERNAL_METADATA_DELETE_DELAY_MILLIS: i64 = "internal.metadata.delete.delay.millis",
        LONG, "60000", AtStart, Idle WhereSet, Kafka;
        "Delay before a deleted metadata log file is removed; for tests."
    INTERNAL_METADATA_LOG_SEGMENT_BYTES: i32 = "internal.metadata.log.segment.bytes",
        INT, none, AtStart, Idle WhereSet, Kafka;
        "Segment size of the metadata log; for tests."
    INTERNAL_METADATA_MAX_BATCH_SIZE_IN_BYTES: i32 = "internal.metadata.max.batch.size.in.bytes",
        INT, "8388608", AtStart, Idle WhereSet, Kafka;
        "Largest batch in the metadata log; for tests."
}
