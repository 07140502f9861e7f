//! Values as people read and type them in the console.
//!
//! `decimal`, `time` and `uuid` convert single values, and `logical` says which of them a schema
//! asks for. `primitive` and [`connect`] decode data that has no registered schema. `path` selects
//! fields of the resulting JSON, and `filter` compares them.

pub mod connect;
pub(crate) mod decimal;
pub mod fields;
mod filter;
mod json_text;
pub(crate) mod logical;
mod path;
mod primitive;
mod syntax;
pub(crate) mod time;
mod typed_time;
pub(crate) mod uuid;

pub use filter::FieldFilter;
pub use path::{FieldPath, Root};
pub use primitive::Primitive;
pub use time::{parse_datetime, timestamp_text};
pub use typed_time::{age_ms, may_mean_months, relative_time_ms, unix_time_ms};

/// How a payload is spelled in JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Notation {
    /// The JSON encoding that the format's specification defines.
    Standard,
    /// With logical types as what they mean, and nullable fields without a union wrapper.
    Readable,
}

/// What is known of the notation of a user's JSON. It matters for Avro, where the decimal `"12"` is a number in the
/// readable notation, and two bytes in the standard one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InputNotation {
    /// The user has chosen the standard notation.
    Standard,
    /// Either notation, and in doubt the standard one, as Confluent's interfaces expect.
    LikelyStandard,
    /// Either notation, and in doubt the readable one.
    LikelyReadable,
    /// Either notation. JSON with two meanings is rejected.
    Unknown,
}
