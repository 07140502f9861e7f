use crate::table::*;

settings! {
    OfNode:
    REMOTE_LOG_STORAGE_SYSTEM_ENABLE: bool = "remote.log.storage.system.enable", BOOLEAN, "false", AtStart, Live;
        "Gives the cluster a bucket, for tiered topics and for backups. Set it on brokers and controllers."
    REMOTE_DELETE_DELAY_MS: i64 = "remote.delete.delay.ms", long(0), "3600000", AtStart, Live WhereSet;
        "How long objects stay in the bucket after their last use, and so how far back a restore can go."
    REMOTE_CACHE_BYTES: i64 = "remote.cache.bytes", long(16_777_216), "268435456", AtStart, Live WhereSet;
        "Memory for what a broker reads from the bucket."
    BACKUP_INTERVAL_MS: i64 = "backup.interval.ms", long(100), none, AtStart, Live WhereSet;
        "Time between two backups of all topics and of the metadata; shorter than remote.delete.delay.ms. Without it \
         there are no backups."
    REMOTE_LOG_STORAGE_MANAGER_CLASS_NAME: String = "remote.log.storage.manager.class.name", TEXT, none, AtStart, Idle;
        "Class that reads and writes the remote storage."
    REMOTE_LOG_STORAGE_MANAGER_CLASS_PATH: String = "remote.log.storage.manager.class.path", TEXT, none, AtStart, Idle;
        "Where that class is."
    REMOTE_LOG_STORAGE_MANAGER_IMPL_PREFIX: String = "remote.log.storage.manager.impl.prefix",
        TEXT, "rsm.config.", AtStart, Idle;
        "Prefix of the settings that are passed to that class."
    REMOTE_LOG_METADATA_MANAGER_CLASS_NAME: String = "remote.log.metadata.manager.class.name",
        TEXT, "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", AtStart, Idle;
        "Class that remembers which segments are in remote storage."
    REMOTE_LOG_METADATA_MANAGER_CLASS_PATH: String = "remote.log.metadata.manager.class.path",
        TEXT, none, AtStart, Idle;
        "Where that class is."
    REMOTE_LOG_METADATA_MANAGER_IMPL_PREFIX: String = "remote.log.metadata.manager.impl.prefix",
        TEXT, "rlmm.config.", AtStart, Idle;
        "Prefix of the settings that are passed to that class."
    REMOTE_LOG_METADATA_MANAGER_LISTENER_NAME: String = "remote.log.metadata.manager.listener.name",
        TEXT, none, AtStart, Idle;
        "Listener that that class connects to."
    REMOTE_LOG_METADATA_CUSTOM_METADATA_MAX_BYTES: i32 = "remote.log.metadata.custom.metadata.max.bytes",
        int(0), "128", AtStart, Idle;
        "Most metadata that the remote storage may add to a segment."
    REMOTE_LOG_MANAGER_TASK_INTERVAL_MS: i64 = "remote.log.manager.task.interval.ms", long(1), "30000", AtStart, Live;
        "Time between two rounds of copying and deleting segments."
    REMOTE_LOG_MANAGER_TASK_RETRY_BACKOFF_MS: i64 = "remote.log.manager.task.retry.backoff.ms",
        long(1), "500", AtStart, Idle WhereSet;
        "First pause after a failed round."
    REMOTE_LOG_MANAGER_TASK_RETRY_BACKOFF_MAX_MS: i64 = "remote.log.manager.task.retry.backoff.max.ms",
        long(1), "30000", AtStart, Idle WhereSet;
        "Longest pause after failed rounds."
    REMOTE_LOG_MANAGER_TASK_RETRY_JITTER: f64 = "remote.log.manager.task.retry.jitter",
        double(0.0, 0.5), "0.2", AtStart, Idle WhereSet;
        "Random part of those pauses."
    REMOTE_LOG_MANAGER_THREAD_POOL_SIZE: i32 = "remote.log.manager.thread.pool.size", int(1), "2", AtStart, Idle;
        "Older name of remote.log.manager.follower.thread.pool.size."
    REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE: i32 = "remote.log.manager.copier.thread.pool.size",
        int(1), "10", Running, Live;
        "Uploads to the bucket that a broker has under way at a time."
    REMOTE_LOG_MANAGER_EXPIRATION_THREAD_POOL_SIZE: i32 = "remote.log.manager.expiration.thread.pool.size",
        int(1), "10", NotYet, Idle;
        "Threads that delete segments from remote storage."
    REMOTE_LOG_MANAGER_FOLLOWER_THREAD_POOL_SIZE: i32 = "remote.log.manager.follower.thread.pool.size",
        int(1), "2", NotYet, Idle;
        "Threads with which followers learn what is in remote storage."
    REMOTE_LOG_MANAGER_COPY_MAX_BYTES_PER_SECOND: i64 = "remote.log.manager.copy.max.bytes.per.second",
        long(1), "9223372036854775807", Running, Live;
        "Bytes a second that a broker copies to the bucket."
    REMOTE_LOG_MANAGER_COPY_QUOTA_WINDOW_NUM: i32 = "remote.log.manager.copy.quota.window.num",
        int(1), "11", AtStart, Idle;
        "Samples that copying is measured with."
    REMOTE_LOG_MANAGER_COPY_QUOTA_WINDOW_SIZE_SECONDS: i32 = "remote.log.manager.copy.quota.window.size.seconds",
        int(1), "1", AtStart, Idle;
        "Seconds that such a sample covers."
    REMOTE_LOG_MANAGER_FETCH_MAX_BYTES_PER_SECOND: i64 = "remote.log.manager.fetch.max.bytes.per.second",
        long(1), "9223372036854775807", Running, Live;
        "Bytes a second that a broker reads from the bucket."
    REMOTE_LOG_MANAGER_FETCH_QUOTA_WINDOW_NUM: i32 = "remote.log.manager.fetch.quota.window.num",
        int(1), "11", AtStart, Idle;
        "Samples that fetching is measured with."
    REMOTE_LOG_MANAGER_FETCH_QUOTA_WINDOW_SIZE_SECONDS: i32 = "remote.log.manager.fetch.quota.window.size.seconds",
        int(1), "1", AtStart, Idle;
        "Seconds that such a sample covers."
    REMOTE_LOG_READER_THREADS: i32 = "remote.log.reader.threads", int(1), "10", NotYet, Idle;
        "Threads that read from remote storage."
    REMOTE_LOG_READER_MAX_PENDING_TASKS: i32 = "remote.log.reader.max.pending.tasks", int(1), "100", AtStart, Idle;
        "Reads that may wait for those threads."
    REMOTE_LOG_INDEX_FILE_CACHE_TOTAL_SIZE_BYTES: i64 = "remote.log.index.file.cache.total.size.bytes",
        long(1), "1073741824", NotYet, Idle;
        "Room for indexes of remote segments on the broker's disk."
    REMOTE_LOG_INDEX_FILE_CACHE_TTL_MS: i64 = "remote.log.index.file.cache.ttl.ms",
        long(-1), "900000", AtStart, Idle WhereSet;
        "How long an unused index of a remote segment stays there."
    REMOTE_FETCH_MAX_WAIT_MS: i32 = "remote.fetch.max.wait.ms", int(1), "500", NotYet, Idle;
        "How long a Fetch waits for remote storage."
    REMOTE_LIST_OFFSETS_REQUEST_TIMEOUT_MS: i64 = "remote.list.offsets.request.timeout.ms",
        long(1), "30000", Running, Live;
        "How long a ListOffsets waits for remote storage."
    FOLLOWER_FETCH_LAST_TIERED_OFFSET_ENABLE: bool = "follower.fetch.last.tiered.offset.enable",
        BOOLEAN, "false", NotYet, Idle;
        "Lets an empty follower begin behind what is in remote storage."
}
