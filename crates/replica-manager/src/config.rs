use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::StaticSettings;
use raftsman_net::Security;
use raftsman_settings::{Defaults, NodeSettings, default_from_settings, node};
use raftsman_tiering::Bucket;
use raftsman_types::BrokerId;

use crate::contact::deletion_guard::DeletionGuard;

/// Settings of a broker's replicas.
#[derive(Debug, Clone)]
pub struct ReplicaConfig {
    /// `node.id`.
    pub broker_id: BrokerId,
    /// How long an in-sync follower may stay behind before its leader asks to remove it from the
    /// ISR (`replica.lag.time.max.ms`).
    pub replica_lag_time_max: Duration,
    /// How long after an acknowledged heartbeat this broker is certain that it still leads its partitions
    /// (`broker.session.timeout.ms`).
    pub session_timeout: Duration,
    /// How this broker authenticates to leaders, if their inter-broker listeners require authentication.
    pub inter_broker_security: Security,
    /// How long one step of a flush may take before the disk counts as stalled. The default is twice `session_timeout`.
    /// A stalled disk is as harmful as an unresponsive broker, but the timeout is longer because busy disks often pause
    /// briefly.
    pub disk_stall_timeout: Duration,
    /// The static settings from the node's properties file. The `log.*` keys are the defaults for topics.
    pub file: Arc<StaticSettings>,
    /// Configured log directories that could not be opened. A replica that may be in such a directory is not recreated
    /// in a working directory.
    pub unusable_directories: Vec<PathBuf>,
    /// The bytes on each log directory's volume that clients may not fill (`log.dirs.reserved.bytes`, not a Kafka
    /// setting). The reserve is capped at 1/20 of the volume.
    pub reserved_bytes: u64,
    /// How often high watermarks and recovery points are written to the checkpoint files
    /// (`replica.high.watermark.checkpoint.interval.ms`).
    pub checkpoint_interval: Duration,
    /// How often segments are checked against the topic's retention
    /// (`log.retention.check.interval.ms`).
    pub retention_check_interval: Duration,
    pub cleaner: CleanerConfig,
    /// How long the sequence numbers of an idle producer are kept (`producer.id.expiration.ms`).
    pub producer_id_expiration_ms: i64,
    /// How often idle producers are checked for expiry (`producer.id.expiration.check.interval.ms`).
    pub producer_id_check_interval: Duration,
    /// The minimum flow control credit of each replication stream: the bytes of records that a leader may send before
    /// this follower has processed them.
    pub credit_bytes: u32,
    /// Flow control credit beyond `credit_bytes`, for streams with a high throughput or a long round trip. All streams
    /// share this budget.
    pub extra_credit_bytes: usize,
    /// The maximum unacknowledged bytes that this leader sends to a follower that is catching up
    /// (`replica.fetch.max.bytes`).
    pub catch_up_bytes: usize,
    /// The most bytes of records in one replication frame. 64 to 256 KiB give the highest
    /// throughput.
    pub frame_bytes: usize,
    /// The largest batch that this follower accepts from a leader (`socket.request.max.bytes`). No client can have
    /// produced a larger batch.
    pub max_batch_bytes: usize,
    /// Threads that open the replicas of one log directory (`num.recovery.threads.per.data.dir`).
    pub recovery_threads: usize,
    /// Replication streams to each leader (`num.replica.fetchers`).
    pub fetchers: usize,
    /// Whether `fetchers` may be lowered automatically in a large cluster. True only if `num.replica.fetchers` is not
    /// configured explicitly.
    pub scales_fetchers: bool,
    /// Threads that write to the segments of one log directory, including its flush thread (`num.io.threads`).
    pub io_threads: usize,
    /// Threads that move replicas between log directories (`num.replica.alter.log.dirs.threads`).
    /// `None` means one per directory.
    pub mover_threads: Option<usize>,
    /// Bytes of recent batches kept in memory for reads at the end of the log, over all partitions.
    pub tail_cache_bytes: usize,
    /// The total size, over all partitions, of batches that may wait in memory to be written to their segments.
    pub deferred_bytes: usize,
    /// The memory for the producer state of all partitions (`producer.ids.max.bytes`).
    pub producer_budget: Arc<raftsman_log::ProducerBudget>,
    /// The maximum size of each log directory's journal (`log.journal.bytes`, not a Kafka setting). 0 disables the
    /// journal.
    pub journal_bytes: u64,
    /// The object storage settings, or `None` if `remote.log.storage.system.enable` is off.
    pub remote: Option<RemoteConfig>,
    /// Decides when deletion is suspended. With `None`, deletion is never suspended.
    pub deletion_guard: Option<Arc<dyn DeletionGuard>>,
}

/// Settings of tiered storage and backups. Dynamic settings take precedence.
#[derive(Debug, Clone)]
pub struct RemoteConfig {
    pub bucket: Arc<dyn Bucket>,
    /// A random id that each process puts into its object keys. Even two processes with the same broker id, such as a
    /// cloned machine, therefore never write to the same key.
    pub writer_id: u32,
    /// How often leaders look for records to copy or to expire (`remote.log.manager.task.interval.ms`).
    pub task_interval: Duration,
    /// How often the records of all topics are backed up to object storage (`backup.interval.ms`).
    pub backup_interval: Option<Duration>,
    /// How long an object is kept after it is no longer needed (`remote.delete.delay.ms`).
    pub delete_delay: Duration,
    /// The maximum number of concurrent uploads (`remote.log.manager.copier.thread.pool.size`).
    pub uploads: usize,
    /// Memory for what is read from object storage (`remote.cache.bytes`).
    pub cache_bytes: usize,
    /// How long ListOffsets waits for object storage (`remote.list.offsets.request.timeout.ms`).
    pub lookup_timeout: Duration,
    /// `remote.log.manager.copy.max.bytes.per.second`.
    pub copy_bytes_per_second: i64,
    /// `remote.log.manager.fetch.max.bytes.per.second`.
    pub fetch_bytes_per_second: i64,
}

impl RemoteConfig {
    /// Creates a configuration for `bucket` with the default settings.
    pub fn new(bucket: Arc<dyn Bucket>) -> RemoteConfig {
        let Ok(config) = RemoteConfig::from_settings(&Defaults, bucket);
        config
    }

    /// The caller sets `writer_id`, and lowers the limits that depend on the machine's memory.
    ///
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S, bucket: Arc<dyn Bucket>) -> Result<RemoteConfig, S::Error> {
        Ok(RemoteConfig {
            bucket,
            writer_id: 0,
            task_interval: settings.millis(node::REMOTE_LOG_MANAGER_TASK_INTERVAL_MS)?,
            backup_interval: settings.get(node::BACKUP_INTERVAL_MS).map(|ms| Duration::from_millis(ms.unsigned_abs())),
            delete_delay: settings.millis(node::REMOTE_DELETE_DELAY_MS)?,
            uploads: settings.number(node::REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE)?,
            cache_bytes: settings.number(node::REMOTE_CACHE_BYTES)?,
            lookup_timeout: settings.millis(node::REMOTE_LIST_OFFSETS_REQUEST_TIMEOUT_MS)?,
            copy_bytes_per_second: settings.number(node::REMOTE_LOG_MANAGER_COPY_MAX_BYTES_PER_SECOND)?,
            fetch_bytes_per_second: settings.number(node::REMOTE_LOG_MANAGER_FETCH_MAX_BYTES_PER_SECOND)?,
        })
    }
}

impl ReplicaConfig {
    /// Creates a configuration with the default settings.
    pub fn new(broker_id: BrokerId) -> ReplicaConfig {
        let Ok(config) = ReplicaConfig::from_settings(&Defaults, broker_id);
        config
    }

    /// The caller adds the services, and the numbers of threads and bytes that depend on the machine.
    ///
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S, broker_id: BrokerId) -> Result<ReplicaConfig, S::Error> {
        let session_timeout = settings.millis(node::BROKER_SESSION_TIMEOUT_MS)?;
        Ok(ReplicaConfig {
            broker_id,
            session_timeout,
            disk_stall_timeout: 2 * session_timeout,
            replica_lag_time_max: settings.millis(node::REPLICA_LAG_TIME_MAX_MS)?,
            reserved_bytes: settings.number(node::LOG_DIRS_RESERVED_BYTES)?,
            checkpoint_interval: settings.interval(node::REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS),
            retention_check_interval: settings.interval(node::LOG_RETENTION_CHECK_INTERVAL_MS),
            cleaner: CleanerConfig::from_settings(settings)?,
            producer_id_expiration_ms: settings.number(node::PRODUCER_ID_EXPIRATION_MS)?,
            producer_id_check_interval: settings.interval(node::PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS),
            catch_up_bytes: settings.number(node::REPLICA_FETCH_MAX_BYTES)?,
            max_batch_bytes: settings.number(node::SOCKET_REQUEST_MAX_BYTES)?,
            recovery_threads: settings.number(node::NUM_RECOVERY_THREADS_PER_DATA_DIR)?,
            fetchers: settings.number(node::NUM_REPLICA_FETCHERS)?,
            mover_threads: settings.get(node::NUM_REPLICA_ALTER_LOG_DIRS_THREADS).and_then(|it| it.try_into().ok()),
            journal_bytes: settings.number(node::LOG_JOURNAL_BYTES)?,
            credit_bytes: 4 << 20,
            extra_credit_bytes: 0,
            frame_bytes: 128 << 10,
            scales_fetchers: false,
            io_threads: 1,
            tail_cache_bytes: 64 << 20,
            deferred_bytes: 64 << 20,
            inter_broker_security: Security::Plaintext,
            file: Arc::default(),
            unusable_directories: Vec::new(),
            producer_budget: Arc::default(),
            remote: None,
            deletion_guard: None,
        })
    }
}

/// The timeouts of replication streams, derived from `broker.session.timeout.ms`.
#[derive(Debug, Clone, Copy)]
pub struct StreamTimeouts {
    /// How long a leader may take to accept a stream.
    pub connect: Duration,
    /// How long a leader may send nothing before the follower closes the connection.
    pub leader_silence: Duration,
    /// How long a follower may send nothing before the leader closes the connection.
    pub follower_silence: Duration,
    /// The longest wait before a broken stream is opened again.
    pub max_backoff: Duration,
}

impl StreamTimeouts {
    pub fn of_session(session_timeout: Duration) -> StreamTimeouts {
        // The stream timeouts are derived from the session timeout, clamped to between 1 s and 10 s. Shorter timeouts
        // would leave no time for pings. With longer ones, a follower with a dead connection would drop out of the ISR
        // (at the default `replica.lag.time.max.ms`) before it reconnects.
        let session = session_timeout.clamp(Duration::from_secs(1), Duration::from_secs(10));
        StreamTimeouts {
            connect: session / 2,
            leader_silence: session * 3 / 2,
            follower_silence: session * 2,
            max_backoff: session / 20,
        }
    }
}

/// How compacted topics are cleaned: Kafka's `log.cleaner.*` settings.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CleanerConfig {
    /// `log.cleaner.enable`. If false, no topic is compacted, not even `__consumer_offsets`.
    pub enabled: bool,
    /// `log.cleaner.threads`.
    pub threads: usize,
    /// `log.cleaner.dedupe.buffer.size`: memory for keys, over all threads.
    pub dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`: the fraction of the dedupe buffer that may be filled, 0 to 1.
    pub load_factor: f64,
    /// `log.cleaner.io.buffer.size`: bytes read and written at a time, over all threads.
    pub io_buffer_bytes: usize,
    /// `log.cleaner.io.max.bytes.per.second`: bytes read and written in a second, over all threads.
    pub io_max_bytes_per_second: f64,
    /// `log.cleaner.backoff.ms`: the wait when no log needs cleaning.
    pub backoff: Duration,
}

impl CleanerConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S) -> Result<CleanerConfig, S::Error> {
        Ok(CleanerConfig {
            enabled: settings.flag(node::LOG_CLEANER_ENABLE),
            threads: settings.number(node::LOG_CLEANER_THREADS)?,
            dedupe_buffer_bytes: settings.number(node::LOG_CLEANER_DEDUPE_BUFFER_SIZE)?,
            load_factor: settings.number(node::LOG_CLEANER_IO_BUFFER_LOAD_FACTOR)?,
            io_buffer_bytes: settings.number(node::LOG_CLEANER_IO_BUFFER_SIZE)?,
            io_max_bytes_per_second: settings.number(node::LOG_CLEANER_IO_MAX_BYTES_PER_SECOND)?,
            backoff: settings.millis(node::LOG_CLEANER_BACKOFF_MS)?,
        })
    }
}

default_from_settings!(CleanerConfig);
