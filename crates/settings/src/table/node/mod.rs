//! The settings of nodes, in a file per subject.

mod balancer;
mod bucket;
mod general;
mod groups;
mod links;
mod logs;
mod network;
mod quorum;
mod quotas;
mod remote_storage;
mod replication;
mod security;
mod share_groups;
mod topic_defaults;
mod transactions;

use std::collections::BTreeMap;
use std::sync::LazyLock;

pub use balancer::*;
pub use bucket::*;
pub use general::*;
pub use groups::*;
pub use links::*;
pub use logs::*;
pub use network::*;
pub use quorum::*;
pub use quotas::*;
pub use remote_storage::*;
pub use replication::*;
pub use security::*;
pub use share_groups::*;
pub use topic_defaults::*;
pub use transactions::*;

use super::ConfigGroup;
use crate::row::ConfigKey;
use crate::syntax::similar;

impl ConfigGroup {
    /// All settings of nodes.
    pub const OF_NODES: &'static [ConfigGroup] = &[
        ConfigGroup { title: "Node", keys: general::KEYS },
        ConfigGroup { title: "Listeners and connections", keys: network::KEYS },
        ConfigGroup { title: "Controllers", keys: quorum::KEYS },
        ConfigGroup { title: "Topic defaults", keys: topic_defaults::KEYS },
        ConfigGroup { title: "Log maintenance", keys: logs::KEYS },
        ConfigGroup { title: "Replication", keys: replication::KEYS },
        ConfigGroup { title: "Balancer", keys: balancer::KEYS },
        ConfigGroup { title: "Cluster links", keys: links::KEYS },
        ConfigGroup { title: "Groups and offsets", keys: groups::KEYS },
        ConfigGroup { title: "Share groups", keys: share_groups::KEYS },
        ConfigGroup { title: "Transactions", keys: transactions::KEYS },
        ConfigGroup { title: "Quotas and policies", keys: quotas::KEYS },
        ConfigGroup { title: "Security", keys: security::KEYS },
        ConfigGroup { title: "Tiered storage", keys: remote_storage::KEYS },
        ConfigGroup { title: "Object storage", keys: bucket::KEYS },
    ];
}

/// The settings of nodes by name. One DescribeConfigs request can look up hundreds of them.
static BY_NAME: LazyLock<BTreeMap<&str, &ConfigKey>> =
    LazyLock::new(|| ConfigKey::of_nodes().map(|key| (key.name, key)).collect());

impl ConfigKey {
    pub fn of_nodes() -> impl Iterator<Item = &'static ConfigKey> {
        ConfigGroup::OF_NODES.iter().flat_map(|group| group.keys)
    }

    /// Looks up a name that a user has sent or written.
    pub fn of_node(name: &str) -> Option<&'static ConfigKey> {
        BY_NAME.get(name).copied()
    }

    /// The setting of nodes whose name differs from this one by a typing error, if there is one.
    pub fn similar_to(name: &str) -> Option<&'static str> {
        similar(name, ConfigKey::of_nodes().map(|key| key.name))
    }
}
