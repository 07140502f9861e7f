//! Message sets of formats 0 and 1, for clients from before Kafka 0.11.
//!
//! The broker never stores these formats: it converts a produced set to one v2 batch
//! ([`up_convert`]), and stored batches to messages for old consumers ([`DownConverter`]). Both
//! process one record at a time, so that only one batch is decompressed at once. Old Kafka versions
//! did store them: [`StoredMessage`] reads such data, and converts it with its offsets.

mod down_convert;
mod message;
mod message_set;
mod stored_message;
mod up_convert;

pub use down_convert::{DownConverter, LegacyFormat};
pub use stored_message::StoredMessage;
pub(crate) use up_convert::up_convert;
