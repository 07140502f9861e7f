use crate::table::*;

settings! {
    OfNode:
    REMOTE_LOG_STORAGE_SYSTEM_ENABLE: bool = "remote.log.storage.system.enable", BOOLEAN, "false", AtStart, Live, Kafka;
        "Enables object storage for tiered storage and backups. Set it on brokers and controllers."
    REMOTE_DELETE_DELAY_MS: i64 = "remote.delete.delay.ms", long(0), "3600000", AtStart, Live WhereSet, Raftsman;
        "How long an object stays in object storage after it is no longer needed. This also limits how far back you \
         can restore from a backup."
    REMOTE_CACHE_BYTES: i64 = "remote.cache.bytes", long(16_777_216), "268435456", AtStart, Live WhereSet, Raftsman;
        "Size of a broker's memory cache for reads from object storage. The default is lower with less than 4 GiB of memory."
    BACKUP_INTERVAL_MS: i64 = "backup.interval.ms", long(100), none, AtStart, Live WhereSet, Raftsman;
        "Interval between backups of all topics and metadata; must be less than remote.delete.delay.ms. Backups are \
         disabled by default."
    REMOTE_LOG_STORAGE_MANAGER_CLASS_NAME: String = "remote.log.storage.manager.class.name",
        TEXT, none, AtStart, Idle, Kafka;
        "Class that reads and writes the remote storage."
    REMOTE_LOG_STORAGE_MANAGER_CLASS_PATH: String = "remote.log.storage.manager.class.path",
        TEXT, none, AtStart, Idle, Kafka;
        "Class path of the remote storage manager."
    REMOTE_LOG_STORAGE_MANAGER_IMPL_PREFIX: String = "remote.log.storage.manager.impl.prefix",
        TEXT, "rsm.config.", AtStart, Idle, Kafka;
        "Prefix of the settings that are passed to the remote storage manager."
    REMOTE_LOG_METADATA_MANAGER_CLASS_NAME: String = "remote.log.metadata.manager.class.name",
        TEXT, "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
        AtStart, Idle, Kafka;
        "Class that tracks which segments are in remote storage."
    REMOTE_LOG_METADATA_MANAGER_CLASS_PATH: String = "remote.log.metadata.manager.class.path",
        TEXT, none, AtStart, Idle, Kafka;
        "Class path of the remote log metadata manager."
    REMOTE_LOG_METADATA_MANAGER_IMPL_PREFIX: String = "remote.log.metadata.manager.impl.prefix",
        TEXT, "rlmm.config.", AtStart, Idle, Kafka;
        "Prefix of the settings that are passed to the remote log metadata manager."
    REMOTE_LOG_METADATA_MANAGER_LISTENER_NAME: String = "remote.log.metadata.manager.listener.name",
        TEXT, none, AtStart, Idle, Kafka;
        "Listener that the remote log metadata manager connects to."
    REMOTE_LOG_METADATA_CUSTOM_METADATA_MAX_BYTES: i32 = "remote.log.metadata.custom.metadata.max.bytes",
        int(0), "128", AtStart, Idle, Kafka;
        "Maximum size of a remote segment's custom metadata."
    REMOTE_LOG_MANAGER_TASK_INTERVAL_MS: i64 = "remote.log.manager.task.interval.ms",
        long(1), "30000", AtStart, Live, Kafka;
        "Interval of the task that uploads and deletes remote segments."
    REMOTE_LOG_MANAGER_TASK_RETRY_BACKOFF_MS: i64 = "remote.log.manager.task.retry.backoff.ms",
        long(1), "500", AtStart, Idle WhereSet, Kafka;
        "Initial backoff after a failed remote log task."
    REMOTE_LOG_MANAGER_TASK_RETRY_BACKOFF_MAX_MS: i64 = "remote.log.manager.task.retry.backoff.max.ms",
        long(1), "30000", AtStart, Idle WhereSet, Kafka;
        "Maximum backoff after failed remote log tasks."
    REMOTE_LOG_MANAGER_TASK_RETRY_JITTER: f64 = "remote.log.manager.task.retry.jitter",
        double(0.0, 0.5), "0.2", AtStart, Idle WhereSet, Kafka;
        "Jitter of the backoff after a failed remote log task."
    REMOTE_LOG_MANAGER_THREAD_POOL_SIZE: i32 = "remote.log.manager.thread.pool.size", int(1), "2", AtStart, Idle, Kafka;
        "Legacy alias for remote.log.manager.follower.thread.pool.size."
    REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE: i32 = "remote.log.manager.copier.thread.pool.size",
        int(1), "10", Running, Live, Kafka;
        "Maximum concurrent uploads to object storage per broker. The default is lower with less than 5 GiB of memory."
    REMOTE_LOG_MANAGER_EXPIRATION_THREAD_POOL_SIZE: i32 = "remote.log.manager.expiration.thread.pool.size",
        int(1), "10", NotYet, Idle, Kafka;
        "Threads that delete segments from remote storage."
    REMOTE_LOG_MANAGER_FOLLOWER_THREAD_POOL_SIZE: i32 = "remote.log.manager.follower.thread.pool.size",
        int(1), "2", NotYet, Idle, Kafka;
        "Threads that track remote offsets for follower replicas."
    REMOTE_LOG_MANAGER_COPY_MAX_BYTES_PER_SECOND: i64 = "remote.log.manager.copy.max.bytes.per.second",
        long(1), "9223372036854775807", Running, Live, Kafka;
        "Maximum upload rate to object storage per broker."
    REMOTE_LOG_MANAGER_COPY_QUOTA_WINDOW_NUM: i32 = "remote.log.manager.copy.quota.window.num",
        int(1), "11", AtStart, Idle, Kafka;
        "Number of sample windows for the remote copy quota."
    REMOTE_LOG_MANAGER_COPY_QUOTA_WINDOW_SIZE_SECONDS: i32 = "remote.log.manager.copy.quota.window.size.seconds",
        int(1), "1", AtStart, Idle, Kafka;
        "Length of a sample window for the remote copy quota."
    REMOTE_LOG_MANAGER_FETCH_MAX_BYTES_PER_SECOND: i64 = "remote.log.manager.fetch.max.bytes.per.second",
        long(1), "9223372036854775807", Running, Live, Kafka;
        "Maximum download rate from object storage per broker."
    REMOTE_LOG_MANAGER_FETCH_QUOTA_WINDOW_NUM: i32 = "remote.log.manager.fetch.quota.window.num",
        int(1), "11", AtStart, Idle, Kafka;
        "Number of sample windows for the remote fetch quota."
    REMOTE_LOG_MANAGER_FETCH_QUOTA_WINDOW_SIZE_SECONDS: i32 = "remote.log.manager.fetch.quota.window.size.seconds",
        int(1), "1", AtStart, Idle, Kafka;
        "Length of a sample window for the remote fetch quota."
    REMOTE_LOG_READER_THREADS: i32 = "remote.log.reader.threads", int(1), "10", NotYet, Idle, Kafka;
        "Threads that read from remote storage."
    REMOTE_LOG_READER_MAX_PENDING_TASKS: i32 = "remote.log.reader.max.pending.tasks",
        int(1), "100", AtStart, Idle, Kafka;
        "Maximum queued reads from remote storage."
    REMOTE_LOG_INDEX_FILE_CACHE_TOTAL_SIZE_BYTES: i64 = "remote.log.index.file.cache.total.size.bytes",
        long(1), "1073741824", NotYet, Idle, Kafka;
        "Disk space for cached indexes of remote segments."
    REMOTE_LOG_INDEX_FILE_CACHE_TTL_MS: i64 = "remote.log.index.file.cache.ttl.ms",
        long(-1), "900000", AtStart, Idle WhereSet, Kafka;
        "How long an unused index of a remote segment stays cached."
    REMOTE_FETCH_MAX_WAIT_MS: i32 = "remote.fetch.max.wait.ms", int(1), "500", NotYet, Idle, Kafka;
        "How long a Fetch request waits for remote storage."
    REMOTE_LIST_OFFSETS_REQUEST_TIMEOUT_MS: i64 = "remote.list.offsets.request.timeout.ms",
        long(1), "30000", Running, Live, Kafka;
        "How long a ListOffsets request waits for remote storage."
    FOLLOWER_FETCH_LAST_TIERED_OFFSET_ENABLE: bool = "follower.fetch.last.tiered.offset.enable",
        BOOLEAN, "false", NotYet, Idle, Kafka;
        "Lets an empty follower start replicating after the last tiered offset."
}
