//! Limits on connections and open files, from the settings or else derived from the machine.
//!
//! Connections and log files share the process's file descriptor limit. Client and broker connections get half, a
//! reserve for broker connections a sixteenth, the controller listener an eighth, and segment files an eighth. The
//! rest is for everything else.

use std::collections::HashMap;
use std::net::{IpAddr, ToSocketAddrs};

use raftsman_broker::config::{MAX_CONNECTIONS, NetworkConfig, RESERVED_FOR_BROKERS};
use raftsman_config::{ConfigError, ServerConfig, Settings};
use raftsman_controller::ListenerLimits;
use raftsman_env::thread;
use raftsman_net::LimitsOfListener;
use raftsman_settings::node;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::memory::{budgets, memory_limit};
use crate::platform;

/// The minimum number of open segment files, even with a very low file descriptor limit.
const MIN_OPEN_LOG_FILES: usize = 16;

/// With a lower limit of open files, a combined node has too few controller connections for its own broker.
const MIN_OPEN_FILES: usize = 72;
/// With a lower limit of open files, a node warns at startup.
const OPEN_FILES_LOW: usize = 1024;

/// The event queue of a network thread, and what wakes it.
const FILES_PER_NETWORK_THREAD: usize = 2;
const KAFKA_NETWORK_THREADS: usize = 3;
const MAX_DEFAULT_NETWORK_THREADS: usize = 32;

/// The resources that the process may use.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Machine {
    pub(crate) cores: usize,
    pub(crate) open_files: usize,
    pub(crate) memory_bytes: Option<usize>,
}

impl Machine {
    /// Reads the limits of the process, its control group and the machine.
    pub(crate) fn detect() -> Machine {
        let open_files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        Machine {
            cores: thread::available_parallelism().unwrap_or(1),
            open_files: usize::try_from(open_files).unwrap_or(usize::MAX),
            memory_bytes: memory_limit(),
        }
    }
}

/// Raises the soft limit of open files to the maximum allowed. Many systems start programs with a soft limit of 1024.
pub(crate) fn raise_open_files() {
    let limit = getrlimit(Resource::Nofile);
    let current = platform::max_open_files(limit);
    if limit.current != current
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current, ..limit })
    {
        tracing::warn!("the limit of open files cannot be raised and stays at {:?}: {error}", limit.current);
    }
}

/// Warns of a low limit of open files, and rejects a limit with which the node cannot work.
pub(crate) fn check_open_files(is_combined: bool) -> Result<(), ConfigError> {
    let limit = Machine::detect().open_files;
    let remedy = format!("raise it to at least {OPEN_FILES_LOW} (ulimit -n, or LimitNOFILE with systemd)");
    if is_combined && limit < MIN_OPEN_FILES {
        return Err(ConfigError::Contradiction(format!(
            "the limit of {limit} open files is too low to start: {remedy}"
        )));
    }
    if limit < OPEN_FILES_LOW {
        tracing::warn!("the limit of {limit} open files may make this node reject clients and other nodes: {remedy}");
    }
    Ok(())
}

/// The settings of listeners and connections.
///
/// # Errors
/// A number is out of range, or an entry of `max.connections.per.ip.overrides` is malformed.
pub(crate) fn network(settings: &Settings, machine: Machine) -> Result<NetworkConfig, ConfigError> {
    let max_connections = max_connections(settings, machine)?;
    let memory = budgets(settings, machine.memory_bytes)?;
    let config = NetworkConfig {
        num_network_threads: match settings.given_number(node::NUM_NETWORK_THREADS)? {
            Some(given) => given,
            None => default_network_threads(settings, machine)?,
        },
        queued_max_bytes: memory.requests,
        receive_buffers_bytes: memory.receive_buffers,
        max_connections,
        reserved_for_brokers: RESERVED_FOR_BROKERS.min((machine.open_files / 16).max(1)),
        max_connections_per_ip: match settings.is_given(node::MAX_CONNECTIONS_PER_IP) {
            true => settings.number(node::MAX_CONNECTIONS_PER_IP)?,
            // Keeps a single address from using up all connections.
            false => max_connections.div_ceil(2),
        },
        is_per_ip_limit_derived: !settings.is_given(node::MAX_CONNECTIONS_PER_IP),
        max_connections_per_ip_overrides: overrides(settings)?,
        listeners: limits_of_listeners(settings)?,
        ..NetworkConfig::from_settings(settings)?
    };
    if config.max_connections_per_ip == 0
        && !config.is_per_ip_limit_derived
        && config.max_connections_per_ip_overrides.is_empty()
    {
        let expected = "at least 1, unless max.connections.per.ip.overrides allows an address to connect";
        return Err(settings.reject(node::MAX_CONNECTIONS_PER_IP, expected));
    }
    if config.num_network_threads.saturating_mul(FILES_PER_NETWORK_THREAD) > machine.open_files {
        let expected = format!("a number of threads that fits the limit of {} open files", machine.open_files);
        return Err(settings.reject(node::NUM_NETWORK_THREADS, expected));
    }
    Ok(config)
}

/// Network threads also handle requests and serve the streams of followers. More threads than cores would not be faster.
fn default_network_threads(settings: &Settings, machine: Machine) -> Result<usize, ConfigError> {
    let half_of_cores = (machine.cores / 2).min(MAX_DEFAULT_NETWORK_THREADS);
    Ok(KAFKA_NETWORK_THREADS.max(2 * replica_fetchers(settings, machine)?).max(half_of_cores).min(machine.cores))
}

/// Warns if `num.network.threads` gives a broker fewer cores than the default would. Kafka's sample file sets it to 3.
pub(crate) fn thread_warning(config: &ServerConfig) -> Option<String> {
    too_few_threads(&config.settings, Machine::detect()).filter(|_| config.roles.broker)
}

/// Leaves invalid values to [`network`], which rejects them.
fn too_few_threads(settings: &Settings, machine: Machine) -> Option<String> {
    let given: usize = settings.given_number(node::NUM_NETWORK_THREADS).ok()??;
    let default = default_network_threads(settings, machine).ok()?;
    (given < default).then(|| {
        format!(
            "num.network.threads={given} limits request handling to {given} of {} cores, because these threads also do \
             the work of Kafka's num.io.threads: remove the setting to use {default}",
            machine.cores
        )
    })
}

/// The number of replication streams from each leader, unless a dynamic setting overrides it.
///
/// # Errors
/// The setting is out of range.
pub(crate) fn replica_fetchers(settings: &Settings, machine: Machine) -> Result<usize, ConfigError> {
    let given: usize = settings.number(node::NUM_REPLICA_FETCHERS)?;
    Ok(if settings.is_given(node::NUM_REPLICA_FETCHERS) {
        given.min(node::MAX_REPLICA_FETCHERS)
    } else {
        (machine.cores / 4).clamp(1, 8)
    })
}

/// The number of writer threads per log directory, unless a dynamic setting overrides it.
///
/// # Errors
/// The setting is out of range.
pub(crate) fn io_threads(settings: &Settings, machine: Machine) -> Result<usize, ConfigError> {
    let given: Option<usize> = settings.given_number(node::NUM_IO_THREADS)?;
    Ok(given.unwrap_or(machine.cores / 2).clamp(1, node::MAX_IO_THREADS))
}

/// The number of threads that open each log directory's replicas at startup. These threads mostly wait for the disk,
/// and no other work competes with them at that time.
///
/// # Errors
/// The setting is out of range.
pub(crate) fn recovery_threads(settings: &Settings, machine: Machine) -> Result<usize, ConfigError> {
    Ok(settings.given_number(node::NUM_RECOVERY_THREADS_PER_DATA_DIR)?.unwrap_or(machine.cores.clamp(2, 16)))
}

/// The connection limit. It is at most half of the file descriptor limit, because logs and other files need the rest.
fn max_connections(settings: &Settings, machine: Machine) -> Result<usize, ConfigError> {
    let key = node::MAX_CONNECTIONS;
    let possible = (machine.open_files / 2).max(1);
    if !settings.is_given(key) {
        return Ok(MAX_CONNECTIONS.min(possible));
    }
    let wanted: usize = settings.number(key)?;
    // Kafka's default means "no limit", so no warning if the file sets it.
    if wanted > possible && wanted != i32::MAX as usize {
        tracing::warn!(
            "{key} is {possible} instead of {wanted}, because it cannot exceed half of the limit of open files: raise that limit"
        );
    }
    Ok(wanted.min(possible))
}

/// The per-listener limits (`listener.name.NAME.*`), by listener name.
fn limits_of_listeners(settings: &Settings) -> Result<HashMap<String, LimitsOfListener>, ConfigError> {
    let mut limits: HashMap<String, LimitsOfListener> = HashMap::new();
    for (key, _) in settings.keys() {
        if let Some((name, key)) = node::MAX_CONNECTIONS.listener_in(key) {
            limits.entry(name.to_owned()).or_default().max_connections = settings.number(&key)?;
        } else if let Some((name, key)) = node::MAX_CONNECTION_CREATION_RATE.listener_in(key) {
            limits.entry(name.to_owned()).or_default().max_connection_creation_rate = settings.number(&key)?;
        }
    }
    Ok(limits)
}

/// How many segment files all logs together keep open: an eighth of the file descriptor limit. The descriptors that
/// connections and segments leave are for indexes and checkpoints, which are open only briefly, for connections to
/// other nodes, and for everything else.
pub(crate) fn open_log_files(machine: Machine) -> usize {
    (machine.open_files / 8).max(MIN_OPEN_LOG_FILES)
}

/// The limits of the controller listener. They are higher on a node without a broker, which needs
/// no files for logs and clients.
pub(crate) fn controller_listener(machine: Machine, with_broker: bool) -> ListenerLimits {
    let possible = machine.open_files / if with_broker { 8 } else { 2 };
    ListenerLimits {
        max_connections: ListenerLimits::MAX_CONNECTIONS.min(possible.max(1)),
        ..ListenerLimits::default()
    }
}

/// Parses the `host:count` entries. A host name stands for all addresses that it resolves to.
fn overrides(settings: &Settings) -> Result<HashMap<IpAddr, usize>, ConfigError> {
    let key = node::MAX_CONNECTIONS_PER_IP_OVERRIDES;
    let reject = |entry: &str| settings.reject(key, format!("host:count, as in 127.0.0.1:200, not {entry}"));
    let mut limits = HashMap::new();
    for entry in settings.list(key) {
        let (host, count) = entry.rsplit_once(':').ok_or_else(|| reject(entry))?;
        let count: i32 = count.trim().parse().map_err(|_| reject(entry))?;
        let count = usize::try_from(count).map_err(|_| reject(entry))?;
        let host = host.trim().trim_start_matches('[').trim_end_matches(']');
        let addresses = (host, 0)
            .to_socket_addrs()
            .map_err(|error| settings.reject(key, format!("hosts that are known; {host} is not: {error}")))?;
        limits.extend(addresses.map(|address| (address.ip().to_canonical(), count)));
    }
    Ok(limits)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALL: Machine = Machine { cores: 2, open_files: 256, memory_bytes: Some(512 << 20) };
    const LARGE: Machine = Machine { cores: 64, open_files: 1 << 20, memory_bytes: Some(1 << 40) };

    fn with(pairs: &[(&str, &str)], machine: Machine) -> Result<NetworkConfig, ConfigError> {
        let pairs: Vec<(String, String)> = pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        network(&Settings::gather(None, &pairs, std::iter::empty())?.0, machine)
    }

    #[test]
    fn limits_are_derived_from_the_machine_by_default() {
        let small = with(&[], SMALL).unwrap();
        assert_eq!((small.max_connections, small.max_connections_per_ip), (128, 64));
        assert_eq!((small.queued_max_bytes, small.num_network_threads), (96 << 20, 2));
        let large = with(&[], LARGE).unwrap();
        assert_eq!((large.max_connections, large.max_connections_per_ip), (100_000, 50_000));
        assert_eq!((large.queued_max_bytes, large.num_network_threads), (512 << 20, 32));
    }

    #[test]
    fn kafkas_sample_thread_count_is_reported_only_where_the_default_is_higher() {
        let pairs = [("num.network.threads".to_owned(), "3".to_owned())];
        let warning =
            |pairs, machine| too_few_threads(&Settings::gather(None, pairs, std::iter::empty()).unwrap().0, machine);
        assert!(warning(&pairs[..], LARGE).unwrap().contains("3 of 64 cores"));
        assert_eq!([warning(&pairs, SMALL), warning(&[], LARGE)], [None, None]);
    }

    #[test]
    fn logs_get_an_eighth_of_the_open_files_and_at_least_sixteen() {
        assert_eq!([open_log_files(SMALL), open_log_files(LARGE)], [32, 1 << 17]);
        assert_eq!(open_log_files(Machine { open_files: 20, ..SMALL }), 16);
        assert!(open_log_files(Machine { open_files: usize::MAX, ..SMALL }) > 1 << 40);
    }

    #[test]
    fn connections_and_logs_leave_an_eighth_of_the_open_files_to_everything_else() {
        let alone = |machine| controller_listener(machine, false).max_connections;
        let beside_a_broker = |machine| controller_listener(machine, true).max_connections;
        assert_eq!((beside_a_broker(SMALL), alone(SMALL)), (32, 128));
        assert_eq!((beside_a_broker(LARGE), alone(LARGE)), (4096, 4096));
        assert_eq!(with(&[], LARGE).unwrap().reserved_for_brokers, 512);
        for open_files in [256, 1024, 4096, 65_536] {
            let machine = Machine { open_files, ..SMALL };
            let network = with(&[("max.connections", "2147483647")], machine).unwrap();
            let sockets = network.max_connections + network.reserved_for_brokers + beside_a_broker(machine);
            let taken = sockets + open_log_files(machine);
            assert!(taken <= open_files - open_files / 8, "{taken} of {open_files}");
        }
    }

    #[test]
    fn settings_override_the_derived_limits_up_to_half_of_the_open_files() {
        let pairs = [("max.connections", "1000"), ("max.connections.per.ip", "7"), ("queued.max.request.bytes", "99")];
        let given = with(&pairs, LARGE).unwrap();
        assert_eq!((given.max_connections, given.max_connections_per_ip, given.queued_max_bytes), (1000, 7, 99));
        assert_eq!(with(&pairs, SMALL).unwrap().max_connections, 128);
        assert_eq!(with(&[("max.connections", "2147483647")], SMALL).unwrap().max_connections, 128);
        let rate = with(&[("max.connection.creation.rate", "30")], LARGE).unwrap();
        assert_eq!(rate.max_connection_creation_rate, 30);
    }

    #[test]
    fn single_listeners_have_limits_of_their_own() {
        let pairs =
            [("listener.name.out.max.connections", "3"), ("listener.name.out.max.connection.creation.rate", "5")];
        let expected = LimitsOfListener { max_connections: 3, max_connection_creation_rate: 5 };
        assert_eq!(with(&pairs, LARGE).unwrap().listeners, [("out".to_owned(), expected)].into());
        assert!(with(&[("listener.name.out.max.connections", "-1")], LARGE).is_err());
    }

    #[test]
    fn limits_for_single_addresses_are_parsed_and_malformed_ones_rejected() {
        let key = "max.connections.per.ip.overrides";
        let limits = with(&[(key, "127.0.0.1:200, localhost:5,[::1]:7")], LARGE).unwrap();
        let of = |address: &str| limits.max_connections_per_ip_overrides.get(&address.parse().unwrap()).copied();
        assert_eq!((of("127.0.0.1"), of("::1")), (Some(5), Some(7)));
        for bad in ["127.0.0.1", "127.0.0.1:x", "127.0.0.1:-1", "no.such.host.invalid:3"] {
            assert!(with(&[(key, bad)], LARGE).is_err(), "{bad}");
        }
    }
}
