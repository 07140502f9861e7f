//! The listeners of a node whose configuration names none, or none for controllers, like files and
//! compose environments written for ZooKeeper.

use raftsman_settings::node;

use super::endpoint::Endpoint;
use crate::input::Settings;

/// Ports for controllers are searched from here on.
const CONTROLLER_PORT: u16 = 9093;

/// Adds the listeners that `given` lacks. `given` is the value of `listeners` or its default, and
/// `advertised` that of `advertised.listeners`.
pub(super) fn complete(settings: &Settings, given: Vec<Endpoint>, advertised: &[Endpoint]) -> Vec<Endpoint> {
    let names = settings.list(node::CONTROLLER_LISTENER_NAMES);
    let is_controller = |listener: &Endpoint| names.iter().any(|name| name.eq_ignore_ascii_case(&listener.name));
    let (controllers, mut clients): (Vec<Endpoint>, Vec<Endpoint>) = given.into_iter().partition(is_controller);
    if !settings.is_given(node::LISTENERS) {
        // As in Kafka's container images, each advertised listener is opened on its port. One with
        // the default's name keeps the default port, because the advertised port may be a proxy's.
        let is_unknown = |entry: &Endpoint| !is_controller(entry) && clients.iter().all(|l| l.name != entry.name);
        if !clients.is_empty() && advertised.iter().any(is_unknown) {
            let of_clients = advertised.iter().filter(|entry| !is_controller(entry));
            clients = of_clients.map(|entry| Endpoint { host: String::new(), ..entry.clone() }).collect();
        }
    }
    let controllers = match controllers.is_empty() && lacks_controllers(settings) {
        // Nobody else connects to the controller of a cluster with one node.
        true => names.first().map(|name| controller_listener(name, "127.0.0.1", &clients)).into_iter().collect(),
        false if !settings.is_given(node::LISTENERS) => {
            controllers.iter().map(|listener| controller_listener(&listener.name, &listener.host, &clients)).collect()
        }
        false => controllers,
    };
    clients.into_iter().chain(controllers).collect()
}

/// Whether nothing in the configuration is about controllers.
fn lacks_controllers(settings: &Settings) -> bool {
    let keys = [
        node::PROCESS_ROLES,
        node::CONTROLLER_LISTENER_NAMES,
        node::CONTROLLER_QUORUM_VOTERS,
        node::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS,
    ];
    !keys.into_iter().any(|key| settings.is_given(key))
}

/// A listener on the first port that no client listener has.
fn controller_listener(name: &str, host: &str, clients: &[Endpoint]) -> Endpoint {
    let is_free = |port: &u16| clients.iter().all(|listener| listener.port != *port);
    let port = (CONTROLLER_PORT..).find(is_free).unwrap_or(CONTROLLER_PORT);
    Endpoint { name: name.to_ascii_uppercase(), host: host.to_owned(), port }
}
