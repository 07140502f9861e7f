//! The schema registry: its state, the records of `_schemas` from which the state is built, and
//! Confluent's REST API. It is a replicated state machine: [`decide`] turns a request into records
//! on the leader, and [`Registry::replay`] applies them on every broker.
//!
//! Reading order: `subject` and `content` (what is stored), `record` (how), `state`, `settings`,
//! `parsing`, `level`, then `api`. [`wire`] is for code that handles Kafka's records.

mod api;
mod content;
mod contract;
mod level;
mod parsing;
mod record;
mod settings;
mod state;
mod subject;
pub mod wire;

pub use api::{
    Allowed, CONTENT_TYPE, Decision, EXTENDED_FIELDS_HEADER, MAX_BODY_BYTES, Request, Response, Right, decide, respond,
};
pub use content::{Content, Guid, Reference, Version};
pub use contract::has_rules;
pub use level::{Level, Violation};
pub use parsing::{SMALL_TEXT_BYTES, SchemaHandle};
pub use record::{Record, Skipped, TOPIC, UnfitTopic, check_topic};
pub use state::{Registry, Revision};
pub use subject::Subject;

type Object = serde_json::Map<String, serde_json::Value>;

/// Builds a JSON object and leaves out the fields that are null.
fn object<const N: usize>(fields: [(&str, serde_json::Value); N]) -> Object {
    fields.into_iter().filter(|(_, value)| !value.is_null()).map(|(name, value)| (name.to_owned(), value)).collect()
}

/// An id or a version, which are Java's `int`.
fn int(value: &serde_json::Value) -> Option<i32> {
    value.as_i64()?.try_into().ok()
}
