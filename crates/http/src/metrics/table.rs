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
    "Node" {
        NODE_READY = Gauge "raftsman_node_ready" []
            "1 once the node is serving requests, otherwise 0.";
        CONDITION = Gauge "raftsman_condition" ["condition", "severity"]
            "The [findings](troubleshooting.md#health-findings) of this kind that the node currently reports. Absent \
             if there is none. Findings that need a view of the whole cluster, such as a lost quorum, are not included.";
        BUILD_INFO = Gauge "raftsman_build_info" ["version", "commit"]
            "Always 1. The labels are the version of Raftsman and the git commit of the build, if known.";
        CLUSTER_INFO = Gauge "raftsman_cluster_info" ["raftsman_cluster_id"]
            "Always 1. The label is the cluster ID. Absent until the node has reached an active controller.";
        PANICS = Counter "raftsman_contained_panics_total" []
            "Panics that failed a request or connection without stopping the node. Should be 0; search the log for \
             `panicked at`.";
        REJECTIONS = Counter "raftsman_authorizer_refusals_total" []
            "Authorization denials, including those not enforced because of `authorizer.log.only`. The audit log has \
             details.";
        BROKER_STATE = Gauge "kafka_server_kafkaserver_brokerstate" []
            "Broker state: 1 (starting or fenced), 3 (running) or 6 (shutting down).";
        START_TIME = Gauge "process_start_time_seconds" []
            "Start time of the node, as a Unix timestamp.";
        CPU_SECONDS = Counter "process_cpu_seconds_total" []
            "CPU time used by the process.";
        RESIDENT_BYTES = Gauge "process_resident_memory_bytes" []
            "Resident memory of the process, excluding the page cache.";
        OPEN_FILES = Gauge "process_open_fds" []
            "Open file descriptors, including sockets.";
        MAX_FILES = Gauge "process_max_fds" []
            "Limit on open file descriptors (ulimit -n).";
    }
    "Memory" {
        MEMORY_LIMIT = Gauge "raftsman_memory_limit_bytes" []
            "Memory that the broker may use: the machine's, or the limit of its cgroup or process if that is lower.";
        MEMORY_BUDGET = Gauge "raftsman_memory_budget_bytes" ["budget"]
            "Size of a memory budget: `requests`, `responses`, `receive_buffers`, `pinned_pages`, \
             `recent_batches`, `pending_appends`, `remote_cache`, `sessionless_fetches`, \
             `replication`, `http_responses`, `proxy_requests`, `producer_ids`, `transactional_ids`, `groups` or \
             `offsets`.";
        MEMORY_BUDGET_USED = Gauge "raftsman_memory_budget_used_bytes" ["budget"]
            "Used part of a memory budget.";
        MEMORY_BUDGET_FAILOVER = Gauge "raftsman_memory_budget_failover_ratio" ["budget"]
            "Forecast fraction of the `groups`, `offsets` or `transactional_ids` budget that this broker would use if \
             one other broker failed, in the worst case.";
        MEMORY_BUDGET_REJECTIONS = Counter "raftsman_memory_budget_rejections_total" ["budget"]
            "Requests rejected because they would exceed a memory budget, such as `groups` or `partitions`.";
        PRODUCER_IDS_BORROWED = Gauge "raftsman_producer_ids_borrowed_bytes" []
            "Memory that producer IDs use beyond their own budget, borrowed from the pool that partitions, groups, \
             offsets and transactional IDs share. It counts as used in the `producer_ids` budget.";
        PRODUCER_IDS_EVICTED = Counter "raftsman_producer_ids_evicted_total" []
            "Producer IDs evicted from partitions to stay within `producer.ids.max.bytes`.";
        ESTABLISHED_PRODUCERS_EVICTED = Counter "raftsman_established_producers_evicted_total" []
            "Evicted producer IDs whose producer had written in the last 15 minutes, and so could still retry a batch.";
        PARTITION_BUDGET = Gauge "raftsman_partition_budget_bytes" []
            "The `partitions.max.bytes` in force on this broker or controller.";
        PARTITION_BUDGET_USED = Gauge "raftsman_partition_budget_used_bytes" []
            "Estimated memory of this node's replicas, and of the metadata of all topics and partitions.";
        FETCH_MEMORY_WAITS = Counter "raftsman_fetch_memory_waits_total" []
            "Times that a fetch or another large response waited because `queued.max.response.bytes` was exhausted.";
        FETCH_ZERO_COPY_BYTES = Counter "raftsman_fetch_zero_copy_bytes_total" []
            "Record bytes that Fetch responses sent directly from the page cache.";
        STALLED_CONNECTIONS = Counter "raftsman_network_stalled_connections_total" []
            "Connections closed because the client read no responses while a memory budget was exhausted.";
    }
    "Quotas" {
        THROTTLED = Counter "raftsman_quota_throttled_total" ["quota", "user", "client_id", "address"]
            "Requests and connections throttled by a quota. Covers the 100 most recently exceeded quotas of the last \
             hour.";
        THROTTLED_SECONDS = Counter "raftsman_quota_throttled_seconds_total" ["quota", "user", "client_id", "address"]
            "Total throttle time imposed by a quota.";
    }
    "Connections" {
        CONNECTIONS = Gauge "kafka_server_socket_server_metrics_connections" ["listener"]
            "Open connections, including inter-broker connections.";
        CONNECTIONS_OPENED = Counter "kafka_server_socket_server_metrics_connection_creation_total" ["listener"]
            "Accepted connections.";
        CONNECTIONS_REJECTED = Counter "kafka_server_socket_server_metrics_connection_refusal_total" ["listener"]
            "Connections rejected because of a connection limit.";
        AUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_successful_authentication_total" ["listener"]
            "Successful SASL authentications, excluding re-authentications.";
        FAILED_AUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_failed_authentication_total" ["listener"]
            "Failed SASL authentications.";
        REAUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_successful_reauthentication_total" ["listener"]
            "Successful SASL re-authentications.";
        FAILED_REAUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_failed_reauthentication_total" ["listener"]
            "Failed SASL re-authentications.";
        FAILED_HANDSHAKES = Counter "raftsman_network_failed_handshakes_total" ["listener"]
            "TLS handshakes rejected by either side, and plaintext connections to a TLS port.";
        PREVIOUS_PROTOCOL_CONNECTIONS = Gauge "raftsman_network_previous_protocol_connections" ["listener"]
            "Open connections that use the protocol in previous.security.protocol.map.";
        CERTIFICATE_EXPIRY = Gauge "raftsman_certificate_expiry_time_seconds" ["listener"]
            "Earliest expiry in the listener's certificate chain, as a Unix timestamp.";
    }
    "Requests" {
        REQUESTS = Counter "kafka_network_requestmetrics_requests_total" ["request"]
            "Completed requests. An API appears after its first request.";
        REQUEST_ERRORS = Counter "kafka_network_requestmetrics_errors_total" ["request", "error"]
            "Error codes in responses. A response can have several, such as one per partition.";
        REQUEST_TIME = Histogram "kafka_network_requestmetrics_totaltimems" ["request"]
            "Request latency in milliseconds, including waits for data (Fetch), replicas (Produce) and members \
             (JoinGroup).";
    }
    "Topics" {
        BYTES_IN = Counter "kafka_server_brokertopicmetrics_bytesin_total" ["topic"]
            "Record bytes produced to this broker, as compressed by the producer.";
        MESSAGES_IN = Counter "kafka_server_brokertopicmetrics_messagesin_total" ["topic"]
            "Records produced to this broker.";
        BYTES_OUT = Counter "kafka_server_brokertopicmetrics_bytesout_total" ["topic"]
            "Record bytes that consumers fetched from this broker.";
        FAILED_PRODUCE = Counter "kafka_server_brokertopicmetrics_failedproducerequests_total" ["topic"]
            "Rejected produce batches, excluding not-leader errors.";
        FAILED_FETCH = Counter "kafka_server_brokertopicmetrics_failedfetchrequests_total" ["topic"]
            "Fetches that failed because of corrupt data, a failed disk, or too many open files.";
    }
    "Replication" {
        PARTITIONS = Gauge "kafka_server_replicamanager_partitioncount" []
            "Replicas on this broker.";
        LEADERS = Gauge "kafka_server_replicamanager_leadercount" []
            "Partitions that this broker leads.";
        UNDER_REPLICATED = Gauge "kafka_server_replicamanager_underreplicatedpartitions" []
            "Under-replicated partitions that this broker leads.";
        UNDER_MIN_ISR = Gauge "kafka_server_replicamanager_underminisrpartitioncount" []
            "Partitions led by this broker whose ISR is smaller than min.insync.replicas. Writes to them with \
             acks=all fail.";
        AT_MIN_ISR = Gauge "kafka_server_replicamanager_atminisrpartitioncount" []
            "Partitions led by this broker whose ISR size equals min.insync.replicas.";
        REASSIGNING = Gauge "kafka_server_replicamanager_reassigningpartitions" []
            "Partitions led by this broker that are being reassigned.";
        OFFLINE_REPLICAS = Gauge "kafka_server_replicamanager_offlinereplicacount" []
            "Offline replicas on this broker, such as those in a failed log directory.";
        ISR_SHRINKS = Counter "kafka_server_replicamanager_isrshrinks_total" []
            "ISR shrinks of partitions that this broker leads.";
        ISR_EXPANDS = Counter "kafka_server_replicamanager_isrexpands_total" []
            "ISR expansions of partitions that this broker leads.";
        PARTITION_UNDER_REPLICATED = Gauge "kafka_cluster_partition_underreplicated" ["topic", "partition"]
            "1 if the partition is under-replicated, otherwise 0. Reported by the leader.";
        MAX_LAG = Gauge "kafka_server_replicafetchermanager_maxlag" []
            "Maximum replication lag among this broker's follower replicas, in committed records. NaN instead of 0 if \
             any lag is unknown.";
        FOLLOWER_LAG = Gauge "kafka_server_fetcherlagmetrics_consumerlag" ["topic", "partition"]
            "Committed records that a follower replica lacks. Absent if the replica may be outside the ISR and no \
             leader responds.";
        REPLICATED_IN = Counter "kafka_server_brokertopicmetrics_replicationbytesin_total" []
            "Bytes of records received from leaders.";
        REPLICATED_OUT = Counter "kafka_server_brokertopicmetrics_replicationbytesout_total" []
            "Bytes of records sent to followers.";
    }
    "Logs and disks" {
        LOG_SIZE = Gauge "kafka_log_log_size" ["topic", "partition"]
            "Size of the replica on this broker, in bytes.";
        LOG_START = Gauge "kafka_log_log_logstartoffset" ["topic", "partition"]
            "Log start offset of the replica. With tiered storage, that record may be in object storage.";
        LOG_END = Gauge "kafka_log_log_logendoffset" ["topic", "partition"]
            "Log end offset of the replica: the offset of the next record.";
        TOPIC_OFFSET = Gauge "kafka_topic_partition_current_offset" ["topic", "partition"]
            "High watermark of the partition. Reported only by the leader.";
        FLUSH_TIME = Histogram "kafka_log_logflushstats_logflushrateandtimems" ["directory"]
            "Log flush (fsync) latency in milliseconds. One flush can cover many partitions.";
        DIRECTORY_OFFLINE = Gauge "raftsman_log_directory_offline" ["directory"]
            "1 if the log directory has failed and its replicas are offline.";
        DIRECTORY_FULL = Gauge "raftsman_log_directory_full" ["directory"]
            "1 if the log directory's free disk space is at most log.dirs.reserved.bytes, so that produce requests \
             to it are rejected.";
        DIRECTORY_FREE = Gauge "raftsman_log_directory_free_bytes" ["directory"]
            "Free disk space of the log directory at the last check.";
    }
    "Compaction" {
        CLEANER_BACKLOG_BYTES = Gauge "raftsman_log_cleaner_backlog_bytes" []
            "Uncompacted bytes of the replicas whose compaction is due, even if the cleaner is disabled or suspended.";
        CLEANER_BACKLOG_PARTITIONS = Gauge "raftsman_log_cleaner_backlog_partitions" []
            "Replicas whose compaction is due.";
        CLEANER_UNCLEANABLE = Gauge "raftsman_log_cleaner_uncleanable_partitions" []
            "Replicas in the backlog whose last compaction failed, or that await a repair. The cleaner keeps retrying.";
        CLEANER_COMPACTIONS = Counter "raftsman_log_cleaner_compactions_total" []
            "Completed compactions.";
        CLEANER_FAILURES = Counter "raftsman_log_cleaner_failures_total" []
            "Compactions that failed, for example on a full disk or at corrupt records.";
    }
    "Scrubbing and repair" {
        CORRUPT_RANGES = Gauge "raftsman_corrupt_ranges" ["state"]
            "Corrupt or unreadable offset ranges on this broker. The state is `repairing`, or `unrecoverable` if no \
             intact copy exists.";
        CORRUPT_SEGMENTS = Counter "raftsman_corrupt_segments_total" []
            "Segments in which this broker has found corruption.";
        REPAIRED_SEGMENTS = Counter "raftsman_repaired_segments_total" []
            "Corrupt segments that this broker has repaired.";
        REPAIR_BYTES = Counter "raftsman_repair_fetched_bytes_total" []
            "Bytes fetched for repairs from other replicas and from object storage.";
        SKIPPED_OFFSETS = Counter "raftsman_repair_skipped_offsets_total" []
            "Unrecoverable offsets that an operator has skipped.";
        QUARANTINE_BYTES = Gauge "raftsman_quarantine_bytes" []
            "Size of the corrupt and truncated records in quarantine.";
        SCRUB_BYTES = Counter "raftsman_scrub_read_bytes_total" []
            "Bytes that the scrubber and `raftsman verify` have checked.";
        REBUILT_FILES = Counter "raftsman_scrub_rebuilt_files_total" []
            "Indexes, snapshots and checkpoints that a scrub found missing or corrupt, and rebuilt.";
        SCRUB_AGE = Gauge "raftsman_scrub_age_seconds" ["directory"]
            "Time since the last complete scrub of the log directory. NaN if no scrub has completed.";
        SCRUB_OVERDUE = Gauge "raftsman_scrub_overdue" ["directory"]
            "1 if scrubbing is enabled, but no scrub of the log directory has completed within twice \
             log.scrub.interval.ms.";
    }
    "Cluster links" {
        LINK_PARTITIONS = Gauge "raftsman_link_partitions" ["link", "topic", "state"]
            "Mirror partitions that this broker leads, by state.";
        LINK_FAILED = Gauge "raftsman_link_failed_partitions" ["link", "topic"]
            "Mirror partitions that this broker leads and that have stopped until an operator acts.";
        LINK_LAG = Gauge "raftsman_link_lag_offsets" ["link", "topic"]
            "Offsets not yet copied to the partitions that this broker leads. NaN if any lag is unknown.";
        LINK_RESPONSE_AGE = Gauge "raftsman_link_last_response_age_seconds" ["link", "topic"]
            "Longest time since a successful fetch from the source, among the partitions that this broker leads. NaN \
             until the first successful fetch.";
        LINK_SYNC_AGE = Gauge "raftsman_link_last_sync_age_seconds" ["link"]
            "Time since topic settings and group offsets were last copied. One broker reports it for each link.";
        LINK_PROBLEMS = Gauge "raftsman_link_problems" ["link"]
            "Number of link problems other than those of mirror partitions, such as a source topic that is not copied, \
             or that has grown since its mirror was promoted. NaN until the link has compared its topics and groups \
             with the source cluster. One broker reports it for each link.";
        LINK_BYTES = Counter "raftsman_link_copied_bytes_total" ["link"]
            "Bytes that this broker has copied from the source.";
    }
    "Deletion" {
        DELETION_SUSPENDED = Gauge "raftsman_deletion_suspended" ["cause"]
            "1 while deletion is suspended on any node of the cluster. The cause is `clock`, `clock_leap`, \
             `newer_logs` or `second_writer`.";
    }
    "Backups" {
        BACKUP_AGE = Gauge "raftsman_backup_age_seconds" []
            "Time since the last metadata backup, or since this broker became responsible for backups. 0 on other \
             brokers.";
        BACKUP_INTERVAL = Gauge "raftsman_backup_interval_seconds" []
            "`backup.interval.ms` in seconds; 0 without backups.";
    }
    "Object storage" {
        REMOTE_SIZE = Gauge "kafka_server_brokertopicmetrics_remotelogsizebytes" ["topic"]
            "Tiered and backed-up record bytes in object storage, for partitions that this broker leads. Absent \
             without object storage.";
        REMOTE_UNCOPIED = Gauge "raftsman_remote_uncopied_bytes" ["topic"]
            "Bytes not yet uploaded to object storage, for partitions that this broker leads.";
        REMOTE_LAG_BYTES = Gauge "kafka_server_brokertopicmetrics_remotecopylagbytes" ["topic"]
            "Bytes in closed segments of a tiered topic that are due for upload. Also reported during an object \
             storage outage.";
        REMOTE_LAG_SEGMENTS = Gauge "kafka_server_brokertopicmetrics_remotecopylagsegments" ["topic"]
            "Closed segments of a tiered topic that are due for upload.";
        REMOTE_WAITS = Gauge "raftsman_remote_copy_waits_for_transaction" ["topic", "partition"]
            "1 while an open transaction blocks the upload of a tiered partition's segment. Reported by the leader.";
        LOCAL_START = Gauge "raftsman_remote_local_start_offset" ["topic", "partition"]
            "Local log start offset of a tiered partition; older records are read from object storage. Reported by \
             the leader.";
        REMOTE_END = Gauge "raftsman_remote_end_offset" ["topic", "partition"]
            "First offset of a tiered partition that is not yet uploaded. Reported by the leader.";
        REMOTE_COPY_BYTES = Counter "kafka_server_brokertopicmetrics_remotecopybytes_total" []
            "Bytes that this broker's partitions uploaded to object storage.";
        REMOTE_COPY_REQUESTS = Counter "kafka_server_brokertopicmetrics_remotecopyrequests_total" []
            "Object storage requests for uploading, expiring and deleting segments.";
        REMOTE_COPY_ERRORS = Counter "kafka_server_brokertopicmetrics_remotecopyerrors_total" []
            "Failed attempts to upload, expire or delete a partition's remote segments. The broker logs the cause \
             and retries.";
        REMOTE_FETCH_BYTES = Counter "kafka_server_brokertopicmetrics_remotefetchbytes_total" []
            "Bytes downloaded from object storage for consumers.";
        REMOTE_FETCH_REQUESTS = Counter "kafka_server_brokertopicmetrics_remotefetchrequests_total" []
            "Object storage requests made for consumers.";
        REMOTE_FETCH_ERRORS = Counter "kafka_server_brokertopicmetrics_remotefetcherrors_total" []
            "Object storage requests for consumers that failed or timed out.";
        REMOTE_CACHE = Gauge "raftsman_remote_cache_bytes" []
            "Memory used by cached and in-flight reads from object storage, limited by `remote.cache.bytes`.";
    }
    "Queues" {
        SHARE_BACKLOG = Gauge "raftsman_share_backlog_records" ["group", "topic", "partition"]
            "Records that a share group has not finished, including running and scheduled ones. The partition leader \
             measures them every 5 seconds, also if the group has no members.";
        SHARE_JOBS = Gauge "raftsman_share_jobs" ["group", "topic", "partition", "state"]
            "The backlog by state: `ready`, `running`, `scheduled`, `retrying` or `behind_key`. A state is absent while \
             its number is unknown.";
        SHARE_DEAD_LETTERS = Gauge "raftsman_share_dead_letters" ["group", "topic", "partition"]
            "Dead letters that have been neither redriven nor purged. Absent if several groups use the same \
             dead-letter topic. While the partition leader has no report from the share coordinator, such as just \
             after an election, the count includes every record in the dead-letter partition.";
        SHARE_OLDEST_DUE = Gauge "raftsman_share_oldest_due_age_seconds" ["group", "topic", "partition"]
            "Time since the first unfinished record that is due for delivery became due, based on its timestamp. 0 if \
             no record is due. A record is not due during its retry backoff. Absent while the time is unknown.";
        SHARE_OLDEST_UNFINISHED = Gauge "raftsman_share_oldest_unfinished_age_seconds" ["group", "topic", "partition"]
            "Like `raftsman_share_oldest_due_age_seconds`, but including the records in their retry backoff.";
        SHARE_ACCEPTED = Counter "raftsman_share_accepted_jobs_total" ["group", "topic"]
            "Jobs of a queue that workers have accepted on this broker.";
        SHARE_FAILING = Gauge "raftsman_share_failing_jobs" ["group", "topic"]
            "Different jobs, up to 10, that have failed on this broker since the last success. 0 until attempts have \
             failed for 20 seconds.";
        SHARE_DEAD_LETTERS_WRITTEN = Counter "raftsman_share_written_dead_letters_total" ["group", "topic"]
            "Dead letters that this broker has written for the jobs in `topic`.";
        SHARE_PENDING_DEAD_LETTERS = Gauge "raftsman_share_pending_dead_letters" ["group", "topic", "partition"]
            "Failed records that are not in the dead-letter topic yet.";
        SHARE_ABANDONED = Counter "raftsman_share_abandoned_records_total" ["group", "topic", "partition"]
            "Records that were rejected or reached the delivery limit, and were not written to a dead-letter topic.";
        SHARE_WAITING = Gauge "raftsman_share_waiting_records" ["group", "topic", "partition", "reason"]
            "Records that wait for delivery to a share group, by reason: a retry `backoff`, a delivery `delay`, or an \
             unfinished record with the same `key`. The partition leader reports them once a member has fetched from \
             it.";
        SHARE_WAITING_LIMIT = Gauge "raftsman_share_waiting_limit_reached" ["group", "topic", "partition"]
            "1 if the leader has stopped reading further records for the share group, because too many records are \
             waiting or unfinished.";
        SHARE_NEXT_DUE = Gauge "raftsman_share_next_due_timestamp_seconds" ["group", "topic", "partition"]
            "When the next backoff or delay ends, as Unix time.";
        SHARE_BLOCKING_OFFSET = Gauge "raftsman_share_blocking_offset" ["group", "topic", "partition"]
            "Offset of the unfinished record that blocks the most later records in the share group. If none blocks \
             others but the limit on waiting records is reached, this is the first waiting record.";
        SHARE_WAITING_REMOVED = Counter "raftsman_share_waiting_records_removed_total" []
            "Waiting records that retention or DeleteRecords removed before they were delivered.";
        DELAY_BLOCKING_OFFSET = Gauge "raftsman_delay_blocking_offset" ["topic", "partition"]
            "Offset at which a consumer outside a share group waits because of `delivery.delay.ms`. If consumers wait \
             at several offsets, this is the offset that is due last.";
        DELAY_DUE = Gauge "raftsman_delay_due_timestamp_seconds" ["topic", "partition"]
            "When the batch at `raftsman_delay_blocking_offset` is due, as Unix time.";
    }
    "Consumer groups" {
        GROUPS = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroups" ["type", "state"]
            "Groups that this broker coordinates.";
        REBALANCES = Counter "kafka_server_group_coordinator_metrics_rebalance_total" []
            "Rebalances of groups that this broker coordinates.";
        MEMBER_TIMEOUTS = Counter "raftsman_group_member_timeouts_total" ["group"]
            "Members that missed their session timeout or a rebalance, or said that they exceeded `max.poll.interval.ms`. \
             A group has no series before its first such event.";
        OFFSET_COMMITS = Counter "kafka_server_group_coordinator_metrics_offset_commit_total" []
            "Offsets that were committed for groups that this broker coordinates.";
        SHARE_ACKNOWLEDGEMENTS = Counter "kafka_server_sharegroupmetrics_recordacknowledgements_total" ["ackType"]
            "Records that members of share groups have accepted, released, rejected or renewed.";
        FETCH_SESSIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchsessions" []
            "Incremental fetch sessions on this broker.";
        FETCH_SESSION_PARTITIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached" []
            "Partitions cached in this broker's incremental fetch sessions.";
        GROUP_OFFSET = Gauge "kafka_consumergroup_current_offset" ["consumergroup", "topic", "partition"]
            "Committed offset of the group. Reported only by the group coordinator.";
        GROUP_LAG = Gauge "kafka_consumergroup_lag" ["consumergroup", "topic", "partition"]
            "Consumer lag in records, excluding deleted records and transaction markers. Absent if the committed \
             offset is beyond the end of the log, or if the group has none and may have skipped older records.";
        GROUP_UNCOMMITTED = Gauge "raftsman_consumergroup_uncommitted_records" ["consumergroup", "topic", "partition"]
            "Records in a partition for which the group has no committed offset, which are an upper bound on its lag. \
             Absent if there are none.";
        GROUP_DELETED_RECORDS = Gauge "raftsman_consumergroup_deleted_records" ["consumergroup", "topic", "partition"]
            "Upper bound on the number of records that were deleted before the group read them. Absent if there are \
             none.";
        GROUP_OUT_OF_RANGE = Gauge "raftsman_consumergroup_offset_out_of_range" ["consumergroup", "topic", "partition"]
            "1 if the committed offset is before the start or beyond the end of the log, and otherwise absent.";
        GROUP_LAG_SECONDS = Gauge "kafka_consumergroup_lag_seconds" ["consumergroup", "topic", "partition"]
            "Consumer lag in seconds: the age of the group's first unconsumed record, by its timestamp. 0 if the \
             group has caught up.";
        GROUP_IDLE = Gauge "raftsman_consumergroup_idle_seconds" ["consumergroup"]
            "Time since the group's last commit, or 0 while it has members.";
        LAG_OMITTED = Gauge "raftsman_consumergroup_omitted_offsets" ["cause"]
            "Committed offsets whose lag is missing from this scrape, by cause: `limit` (over \
             `metrics.lag.max.offsets`), `timeout`, or `unavailable` (the partition has no leader that responds).";
    }
    "Transactions" {
        TRANSACTIONS_OPEN = Gauge "raftsman_transactions_open" []
            "Transactions coordinated by this node whose producers have neither committed nor aborted them.";
        TRANSACTIONS_OLDEST = Gauge "raftsman_transactions_oldest_seconds" []
            "Age of the oldest transaction that is open or ending, 0 if there is none.";
        TRANSACTIONS_ENDING = Gauge "raftsman_transactions_ending" []
            "Transactions that are committed or aborted, but whose markers are not yet written to all their \
             partitions.";
    }
    "Schema registry" {
        REGISTRY_AVAILABLE = Gauge "raftsman_schema_registry_available" []
            "1 while this broker can catch up with `_schemas`. Absent on brokers that have neither served nor used \
             schemas.";
        REGISTRY_OFFSET = Gauge "raftsman_schema_registry_offset" []
            "Offset up to which this broker has read `_schemas`.";
        REGISTRY_SUBJECTS = Gauge "raftsman_schema_registry_subjects" []
            "Subjects in the schema registry, including soft-deleted ones.";
        REGISTRY_VERSIONS = Gauge "raftsman_schema_registry_versions" []
            "Schema versions across all subjects, including soft-deleted ones.";
        REGISTRY_REQUESTS = Counter "raftsman_schema_registry_requests_total" ["status"]
            "Requests completed by this broker's schema registry. Status 409 indicates an incompatible schema.";
    }
    "REST proxy" {
        PROXY_REQUESTS = Counter "raftsman_http_proxy_requests_total" ["status"]
            "Requests completed by this broker's REST proxy. Absent without `http.proxy.listener`.";
        PROXY_WRITTEN = Counter "raftsman_http_proxy_records_written_total" []
            "Records produced through the REST proxy and acknowledged.";
        PROXY_FAILED = Counter "raftsman_http_proxy_records_failed_total" ["error_code"]
            "Records that the REST proxy failed to produce. The status of their request can still be 200.";
        PROXY_READ = Counter "raftsman_http_proxy_records_read_total" []
            "Records consumed through the REST proxy.";
        PROXY_CONSUMERS = Gauge "raftsman_http_proxy_consumers" []
            "Consumer instances in the REST proxy, limited by `http.proxy.consumers.max`.";
        PROXY_MEMORY = Gauge "raftsman_http_proxy_buffered_bytes" []
            "REST proxy memory used by HTTP bodies and unacknowledged records. When the `proxy_requests` budget is \
             full, requests fail with status 429.";
    }
    "Controllers" {
        ACTIVE_CONTROLLER = Gauge "kafka_controller_kafkacontroller_activecontrollercount" []
            "1 on the active controller, 0 on the others. The cluster-wide sum should be 1.";
        ACTIVE_BROKERS = Gauge "kafka_controller_kafkacontroller_activebrokercount" []
            "Registered, unfenced brokers. 0 on standby controllers.";
        FENCED_BROKERS = Gauge "kafka_controller_kafkacontroller_fencedbrokercount" []
            "Fenced brokers, such as those that have stopped. 0 on standby controllers.";
        BROKEN_LINKS = Gauge "raftsman_broken_broker_links" []
            "Broken network links between unfenced brokers, where one broker cannot stay connected to another. Each \
             direction counts separately. 0 on standby controllers.";
        DEMOTED = Gauge "raftsman_broker_demoted" ["broker", "cause"]
            "1 if the broker is demoted for this cause: `disk`, `cpu`, `unreachable`, `full`, `flapping` or \
             `maintenance`. Only the active controller reports it.";
        DEMOTION_DELAY = Gauge "raftsman_broker_demotion_delay_seconds" ["broker", "resource"]
            "The flush time (`disk`) or scheduling delay (`cpu`) that caused the broker's demotion, or 0 if the broker \
             is not demoted for that resource. Only the active controller reports it.";
        TOPICS = Gauge "kafka_controller_kafkacontroller_globaltopiccount" []
            "Topics in the cluster. 0 on standby controllers.";
        CLUSTER_PARTITIONS = Gauge "kafka_controller_kafkacontroller_globalpartitioncount" []
            "Partitions in the cluster. 0 on standby controllers.";
        OFFLINE_PARTITIONS = Gauge "kafka_controller_kafkacontroller_offlinepartitionscount" []
            "Offline partitions, which have no leader and cannot be read or written. 0 on standby controllers.";
        UNCLEAN_ELECTIONS = Counter "kafka_controller_controllerstats_uncleanleaderelections_total" []
            "Unclean leader elections by this controller. Each can lose committed records.";
        IMBALANCED = Gauge "kafka_controller_kafkacontroller_preferredreplicaimbalancecount" []
            "Partitions not led by their preferred replica. 0 on standby controllers.";
        ELECTIONS = Counter "kafka_controller_kafkacontroller_newactivecontrollers_total" []
            "Controller elections that this controller has seen since startup.";
        RAFT_TERM = Gauge "kafka_server_raftmetrics_current_epoch" []
            "Current epoch (Raft term) of the metadata quorum.";
        RAFT_LEADER = Gauge "kafka_server_raftmetrics_current_leader" []
            "The node.id of the active controller, -1 if this controller knows none.";
        RAFT_END = Gauge "kafka_server_raftmetrics_log_end_offset" []
            "End offset of this controller's metadata log.";
        RAFT_COMMITTED = Gauge "kafka_server_raftmetrics_high_watermark" []
            "High watermark of the metadata log, as known to this controller.";
        RAFT_APPLIED = Gauge "kafka_controller_kafkacontroller_lastappliedrecordoffset" []
            "Offset of the last metadata record that this controller applied.";
    }
}
