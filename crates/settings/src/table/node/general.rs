use crate::table::*;

/// Higher values of `num.io.threads` are reduced to this.
pub const MAX_IO_THREADS: usize = 16;

settings! {
    OfNode:
    PROCESS_ROLES: List = "process.roles",
        list_of(&["broker", "controller"]), "broker,controller", AtStart, Live, Kafka;
        "Roles of the node: broker (serves clients and stores replicas), controller (manages cluster metadata), or \
         both."
    NODE_ID: i32 = "node.id", int(0), "1", AtStart, Live, Kafka;
        "ID of the node, unique within the cluster."
    BROKER_ID: i32 = "broker.id", INT, "-1", AtStart, Live, Kafka;
        "Legacy alias for node.id."
    BROKER_RACK: String = "broker.rack", TEXT, none, AtStart, Live, Kafka;
        "Rack or zone of the broker, for rack-aware replica placement and follower fetching."
    LOG_DIRS: List = "log.dirs", LIST, none, AtStart, Live, Kafka;
        "Log directories, one per disk. Overrides log.dir."
    LOG_DIR: List = "log.dir", LIST, "/tmp/kafka-logs", AtStart, Live, Kafka;
        "Log directory if log.dirs is not set. The default applies only to a node with a properties file whose \
         data is already there. Otherwise such a node uses the StateDirectory of its systemd unit, or \
         ~/.local/state/raftsman. A node without a file uses raftsman-data/single."
    LOG_DIRS_RESERVED_BYTES: i64 = "log.dirs.reserved.bytes", long(0), "268435456", AtStart, Live WhereSet, Raftsman;
        "Disk space reserved for each log directory, capped at 5% of the disk. Produce requests are rejected when \
         less is free."
    LOG_JOURNAL_BYTES: i64 = "log.journal.bytes", long(0), "67108864", AtStart, Live WhereSet, Raftsman;
        "Maximum size of each log directory's journal, a write-ahead log that flushes small batches of all \
         partitions in one write. With 0, each partition is flushed separately. By default the journals share 1/64 of \
         the memory, with 64 to 512 MiB each."
    LOG_DIR_FAILURE_TIMEOUT_MS: i64 = "log.dir.failure.timeout.ms", long(1), "30000", AtStart, Idle, Kafka;
        "Time after which a broker shuts down if it cannot report a failed log directory to the controller."
    CORDONED_LOG_DIRS: CordonedLogDirs = "cordoned.log.dirs", LIST, "", Running, Live, Kafka;
        "Entries of log.dirs that receive no new replicas, or * for all. A fully cordoned broker is assigned no new \
         replicas."
    METADATA_LOG_DIR: String = "metadata.log.dir", TEXT, none, AtStart, Live, Kafka;
        "Directory for the metadata log. Defaults to the first log directory."
    HEALTH_LISTENER: String = "health.listener", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "host:port of an HTTP endpoint with /health, /serving, /ready, /in-sync and /metrics. Disabled by default."
    METRICS_BEARER_TOKEN: String = "metrics.bearer.token", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "Bearer token required for /metrics, unless the client presents a certificate."
    METRICS_LAG_GROUP_INCLUDE: String = "metrics.lag.group.include", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Regular expression for the groups that have consumer lag metrics. By default, all do."
    METRICS_LAG_GROUP_EXCLUDE: String = "metrics.lag.group.exclude", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Regular expression for the groups that have no consumer lag metrics, even if they are included."
    METRICS_LAG_TOPIC_INCLUDE: String = "metrics.lag.topic.include", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Regular expression for the topics that have consumer lag metrics. By default, all do."
    METRICS_LAG_TOPIC_EXCLUDE: String = "metrics.lag.topic.exclude", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Regular expression for the topics that have no consumer lag metrics, even if they are included."
    METRICS_LAG_MAX_OFFSETS: i32 = "metrics.lag.max.offsets", int(0), "500000", Running, Live WhereSet, Raftsman;
        "Maximum number of committed offsets for which a broker reports consumer lag. Groups with members have \
         priority, followed by those with the latest commits."
    CONSOLE_LISTENER: String = "console.listener", TEXT, "127.0.0.1:7092", AtStart, Live WhereSet, Raftsman;
        "host:port of the web console, or none to disable it."
    CONSOLE_LOGIN_ENABLE: bool = "console.login.enable", BOOLEAN, none, AtStart, Live WhereSet, Raftsman;
        "Whether the console requires authentication. Defaults to true if console.oidc.issuer is set, or if a listener \
         requires SASL or mTLS and does not accept PLAINTEXT as its previous protocol."
    CONSOLE_HOST_NAMES: List = "console.host.names", LIST, "", AtStart, Live WhereSet, Raftsman;
        "Additional host names that the console accepts, such as that of a reverse proxy."
    CONSOLE_WRITE_ENABLE: bool = "console.write.enable", BOOLEAN, none, AtStart, Live WhereSet, Raftsman;
        "Whether console users may produce records and change topics, groups, users, ACLs and quotas, within their \
         permissions. Defaults to true only if users authenticate and an authorizer enforces ACLs."
    CONSOLE_URL: String = "console.url", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "URL at which browsers open the console. Single sign-on uses it as the redirect URI."
    CONSOLE_OIDC_ISSUER: String = "console.oidc.issuer", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Issuer URL of an OpenID Connect provider. Enables single sign-on to the console."
    CONSOLE_OIDC_CLIENT_ID: String = "console.oidc.client.id", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "The console's client ID at the provider."
    CONSOLE_OIDC_CLIENT_SECRET: String = "console.oidc.client.secret", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "The console's client secret."
    CONSOLE_OIDC_SCOPES: String = "console.oidc.scopes", TEXT, "profile,email", AtStart, Live WhereSet, Raftsman;
        "Scopes that the console requests besides openid, separated by commas or blanks. With a groups claim, it also \
         requests groups if the provider offers that scope."
    CONSOLE_OIDC_USER_CLAIM_NAME: String = "console.oidc.user.claim.name", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Claim of the ID token that holds the user's name. Defaults to sasl.oauthbearer.sub.claim.name."
    CONSOLE_OIDC_GROUPS_CLAIM_NAME: String = "console.oidc.groups.claim.name",
        TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Claim of the ID token that lists the user's groups. Defaults to sasl.oauthbearer.groups.claim.name."
    CONSOLE_OIDC_CA_LOCATION: String = "console.oidc.ca.location", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "PEM file with the CA certificates of the provider. Defaults to the system's truststore."
    SCHEMA_REGISTRY_LISTENER: String = "schema.registry.listener", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "host:port of a schema registry with Confluent's REST API, which keeps its data in _schemas. Disabled by \
         default."
    SCHEMA_REGISTRY_LOGIN_ENABLE: bool = "schema.registry.login.enable",
        BOOLEAN, none, AtStart, Live WhereSet, Raftsman;
        "Whether the schema registry requires Basic authentication or a client certificate. Defaults to true if a \
         listener requires SASL or mTLS and does not accept PLAINTEXT as its previous protocol."
    HTTP_PROXY_LISTENER: String = "http.proxy.listener", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "host:port of the REST proxy, which serves Confluent's REST Proxy API. Disabled by default."
    HTTP_PROXY_LOGIN_ENABLE: bool = "http.proxy.login.enable", BOOLEAN, none, AtStart, Live WhereSet, Raftsman;
        "Whether the REST proxy requires Basic authentication or a client certificate. Defaults to true if a \
         listener requires SASL or mTLS and does not accept PLAINTEXT as its previous protocol."
    HTTP_PROXY_ADVERTISED_URL: String = "http.proxy.advertised.url", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "External URL of this broker's REST proxy, used in a consumer's base_uri. Derived from the request by default."
    HTTP_PROXY_CONSUMERS_MAX: i32 = "http.proxy.consumers.max", int(0), "256", AtStart, Live WhereSet, Raftsman;
        "Maximum consumer instances in this broker's REST proxy. One authenticated user may have half of them."
    HTTP_PROXY_CONSUMER_IDLE_MS: i32 = "http.proxy.consumer.idle.ms",
        int(1000), "300000", AtStart, Live WhereSet, Raftsman;
        "Idle time after which the REST proxy deletes a consumer instance."
    CONTROLLED_SHUTDOWN_ENABLE: bool = "controlled.shutdown.enable", BOOLEAN, "true", AtStart, Live, Kafka;
        "Transfers partition leadership to other brokers before shutdown."
    BACKGROUND_THREADS: i32 = "background.threads", int(1), "10", NotYet, Idle, Kafka;
        "Threads for background tasks."
    NUM_IO_THREADS: i32 = "num.io.threads", int(1), "8", Running, Live, Kafka;
        "Number of threads that write to the segments of each log directory, including the thread that syncs \
         the segments. The maximum is 16. By default there is one for every two CPU cores."
    NUM_RECOVERY_THREADS_PER_DATA_DIR: i32 = "num.recovery.threads.per.data.dir", int(1), "2", NotYet, Live, Kafka;
        "Threads per log directory that load logs at startup and recover them after an unclean shutdown. By default \
         there is one for each CPU core, from 2 to 16."
    REQUEST_TIMEOUT_MS: i32 = "request.timeout.ms", INT, "30000", AtStart, Idle, Kafka;
        "Timeout for requests that the node sends."
    INITIAL_BROKER_REGISTRATION_TIMEOUT_MS: i32 = "initial.broker.registration.timeout.ms",
        INT, "60000", AtStart, Idle, Kafka;
        "How long a starting broker tries to register with the controllers before it gives up."
    SERVER_MAX_STARTUP_TIME_MS: i64 = "server.max.startup.time.ms",
        long(0), "9223372036854775807", AtStart, Idle WhereSet, Kafka;
        "Timeout for node startup."
    CONFIG_PROVIDERS: List = "config.providers", LIST, "", NotYet, Live, Kafka;
        "Names of the providers that resolve placeholders in other settings. Each needs config.providers.NAME.class: \
         Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider."
    INTER_BROKER_PROTOCOL_VERSION: String = "inter.broker.protocol.version", TEXT, none, AtStart, Idle WhereSet, Kafka;
        "Inter-broker protocol version of older Kafka clusters."
    UNSTABLE_API_VERSIONS_ENABLE: bool = "unstable.api.versions.enable",
        BOOLEAN, "false", AtStart, Idle WhereSet, Kafka;
        "Enables unstable API versions."
    UNSTABLE_FEATURE_VERSIONS_ENABLE: bool = "unstable.feature.versions.enable",
        BOOLEAN, "false", AtStart, Idle WhereSet, Kafka;
        "Enables unstable feature levels."
    KAFKA_METRICS_REPORTERS: List = "kafka.metrics.reporters", LIST, "", AtStart, Idle, Kafka;
        "Legacy metrics reporter classes."
    KAFKA_METRICS_POLLING_INTERVAL_SECS: i32 = "kafka.metrics.polling.interval.secs",
        int(1), "10", AtStart, Idle, Kafka;
        "Polling interval of kafka.metrics.reporters."
    METRIC_REPORTERS: List = "metric.reporters",
        LIST, "org.apache.kafka.common.metrics.JmxReporter", NotYet, Idle, Kafka;
        "Classes that report metrics."
    METRICS_NUM_SAMPLES: i32 = "metrics.num.samples", int(1), "2", AtStart, Idle, Kafka;
        "Samples that a metric is computed from."
    METRICS_RECORDING_LEVEL: String = "metrics.recording.level", TEXT, "INFO", AtStart, Idle, Kafka;
        "Level of detail at which metrics are recorded."
    METRICS_SAMPLE_WINDOW_MS: i64 = "metrics.sample.window.ms", long(1), "30000", AtStart, Idle, Kafka;
        "Time that a sample of a metric covers."
    TELEMETRY_MAX_BYTES: i32 = "telemetry.max.bytes", int(1), "1048576", AtStart, Idle, Kafka;
        "Maximum size of a client's telemetry push."
}
