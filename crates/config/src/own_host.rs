//! The hosts that a node advertises for listeners without an entry in `advertised.listeners`, and those that it
//! binds without `listeners`.

use std::net::{Ipv4Addr, ToSocketAddrs};

use raftsman_net::SecurityProtocol;
use raftsman_net::listener::ListeningSocket;
use raftsman_settings::node;

use super::input::Settings;
use super::listeners::{ControllerBinding, Endpoint, ListenerMap, is_loopback, is_wildcard, own_voter};
use super::quorum::Quorum;

pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

fn resolvable_host_name() -> Option<String> {
    let resolves = |name: &str| (name, 0).to_socket_addrs().is_ok_and(|mut addresses| addresses.next().is_some());
    Some(host_name().trim().to_owned()).filter(|name| !name.is_empty() && resolves(name))
}

/// The default host. A node with a file advertises this machine's name, as Kafka does, and so does one whose
/// `advertised.listeners` has an empty host (`is_requested`). One of several voters advertises its host in their
/// list. Other nodes get `localhost`, which the broker replaces for clients that cannot use it.
pub(super) fn default_host(settings: &Settings, is_requested: bool) -> String {
    let is_configured = settings.has_file() || settings.is_given(node::ADVERTISED_LISTENERS);
    let has_peers = settings.list(node::CONTROLLER_QUORUM_VOTERS).len() > 1;
    own_voter(settings)
        .map(|voter| voter.host)
        .filter(|host| has_peers && !is_configured && !is_loopback(host))
        .or_else(|| (is_requested || settings.has_file()).then(resolvable_host_name)?)
        .unwrap_or_else(|| "localhost".to_owned())
}

/// Replaces an assumed `localhost` on the listeners that other nodes use, unless all controllers are on loopback.
/// Also chooses the names in [`ListenerMap::automatic_hosts`].
pub(super) fn name_listeners(listeners: &mut ListenerMap, settings: &Settings, quorum: &Quorum, node_id: i32) {
    let is_remote = |host: &str| !is_loopback(host) && !is_wildcard(host);
    let listed = quorum.listed_host(node_id).filter(|host| is_remote(host)).map(str::to_owned);
    let own_name = || listed.clone().or_else(resolvable_host_name);
    let has_tls = |name: &str| listeners.protocols.of(name).is_some_and(SecurityProtocol::has_tls);
    for (name, host) in &mut listeners.automatic_hosts {
        // Certificates have names rather than addresses.
        *host = if has_tls(name) { own_name() } else { listed.clone() };
    }
    if !quorum.hosts().any(is_remote) {
        return;
    }
    let configured = settings.list(node::ADVERTISED_LISTENERS);
    let has_entry = |name: &str| configured.iter().filter_map(|it| Endpoint::parse(it)).any(|it| it.name == name);
    let is_assumed = listeners.controller.as_ref().is_some_and(|it| it.is_wildcard() && !has_entry(&it.name));
    let controller = listeners.controller_advertised.as_mut().filter(|_| is_assumed && quorum.voters.is_empty());
    let inter_broker = listeners.advertised.iter_mut().find(|it| it.name == listeners.inter_broker);
    let inter_broker = inter_broker.filter(|it| listeners.automatic_hosts.contains_key(&it.name));
    for endpoint in controller.into_iter().chain(inter_broker).filter(|it| it.is_loopback()) {
        // A single node connects to itself, possibly with a certificate for localhost.
        let may_need_localhost = has_tls(&endpoint.name) && quorum.hosts().count() == 1;
        if !may_need_localhost && let Some(name) = own_name() {
            endpoint.host = name;
        }
    }
}

/// Moves each default client listener to loopback if it is advertised there. Not for containers, whose published ports
/// arrive on another interface.
pub(super) fn restrict_to_loopback(listeners: &mut ListenerMap, settings: &Settings, quorum: &Quorum) {
    if settings.is_given(node::LISTENERS) || settings.is_given(node::HOST_NAME) {
        return;
    }
    // For these nodes, an assumed `localhost` only stands in for the name that other machines use.
    let expects_remote_clients = settings.has_file() || quorum.hosts().any(|it| !is_loopback(it) && !is_wildcard(it));
    for (bound, advertised) in listeners.broker.iter_mut().zip(&listeners.advertised) {
        let is_assumed = listeners.automatic_hosts.contains_key(&bound.name);
        if !advertised.is_loopback() || (is_assumed && expects_remote_clients) {
            continue;
        }
        let address = advertised.host.parse().unwrap_or(Ipv4Addr::LOCALHOST);
        bound.host = address.to_string();
        if address == Ipv4Addr::LOCALHOST && !listeners.is_ipv4_only {
            listeners.on_ipv6_loopback.push(bound.name.clone());
        }
    }
    // The controller listener must not open a node that serves only local clients.
    if let ControllerBinding::Added { fallback } = &mut listeners.controller_binding
        && !listeners.broker.is_empty()
        && listeners.broker.iter().all(Endpoint::is_loopback)
    {
        *fallback = None;
    }
}

/// Whether an address leads to this node's controller listener, under any name of this machine.
pub(super) fn is_own_controller(listeners: &ListenerMap, host: &str, port: u16) -> bool {
    let (Some(bound), Some(advertised)) = (&listeners.controller, &listeners.controller_advertised) else {
        return false;
    };
    let is_advertised = listeners.advertised.iter().chain([advertised]).any(|it| it.host.eq_ignore_ascii_case(host));
    // Only an address of this machine can be bound.
    let is_local =
        || (host, 0).to_socket_addrs().is_ok_and(|mut all| all.all(|it| ListeningSocket::bind_address(it).is_ok()));
    [bound.port, advertised.port].contains(&port) && (is_advertised || is_loopback(host) || is_local())
}
