//! The records of `_schemas`, as Confluent, Karapace and Redpanda write them.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::contract::Contract;
use super::{Content, Guid, Object, Reference, Subject, Version, int, object};
use crate::Format;

pub const TOPIC: &str = "_schemas";

/// The highest id of a context is the value of a `NOOP` with this subject. Other registries skip
/// that kind, and their own `NOOP`s have other keys, so compaction keeps it.
const HIGHEST_ID_SUBJECT: &str = "__raftsman_highest_id";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub key: Vec<u8>,
    /// `None` is a tombstone.
    pub value: Option<Vec<u8>>,
}

/// Why a record was left out of the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Skipped {
    #[error("its key is not the JSON of a schema registry, or lacks a field")]
    UnreadableKey,
    #[error("its value is not a JSON object, or lacks a field")]
    UnreadableValue,
    #[error("its keytype is unknown")]
    UnknownKind,
    #[error("it lost a race between two nodes of Redpanda")]
    LostRace,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnfitTopic {
    #[error(
        "the topic {TOPIC} has {0} partitions, and the schema registry needs its records in one order: copy them \
         into a new {TOPIC} with one partition, or delete the topic if it is empty"
    )]
    Partitions(usize),
    #[error(
        "the topic {TOPIC} has cleanup.policy={0}, with which schemas can expire: run `kafka-configs --alter --topic \
         {TOPIC} --add-config cleanup.policy=compact`"
    )]
    CleanupPolicy(String),
}

/// Checks that an existing `_schemas` can hold a registry.
pub fn check_topic(partitions: usize, cleanup_policy: &str) -> Result<(), UnfitTopic> {
    if partitions != 1 {
        return Err(UnfitTopic::Partitions(partitions));
    }
    if cleanup_policy.split(',').any(|policy| policy.trim().eq_ignore_ascii_case("delete")) {
        return Err(UnfitTopic::CleanupPolicy(cleanup_policy.to_owned()));
    }
    Ok(())
}

/// What a key means. Several spellings can mean the same.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Schema(Subject, i32),
    Config(Subject),
    Mode(Subject),
    DeleteSubject(Subject),
    ClearSubject(Subject),
    Context(Subject),
    HighestId(Subject),
    Noop,
}

impl Key {
    /// Also returns Redpanda's `seq`: the offset that its writer expected.
    pub fn parse(bytes: &[u8]) -> Result<(Self, Option<i64>), Skipped> {
        let key: Value = serde_json::from_slice(bytes).map_err(|_| Skipped::UnreadableKey)?;
        let subject = match &key["subject"] {
            Value::Null => Subject::default(),
            Value::String(text) => Subject::new(text),
            _ => return Err(Skipped::UnreadableKey),
        };
        let meaning = match key["keytype"].as_str().ok_or(Skipped::UnreadableKey)? {
            "SCHEMA" => Self::Schema(subject, int(&key["version"]).filter(|&n| n >= 0).ok_or(Skipped::UnreadableKey)?),
            "CONFIG" => Self::Config(subject),
            "MODE" => Self::Mode(subject),
            "DELETE_SUBJECT" => Self::DeleteSubject(subject),
            "CLEAR_SUBJECT" => Self::ClearSubject(subject),
            "CONTEXT" => Self::Context(Subject::of_context(key["context"].as_str().ok_or(Skipped::UnreadableKey)?)),
            "NOOP" if subject.name() == HIGHEST_ID_SUBJECT => Self::HighestId(subject.context()),
            "NOOP" => Self::Noop,
            _ => return Err(Skipped::UnknownKind),
        };
        Ok((meaning, key["seq"].as_i64()))
    }

    /// Confluent's spelling. Compaction compares bytes, so the order of the fields matters.
    pub fn to_bytes(&self) -> Vec<u8> {
        let quoted = |text: &str| Value::from(text).to_string();
        let about = |kind: &str, subject: &Subject| {
            let subject = if subject.as_str().is_empty() { "null".into() } else { quoted(subject.as_str()) };
            format!(r#"{{"keytype":"{kind}","subject":{subject},"magic":0}}"#)
        };
        let text = match self {
            Self::Schema(subject, number) => {
                format!(r#"{{"keytype":"SCHEMA","subject":{},"version":{number},"magic":1}}"#, quoted(subject.as_str()))
            }
            Self::Config(subject) => about("CONFIG", subject),
            Self::Mode(subject) => about("MODE", subject),
            Self::DeleteSubject(subject) => about("DELETE_SUBJECT", subject),
            Self::ClearSubject(subject) => about("CLEAR_SUBJECT", subject),
            Self::Context(context) => {
                let name = quoted(context.context_name());
                format!(r#"{{"keytype":"CONTEXT","tenant":"default","context":{name},"magic":0}}"#)
            }
            Self::HighestId(context) => about("NOOP", &context.resolve(HIGHEST_ID_SUBJECT)),
            Self::Noop => r#"{"keytype":"NOOP","magic":0}"#.into(),
        };
        text.into_bytes()
    }

    pub fn with(&self, value: Object) -> Record {
        Record { key: self.to_bytes(), value: Some(Value::Object(value).to_string().into_bytes()) }
    }
}

/// `None` is a tombstone. Some writers put an empty value or JSON's null in its place.
pub(super) fn parse_value(bytes: Option<&[u8]>) -> Result<Option<Object>, Skipped> {
    match bytes {
        None | Some([]) => Ok(None),
        Some(bytes) => serde_json::from_slice(bytes).map_err(|_| Skipped::UnreadableValue),
    }
}

impl Version {
    pub(super) fn from_record(subject: Subject, number: i32, mut value: Object) -> Option<Self> {
        let id = int(&value.remove("id")?)?;
        let Value::String(text) = value.remove("schema")? else { return None };
        let schema_type = match value.remove("schemaType").unwrap_or_default() {
            Value::Null => Format::Avro.name().into(),
            Value::String(name) => name,
            _ => return None,
        };
        let references = Reference::list_from_json(value.remove("references").as_ref())?;
        let contract = Contract::new(value.remove("metadata"), value.remove("ruleSet"));
        let mut content = Content::new(schema_type, text, references, contract);
        let md5 = value.remove("md5").and_then(|md5| STANDARD.decode(md5.as_str()?).ok()?.try_into().ok()).map(Guid);
        content.guid = md5.or_else(|| Guid::parse(value.get("guid")?.as_str()?)).unwrap_or(content.digest);
        let deleted = value.remove("deleted") == Some(Value::Bool(true));
        let unknown = value.into_iter().filter(|(name, _)| name != "subject" && name != "version").collect();
        Some(Self { subject, number, id, deleted, content: Arc::new(content), unknown })
    }

    pub(super) fn key(&self) -> Key {
        Key::Schema(self.subject.clone(), self.number)
    }

    pub(super) fn to_record(&self) -> Record {
        let content = &self.content;
        let mut value = self.unknown.clone();
        value.extend(content.to_json(|_| true));
        value.extend(object([
            ("subject", self.subject.as_str().into()),
            ("version", self.number.into()),
            ("id", self.id.into()),
            ("md5", (content.guid != content.digest).then(|| STANDARD.encode(content.guid.0)).into()),
            ("deleted", self.deleted.into()),
        ]));
        self.key().with(value)
    }
}
