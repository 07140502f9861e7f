use std::collections::BTreeMap;
use std::sync::Arc;

use crate::row::{ConfigKey, InvalidConfig};
use crate::table::{GROUP_KEYS, group};
use crate::value::ShareBegin;

/// The settings that single groups may have (KIP-848).
#[derive(Debug)]
pub struct GroupSettings;

impl GroupSettings {
    /// All settings of groups, ordered by name.
    pub const KEYS: &'static [ConfigKey] = GROUP_KEYS;

    pub fn key(name: &str) -> Option<&'static ConfigKey> {
        GROUP_KEYS.iter().find(|key| key.name == name)
    }

    /// # Errors
    /// The setting is unknown, or the value is not allowed.
    pub fn validate(name: &str, value: &str) -> Result<(), InvalidConfig> {
        Self::key(name).ok_or_else(|| InvalidConfig::UnknownGroupConfig(name.to_owned()))?.validate(value)?;
        let reject = |reason: &str| {
            let value = value.chars().take(200).collect();
            Err(InvalidConfig::InvalidValue { name: name.to_owned(), value, reason: reason.to_owned() })
        };
        match value.parse::<ShareBegin>() {
            Err(reason) if name == group::SHARE_AUTO_OFFSET_RESET.name() => reject(reason),
            _ if name == group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name() && value.trim().starts_with("__") => {
                reject("the name of a dead-letter topic must not start with __")
            }
            _ => Ok(()),
        }
    }

    /// Checks a group's own settings against the bounds that brokers set for them, and against each
    /// other, as Kafka's `GroupConfig.validate` does. `file` has the controller's settings.
    ///
    /// # Errors
    /// A value is out of bounds, or a session would end before the next heartbeat.
    pub fn check_together(
        settings: &BTreeMap<Arc<str>, Arc<str>>,
        file: &BTreeMap<String, String>,
    ) -> Result<(), InvalidConfig> {
        let conflict = |message: String| Err(InvalidConfig::Conflict(message));
        for key in GROUP_KEYS {
            let Some(value) = settings.get(key.name).and_then(|value| number(value)) else { continue };
            let Some((low, high)) = bounds(key) else { continue };
            if of_node(file, &low).is_some_and(|least| value < least) {
                return conflict(format!("{} must be greater than or equal to {low}", key.name));
            }
            if of_node(file, &high).is_some_and(|most| value > most) {
                return conflict(format!("{} must be less than or equal to {high}", key.name));
            }
        }
        for (session, heartbeat) in [
            (group::CONSUMER_SESSION_TIMEOUT_MS, group::CONSUMER_HEARTBEAT_INTERVAL_MS),
            (group::SHARE_SESSION_TIMEOUT_MS, group::SHARE_HEARTBEAT_INTERVAL_MS),
            (group::STREAMS_SESSION_TIMEOUT_MS, group::STREAMS_HEARTBEAT_INTERVAL_MS),
        ] {
            let [session_ms, heartbeat_ms] = [session, heartbeat].map(|setting| {
                let inherited = || of_node(file, setting.key().synonyms.first()?.name);
                setting.set_in(settings).map(i64::from).or_else(inherited)
            });
            if session_ms.zip(heartbeat_ms).is_some_and(|(session, heartbeat)| session <= heartbeat) {
                return conflict(format!("{session} must be greater than {heartbeat}"));
            }
        }
        Ok(())
    }
}

/// The broker settings that bound a group's own value, such as
/// `group.consumer.min.session.timeout.ms` and `group.consumer.max.session.timeout.ms`.
fn bounds(key: &ConfigKey) -> Option<(String, String)> {
    let synonym = key.synonyms.first()?;
    let (kind, name) = synonym.name.strip_prefix("group.")?.split_once('.')?;
    // The bound of `num.standby.replicas` is `max.standby.replicas`.
    let name = name.strip_prefix("num.").unwrap_or(name);
    Some((format!("group.{kind}.min.{name}"), format!("group.{kind}.max.{name}")))
}

fn of_node(file: &BTreeMap<String, String>, name: &str) -> Option<i64> {
    let default = || ConfigKey::of_node(name).and_then(|key| key.default);
    file.get(name).map(String::as_str).or_else(default).and_then(number)
}

fn number(value: &str) -> Option<i64> {
    value.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_groups_settings_stay_within_those_of_the_brokers() {
        let check = |own: &[(&str, &str)], file: &[(&str, &str)]| {
            let own = own.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
            let file = file.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
            GroupSettings::check_together(&own, &file).map_err(|error| error.to_string())
        };
        let (session, heartbeat) = ("consumer.session.timeout.ms", "consumer.heartbeat.interval.ms");
        assert_eq!(check(&[(session, "50000"), (heartbeat, "10000")], &[]), Ok(()));
        let low = check(&[(session, "30000")], &[]).unwrap_err();
        assert_eq!(low, format!("{session} must be greater than or equal to group.consumer.min.session.timeout.ms"));
        assert_eq!(check(&[(session, "30000")], &[("group.consumer.min.session.timeout.ms", "1000")]), Ok(()));
        let high = check(&[(heartbeat, "15001")], &[]).unwrap_err();
        assert_eq!(high, format!("{heartbeat} must be less than or equal to group.consumer.max.heartbeat.interval.ms"));
        assert_eq!(check(&[("share.record.lock.duration.ms", "3600000")], &[]), Ok(()));
        assert!(check(&[("share.record.lock.duration.ms", "3600001")], &[]).is_err());
        let many = check(&[("streams.num.standby.replicas", "3")], &[]).unwrap_err();
        assert_eq!(
            many,
            "streams.num.standby.replicas must be less than or equal to group.streams.max.standby.replicas"
        );
        let short = check(&[(session, "5000")], &[("group.consumer.min.session.timeout.ms", "1")]).unwrap_err();
        assert_eq!(short, format!("{session} must be greater than {heartbeat}"));
        assert!(GroupSettings::validate("retention.ms", "1").unwrap_err().to_string().contains("retention.ms"));
        assert!(GroupSettings::validate("errors.deadletterqueue.topic.name", "__consumer_offsets").is_err());
        assert!(GroupSettings::KEYS.is_sorted_by_key(|key| key.name));
    }
}
