//! Derives the configurations of the broker and the controller from that of the node.

mod consumer_groups;
mod in_force;
mod limits;
mod name_filter;
mod share_groups;
mod streams_groups;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::BrokerConfig;
use raftsman_broker::config::{
    CleanerConfig, GroupConfig, ListenerConfig, TransactionConfig, TransactionsConfig, Window,
};
use raftsman_config::{ConfigError, Endpoint, ServerConfig, Settings, VoterAddress};
use raftsman_controller::decide::{ClusterSettings, TokenSettings};
use raftsman_controller::{ControllerConfig, ListenerLimits, RaftTimings, Voter};
use raftsman_settings::{Setting, Value, node};
use raftsman_types::{BrokerId, DirectoryId};

use self::consumer_groups::consumer_groups;
pub(crate) use self::in_force::in_force;
use self::limits::node_limits;
use self::name_filter::name_filter;
use self::share_groups::share_groups;
use self::streams_groups::streams_groups;
use crate::directories::Directories;
use crate::initial_controllers::initial_controllers;
use crate::layout::METADATA_DIRECTORY;
use crate::logging;
use crate::memory::{budgets, journal_bytes, memory_limit};
use crate::network::{Machine, controller_listener, io_threads, network, recovery_threads, replica_fetchers};
use crate::node_security::NodeSecurity;
use crate::users::{initial_users, token_key};

/// The simple name of Kafka's class that directs consumers to replicas in their own rack.
const RACK_AWARE_SELECTOR: &str = "RackAwareReplicaSelector";

/// # Errors
/// A setting has a value that its key allows, but that does not fit the broker's type.
pub(crate) fn broker_config(
    config: &ServerConfig,
    security: &NodeSecurity,
    cluster_id: Option<&str>,
) -> Result<BrokerConfig, ConfigError> {
    let settings = &config.settings;
    let (network, memory) = (network(settings, Machine::detect())?, budgets(settings, memory_limit())?);
    Ok(BrokerConfig {
        node_id: BrokerId(config.node_id),
        cluster_id: cluster_id.map(Arc::from),
        has_joined: false,
        faults: config.temporary_cluster.as_deref().map(raftsman_broker::faults::FaultFile::in_directory),
        listeners: listeners(config, security)?,
        automatic_hosts: config.listeners.automatic_hosts.clone(),
        inter_broker_security: security.to_brokers.clone(),
        controller_security: security.to_controllers.clone(),
        authorizer: security.authorizer.clone(),
        inter_broker_listener: Arc::from(config.listeners.inter_broker.as_str()),
        controller_endpoints: config.controller_endpoints(),
        log_dirs: config.log_dirs.clone(),
        mover_threads: settings.get(node::NUM_REPLICA_ALTER_LOG_DIRS_THREADS).and_then(|it| it.try_into().ok()),
        rack: settings.get(node::BROKER_RACK).map(Arc::from),
        in_force: in_force(config, &network),
        network,
        groups: groups(config)?,
        share: share_groups(config)?,
        transactions: transactions(config)?,
        session_timeout_ms: settings.number(node::BROKER_SESSION_TIMEOUT_MS)?,
        heartbeat_interval_ms: settings.number(node::BROKER_HEARTBEAT_INTERVAL_MS)?,
        cleaner: cleaner(settings)?,
        replica_lag_time_max_ms: settings.number(node::REPLICA_LAG_TIME_MAX_MS)?,
        journal_bytes: journal_bytes(settings, &memory, config.log_dirs.len())?,
        reserved_bytes: settings.number(node::LOG_DIRS_RESERVED_BYTES)?,
        auto_create_topics: settings.flag(node::AUTO_CREATE_TOPICS_ENABLE),
        num_partitions: settings.number(node::NUM_PARTITIONS)?,
        default_replication_factor: default_replication_factor(settings)?,
        message_max_bytes: settings.number(node::MESSAGE_MAX_BYTES)?,
        fetch_max_bytes: settings.number(node::FETCH_MAX_BYTES)?,
        reads_from_nearest: reads_from_nearest(settings),
        max_fetch_sessions: settings.number(node::MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS)?,
        quota_window: quota_window(settings, node::QUOTA_WINDOW_NUM, node::QUOTA_WINDOW_SIZE_SECONDS)?,
        fetchers: replica_fetchers(settings, Machine::detect())?,
        scales_fetchers: !settings.is_given(node::NUM_REPLICA_FETCHERS),
        io_threads: io_threads(settings, Machine::detect())?,
        recovery_threads: recovery_threads(settings, Machine::detect())?,
        catch_up_bytes: settings.number(node::REPLICA_FETCH_MAX_BYTES)?,
        log_retention_check_interval: interval(settings, node::LOG_RETENTION_CHECK_INTERVAL_MS),
        producer_id_check_interval: interval(settings, node::PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS),
        high_watermark_checkpoint_interval: interval(settings, node::REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS),
        producer_id_expiration_ms: settings.number(node::PRODUCER_ID_EXPIRATION_MS)?,
        durability: settings.get(node::LOG_DURABILITY).unwrap_or_default(),
        failover_close: settings.flag(node::CONNECTIONS_FAILOVER_CLOSE_ENABLE),
        controlled_shutdown: settings.flag(node::CONTROLLED_SHUTDOWN_ENABLE),
        delete_topic: settings.flag(node::DELETE_TOPIC_ENABLE),
        lag_groups: name_filter(settings, node::METRICS_LAG_GROUP_INCLUDE, node::METRICS_LAG_GROUP_EXCLUDE)?,
        lag_topics: name_filter(settings, node::METRICS_LAG_TOPIC_INCLUDE, node::METRICS_LAG_TOPIC_EXCLUDE)?,
        serves_schemas: config.registry.is_some(),
        memory,
        zero_copy: Arc::default(),
        budgets: Default::default(),
        conditions: Default::default(),
        limits: node_limits(settings, memory_limit()),
        token_key: token_key(settings),
        raw: settings.given(),
        loggers: logging::loggers(),
        stores: Some(security.certificates.stores(config)),
        remote: None,
    })
}

fn reads_from_nearest(settings: &Settings) -> bool {
    settings.get(node::REPLICA_SELECTOR_CLASS).unwrap_or_default().trim().ends_with(RACK_AWARE_SELECTOR)
}

fn listeners(config: &ServerConfig, security: &NodeSecurity) -> Result<Vec<ListenerConfig>, ConfigError> {
    let listener = |advertised: &Endpoint| {
        Ok(ListenerConfig {
            name: Arc::from(advertised.name.as_str()),
            advertised_host: Arc::from(advertised.host.as_str()),
            advertised_port: advertised.port,
            security_protocol: config.listeners.protocols.require(&config.settings, &advertised.name)?,
            security: security.of_listener(&advertised.name)?,
        })
    };
    config.listeners.advertised.iter().map(listener).collect()
}

/// # Errors
/// A setting has a value that its key allows, but that does not fit the controller's type.
pub(crate) fn controller_config(
    config: &ServerConfig,
    security: &NodeSecurity,
    directories: &Directories,
) -> Result<ControllerConfig, ConfigError> {
    let settings = &config.settings;
    let voter = |it: &VoterAddress| Voter { node_id: BrokerId(it.node_id), host: it.host.clone(), port: it.port };
    let advertised = config.listeners.controller_advertised.as_ref();
    Ok(ControllerConfig {
        node_id: BrokerId(config.node_id),
        voters: config.voters.iter().map(voter).collect(),
        initial_controllers: initial_controllers(config, directories)?.iter().map(voter).collect(),
        bootstrap_servers: config.bootstrap_servers.clone(),
        advertised_host: advertised.map(|a| a.host.clone()).unwrap_or_default(),
        advertised_port: advertised.map_or(0, |a| a.port),
        metadata_dir: Path::new(&config.metadata_log_dir).join(METADATA_DIRECTORY),
        cluster_id: directories.cluster_id().map(str::to_owned),
        // The metadata directory has been prepared, so its id is known.
        directory_id: directories.directory_id(&config.metadata_log_dir).unwrap_or(DirectoryId::ZERO),
        earlier_life: directories.earlier_life(),
        reclaim: None,
        settings_file: settings.file().map(Path::to_owned),
        session_timeout_ms: settings.number(node::BROKER_SESSION_TIMEOUT_MS)?,
        defaults: ClusterSettings {
            num_partitions: settings.number(node::NUM_PARTITIONS)?,
            default_replication_factor: settings.given_number(node::DEFAULT_REPLICATION_FACTOR)?,
            unclean_leader_election: settings.flag(node::UNCLEAN_LEADER_ELECTION_ENABLE),
            auto_leader_rebalance: settings.flag(node::AUTO_LEADER_REBALANCE_ENABLE),
            leader_rebalance_delay: Duration::from_secs(
                settings.number(node::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS)?,
            ),
            delete_topic: settings.flag(node::DELETE_TOPIC_ENABLE),
            deleted_topic_retention_ms: settings.number(node::DELETED_TOPIC_RETENTION_MS)?,
            quota_window: quota_window(
                settings,
                node::CONTROLLER_QUOTA_WINDOW_NUM,
                node::CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS,
            )?,
            is_case_insensitive: directories.is_case_insensitive,
            limits: node_limits(settings, memory_limit()),
            initial_users: initial_users(config)?,
            tokens: TokenSettings {
                key: token_key(settings),
                max_lifetime_ms: settings.number(node::DELEGATION_TOKEN_MAX_LIFETIME_MS)?,
                expiry_time_ms: settings.number(node::DELEGATION_TOKEN_EXPIRY_TIME_MS)?,
                expiry_check_interval: interval(settings, node::DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS),
            },
            file: crate::remote::file_for_controller(config),
        },
        authorizer: security.authorizer.clone(),
        raft: RaftTimings::with_fetch_timeout(settings.number(node::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS)?),
        inter_broker_security: security.to_brokers.clone(),
        controller_security: security.to_controllers.clone(),
        listener_limits: listener_limits(config)?,
        joins_as_voter: settings.flag(node::CONTROLLER_QUORUM_AUTO_JOIN_ENABLE),
    })
}

fn quota_window(settings: &Settings, samples: Setting<i32>, seconds: Setting<i32>) -> Result<Window, ConfigError> {
    Ok(Window { samples: settings.number(samples)?, sample: Duration::from_secs(settings.number(seconds)?) })
}

/// The limit derived from the machine, or `listener.name.NAME.max.connections` if that is lower.
fn listener_limits(config: &ServerConfig) -> Result<ListenerLimits, ConfigError> {
    let mut limits = controller_listener(Machine::detect(), config.roles.broker);
    if let Some(listener) = &config.listeners.controller {
        let own = config.settings.given_number(&node::MAX_CONNECTIONS.of_listener(&listener.name))?;
        limits.max_connections = limits.max_connections.min(own.unwrap_or(usize::MAX));
    }
    Ok(limits)
}

/// # Errors
/// A setting has a value that its key allows, but that does not fit the cleaner's type.
pub(crate) fn cleaner(settings: &Settings) -> Result<CleanerConfig, ConfigError> {
    Ok(CleanerConfig {
        enabled: settings.flag(node::LOG_CLEANER_ENABLE),
        threads: settings.number(node::LOG_CLEANER_THREADS)?,
        dedupe_buffer_bytes: budgets(settings, memory_limit())?.compaction,
        load_factor: settings.number(node::LOG_CLEANER_IO_BUFFER_LOAD_FACTOR)?,
        io_buffer_bytes: settings.number(node::LOG_CLEANER_IO_BUFFER_SIZE)?,
        io_max_bytes_per_second: settings.number(node::LOG_CLEANER_IO_MAX_BYTES_PER_SECOND)?,
        backoff: Duration::from_millis(settings.number(node::LOG_CLEANER_BACKOFF_MS)?),
    })
}

fn groups(config: &ServerConfig) -> Result<GroupConfig, ConfigError> {
    let settings = &config.settings;
    Ok(GroupConfig {
        initial_rebalance_delay_ms: config.group_initial_rebalance_delay_ms,
        min_session_timeout_ms: settings.number(node::GROUP_MIN_SESSION_TIMEOUT_MS)?,
        max_session_timeout_ms: settings.number(node::GROUP_MAX_SESSION_TIMEOUT_MS)?,
        max_size: settings.number(node::GROUP_MAX_SIZE)?,
        offsets_topic_num_partitions: settings.number(node::OFFSETS_TOPIC_NUM_PARTITIONS)?,
        offsets_topic_replication_factor: config.offsets_topic_replication_factor,
        offsets_topic_segment_bytes: settings.number(node::OFFSETS_TOPIC_SEGMENT_BYTES)?,
        offset_metadata_max_bytes: settings.number(node::OFFSET_METADATA_MAX_BYTES)?,
        offsets_retention_minutes: settings.number(node::OFFSETS_RETENTION_MINUTES)?,
        offsets_retention_check_interval_ms: settings.number(node::OFFSETS_RETENTION_CHECK_INTERVAL_MS)?,
        offsets_commit_timeout_ms: settings.number(node::OFFSETS_COMMIT_TIMEOUT_MS)?,
        serves_consumer_groups: settings.list(node::GROUP_COORDINATOR_REBALANCE_PROTOCOLS).contains(&"consumer"),
        consumer: consumer_groups(settings)?,
        serves_streams_groups: settings.list(node::GROUP_COORDINATOR_REBALANCE_PROTOCOLS).contains(&"streams"),
        streams: streams_groups(settings)?,
    })
}

fn transactions(config: &ServerConfig) -> Result<TransactionConfig, ConfigError> {
    let settings = &config.settings;
    Ok(TransactionConfig {
        machine: TransactionsConfig {
            max_timeout_ms: settings.number(node::TRANSACTION_MAX_TIMEOUT_MS)?,
            id_expiration_ms: settings.number(node::TRANSACTIONAL_ID_EXPIRATION_MS)?,
            id_expiration_check_interval: interval(
                settings,
                node::TRANSACTION_REMOVE_EXPIRED_TRANSACTION_CLEANUP_INTERVAL_MS,
            ),
        },
        verifies_partitions: settings.flag(node::TRANSACTION_PARTITION_VERIFICATION_ENABLE),
        topic_num_partitions: settings.number(node::TRANSACTION_STATE_LOG_NUM_PARTITIONS)?,
        topic_replication_factor: config.transactions_topic_replication_factor,
        topic_min_insync_replicas: config.transactions_topic_min_insync_replicas,
        topic_segment_bytes: settings.number(node::TRANSACTION_STATE_LOG_SEGMENT_BYTES)?,
    })
}

/// The interval of a periodic task. Kafka accepts any number here; at least 50 ms avoids a busy
/// loop.
fn interval<T: Value + Into<i64>>(settings: &Settings, setting: Setting<T>) -> Duration {
    const MIN_INTERVAL: Duration = Duration::from_millis(50);
    let ms = settings.get(setting).map_or(0, Into::into);
    Duration::from_millis(u64::try_from(ms).unwrap_or(0)).max(MIN_INTERVAL)
}

/// The setting has 32 bits in Kafka, although replication factors have 16.
fn default_replication_factor(settings: &Settings) -> Result<i16, ConfigError> {
    let setting = node::DEFAULT_REPLICATION_FACTOR;
    settings.get(setting).and_then(|factor| factor.try_into().ok()).ok_or_else(|| settings.out_of_range(setting))
}

#[cfg(test)]
mod tests {
    use raftsman_settings::Durability;

    use super::*;

    fn load(overrides: &[(&str, &str)]) -> ServerConfig {
        let overrides: Vec<_> = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        ServerConfig::load(None, &overrides, std::iter::empty()).unwrap().0
    }

    #[test]
    fn the_defaults_of_the_table_are_those_of_broker_and_controller() {
        let config = load(&[]);
        let broker = broker_config(&config, &NodeSecurity::load(&config).unwrap(), Some("c")).unwrap();
        assert_eq!((broker.session_timeout_ms, broker.heartbeat_interval_ms), (1_000, 200));
        assert_eq!(broker.durability, Durability::Flushed);
        assert_eq!(broker.groups.offsets_topic_replication_factor, 1);
        assert_eq!(broker.message_max_bytes, 1_048_588);
        assert_eq!((broker.fetch_max_bytes, broker.producer_id_expiration_ms), (55 << 20, 86_400_000));
        assert_eq!(broker.log_retention_check_interval, Duration::from_secs(300));
        assert_eq!(broker.high_watermark_checkpoint_interval, Duration::from_secs(5));
        let groups = GroupConfig {
            offsets_topic_replication_factor: 1,
            initial_rebalance_delay_ms: 0,
            ..GroupConfig::default()
        };
        let cleaner = CleanerConfig { dedupe_buffer_bytes: broker.memory.compaction, ..CleanerConfig::default() };
        assert_eq!((format!("{:?}", broker.groups), broker.cleaner), (format!("{groups:?}"), cleaner));
        let transactions = TransactionConfig {
            topic_replication_factor: 1,
            topic_min_insync_replicas: 1,
            ..TransactionConfig::default()
        };
        assert_eq!(broker.transactions, transactions);
        assert_eq!((broker.in_force["broker.id"].as_str(), broker.raw.len()), ("1", 0));
        let controller =
            controller_config(&config, &NodeSecurity::load(&config).unwrap(), &Directories::default()).unwrap();
        assert_eq!((controller.voters.len(), controller.defaults.limits.min_insync_replicas), (1, None));
        let mut defaults = ClusterSettings::default();
        defaults.limits.partition_bytes = broker.memory.limit.map(|_| broker.memory.state_pool() as u64);
        assert_eq!(controller.defaults, defaults);
        assert_eq!((controller.advertised_port, controller.raft), (9093, RaftTimings::default()));
    }

    #[test]
    fn settings_reach_the_broker_and_the_controller() {
        let config = load(&[
            ("min.insync.replicas", "2"),
            ("num.network.threads", "1"),
            ("num.recovery.threads.per.data.dir", "5"),
            ("log.durability", "written"),
            ("leader.imbalance.check.interval.seconds", "7"),
            ("log.retention.hours", "3"),
            ("log.retention.check.interval.ms", "70"),
            ("replica.high.watermark.checkpoint.interval.ms", "-1"),
            ("producer.id.expiration.ms", "9000"),
            ("fetch.max.bytes", "2048"),
            ("controller.quorum.fetch.timeout.ms", "2000"),
        ]);
        let broker = broker_config(&config, &NodeSecurity::load(&config).unwrap(), None).unwrap();
        assert_eq!(broker.log_retention_check_interval, Duration::from_millis(70));
        assert_eq!(broker.high_watermark_checkpoint_interval, Duration::from_millis(50));
        assert_eq!((broker.producer_id_expiration_ms, broker.fetch_max_bytes), (9000, 2048));
        assert_eq!(broker.recovery_threads, 5);
        assert_eq!((broker.limits.min_insync_replicas, broker.network.num_network_threads), (Some(2), 1));
        assert_eq!((broker.durability, broker.raw["log.retention.hours"].as_str()), (Durability::Written, "3"));
        let controller =
            controller_config(&config, &NodeSecurity::load(&config).unwrap(), &Directories::default()).unwrap();
        assert_eq!(controller.defaults.limits.min_insync_replicas, Some(2));
        assert_eq!(controller.defaults.leader_rebalance_delay, Duration::from_secs(7));
        assert_eq!(controller.defaults.file["log.retention.hours"], "3");
        assert_eq!(controller.raft, RaftTimings::with_fetch_timeout(2000));
    }
}
