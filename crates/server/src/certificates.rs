//! Certificate rotation: reloads a node's keystores and truststores, and warns about certificates
//! that will be rejected.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::cluster::MetadataCache;
use raftsman_broker::config::{Stores, altered_stores};
use raftsman_conditions::table::{CERTIFICATE_NOT_LOADED, RESTART_LOCKOUT};
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_config::{CONSOLE, ConfigError, HEALTH, ServerConfig, tls_settings};
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{Instant, system_time, timeout};
use raftsman_net::{ClientAuth, ClientTls, ServerTls, TlsSettings};
use raftsman_settings::listener;
use raftsman_types::BrokerId;

use crate::conditions::certificates::{self, CertificateUse, Peers};

/// How often files are checked for changes. Dynamic settings apply immediately.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// How long unusable stores are tolerated, because a key and its certificate may be replaced one after the other.
const RELOAD_GRACE: Duration = Duration::from_secs(5);
/// How often the static stores are compared with the dynamic ones, whose files can change too.
const LOCKOUT_INTERVAL: Duration = Duration::from_secs(15);

/// All of a node's TLS configurations, for listeners and for outgoing connections.
#[derive(Clone, Default)]
pub(crate) struct Certificates {
    uses: Vec<TlsUsage>,
    /// The controller's metadata, once it has caught up. A node without a broker reads its dynamic stores from it.
    pub controller_metadata: MetadataCache,
}

#[derive(Clone)]
struct TlsUsage {
    listener: String,
    settings: TlsSettings,
    side: Side,
    peers: Peers,
    /// Why the dynamic settings cannot replace `settings`.
    rejection: Option<String>,
}

#[derive(Clone)]
enum Side {
    /// A listener, with the host names that others use to connect to it.
    Server(Arc<ServerTls>, Vec<String>),
    Client(Arc<ClientTls>),
}

impl Certificates {
    /// Loads the TLS stores of one of this node's listeners.
    pub fn serve(&mut self, config: &ServerConfig, name: &str) -> Result<Arc<ServerTls>, ConfigError> {
        let settings = tls_settings(&config.settings, &config.listeners, name, &BTreeMap::new())?;
        let tls = ServerTls::new(&format!("listener {name}"), settings.clone()).map_err(|why| rejected(name, why))?;
        tls.set_current(settings.client_auth() == ClientAuth::None);
        let (tls, hosts) = (Arc::new(tls), config.host_of(name).map(str::to_owned).into_iter().collect());
        let peers = match name {
            CONSOLE | HEALTH => Peers::Optional,
            _ if name == config.listeners.of_controllers => Peers::Nodes,
            _ => Peers::Applications,
        };
        let side = Side::Server(tls.clone(), hosts);
        self.uses.push(TlsUsage { listener: name.to_owned(), settings, side, peers, rejection: None });
        Ok(tls)
    }

    /// Loads the TLS stores with which this node connects to the named listener of other nodes.
    pub fn dial(&mut self, config: &ServerConfig, name: &str) -> Result<Arc<ClientTls>, ConfigError> {
        let settings = tls_settings(&config.settings, &config.listeners, name, &BTreeMap::new())?;
        let tls = ClientTls::new(&format!("connections to listener {name}"), settings.clone());
        let tls = Arc::new(tls.map_err(|why| rejected(name, why))?);
        // Only the other nodes' settings decide whether they request this certificate. This node's own settings are
        // used as an estimate, because the nodes probably have the same settings.
        let peers = if settings.client_auth() == ClientAuth::None { Peers::Optional } else { Peers::Nodes };
        let side = Side::Client(tls.clone());
        self.uses.push(TlsUsage { listener: name.to_owned(), settings, side, peers, rejection: None });
        Ok(tls)
    }

    /// The user in this node's own certificate, if the listener requests client certificates.
    pub fn own_user(&self, name: &str) -> Option<String> {
        self.uses.iter().find_map(|used| match &used.side {
            Side::Server(tls, _) if used.listener == name && used.settings.client_auth() != ClientAuth::None => {
                tls.own_principal()
            }
            _ => None,
        })
    }

    /// The listeners with TLS, by name.
    pub fn served(&self) -> Vec<(String, Arc<ServerTls>)> {
        let served = self.uses.iter().filter_map(|used| match &used.side {
            Side::Server(tls, _) => Some((used.listener.clone(), tls.clone())),
            Side::Client(_) => None,
        });
        served.collect()
    }

    /// Returns conditions for the certificates in use that are invalid or will expire soon.
    pub fn conditions(&self, node: i32) -> Vec<Condition> {
        let uses = self.uses.iter().map(|used| {
            let path = match &used.side {
                Side::Server(tls, _) => tls.validities(),
                Side::Client(tls) => tls.validities(),
            };
            CertificateUse { name: used.name(), peers: used.peers, path }
        });
        certificates::conditions(node, &Vec::from_iter(uses), system_time())
    }

    /// Reports each listener's failed reload once, although a node may both serve the listener and connect to it.
    fn report_reloads(&self, node: i32, conditions: &NodeConditions) {
        for TlsUsage { listener, .. } in &self.uses {
            let mut uses = self.uses.iter().filter(|used| used.listener == *listener);
            let Some(error) = uses.find_map(TlsUsage::reload_failure) else {
                conditions.clear(&CERTIFICATE_NOT_LOADED, listener);
                continue;
            };
            let message = format!("node {node} keeps its old certificates for listener {listener}: {error}");
            conditions.raise_after(RELOAD_GRACE, listener, Condition::new(&CERTIFICATE_NOT_LOADED, message));
        }
    }

    /// Returns a validator for dynamic changes to the keystores and truststores.
    pub fn stores(&self, config: &ServerConfig) -> Arc<dyn Stores> {
        Arc::new(ServedStores { config: config.clone(), uses: self.uses.clone() })
    }

    /// Reloads keys and certificates when their files or the node's dynamic settings change. Returns
    /// immediately if the node has no TLS, and otherwise only when its runtime shuts down.
    ///
    /// # Errors
    /// The initial metadata replaces a truststore with an unusable one.
    pub async fn keep_current(
        mut self,
        config: ServerConfig,
        metadata: MetadataCache,
        conditions: NodeConditions,
    ) -> Result<(), String> {
        let mut lockout = LockoutCheck::default();
        let (mut applied, mut warned) = (None, None::<Instant>);
        while !self.uses.is_empty() {
            let is_due = warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
            if is_due {
                warned = Some(Instant::now());
            }
            let (node, reported) = (config.node_id, conditions.clone());
            let checking = spawn_blocking(move || {
                self.uses.iter().for_each(|used| used.check(is_due));
                self.report_reloads(node, &reported);
                self
            });
            let Ok(checked) = checking.await else { break };
            self = checked;
            let altering = next_altered(&metadata, BrokerId(config.node_id), applied.as_ref());
            if let Ok(altered) = timeout(CHECK_INTERVAL, altering).await {
                self.alter(&config, &altered);
                if applied.is_none() {
                    self.uses.iter().try_for_each(|used| used.activate(&config, &altered))?;
                }
                lockout.checked_at = None;
                applied = Some(altered);
            }
            if let Some(altered) = &applied {
                lockout.run_if_due(&config, altered, &conditions).await;
            }
        }
        Ok(())
    }

    /// Logs the certificate warnings that a starting node would log.
    pub fn warn(&self) {
        self.uses.iter().for_each(|used| used.check(true));
    }

    /// Checks that a listener's dynamic stores can replace the static ones.
    pub fn check_replacement(
        &self,
        config: &ServerConfig,
        name: &str,
        altered: &BTreeMap<String, String>,
    ) -> Result<(), ConfigError> {
        self.uses
            .iter()
            .filter(|used| used.listener == name)
            .try_for_each(|used| used.check_replacement(config, altered))
    }

    /// Waits until every listener has the truststore that the metadata names.
    pub async fn wait_until_current(&self) {
        for (_, tls) in self.served() {
            tls.wait_until_current().await;
        }
    }

    fn alter(&mut self, config: &ServerConfig, altered: &BTreeMap<String, String>) {
        for used in &mut self.uses {
            match tls_settings(&config.settings, &config.listeners, &used.listener, altered) {
                Ok(settings) => {
                    used.settings = settings;
                    used.rejection = None;
                }
                Err(error) => {
                    tracing::error!("cannot apply the dynamic TLS settings on this node: {error}");
                    used.rejection = Some(error.to_string());
                }
            }
        }
    }
}

/// Reports the result of [`restart_lockout`].
#[derive(Default)]
struct LockoutCheck {
    checked_at: Option<Instant>,
    is_logged: bool,
}

impl LockoutCheck {
    async fn run_if_due(
        &mut self,
        config: &ServerConfig,
        altered: &BTreeMap<String, String>,
        conditions: &NodeConditions,
    ) {
        if self.checked_at.is_some_and(|at| altered.is_empty() || at.elapsed() < LOCKOUT_INTERVAL) {
            return;
        }
        self.checked_at = Some(Instant::now());
        let (node, config, altered) = (config.node_id, config.clone(), altered.clone());
        let Ok(warning) = spawn_blocking(move || restart_lockout(&config, &altered)).await else { return };
        let was_logged = std::mem::replace(&mut self.is_logged, warning.is_some());
        let Some(warning) = warning else { return conditions.clear(&RESTART_LOCKOUT, "") };
        if !was_logged {
            tracing::warn!("{warning}");
        }
        conditions.raise("", Condition::new(&RESTART_LOCKOUT, format!("the certificates of node {node}, {warning}")));
    }
}

/// Waits for metadata whose dynamic stores differ from `applied`, and returns those stores.
async fn next_altered(
    metadata: &MetadataCache,
    broker: BrokerId,
    applied: Option<&BTreeMap<String, String>>,
) -> BTreeMap<String, String> {
    let mut images = metadata.subscribe();
    loop {
        let image = images.borrow_and_update().clone();
        let altered = altered_stores(&image, broker);
        if image.version > 0 && Some(&altered) != applied {
            return altered;
        }
        if images.changed().await.is_err() {
            break;
        }
    }
    std::future::pending().await
}

/// Returns a warning if the node could not rejoin the quorum after a restart. A node connects to the quorum with
/// its static stores, before it knows its dynamic ones.
pub(crate) fn restart_lockout(config: &ServerConfig, altered: &BTreeMap<String, String>) -> Option<String> {
    let (name, none) = (&config.listeners.of_controllers, BTreeMap::new());
    let with = |altered| tls_settings(&config.settings, &config.listeners, name, altered).ok();
    let error = with(altered)?.locks_out(&with(&none)?)?;
    Some(format!(
        "listener {name}: write the stores that were set with kafka-configs into server.properties too, or this node \
         cannot rejoin the quorum after a restart ({error})"
    ))
}

impl TlsUsage {
    fn name(&self) -> String {
        match self.side {
            Side::Server(..) => format!("listener {}", self.listener),
            Side::Client(_) => format!("connections to {}", self.listener),
        }
    }

    fn reload_failure(&self) -> Option<String> {
        let failure = match &self.side {
            Side::Server(tls, _) => tls.reload_failure(),
            Side::Client(tls) => tls.reload_failure(),
        };
        self.rejection.clone().or(failure.map(|error| error.to_string()))
    }

    /// Loads the stores named in the initial metadata, and lets the listener accept client certificates. The
    /// listener never falls back to a truststore that was replaced.
    fn activate(&self, config: &ServerConfig, altered: &BTreeMap<String, String>) -> Result<(), String> {
        let Side::Server(tls, _) = &self.side else { return Ok(()) };
        let name = &self.listener;
        let is_truststore =
            |key: &&String| listener::strip(key, name).is_some_and(|key| key.starts_with("ssl.truststore."));
        if let Some(key) =
            altered.keys().find(is_truststore).filter(|_| self.settings.client_auth() != ClientAuth::None)
        {
            self.check_replacement(config, altered).map_err(|error| {
                format!("{key} was set with kafka-configs, and the stores cannot be loaded: {error}. Restore the files and restart the node")
            })?;
            self.check(false);
        }
        tls.set_current(true);
        Ok(())
    }

    fn check_replacement(&self, config: &ServerConfig, altered: &BTreeMap<String, String>) -> Result<(), ConfigError> {
        let settings = tls_settings(&config.settings, &config.listeners, &self.listener, altered)?;
        let checked = match &self.side {
            Side::Server(tls, _) => tls.check_replacement(&settings),
            Side::Client(tls) => tls.check_replacement(&settings),
        };
        checked.map_err(|why| rejected(&self.listener, why))
    }

    /// Reloads changed stores. Warnings about a new certificate are logged even if the periodic warning is not due.
    fn check(&self, is_warning_due: bool) {
        match &self.side {
            Side::Client(tls) => drop(tls.reload_if_changed(&self.settings)),
            Side::Server(tls, hosts) => {
                if tls.reload_if_changed(&self.settings) || is_warning_due {
                    let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
                    tls.warnings(&hosts, system_time()).iter().for_each(|warning| tracing::warn!("{warning}"));
                }
            }
        }
    }
}

struct ServedStores {
    config: ServerConfig,
    uses: Vec<TlsUsage>,
}

impl fmt::Debug for ServedStores {
    /// Omits the settings, because they contain passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.uses.iter().map(|used| &used.listener)).finish()
    }
}

impl Stores for ServedStores {
    fn check(&self, altered: &BTreeMap<String, String>, named: &[&str]) -> Result<(), String> {
        let is_for = |key: &str, used: &TlsUsage| listener::strip(key, &used.listener).is_some();
        let is_unused = |key: &str| altered.contains_key(key) && !self.uses.iter().any(|used| is_for(key, used));
        if let Some(key) = named.iter().find(|key| is_unused(key)) {
            return Err(format!("{key} cannot protect anything: this node has no such listener with TLS"));
        }
        let mut affected = self.uses.iter().filter(|used| named.iter().any(|key| is_for(key, used)));
        affected.try_for_each(|used| used.check_replacement(&self.config, altered)).map_err(|error| error.to_string())
    }
}

fn rejected(listener: &str, why: impl fmt::Display) -> ConfigError {
    ConfigError::Contradiction(format!("listener {listener}: {why}"))
}
