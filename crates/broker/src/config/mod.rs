//! A broker's settings as typed values. The `server` crate fills them from `server.properties`.

mod group;
mod listener;
mod loggers;
mod memory;
mod name_filter;
mod share;
mod stores;
mod transactions;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::NodeConditions;
use raftsman_metadata::{Authorizer, Durability};
use raftsman_sasl::TokenKey;
use raftsman_types::BrokerId;

pub use group::{Assignor, Bounded, ConsumerGroupConfig, GroupConfig, StreamsGroupConfig};
pub use listener::ListenerConfig;
pub use loggers::{LogLevel, Loggers, NoLoggers, NoSuchLogger};
pub use memory::MemoryBudgets;
pub use name_filter::NameFilter;
pub use raftsman_net::{MAX_CONNECTIONS, NetworkConfig, RESERVED_FOR_BROKERS, SaslCredentials, SaslServer, Security};
pub use raftsman_quota::Window;
pub use raftsman_replica_manager::{CleanerConfig, RemoteConfig};
pub use share::{Limit, ShareConfig, ShareGroupConfig};
pub use stores::{Stores, altered_stores};
pub use transactions::{TransactionConfig, TransactionsConfig};

/// A broker's static configuration. Each field names its key in `server.properties`; defaults are Kafka's unless a
/// field says otherwise.
#[derive(Debug, Clone)]
pub struct BrokerConfig {
    /// `node.id`.
    pub node_id: BrokerId,
    /// The cluster id in `meta.properties`; `None` until the broker has first registered.
    pub cluster_id: Option<Arc<str>>,
    /// Whether the node was a member of its cluster before this start.
    pub has_joined: bool,
    /// Set only in a temporary cluster.
    pub faults: Option<crate::faults::FaultFile>,
    /// The listeners, built from `listeners`, `advertised.listeners` and `listener.security.protocol.map`.
    pub listeners: Vec<ListenerConfig>,
    /// The listeners whose advertised host depends on the client, because no host is configured. The value is the host
    /// name that is advertised to clients in an attached network. If it is `None`, those clients get the address that
    /// they connected to.
    pub automatic_hosts: BTreeMap<String, Option<String>>,
    /// `inter.broker.listener.name`: which of the listeners other brokers use.
    pub inter_broker_listener: Arc<str>,
    /// How this broker connects and authenticates to other brokers.
    pub inter_broker_security: Security,
    pub authorizer: Authorizer,
    /// How this node connects to controllers.
    pub controller_security: Security,
    /// The host and port of each controller, from `controller.quorum.voters` or `controller.quorum.bootstrap.servers`.
    pub controller_endpoints: Vec<(String, u16)>,
    /// `log.dirs`. The `server` crate has already formatted these directories, and the broker locks them.
    pub log_dirs: Vec<PathBuf>,
    /// `num.replica.alter.log.dirs.threads`. `None` means one thread per log directory.
    pub mover_threads: Option<usize>,
    /// `broker.rack`.
    pub rack: Option<Arc<str>>,
    /// The network settings: thread count, buffer sizes and connection limits.
    pub network: NetworkConfig,
    /// Consumer groups and `__consumer_offsets`.
    pub groups: GroupConfig,
    pub share: ShareConfig,
    pub transactions: TransactionConfig,
    /// `broker.session.timeout.ms`. The default is 1000 (Kafka: 9000).
    pub session_timeout_ms: u64,
    /// `broker.heartbeat.interval.ms`. The default is 200 (Kafka: 2000).
    pub heartbeat_interval_ms: u64,
    /// `log.cleaner.*`.
    pub cleaner: CleanerConfig,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_time_max_ms: u64,
    /// `log.dirs.reserved.bytes` (Raftsman only): the disk space that clients may not fill on each log directory's
    /// volume, capped at 5% of the volume.
    pub reserved_bytes: u64,
    /// `log.journal.bytes` (Raftsman only).
    pub journal_bytes: u64,
    /// `auto.create.topics.enable`.
    pub auto_create_topics: bool,
    /// `num.partitions`, for automatically created topics. Unless `server.properties` sets it, the controller's value
    /// applies.
    pub num_partitions: i32,
    /// `default.replication.factor`. Unless `server.properties` sets it, the controller's value applies.
    pub default_replication_factor: i16,
    /// `message.max.bytes`.
    pub message_max_bytes: usize,
    /// `fetch.max.bytes`: caps the record bytes in a Fetch response. The first batch may exceed the cap.
    pub fetch_max_bytes: usize,
    /// `replica.selector.class`: whether consumers are sent to a follower in their own rack.
    pub reads_from_nearest: bool,
    /// `max.incremental.fetch.session.cache.slots`.
    pub max_fetch_sessions: usize,
    /// `quota.window.num` and `quota.window.size.seconds`.
    pub quota_window: Window,
    /// `num.recovery.threads.per.data.dir`.
    pub recovery_threads: usize,
    /// Replication streams to each leader (`num.replica.fetchers`).
    pub fetchers: usize,
    /// Whether the broker may use fewer streams than `fetchers` in a large cluster. True only if `num.replica.fetchers`
    /// is not configured.
    pub scales_fetchers: bool,
    /// `num.io.threads`.
    pub io_threads: usize,
    /// `replica.fetch.max.bytes`: limits the bytes in flight to a follower that is catching up.
    pub catch_up_bytes: usize,
    /// `log.retention.check.interval.ms`.
    pub log_retention_check_interval: Duration,
    /// `producer.id.expiration.check.interval.ms`.
    pub producer_id_check_interval: Duration,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    pub high_watermark_checkpoint_interval: Duration,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration_ms: i64,
    /// `log.durability` (Raftsman only): whether in-sync replicas flush an acks=all write before it is acknowledged.
    pub durability: Durability,
    /// `connections.failover.close.enable` (Raftsman only).
    pub failover_close: bool,
    /// `controlled.shutdown.enable`.
    pub controlled_shutdown: bool,
    /// `delete.topic.enable`.
    pub delete_topic: bool,
    /// Whether `schema.registry.listener` (Raftsman only) is set.
    pub serves_schemas: bool,
    /// The groups that have consumer lag metrics.
    pub lag_groups: NameFilter,
    /// The topics that have consumer lag metrics.
    pub lag_topics: NameFilter,
    pub memory: MemoryBudgets,
    /// The zero-copy state of the log directories, which counts the pinned pages.
    pub zero_copy: Arc<raftsman_log::fs::ZeroCopy>,
    /// The budgets for client state, which the replicas and the coordinators share.
    pub budgets: Arc<crate::budgets::ClientBudgets>,
    /// What is wrong with this node. All its components report here.
    pub conditions: NodeConditions,
    pub limits: raftsman_metadata::NodeLimits,
    /// `delegation.token.secret.key`.
    pub token_key: Option<TokenKey>,
    /// Every key of `server.properties` as it was given, for DescribeConfigs and for keys that other modules read
    /// themselves.
    pub raw: BTreeMap<String, String>,
    /// The effective values of the settings that the node derives from the machine, from other settings or from a
    /// limit. DescribeConfigs returns these instead of the configured or default values.
    pub in_force: BTreeMap<&'static str, String>,
    /// Reads and changes the process's log levels.
    pub loggers: Arc<dyn Loggers>,
    /// Validates dynamic keystore changes. With `None`, every change is accepted.
    pub stores: Option<Arc<dyn Stores>>,
    /// The tiered storage settings, or `None` if `remote.log.storage.system.enable` is off.
    pub remote: Option<RemoteConfig>,
}

/// Only for tests, because the default configuration has no authorizer.
#[cfg(test)]
impl Default for BrokerConfig {
    fn default() -> BrokerConfig {
        BrokerConfig::new(Authorizer::NONE)
    }
}

impl BrokerConfig {
    /// Creates a configuration with the given authorizer and the default of every other setting.
    pub fn new(authorizer: Authorizer) -> BrokerConfig {
        BrokerConfig {
            authorizer,
            node_id: BrokerId(1),
            cluster_id: None,
            has_joined: false,
            faults: None,
            listeners: Vec::new(),
            automatic_hosts: BTreeMap::new(),
            inter_broker_listener: "PLAINTEXT".into(),
            inter_broker_security: Security::Plaintext,
            controller_security: Security::Plaintext,
            controller_endpoints: Vec::new(),
            log_dirs: Vec::new(),
            mover_threads: None,
            rack: None,
            network: NetworkConfig::default(),
            groups: GroupConfig::default(),
            share: ShareConfig::default(),
            transactions: TransactionConfig::default(),
            session_timeout_ms: 1_000,
            heartbeat_interval_ms: 200,
            cleaner: CleanerConfig::default(),
            replica_lag_time_max_ms: 30_000,
            reserved_bytes: 256 << 20,
            journal_bytes: 64 << 20,
            auto_create_topics: true,
            num_partitions: 1,
            default_replication_factor: 1,
            message_max_bytes: 1_048_588,
            fetch_max_bytes: 55 << 20,
            reads_from_nearest: false,
            max_fetch_sessions: 1000,
            quota_window: Window::default(),
            recovery_threads: 2,
            fetchers: 1,
            scales_fetchers: false,
            io_threads: 1,
            catch_up_bytes: 1 << 20,
            log_retention_check_interval: Duration::from_secs(300),
            producer_id_check_interval: Duration::from_secs(600),
            high_watermark_checkpoint_interval: Duration::from_secs(5),
            producer_id_expiration_ms: 86_400_000,
            durability: Durability::Flushed,
            failover_close: true,
            controlled_shutdown: true,
            delete_topic: true,
            serves_schemas: false,
            lag_groups: NameFilter::default(),
            lag_topics: NameFilter::default(),
            memory: MemoryBudgets::within(None),
            zero_copy: Arc::default(),
            budgets: Arc::default(),
            conditions: NodeConditions::default(),
            limits: raftsman_metadata::NodeLimits::default(),
            token_key: None,
            raw: BTreeMap::new(),
            in_force: BTreeMap::new(),
            loggers: Arc::new(NoLoggers),
            stores: None,
            remote: None,
        }
    }

    pub fn listener(&self, name: &str) -> Option<&ListenerConfig> {
        self.listeners.iter().find(|l| &*l.name == name)
    }
}
