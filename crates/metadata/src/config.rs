use std::collections::BTreeMap;
use std::sync::Arc;

/// The dynamic settings of one resource, as a map from setting name to value.
pub type Settings = BTreeMap<Arc<str>, Arc<str>>;

/// The kinds of resources with dynamic settings (Kafka's ConfigResource types).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum ConfigResourceType {
    Topic = 2,
    /// The resource's name is the broker's `node.id`, or empty for all brokers of the cluster.
    Broker = 4,
    /// A broker's log levels. They are not stored in the metadata.
    BrokerLogger = 8,
    /// Client metrics subscriptions (KIP-714).
    ClientMetrics = 16,
    /// Consumer groups (KIP-848).
    Group = 32,
}

impl ConfigResourceType {
    pub fn from_code(code: i8) -> Option<ConfigResourceType> {
        Some(match code {
            2 => ConfigResourceType::Topic,
            4 => ConfigResourceType::Broker,
            8 => ConfigResourceType::BrokerLogger,
            16 => ConfigResourceType::ClientMetrics,
            32 => ConfigResourceType::Group,
            _ => return None,
        })
    }

    /// Returns the code that identifies this resource type in requests and in the metadata log.
    pub fn code(self) -> i8 {
        self as i8
    }
}

/// Identifies the owner of a set of dynamic settings, such as a topic, a broker or a group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigResource {
    pub resource_type: ConfigResourceType,
    /// The resource's name. It is empty for the cluster-wide broker defaults.
    pub name: Arc<str>,
}

impl ConfigResource {
    pub fn topic(name: impl Into<Arc<str>>) -> ConfigResource {
        ConfigResource { resource_type: ConfigResourceType::Topic, name: name.into() }
    }

    pub fn group(id: impl Into<Arc<str>>) -> ConfigResource {
        ConfigResource { resource_type: ConfigResourceType::Group, name: id.into() }
    }

    pub fn broker(id: raftsman_types::BrokerId) -> ConfigResource {
        ConfigResource { resource_type: ConfigResourceType::Broker, name: id.to_string().into() }
    }

    /// The resource with the settings of all brokers, which Kafka calls the cluster-wide default.
    pub fn cluster() -> ConfigResource {
        ConfigResource { resource_type: ConfigResourceType::Broker, name: "".into() }
    }
}
