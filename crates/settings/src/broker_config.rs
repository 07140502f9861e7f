use crate::protection::MissingProtection;
use crate::row::{ConfigKey, ConfigUpdate, InvalidConfig, Origin};
use crate::syntax::Placeholder;
use crate::topic_config::TopicConfig;
use crate::{listener, retention};

/// Whether a broker setting is altered for one broker or for all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerConfigScope {
    Cluster,
    Broker,
}

/// Broker settings that can be altered while brokers run (KIP-226). They are part of the metadata
/// image.
#[derive(Debug, Clone, Copy)]
pub struct DynamicBrokerConfig;

impl DynamicBrokerConfig {
    /// Checks a new value of a broker setting. Unknown settings are accepted, as in Kafka, where
    /// they may belong to a plugin.
    ///
    /// # Errors
    /// The setting cannot be altered while brokers run, or not for one broker, or the value is not
    /// allowed.
    pub fn validate(name: &str, value: &str, scope: BrokerConfigScope) -> Result<(), InvalidConfig> {
        if let Some(&MissingProtection { consequence, .. }) = MissingProtection::promised_by(name, value) {
            return Err(InvalidConfig::MissingProtection { name: name.to_owned(), consequence });
        }
        let of_listener = ConfigKey::overridden(name);
        let Some(key) = of_listener.or_else(|| ConfigKey::of_node(name)) else { return Ok(()) };
        if of_listener.is_none() && listener::STORES.iter().any(|stores| name.starts_with(stores)) {
            return Err(InvalidConfig::OnlyPerListener(name.to_owned()));
        }
        match key.update {
            ConfigUpdate::AtStart => Err(InvalidConfig::NotDynamic(name.to_owned())),
            _ if Placeholder::find(value).is_some() => Err(InvalidConfig::Placeholder(name.to_owned())),
            _ if listener::is_store(name) => match scope {
                BrokerConfigScope::Broker => key.kind.validate(name, value),
                BrokerConfigScope::Cluster => Err(InvalidConfig::OnlyPerBroker(name.to_owned())),
            },
            _ if listener::strip_any(name).is_some_and(|rest| !listener::LIMITS.contains(&rest)) => {
                let has_effect_in_files = listener::strip_any(name).is_some_and(listener::is_served)
                    || (key.has_effect && key.name.starts_with("ssl."));
                let rejection =
                    if has_effect_in_files { InvalidConfig::NotDynamicYet } else { InvalidConfig::NoEffectYet };
                Err(rejection(name.to_owned()))
            }
            ConfigUpdate::NotYet if key.has_effect => Err(InvalidConfig::NotDynamicYet(name.to_owned())),
            ConfigUpdate::ClusterWide if scope == BrokerConfigScope::Broker => {
                Err(InvalidConfig::ClusterWideOnly(name.to_owned()))
            }
            // Kafka's dynamic-only settings are rates of single brokers, and ours belong to the controller.
            ConfigUpdate::OnlyRunning if key.origin == Origin::Raftsman && scope == BrokerConfigScope::Broker => {
                Err(InvalidConfig::ClusterWideOnly(name.to_owned()))
            }
            // Without effect, but accepted as in files.
            ConfigUpdate::NotYet => key.kind.validate(name, value),
            ConfigUpdate::ClusterWide | ConfigUpdate::Running | ConfigUpdate::OnlyRunning => {
                // If this is the default of a topic setting, the value must be allowed for topics.
                let kind = TopicConfig::defaulted_by(name).map_or(key.kind, |topic_key| topic_key.kind);
                retention::check_default(name, value)?;
                kind.validate(name, retention::normalized(name, value))
            }
        }
    }
}
