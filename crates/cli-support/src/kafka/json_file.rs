//! Lenient JSON input files: field names are case-insensitive, and numbers may be quoted.

use std::path::Path;

use raftsman_config::read_text;
use raftsman_types::TopicPartition;
use serde_json::Value;

use crate::failure::Failure;

/// Reads a JSON file.
///
/// # Errors
/// The file cannot be read, or is not valid JSON.
pub fn read_json(path: &Path) -> Result<Value, Failure> {
    let shown = path.display();
    let text = read_text(path).map_err(Failure::system(format!("cannot read {shown}")))?;
    parse_json(&text).map_err(|reason| Failure::Usage(format!("{shown}: {reason}")))
}

/// Reads JSON text.
///
/// # Errors
/// The text is not valid JSON.
pub fn parse_json(text: &str) -> Result<Value, String> {
    // Word processors insert curly quotation marks.
    let hint = if text.contains(['\u{201c}', '\u{201d}']) { "; write straight quotation marks (\")" } else { "" };
    serde_json::from_str(text).map_err(|error| format!("The input string is not a valid JSON: {error}{hint}"))
}

/// A field of an object, whatever its letter case.
pub fn field<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    let fields = object.as_object()?;
    fields.get(name).or_else(|| fields.iter().find(|(key, _)| key.trim().eq_ignore_ascii_case(name)).map(|(_, v)| v))
}

/// Reads an integer from a JSON number or a string.
pub fn integer(value: &Value) -> Option<i64> {
    match value {
        Value::String(text) => text.trim().parse().ok(),
        // Spreadsheets and scripts write 3.0 for 3.
        Value::Number(number) => number.as_i64().or_else(|| {
            number.as_f64().filter(|float| float.fract() == 0.0 && float.abs() < 1e15).map(|float| float as i64)
        }),
        _ => None,
    }
}

/// The partition that an entry names with `topic` and `partition`.
///
/// # Errors
/// Says which of them is missing or wrong.
pub fn topic_partition(entry: &Value) -> Result<TopicPartition, String> {
    let topic = field(entry, "topic").and_then(Value::as_str).map(str::trim).filter(|name| !name.is_empty());
    let topic = topic.ok_or_else(|| format!("topic is missing or is not a string in {entry}"))?;
    let partition = field(entry, "partition").and_then(integer).and_then(|number| i32::try_from(number).ok());
    let partition = partition.ok_or_else(|| format!("partition is missing or is not a number in {entry}"))?;
    Ok(TopicPartition { topic: topic.into(), partition })
}

/// Checks the `version` of a file, which may be missing.
///
/// # Errors
/// The version is not 1.
pub fn check_version(json: &Value) -> Result<(), String> {
    match field(json, "version") {
        Some(version) if integer(version) != Some(1) => Err(format!("Not supported version field value {version}")),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_as_people_write_them() {
        for text in [
            r#"{"topic": "a", "partition": 3}"#,
            r#"{"Topic": " a ", "PARTITION": "3"}"#,
            r#"{"topic ": "a", "partition": 3.0}"#,
        ] {
            assert_eq!(topic_partition(&parse_json(text).unwrap()).unwrap().to_string(), "a-3", "{text}");
        }
        for text in [r#"{"topic": "a"}"#, r#"{"topic": "", "partition": 0}"#, r#"{"topic": "a", "partition": 0.5}"#] {
            assert!(topic_partition(&parse_json(text).unwrap()).is_err(), "{text}");
        }
        assert!(parse_json("{\u{201c}topic\u{201d}: 1}").unwrap_err().contains("straight"));
        assert!(check_version(&parse_json(r#"{"version": "1"}"#).unwrap()).is_ok());
        assert!(check_version(&parse_json(r#"{"version": 2}"#).unwrap()).is_err());
    }
}
