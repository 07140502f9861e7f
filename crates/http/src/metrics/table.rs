//! All metrics of a node. The lines `# HELP` and `# TYPE` and the tables of `docs/metrics.md` come
//! from here.
//!
//! Names are those that the example configuration of the JMX exporter gives to Kafka's metrics, and
//! for groups those of `kafka_exporter`, where Prometheus' rules allow them.

/// How Prometheus treats a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Counter,
    Gauge,
    Histogram,
}

#[derive(Debug)]
pub(crate) struct Metric {
    pub name: &'static str,
    pub kind: Kind,
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

#[cfg(test)]
pub(crate) struct Section {
    pub title: &'static str,
    pub metrics: &'static [&'static Metric],
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
        }
    }
}

macro_rules! metrics {
    ($($title:literal { $($id:ident = $kind:ident $name:literal [$($label:literal),*] $help:literal;)* })*) => {
        $($(
            pub(crate) static $id: Metric =
                Metric { name: $name, kind: Kind::$kind, labels: &[$($label),*], help: $help };
        )*)*

        /// In the order of the documentation.
        #[cfg(test)]
        pub(crate) static SECTIONS: &[Section] = &[$(Section { title: $title, metrics: &[$(&$id),*] }),*];
    };
}

metrics! {
    "The node" {
        NODE_READY = Gauge "raftsman_node_ready" []
            "1 once the node serves, 0 before.";
        BUILD_INFO = Gauge "raftsman_build_info" ["version"]
            "Always 1. The label is the version of Raftsman.";
        PANICS = Counter "raftsman_contained_panics_total" []
            "Bugs that ended a request or a connection, and not the node. Should be 0; the log has each with `panicked at`.";
        REFUSALS = Counter "raftsman_authorizer_refusals_total" []
            "Times that a caller lacked a right that it asked for, also with `authorizer.log.only`. The audit log names them.";
        BROKER_STATE = Gauge "kafka_server_kafkaserver_brokerstate" []
            "3 while the broker is part of the cluster, 1 before and while the controller has fenced it, 6 while it stops.";
        START_TIME = Gauge "process_start_time_seconds" []
            "When the node started, in seconds since 1970.";
        CPU_SECONDS = Counter "process_cpu_seconds_total" []
            "Processor time that the process has used.";
        RESIDENT_BYTES = Gauge "process_resident_memory_bytes" []
            "Memory of the process, without the page cache.";
        OPEN_FILES = Gauge "process_open_fds" []
            "Open files and connections.";
        MAX_FILES = Gauge "process_max_fds" []
            "How many may be open.";
    }
    "Quotas" {
        THROTTLED = Counter "raftsman_quota_throttled_total" ["quota", "user", "client_id", "address"]
            "Requests and connections that were over a quota, for the 100 quotas that were exceeded last within an hour.";
        THROTTLED_SECONDS = Counter "raftsman_quota_throttled_seconds_total" ["quota", "user", "client_id", "address"]
            "The pauses that these were given, added up.";
    }
    "Connections" {
        CONNECTIONS = Gauge "kafka_server_socket_server_metrics_connections" ["listener"]
            "Open connections, those of other brokers included.";
        CONNECTIONS_OPENED = Counter "kafka_server_socket_server_metrics_connection_creation_total" ["listener"]
            "Connections that were accepted.";
        CONNECTIONS_REFUSED = Counter "kafka_server_socket_server_metrics_connection_refusal_total" ["listener"]
            "Connections that were closed at once because of max.connections.per.ip.";
        LOGINS = Counter "kafka_server_socket_server_metrics_successful_authentication_total" ["listener"]
            "Successful SASL logins.";
        FAILED_LOGINS = Counter "kafka_server_socket_server_metrics_failed_authentication_total" ["listener"]
            "SASL logins that were refused.";
        REAUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_successful_reauthentication_total" ["listener"]
            "SASL sessions that were renewed on their connection. They do not count as logins.";
        FAILED_REAUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_failed_reauthentication_total" ["listener"]
            "Renewals of SASL sessions that were refused.";
        FAILED_HANDSHAKES = Counter "raftsman_network_failed_handshakes_total" ["listener"]
            "TLS handshakes that either side refused, and plaintext on a TLS port.";
        PREVIOUS_PROTOCOL_CONNECTIONS = Gauge "raftsman_network_previous_protocol_connections" ["listener"]
            "Open connections that use the protocol in previous.security.protocol.map.";
        CERTIFICATE_EXPIRY = Gauge "raftsman_certificate_expiry_time_seconds" ["listener"]
            "When the first certificate in a listener's own chain expires, in seconds since 1970.";
    }
    "Requests" {
        REQUESTS = Counter "kafka_network_requestmetrics_requests_total" ["request"]
            "Answered requests. An API appears with its first request.";
        REQUEST_ERRORS = Counter "kafka_network_requestmetrics_errors_total" ["request", "error"]
            "Error codes in answers. One answer may have several, for example one for each partition.";
        REQUEST_TIME = Histogram "kafka_network_requestmetrics_totaltimems" ["request"]
            "Milliseconds from a request to its answer. Waiting counts: for data in Fetch, for replicas in Produce, for members in JoinGroup.";
    }
    "Topics" {
        BYTES_IN = Counter "kafka_server_brokertopicmetrics_bytesin_total" ["topic"]
            "Bytes of records that clients have written on this broker, compressed as they came.";
        MESSAGES_IN = Counter "kafka_server_brokertopicmetrics_messagesin_total" ["topic"]
            "Records that clients have written on this broker.";
        BYTES_OUT = Counter "kafka_server_brokertopicmetrics_bytesout_total" ["topic"]
            "Bytes of records that consumers have read on this broker.";
        FAILED_PRODUCE = Counter "kafka_server_brokertopicmetrics_failedproducerequests_total" ["topic"]
            "Batches that were refused, except because another broker leads.";
        FAILED_FETCH = Counter "kafka_server_brokertopicmetrics_failedfetchrequests_total" ["topic"]
            "Reads that failed because of damaged data, a failed disk, or too many open files.";
    }
    "Replication" {
        PARTITIONS = Gauge "kafka_server_replicamanager_partitioncount" []
            "Replicas on this broker.";
        LEADERS = Gauge "kafka_server_replicamanager_leadercount" []
            "Partitions that this broker leads.";
        UNDER_REPLICATED = Gauge "kafka_server_replicamanager_underreplicatedpartitions" []
            "Of those, partitions with a replica that is not in sync.";
        UNDER_MIN_ISR = Gauge "kafka_server_replicamanager_underminisrpartitioncount" []
            "Of those, partitions with fewer in-sync replicas than min.insync.replicas: writes with acks=all fail.";
        AT_MIN_ISR = Gauge "kafka_server_replicamanager_atminisrpartitioncount" []
            "Of those, partitions with just min.insync.replicas in-sync replicas.";
        REASSIGNING = Gauge "kafka_server_replicamanager_reassigningpartitions" []
            "Of those, partitions whose replicas are being moved.";
        OFFLINE_REPLICAS = Gauge "kafka_server_replicamanager_offlinereplicacount" []
            "Replicas on this broker that are not served, for example because their log directory has failed.";
        ISR_SHRINKS = Counter "kafka_server_replicamanager_isrshrinks_total" []
            "How often replicas left the ISR of a partition that this broker leads.";
        ISR_EXPANDS = Counter "kafka_server_replicamanager_isrexpands_total" []
            "How often replicas joined the ISR of a partition that this broker leads.";
        PARTITION_UNDER_REPLICATED = Gauge "kafka_cluster_partition_underreplicated" ["topic", "partition"]
            "1 if a replica is not in sync, otherwise 0. From the partition's leader.";
        MAX_LAG = Gauge "kafka_server_replicafetchermanager_maxlag" []
            "Committed records that this broker's slowest follower replica does not have yet.";
        FOLLOWER_LAG = Gauge "kafka_server_fetcherlagmetrics_consumerlag" ["topic", "partition"]
            "The same for each replica that follows.";
        REPLICATED_IN = Counter "kafka_server_brokertopicmetrics_replicationbytesin_total" []
            "Bytes of records received from leaders.";
        REPLICATED_OUT = Counter "kafka_server_brokertopicmetrics_replicationbytesout_total" []
            "Bytes of records sent to followers.";
    }
    "Logs and disks" {
        LOG_SIZE = Gauge "kafka_log_log_size" ["topic", "partition"]
            "Bytes of the replica on this broker.";
        LOG_START = Gauge "kafka_log_log_logstartoffset" ["topic", "partition"]
            "The replica's first offset. In a tiered topic it may be in the bucket.";
        LOG_END = Gauge "kafka_log_log_logendoffset" ["topic", "partition"]
            "The offset that the replica's next record gets.";
        TOPIC_OFFSET = Gauge "kafka_topic_partition_current_offset" ["topic", "partition"]
            "The end of the committed records. From the partition's leader, so each partition is there once.";
        FLUSH_TIME = Histogram "kafka_log_logflushstats_logflushrateandtimems" ["directory"]
            "Milliseconds that flushes took. One flush may be for many partitions.";
        DIRECTORY_OFFLINE = Gauge "raftsman_log_directory_offline" ["directory"]
            "1 if the log directory has failed: none of its replicas is served.";
        DIRECTORY_FULL = Gauge "raftsman_log_directory_full" ["directory"]
            "1 if its disk has no more free space than log.dirs.reserved.bytes: Produce to the replicas in it is refused.";
        DIRECTORY_FREE = Gauge "raftsman_log_directory_free_bytes" ["directory"]
            "Bytes that were free on the log directory's disk when it was last checked.";
    }
    "Backups" {
        BACKUP_AGE = Gauge "raftsman_backup_age_seconds" []
            "Time since the last snapshot of the metadata, or since this broker began to take them; 0 on the other brokers.";
        BACKUP_INTERVAL = Gauge "raftsman_backup_interval_seconds" []
            "`backup.interval.ms` in seconds; 0 without backups.";
    }
    "The bucket" {
        REMOTE_SIZE = Gauge "kafka_server_brokertopicmetrics_remotelogsizebytes" ["topic"]
            "Bytes of records in the bucket, tiered or as a backup, of the partitions that this broker leads. Only brokers with a bucket have these metrics.";
        REMOTE_UNCOPIED = Gauge "raftsman_remote_uncopied_bytes" ["topic"]
            "Bytes of these partitions that only the disks have.";
        REMOTE_LAG_BYTES = Gauge "kafka_server_brokertopicmetrics_remotecopylagbytes" ["topic"]
            "Of those, bytes in closed segments of a tiered topic that are due for copying. Also measured while the bucket is down.";
        REMOTE_LAG_SEGMENTS = Gauge "kafka_server_brokertopicmetrics_remotecopylagsegments" ["topic"]
            "The number of these segments.";
        REMOTE_WAITS = Gauge "raftsman_remote_copy_waits_for_transaction" ["topic", "partition"]
            "1 while an open transaction keeps such a segment from being copied. This and the next two come from a tiered partition's leader.";
        LOCAL_START = Gauge "raftsman_remote_local_start_offset" ["topic", "partition"]
            "The first offset on the leader's disk. Older records are read from the bucket.";
        REMOTE_END = Gauge "raftsman_remote_end_offset" ["topic", "partition"]
            "The first offset that is not copied yet.";
        REMOTE_COPY_BYTES = Counter "kafka_server_brokertopicmetrics_remotecopybytes_total" []
            "Bytes that this broker's partitions have uploaded.";
        REMOTE_COPY_REQUESTS = Counter "kafka_server_brokertopicmetrics_remotecopyrequests_total" []
            "Requests to the bucket for copying, expiring and deleting.";
        REMOTE_COPY_ERRORS = Counter "kafka_server_brokertopicmetrics_remotecopyerrors_total" []
            "Times that this work has failed for a partition. It is repeated, and the log has the reason.";
        REMOTE_FETCH_BYTES = Counter "kafka_server_brokertopicmetrics_remotefetchbytes_total" []
            "Bytes that this broker has downloaded for consumers.";
        REMOTE_FETCH_REQUESTS = Counter "kafka_server_brokertopicmetrics_remotefetchrequests_total" []
            "Requests to the bucket for consumers.";
        REMOTE_FETCH_ERRORS = Counter "kafka_server_brokertopicmetrics_remotefetcherrors_total" []
            "Of those, requests that the bucket refused or did not answer.";
        REMOTE_CACHE = Gauge "raftsman_remote_cache_bytes" []
            "Memory for what was read from the bucket or is being read, of at most `remote.cache.bytes`.";
    }
    "Consumer groups" {
        GROUPS = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroups" ["type", "state"]
            "Groups that this broker coordinates.";
        REBALANCES = Counter "kafka_server_group_coordinator_metrics_rebalance_total" []
            "New assignments of groups that this broker coordinates.";
        OFFSET_COMMITS = Counter "kafka_server_group_coordinator_metrics_offset_commit_total" []
            "Offsets that were committed for groups that this broker coordinates.";
        SHARE_ACKNOWLEDGEMENTS = Counter "kafka_server_sharegroupmetrics_recordacknowledgements_total" ["ackType"]
            "Records that members of share groups have accepted, released, rejected or renewed.";
        FETCH_SESSIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchsessions" []
            "Consumers whose partitions this broker remembers between their fetches.";
        FETCH_SESSION_PARTITIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached" []
            "Partitions in all these sessions.";
        GROUP_OFFSET = Gauge "kafka_consumergroup_current_offset" ["consumergroup", "topic", "partition"]
            "The offset that the group has committed. From the group's coordinator, so each group is there once.";
        GROUP_LAG = Gauge "kafka_consumergroup_lag" ["consumergroup", "topic", "partition"]
            "Records that the group has not read yet: committed offsets of the partition behind the group's.";
        GROUP_LAG_SECONDS = Gauge "kafka_consumergroup_lag_seconds" ["consumergroup", "topic", "partition"]
            "The age of the first record that the group has not read yet, by its timestamp. 0 if the group has read everything.";
    }
    "Transactions" {
        TRANSACTIONS_OPEN = Gauge "raftsman_transactions_open" []
            "Transactions coordinated by this node whose producers have neither committed nor aborted them.";
        TRANSACTIONS_OLDEST = Gauge "raftsman_transactions_oldest_seconds" []
            "Age of the oldest transaction that is open or ending, 0 if there is none.";
        TRANSACTIONS_ENDING = Gauge "raftsman_transactions_ending" []
            "Transactions that are committed or aborted and wait for markers in their partitions.";
    }
    "The schema registry" {
        REGISTRY_AVAILABLE = Gauge "raftsman_schema_registry_available" []
            "1 while this broker can catch up with `_schemas`. Only brokers that serve or have needed schemas have these metrics.";
        REGISTRY_OFFSET = Gauge "raftsman_schema_registry_offset" []
            "How far this broker has read `_schemas`.";
        REGISTRY_SUBJECTS = Gauge "raftsman_schema_registry_subjects" []
            "Subjects, soft-deleted ones too.";
        REGISTRY_VERSIONS = Gauge "raftsman_schema_registry_versions" []
            "Versions of all subjects, soft-deleted ones too.";
        REGISTRY_REQUESTS = Counter "raftsman_schema_registry_requests_total" ["status"]
            "HTTP requests that this broker's registry has answered. Status 409 is an incompatible schema.";
    }
    "The HTTP proxy" {
        PROXY_REQUESTS = Counter "raftsman_http_proxy_requests_total" ["status"]
            "HTTP requests that this broker's proxy has answered. Only brokers with `http.proxy.listener` have these metrics.";
        PROXY_WRITTEN = Counter "raftsman_http_proxy_records_written_total" []
            "Records that brokers have acknowledged.";
        PROXY_FAILED = Counter "raftsman_http_proxy_records_failed_total" ["error_code"]
            "Records that were answered with an error of their own, for which the request's status may be 200.";
        PROXY_READ = Counter "raftsman_http_proxy_records_read_total" []
            "Records in answers to consumer instances.";
        PROXY_CONSUMERS = Gauge "raftsman_http_proxy_consumers" []
            "Consumer instances, of at most `http.proxy.consumers.max`.";
        PROXY_MEMORY = Gauge "raftsman_http_proxy_buffered_bytes" []
            "Memory of bodies and of unacknowledged records. At 192 MiB requests get status 429.";
    }
    "Controllers" {
        ACTIVE_CONTROLLER = Gauge "kafka_controller_kafkacontroller_activecontrollercount" []
            "1 on the active controller, 0 on the others. The sum has to be 1.";
        ACTIVE_BROKERS = Gauge "kafka_controller_kafkacontroller_activebrokercount" []
            "Brokers that are part of the cluster. This and the next five are 0 on controllers that are not active.";
        FENCED_BROKERS = Gauge "kafka_controller_kafkacontroller_fencedbrokercount" []
            "Registered brokers that the cluster does without, for example because they have stopped.";
        TOPICS = Gauge "kafka_controller_kafkacontroller_globaltopiccount" []
            "Topics of the cluster.";
        CLUSTER_PARTITIONS = Gauge "kafka_controller_kafkacontroller_globalpartitioncount" []
            "Partitions of the cluster.";
        OFFLINE_PARTITIONS = Gauge "kafka_controller_kafkacontroller_offlinepartitionscount" []
            "Partitions without a leader: they can be neither written nor read.";
        UNCLEAN_ELECTIONS = Counter "kafka_controller_controllerstats_uncleanleaderelections_total" []
            "Leaders that this controller has elected although they may lack committed records.";
        IMBALANCED = Gauge "kafka_controller_kafkacontroller_preferredreplicaimbalancecount" []
            "Partitions that another replica leads than the preferred one.";
        ELECTIONS = Counter "kafka_controller_kafkacontroller_newactivecontrollers_total" []
            "Elections of an active controller that this one has seen since it started.";
        RAFT_TERM = Gauge "kafka_server_raftmetrics_current_epoch" []
            "The term of the metadata quorum.";
        RAFT_LEADER = Gauge "kafka_server_raftmetrics_current_leader" []
            "The node.id of the active controller, -1 if this controller knows none.";
        RAFT_END = Gauge "kafka_server_raftmetrics_log_end_offset" []
            "The end of this controller's metadata log.";
        RAFT_COMMITTED = Gauge "kafka_server_raftmetrics_high_watermark" []
            "The end of the entries that a majority has, as far as this controller knows.";
        RAFT_APPLIED = Gauge "kafka_controller_kafkacontroller_lastappliedrecordoffset" []
            "The last entry that this controller has applied.";
    }
}
