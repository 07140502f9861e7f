//! Decodes the records of the coordinators' topics. A key begins with its type, and a value with its version.

use std::ops::RangeInclusive;

use bytes::Bytes;
use raftsman_protocol::messages::consumer_protocol::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use raftsman_protocol::{Reader, Value};
use raftsman_records::Record;

use super::json::Json;
use super::record_types::{CONSUMER_OFFSETS, MessageSchema, RecordType, SHARE_GROUP_STATE, TRANSACTION_STATE};

/// The protocol whose subscriptions and assignments can be decoded.
const CONSUMER_PROTOCOL: &str = "consumer";
static BLOBS: [(&str, MessageSchema); 2] = [
    ("subscription", MessageSchema::of::<ConsumerProtocolSubscription>()),
    ("assignment", MessageSchema::of::<ConsumerProtocolAssignment>()),
];

/// The record types of one coordinator topic.
#[derive(Debug)]
pub struct CoordinatorRecords(pub &'static [RecordType]);

impl CoordinatorRecords {
    pub fn of_topic(topic: &str) -> Option<CoordinatorRecords> {
        match topic {
            "__consumer_offsets" => Some(CoordinatorRecords(CONSUMER_OFFSETS)),
            "__transaction_state" => Some(CoordinatorRecords(TRANSACTION_STATE)),
            "__share_group_state" => Some(CoordinatorRecords(SHARE_GROUP_STATE)),
            _ => None,
        }
    }

    /// The record type that a key names, and the key's fields.
    ///
    /// # Errors
    /// The type is unknown, or the key is corrupt.
    pub fn key(&self, key: &Bytes) -> Result<(&'static RecordType, Value), String> {
        let (kind, key) = version("key", key)?;
        let known =
            self.0.iter().find(|record| record.id == kind).ok_or_else(|| format!("Unknown record type {kind}."))?;
        Ok((known, read("key", &known.key, key, kind, kind)?))
    }

    /// The fields of the value that is stored under a key.
    ///
    /// # Errors
    /// The key or the value cannot be read.
    pub fn value(&self, key: &Bytes, value: &Bytes) -> Result<Value, String> {
        value_of(self.key(key)?.0, value).map(|(_, value)| value)
    }

    /// Returns the key and value as JSON. As in Kafka, a decoding error is returned in place of the key.
    ///
    /// # Errors
    /// There is no key.
    pub fn decode(&self, record: &Record) -> Result<(Option<String>, Option<String>), String> {
        let offset = record.offset;
        let Some(key) = &record.key else {
            return Err(format!(
                "Failed to decode message at offset {offset} using the specified decoder (message had a missing key)"
            ));
        };
        let shown = version("key", key).and_then(|(kind, key)| {
            let Some(known) = self.0.iter().find(|record| record.id == kind) else {
                return Ok((format!("Unknown record type {kind} at offset {offset}, skipping."), None));
            };
            let value = record.value.as_ref().map(|value| value_of(known, value)).transpose();
            let key = typed("type", kind, &read("key", &known.key, key, kind, kind)?);
            Ok((
                key,
                Some(
                    value?.map_or_else(|| "<DELETE>".to_owned(), |(version, value)| typed("version", version, &value)),
                ),
            ))
        });
        Ok(match shown {
            Ok((key, value)) => (Some(key), value),
            Err(reason) => (Some(format!("Error at offset {offset}, skipping. {reason}")), None),
        })
    }

    /// A record as Kafka's message formatters print it; `None` unless it has one of the `types`.
    ///
    /// # Errors
    /// The record cannot be read.
    pub fn format(
        &self,
        key: &Bytes,
        value: Option<&Bytes>,
        types: &RangeInclusive<i16>,
    ) -> Result<Option<String>, String> {
        let (kind, key) = version("key", key)?;
        let Some(known) = self.0.iter().find(|record| record.id == kind && types.contains(&kind)) else {
            return Ok(None);
        };
        let key = read("key", &known.key, key, kind, kind)?;
        let value = match value.map(|value| read_value(known, value)).transpose()? {
            Some((version, value)) => format!(r#"{{"version":{version},"data":{}}}"#, Json(&value)),
            None => "null".to_owned(),
        };
        Ok(Some(format!(r#"{{"key":{{"type":{kind},"data":{}}},"value":{value}}}"#, Json(&key))))
    }
}

fn read_value(record: &RecordType, bytes: &Bytes) -> Result<(i16, Value), String> {
    let (version, rest) = version("value", bytes)?;
    if !record.value.versions.contains(&version) {
        return Err(format!("Found an unknown record version {version} for {} type", record.id));
    }
    Ok((version, read("value", &record.value, rest, version, version)?))
}

fn value_of(record: &RecordType, bytes: &Bytes) -> Result<(i16, Value), String> {
    let (version, mut value) = read_value(record, bytes)?;
    // Only classic groups have a `protocolType`.
    if matches!(value.get("protocolType"), Some(Value::Text(protocol)) if *protocol == CONSUMER_PROTOCOL) {
        decode_members(&mut value);
    }
    Ok((version, value))
}

/// Replaces the members' subscription and assignment bytes with their decoded form. Undecodable bytes are kept.
fn decode_members(group: &mut Value) {
    let Some(Value::List(members)) = group.get_mut("members") else { return };
    for member in members {
        for (name, message) in &BLOBS {
            let Some(blob) = member.get_mut(name) else { continue };
            let Value::Bytes(bytes) = &*blob else { continue };
            let decoded = version(name, bytes).and_then(|(version, rest)| {
                // For a newer version, decode the known fields.
                let known = version.min(*message.versions.end());
                read(name, message, rest, known, version)
            });
            if let Ok(decoded) = decoded {
                *blob = decoded;
            }
        }
    }
}

fn version(what: &str, bytes: &Bytes) -> Result<(i16, Bytes), String> {
    match bytes.first_chunk() {
        Some(version) => Ok((i16::from_be_bytes(*version), bytes.slice(2..))),
        None => Err(format!("Could not read version from {what}'s buffer.")),
    }
}

/// Decodes a message. An error names `reported_version`, as Kafka's tool does.
fn read(
    what: &str,
    message: &MessageSchema,
    bytes: Bytes,
    version: i16,
    reported_version: i16,
) -> Result<Value, String> {
    let read = (message.read)(&mut Reader::new(bytes), version);
    read.map_err(|error| {
        format!("Could not read record with version {reported_version} from {what}'s buffer due to: {error}.")
    })
}

fn typed(word: &str, number: i16, data: &Value) -> String {
    format!(r#"{{"{word}":"{number}","data":{}}}"#, Json(data))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(key: Option<&'static [u8]>, value: Option<&'static [u8]>) -> Record {
        let bytes = |bytes: Option<&'static [u8]>| bytes.map(Bytes::from_static);
        Record { offset: 5, timestamp: -1, key: bytes(key), value: bytes(value), headers: Vec::new() }
    }

    #[test]
    fn what_is_no_record_of_the_topic_is_said_and_not_fatal() {
        let groups = CoordinatorRecords(CONSUMER_OFFSETS);
        assert!(groups.decode(&record(None, None)).unwrap_err().contains("offset 5"));
        let shown = |key, value| groups.decode(&record(Some(key), value)).unwrap().0.unwrap();
        assert_eq!(shown(&[0, 99, 1], None), "Unknown record type 99 at offset 5, skipping.");
        assert!(
            shown(&[0, 1, 0, 9], None).starts_with("Error at offset 5, skipping. Could not read record with version 1")
        );
        assert_eq!(shown(&[0], None), "Error at offset 5, skipping. Could not read version from key's buffer.");
        let unknown = "Error at offset 5, skipping. Found an unknown record version 9 for 2 type";
        assert_eq!(shown(&[0, 2, 0, 1, b'g'], Some(&[0, 9, 1])), unknown);
        let (key, value) = groups.decode(&record(Some(&[0, 2, 0, 1, b'g']), None)).unwrap();
        assert_eq!(key.as_deref(), Some(r#"{"type":"2","data":{"group":"g"}}"#));
        assert_eq!(value.as_deref(), Some("<DELETE>"));
    }

    #[test]
    fn fields_are_in_kafkas_order_and_tagged_ones_only_if_they_say_something() {
        let transactions = CoordinatorRecords(TRANSACTION_STATE);
        let key: &[u8] = &[0, 0, 0, 1, b't'];
        // Version 1: producer 7 of epoch 2, 60 s, ongoing, no partitions, timestamps 8 and 9; tags 0 = -1 (the default) and 2 = 2.
        let value: &[u8] = &[
            0, 1, 0, 0, 0, 0, 0, 0, 0, 7, 0, 2, 0, 0, 0xea, 0x60, 1, 0, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 9,
            2, 0, 8, 255, 255, 255, 255, 255, 255, 255, 255, 2, 2, 0, 2,
        ];
        let (key, value) = transactions.decode(&record(Some(key), Some(value))).unwrap();
        assert_eq!(key.as_deref(), Some(r#"{"type":"0","data":{"transactionalId":"t"}}"#));
        let expected = r#"{"version":"1","data":{"producerId":7,"producerEpoch":2,"transactionTimeoutMs":60000,"transactionStatus":1,"transactionPartitions":null,"transactionLastUpdateTimestampMs":8,"transactionStartTimestampMs":9,"clientTransactionVersion":2}}"#;
        assert_eq!(value.as_deref(), Some(expected));
    }
}
