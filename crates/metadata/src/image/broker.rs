use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId};

use crate::Durability;

/// A counter for each of a broker's log directories, used to detect a directory that was restored from an older copy.
/// The counter is stored in the directory and only increases, so a restored directory reports a lower value.
pub type Generations = BTreeMap<DirectoryId, u64>;

/// The address that a broker advertises for one of its listeners.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// The listener's name, such as `PLAINTEXT`.
    pub name: Arc<str>,
    pub host: Arc<str>,
    pub port: u16,
    /// Kafka's code of the security protocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    pub security_protocol: i16,
}

/// Whether a registered broker may lead partitions and be in sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerState {
    /// The broker may not lead partitions or be in an ISR.
    Fenced,
    /// The broker may lead partitions and be in their ISRs.
    Unfenced,
    /// The broker is stopping. It still serves its partitions, but gets no new leaderships.
    ControlledShutdown,
}

#[derive(Debug, Clone, PartialEq)]
pub struct BrokerRegistration {
    pub id: BrokerId,
    /// The version of this registration. A restarted broker registers again and gets a new epoch.
    pub broker_epoch: BrokerEpoch,
    /// A random id that the process chose when it started.
    pub incarnation: IncarnationId,
    /// The broker's advertised listeners, with the inter-broker listener first.
    pub listeners: Vec<Listener>,
    pub inter_broker_listener: Arc<str>,
    /// Used to spread replicas over racks (KIP-36).
    pub rack: Option<Arc<str>>,
    /// The online log directories.
    pub directories: Vec<DirectoryId>,
    /// The offline log directories: the broker used them before its last restart, but cannot use them now. Their
    /// replicas may become usable after another restart.
    pub offline_directories: Vec<DirectoryId>,
    pub state: BrokerState,
    /// The supported features, with the lowest and highest level of each.
    pub features: Vec<(Arc<str>, i16, i16)>,
    /// The boot id of the broker's kernel. If it is unchanged after a broker crash, the machine did not reboot, so no
    /// data in the page cache was lost.
    pub boot_id: Arc<str>,
    /// The broker's `log.durability`, for topics without a `durability` of their own.
    pub log_durability: Durability,
    /// Whether the broker's server.properties cordons all its log directories (`cordoned.log.dirs`).
    pub is_cordoned: bool,
}

impl BrokerRegistration {
    pub fn listener(&self, name: &str) -> Option<&Listener> {
        self.listeners.iter().find(|l| &*l.name == name)
    }

    /// Whether `directory` is one of the broker's online log directories. A replica with `DirectoryId::ZERO` (not
    /// assigned yet) could be in any directory, so `ZERO` counts as online only if the broker has no offline directory.
    pub fn reaches(&self, directory: DirectoryId) -> bool {
        let is_anywhere = directory == DirectoryId::ZERO && self.offline_directories.is_empty();
        is_anywhere || self.directories.contains(&directory)
    }

    /// The listener that other brokers use.
    pub fn inter_broker(&self) -> Option<&Listener> {
        self.listener(&self.inter_broker_listener)
    }
}
