//! Requests to the active controller, whichever node that is.

mod channels;
mod client;
mod directories;
mod error;
mod isr;
mod producer_ids;
mod search;
mod timers;

pub(super) use channels::{AttemptError, Purpose};
pub use client::ControllerClient;
pub use error::ControllerError;
pub use producer_ids::ProducerIds;
pub(super) use search::{Controllers, classify};
