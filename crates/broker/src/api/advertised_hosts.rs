//! Chooses the hosts that a client is told to connect to.
//!
//! Without `advertised.listeners`, no single host suits all clients of a container: those behind a published port
//! need `localhost`, and other containers cannot use it.

use std::collections::BTreeSet;

use raftsman_metadata::{BrokerRegistration, Listener, MetadataImage};
use raftsman_net::{Origin, Peer};
use raftsman_protocol::Str;

use crate::config::BrokerConfig;

const LOCALHOST: &str = "localhost";

pub(crate) struct AdvertisedHosts<'a> {
    config: &'a BrokerConfig,
    peer: &'a Peer,
    /// `None` if the client gets the registered hosts.
    origin: Option<Origin>,
}

impl<'a> AdvertisedHosts<'a> {
    pub(crate) fn new(config: &'a BrokerConfig, peer: &'a Peer, image: &MetadataImage) -> AdvertisedHosts<'a> {
        let origin = config.automatic_hosts.contains_key(&*peer.listener).then(|| peer.origin());
        // Brokers with the same port cannot all be published on localhost.
        let origin = origin.filter(|origin| *origin != Origin::Forwarded || has_distinct_ports(image, &peer.listener));
        AdvertisedHosts { config, peer, origin }
    }

    /// `endpoint` is the broker's registered address on the client's listener.
    pub(crate) fn of(&self, broker: &BrokerRegistration, endpoint: &Listener) -> Str {
        let is_own = broker.id == self.config.node_id;
        match self.origin {
            Some(Origin::Forwarded) => LOCALHOST.into(),
            Some(Origin::Local) if is_own => LOCALHOST.into(),
            Some(Origin::Direct) if is_own => {
                let name = self.config.automatic_hosts.get(&*self.peer.listener).cloned().flatten();
                name.unwrap_or_else(|| self.peer.local.to_string()).into()
            }
            Some(Origin::Direct) if &*endpoint.host == LOCALHOST => {
                Str::copy_from(&broker.listener(&self.config.inter_broker_listener).unwrap_or(endpoint).host)
            }
            _ => Str::copy_from(&endpoint.host),
        }
    }
}

fn has_distinct_ports(image: &MetadataImage, listener: &str) -> bool {
    let mut ports = BTreeSet::new();
    image.brokers.values().filter_map(|broker| broker.listener(listener)).all(|endpoint| ports.insert(endpoint.port))
}
