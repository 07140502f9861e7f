use super::handling::{Handling, Origin};
use super::kind::{ConfigKind, InvalidConfig};

/// A row of the table, for code that handles settings by the names that users send.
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
    pub origin: Origin,
    pub handling: Handling,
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

impl Synonym {
    /// Converts a number to the unit of the topic setting, or returns `None` if it stays as it is.
    /// Negative numbers are not converted: -1 means "no limit" in every unit.
    pub fn scaled(&self, value: &str) -> Option<String> {
        let number = value.trim().parse::<i64>().ok().filter(|number| self.factor != 1 && *number >= 0)?;
        Some(number.saturating_mul(self.factor).to_string())
    }
}

impl ConfigKey {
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

    /// The value of this topic setting that follows from a broker setting in a file. Some values
    /// are allowed in files but not for topics. Of those, a negative number means "no limit", if
    /// the topic setting has such a value, as in Kafka. Others are ignored, so that a topic's
    /// remaining settings stay in force.
    pub fn from_file<'a>(&self, synonym: &Synonym, value: &'a str) -> Option<&'a str> {
        const NO_LIMIT: &str = "-1";
        let is_allowed = |value: &str| self.kind.allows(synonym.scaled(value).as_deref().unwrap_or(value));
        let is_negative = value.trim().parse::<i64>().is_ok_and(|number| number < 0);
        match is_allowed(value) {
            true => Some(value),
            false => (is_negative && is_allowed(NO_LIMIT)).then_some(NO_LIMIT),
        }
    }
}
