//! Values as people read and type them in the console.
//!
//! `decimal`, `time` and `uuid` convert single values, and `logical` says which of them a schema
//! asks for. `primitive` and [`connect`] decode data that has no registered schema. `path` selects
//! fields of the resulting JSON, and `filter` compares them.

pub mod connect;
pub(crate) mod decimal;
pub mod fields;
mod filter;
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
pub use time::timestamp_text;
pub use typed_time::{age_ms, relative_time_ms, unix_time_ms};

/// How a payload is spelled in JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Notation {
    /// The JSON encoding that the format's specification defines.
    Standard,
    /// With logical types as what they mean, and nullable fields without a union wrapper.
    Readable,
}
