use crate::table::*;

settings! {
    OfNode:
    CONTROLLER_QUORUM_VOTERS: List = "controller.quorum.voters", LIST, "", AtStart, Live;
        "The controllers, as id@host:port, the same list on every node. A node that names none is a cluster of its own."
    CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: List = "controller.quorum.bootstrap.servers", LIST, "", AtStart, Live;
        "Addresses of controllers to ask for the others, as host:port, where controller.quorum.voters is not set."
    CONTROLLER_LISTENER_NAMES: List = "controller.listener.names", LIST, "CONTROLLER", AtStart, Live;
        "Names of the listeners for controllers. Brokers connect to the first."
    CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: bool = "controller.quorum.auto.join.enable", BOOLEAN, "false", AtStart, Live;
        "Lets a new controller become a voter by itself, where controller.quorum.voters is not set."
    TAKEOVER_WITHOUT: List = "takeover.without", LIST, "", AtStart, Live WhereSet;
        "Ids of nodes that a takeover from Kafka, or the way back, does not wait for; the same on all controllers."
    CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS: i32 = "controller.quorum.election.timeout.ms", int(0), "1000", AtStart, Idle;
        "How long a controller waits for votes before it starts another election."
    CONTROLLER_QUORUM_ELECTION_BACKOFF_MAX_MS: i32 = "controller.quorum.election.backoff.max.ms",
        int(0), "1000", AtStart, Idle;
        "Longest pause between two elections that nobody won."
    CONTROLLER_QUORUM_FETCH_TIMEOUT_MS: i32 = "controller.quorum.fetch.timeout.ms", int(0), "800", AtStart, Live;
        "How long controllers wait for an active one that says nothing before they elect another, at least 800. One \
         that is seen to die is replaced at once."
    CONTROLLER_QUORUM_REQUEST_TIMEOUT_MS: i32 = "controller.quorum.request.timeout.ms", int(0), "2000", AtStart, Idle;
        "How long a controller waits for another one's answer."
    CONTROLLER_QUORUM_RETRY_BACKOFF_MS: i32 = "controller.quorum.retry.backoff.ms", int(0), "20", AtStart, Idle;
        "Pause before a failed request to a controller is repeated."
    CONTROLLER_QUORUM_APPEND_LINGER_MS: i32 = "controller.quorum.append.linger.ms", int(0), "25", AtStart, Idle;
        "How long the active controller collects changes before it writes them."
    CONTROLLER_QUORUM_FETCH_MAX_BYTES: i32 = "controller.quorum.fetch.max.bytes", int(1), "1048576", AtStart, Idle;
        "Most metadata that a controller fetches at once."
    CONTROLLER_QUORUM_FETCH_SNAPSHOT_MAX_BYTES: i32 = "controller.quorum.fetch.snapshot.max.bytes",
        int(1), "1048576", AtStart, Idle;
        "Most of a metadata snapshot that is fetched at once."
    CONTROLLER_SOCKET_TIMEOUT_MS: i32 = "controller.socket.timeout.ms", INT, "30000", AtStart, Idle;
        "How long a controller waits for a broker's answer."
    CONTROLLER_PERFORMANCE_ALWAYS_LOG_THRESHOLD_MS: i64 = "controller.performance.always.log.threshold.ms",
        long(0), "2000", AtStart, Idle WhereSet;
        "Work of the controller that takes longer than this is logged."
    CONTROLLER_PERFORMANCE_SAMPLE_PERIOD_MS: i64 = "controller.performance.sample.period.ms",
        long(100), "60000", AtStart, Idle WhereSet;
        "Time between two reports of how long the controller's work takes."
    BROKER_HEARTBEAT_INTERVAL_MS: i32 = "broker.heartbeat.interval.ms", INT, "200", AtStart, Live;
        "Time between two signs of life that a broker sends to the active controller."
    BROKER_SESSION_TIMEOUT_MS: i32 = "broker.session.timeout.ms", INT, "1000", AtStart, Live;
        "How long a broker may be silent before the controller gives its leaderships to others. At least twice \
         broker.heartbeat.interval.ms."
    AUTO_LEADER_REBALANCE_ENABLE: bool = "auto.leader.rebalance.enable", BOOLEAN, "true", AtStart, Live;
        "Gives leadership back to the first replica of a partition once it is in sync again."
    LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS: i64 = "leader.imbalance.check.interval.seconds",
        long(1), "10", AtStart, Live;
        "How long after a replica is back in sync it gets its leadership back."
    ELIGIBLE_LEADER_REPLICAS_ENABLE: bool = "eligible.leader.replicas.enable", BOOLEAN, "true", AtStart, Idle WhereSet;
        "Remembers which replicas have all acknowledged records after they leave the in-sync replicas. It is always on."
    METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS: i64 = "metadata.log.max.record.bytes.between.snapshots",
        long(1), "20971520", AtStart, Idle;
        "Metadata that is written before a new snapshot of it is taken."
    METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS: i64 = "metadata.log.max.snapshot.interval.ms",
        long(0), "3600000", AtStart, Idle;
        "Longest time between two snapshots of the metadata."
    METADATA_LOG_SEGMENT_BYTES: i32 = "metadata.log.segment.bytes", int(8_388_608), "1073741824", AtStart, Idle;
        "Size of a file of the metadata log."
    METADATA_LOG_SEGMENT_MS: i64 = "metadata.log.segment.ms", LONG, "604800000", AtStart, Idle;
        "Time after which the metadata log begins a new file."
    METADATA_MAX_IDLE_INTERVAL_MS: i32 = "metadata.max.idle.interval.ms", int(0), "500", AtStart, Idle;
        "How often the active controller writes something when nothing changes; 0 for never."
    METADATA_MAX_RETENTION_BYTES: i64 = "metadata.max.retention.bytes", LONG, "104857600", AtStart, Idle;
        "Size of the metadata log and its snapshots from which on old ones are deleted."
    METADATA_MAX_RETENTION_MS: i64 = "metadata.max.retention.ms", LONG, "604800000", AtStart, Idle;
        "Age from which on old files of the metadata log are deleted."
    INTERNAL_METADATA_DELETE_DELAY_MILLIS: i64 = "internal.metadata.delete.delay.millis",
        LONG, "60000", AtStart, Idle WhereSet;
        "Time until a deleted file of the metadata log is gone; for tests."
    INTERNAL_METADATA_LOG_SEGMENT_BYTES: i32 = "internal.metadata.log.segment.bytes", INT, none, AtStart, Idle WhereSet;
        "Size of a file of the metadata log; for tests."
    INTERNAL_METADATA_MAX_BATCH_SIZE_IN_BYTES: i32 = "internal.metadata.max.batch.size.in.bytes",
        INT, "8388608", AtStart, Idle WhereSet;
        "Largest batch in the metadata log; for tests."
}
