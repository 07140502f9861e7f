use std::path::{Path, PathBuf};

use raftsman_metadata::AuthorizerSettings;
use raftsman_settings::{Setting, node};

use super::console::ConsoleConfig;
use super::default_directory::default_directory;
use super::input::{ConfigError, Settings, Variables, Warning, is_container};
use super::listeners::{
    self, CONSOLE, Endpoint, ListenerMap, ListenerRoles, PROXY, REGISTRY, VoterAddress, parse_host_port,
};
use super::quorum::Quorum;
use super::rest::RestListener;
use super::{BearerToken, ProxyOptions};
use super::{authorizer, own_cluster, own_host};

/// The value of `process.roles`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Roles {
    pub broker: bool,
    pub controller: bool,
}

/// A node's configuration. Each setting has been validated, individually and in combination with the others.
#[derive(Debug, Clone)]
pub struct ServerConfig {
    pub roles: Roles,
    /// The directory of the temporary cluster that deletes this node's data. No setting changes it.
    pub temporary_cluster: Option<PathBuf>,
    /// From `node.id`, or the older `broker.id`.
    pub node_id: i32,
    pub listeners: ListenerMap,
    /// `None` if the node has no authorizer. `own_users` is still empty here, because the principals with which this
    /// node connects to other nodes are known only after its keys are read.
    pub authorizer: Option<AuthorizerSettings>,
    /// From `controller.quorum.voters`. If the configuration names no other controller, this node
    /// is the only voter.
    pub voters: Vec<VoterAddress>,
    /// From `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<(String, u16)>,
    /// From `log.dirs`, or the older `log.dir`.
    pub log_dirs: Vec<PathBuf>,
    /// From `metadata.log.dir`. If that is not set, the first of `log.dirs`.
    pub metadata_log_dir: PathBuf,
    /// Host and port of the HTTP health endpoint, from `health.listener`, which Kafka does not
    /// have.
    pub health_listener: Option<(String, u16)>,
    pub metrics_token: Option<BearerToken>,
    /// `None` if the node has no console.
    pub console: Option<ConsoleConfig>,
    /// `None` if the node serves no schema registry.
    pub registry: Option<RestListener>,
    /// `None` if the node serves no REST proxy.
    pub proxy: Option<(RestListener, ProxyOptions)>,
    /// From `offsets.topic.replication.factor`. The default is less than 3 in a cluster of one or two nodes.
    pub offsets_topic_replication_factor: i16,
    /// From `transaction.state.log.replication.factor`, with the same default.
    pub transactions_topic_replication_factor: i16,
    /// From `transaction.state.log.min.isr`. The default is capped at the replication factor.
    pub transactions_topic_min_insync_replicas: i32,
    /// From `group.initial.rebalance.delay.ms`. The default is 0 if this node is the only controller, because the
    /// first consumer should not wait for others that are unlikely to join.
    pub group_initial_rebalance_delay_ms: u64,
    /// All settings, including those that the other fields were read from.
    pub settings: Settings,
}

impl ServerConfig {
    /// Reads the file (if any), the environment and the overrides, in increasing order of precedence, and validates
    /// the result.
    ///
    /// # Errors
    /// The first invalid setting. The message is one line with the key, its value and the allowed values.
    pub fn load(
        path: Option<&Path>,
        overrides: &[(String, String)],
        env: impl Iterator<Item = (String, String)>,
    ) -> Result<(ServerConfig, Vec<Warning>), ConfigError> {
        let env: Variables = env.collect();
        let (settings, mut warnings) = Settings::gather(path, overrides, env.clone().into_iter())?;
        crate::misspellings::check(&settings)?;
        let config = ServerConfig::derive(settings, &env, &mut warnings)?;
        Ok((config, warnings))
    }

    fn derive(settings: Settings, env: &Variables, warnings: &mut Vec<Warning>) -> Result<ServerConfig, ConfigError> {
        let named = settings.list(node::PROCESS_ROLES);
        let roles = Roles { broker: named.contains(&"broker"), controller: named.contains(&"controller") };
        let node_id = node_id(&settings)?;
        let log_dirs = log_dirs(&settings, env, warnings)?;
        let metadata_log_dir = metadata_log_dir(&settings, &log_dirs)?;
        let wanted = ListenerRoles { broker: roles.broker, controller: roles.controller };
        let mut listeners = ListenerMap::derive(
            &settings,
            wanted,
            |is_requested| own_host::default_host(&settings, is_requested),
            warnings,
        )?;
        let authorizer = authorizer::derive(&settings, warnings)?;
        let own = listeners.controller.as_ref().zip(listeners.controller_advertised.as_ref());
        let quorum = Quorum::derive(&settings, node_id, roles.controller, own, &metadata_log_dir)?;
        own_host::name_listeners(&mut listeners, &settings, &quorum, node_id);
        if !is_container(env) {
            own_host::restrict_to_loopback(&mut listeners, &settings, &quorum);
        }
        let alone = matches!(quorum.voters.as_slice(), [only] if only.node_id == node_id) && roles.controller;
        let fitting =
            quorum.replication_factor(node_id, |host, port| own_host::is_own_controller(&listeners, host, port));
        let replication_factor = |key: Setting<i16>| settings.given_number(key).map(|given| given.unwrap_or(fitting));
        let offsets_topic_replication_factor = replication_factor(node::OFFSETS_TOPIC_REPLICATION_FACTOR)?;
        let transactions_topic_replication_factor = replication_factor(node::TRANSACTION_STATE_LOG_REPLICATION_FACTOR)?;
        let key = node::TRANSACTION_STATE_LOG_MIN_ISR;
        let min_insync_replicas: i32 = settings.number(key)?;
        let transactions_topic_min_insync_replicas = if settings.is_given(key) {
            min_insync_replicas
        } else {
            min_insync_replicas.min(i32::from(transactions_topic_replication_factor))
        };
        let key = node::GROUP_INITIAL_REBALANCE_DELAY_MS;
        let group_initial_rebalance_delay_ms =
            if alone && !settings.is_given(key) { 0 } else { settings.number(key)? };
        check_sessions(&settings)?;
        warnings.extend(own_cluster::check(&settings, alone, &log_dirs)?);
        listeners::check_effect(&settings, &listeners, warnings)?;
        warnings.extend(listeners::warnings(&settings, &listeners)?);
        let registry = RestListener::of_registry(&settings, &listeners, warnings)?;
        let proxy = RestListener::of_proxy(&settings, &listeners, warnings)?;
        let console = ConsoleConfig::derive(&settings, &listeners, authorizer.as_ref(), warnings)?;
        let config = ServerConfig {
            roles,
            temporary_cluster: None,
            node_id,
            listeners,
            authorizer,
            voters: quorum.voters,
            bootstrap_servers: quorum.bootstrap_servers,
            log_dirs,
            metadata_log_dir,
            health_listener: health_listener(&settings)?,
            metrics_token: metrics_token(&settings)?,
            console,
            registry,
            proxy,
            offsets_topic_replication_factor,
            transactions_topic_replication_factor,
            transactions_topic_min_insync_replicas,
            group_initial_rebalance_delay_ms,
            settings,
        };
        config.with_unauthenticated_listeners(warnings)
    }

    /// Reports the unauthenticated listeners of a node that otherwise requires authentication, in a warning and in
    /// the setting that `raftsman health` reads.
    fn with_unauthenticated_listeners(mut self, warnings: &mut Vec<Warning>) -> Result<ServerConfig, ConfigError> {
        let mut found = listeners::unauthenticated(&self.settings, &self.listeners, &self.controller_endpoints())?;
        let names = |found: &[Endpoint]| found.iter().map(ToString::to_string).collect::<Vec<_>>();
        if !found.is_empty() {
            warnings.push(Warning::Assumed(format!(
                "unauthenticated listeners on a node that otherwise requires authentication: {}; every client that \
                 reaches them is User:ANONYMOUS. Map them to SASL_SSL in listener.security.protocol.map, or restrict \
                 who can reach them (see `raftsman docs security`)",
                names(&found).join(", ")
            )));
        }
        // The HTTP listeners have warnings of their own.
        if listeners::is_secured(&self.settings, &self.listeners)? {
            let console = self.console.iter().map(|it| (CONSOLE, &it.host, it.port, it.needs_authentication));
            let rest = [(REGISTRY, self.registry.as_ref()), (PROXY, self.proxy.as_ref().map(|(it, _)| it))];
            let rest = rest
                .into_iter()
                .filter_map(|(name, it)| it.map(|it| (name, &it.host, it.port, it.needs_authentication)));
            let open = console.chain(rest).filter(|(.., needs_authentication)| !needs_authentication);
            found.extend(open.map(|(name, host, port, _)| Endpoint {
                name: name.to_owned(),
                host: host.clone(),
                port,
            }));
        }
        self.settings.report(node::UNAUTHENTICATED_LISTENERS, &names(&found));
        Ok(self)
    }

    /// Host and port of the voters, or of the bootstrap servers if no voters are configured.
    pub fn controller_endpoints(&self) -> Vec<(String, u16)> {
        if self.voters.is_empty() {
            return self.bootstrap_servers.clone();
        }
        self.voters.iter().map(|voter| (voter.host.clone(), voter.port)).collect()
    }

    /// The distinct data directories that this node's roles use.
    pub fn directories(&self) -> Vec<PathBuf> {
        let mut all = if self.roles.broker { self.log_dirs.clone() } else { Vec::new() };
        if self.roles.controller && !all.contains(&self.metadata_log_dir) {
            all.push(self.metadata_log_dir.clone());
        }
        all
    }

    /// The host that others use to connect to one of this node's Kafka listeners.
    pub fn host_of(&self, listener: &str) -> Option<&str> {
        let Some(of_controller) = self.listeners.controller_advertised.as_ref().filter(|l| l.name == listener) else {
            let mut secondary = self.listeners.secondary_controllers.iter().map(|(_, advertised)| advertised);
            let endpoint = self.advertised(listener).or_else(|| secondary.find(|it| it.name == listener));
            return endpoint.map(|endpoint| endpoint.host.as_str());
        };
        let as_voter = self.voters.iter().find(|voter| voter.node_id == self.node_id);
        Some(as_voter.map_or(&of_controller.host, |voter| &voter.host))
    }

    /// The advertised address of a broker listener.
    pub fn advertised(&self, listener: &str) -> Option<&Endpoint> {
        self.listeners.advertised.iter().find(|endpoint| endpoint.name == listener)
    }
}

fn node_id(settings: &Settings) -> Result<i32, ConfigError> {
    let (node, broker) = (settings.is_given(node::NODE_ID), settings.is_given(node::BROKER_ID));
    if node && broker && settings.raw(node::NODE_ID) != settings.raw(node::BROKER_ID) {
        return Err(ConfigError::Contradiction(
            "node.id and broker.id are both set and differ: keep node.id".to_owned(),
        ));
    }
    let names_controllers = settings.is_given(node::CONTROLLER_QUORUM_VOTERS)
        || settings.is_given(node::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS);
    match (node, broker) {
        (true, _) => settings.number(node::NODE_ID),
        (false, true) => match settings.number(node::BROKER_ID)? {
            id if id >= 0 => Ok(id),
            _ => Err(settings.reject(node::BROKER_ID, "an integer, 0 or more")),
        },
        (false, false) if names_controllers => Err(ConfigError::Missing {
            key: node::NODE_ID.name(),
            why: "each node of a cluster needs its own number, 0 or more".to_owned(),
        }),
        (false, false) => settings.number(node::NODE_ID),
    }
}

fn log_dirs(settings: &Settings, env: &Variables, warnings: &mut Vec<Warning>) -> Result<Vec<PathBuf>, ConfigError> {
    let key = if settings.is_given(node::LOG_DIRS) { node::LOG_DIRS } else { node::LOG_DIR };
    if !settings.is_given(key) {
        return Ok(vec![default_directory(settings, env, warnings)?]);
    }
    let dirs = settings.list(key).into_iter().map(|path| local_path(settings, key, path));
    let dirs = dirs.collect::<Result<Vec<PathBuf>, ConfigError>>()?;
    if dirs.is_empty() {
        return Err(settings.reject(key, "at least one directory"));
    }
    match (1..dirs.len()).find(|i| dirs[..*i].contains(&dirs[*i])) {
        Some(i) => Err(settings.reject(key, format!("each directory once; {} is listed twice", dirs[i].display()))),
        None => Ok(dirs),
    }
}

fn metadata_log_dir(settings: &Settings, log_dirs: &[PathBuf]) -> Result<PathBuf, ConfigError> {
    let key = node::METADATA_LOG_DIR;
    settings.text(key).map_or_else(|| Ok(log_dirs[0].clone()), |path| local_path(settings, key, path))
}

/// Rejects Windows paths on other systems, where they would name a directory like `C:kafkadata` below
/// the working directory.
fn local_path<T>(settings: &Settings, key: Setting<T>, path: &str) -> Result<PathBuf, ConfigError> {
    let has_drive = path.as_bytes().first().is_some_and(u8::is_ascii_alphabetic) && path[1..].starts_with(':');
    // In a properties file, a backslash and the next letter may have become a control character.
    if !cfg!(windows) && (has_drive || path.contains(char::is_control)) {
        let allowed = "a local directory, as in /var/lib/raftsman, and not a Windows path (WSL has C: at /mnt/c)";
        return Err(settings.reject(key, allowed));
    }
    Ok(PathBuf::from(path))
}

fn check_sessions(settings: &Settings) -> Result<(), ConfigError> {
    let heartbeat: i64 = settings.number(node::BROKER_HEARTBEAT_INTERVAL_MS)?;
    let session: i64 = settings.number(node::BROKER_SESSION_TIMEOUT_MS)?;
    if heartbeat < 1 {
        return Err(settings.reject(node::BROKER_HEARTBEAT_INTERVAL_MS, "an integer, 1 or more"));
    }
    // Kafka's rule, which keeps one lost heartbeat from expiring the session.
    if session < heartbeat * 2 {
        let allowed = format!("twice broker.heartbeat.interval.ms ({heartbeat}) or more");
        return Err(settings.reject(node::BROKER_SESSION_TIMEOUT_MS, allowed));
    }
    Ok(())
}

/// An empty token fails startup, because it usually comes from a secret that is missing.
fn metrics_token(settings: &Settings) -> Result<Option<BearerToken>, ConfigError> {
    let key = node::METRICS_BEARER_TOKEN;
    match settings.as_written(key.name()).map(str::trim) {
        None => Ok(None),
        Some(token) if !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic()) => {
            Ok(Some(BearerToken::new(token)))
        }
        Some(_) => Err(ConfigError::Contradiction(format!(
            "{key} is empty or has characters that an HTTP header cannot hold: set letters and digits, or remove it"
        ))),
    }
}

fn health_listener(settings: &Settings) -> Result<Option<(String, u16)>, ConfigError> {
    let key = node::HEALTH_LISTENER;
    let Some(text) = settings.text(key) else { return Ok(None) };
    parse_host_port(text).map(Some).ok_or_else(|| settings.reject(key, "host:port, as in 127.0.0.1:8080"))
}
