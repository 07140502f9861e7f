use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use regex::Regex;

use crate::row::{ConfigKey, InvalidConfig};
use crate::syntax::elements;
use crate::table::{CLIENT_METRICS_KEYS, client_metrics};

/// A property of a client that a subscription to metrics can match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientTrait {
    InstanceId,
    ClientId,
    SoftwareName,
    SoftwareVersion,
    SourceAddress,
    SourcePort,
}

impl ClientTrait {
    const NAMES: [(&'static str, ClientTrait); 6] = [
        ("client_instance_id", ClientTrait::InstanceId),
        ("client_id", ClientTrait::ClientId),
        ("client_software_name", ClientTrait::SoftwareName),
        ("client_software_version", ClientTrait::SoftwareVersion),
        ("client_source_address", ClientTrait::SourceAddress),
        ("client_source_port", ClientTrait::SourcePort),
    ];
}

/// A subscription to clients' own metrics (KIP-714): which clients send which, and how often.
#[derive(Debug, Clone)]
pub struct MetricsSubscription {
    pub interval: Duration,
    /// Prefixes of the names of the wanted metrics.
    pub metrics: Vec<Arc<str>>,
    conditions: Vec<(ClientTrait, Regex)>,
}

impl MetricsSubscription {
    /// All settings of a subscription, ordered by name.
    pub const KEYS: &'static [ConfigKey] = CLIENT_METRICS_KEYS;

    pub fn key(name: &str) -> Option<&'static ConfigKey> {
        CLIENT_METRICS_KEYS.iter().find(|key| key.name == name)
    }

    /// # Errors
    /// The setting is unknown, or the value is not allowed.
    pub fn validate(name: &str, value: &str) -> Result<(), InvalidConfig> {
        Self::key(name).ok_or_else(|| InvalidConfig::UnknownClientMetricsConfig(name.to_owned()))?.validate(value)?;
        if name == client_metrics::MATCH.name() { conditions(elements(value)).map(drop) } else { Ok(()) }
    }

    /// The subscription with these settings, which were validated when they were set.
    pub fn of(settings: &BTreeMap<Arc<str>, Arc<str>>) -> MetricsSubscription {
        let interval = client_metrics::INTERVAL_MS.value_in(settings).unwrap_or_default();
        let patterns = client_metrics::MATCH.value_in(settings).unwrap_or_default();
        MetricsSubscription {
            interval: Duration::from_millis(interval.unsigned_abs().into()),
            metrics: client_metrics::METRICS.value_in(settings).into_iter().flatten().map(Arc::from).collect(),
            conditions: conditions(patterns.iter().map(String::as_str)).unwrap_or_default(),
        }
    }

    /// Whether the subscription applies to the client with these traits.
    pub fn matches<'a>(&self, client: impl Fn(ClientTrait) -> &'a str) -> bool {
        self.conditions.iter().all(|(wanted, pattern)| pattern.is_match(client(*wanted)))
    }
}

fn conditions<'a>(patterns: impl Iterator<Item = &'a str>) -> Result<Vec<(ClientTrait, Regex)>, InvalidConfig> {
    let condition = |text: &str| {
        let (name, pattern) = text.split_once('=')?;
        let (_, wanted) = ClientTrait::NAMES.into_iter().find(|(known, _)| *known == name.trim())?;
        Some((wanted, Regex::new(&format!("^(?:{})$", pattern.trim())).ok()?))
    };
    let conditions = patterns.map(|text| {
        condition(text).ok_or_else(|| InvalidConfig::Conflict(format!("Illegal client matching pattern: {text}")))
    });
    conditions.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_match_if_all_patterns_do() {
        let settings = [("match", "client_id=app-.*, client_software_name=librdkafka"), ("metrics", "a., b.")];
        let settings = settings.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        let subscription = MetricsSubscription::of(&settings);
        assert_eq!(subscription.metrics, [Arc::from("a."), Arc::from("b.")]);
        assert_eq!(subscription.interval, Duration::from_secs(300));
        let matches = |id: &str, software: &str| {
            subscription.matches(|wanted| match wanted {
                ClientTrait::ClientId => id,
                ClientTrait::SoftwareName => software,
                _ => "",
            })
        };
        assert!(matches("app-1", "librdkafka"));
        assert!(!matches("app-1", "apache-kafka-java") && !matches("my-app-1", "librdkafka"));
        assert!(MetricsSubscription::of(&BTreeMap::new()).matches(|_| "any"));
    }

    #[test]
    fn wrong_settings_are_rejected_by_name() {
        let rejected = |name, value| MetricsSubscription::validate(name, value).unwrap_err().to_string();
        assert!(rejected("match", "client_id").contains("client_id"));
        assert!(rejected("match", "colour=red").contains("colour=red"));
        assert!(rejected("match", "client_id=(").contains("client_id=("));
        assert!(rejected("interval.ms", "99").contains("interval.ms"));
        assert!(rejected("retention.ms", "1").contains("retention.ms"));
        assert!(MetricsSubscription::validate("metrics", "*").is_ok());
    }
}
