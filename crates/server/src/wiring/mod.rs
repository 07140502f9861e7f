//! Derives the configurations of the broker and the controller from that of the node.

mod in_force;
mod limits;
mod name_filter;
mod share_groups;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::config::{Assignor, BrokerConfig, CleanerConfig, ListenerConfig, NodeServices, ReplicaConfig};
use raftsman_conditions::NodeConditions;
use raftsman_config::{ConfigError, Endpoint, ServerConfig, Settings, VoterAddress};
use raftsman_controller::decide::{ClusterSettings, TokenSettings};
use raftsman_controller::{ControllerConfig, ListenerLimits, RaftTimings, Voter};
use raftsman_settings::node;
use raftsman_types::{BrokerId, DirectoryId};

pub(crate) use self::in_force::in_force;
use self::limits::node_limits;
use self::name_filter::name_filter;
use self::share_groups::share_groups;
use crate::directories::Directories;
use crate::initial_controllers::initial_controllers;
use crate::layout::METADATA_DIRECTORY;
use crate::memory::{budgets, journal_bytes, memory_limit};
use crate::network::{Machine, controller_listener, io_threads, network, recovery_threads, replica_fetchers};
use crate::node_security::NodeSecurity;
use crate::users::{initial_users, token_key};

/// # Errors
/// A setting has a value that its key allows, but that does not fit the broker's type.
pub(crate) fn broker_config(
    config: &ServerConfig,
    security: &NodeSecurity,
    cluster_id: Option<&str>,
) -> Result<BrokerConfig, ConfigError> {
    let settings = &config.settings;
    let network = network(settings, Machine::detect())?;
    let mut read = BrokerConfig::from_settings(settings, BrokerId(config.node_id), security.authorizer.clone())?;
    warn_of_unknown_assignors(settings);
    // These defaults depend on the size of the cluster.
    read.groups.coordinator.initial_rebalance_delay = Duration::from_millis(config.group_initial_rebalance_delay_ms);
    read.groups.offsets_topic_replication_factor = config.offsets_topic_replication_factor;
    read.transactions.topic_replication_factor = config.transactions_topic_replication_factor;
    read.transactions.topic_min_insync_replicas = config.transactions_topic_min_insync_replicas;
    Ok(BrokerConfig {
        cluster_id: cluster_id.map(Arc::from),
        listeners: listeners(config, security)?,
        automatic_hosts: config.listeners.automatic_hosts.clone(),
        inter_broker_security: security.to_brokers.clone(),
        controller_security: security.to_controllers.clone(),
        inter_broker_listener: Arc::from(config.listeners.inter_broker.as_str()),
        controller_endpoints: config.controller_endpoints(),
        log_dirs: config.log_dirs.clone(),
        in_force: in_force(config, &network),
        network,
        share: share_groups(config, read.share)?,
        lag_groups: name_filter(settings, node::METRICS_LAG_GROUP_INCLUDE, node::METRICS_LAG_GROUP_EXCLUDE)?,
        lag_topics: name_filter(settings, node::METRICS_LAG_TOPIC_INCLUDE, node::METRICS_LAG_TOPIC_EXCLUDE)?,
        serves_schemas: config.registry.is_some(),
        memory: budgets(settings, memory_limit())?,
        limits: node_limits(settings, memory_limit()),
        token_key: token_key(settings),
        raw: settings.given(),
        ..read
    })
}

/// The services of every node.
pub(crate) fn node_services(
    config: &ServerConfig,
    security: &NodeSecurity,
    conditions: &NodeConditions,
) -> NodeServices {
    NodeServices {
        conditions: conditions.clone(),
        loggers: crate::logging::loggers(),
        stores: Some(security.certificates.stores(config)),
        ..NodeServices::default()
    }
}

fn warn_of_unknown_assignors(settings: &Settings) {
    let key = node::GROUP_CONSUMER_ASSIGNORS;
    for name in settings.list(key).into_iter().filter(|name| Assignor::from_setting(name).is_none()) {
        tracing::warn!("{key}: {name} is ignored, because only uniform and range are supported");
    }
}

/// # Errors
/// A setting has a value that its key allows, but that does not fit the replicas' type.
pub(crate) fn replica_config(settings: &Settings, broker: &BrokerConfig) -> Result<ReplicaConfig, ConfigError> {
    let machine = Machine::detect();
    Ok(ReplicaConfig {
        inter_broker_security: broker.inter_broker_security.clone(),
        file: Arc::new(broker.raw.clone()),
        cleaner: cleaner(settings)?,
        journal_bytes: journal_bytes(settings, &broker.memory, broker.log_dirs.len())?,
        tail_cache_bytes: broker.memory.recent_batches,
        deferred_bytes: broker.memory.pending_appends,
        extra_credit_bytes: broker.memory.replication,
        fetchers: replica_fetchers(settings, machine)?,
        scales_fetchers: !settings.is_given(node::NUM_REPLICA_FETCHERS),
        io_threads: io_threads(settings, machine)?,
        recovery_threads: recovery_threads(settings, machine)?,
        ..ReplicaConfig::from_settings(settings, broker.node_id)?
    })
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
    let read = ClusterSettings::from_settings(settings)?;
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
            default_replication_factor: settings.given_number(node::DEFAULT_REPLICATION_FACTOR)?,
            is_case_insensitive: directories.is_case_insensitive,
            limits: node_limits(settings, memory_limit()),
            initial_users: initial_users(config)?,
            tokens: TokenSettings { key: token_key(settings), ..read.tokens },
            file: crate::remote::file_for_controller(config),
            ..read
        },
        authorizer: security.authorizer.clone(),
        raft: RaftTimings::with_fetch_timeout(settings.number(node::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS)?),
        inter_broker_security: security.to_brokers.clone(),
        controller_security: security.to_controllers.clone(),
        listener_limits: listener_limits(config)?,
        joins_as_voter: settings.flag(node::CONTROLLER_QUORUM_AUTO_JOIN_ENABLE),
    })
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
    let dedupe_buffer_bytes = budgets(settings, memory_limit())?.compaction;
    Ok(CleanerConfig { dedupe_buffer_bytes, ..CleanerConfig::from_settings(settings)? })
}

#[cfg(test)]
mod tests {
    use raftsman_broker::config::Bounded;
    use raftsman_settings::Durability;

    use super::*;

    fn load(overrides: &[(&str, &str)]) -> ServerConfig {
        let overrides: Vec<_> = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        ServerConfig::load(None, &overrides, std::iter::empty()).unwrap().0
    }

    #[test]
    fn a_single_node_has_the_defaults_of_the_table_and_one_replica() {
        let config = load(&[]);
        let security = NodeSecurity::load(&config).unwrap();
        let broker = broker_config(&config, &security, Some("c")).unwrap();
        assert_eq!((broker.session_timeout_ms, broker.heartbeat_interval_ms), (1_000, 200));
        assert_eq!(broker.durability, Durability::Flushed);
        assert_eq!(
            (broker.groups.offsets_topic_replication_factor, broker.transactions.topic_min_insync_replicas),
            (1, 1)
        );
        assert_eq!(broker.groups.coordinator.initial_rebalance_delay, Duration::ZERO);
        assert_eq!(broker.groups.coordinator.offsets_retention_ms, 7 * 86_400_000);
        assert_eq!((broker.in_force["broker.id"].as_str(), broker.raw.len()), ("1", 0));
        let controller = controller_config(&config, &security, &Directories::default()).unwrap();
        assert_eq!((controller.voters.len(), controller.defaults.limits.min_insync_replicas), (1, None));
        assert_eq!((controller.advertised_port, controller.raft), (9093, RaftTimings::default()));
    }

    #[test]
    fn settings_reach_each_type_of_group() {
        let config = load(&[
            ("group.consumer.session.timeout.ms", "10000"),
            ("group.consumer.migration.policy", "Upgrade"),
            ("group.consumer.assignors", "org.apache.kafka.coordinator.group.assignor.RangeAssignor, com.example.Own"),
            ("group.share.assignment.interval.ms", "0"),
            ("group.streams.num.standby.replicas", "1"),
            ("group.streams.rack.aware.assignment.tags", "zone, rack"),
        ]);
        let groups = broker_config(&config, &NodeSecurity::load(&config).unwrap(), None).unwrap().groups.coordinator;
        assert_eq!(groups.consumer.session_timeout, Bounded { default_ms: 10_000, min_ms: 10_000, max_ms: 60_000 });
        assert_eq!((groups.consumer.allows_upgrade, groups.consumer.allows_downgrade), (true, false));
        assert_eq!(groups.consumer.assignors, [Assignor::Range]);
        assert_eq!((groups.share.assignment_interval.default_ms, groups.streams.standby_replicas), (0, 1));
        assert_eq!(groups.streams.rack_aware_tags, ["zone", "rack"]);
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
        let replicas = replica_config(&config.settings, &broker).unwrap();
        assert_eq!(replicas.retention_check_interval, Duration::from_millis(70));
        assert_eq!(replicas.checkpoint_interval, Duration::from_millis(50));
        assert_eq!((replicas.producer_id_expiration_ms, broker.fetch_max_bytes), (9000, 2048));
        assert_eq!(replicas.recovery_threads, 5);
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
