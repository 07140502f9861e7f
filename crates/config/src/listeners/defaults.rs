//! Default listeners for a configuration that has no listeners, or no controller listener, such as files and
//! Compose environments written for ZooKeeper.

use raftsman_settings::node;

use super::endpoint::{Endpoint, VoterAddress, is_loopback, parse_host_port};
use super::legacy::LegacyAddress;
use super::map::ListenerRoles;
use crate::input::Settings;

pub(super) const CLIENT_PORT: u16 = 9092;
/// The first port to consider for a controller listener.
const CONTROLLER_PORT: u16 = 9093;

/// The client listeners of a node without `listeners`. `advertised` has the client listeners'
/// entries of `advertised.listeners`.
pub(super) fn client_listeners(bound: &LegacyAddress, advertised: &[&Endpoint]) -> Vec<Endpoint> {
    let host = bound.host.clone().unwrap_or_default();
    // The advertised port of the default listener may be a proxy's.
    if advertised.iter().all(|entry| entry.name == "PLAINTEXT") {
        return vec![Endpoint { name: "PLAINTEXT".to_owned(), host, port: bound.port.unwrap_or(CLIENT_PORT) }];
    }
    // As in Kafka's container images, each advertised listener is opened on its port.
    advertised.iter().map(|entry| Endpoint { host: host.clone(), ..(*entry).clone() }).collect()
}

/// The default listener of a controller that has none in `listeners`. It binds the address where other nodes expect
/// it, or loopback if there are no other nodes. Returns `None` if the user has to configure it.
pub(super) fn controller_listener(
    settings: &Settings,
    (roles, name): (&ListenerRoles, &str),
    (clients, advertised): (&[Endpoint], &[Endpoint]),
    own_host: impl Fn() -> String,
) -> Option<Endpoint> {
    let is_free = |port: u16| clients.iter().all(|listener| listener.port != port);
    let voter = own_voter(settings).map(|voter| (voter.host, voter.port));
    let is_voter = voter.as_ref().is_some_and(|(_, port)| is_free(*port));
    if settings.is_given(node::LISTENERS) && !is_voter && !lacks_controllers(settings) {
        return None;
    }
    let entry = advertised.iter().find(|entry| entry.name == name).map(|entry| (entry.host.clone(), entry.port));
    let is_remote = |address: &&str| parse_host_port(address).is_some_and(|(host, _)| !is_loopback(&host));
    let has_peers = !roles.broker || settings.list(node::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS).iter().any(is_remote);
    let (host, port) = match voter.or(entry) {
        Some((host, port)) => (if host.is_empty() { own_host() } else { host }, Some(port).filter(|it| is_free(*it))),
        None if has_peers => (own_host(), None),
        None => ("127.0.0.1".to_owned(), None),
    };
    Some(Endpoint { name: name.to_owned(), host, port: port.unwrap_or_else(|| controller_port(clients)) })
}

/// The first port from `CONTROLLER_PORT` that no client listener uses.
fn controller_port(clients: &[Endpoint]) -> u16 {
    (CONTROLLER_PORT..).find(|port| clients.iter().all(|listener| listener.port != *port)).unwrap_or(CONTROLLER_PORT)
}

/// This node's entry in `controller.quorum.voters`.
pub(crate) fn own_voter(settings: &Settings) -> Option<VoterAddress> {
    let is_legacy = settings.is_given(node::BROKER_ID) && !settings.is_given(node::NODE_ID);
    let node_id = settings.get(if is_legacy { node::BROKER_ID } else { node::NODE_ID })?;
    let mut voters = settings.list(node::CONTROLLER_QUORUM_VOTERS).into_iter().filter_map(VoterAddress::parse);
    voters.find(|voter| voter.node_id == node_id)
}

/// Whether the configuration has no controller settings.
fn lacks_controllers(settings: &Settings) -> bool {
    let keys = [
        node::PROCESS_ROLES,
        node::CONTROLLER_LISTENER_NAMES,
        node::CONTROLLER_QUORUM_VOTERS,
        node::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS,
    ];
    !keys.into_iter().any(|key| settings.is_given(key))
}

/// Whether the configuration chooses the listeners' security protocols. If not, they are `PLAINTEXT` only by default.
pub(super) fn names_protocols(settings: &Settings) -> bool {
    settings.is_given(node::LISTENERS)
        || settings.is_given(node::ADVERTISED_LISTENERS)
        || settings.is_given(node::LISTENER_SECURITY_PROTOCOL_MAP)
}
