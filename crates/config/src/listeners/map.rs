//! A node's listeners by role. The module `derive` builds them from the settings.

use std::collections::BTreeMap;

use super::endpoint::Endpoint;
use super::protocols::Protocols;

/// A node's listeners: those for clients and brokers, and those for controllers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerMap {
    /// Listeners for clients and other brokers, in the order of `listeners`. Empty without the
    /// broker role.
    pub broker: Vec<Endpoint>,
    /// The advertised address of each listener in `broker`, in the same order.
    pub advertised: Vec<Endpoint>,
    /// The listeners whose advertised host depends on the client, because none is configured. The value is this
    /// node's name for clients in an attached network. Without one, they get the address that they connected to.
    pub automatic_hosts: BTreeMap<String, Option<String>>,
    /// The default listeners on 127.0.0.1 that also bind `::1`, because many clients resolve `localhost` to that.
    pub on_ipv6_loopback: Vec<String>,
    /// Has a valid entry for each listener in [`ListenerMap::used`].
    pub protocols: Protocols,
    /// The name of the listener that other brokers connect to.
    pub inter_broker: String,
    /// The name of the listener at which this node reaches controllers.
    pub of_controllers: String,
    /// The controller listener that the quorum uses. `None` without the controller role.
    pub controller: Option<Endpoint>,
    /// The advertised address of `controller`.
    pub controller_advertised: Option<Endpoint>,
    /// The node's other listeners of `controller.listener.names`, each with its advertised address.
    pub secondary_controllers: Vec<(Endpoint, Endpoint)>,
    pub controller_binding: ControllerBinding,
    /// Whether wildcard addresses exclude IPv6, as requested by `-Djava.net.preferIPv4Stack=true`.
    pub is_ipv4_only: bool,
}

/// Where the address of the quorum's controller listener comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ControllerBinding {
    /// The listener is in `listeners`.
    Configured,
    /// The node added the listener. Its host may be a proxy's, or resolve to loopback on this machine only. In
    /// those cases the node binds `fallback`, which is set only if it grants no access that the node's other
    /// listeners deny.
    Added { fallback: Option<Endpoint> },
}

/// The roles of the node whose listeners are derived.
pub(crate) struct ListenerRoles {
    pub broker: bool,
    pub controller: bool,
}

impl ListenerMap {
    /// The names of this node's listeners, and of the one at which it reaches controllers.
    pub fn used(&self) -> impl Iterator<Item = &str> {
        let own = self.broker.iter().chain(self.controllers().skip(1));
        own.map(|listener| listener.name.as_str()).chain([self.of_controllers.as_str()])
    }

    /// This node's controller listeners. The quorum's comes first.
    pub fn controllers(&self) -> impl Iterator<Item = &Endpoint> {
        self.controller.iter().chain(self.secondary_controllers.iter().map(|(listener, _)| listener))
    }
}
