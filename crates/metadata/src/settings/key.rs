use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::kind::{ConfigKind, InvalidConfig};
use super::similar;
use super::table::ConfigGroup;

/// A setting of topics or nodes: a row of the table.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ConfigKey {
    pub name: &'static str,
    pub kind: ConfigKind,
    /// The default in the form in which Kafka returns it, or `None` if it is null.
    pub default: Option<&'static str>,
    pub update: ConfigUpdate,
    /// Whether this version acts on the setting. The values of other settings are accepted and
    /// stored.
    pub has_effect: bool,
    /// Whether DescribeConfigs lists the setting even if it is not set.
    pub is_listed: bool,
    /// The broker settings that a topic setting falls back to, in order of precedence. The last one
    /// has the default.
    pub synonyms: &'static [Synonym],
    pub documentation: &'static str,
}

/// When a new value of a setting takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigUpdate {
    /// At the next start of the node.
    AtStart,
    /// At the next start of the node, although Kafka's brokers can change it while they run. If it
    /// has no effect at all, a change is accepted, as in files.
    NotYet,
    /// At once, for one broker or for all.
    Running,
    /// At once, but only for all brokers together, because leaders and controllers must agree on
    /// it.
    ClusterWide,
    /// At once. The setting is ignored in files.
    OnlyRunning,
}

/// A broker setting that a topic setting falls back to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Synonym {
    pub name: &'static str,
    /// Converts the value to the unit of the topic setting, such as hours to milliseconds.
    pub factor: i64,
}

/// The settings of nodes by name. One DescribeConfigs request can look up hundreds of them.
static BY_NAME: LazyLock<BTreeMap<&str, &ConfigKey>> =
    LazyLock::new(|| ConfigKey::of_nodes().map(|key| (key.name, key)).collect());

/// The prefix of settings for a single listener. It is followed by the listener's name.
const LISTENER_PREFIX: &str = "listener.name.";

impl ConfigKey {
    pub fn of_nodes() -> impl Iterator<Item = &'static ConfigKey> {
        ConfigGroup::OF_NODES.iter().flat_map(|group| group.keys)
    }

    pub fn of_node(name: &str) -> Option<&'static ConfigKey> {
        BY_NAME.get(name).copied()
    }

    /// Whether the name is that of a setting for a single listener, such as
    /// `listener.name.outside.ssl.keystore.location`.
    pub fn is_of_listener(name: &str) -> bool {
        name.starts_with(LISTENER_PREFIX)
    }

    /// Splits the name of a setting for a single listener into the listener's name and the rest.
    pub fn of_listener(name: &str) -> Option<(&str, &str)> {
        name.strip_prefix(LISTENER_PREFIX)?.split_once('.')
    }

    /// The general setting that a setting for a single listener overrides. Its name may contain a
    /// SASL mechanism between the listener's name and the name of the general setting.
    pub fn overridden(name: &str) -> Option<&'static ConfigKey> {
        let (_, rest) = ConfigKey::of_listener(name)?;
        let without_mechanism = || rest.split_once('.').and_then(|(_, rest)| ConfigKey::of_node(rest));
        ConfigKey::of_node(rest).or_else(without_mechanism)
    }

    /// The setting of nodes whose name differs from this one by a typing error, if there is one.
    pub fn similar_to(name: &str) -> Option<&'static str> {
        similar::similar(name, ConfigKey::of_nodes().map(|key| key.name))
    }

    /// Whether the value must never be shown.
    pub fn is_sensitive(&self) -> bool {
        self.kind == ConfigKind::Password
    }

    /// The documentation, with a note if this version does not act on the setting.
    pub fn description(&self) -> String {
        let addition = if self.has_effect { "" } else { " It has no effect in this version yet." };
        format!("{}{addition}", self.documentation)
    }

    /// # Errors
    /// The value is not allowed. The message is Kafka's.
    pub fn validate(&self, value: &str) -> Result<(), InvalidConfig> {
        self.kind.validate(self.name, value)
    }
}
