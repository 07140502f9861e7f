//! A broker's settings as typed values, and the services that its node provides.

mod group;
mod listener;
mod loggers;
mod memory;
mod name_filter;
mod services;
mod share;
mod stores;
mod transactions;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use raftsman_metadata::{Authorizer, Durability};
use raftsman_sasl::TokenKey;
use raftsman_settings::{Defaults, NodeSettings, node};
use raftsman_types::BrokerId;

pub use group::{Assignor, Bounded, GroupConfig};
pub use listener::ListenerConfig;
pub use loggers::{LogLevel, Loggers, NoLoggers, NoSuchLogger};
pub use memory::MemoryBudgets;
pub use name_filter::NameFilter;
pub use raftsman_net::{MAX_CONNECTIONS, NetworkConfig, RESERVED_FOR_BROKERS, SaslCredentials, SaslServer, Security};
pub use raftsman_quota::Window;
pub use raftsman_replica_manager::{CleanerConfig, RemoteConfig, ReplicaConfig};
pub use services::NodeServices;
pub use share::{Limit, ShareConfig};
pub use stores::{Stores, altered_stores};
pub use transactions::TransactionConfig;

/// The name of Kafka's class that directs consumers to replicas in their own rack.
const RACK_AWARE_SELECTOR: &str = "RackAwareReplicaSelector";

/// A broker's static configuration. Its replicas have their own: [`ReplicaConfig`].
#[derive(Debug, Clone)]
pub struct BrokerConfig {
    /// `node.id`.
    pub node_id: BrokerId,
    /// The cluster id in `meta.properties`; `None` until the broker has first registered.
    pub cluster_id: Option<Arc<str>>,
    /// Whether the node was a member of its cluster before this start.
    pub has_joined: bool,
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
    /// `broker.rack`.
    pub rack: Option<Arc<str>>,
    /// The network settings: thread count, buffer sizes and connection limits.
    pub network: NetworkConfig,
    /// Consumer groups and `__consumer_offsets`.
    pub groups: GroupConfig,
    pub share: ShareConfig,
    pub transactions: TransactionConfig,
    /// `broker.session.timeout.ms`.
    pub session_timeout_ms: u64,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: u64,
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
    pub limits: raftsman_metadata::NodeLimits,
    /// `delegation.token.secret.key`.
    pub token_key: Option<TokenKey>,
    /// Every key of `server.properties` as it was given, for DescribeConfigs and for keys that other modules read
    /// themselves.
    pub raw: BTreeMap<String, String>,
    /// The effective values of the settings that the node derives from the machine, from other settings or from a
    /// limit. DescribeConfigs returns these instead of the configured or default values.
    pub in_force: BTreeMap<&'static str, String>,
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
        let Ok(config) = BrokerConfig::from_settings(&Defaults, BrokerId(1), authorizer);
        config
    }

    /// Reads the fields that each follow from one setting. The caller adds the listeners, the security, and what
    /// depends on the machine or the cluster's size.
    ///
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(
        settings: &S,
        node_id: BrokerId,
        authorizer: Authorizer,
    ) -> Result<BrokerConfig, S::Error> {
        let selector = settings.get(node::REPLICA_SELECTOR_CLASS).unwrap_or_default();
        Ok(BrokerConfig {
            node_id,
            authorizer,
            rack: settings.get(node::BROKER_RACK).map(Arc::from),
            groups: GroupConfig::from_settings(settings, node_id)?,
            share: ShareConfig::from_settings(settings)?,
            transactions: TransactionConfig::from_settings(settings)?,
            session_timeout_ms: settings.number(node::BROKER_SESSION_TIMEOUT_MS)?,
            heartbeat_interval_ms: settings.number(node::BROKER_HEARTBEAT_INTERVAL_MS)?,
            auto_create_topics: settings.flag(node::AUTO_CREATE_TOPICS_ENABLE),
            num_partitions: settings.number(node::NUM_PARTITIONS)?,
            default_replication_factor: settings.number(node::DEFAULT_REPLICATION_FACTOR)?,
            message_max_bytes: settings.number(node::MESSAGE_MAX_BYTES)?,
            fetch_max_bytes: settings.number(node::FETCH_MAX_BYTES)?,
            reads_from_nearest: selector.ends_with(RACK_AWARE_SELECTOR),
            max_fetch_sessions: settings.number(node::MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS)?,
            quota_window: Window::from_settings(settings, [node::QUOTA_WINDOW_NUM, node::QUOTA_WINDOW_SIZE_SECONDS])?,
            durability: settings.get(node::LOG_DURABILITY).unwrap_or_default(),
            failover_close: settings.flag(node::CONNECTIONS_FAILOVER_CLOSE_ENABLE),
            controlled_shutdown: settings.flag(node::CONTROLLED_SHUTDOWN_ENABLE),
            delete_topic: settings.flag(node::DELETE_TOPIC_ENABLE),
            cluster_id: None,
            has_joined: false,
            listeners: Vec::new(),
            automatic_hosts: BTreeMap::new(),
            inter_broker_listener: "PLAINTEXT".into(),
            inter_broker_security: Security::Plaintext,
            controller_security: Security::Plaintext,
            controller_endpoints: Vec::new(),
            log_dirs: Vec::new(),
            network: NetworkConfig::default(),
            serves_schemas: false,
            lag_groups: NameFilter::default(),
            lag_topics: NameFilter::default(),
            memory: MemoryBudgets::within(None),
            limits: raftsman_metadata::NodeLimits::default(),
            token_key: None,
            raw: BTreeMap::new(),
            in_force: BTreeMap::new(),
        })
    }

    pub fn listener(&self, name: &str) -> Option<&ListenerConfig> {
        self.listeners.iter().find(|l| &*l.name == name)
    }
}
