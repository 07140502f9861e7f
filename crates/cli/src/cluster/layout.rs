use std::net::SocketAddr;
use std::path::PathBuf;

use raftsman_settings::{Setting, node};

/// The addresses and the directory of one node of a local cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeLocation {
    /// Where clients and other brokers reach it.
    pub clients: SocketAddr,
    /// Where controllers reach it.
    pub controller: SocketAddr,
    /// Where browsers reach its console, if it has one.
    pub console: Option<SocketAddr>,
    /// Where clients reach its schema registry, if it has one.
    pub registry: Option<SocketAddr>,
    /// Where clients reach its REST proxy, if it has one.
    pub proxy: Option<SocketAddr>,
    /// The directory of its data and its log.
    pub directory: PathBuf,
}

/// One node: its location and all its `--override` settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeLayout {
    /// Its `node.id`.
    pub id: i32,
    pub place: NodeLocation,
    /// Where other brokers reach it, if not at the port for clients.
    pub brokers: Option<SocketAddr>,
    /// A properties file, whose values `settings` override.
    pub properties: Option<PathBuf>,
    /// Kafka's keys and values.
    pub settings: Vec<(String, String)>,
}

impl NodeLayout {
    /// What the node prints goes here.
    pub fn log_file(&self) -> PathBuf {
        self.place.directory.join("raftsman.log")
    }

    /// The address of its console, if it has one.
    pub fn console(&self) -> Option<&str> {
        self.address_in(node::CONSOLE_LISTENER)
    }

    /// The address of its schema registry, if it has one.
    pub fn registry(&self) -> Option<&str> {
        self.address_in(node::SCHEMA_REGISTRY_LISTENER)
    }

    /// The address of its REST proxy, if it has one.
    pub fn proxy(&self) -> Option<&str> {
        self.address_in(node::HTTP_PROXY_LISTENER)
    }

    pub(super) fn address_in(&self, setting: Setting<String>) -> Option<&str> {
        let set = self.settings.iter().rfind(|(key, _)| key == setting.name());
        // An address contains a port, whereas the values that disable a listener do not.
        set.map(|(_, address)| address.as_str()).filter(|address| address.contains(':'))
    }

    /// The file that holds the node's process ID while the node runs.
    pub fn process_id_file(&self) -> PathBuf {
        self.place.directory.join("raftsman.pid")
    }
}

/// Lays out a cluster whose nodes are all broker and controller, with IDs from `first_id`.
///
/// `overrides` come last, so that they take precedence.
pub fn lay_out(places: Vec<NodeLocation>, first_id: i32, overrides: &[(String, String)]) -> Vec<NodeLayout> {
    let voters: Vec<String> =
        places.iter().zip(first_id..).map(|(place, id)| format!("{id}@{}", place.controller)).collect();
    let voters = voters.join(",");
    let count = places.len();
    let or_none = |address: Option<SocketAddr>| address.map_or_else(|| "none".to_owned(), |it| it.to_string());
    let layout = |(place, id): (NodeLocation, i32)| {
        let settings = [
            (node::NODE_ID.name(), id.to_string()),
            (node::LISTENERS.name(), format!("PLAINTEXT://{},CONTROLLER://{}", place.clients, place.controller)),
            (node::CONTROLLER_QUORUM_VOTERS.name(), voters.clone()),
            (node::LOG_DIRS.name(), place.directory.join("data").display().to_string()),
            // Two nodes cannot survive the loss of one anyway.
            (node::OFFSETS_TOPIC_REPLICATION_FACTOR.name(), if count >= 3 { "3" } else { "1" }.to_owned()),
            (node::CONSOLE_LISTENER.name(), or_none(place.console)),
            (node::SCHEMA_REGISTRY_LISTENER.name(), or_none(place.registry)),
            (node::HTTP_PROXY_LISTENER.name(), or_none(place.proxy)),
            // A first consumer should not wait for others that will not come.
            (node::GROUP_INITIAL_REBALANCE_DELAY_MS.name(), "0".to_owned()),
        ];
        let settings = settings.into_iter().map(|(key, value)| (key.to_owned(), value));
        let settings = settings.chain(overrides.iter().cloned()).collect();
        NodeLayout { id, place, brokers: None, properties: None, settings }
    };
    places.into_iter().zip(first_id..).map(layout).collect()
}

/// What a client is given as `bootstrap.servers`.
pub fn bootstrap_servers(nodes: &[NodeLayout]) -> String {
    let addresses: Vec<String> = nodes.iter().map(|node| node.place.clients.to_string()).collect();
    addresses.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(count: u16) -> Vec<NodeLocation> {
        let address = |port| SocketAddr::from(([127, 0, 0, 1], port));
        (0..count)
            .map(|i| NodeLocation {
                clients: address(9092 + i),
                controller: address(10_092 + i),
                console: (i == 0).then(|| address(7092)),
                registry: None,
                proxy: None,
                directory: PathBuf::from(format!("d/node-{}", i + 1)),
            })
            .collect()
    }

    fn setting<'a>(node: &'a NodeLayout, key: &str) -> &'a str {
        &node.settings.iter().rfind(|(k, _)| *k == key).unwrap().1
    }

    #[test]
    fn every_node_knows_all_voters_and_has_a_place_of_its_own() {
        let nodes = lay_out(places(3), 1, &[]);
        assert_eq!(bootstrap_servers(&nodes), "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094");
        for node in &nodes {
            let voters = "1@127.0.0.1:10092,2@127.0.0.1:10093,3@127.0.0.1:10094";
            assert_eq!(setting(node, "controller.quorum.voters"), voters);
        }
        assert_eq!(setting(&nodes[1], "node.id"), "2");
        assert_eq!(setting(&nodes[1], "log.dirs"), "d/node-2/data");
        assert_eq!(setting(&nodes[1], "listeners"), "PLAINTEXT://127.0.0.1:9093,CONTROLLER://127.0.0.1:10093");
        assert_eq!([&nodes[0], &nodes[1]].map(|node| setting(node, "console.listener")), ["127.0.0.1:7092", "none"]);
        assert_eq!((nodes[0].console(), nodes[1].console()), (Some("127.0.0.1:7092"), None));
        assert_eq!(nodes[1].log_file(), PathBuf::from("d/node-2/raftsman.log"));
    }

    #[test]
    fn overrides_take_precedence() {
        let overrides = [("console.listener".to_owned(), "localhost:1".to_owned())];
        for node in lay_out(places(2), 1, &overrides) {
            assert_eq!(setting(&node, "console.listener"), "localhost:1");
        }
    }
}
