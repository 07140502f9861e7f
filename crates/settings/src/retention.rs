//! Kafka's rules for retention settings that the bounds in the table cannot express.

use crate::row::{InvalidConfig, OfTopic, Setting};
use crate::table::topic;

pub const UNLIMITED: &str = "-1";

/// Checks a broker setting. Only a topic may have a retention time of 0: as a broker default it
/// would empty every topic.
///
/// # Errors
/// The setting is a default of `retention.ms`, and the value is 0.
pub fn check_default(name: &str, value: &str) -> Result<(), InvalidConfig> {
    if is_default_of(topic::RETENTION_MS, name) && topic::RETENTION_MS.parse(value) == Some(0) {
        let reason = "Value must be unlimited (-1) or at least 1".to_owned();
        return Err(InvalidConfig::InvalidValue { name: name.to_owned(), value: "0".to_owned(), reason });
    }
    Ok(())
}

/// The form in which a dynamic setting is validated and stored. Where Kafka reads every negative
/// number as unlimited, this is -1, the only one that brokers of earlier releases accept.
pub fn normalized<'a>(name: &str, value: &'a str) -> &'a str {
    let has_no_minimum = name == topic::RETENTION_BYTES.name()
        || is_default_of(topic::RETENTION_BYTES, name)
        || is_default_of(topic::RETENTION_MS, name);
    if has_no_minimum && value.trim().parse::<i64>().is_ok_and(|number| number < -1) { UNLIMITED } else { value }
}

/// Checks that a local retention, by time or size, does not exceed the total one. Each comes with
/// the name of its setting.
///
/// # Errors
/// The local retention is larger. The message is Kafka's.
pub fn check_local((name, local): (&str, i64), (total_name, total): (&str, i64)) -> Result<(), InvalidConfig> {
    let reason = match local {
        -1 if total >= 0 => format!("Value must not be -1 as {total_name} value is set as {total}."),
        _ if total >= 0 && local > total => format!("Value must not be more than {total_name} property value: {total}"),
        _ => return Ok(()),
    };
    Err(InvalidConfig::InvalidValue { name: name.to_owned(), value: local.to_string(), reason })
}

fn is_default_of(setting: Setting<i64, OfTopic>, name: &str) -> bool {
    setting.key().synonyms.iter().any(|synonym| synonym.name == name)
}
