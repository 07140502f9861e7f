//! Builds the TLS and SASL configuration of a node's listeners and of its connections to other
//! nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_config::{
    CONSOLE, ConfigError, HEALTH, NodeTraffic, PROXY, REGISTRY, ServerConfig, SingleSignOn, auth, is_https,
    sasl_server, with_own_users,
};
use raftsman_metadata::Authorizer;
use raftsman_net::SecurityProtocol;
use raftsman_net::{ListenerSecurity, PreviousProtocol, SaslCredentials, Security, ServerTls};
use raftsman_sasl::NodeNames;
use raftsman_settings::node;
use raftsman_types::{Principal, UserGroups};

use crate::certificates::Certificates;
use crate::logging;

/// A node's keys, users and credentials, loaded from its files.
pub(crate) struct NodeSecurity {
    /// This node's Kafka listeners, by name.
    pub listeners: BTreeMap<String, ListenerSecurity>,
    pub to_brokers: Security,
    pub to_controllers: Security,
    pub console: Option<Arc<ServerTls>>,
    pub proxy: Option<Arc<ServerTls>>,
    pub registry: Option<Arc<ServerTls>>,
    pub health: Option<Arc<ServerTls>>,
    pub single_sign_on: Option<SingleSignOn>,
    pub authorizer: Authorizer,
    pub certificates: Certificates,
}

impl NodeSecurity {
    /// Blocks while reading files and, with OAUTHBEARER, while contacting the provider.
    ///
    /// # Errors
    /// A listener's settings are incomplete, or a file cannot be used.
    pub fn load(config: &ServerConfig) -> Result<NodeSecurity, ConfigError> {
        let (settings, map) = (&config.settings, &config.listeners);
        if settings.is_given(node::FIXED_PRINCIPAL) {
            return Err(
                settings.reject(node::FIXED_PRINCIPAL, "it for one listener: listener.name.NAME.fixed.principal")
            );
        }
        let mut security = NodeSecurity {
            listeners: BTreeMap::new(),
            to_brokers: Security::Plaintext,
            to_controllers: Security::Plaintext,
            console: None,
            proxy: None,
            registry: None,
            health: None,
            single_sign_on: None,
            authorizer: Authorizer::NONE,
            certificates: Certificates::default(),
        };
        let mut own = Vec::new();
        let (to_controllers, auth) = security.dial(config, &map.of_controllers, NodeTraffic::Controller)?;
        security.to_controllers = to_controllers;
        if config.roles.controller {
            security.listen(config, &map.of_controllers, auth.as_ref())?;
            own.extend(security.own_principals(config, &map.of_controllers, auth.as_ref()));
        }
        for (listener, _) in &map.secondary_controllers {
            security.listen_secondary(config, &listener.name);
        }
        let is_single = config.roles.broker && config.roles.controller && config.controller_endpoints().len() == 1;
        let traffic = if is_single { NodeTraffic::SingleNode } else { NodeTraffic::InterBroker };
        match security.dial(config, &map.inter_broker, traffic) {
            Ok((to_brokers, auth)) => {
                security.to_brokers = to_brokers;
                for listener in &map.broker {
                    security.listen(
                        config,
                        &listener.name,
                        auth.as_ref().filter(|_| listener.name == map.inter_broker),
                    )?;
                }
                own.extend(security.own_principals(config, &map.inter_broker, auth.as_ref()));
            }
            // A controller connects to brokers only for the balancer, and Kafka's controllers need no inter-broker
            // settings.
            Err(error) if !config.roles.broker => {
                tracing::warn!("the balancer cannot request replica sizes from brokers: {error}");
            }
            Err(error) => return Err(error),
        }
        let mut https = |name, is_on: bool| {
            (is_on && is_https(settings, map, name)).then(|| security.certificates.serve(config, name)).transpose()
        };
        let (console, health) =
            (https(CONSOLE, config.console.is_some())?, https(HEALTH, config.health_listener.is_some())?);
        let proxy = https(PROXY, config.proxy.is_some())?;
        let registry = https(REGISTRY, config.registry.is_some())?;
        security.load_identity_provider(config, &own)?;
        let authorizer = config.authorizer.clone().map(|settings| with_own_users(settings, own)).transpose()?;
        Ok(NodeSecurity { console, proxy, registry, health, authorizer: logging::authorizer(authorizer), ..security })
    }

    /// Loads single sign-on, and reserves this node's user names, so that no user of a provider can have them.
    fn load_identity_provider(
        &mut self,
        config: &ServerConfig,
        own: &[(String, Principal)],
    ) -> Result<(), ConfigError> {
        let mut names = NodeNames::default();
        names.0.extend(self.to_controllers.auth().and_then(SaslCredentials::user_name));
        names.0.extend(self.certificates.own_user(&config.listeners.of_controllers).map(Arc::<str>::from));
        for (_, principal) in own {
            if let Principal::User(name) = principal {
                names.0.push(name.clone());
            }
        }
        self.single_sign_on = SingleSignOn::load(config, names.clone())?;
        let servers = || self.listeners.values().filter_map(|listener| listener.sasl.as_ref());
        let claim = node::SASL_OAUTHBEARER_GROUPS_CLAIM_NAME;
        let has_claim = config.settings.text(claim).is_some_and(|name| !name.is_empty());
        if !has_claim && servers().any(|server| server.has_groups_claim()) {
            let why = "a listener's own groups claim only overrides that of the node";
            return Err(ConfigError::Missing { key: claim.name(), why: why.to_owned() });
        }
        let has_groups = has_claim || self.single_sign_on.as_ref().is_some_and(|it| it.rules.groups_claim.is_some());
        for (name, listener) in &self.listeners {
            if has_groups && listener.sasl.as_ref().is_some_and(|it| it.takes_signed_tokens() && !it.has_groups_claim())
            {
                let why = format!("this node uses groups, but the listener {name} would ignore those of its clients");
                return Err(ConfigError::Missing { key: claim.name(), why });
            }
        }
        let provider_groups = match has_groups {
            true => UserGroups::UNKNOWN,
            false if servers().any(|server| server.takes_signed_tokens()) => UserGroups::UNREAD,
            false => UserGroups::NONE,
        };
        servers().for_each(|server| server.use_node_facts(names.clone(), provider_groups.clone()));
        self.log_bearer_tokens(config);
        Ok(())
    }

    fn log_bearer_tokens(&self, config: &ServerConfig) {
        let services = [
            (config.console.as_ref().is_some_and(|it| it.needs_authentication), "the console's API"),
            (config.registry.as_ref().is_some_and(|it| it.needs_authentication), "the schema registry"),
            (config.proxy.as_ref().is_some_and(|(it, _)| it.needs_authentication), "the REST proxy"),
        ];
        let services = Vec::from_iter(services.into_iter().filter_map(|(is_on, name)| is_on.then_some(name)));
        let shares = |name: &&str| {
            self.listeners.get(*name).and_then(|it| it.sasl.as_ref()).is_some_and(|it| it.takes_bearer_tokens())
        };
        let listeners = Vec::from_iter(config.listeners.broker.iter().map(|it| it.name.as_str()).filter(shares));
        if !services.is_empty() && !listeners.is_empty() {
            tracing::info!(
                "OAuth tokens for {} are also accepted by {}; {}=false turns that off",
                listeners.join(", "),
                services.join(", "),
                node::SASL_OAUTHBEARER_HTTP_ENABLE
            );
        }
    }

    /// # Errors
    /// The node has no such listener.
    pub fn of_listener(&self, name: &str) -> Result<ListenerSecurity, ConfigError> {
        let unknown = || ConfigError::Contradiction(format!("this node has no listener {name}"));
        self.listeners.get(name).cloned().ok_or_else(unknown)
    }

    /// Returns how this node connects to the named listener of other nodes, and its credentials there. The
    /// credentials are returned even while the node still connects with the previous protocol.
    fn dial(
        &mut self,
        config: &ServerConfig,
        name: &str,
        traffic: NodeTraffic,
    ) -> Result<(Security, Option<SaslCredentials>), ConfigError> {
        let protocols = &config.listeners.protocols;
        let protocol = protocols.of(name).unwrap_or(SecurityProtocol::Plaintext);
        let auth = protocol.has_sasl().then(|| auth(&config.settings, name, traffic)).transpose()?;
        let tls = protocol.has_tls().then(|| self.certificates.dial(config, name)).transpose()?;
        let security = match protocols.previous(name).filter(|_| protocols.dials_previous) {
            None => Security::new(tls, auth.clone()),
            Some(PreviousProtocol::Plaintext) => Security::Plaintext,
            Some(PreviousProtocol::SaslPlaintext) => Security::new(None, auth.clone()),
        };
        Ok((security, auth))
    }

    fn listen(&mut self, config: &ServerConfig, name: &str, own: Option<&SaslCredentials>) -> Result<(), ConfigError> {
        let (settings, protocols) = (&config.settings, &config.listeners.protocols);
        let protocol = protocols.require(settings, name)?;
        let key = node::FIXED_PRINCIPAL.of_listener(name);
        let principal = settings.text(&key).map(|text| match text.strip_prefix("User:") {
            Some(user) if !user.is_empty() => Ok(Principal::User(user.into())),
            _ => Err(settings.reject(&key, "a principal, as in User:alice")),
        });
        let security = ListenerSecurity {
            tls: protocol.has_tls().then(|| self.certificates.serve(config, name)).transpose()?,
            sasl: protocol.has_sasl().then(|| sasl_server(settings, name, own).map(Arc::new)).transpose()?,
            previous: protocols.previous(name),
            principal: principal.transpose()?,
            knows_users: None,
            provisional: None,
        };
        self.listeners.insert(name.to_owned(), security);
        Ok(())
    }

    /// Earlier releases ignored secondary controller listeners, so unusable settings do not prevent startup.
    fn listen_secondary(&mut self, config: &ServerConfig, name: &str) {
        if let Err(error) = self.listen(config, name, None) {
            tracing::warn!("the controller listener {name} stays closed: {error}");
        }
        let is_open = |name: &str| self.listeners.get(name).is_some_and(ListenerSecurity::is_open);
        if is_open(name) && !is_open(&config.listeners.of_controllers) {
            tracing::warn!(
                "the controller listener {name} has neither TLS nor SASL, unlike the quorum's listener: secure it, or \
                 remove it from listeners"
            );
        }
    }

    /// The principals that a listener of this node sees when a node with the same settings connects,
    /// each with the listener's name.
    fn own_principals(
        &self,
        config: &ServerConfig,
        name: &str,
        auth: Option<&SaslCredentials>,
    ) -> Vec<(String, Principal)> {
        let Some(listener) = self.listeners.get(name) else { return Vec::new() };
        let user = auth.map_or_else(|| self.certificates.own_user(name).map(Arc::from), SaslCredentials::user_name);
        let is_open = listener.previous == Some(PreviousProtocol::Plaintext);
        let has_no_user = user.is_none() || (is_open && config.listeners.protocols.dials_previous);
        let principals = has_no_user.then(|| listener.default_principal()).into_iter().chain(user.map(Principal::User));
        principals.map(|principal| (name.to_owned(), principal)).collect()
    }
}
