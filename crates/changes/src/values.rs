//! Reads the settings that people type, and gives each setting and value one spelling, so that they can be compared.
//!
//! Only types are checked here. The broker checks names and bounds, which differ between Kafka and Raftsman.

use raftsman_client::QuotaEntity;
use raftsman_metadata::QuotaKind;
use raftsman_schemas::readable::age_ms;
use raftsman_settings::syntax::elements;
use raftsman_settings::{ConfigKey, ConfigKind, GroupSettings, TopicConfig, group, retention, topic};

use crate::units;

/// Floating point represents all smaller integers exactly.
pub const MAX_EXACT_INTEGER: i64 = 1 << 53;

/// What has the setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Topic,
    Group,
    Quota,
}

impl Scope {
    pub fn key(self, name: &str) -> Option<&'static ConfigKey> {
        match self {
            Scope::Topic => TopicConfig::key(name),
            Scope::Group => GroupSettings::key(name),
            Scope::Quota => None,
        }
    }

    pub fn normalize_name(self, name: &str) -> String {
        let lowercase = name.trim().to_ascii_lowercase();
        let known = match self {
            Scope::Quota => QuotaKind::from_key(&lowercase.replace(['-', '.'], "_")).map(QuotaKind::key),
            _ => self.key(&lowercase).map(|key| key.name),
        };
        known.unwrap_or(name.trim()).to_owned()
    }

    /// # Errors
    /// The value has the wrong type. The error says what is expected.
    pub fn normalize_value(self, name: &str, value: &str) -> Result<String, &'static str> {
        let value = value.trim();
        if self == Scope::Quota {
            let suffix = if name.ends_with("_percentage") { "%" } else { "/s" };
            let number = value.strip_suffix(suffix).unwrap_or(value).trim_end();
            let rate = number.replace('_', "").parse::<f64>().ok().filter(|rate| rate.is_finite() && *rate > 0.0);
            return match rate {
                Some(rate) => Ok(rate.to_string()),
                None if name.ends_with("_byte_rate") => units::bytes_per_second(value)
                    .filter(|_| !may_group_thousands(value))
                    .map(|rate| rate.to_string())
                    .ok_or("a number above 0, or a rate such as 10MB"),
                None => Err("a number above 0, without a unit"),
            };
        }
        let Some(kind) = self.key(name).map(|key| key.kind) else { return Ok(value.to_owned()) };
        let spelled = |words: &[&str], text: &str| {
            words.iter().copied().find(|word| word.eq_ignore_ascii_case(text)).unwrap_or(text).to_owned()
        };
        Ok(match kind {
            ConfigKind::Boolean => boolean(value).ok_or("true or false")?.to_string(),
            ConfigKind::Short { .. } | ConfigKind::Int { .. } | ConfigKind::IntOr { .. } | ConfigKind::Long { .. } => {
                let number = integer(value).map_or_else(|| with_unit(name, value), Ok)?;
                retention::normalized(name, &number.to_string()).to_owned()
            }
            ConfigKind::Double { .. } => {
                value.parse::<f64>().ok().filter(|number| number.is_finite()).ok_or("a number")?;
                kind.canonical(value)
            }
            ConfigKind::OneOf(words) | ConfigKind::OneOfAnyCase(words) => spelled(words, value),
            ConfigKind::ListOf(words) => sorted(elements(value).map(|element| spelled(words, element)).collect()),
            ConfigKind::List | ConfigKind::ThrottledReplicas => sorted(elements(value).map(str::to_owned).collect()),
            _ if name == group::SHARE_AUTO_OFFSET_RESET.name() => match value.split_once(':') {
                Some((strategy, duration)) => format!("{}:{}", strategy.to_lowercase(), duration.to_uppercase()),
                None => value.to_lowercase(),
            },
            _ => value.to_owned(),
        })
    }

    /// Compares normalized values. The type of a setting that only the broker knows is guessed from the values.
    pub fn is_same(self, name: &str, a: &str, b: &str) -> bool {
        let is_same_literal = || match (integer(a), integer(b)) {
            (Some(a), Some(b)) => a == b,
            _ if boolean(a).is_some() => a.eq_ignore_ascii_case(b),
            _ => a.parse::<f64>().is_ok_and(|a| b.parse() == Ok(a)),
        };
        a == b || (self.key(name).is_none() && is_same_literal())
    }
}

/// Reads the value of a topic's or group's setting from a flag or a form, and converts a duration or size. Values that
/// are no integers stay as they are.
///
/// # Errors
/// The value is not understood, or it is a retention so short that its unit has probably been forgotten.
pub fn typed_value(name: &str, value: &str) -> Result<String, String> {
    let (kind, value) = (TopicConfig::key(name).or_else(|| GroupSettings::key(name)).map(|it| it.kind), value.trim());
    if !matches!(kind, Some(ConfigKind::Int { .. } | ConfigKind::IntOr { .. } | ConfigKind::Long { .. })) {
        return Ok(value.to_owned());
    }
    match integer(value) {
        Some(ms @ 1..1_000) if name == topic::RETENTION_MS.name() => {
            Err(format!("say for how long with a unit, as in {ms}d, {ms}h or {ms}ms"))
        }
        Some(bytes @ 1..1_000) if name == topic::RETENTION_BYTES.name() => {
            Err(format!("say how much with a unit, as in {bytes}GB, {bytes}MB or {bytes}B"))
        }
        number => match number.map_or_else(|| with_unit(name, value), Ok) {
            Ok(number) => Ok(number.to_string()),
            Err(expected) => Err(format!("“{value}” is not understood: {name} is {expected}")),
        },
    }
}

/// Converts a duration or size to the unit with which the setting's name ends.
fn with_unit(name: &str, value: &str) -> Result<i64, &'static str> {
    match name.rsplit('.').next() {
        Some("ms" | "bytes") if ["forever", "no limit"].iter().any(|word| word.eq_ignore_ascii_case(value)) => Ok(-1),
        Some("ms") => age_ms(value)
            .filter(|ms| *ms < MAX_EXACT_INTEGER && !may_group_thousands(value))
            .ok_or("an integer, or a duration such as 30s, 5min, 12h or 7d"),
        Some("bytes") => units::bytes(value)
            .filter(|_| value.ends_with(char::is_alphabetic) && !may_group_thousands(value))
            .ok_or("an integer, or a size such as 500MB or 1GiB"),
        _ => Err("an integer of at most 64 bits, without a unit"),
    }
}

/// `1.500MB` may mean 1500 MB.
fn may_group_thousands(value: &str) -> bool {
    let has_three_digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count() == 3;
    value.split_once('.').is_some_and(|(whole, rest)| whole != "0" && has_three_digits(rest))
}

fn sorted(mut elements: Vec<String>) -> String {
    elements.sort();
    elements.dedup();
    elements.join(",")
}

/// Also accepts the words of YAML 1.1.
pub fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Some(true),
        "false" | "no" | "off" => Some(false),
        _ => None,
    }
}

/// Also accepts `86_400_000`, `3.0`, and `6.048e+08` as Helm prints it. `1.000` is rejected, because it may mean 1000.
pub fn integer(text: &str) -> Option<i64> {
    let text = text.trim().replace('_', "");
    if !text.contains(['e', 'E']) {
        return text.strip_suffix(".0").unwrap_or(&text).parse().ok();
    }
    let number = text.parse::<f64>().ok()?;
    (number.fract() == 0.0 && number.abs() < MAX_EXACT_INTEGER as f64).then_some(number as i64)
}

/// Gives an IP address one spelling.
pub fn normalize_entity(mut entity: QuotaEntity) -> QuotaEntity {
    if let Some(Some(text)) = entity.get_mut(raftsman_metadata::QuotaEntity::IP)
        && let Some(address) = raftsman_metadata::QuotaEntity::parse_address(text)
    {
        *text = address.to_string();
    }
    entity
}

/// Whether a reassignment or a restore writes this topic setting, so that it does not belong in a file.
pub fn is_operational(name: &str) -> bool {
    let throttles = [topic::LEADER_REPLICATION_THROTTLED_REPLICAS, topic::FOLLOWER_REPLICATION_THROTTLED_REPLICAS];
    throttles.iter().any(|throttle| throttle.name() == name) || name == topic::RESTORE_TIMESTAMP_MS.name()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_retention_needs_its_unit() {
        for (name, typed, expected) in [
            ("retention.ms", "3", None),
            ("retention.ms", "3 ms", Some("3")),
            ("retention.ms", "1.5 Days", Some("129600000")),
            ("retention.ms", "1 year", Some("31557600000")),
            ("retention.ms", "Forever", Some("-1")),
            ("retention.ms", "9223372036854775807", Some("9223372036854775807")),
            ("retention.ms", "1M", None),
            ("retention.bytes", "10", None),
            ("retention.bytes", "10 bytes", Some("10")),
            ("segment.ms", "3", Some("3")),
            ("cleanup.policy", " compact ", Some("compact")),
        ] {
            assert_eq!(typed_value(name, typed).ok().as_deref(), expected, "{name}={typed}");
        }
    }
}
