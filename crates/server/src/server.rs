use std::net::SocketAddr;
use std::sync::Arc;

use raftsman_broker::config::{MemoryBudgets, NodeServices};
use raftsman_broker::faults::FaultFile;
use raftsman_broker::{BoundListener, Broker, BrokerConfig, BrokerHandle};
use raftsman_conditions::NodeConditions;
use raftsman_config::{CONSOLE, PROXY, REGISTRY, ServerConfig, is_https, join_host_port};
use raftsman_controller::{Controller, ControllerHandle};
use raftsman_env::random::random;
use raftsman_env::thread::JoinHandle;
use raftsman_http::Status;
use raftsman_metadata::MetadataImage;
use raftsman_net::OptionalCalls;
use tokio::sync::{oneshot, watch};

use crate::bind::{BindError, bind, bind_ipv6_loopback};
use crate::directories::{Directories, DirectoriesError, used_directories};
use crate::memory::{check_budgets, memory_limit};
use crate::network::{check_open_files, raise_open_files, thread_warning};
use crate::node_security::NodeSecurity;
use crate::remote::remote_config;
use crate::self_check::AdvertisedAddress;
use crate::start_error::StartError;
use crate::supervisor::Supervisor;
use crate::takeover::FromKafka;
use crate::wiring::{broker_config, controller_config, node_services, replica_config};
use crate::{console, kafka_clients, rest};

pub struct Server;

/// A running node. Dropping the handle stops the node without moving its leaderships first.
#[derive(Debug)]
pub struct ServerHandle {
    addresses: Vec<(String, SocketAddr)>,
    status: watch::Receiver<Status>,
    metadata: Option<watch::Receiver<Arc<MetadataImage>>>,
    stop: Option<oneshot::Sender<bool>>,
    thread: Option<JoinHandle<()>>,
}

impl Server {
    /// Starts a node: binds its listeners unless `bound` provides them, prepares its directories, and starts its
    /// controller and broker. The node then forms or joins its cluster automatically. See
    /// [`ServerHandle::wait_ready`].
    ///
    /// Blocks while logs are recovered, and on Kafka's directories until all nodes have agreed on the
    /// takeover. Must not be called in an asynchronous runtime.
    ///
    /// # Errors
    /// After an error nothing is left running.
    pub fn start(mut config: ServerConfig, bound: Option<Vec<BoundListener>>) -> Result<ServerHandle, StartError> {
        raise_open_files();
        // Probe now, while a fork is cheap and copies no file lock.
        OptionalCalls::allowed();
        check_open_files(config.roles.broker && config.roles.controller)?;
        thread_warning(&config).inspect(|warning| tracing::warn!("{warning}"));
        // `check_settings` and `check_machine` repeat each step below that can reject a setting.
        let remote = remote_config(&config)?;
        // This precedes binding, so that a running Kafka is reported as the cause instead of a port in use.
        let from_kafka = FromKafka::find(&config)?;
        let mut sockets = match bound {
            Some(bound) => bound,
            None => bind_all(&config)?,
        };
        let addresses = sockets
            .iter()
            .map(|socket| Ok((socket.name.to_string(), socket.listener.local_addr()?)))
            .collect::<Result<Vec<_>, std::io::Error>>()?;
        sockets.extend(bind_ipv6_loopback(&config.listeners, &sockets));
        fill_in_controller_port(&mut config, &addresses);
        if let Some(from_kafka) = from_kafka {
            let is_controllers = |name: &str| config.listeners.controller.as_ref().is_some_and(|it| it.name == name);
            let socket = sockets.iter().find(|socket| is_controllers(&socket.name));
            from_kafka.complete(&mut config, socket.map(|socket| socket.listener.try_clone()).transpose()?)?;
        }
        let security = NodeSecurity::load(&config)?;
        let conditions = NodeConditions::default();
        crate::mount_points::warn_of_empty_start(&conditions, &config);
        let mut directories = prepare_directories(&config)?;
        crate::heap::start_trimming();
        let controller = start_controller(&config, &security, &directories, &conditions, &mut sockets)?;
        let broker = match config.roles.broker {
            true => {
                let services = NodeServices { remote, ..node_services(&config, &security, &conditions) };
                Some(start_broker(&config, &security, services, &mut directories, sockets)?)
            }
            false => None,
        };
        let console = broker.as_ref().and_then(|broker| console::start(&config, &security, broker));
        let registry = broker.as_ref().and_then(|broker| rest::start_registry(&config, &security, broker));
        let proxy = broker.as_ref().and_then(|broker| rest::start_proxy(&config, &security, broker));
        let advertised = advertised_addresses(&config, &addresses);
        let http = [&console, &registry, &proxy].map(|thread| thread.as_ref().map(|thread| thread.address));
        tracing::info!("{}", start_line(&config, &addresses, &advertised, &directories, http));
        raftsman_types::version::unoptimized_notice().inspect(|notice| tracing::info!("{notice}"));
        let (stop, stopped) = oneshot::channel();
        let (status_sender, status) = watch::channel(Status::default());
        let metadata = broker.as_ref().map(|broker| broker.state().metadata.subscribe());
        let supervisor = Supervisor {
            controller,
            broker,
            http: [console, registry, proxy],
            directories,
            config,
            security,
            advertised,
            conditions,
            status: status_sender,
            last_backup_ms: Arc::default(),
        };
        let thread = supervisor.start(stopped)?;
        Ok(ServerHandle { addresses, status, metadata, stop: Some(stop), thread: Some(thread) })
    }
}

fn start_broker(
    config: &ServerConfig,
    security: &NodeSecurity,
    services: NodeServices,
    directories: &mut Directories,
    sockets: Vec<BoundListener>,
) -> Result<BrokerHandle, StartError> {
    let locked = directories.take_locked(&config.log_dirs);
    let broker = broker_config(config, security, directories.cluster_id())?;
    let broker = BrokerConfig { has_joined: directories.earlier_life().is_some(), ..broker };
    let replicas = replica_config(&config.settings, &broker)?;
    let faults = config.temporary_cluster.as_deref().map(FaultFile::in_directory);
    let services = NodeServices { zero_copy: directories.zero_copy.clone(), faults, ..services };
    check_budgets(config, &broker.memory);
    raftsman_http::limit_memory(&broker.memory);
    Ok(Broker::start(broker, replicas, services, locked, sockets)?)
}

fn prepare_directories(config: &ServerConfig) -> Result<Directories, DirectoriesError> {
    let (log_dirs, metadata_log_dir) = used_directories(config)?;
    let directories = Directories::prepare(log_dirs, metadata_log_dir, config.node_id, random)?;
    if config.settings.flag(raftsman_settings::node::FETCH_ZERO_COPY_ENABLE)
        && OptionalCalls::allowed().query_page_cache
    {
        directories.enable_zero_copy(MemoryBudgets::within(memory_limit()).pinned_pages);
    }
    Ok(directories)
}

fn bind_all(config: &ServerConfig) -> Result<Vec<BoundListener>, BindError> {
    let mut all: Vec<_> = config.listeners.broker.iter().chain(config.listeners.controllers()).collect();
    // Wildcards come last, so that they leave IPv6 to a listener that has the same port there.
    all.sort_by_key(|endpoint| endpoint.is_wildcard());
    all.into_iter()
        .map(|it| Ok(BoundListener { name: Arc::from(it.name.as_str()), listener: bind(&config.listeners, it)? }))
        .collect()
}

/// Replaces port 0 of the controller listener by the port that was bound, also in the list of
/// voters. Only a node that is the only controller can have port 0 there, because no other node
/// could know the port.
fn fill_in_controller_port(config: &mut ServerConfig, addresses: &[(String, SocketAddr)]) {
    let port_of = |name: &str| addresses.iter().find(|(n, _)| n == name).map(|(_, address)| address.port());
    let node_id = config.node_id;
    if let Some(advertised) = config.listeners.controller_advertised.as_mut().filter(|a| a.port == 0) {
        advertised.port = port_of(&advertised.name).unwrap_or(0);
        let own = config.voters.iter_mut().filter(|voter| voter.node_id == node_id && voter.port == 0);
        own.for_each(|voter| voter.port = advertised.port);
    }
}

fn start_controller(
    config: &ServerConfig,
    security: &NodeSecurity,
    directories: &Directories,
    conditions: &NodeConditions,
    sockets: &mut Vec<BoundListener>,
) -> Result<Option<ControllerHandle>, StartError> {
    let Some(endpoint) = &config.listeners.controller else { return Ok(None) };
    let Some(at) = sockets.iter().position(|socket| *socket.name == *endpoint.name) else {
        return Err(raftsman_broker::StartError::Listener(Arc::from(endpoint.name.as_str())).into());
    };
    let listener = sockets.remove(at).listener;
    let is_secondary = |socket: &mut BoundListener| config.listeners.controllers().any(|it| *it.name == *socket.name);
    let secondary =
        sockets.extract_if(.., is_secondary).filter(|it| security.listeners.contains_key(&*it.name)).collect();
    let mut controller = controller_config(config, security, directories)?;
    controller.reclaim = Some(crate::reclaim::of(config, &controller, directories.cluster_id()));
    let clients = kafka_clients::start(
        config,
        security,
        conditions,
        directories.cluster_id(),
        &endpoint.name,
        listener.local_addr()?,
        secondary,
    )?;
    let threads = clients.threads.clone();
    crate::conditions::connections::watch(conditions, config.node_id, &threads);
    Ok(Some(Controller::start(controller, listener, Some(clients)).inspect_err(|_| threads.stop())?))
}

fn advertised_addresses(config: &ServerConfig, addresses: &[(String, SocketAddr)]) -> Vec<AdvertisedAddress> {
    let advertised = addresses.iter().filter_map(|(name, address)| Some((config.advertised(name)?, address)));
    advertised
        .map(|(endpoint, address)| AdvertisedAddress {
            listener: endpoint.name.clone(),
            host: endpoint.host.clone(),
            port: if endpoint.port == 0 { address.port() } else { endpoint.port },
        })
        .collect()
}

/// The startup log line: where the node listens, what it advertises and where its data is. A wrong advertised
/// address is the most common problem of new users.
fn start_line(
    config: &ServerConfig,
    addresses: &[(String, SocketAddr)],
    advertised: &[AdvertisedAddress],
    directories: &Directories,
    [console, registry, proxy]: [Option<SocketAddr>; 3],
) -> String {
    let listeners = addresses.iter().map(|(name, address)| {
        match advertised.iter().find(|advertised| advertised.listener == *name) {
            Some(AdvertisedAddress { port, .. }) if config.listeners.automatic_hosts.contains_key(name) => {
                format!("{name} on {address}, local clients will be told to connect to localhost:{port}")
            }
            Some(AdvertisedAddress { host, port, .. }) => {
                format!("{name} on {address}, clients will be told to connect to {}", join_host_port(host, *port))
            }
            None => format!("{name} on {address}"),
        }
    });
    let usable = config.directories().into_iter().filter(|directory| !directories.failed().contains(directory));
    let data = usable.map(|directory| {
        format!(
            "data in {}{}",
            directory.display(),
            if directories.is_new(&directory) { " (newly formatted)" } else { "" }
        )
    });
    let url = |name, address: SocketAddr| {
        format!("{}://{address}", if is_https(&config.settings, &config.listeners, name) { "https" } else { "http" })
    };
    let registry = registry.map(|address| format!("schema registry at {}", url(REGISTRY, address)));
    let proxy = proxy.map(|address| format!("HTTP proxy at {}", url(PROXY, address)));
    let console = match (console, &config.console) {
        (Some(address), _) => Some(format!("console at {}", url(CONSOLE, address))),
        (None, Some(wanted)) => Some(format!("no console, port {} of console.listener cannot be opened", wanted.port)),
        (None, None) => None,
    };
    let parts: Vec<String> = listeners.chain(data).chain(registry).chain(proxy).chain(console).collect();
    format!("node {} starts, version {}: {}", config.node_id, raftsman_types::version::with_commit(), parts.join("; "))
}

impl ServerHandle {
    /// The address that the listener of this name is bound to.
    pub fn client_address(&self, listener: &str) -> Option<SocketAddr> {
        self.addresses.iter().find(|(name, _)| name == listener).map(|(_, address)| *address)
    }

    /// The broker's copy of the cluster metadata. `None` if the node has no broker.
    pub fn watch_metadata(&self) -> Option<watch::Receiver<Arc<MetadataImage>>> {
        self.metadata.clone()
    }

    pub fn watch_status(&self) -> watch::Receiver<Status> {
        self.status.clone()
    }

    /// Waits until the node serves clients or, if it has no broker, until it belongs to a cluster.
    ///
    /// # Errors
    /// The reason why the node failed before that.
    pub async fn wait_ready(&self) -> Result<(), String> {
        let mut status = self.status.clone();
        match status.wait_for(|status| status.is_ready || status.failure.is_some()).await {
            Ok(status) => status.failure.clone().map_or(Ok(()), Err),
            Err(_) => Err("the node was stopped".to_owned()),
        }
    }

    /// Waits until the node fails or is stopped, and returns the reason.
    pub async fn wait_failed(&self) -> String {
        let mut status = self.status.clone();
        match status.wait_for(|status| status.failure.is_some()).await {
            Ok(status) => status.failure.clone().unwrap_or_default(),
            Err(_) => "the node was stopped".to_owned(),
        }
    }

    /// Stops the broker and then the controller. If `controlled`, the broker's leaderships move to
    /// other brokers first. Blocks until everything is closed. Must not be called in an
    /// asynchronous runtime.
    pub fn shutdown(mut self, controlled: bool) {
        self.stop_and_join(controlled);
    }

    fn stop_and_join(&mut self, controlled: bool) {
        if let Some(stop) = self.stop.take() {
            // This fails if the supervisor has already ended after a failure.
            let _ = stop.send(controlled);
        }
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!(
                "the node's supervisor thread has panicked: its logs may need recovery at the next startup"
            );
        }
    }
}

impl Drop for ServerHandle {
    fn drop(&mut self) {
        self.stop_and_join(false);
    }
}
