use crate::table::*;

settings! {
    OfNode:
    PROCESS_ROLES: List = "process.roles", list_of(&["broker", "controller"]), "broker,controller", AtStart, Live;
        "What the node is: broker (serves clients and keeps replicas), controller (decides about the cluster), or both."
    NODE_ID: i32 = "node.id", int(0), "1", AtStart, Live;
        "The node's number, its own among all nodes of the cluster."
    BROKER_ID: i32 = "broker.id", INT, "-1", AtStart, Live;
        "Older name of node.id."
    BROKER_RACK: String = "broker.rack", TEXT, none, AtStart, Live;
        "Rack or zone of the broker. Replicas of a partition are spread over racks, and clients may read from the \
         replica nearest to them."
    LOG_DIRS: List = "log.dirs", LIST, none, AtStart, Live;
        "Directories for the partitions' logs, each on a disk of its own. Goes before log.dir."
    LOG_DIR: List = "log.dir", LIST, "/tmp/kafka-logs", AtStart, Live;
        "Directory for the partitions' logs where log.dirs is not set."
    LOG_DIRS_RESERVED_BYTES: i64 = "log.dirs.reserved.bytes", long(0), "268435456", AtStart, Live WhereSet;
        "Room that clients' records may not take on the disk of a log directory, at most a twentieth of the disk. \
         Produce is refused below it."
    LOG_JOURNAL_BYTES: i64 = "log.journal.bytes", long(0), "67108864", AtStart, Live WhereSet;
        "Size up to which the journal of each log directory grows. It flushes the small batches of all partitions with \
         one write. With 0 each partition's own file is flushed."
    LOG_DIR_FAILURE_TIMEOUT_MS: i64 = "log.dir.failure.timeout.ms", long(1), "30000", AtStart, Idle;
        "How long a broker with a failed log directory may go without telling the controller before it stops."
    CORDONED_LOG_DIRS: CordonedLogDirs = "cordoned.log.dirs", LIST, "", Running, Live;
        "Log directories, of those in log.dirs, that get no new replicas; * for all. A broker whose directories are all \
         cordoned gets none."
    METADATA_LOG_DIR: String = "metadata.log.dir", TEXT, none, AtStart, Live;
        "Directory for the cluster's metadata. The first of log.dirs unless set."
    HEALTH_LISTENER: String = "health.listener", TEXT, none, AtStart, Live WhereSet;
        "host:port of an HTTP endpoint with /health, /serving, /ready and /metrics. There is none unless set."
    METRICS_BEARER_TOKEN: String = "metrics.bearer.token", PASSWORD, none, AtStart, Live WhereSet;
        "A secret that requests for /metrics have to send as Authorization: Bearer, unless they have a client certificate."
    CONSOLE_LISTENER: String = "console.listener", TEXT, "127.0.0.1:7092", AtStart, Live WhereSet;
        "host:port of the console, a page that shows the cluster and its records, or none. With SASL/PLAIN, no TLS \
         and no authorizer there is none unless this or console.login.enable is set."
    CONSOLE_LOGIN_ENABLE: bool = "console.login.enable", BOOLEAN, none, AtStart, Live WhereSet;
        "Whether visitors of the console need a user's password or a client certificate. Unless set, they do if a listener \
         has SASL or requires certificates, except with SASL/PLAIN, no TLS and no authorizer. A listener that \
         still accepts PLAINTEXT as its previous protocol does not count."
    CONSOLE_HOST_NAMES: List = "console.host.names", LIST, "", AtStart, Live WhereSet;
        "Further names under which browsers may open the console, for example that of a proxy in front of it."
    CONSOLE_WRITE_ENABLE: bool = "console.write.enable", BOOLEAN, none, AtStart, Live WhereSet;
        "Whether visitors of the console may write records and change topics, groups, users, ACLs and quotas, as far as \
         their rights go. Unless set, they may only if they log in and an authorizer enforces ACLs."
    SCHEMA_REGISTRY_LISTENER: String = "schema.registry.listener", TEXT, none, AtStart, Live WhereSet;
        "host:port of a schema registry with Confluent's REST API, which keeps its data in _schemas. There is none unless set."
    SCHEMA_REGISTRY_LOGIN_ENABLE: bool = "schema.registry.login.enable", BOOLEAN, none, AtStart, Live WhereSet;
        "Whether clients of the schema registry need a user's password or a client certificate. Unless set, they do if a \
         listener has SASL or requires certificates. A listener that still accepts \
         PLAINTEXT as its previous protocol does not count."
    HTTP_PROXY_LISTENER: String = "http.proxy.listener", TEXT, none, AtStart, Live WhereSet;
        "host:port at which records are written and read over HTTP, as with Confluent's REST Proxy. There is none unless set."
    HTTP_PROXY_LOGIN_ENABLE: bool = "http.proxy.login.enable", BOOLEAN, none, AtStart, Live WhereSet;
        "Whether clients of the HTTP proxy need a user's password or a client certificate. Unless set, they do if a \
         listener has SASL or requires certificates. A listener that still accepts \
         PLAINTEXT as its previous protocol does not count."
    HTTP_PROXY_ADVERTISED_URL: String = "http.proxy.advertised.url", TEXT, none, AtStart, Live WhereSet;
        "The URL at which clients reach this broker's HTTP proxy, for a consumer's base_uri. That of the request unless set."
    HTTP_PROXY_CONSUMERS_MAX: i32 = "http.proxy.consumers.max", int(0), "256", AtStart, Live WhereSet;
        "Consumer instances in this broker's HTTP proxy. A user who has logged in may have half of them."
    HTTP_PROXY_CONSUMER_IDLE_MS: i32 = "http.proxy.consumer.idle.ms", int(1000), "300000", AtStart, Live WhereSet;
        "How long a consumer instance of the HTTP proxy lasts without a request."
    CONTROLLED_SHUTDOWN_ENABLE: bool = "controlled.shutdown.enable", BOOLEAN, "true", AtStart, Live;
        "Hands the broker's leaderships over before it stops."
    BACKGROUND_THREADS: i32 = "background.threads", int(1), "10", NotYet, Idle;
        "Threads for background work of all kinds."
    NUM_IO_THREADS: i32 = "num.io.threads", int(1), "8", NotYet, Idle;
        "Threads that work on requests."
    NUM_RECOVERY_THREADS_PER_DATA_DIR: i32 = "num.recovery.threads.per.data.dir", int(1), "2", NotYet, Live;
        "Threads per log directory that open logs at the start, and check them after an unclean stop."
    REQUEST_TIMEOUT_MS: i32 = "request.timeout.ms", INT, "30000", AtStart, Idle;
        "How long the node waits for the answer to a request of its own."
    INITIAL_BROKER_REGISTRATION_TIMEOUT_MS: i32 = "initial.broker.registration.timeout.ms", INT, "60000", AtStart, Idle;
        "How long a starting broker tries to register with the controllers before it gives up."
    SERVER_MAX_STARTUP_TIME_MS: i64 = "server.max.startup.time.ms",
        long(0), "9223372036854775807", AtStart, Idle WhereSet;
        "How long a start may take before the node gives up."
    CONFIG_PROVIDERS: List = "config.providers", LIST, "", NotYet, Live;
        "Names of the providers that resolve placeholders in other settings. Each needs config.providers.NAME.class: \
         Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider."
    INTER_BROKER_PROTOCOL_VERSION: String = "inter.broker.protocol.version", TEXT, none, AtStart, Idle WhereSet;
        "Version that brokers of older clusters spoke among each other."
    UNSTABLE_API_VERSIONS_ENABLE: bool = "unstable.api.versions.enable", BOOLEAN, "false", AtStart, Idle WhereSet;
        "Offers versions of requests that are not final yet."
    UNSTABLE_FEATURE_VERSIONS_ENABLE: bool = "unstable.feature.versions.enable",
        BOOLEAN, "false", AtStart, Idle WhereSet;
        "Allows feature levels that are not final yet."
    KAFKA_METRICS_REPORTERS: List = "kafka.metrics.reporters", LIST, "", AtStart, Idle;
        "Classes that report the metrics of older libraries."
    KAFKA_METRICS_POLLING_INTERVAL_SECS: i32 = "kafka.metrics.polling.interval.secs", int(1), "10", AtStart, Idle;
        "Seconds between two reports of kafka.metrics.reporters."
    METRIC_REPORTERS: List = "metric.reporters", LIST, "org.apache.kafka.common.metrics.JmxReporter", NotYet, Idle;
        "Classes that report metrics."
    METRICS_NUM_SAMPLES: i32 = "metrics.num.samples", int(1), "2", AtStart, Idle;
        "Samples that a metric is computed from."
    METRICS_RECORDING_LEVEL: String = "metrics.recording.level", TEXT, "INFO", AtStart, Idle;
        "Least level of the metrics that are recorded."
    METRICS_SAMPLE_WINDOW_MS: i64 = "metrics.sample.window.ms", long(1), "30000", AtStart, Idle;
        "Time that a sample of a metric covers."
    TELEMETRY_MAX_BYTES: i32 = "telemetry.max.bytes", int(1), "1048576", AtStart, Idle;
        "Largest report of its metrics that a client may push."
}
