//! A decoded record, for the filter and the output of `raftsman consume`.

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_client::ConsumerRecord;
use raftsman_schemas::readable::fields::{as_json, headers_json, select_in_payload};
use raftsman_schemas::readable::{FieldPath, Primitive, Root, connect, timestamp_text};
use serde_json::Value;

use crate::dialog::printable;

/// A key, a value, or the value of a header.
pub enum Data<'a> {
    Null,
    Stored(&'a [u8]),
    /// The name of an encoding, and the data as JSON.
    Decoded(&'static str, String),
}

const CONNECT: &str = "connect";

impl<'a> Data<'a> {
    pub fn stored(bytes: Option<&'a [u8]>) -> Data<'a> {
        bytes.map_or(Data::Null, Data::Stored)
    }

    /// Decodes binary keys and Kafka Connect's envelope, as the console does.
    pub fn without_schema(bytes: Option<&'a [u8]>, is_key: bool) -> Data<'a> {
        let Some(bytes) = bytes else { return Data::Null };
        match Primitive::guess(bytes).filter(|_| is_key).and_then(|format| format.decode(bytes).ok()) {
            Some(json) => Data::Decoded("primitive", json),
            None => connect::decode(bytes).map_or(Data::Stored(bytes), |json| Data::Decoded(CONNECT, json)),
        }
    }

    pub fn bytes(&self) -> &[u8] {
        match self {
            Data::Null => b"null",
            Data::Stored(bytes) => bytes,
            Data::Decoded(_, json) => json.as_bytes(),
        }
    }

    /// The encoding and one line of JSON. The JSON is not parsed again, which would round its numbers.
    fn json(&self) -> (&'static str, String) {
        let (encoding, json) = match self {
            Data::Null => ("null", "null".to_owned()),
            Data::Decoded(encoding, json) => (*encoding, json.clone()),
            Data::Stored(bytes) => match str::from_utf8(bytes).ok().filter(|text| !text.contains('\0')) {
                None => ("base64", Value::from(BASE64_STANDARD.encode(bytes)).to_string()),
                Some(text) => match as_json(bytes) {
                    json if json.trim_start().starts_with(['{', '[']) => ("json", json),
                    _ => ("text", Value::from(text).to_string()),
                },
            },
        };
        (encoding, json.replace(['\n', '\r'], " "))
    }

    fn cell(&self) -> String {
        match (self, str::from_utf8(self.bytes())) {
            (Data::Null, _) => "-".to_owned(),
            (_, Ok(text)) => printable(text),
            (_, Err(_)) => self.bytes().escape_ascii().to_string(),
        }
    }
}

pub struct DecodedRecord<'a> {
    pub record: &'a ConsumerRecord,
    pub key: Data<'a>,
    pub value: Data<'a>,
}

impl DecodedRecord<'_> {
    /// Calls `visit` with the JSON of each value at a path.
    pub fn select(&self, path: &FieldPath, visit: &mut dyn FnMut(&str)) {
        let data = match path.root {
            Root::Key => &self.key,
            Root::Value => &self.value,
            Root::Headers => return path.select(&headers_json(&self.record.headers), visit),
        };
        match data {
            Data::Decoded(CONNECT, json) => select_in_payload(path, json, visit),
            Data::Decoded(_, json) => path.select(json, visit),
            Data::Null | Data::Stored(_) => path.select(&as_json(data.bytes()), visit),
        }
    }

    pub fn json(&self) -> String {
        let ConsumerRecord { topic, partition, offset, timestamp_ms, headers, .. } = self.record;
        let members = |name: &str, data: &Data<'_>| {
            let (encoding, json) = data.json();
            format!(r#""{name}":{json},"{name}_encoding":"{encoding}""#)
        };
        let headers = headers.iter().map(|(name, value)| {
            format!(r#"{{"name":{},{}}}"#, Value::from(&**name), members("value", &Data::stored(value.as_deref())))
        });
        let place = format!(r#""topic":{},"partition":{partition},"offset":{offset}"#, Value::from(&**topic));
        format!(
            r#"{{{place},"timestamp_ms":{timestamp_ms},{},{},"headers":[{}]}}"#,
            members("key", &self.key),
            members("value", &self.value),
            Vec::from_iter(headers).join(",")
        )
    }

    pub fn row(&self) -> String {
        let ConsumerRecord { partition, offset, timestamp_ms, .. } = self.record;
        let time = timestamp_text(*timestamp_ms).filter(|_| *timestamp_ms >= 0).unwrap_or_else(|| "-".to_owned());
        row([&partition.to_string(), &offset.to_string(), &time, &self.key.cell(), &self.value.cell()])
    }
}

pub fn titles() -> String {
    row(["PARTITION", "OFFSET", "TIMESTAMP", "KEY", "VALUE"])
}

/// The widths are fixed, because rows are printed as they arrive.
fn row([partition, offset, time, key, value]: [&str; 5]) -> String {
    format!("{partition:9}  {offset:8}  {time:24}  {key:8}  {value}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_takes_one_line_and_loses_nothing() {
        for (bytes, encoding, json, cell) in [
            (&b"{\n\"n\":1.10}"[..], "json", "{ \"n\":1.10}", "{\\n\"n\":1.10}"),
            (b"12", "text", "\"12\"", "12"),
            (b"\x1b[m", "text", "\"\\u001b[m\"", "\\u{1b}[m"),
            (b"\xff\0", "base64", "\"/wA=\"", "\\xff\\x00"),
            (b"\0\0\0\x07", "primitive", "7", "7"),
        ] {
            let data = Data::without_schema(Some(bytes), true);
            assert_eq!((data.json(), data.cell().as_str()), ((encoding, json.to_owned()), cell));
        }
    }
}
