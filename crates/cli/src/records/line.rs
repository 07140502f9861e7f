//! A record as one line of JSON, which `consume --json` writes and `produce --records` reads.
//!
//! Where the JSON of a key or value does not determine its bytes, `NAME_stored` has them in base64. `NAME_checksum`
//! then covers the JSON, so that an edit of it is not overridden by the old bytes. `NAME_long_numbers` lists the
//! numbers that floating point would change, so that rounding does not pass for an edit. `NAME_layout` restores
//! stored JSON that a tool has reformatted.

use std::collections::BTreeMap;
use std::str::FromStr;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use raftsman_client::{ConsumerRecord, ProducerRecord};
use raftsman_records::crc32;
use raftsman_schemas::readable::fields::{as_json, items, members};
use raftsman_schemas::readable::{Primitive, connect};
use serde::de::IgnoredAny;
use serde_json::Value;

use super::decoded::{CONNECT, Data, DecodedRecord, PRIMITIVE, SCHEMA};
use super::json_layout::{self, Layout};
use super::json_numbers::{canonical, find_rounded, is_same, long_numbers};

/// The line, without its end.
pub fn write(decoded: &DecodedRecord<'_>) -> String {
    let ConsumerRecord { topic, partition, offset, timestamp_ms, key, value, headers, .. } = decoded.record;
    let headers = headers.iter().map(|(name, value)| {
        let members = write_part("value", &Data::stored(value.as_deref()), value.as_deref());
        format!(r#"{{"name":{},{members}}}"#, Value::from(&**name))
    });
    let place = format!(r#""topic":{},"partition":{partition},"offset":{offset}"#, Value::from(&**topic));
    format!(
        r#"{{{place},"timestamp_ms":{timestamp_ms},{},{},"headers":[{}]{}}}"#,
        write_part("key", &decoded.key, key.as_deref()),
        write_part("value", &decoded.value, value.as_deref()),
        Vec::from_iter(headers).join(","),
        decoded.mark().map(|mark| format!(r#","transaction":"{mark}""#)).unwrap_or_default()
    )
}

/// The JSON is not parsed and printed again, which would round its numbers.
fn write_part(name: &str, data: &Data<'_>, stored: Option<&[u8]>) -> String {
    let (encoding, json) = match data {
        Data::Null => ("null", "null".to_owned()),
        Data::Decoded(encoding, json) => (*encoding, json.clone()),
        Data::Named(_, json) => (SCHEMA, json.clone()),
        Data::Stored(bytes) => match str::from_utf8(bytes).ok().filter(|text| !text.contains('\0')) {
            None => ("base64", Value::from(BASE64_STANDARD.encode(bytes)).to_string()),
            Some(text) => match as_json(bytes) {
                json if json.trim_start().starts_with(['{', '[']) => ("json", json),
                _ => ("text", Value::from(text).to_string()),
            },
        },
    };
    let json = json.replace(['\n', '\r'], " ");
    let mut members = format!(r#""{name}":{json},"{name}_encoding":"{encoding}""#);
    let long = long_numbers(&json);
    if !long.is_empty() {
        members = format!(r#"{members},"{name}_long_numbers":{}"#, Value::from_iter(long));
    }
    if let Data::Named(type_name, _) = data {
        members = format!(r#"{members},"{name}_type":{}"#, Value::from(&**type_name));
    }
    let Some(bytes) = stored.filter(|_| !matches!(encoding, "text" | "base64")) else { return members };
    match (encoding == "json" && bytes == json.trim().as_bytes()).then(|| json_layout::describe(&json)) {
        // The bytes of a key choose its partition, so it must also survive tools that shuffle members.
        Some(Layout::Plain(_)) if name != "key" => members,
        Some(Layout::Plain(layout) | Layout::Described(layout)) => {
            format!(r#"{members},"{name}_layout":{}"#, Value::from(layout))
        }
        Some(Layout::Irregular) | None => {
            let (bytes, checksum) = (BASE64_STANDARD.encode(bytes), checksum(&json));
            format!(r#"{members},"{name}_stored":"{bytes}","{name}_checksum":{checksum}"#)
        }
    }
}

fn checksum(json: &str) -> u32 {
    crc32(canonical(json).as_bytes())
}

/// Whether the stored bytes decode to this JSON in this encoding. The checksum alone is not enough, because it misses
/// some edits of the JSON, and all edits of the encoding.
fn is_shown_as(stored: &[u8], encoding: &str, json: &str) -> bool {
    let shown = match encoding {
        "json" if !stored.contains(&0) => Some(as_json(stored).replace(['\n', '\r'], " ")),
        CONNECT => connect::decode(stored),
        PRIMITIVE => Primitive::guess(stored).and_then(|format| format.decode(stored).ok()),
        _ => None,
    };
    shown.is_some_and(|shown| is_same(&shown, json))
}

/// What a schema has decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Meaning {
    pub json: String,
    /// Tells apart types with the same fields, such as a deposit and a withdrawal.
    pub type_name: Option<String>,
}

/// What a key or value needs from the target's registry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UsesSchema {
    Never,
    /// It is text, to be encoded if the topic has a schema.
    IfRegistered,
    /// It is edited JSON, to be encoded. The original had this type.
    Always(Option<String>),
    /// It is stored bytes, which must keep their meaning.
    Copied(Meaning),
    /// It is stored bytes that were not decoded, and may name a schema.
    Unknown,
}

#[derive(Debug)]
pub struct RecordLine {
    /// With the line's partition, and without a topic.
    pub record: ProducerRecord,
    /// For the key and the value.
    pub uses_schema: [UsesSchema; 2],
    pub is_aborted: bool,
    pub source: Source,
}

/// Where a line says that its original is.
#[derive(Debug, Default)]
pub struct Source {
    pub topic: Option<String>,
    pub offset: Option<i64>,
}

/// Whether the text looks like the output of [`write`].
pub fn is_record_line(text: &str) -> bool {
    text.starts_with(r#"{"topic":"#) && has_written_members(text)
}

/// Whether a tool has put blanks between the tokens of a line from [`write`], as Python does.
pub fn has_added_blanks(line: &str) -> bool {
    !line.contains(r#""value_encoding":""#) && has_written_members(line)
}

fn has_written_members(line: &str) -> bool {
    members(line).filter(|(name, _)| matches!(&**name, "offset" | "key_encoding" | "value_encoding")).count() == 3
}

/// A line needs only `value`. Without an encoding, a string is text, and other data is JSON.
///
/// # Errors
/// The line is no record, or has a member that would be ignored.
pub fn read(line: &str) -> Result<RecordLine, String> {
    serde_json::from_str::<IgnoredAny>(line).map_err(|error| format!("not JSON: {error}"))?;
    let mut object = Object::of(line)?;
    let ((key, key_schema), (value, value_schema)) = (object.part("key")?, object.part("value")?);
    let headers = object.take("headers").unwrap_or("[]");
    if !headers.starts_with('[') {
        return Err(r#"headers must be a list such as [{"name": "source", "value": "shop"}]"#.to_owned());
    }
    let header = |json| {
        let mut header = Object::of(json)?;
        let pair = (header.text("name")?.ok_or("a header has no name")?, header.part("value")?.0);
        header.finish().map(|()| pair)
    };
    let record = ProducerRecord {
        partition: object.number::<u32>("partition")?.and_then(|partition| partition.try_into().ok()),
        timestamp_ms: object.number("timestamp_ms")?,
        key,
        value,
        headers: items(headers).map(header).collect::<Result<_, String>>()?,
        ..ProducerRecord::default()
    };
    let is_aborted = match object.text("transaction")?.as_deref() {
        None => false,
        Some("aborted") => true,
        Some(_) => return Err("the record may still be aborted; copy with `consume --read-committed`".to_owned()),
    };
    let topic = object.take("topic").and_then(|json| serde_json::from_str(json).ok());
    let source = Source { topic, offset: object.take("offset").and_then(|json| json.parse().ok()) };
    object.finish().map(|()| RecordLine { record, uses_schema: [key_schema, value_schema], is_aborted, source })
}

/// The members that have not been read yet.
struct Object<'a>(BTreeMap<String, &'a str>);

impl<'a> Object<'a> {
    fn of(json: &'a str) -> Result<Object<'a>, String> {
        let mut object = BTreeMap::new();
        for (name, value) in members(json) {
            object.insert(name.into_owned(), value);
        }
        // A missing value must not become a tombstone.
        if !object.contains_key("value") {
            return Err(r#"expected an object with the member "value", as `consume --json` prints it"#.to_owned());
        }
        Ok(Object(object))
    }

    fn take(&mut self, name: &str) -> Option<&'a str> {
        self.0.remove(name).filter(|json| *json != "null")
    }

    fn text(&mut self, name: &str) -> Result<Option<String>, String> {
        self.take(name).map(|json| string(json, name)).transpose()
    }

    fn number<T: FromStr>(&mut self, name: &str) -> Result<Option<T>, String> {
        self.take(name).map(|json| json.parse().map_err(|_| format!("{name} cannot be {json:.40}"))).transpose()
    }

    fn part(&mut self, name: &str) -> Result<(Option<Bytes>, UsesSchema), String> {
        let (json, encoding) = (self.take(name), self.text(&format!("{name}_encoding"))?);
        let base64 = |text: String| BASE64_STANDARD.decode(text).map_err(|why| format!("{name} is not base64: {why}"));
        let stored = self.text(&format!("{name}_stored"))?.map(base64).transpose()?;
        let expected = self.number::<u32>(&format!("{name}_checksum"))?;
        let layout = self.text(&format!("{name}_layout"))?;
        let type_name = self.text(&format!("{name}_type"))?;
        let shown = json.unwrap_or("null");
        let is_intact = expected.is_some_and(|expected| expected == checksum(shown));
        self.check_numbers(name, shown)?;
        let no_original = || format!("the {name} was decoded, and its stored bytes are missing; use `consume --raw`");
        let (bytes, uses_schema) = match (json, encoding.as_deref(), stored) {
            (_, Some(SCHEMA), Some(stored)) if is_intact => {
                (stored, UsesSchema::Copied(Meaning { json: shown.to_owned(), type_name }))
            }
            (_, None, Some(stored)) if is_intact => (stored, UsesSchema::Unknown),
            (_, Some(encoding), Some(stored)) if is_intact && is_shown_as(&stored, encoding, shown) => {
                (stored, UsesSchema::Never)
            }
            (None, ..) => return Ok((None, UsesSchema::Never)),
            (Some(json), Some(SCHEMA), _) => (json.into(), UsesSchema::Always(type_name)),
            (Some(json), Some(CONNECT), stored) => {
                (connect::encode(&stored.ok_or_else(no_original)?, json)?, UsesSchema::Never)
            }
            (Some(json), Some(PRIMITIVE), stored) => {
                (stored.as_deref().and_then(Primitive::guess).ok_or_else(no_original)?.encode(json)?, UsesSchema::Never)
            }
            (Some(json), Some("base64"), _) => (base64(string(json, name)?)?, UsesSchema::Unknown),
            (Some(json), None | Some("text" | "json" | "null"), _) => {
                let restored = || layout.and_then(|layout| json_layout::apply(&layout, json));
                let text = if json.starts_with('"') {
                    string(json, name)?
                } else {
                    restored().unwrap_or_else(|| json.to_owned())
                };
                (text.into_bytes(), if encoding.is_none() { UsesSchema::IfRegistered } else { UsesSchema::Never })
            }
            (_, Some(other), _) => return Err(format!("{name}_encoding must be text, json or base64, not {other:?}")),
        };
        Ok((Some(bytes.into()), uses_schema))
    }

    fn check_numbers(&mut self, name: &str, json: &str) -> Result<(), String> {
        let member = format!("{name}_long_numbers");
        let originals: Vec<String> = serde_json::from_str(self.take(&member).unwrap_or("[]"))
            .map_err(|_| format!("{member} must be a list of strings"))?;
        let Some(number) = find_rounded(json, &originals) else { return Ok(()) };
        Err(format!(
            "the number {number:.60} in the {name} was rounded, as jq 1.6 and JavaScript do; use a tool that keeps all \
             digits, or filter with `consume --where`. To accept the rounded number, remove {member} from the line"
        ))
    }

    fn finish(self) -> Result<(), String> {
        self.0.keys().next().map_or(Ok(()), |name| Err(format!("a record or header has no member {name:?}")))
    }
}

fn string(json: &str, name: &str) -> Result<String, String> {
    serde_json::from_str(json).map_err(|_| format!("{name} must be a string"))
}

#[cfg(test)]
mod tests {
    use raftsman_client::scan::Status;

    use super::*;

    fn value_of(line: &str) -> Result<(Option<Bytes>, UsesSchema), String> {
        read(line).map(|line| (line.record.value, line.uses_schema[1].clone()))
    }

    #[test]
    fn data_takes_one_line_and_keeps_its_digits() {
        for (bytes, start) in [
            (&b"{\n\"n\":1.10}"[..], r#""key":{ "n":1.10},"key_encoding":"json","key_stored":"ewoibiI6MS4xMH0=","#),
            (b"12", r#""key":"12","key_encoding":"text""#),
            (b"\x1b[m", r#""key":"\u001b[m","key_encoding":"text""#),
            (b"\xff\0", r#""key":"/wA=","key_encoding":"base64""#),
            (b"\0\0\0\x07", r#""key":7,"key_encoding":"primitive","key_stored":"AAAABw==","#),
        ] {
            let members = write_part("key", &Data::without_schema(Some(bytes), true), Some(bytes));
            assert!(members.starts_with(start) && members.contains("_stored") == start.ends_with(','), "{members}");
        }
    }

    #[test]
    fn an_edit_wins_over_the_stored_bytes_and_reformatting_does_not() {
        let line = |data: Data<'_>| format!("{{{}}}", write_part("value", &data, Some(b"\0\0\0\x07")));
        let decoded = line(Data::Decoded(SCHEMA, r#"{"b":1.50,"a":"\u00e4"}"#.to_owned()));
        let reformatted = serde_json::from_str::<Value>(&decoded).unwrap().to_string();
        assert!(matches!(value_of(&reformatted), Ok((Some(bytes), UsesSchema::Copied(_))) if bytes == "\0\0\0\x07"));
        assert!(value_of(&decoded.replace("schema", "json")).unwrap().0.unwrap().starts_with(b"{"));
        let (old, new) = ("[\n\"plumless\"]", "[ \"buckeroo\"]");
        assert_eq!(checksum(old), checksum(new));
        let members = write_part("value", &Data::Stored(old.as_bytes()), Some(old.as_bytes()));
        assert_eq!(value_of(&format!("{{{members}}}").replace("plumless", "buckeroo")).unwrap().0.unwrap(), new);
        let edited = value_of(&reformatted.replace("1.5", "2"));
        assert!(matches!(edited, Ok((Some(json), UsesSchema::Always(None))) if json.ends_with(b":2}")));
        let number = line(Data::Decoded(PRIMITIVE, "7".to_owned())).replace(":7,", ":8,");
        assert_eq!(value_of(&number), Ok((Some("\0\0\0\x08".into()), UsesSchema::Never)));
    }

    #[test]
    fn a_key_keeps_its_bytes_when_its_members_are_shuffled() {
        let key = br#"{"a":1,"b":2}"#;
        let line = format!(r#"{{{},"value":null}}"#, write_part("key", &Data::Stored(key), Some(key)));
        assert_eq!(read(&line.replace(r#""a":1,"b":2"#, r#""b":2,"a":1"#)).unwrap().record.key.unwrap(), &key[..]);
    }

    #[test]
    fn rounding_is_no_edit_and_an_edit_of_the_last_digit_is_one() {
        let json = r#"{"id":9007199254740993,"rate":1.0,"sum":123456789012345678901.25,"text":"\"1e999"}"#;
        let line =
            |data: Data<'_>, stored: &str| format!("{{{}}}", write_part("value", &data, Some(stored.as_bytes())));
        let decoded = line(Data::Decoded(SCHEMA, json.to_owned()), "stored");
        assert!(decoded.contains(r#""value_long_numbers":["123456789012345678901.25","9007199254740993"]"#));
        for same in [":1,", ":10E-1,", ":0.0100e+2,"] {
            assert_eq!(value_of(&decoded.replace(":1.0,", same)).unwrap().0.unwrap(), "stored");
        }
        let edited = value_of(&decoded.replace("901.25", "901.99"));
        assert_eq!(edited, Ok((Some(json.replace("901.25", "901.99").into()), UsesSchema::Always(None))));
        for line in [decoded.replace(":1.0,", ":2,"), decoded, line(Data::Stored(json.as_bytes()), json)] {
            assert!(value_of(&line.replacen("901.25", "901.99", 1)).is_ok());
            for (exact, rounded) in [("740993", "740992"), ("678901.25", "680000"), ("678901.25", "683968")] {
                assert!(value_of(&line.replacen(exact, rounded, 1)).is_err_and(|why| why.contains("was rounded")));
            }
        }
    }

    #[test]
    fn a_line_that_is_no_record_is_explained() {
        assert_eq!(value_of(r#"{"value": {"a": 1}}"#), Ok((Some(r#"{"a": 1}"#.into()), UsesSchema::IfRegistered)));
        for (line, reason) in [
            (r#"{"key":"a"}"#, r#"the member "value""#),
            ("[1]", "expected an object"),
            (r#"{"value":1"#, "not JSON"),
            (r#"{"value":1,"timestamp":5}"#, r#"no member "timestamp""#),
            (r#"{"value":1,"headers":{"a":"b"}}"#, "must be a list"),
            (r#"{"value":1,"partition":-1}"#, "partition cannot be -1"),
            (r#"{"value":"!","value_encoding":"base64"}"#, "not base64"),
            (r#"{"value":7,"value_encoding":"primitive"}"#, "consume --raw"),
            (r#"{"value":"a","transaction":"pending"}"#, "--read-committed"),
        ] {
            assert!(value_of(line).unwrap_err().contains(reason), "{line}");
        }
        let record = ConsumerRecord {
            topic: "t".into(),
            partition: 0,
            offset: 0,
            leader_epoch: 0,
            timestamp_ms: 0,
            is_log_append_time: false,
            key: None,
            value: None,
            headers: Vec::new(),
        };
        let line = write(&DecodedRecord::stored(&record, Status::Aborted));
        assert!(is_record_line(&line) && read(&line).unwrap().is_aborted);
    }
}
