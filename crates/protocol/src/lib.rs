//! Kafka's wire protocol: primitives, headers, API keys, and a module for each message.
//!
//! Pure. The messages are generated from the files in `schema/` by `cargo xtask codegen` and
//! checked in. Two rules always hold. Decoding never panics, and never allocates more than the
//! received bytes justify. String, bytes and record fields are slices of the received frame, not
//! copies.

mod api_key;
mod error;
mod frame;
pub mod group_event_kind;
mod header;
mod message;
pub mod messages;
mod reader;
pub mod readers;
mod records;
pub mod redrive;
mod str;
mod value;
mod writer;

pub use api_key::ApiKey;
pub use error::{DecodeError, EncodeError};
pub use frame::{Frame, FramePart};
pub use header::RequestHeader;
pub use message::{AnyMessage, Message, Request, decode_response, encode_request, encode_response};
pub use reader::{MAX_ARRAY_ELEMENTS, MAX_TAGGED_FIELDS, Reader};
pub use records::Records;
pub use str::Str;
pub use value::{Data, Value};
pub use writer::Writer;
