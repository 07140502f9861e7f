//! The JSON in which filters look for the fields of data that has no schema.

use std::borrow::Cow;

use serde::de::IgnoredAny;
use serde_json::Value;

pub use super::json_text::{items, members, raw_members};
use super::{FieldPath, timestamp_text};
use crate::registry::wire::Framed;

/// JSON as it is, also behind the ID of an unknown schema, and other data as a string.
pub fn as_json(bytes: &[u8]) -> String {
    let body = match Framed::find(bytes, None).map(|framed| framed.payload()) {
        Ok(Cow::Borrowed(body @ [b'{' | b'[', ..])) => body,
        _ => bytes,
    };
    let text = str::from_utf8(body).ok().map(|text| text.trim_start_matches('\u{feff}'));
    let json = text.filter(|text| serde_json::from_str::<IgnoredAny>(text).is_ok());
    json.map_or_else(|| Value::from(String::from_utf8_lossy(bytes)).to_string(), str::to_owned)
}

/// An object in which a name can occur more than once.
pub fn headers_json(headers: &[(String, Option<impl AsRef<[u8]>>)]) -> String {
    let members = headers.iter().map(|(name, value)| {
        let value = value.as_ref().map_or("null".into(), |value| as_json(value.as_ref()));
        format!("{}:{value}", Value::from(name.as_str()))
    });
    format!("{{{}}}", members.collect::<Vec<_>>().join(","))
}

/// A record's timestamp in ISO 8601, or `null` if it has none.
pub fn timestamp_json(timestamp_ms: i64) -> String {
    Value::from(timestamp_text(timestamp_ms).filter(|_| timestamp_ms >= 0)).to_string()
}

/// Selects from the payload of Kafka Connect's envelope. The path may begin with `payload.`.
pub fn select_in_payload(path: &FieldPath, json: &str, visit: &mut dyn FnMut(&str)) {
    if path.text.starts_with("payload.") {
        path.select(&format!(r#"{{"payload":{json}}}"#), visit);
    }
    path.select(json, visit);
}
