//! Derives a node's listeners from `listeners`, `advertised.listeners` and related settings: which sockets to open,
//! which are for clients, brokers and controllers, and which addresses to advertise.

use raftsman_settings::{List, Setting, node};

use super::authentication::{authenticates, is_secured};
use super::defaults;
use super::endpoint::{Endpoint, parse_host_port};
use super::legacy::{self, LegacyAddress};
use super::map::{ControllerBinding, ListenerMap, ListenerRoles};
use super::protocols::Protocols;
use crate::input::{ConfigError, Settings, Warning};

const IPV4_ONLY: &str = "-Djava.net.preferIPv4Stack";

impl ListenerMap {
    /// Derives the listeners. `own_host` returns this machine's name, which is advertised for
    /// listeners with an empty host. Its argument says whether `advertised.listeners` asks for that name.
    pub(crate) fn derive(
        settings: &Settings,
        roles: ListenerRoles,
        own_host: impl Fn(bool) -> String,
        warnings: &mut Vec<Warning>,
    ) -> Result<ListenerMap, ConfigError> {
        let mut configured = parse_list(settings, node::ADVERTISED_LISTENERS)?;
        let controller_names: Vec<String> =
            settings.list(node::CONTROLLER_LISTENER_NAMES).iter().map(|name| name.to_ascii_uppercase()).collect();
        let mut listeners = configured_listeners(settings, &roles, (&configured, &controller_names), warnings)?;
        let lacks_controller = roles.controller && listeners.iter().all(|it| !controller_names.contains(&it.name));
        let added = controller_names.first().filter(|_| lacks_controller).and_then(|name| {
            defaults::controller_listener(settings, (&roles, name), (&listeners, &configured), || own_host(true))
        });
        listeners.extend(added.clone());
        reject_duplicates(settings, &listeners)?;
        let mut protocols = Protocols::derive(settings, &controller_names)?;
        for listener in &listeners {
            protocols.require(settings, &listener.name)?;
        }
        let (mut controllers, brokers): (Vec<_>, Vec<_>) =
            listeners.into_iter().partition(|listener| controller_names.contains(&listener.name));
        check_roles(settings, &roles, &controllers, &brokers, &controller_names)?;
        let inter_broker = inter_broker_listener(settings, &brokers, roles.broker)?;
        configured.extend(legacy::advertised_entry(settings, &brokers, warnings));
        let is_requested = configured.iter().any(|entry| entry.host.is_empty());
        let mut own_host = OwnHost::new(|| own_host(is_requested));
        configured.iter_mut().filter(|entry| entry.host.is_empty()).for_each(|entry| entry.host = own_host.get());
        let advertised = brokers
            .iter()
            .map(|l| advertised_endpoint(l, &configured, &mut own_host))
            .collect::<Result<Vec<_>, _>>()?;
        check_advertised(settings, &advertised, &configured, &controller_names, &brokers)?;
        controllers
            .sort_by_key(|it| (!has_quorum_port(settings, it), controller_names.iter().position(|n| *n == it.name)));
        let mut controllers = controllers.into_iter();
        let controller = controllers.next();
        let of_controllers = controller.as_ref().map_or(&controller_names[0], |listener| &listener.name).clone();
        protocols.require_or_assume(settings, &of_controllers)?;
        warnings.extend(protocols.warning().map(Warning::Assumed));
        warnings.extend(own_host.warning(&configured));
        let controller_advertised = controller.as_ref().map(|l| controller_endpoint(l, &configured, &mut own_host));
        let map = ListenerMap {
            broker: brokers,
            advertised,
            automatic_hosts: own_host.automatic().iter().map(|name| (name.clone(), None)).collect(),
            on_ipv6_loopback: Vec::new(),
            protocols,
            inter_broker,
            of_controllers,
            controller,
            controller_advertised,
            secondary_controllers: controllers
                .map(|it| (it.clone(), controller_endpoint(&it, &configured, &mut own_host)))
                .collect(),
            controller_binding: ControllerBinding::Configured,
            is_ipv4_only: settings.java_options().get(IPV4_ONLY).is_some_and(|it| it.eq_ignore_ascii_case("true")),
        };
        let Some(added) = added else { return Ok(map) };
        let may_widen = map.may_widen(settings, &added)?;
        let fallback = (may_widen && !added.is_loopback()).then_some(Endpoint { host: String::new(), ..added });
        Ok(ListenerMap { controller_binding: ControllerBinding::Added { fallback }, ..map })
    }

    /// Whether the `added` listener can bind all interfaces without granting access that the configuration denies.
    fn may_widen(&self, settings: &Settings, added: &Endpoint) -> Result<bool, ConfigError> {
        let is_restricted = settings.is_given(node::LISTENERS)
            || LegacyAddress::bound(settings, &mut Vec::new())?.host.is_some()
            || (is_secured(settings, self)? && !authenticates(settings, self, &added.name)?);
        Ok(!is_restricted)
    }
}

fn has_quorum_port(settings: &Settings, listener: &Endpoint) -> bool {
    let lists =
        [node::CONTROLLER_QUORUM_VOTERS, node::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS].map(|key| settings.list(key));
    lists.concat().iter().any(|address| address.ends_with(&format!(":{}", listener.port)))
}

/// This machine's host name, looked up on first use and then cached.
struct OwnHost<F> {
    look_up: Option<F>,
    name: String,
    /// The listeners that advertise this name, because nothing else is configured.
    advertised_for: Vec<String>,
}

impl<F: FnOnce() -> String> OwnHost<F> {
    fn new(look_up: F) -> OwnHost<F> {
        OwnHost { look_up: Some(look_up), name: String::new(), advertised_for: Vec::new() }
    }

    fn get(&mut self) -> String {
        if let Some(look_up) = self.look_up.take() {
            self.name = look_up();
        }
        self.name.clone()
    }

    /// The listeners for which `localhost` is only assumed.
    fn automatic(&self) -> &[String] {
        if self.name == "localhost" { &self.advertised_for } else { &[] }
    }

    fn warning(&self, configured: &[Endpoint]) -> Option<Warning> {
        let lacking = match (self.advertised_for.as_slice(), configured) {
            ([], _) => return None,
            (_, []) => "advertised.listeners is not set".to_owned(),
            (names, _) => format!("advertised.listeners has no entry for {}", names.join(", ")),
        };
        let host = match self.automatic() {
            [] => self.name.as_str(),
            _ => "this node's own address if they are in its network, and otherwise to localhost",
        };
        Some(Warning::Assumed(format!(
            "{lacking}: clients will be told to connect to {host}; set it if they cannot reach that"
        )))
    }
}

/// The value of `listeners`, or else the client listeners that other settings imply.
fn configured_listeners(
    settings: &Settings,
    roles: &ListenerRoles,
    (advertised, controller_names): (&[Endpoint], &[String]),
    warnings: &mut Vec<Warning>,
) -> Result<Vec<Endpoint>, ConfigError> {
    let bound = LegacyAddress::bound(settings, warnings)?;
    if settings.is_given(node::LISTENERS) {
        return parse_list(settings, node::LISTENERS);
    }
    if !roles.broker {
        return Ok(Vec::new());
    }
    let of_clients: Vec<&Endpoint> = advertised.iter().filter(|it| !controller_names.contains(&it.name)).collect();
    let clients = defaults::client_listeners(&bound, &of_clients);
    if bound.port.is_some_and(|port| clients.iter().all(|listener| listener.port != port)) {
        warnings.extend(legacy::ignored(settings, node::PORT, "the listeners use the ports of advertised.listeners"));
    }
    Ok(clients)
}

fn parse_list(settings: &Settings, key: Setting<List>) -> Result<Vec<Endpoint>, ConfigError> {
    let reject = |text: &str| {
        // Usually only the listener name is missing.
        let example = match parse_host_port(text) {
            Some(_) => format!("PLAINTEXT://{text}"),
            None if key.name() == node::LISTENERS.name() => "PLAINTEXT://:9092,CONTROLLER://:9093".to_owned(),
            None => "PLAINTEXT://localhost:9092".to_owned(),
        };
        settings.reject(key, format!("a list of NAME://host:port, as in {example}"))
    };
    settings.list(key).into_iter().map(|text| Endpoint::parse(text).ok_or_else(|| reject(text))).collect()
}

fn reject_duplicates(settings: &Settings, listeners: &[Endpoint]) -> Result<(), ConfigError> {
    for (i, listener) in listeners.iter().enumerate() {
        for earlier in &listeners[..i] {
            if earlier.name == listener.name {
                return Err(
                    settings.reject(node::LISTENERS, format!("each name once; {} is listed twice", listener.name))
                );
            }
            if earlier.port == listener.port && listener.port != 0 && earlier.host == listener.host {
                return Err(
                    settings.reject(node::LISTENERS, format!("each port once; {} is listed twice", listener.port))
                );
            }
        }
    }
    Ok(())
}

fn check_roles(
    settings: &Settings,
    roles: &ListenerRoles,
    controllers: &[Endpoint],
    brokers: &[Endpoint],
    controller_names: &[String],
) -> Result<(), ConfigError> {
    let names = controller_names.join(",");
    if controller_names.is_empty() {
        return Err(ConfigError::Missing {
            key: node::CONTROLLER_LISTENER_NAMES.name(),
            why: "brokers and controllers communicate through it; set it to the name of a listener, as in CONTROLLER"
                .to_owned(),
        });
    }
    if roles.controller && controllers.is_empty() {
        return Err(settings.reject(
            node::LISTENERS,
            format!("a listener of controller.listener.names ({names}) too, because process.roles has controller"),
        ));
    }
    if !roles.controller && !controllers.is_empty() {
        return Err(settings.reject(
            node::LISTENERS,
            format!("no listener of controller.listener.names ({names}), because process.roles has no controller"),
        ));
    }
    if roles.broker && brokers.is_empty() {
        return Err(settings.reject(node::LISTENERS, "a listener for clients, as in PLAINTEXT://:9092".to_owned()));
    }
    if !roles.broker && !brokers.is_empty() {
        return Err(settings.reject(
            node::LISTENERS,
            format!("only listeners of controller.listener.names ({names}), because process.roles has no broker"),
        ));
    }
    Ok(())
}

fn inter_broker_listener(settings: &Settings, brokers: &[Endpoint], is_broker: bool) -> Result<String, ConfigError> {
    let by_name = settings.is_given(node::INTER_BROKER_LISTENER_NAME);
    if by_name && settings.is_given(node::SECURITY_INTER_BROKER_PROTOCOL) {
        return Err(ConfigError::Contradiction(
            "inter.broker.listener.name and security.inter.broker.protocol are both set: keep one".to_owned(),
        ));
    }
    let key = if by_name { node::INTER_BROKER_LISTENER_NAME } else { node::SECURITY_INTER_BROKER_PROTOCOL };
    let name = settings.text(key).unwrap_or("PLAINTEXT").to_ascii_uppercase();
    if !is_broker || brokers.iter().any(|listener| listener.name == name) {
        return Ok(name);
    }
    match brokers {
        // Kafka fails to start here, but a single listener leaves no choice.
        [only] if !settings.is_given(key) => Ok(only.name.clone()),
        _ => {
            let names: Vec<&str> = brokers.iter().map(|l| l.name.as_str()).collect();
            Err(settings.reject(
                node::INTER_BROKER_LISTENER_NAME,
                format!("one of this node's listeners: {}", names.join(", ")),
            ))
        }
    }
}

/// The address that is advertised for a listener: its entry in `advertised.listeners`, else the
/// host it is bound to, else this machine's name.
fn advertised_endpoint(
    listener: &Endpoint,
    configured: &[Endpoint],
    own_host: &mut OwnHost<impl FnOnce() -> String>,
) -> Result<Endpoint, ConfigError> {
    if let Some(entry) = configured.iter().find(|entry| entry.name == listener.name) {
        return Ok(entry.clone());
    }
    let (name, port, host) = (&listener.name, listener.port, &listener.host);
    match host.as_str() {
        "" => {
            own_host.advertised_for.push(name.clone());
            Ok(Endpoint { host: own_host.get(), ..listener.clone() })
        }
        _ if !listener.is_wildcard() => Ok(listener.clone()),
        _ => {
            let why = format!("listener {listener} is on all addresses and clients cannot connect to {host}");
            let entry = format!("{name}://<a name or address they can reach>:{port}");
            Err(match configured {
                [] => {
                    let why = format!("{why}; set advertised.listeners={entry}");
                    ConfigError::Missing { key: node::ADVERTISED_LISTENERS.name(), why }
                }
                _ => ConfigError::Contradiction(format!(
                    "advertised.listeners has no entry for {name}: {why}; add {entry} to advertised.listeners"
                )),
            })
        }
    }
}

/// The advertised address of the controller listener. Other nodes usually know it from
/// `controller.quorum.voters`, so it need not be configured.
fn controller_endpoint(
    listener: &Endpoint,
    configured: &[Endpoint],
    own_host: &mut OwnHost<impl FnOnce() -> String>,
) -> Endpoint {
    match configured.iter().find(|entry| entry.name == listener.name) {
        Some(entry) => entry.clone(),
        None if listener.is_wildcard() => Endpoint { host: own_host.get(), ..listener.clone() },
        None => listener.clone(),
    }
}

fn check_advertised(
    settings: &Settings,
    advertised: &[Endpoint],
    configured: &[Endpoint],
    controller_names: &[String],
    brokers: &[Endpoint],
) -> Result<(), ConfigError> {
    let key = node::ADVERTISED_LISTENERS;
    for entry in configured {
        if entry.is_wildcard() {
            let shown = &entry.host;
            return Err(settings.reject(
                key,
                format!(
                    "a name or address clients can connect to for {}; {shown} stands for all addresses",
                    entry.name
                ),
            ));
        }
        let known = brokers.iter().any(|l| l.name == entry.name) || controller_names.contains(&entry.name);
        if !known {
            return Err(settings.reject(key, format!("only names of listeners; {} does not occur there", entry.name)));
        }
    }
    for (i, entry) in advertised.iter().enumerate() {
        let same = |earlier: &&Endpoint| entry.port != 0 && (&earlier.host, earlier.port) == (&entry.host, entry.port);
        if let Some(earlier) = advertised[..i].iter().find(same) {
            let what =
                format!("an address of its own for each listener; {} and {} share one", earlier.name, entry.name);
            return Err(settings.reject(key, what));
        }
    }
    Ok(())
}
