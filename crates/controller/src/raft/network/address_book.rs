use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use raftsman_env::sync::RwLock;
use raftsman_types::BrokerId;

use crate::config::{ControllerConfig, Voter};
use crate::raft::types::{QuorumNode, format_address};

/// The addresses of the controllers. A member can have up to three addresses, which are tried in this order. First
/// comes its address in this node's `controller.quorum.voters`, which operators update when they move a controller.
/// Second comes the address that the member reported when it joined, in case the operator updated only that member's
/// configuration. Last comes a newly reported address that no leader has recorded yet.
#[derive(Debug)]
pub(in crate::raft) struct AddressBook {
    voters: BTreeMap<BrokerId, (String, u16)>,
    bootstrap: Vec<(String, u16)>,
    initial_voters: BTreeMap<BrokerId, String>,
    own: QuorumNode,
    metadata_dir: PathBuf,
    earlier_life: Option<String>,
    reform_command: String,
    /// The number of failed attempts to reach each member. The count selects which of its addresses is tried next.
    misses: RwLock<BTreeMap<BrokerId, usize>>,
    /// For each member whose address has changed: its entry in the Raft membership, and the entry that it reports now.
    moves: RwLock<BTreeMap<BrokerId, (QuorumNode, QuorumNode)>>,
}

impl AddressBook {
    pub fn new(config: &ControllerConfig) -> AddressBook {
        let voters: BTreeMap<BrokerId, (String, u16)> =
            config.voters.iter().map(|Voter { node_id, host, port }| (*node_id, (host.clone(), *port))).collect();
        let (host, port) = config.own_address();
        let own = QuorumNode { node_id: config.node_id, directory_id: config.directory_id, host, port };
        let initial = if voters.is_empty() { &config.initial_controllers } else { &config.voters };
        AddressBook {
            initial_voters: initial.iter().map(|it| (it.node_id, format_address(&it.host, it.port))).collect(),
            voters,
            bootstrap: config.bootstrap_servers.clone(),
            own,
            metadata_dir: config.metadata_dir.clone(),
            earlier_life: config.earlier_life.clone(),
            reform_command: config.reform_command(),
            misses: RwLock::default(),
            moves: RwLock::default(),
        }
    }

    pub fn own(&self) -> &QuorumNode {
        &self.own
    }

    /// The directory of this controller's metadata log.
    pub fn metadata_dir(&self) -> &Path {
        &self.metadata_dir
    }

    /// The command line that re-forms the quorum from this controller's metadata. It is quoted in error messages.
    pub fn reform_command(&self) -> &str {
        &self.reform_command
    }

    /// Returns a description of the evidence that this node was in a cluster before, such as existing partition data.
    pub fn earlier_life(&self) -> Option<&str> {
        self.earlier_life.as_deref()
    }

    /// Returns the `host:port` address of each voter in `controller.quorum.voters`.
    pub fn listed(&self) -> BTreeMap<BrokerId, String> {
        self.voters.iter().map(|(id, (host, port))| (*id, format_address(host, *port))).collect()
    }

    /// The voters with which a new cluster is formed: `controller.quorum.voters`, or `--initial-controllers` if that
    /// setting is empty.
    pub fn initial_voters(&self) -> &BTreeMap<BrokerId, String> {
        &self.initial_voters
    }

    /// The hosts in `controller.quorum.voters` and `controller.quorum.bootstrap.servers`.
    pub fn hosts(&self) -> BTreeSet<String> {
        self.voters.values().chain(&self.bootstrap).map(|(host, _)| host.clone()).collect()
    }

    /// The addresses of `controller.quorum.bootstrap.servers`.
    pub fn bootstrap(&self) -> Vec<String> {
        self.bootstrap.iter().map(|(host, port)| format_address(host, *port)).collect()
    }

    /// The possible addresses of a member, in the order in which to try them.
    pub fn addresses_of(&self, node: &QuorumNode) -> Vec<(String, u16)> {
        let moves = self.moves.read();
        let moved = moves.get(&node.node_id).filter(|(known, _)| known == node).map(|(_, moved)| moved);
        let mut addresses: Vec<_> = self.voters.get(&node.node_id).cloned().into_iter().collect();
        for address in [node].into_iter().chain(moved).map(|it| (it.host.clone(), it.port)) {
            if !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        let first = self.misses.read().get(&node.node_id).map_or(0, |misses| misses % addresses.len());
        addresses.rotate_left(first);
        addresses
    }

    /// Records that the member was not reached at `address`, so that the next attempt uses its next address.
    pub fn mark_missed(&self, node: &QuorumNode, address: &str) {
        if self.addresses_of(node).len() > 1 && self.address_of(node) == address {
            *self.misses.write().entry(node.node_id).or_default() += 1;
        }
    }

    /// Remembers the address that a member reports, if it differs from the address in the Raft membership. The address
    /// is kept locally because only a leader can update the membership, and electing a leader may require reaching this
    /// member first.
    pub fn note_reported(&self, known: Option<&QuorumNode>, reported: &QuorumNode) {
        if let Some(known) = known.filter(|known| *known != reported) {
            self.moves.write().insert(known.node_id, (known.clone(), reported.clone()));
        }
    }

    /// The `host:port` address to try next for a member.
    pub fn address_of(&self, node: &QuorumNode) -> String {
        let addresses = self.addresses_of(node);
        addresses.first().map(|(host, port)| format_address(host, *port)).unwrap_or_default()
    }

    /// Whether there are no initial voters and at most one bootstrap server. If that server is this node, the node
    /// forms a cluster alone.
    pub fn has_one_bootstrap_server(&self) -> bool {
        self.initial_voters.is_empty() && self.bootstrap.len() <= 1
    }

    /// The addresses at which to look for a cluster: the initial voters and, in a dynamic quorum, the
    /// bootstrap servers.
    pub fn seeds(&self) -> Vec<String> {
        let mut seeds = if self.voters.is_empty() { self.bootstrap() } else { Vec::new() };
        seeds.retain(|seed| self.initial_voters.values().all(|voter| voter != seed));
        seeds.extend(self.initial_voters.values().cloned());
        seeds
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::{DirectoryId, Uuid};

    use super::*;

    fn address_book() -> AddressBook {
        let voter = |id| (BrokerId(id), (format!("host{id}"), 9093));
        let own =
            QuorumNode { node_id: BrokerId(1), directory_id: DirectoryId::ZERO, host: "host1".into(), port: 9093 };
        AddressBook {
            voters: [1, 2].map(voter).into(),
            bootstrap: Vec::new(),
            initial_voters: BTreeMap::new(),
            own,
            metadata_dir: PathBuf::new(),
            earlier_life: None,
            reform_command: String::new(),
            misses: RwLock::default(),
            moves: RwLock::default(),
        }
    }

    fn node(id: i32, host: &str) -> QuorumNode {
        QuorumNode { node_id: BrokerId(id), directory_id: DirectoryId(Uuid([1; 16])), host: host.into(), port: 9093 }
    }

    #[test]
    fn configured_and_reported_address_are_tried_in_turn() {
        let address_book = address_book();
        let moved = node(2, "elsewhere");
        assert_eq!(address_book.address_of(&moved), "host2:9093", "the file first");
        address_book.mark_missed(&moved, "host2:9093");
        assert_eq!(address_book.address_of(&moved), "elsewhere:9093");
        address_book.mark_missed(&moved, "host2:9093");
        assert_eq!(
            address_book.address_of(&moved),
            "elsewhere:9093",
            "a late failure at the old place says nothing new"
        );
        address_book.mark_missed(&moved, "elsewhere:9093");
        assert_eq!(address_book.address_of(&moved), "host2:9093", "moved back");
    }

    #[test]
    fn a_reported_address_is_tried_until_the_membership_changes() {
        let (address_book, known) = (address_book(), node(7, "old"));
        address_book.note_reported(Some(&known), &node(7, "new"));
        assert_eq!(address_book.address_of(&known), "old:9093");
        address_book.mark_missed(&known, "old:9093");
        assert_eq!(address_book.address_of(&known), "new:9093");
        assert_eq!(address_book.addresses_of(&node(7, "newer")), [("newer".to_owned(), 9093)]);
    }

    #[test]
    fn a_single_address_is_always_tried() {
        let address_book = address_book();
        for (node, address) in [(node(2, "host2"), "host2:9093"), (node(7, "observer"), "observer:9093")] {
            address_book.mark_missed(&node, address);
            assert_eq!(address_book.address_of(&node), address);
            assert_eq!(address_book.addresses_of(&node).len(), 1);
        }
    }
}
