use std::collections::BTreeMap;

use raftsman_broker::config::{MemoryBudgets, NetworkConfig};
use raftsman_config::{Endpoint, ServerConfig, join_host_port};
use raftsman_settings::node;

use super::share_groups::{min_insync_replicas, replication_factor};
use crate::memory::{budgets, journal_bytes, memory_limit};
use crate::network::{Machine, io_threads, recovery_threads, replica_fetchers};

/// The effective values that DescribeConfigs must return for settings that are derived from the machine, from other
/// settings or from a limit, and so equal neither the configured value nor the default.
pub(crate) fn in_force(config: &ServerConfig, network: &NetworkConfig) -> BTreeMap<&'static str, String> {
    let always = [
        (node::BROKER_ID.name(), config.node_id.to_string()),
        (node::NODE_ID.name(), config.node_id.to_string()),
        (node::GROUP_INITIAL_REBALANCE_DELAY_MS.name(), config.group_initial_rebalance_delay_ms.to_string()),
        (node::MAX_CONNECTIONS.name(), network.max_connections.to_string()),
        (node::MAX_CONNECTIONS_PER_IP.name(), network.max_connections_per_ip.to_string()),
        (node::NUM_NETWORK_THREADS.name(), network.num_network_threads.to_string()),
        (node::OFFSETS_TOPIC_REPLICATION_FACTOR.name(), config.offsets_topic_replication_factor.to_string()),
        (node::TRANSACTION_STATE_LOG_MIN_ISR.name(), config.transactions_topic_min_insync_replicas.to_string()),
        (
            node::TRANSACTION_STATE_LOG_REPLICATION_FACTOR.name(),
            config.transactions_topic_replication_factor.to_string(),
        ),
        (node::QUEUED_MAX_REQUEST_BYTES.name(), network.queued_max_bytes.to_string()),
    ];
    let share_topic = [
        (
            node::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR.name(),
            min_insync_replicas(config).map(|number| number.to_string()),
        ),
        (
            node::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR.name(),
            replication_factor(config).map(|number| number.to_string()),
        ),
    ];
    let share_topic = share_topic.into_iter().filter_map(|(name, value)| Some((name, value.ok()?)));
    let listeners = config.listeners.broker.iter().chain(config.listeners.controllers());
    let voters = config.voters.iter().map(|v| format!("{}@{}", v.node_id, join_host_port(&v.host, v.port)));
    let unless_given = [
        (node::ADVERTISED_LISTENERS.name(), list(config.listeners.advertised.iter().map(Endpoint::to_string))),
        (node::CONTROLLER_QUORUM_VOTERS.name(), list(voters)),
        (node::INTER_BROKER_LISTENER_NAME.name(), config.listeners.inter_broker.clone()),
        (node::LISTENERS.name(), list(listeners.map(Endpoint::to_string))),
        (node::LOG_DIRS.name(), list(config.log_dirs.iter().map(|directory| directory.display().to_string()))),
        (node::METADATA_LOG_DIR.name(), config.metadata_log_dir.display().to_string()),
    ];
    let derived = unless_given.into_iter().filter(|(name, _)| config.settings.keys().all(|(given, _)| given != *name));
    let threads = [
        (node::NUM_REPLICA_FETCHERS.name(), replica_fetchers(&config.settings, Machine::detect())),
        (node::NUM_IO_THREADS.name(), io_threads(&config.settings, Machine::detect())),
        (node::NUM_RECOVERY_THREADS_PER_DATA_DIR.name(), recovery_threads(&config.settings, Machine::detect())),
    ];
    let threads = threads.into_iter().filter_map(|(name, count)| Some((name, count.ok()?.to_string())));
    let journal = budgets(&config.settings, memory_limit())
        .and_then(|budgets| journal_bytes(&config.settings, &budgets, config.log_dirs.len()))
        .map(|bytes| (node::LOG_JOURNAL_BYTES.name(), bytes.to_string()));
    let memory = budgets(&config.settings, memory_limit()).into_iter().flat_map(|budgets| {
        [
            (node::QUEUED_MAX_RESPONSE_BYTES.name(), budgets.responses),
            (node::LOG_CLEANER_DEDUPE_BUFFER_SIZE.name(), budgets.compaction),
            (node::REMOTE_CACHE_BYTES.name(), budgets.remote_cache),
            (node::REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE.name(), budgets.uploads / MemoryBudgets::UPLOAD_BYTES),
        ]
    });
    let memory = memory.map(|(name, value)| (name, value.to_string()));
    always.into_iter().chain(share_topic).chain(threads).chain(journal).chain(memory).chain(derived).collect()
}

fn list(entries: impl Iterator<Item = String>) -> String {
    entries.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derived_values_are_listed_unless_the_setting_was_given() {
        let of = |overrides: &[(&str, &str)]| {
            let overrides: Vec<_> = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
            let config = ServerConfig::load(None, &overrides, std::iter::empty()).unwrap().0;
            in_force(&config, &NetworkConfig { max_connections: 70, ..NetworkConfig::default() })
        };
        let alone = of(&[("node.id", "7"), ("process.roles", "broker,controller"), ("max.connections", "100")]);
        for (name, value) in [
            ("broker.id", "7"),
            ("node.id", "7"),
            ("max.connections", "70"),
            ("offsets.topic.replication.factor", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("advertised.listeners", "PLAINTEXT://localhost:9092"),
            ("controller.quorum.voters", "7@127.0.0.1:9093"),
            ("listeners", "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093"),
            ("metadata.log.dir", "raftsman-data/single"),
        ] {
            assert_eq!(alone.get(name).map(String::as_str), Some(value), "{name}");
        }
        let given = of(&[("advertised.listeners", "PLAINTEXT://h:1"), ("log.dirs", "/a, /b")]);
        assert_eq!((given.get("advertised.listeners"), given.get("log.dirs")), (None, None));
    }
}
