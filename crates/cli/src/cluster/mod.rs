//! `raftsman cluster`: a whole cluster on this machine, one process per node, for trying things
//! out.
//!
//! [`layout`] chooses each node's addresses and settings, [`Node`] is one process, [`readiness`]
//! says when the cluster serves, and [`supervisor`] restarts nodes and stops them all.
//! `raftsman demo` and [`temporary`] use the same parts.

mod closed;
mod guide;
mod layout;
mod node;
mod parent;
mod ports;
mod readiness;
mod supervisor;
mod temporary;

use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::kafka::key_value;
use raftsman_cli_support::output::{complain, program, say};
use raftsman_cli_support::signals::EndSignals;
use raftsman_client::{NewTopic, Security};
use raftsman_config::{ServerConfig, Warning};
use raftsman_net::listener::ListeningSocket;
use raftsman_types::shell_word;

use layout::NodeLayout;
pub use layout::{NodeLocation, bootstrap_servers, lay_out};
pub use node::Node;
pub use parent::die_with_parent;
pub use readiness::{NodeClients, pause_after};
pub use temporary::{fault, temporary_directory_of};

const DEFAULT_NODES: u16 = 3;
const DEFAULT_DIRECTORY: &str = "./raftsman-data";
const DEFAULT_PORT: &str = "9092";
/// How long to wait for the cluster to serve. Waiting longer would not help.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// The shortest pause between two checks of a cluster that is starting.
const LOOK_EVERY: Duration = Duration::from_millis(30);
/// The distance from a node's port for clients to its port for controllers.
const TO_CONTROLLER_PORTS: u16 = 1_000;
/// The distance from a node's console port to its port for clients. With the default ports, the
/// first node's console has the same port as that of a single node.
const FROM_CONSOLE_PORTS: u16 = 2_000;
/// With the default ports, the nodes' schema registries are at 8081, 8181 and 8281, and their REST proxies one port
/// higher. The ports right after 8082 are avoided, because Kafka Connect and other services usually use them.
const FROM_REGISTRY_PORT: u16 = 1_011;
const BETWEEN_REGISTRY_PORTS: u16 = 100;
/// Lower ports need privileges.
const FIRST_FREE_PORT: u16 = 1_024;

/// Run a cluster on this machine: one process per node, restarted when killed.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Number of nodes.
    #[arg(long, default_value_t = DEFAULT_NODES, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// Directory for the nodes' data and logs. An existing cluster in it is restarted.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIRECTORY)]
    dir: PathBuf,
    /// Client port of the first node. Other nodes use the following ports; controller ports are
    /// 1000 higher. With --temporary, free ports are the default, and this option fixes only the
    /// client ports.
    #[arg(default_value_if("temporary", "true", None))]
    #[arg(long, value_name = "PORT", default_value = DEFAULT_PORT)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=64_500))]
    base_port: Option<u16>,
    /// Override a setting on every node; may be repeated.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = key_value)]
    overrides: Vec<(String, String)>,
    /// Enable TLS, authentication and ACLs, and write admin credentials to the cluster's directory.
    #[arg(long)]
    secure: bool,
    /// Run a cluster for tests, on free ports and in a temporary directory.
    ///
    /// Prints one line of JSON when the cluster is ready. Then responds with one line of JSON to each
    /// line of standard input: kill ID, stop ID, pause ID, resume ID, start ID, leader TOPIC PARTITION,
    /// or status. The end of the input ends the cluster and removes its files. As a shell's
    /// background job, the cluster runs until SIGTERM.
    #[arg(long, conflicts_with = "dir")]
    temporary: bool,
    /// Create a topic in the temporary cluster; may be repeated.
    #[arg(long = "topic", value_name = "NAME[:PARTITIONS]", requires = "temporary", conflicts_with = "dir", value_parser = temporary::topic)]
    topics: Vec<NewTopic>,
    /// A setting of a topic that --topic creates; may be repeated.
    #[arg(long, value_name = "TOPIC:KEY=VALUE", requires = "topics", conflicts_with = "dir", value_parser = key_value)]
    topic_config: Vec<(String, String)>,
    /// The ID of the temporary cluster's first node.
    #[arg(long, value_name = "ID", default_value_t = 1, requires = "temporary", conflicts_with = "dir")]
    first_node_id: u16,
    /// Copy the nodes' logs to this directory when the temporary cluster ends.
    #[arg(long, value_name = "DIR", requires = "temporary", conflicts_with = "dir")]
    keep_logs: Option<PathBuf>,
    /// Run as the process that cleans up after a temporary cluster.
    #[arg(long, hide = true, exclusive = true)]
    janitor: bool,
    /// Run this command against the temporary cluster, with KAFKA_BOOTSTRAP_SERVERS and
    /// SCHEMA_REGISTRY_URL set, and exit with its exit code.
    #[arg(last = true, requires = "temporary", conflicts_with = "dir")]
    command: Vec<OsString>,
}

impl Arguments {
    fn first_port(&self) -> u16 {
        self.base_port.expect("--base-port has a default unless the cluster is temporary")
    }

    /// The flags that start the same cluster again. Overrides can hold secrets, and are omitted.
    fn restart_flags(&self) -> String {
        let flags = [
            (self.nodes != DEFAULT_NODES).then(|| format!(" --nodes {}", self.nodes)),
            (self.dir != Path::new(DEFAULT_DIRECTORY))
                .then(|| format!(" --dir {}", shell_word(&self.dir.to_string_lossy()))),
            self.base_port.filter(|port| DEFAULT_PORT.parse() != Ok(*port)).map(|port| format!(" --base-port {port}")),
            self.secure.then(|| " --secure".to_owned()),
        ];
        flags.into_iter().flatten().collect()
    }
}

/// Runs the cluster until Ctrl-C or SIGTERM. To be called on the main thread, outside of any runtime.
pub fn run(arguments: &Arguments, log_level: Option<&str>) -> ExitCode {
    if arguments.janitor {
        return temporary::run_janitor().map_or_else(|error| fail(&error.to_string()), |()| ExitCode::SUCCESS);
    }
    let running = async {
        if arguments.temporary {
            return temporary::run(arguments, log_level).await;
        }
        run_cluster(arguments).await.map(|()| ExitCode::SUCCESS)
    };
    match raftsman_env::runtime::run(running) {
        Ok(Ok(code)) => code,
        Ok(Err(error)) => fail(&error),
        Err(error) => fail(&format!("cannot start: {error}")),
    }
}

fn fail(error: &str) -> ExitCode {
    complain!("raftsman cluster: {error}");
    ExitCode::FAILURE
}

async fn run_cluster(arguments: &Arguments) -> Result<(), String> {
    let mut end = EndSignals::listen_without_timeout().map_err(|error| error.to_string())?;
    check_directory(&arguments.dir, usize::from(arguments.nodes))?;
    let _lock = lock_directory(arguments)?;
    closed::check_kind(&arguments.dir, arguments.secure)?;
    let mut layouts = lay_out(places(arguments), 1, &arguments.overrides);
    let security = if arguments.secure {
        closed::add_listeners(&mut layouts);
        // The client properties files contain the port, so check that the port is free before writing them.
        ports::check(&layouts)?;
        closed::prepare(&arguments.dir, &mut layouts, arguments.first_port())?
    } else {
        Security::Plaintext
    };
    check_settings(&layouts, arguments)?;
    ports::check(&layouts)?;
    // All directories are created first, because the next start counts them.
    for layout in &layouts {
        let directory = &layout.place.directory;
        std::fs::create_dir_all(directory)
            .map_err(|error| format!("{}: {error}; choose a writable directory with --dir", directory.display()))?;
    }
    let mut nodes: Vec<Node> = layouts.into_iter().map(Node::new).collect();
    let outcome = run_nodes(arguments, &mut nodes, &security, &mut end).await;
    let killed = supervisor::stop(&mut nodes).await.map_err(|error| format!("stopping the nodes: {error}"))?;
    if !killed.is_empty() {
        complain!("raftsman cluster: nodes {killed:?} did not stop in time and were killed; nothing is lost by that");
    }
    outcome
}

async fn run_nodes(
    arguments: &Arguments,
    nodes: &mut [Node],
    security: &Security,
    end: &mut EndSignals,
) -> Result<(), String> {
    let started = Instant::now();
    for node in nodes.iter_mut() {
        node.start().map_err(|error| error.to_string())?;
    }
    let controller = tokio::select! {
        ready = wait_until_ready(nodes, security, READY_WITHIN) => ready?,
        _ = end.received() => return Ok(()),
    };
    let shown: Vec<guide::NodeSummary> = nodes
        .iter()
        .map(|node| guide::NodeSummary {
            id: node.id(),
            address: node.layout().place.clients.to_string(),
            process_id: node.process_id(),
            registry: node.layout().registry().map(str::to_owned),
            proxy: node.layout().proxy().map(str::to_owned),
        })
        .collect();
    let console = nodes.iter().find_map(|node| node.layout().console());
    let secure = arguments.secure.then(|| closed::security_directory(&arguments.dir));
    let (took, secure) = (started.elapsed(), secure.as_deref());
    // A variable or a profile can send commands without an address to another cluster.
    let default_server =
        ClusterArguments::default().resolve().ok().and_then(|target| target.connection.bootstrap_server);
    let shell = guide::Shell { program: &program(), default_server: default_server.as_deref() };
    if let Some(notice) = raftsman_types::version::unoptimized_notice() {
        say!("{notice}");
    }
    say!("{}", guide::text(shell, &shown, controller, console, took, &arguments.dir, secure));
    supervisor::supervise(nodes, end).await.map_err(|error| format!("supervising the nodes: {error}"))?;
    let overrides = if arguments.overrides.is_empty() { "" } else { " Repeat the --override flags too." };
    say!("\nStopping; `{} cluster{}` restarts with the same data.{overrides}", program(), arguments.restart_flags());
    Ok(())
}

/// Waits until all nodes serve, and returns the active controller.
///
/// # Errors
/// The last log line of a node that ended, or what is still missing after `at_most`.
pub async fn wait_until_ready(nodes: &mut [Node], security: &Security, at_most: Duration) -> Result<i32, String> {
    let clients = NodeClients::new(nodes, security)?;
    let ready = wait_for(nodes, at_most, async || clients.check_ready().await).await?;
    ready.map_err(|missing| format!("the cluster does not serve after {} s: {missing}", at_most.as_secs()))
}

/// Repeats `check` until it succeeds or `at_most` has passed, and returns its last result.
///
/// # Errors
/// The last log line of a node that ended.
pub async fn wait_for<T>(
    nodes: &mut [Node],
    at_most: Duration,
    check: impl AsyncFn() -> Result<T, String>,
) -> Result<Result<T, String>, String> {
    let started = Instant::now();
    let mut checking = std::pin::pin!(async {
        loop {
            let checked = check().await;
            if checked.is_ok() || started.elapsed() >= at_most {
                return checked;
            }
            tokio::time::sleep(pause_after(started.elapsed(), LOOK_EVERY)).await;
        }
    });
    loop {
        check_alive(nodes)?;
        if let Ok(checked) = tokio::time::timeout(pause_after(started.elapsed(), LOOK_EVERY), &mut checking).await {
            return Ok(checked);
        }
    }
}

/// Checks that every node that was started still runs.
///
/// # Errors
/// The last log line of a node that ended.
pub fn check_alive(nodes: &mut [Node]) -> Result<(), String> {
    for node in nodes {
        if let Some(status) = node.take_exit().map_err(|error| format!("watching node {}: {error}", node.id()))? {
            let log = node.layout().log_file();
            return Err(format!("node {} ended ({status}): {} [log: {}]", node.id(), node.last_words(), log.display()));
        }
    }
    Ok(())
}

fn places(arguments: &Arguments) -> Vec<NodeLocation> {
    let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let registry_port = |i: u16| {
        let first = arguments.first_port().checked_sub(FROM_REGISTRY_PORT)?;
        Some(first.checked_add(BETWEEN_REGISTRY_PORTS * i)?).filter(|port| *port < arguments.first_port())
    };
    // Either all nodes get a registry or none does, because a port in use may belong to another registry that writes
    // `_schemas`.
    let has_registry = (0..arguments.nodes).all(|i| spare_port(registry_port(i)).is_some());
    (0..arguments.nodes)
        .map(|i| NodeLocation {
            clients: address(arguments.first_port() + i),
            controller: address(arguments.first_port() + TO_CONTROLLER_PORTS + i),
            console: spare_port((arguments.first_port() + i).checked_sub(FROM_CONSOLE_PORTS)).map(address),
            registry: registry_port(i).filter(|_| has_registry).map(address),
            proxy: spare_port(registry_port(i).map(|port| port + 1)).map(address),
            directory: arguments.dir.join(format!("node-{}", i + 1)),
        })
        .collect()
}

/// The port of a listener that the cluster can do without, unless something else listens there.
fn spare_port(port: Option<u16>) -> Option<u16> {
    let port = port.filter(|port| *port >= FIRST_FREE_PORT)?;
    ListeningSocket::bind_address((Ipv4Addr::LOCALHOST, port).into()).is_ok().then_some(port)
}

/// Rejects a directory whose cluster has another number of nodes, and one that `log.dirs` cannot name.
fn check_directory(directory: &Path, nodes: usize) -> Result<(), String> {
    let shown = directory.display();
    if directory.to_string_lossy().contains(',') {
        return Err(format!("--dir {shown}: the path of a data directory must not contain a comma"));
    }
    let there = (1..).take_while(|id| directory.join(format!("node-{id}")).is_dir()).count();
    if there != 0 && there != nodes {
        return Err(format!(
            "{shown} holds a cluster of {there} nodes, not of {nodes}: start it with --nodes {there}, or give \
             another directory with --dir"
        ));
    }
    Ok(())
}

/// Keeps a second `raftsman cluster` from overwriting the process IDs, logs and credentials of this one.
fn lock_directory(arguments: &Arguments) -> Result<File, String> {
    let (directory, port) = (arguments.dir.display(), arguments.first_port());
    let unusable = |error: std::io::Error| format!("{directory}: {error}; choose a writable directory with --dir");
    std::fs::create_dir_all(&arguments.dir).map_err(unusable)?;
    let file = File::create(arguments.dir.join(".cluster.lock")).map_err(unusable)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::Error(error)) => Err(unusable(error)),
        Err(TryLockError::WouldBlock) => Err(format!(
            "another `raftsman cluster` is already running in {directory}: use that cluster or stop it. A second \
             cluster needs its own --dir, and its own --base-port if {port} is in use"
        )),
    }
}

/// Checks the settings here, so that errors do not appear only in the nodes' logs.
fn check_settings(layouts: &[NodeLayout], arguments: &Arguments) -> Result<(), String> {
    let Some(first) = layouts.first() else { return Ok(()) };
    let (_, warnings) = ServerConfig::load(first.properties.as_deref(), &first.settings, std::iter::empty())
        .map_err(|error| error.to_string())?;
    let is_asked_for = |key: &str| arguments.overrides.iter().any(|(asked, _)| asked == key);
    for warning in warnings.iter().filter(|warning| warning.key().is_some_and(is_asked_for)) {
        // Test runners hide warnings, so the test would silently run without the setting.
        if arguments.temporary
            && let Warning::UnknownKey { key, similar, .. } = warning
        {
            let remedy = similar.map_or_else(|| "remove it".to_owned(), |similar| format!("did you mean {similar}?"));
            return Err(format!("unknown key {key} (--override); {remedy}"));
        }
        complain!("raftsman cluster: {warning}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;

    fn parse(words: &[&str]) -> Arguments {
        let command = Arguments::augment_args(clap::Command::new("cluster").no_binary_name(true));
        Arguments::from_arg_matches(&command.try_get_matches_from(words).unwrap()).unwrap()
    }

    #[test]
    fn the_restart_hint_repeats_the_flags() {
        assert_eq!(parse(&[]).restart_flags(), "");
        let arguments = parse(&["--nodes=1", "--dir=my data", "--base-port=19092", "--secure"]);
        assert_eq!(arguments.restart_flags(), " --nodes 1 --dir 'my data' --base-port 19092 --secure");
    }

    #[test]
    fn clients_count_up_from_the_base_port_and_controllers_above() {
        let arguments = parse(&["--nodes", "2", "--dir", "d"]);
        let places = places(&arguments);
        assert_eq!(places[1].clients, "127.0.0.1:9093".parse().unwrap());
        assert_eq!(places[1].controller, "127.0.0.1:10093".parse().unwrap());
        assert_eq!(places[1].directory, PathBuf::from("d/node-2"));
    }

    #[test]
    fn a_directory_is_used_by_one_cluster_at_a_time() {
        let home = tempfile::tempdir().unwrap();
        let at = |port| Arguments { dir: home.path().join("d"), base_port: Some(port), ..parse(&[]) };
        let first = lock_directory(&at(9092)).unwrap();
        assert!(lock_directory(&at(19_092)).unwrap_err().contains("already running"));
        drop(first);
        lock_directory(&at(19_092)).unwrap();
    }

    #[test]
    fn a_directory_with_another_number_of_nodes_is_rejected() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(check_directory(directory.path(), 3), Ok(()));
        for id in 1..=3 {
            std::fs::create_dir(directory.path().join(format!("node-{id}"))).unwrap();
        }
        assert_eq!(check_directory(directory.path(), 3), Ok(()));
        let error = check_directory(directory.path(), 5).unwrap_err();
        assert!(error.contains("cluster of 3 nodes") && error.contains("--nodes 3"), "{error}");
        assert!(check_directory(Path::new("a,b"), 3).is_err());
    }
}
