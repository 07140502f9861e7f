use super::*;

pub(super) const KEYS: &[ConfigKey] = settings! {
    "process.roles", list_of(&["broker", "controller"]), "broker,controller", AtStart, Live;
        "What the node is: broker (serves clients and keeps replicas), controller (decides about the cluster), or both."
    "node.id", int(0), "1", AtStart, Live;
        "The node's number, its own among all nodes of the cluster."
    "broker.id", INT, "-1", AtStart, Live;
        "Older name of node.id."
    "broker.rack", TEXT, none, AtStart, Live;
        "Rack or zone of the broker. Replicas of a partition are spread over racks, and clients may read from the \
         replica nearest to them."
    "log.dirs", LIST, none, AtStart, Live;
        "Directories for the partitions' logs, each on a disk of its own. Goes before log.dir."
    "log.dir", LIST, "/tmp/kafka-logs", AtStart, Live;
        "Directory for the partitions' logs where log.dirs is not set."
    "log.dirs.reserved.bytes", long(0), "268435456", AtStart, Live WhereSet;
        "Room that clients' records may not take on the disk of a log directory, at most a twentieth of the disk. \
         Produce is refused below it."
    "log.dir.failure.timeout.ms", long(1), "30000", AtStart, Idle;
        "How long a broker with a failed log directory may go without telling the controller before it stops."
    "cordoned.log.dirs", LIST, "", Running, Live;
        "Log directories, of those in log.dirs, that get no new replicas; * for all. A broker whose directories are all \
         cordoned gets none."
    "metadata.log.dir", TEXT, none, AtStart, Live;
        "Directory for the cluster's metadata. The first of log.dirs unless set."
    "health.listener", TEXT, none, AtStart, Live WhereSet;
        "host:port of an HTTP endpoint with /health, /serving, /ready and /metrics. There is none unless set."
    "console.listener", TEXT, "127.0.0.1:7092", AtStart, Live WhereSet;
        "host:port of the console, a page that shows the cluster and its records, or none. Where brokers or clients have \
         to log in, there is none unless set."
    "console.host.names", LIST, "", AtStart, Live WhereSet;
        "Further names under which browsers may open the console, for example that of a proxy in front of it."
    "console.write.enable", BOOLEAN, "false", AtStart, Live WhereSet;
        "Allows everybody who reaches the console to write records to topics."
    "controlled.shutdown.enable", BOOLEAN, "true", AtStart, Live;
        "Hands the broker's leaderships over before it stops."
    "background.threads", int(1), "10", NotYet, Idle;
        "Threads for background work of all kinds."
    "num.io.threads", int(1), "8", NotYet, Idle;
        "Threads that work on requests."
    "num.recovery.threads.per.data.dir", int(1), "2", NotYet, Live;
        "Threads per log directory that open logs at the start, and check them after an unclean stop."
    "request.timeout.ms", INT, "30000", AtStart, Idle;
        "How long the node waits for the answer to a request of its own."
    "initial.broker.registration.timeout.ms", INT, "60000", AtStart, Idle;
        "How long a starting broker tries to register with the controllers before it gives up."
    "server.max.startup.time.ms", long(0), "9223372036854775807", AtStart, Idle WhereSet;
        "How long a start may take before the node gives up."
    "config.providers", LIST, "", NotYet, Live;
        "Names of the providers that resolve placeholders in other settings. Each needs config.providers.NAME.class: \
         Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider."
    "inter.broker.protocol.version", TEXT, none, AtStart, Idle WhereSet;
        "Version that brokers of older clusters spoke among each other."
    "unstable.api.versions.enable", BOOLEAN, "false", AtStart, Idle WhereSet;
        "Offers versions of requests that are not final yet."
    "unstable.feature.versions.enable", BOOLEAN, "false", AtStart, Idle WhereSet;
        "Allows feature levels that are not final yet."
    "kafka.metrics.reporters", LIST, "", AtStart, Idle;
        "Classes that report the metrics of older libraries."
    "kafka.metrics.polling.interval.secs", int(1), "10", AtStart, Idle;
        "Seconds between two reports of kafka.metrics.reporters."
    "metric.reporters", LIST, "org.apache.kafka.common.metrics.JmxReporter", NotYet, Idle;
        "Classes that report metrics."
    "metrics.num.samples", int(1), "2", AtStart, Idle;
        "Samples that a metric is computed from."
    "metrics.recording.level", TEXT, "INFO", AtStart, Idle;
        "Least level of the metrics that are recorded."
    "metrics.sample.window.ms", long(1), "30000", AtStart, Idle;
        "Time that a sample of a metric covers."
    "telemetry.max.bytes", int(1), "1048576", AtStart, Idle;
        "Largest report of its metrics that a client may push."
};
