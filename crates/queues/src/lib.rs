//! Operates job queues as a client, for `raftsman queues` and for the console.
//!
//! Reading order: `queue` finds a queue's parts, and `status` counts its jobs. `dead_letters` has the record of what
//! was redriven, which `redrive` extends.

mod dead_letters;
mod journal;
mod offset_set;
mod queue;
mod redrive;
mod status;

use raftsman_client::ClientError;
use raftsman_types::ErrorCode;

pub use dead_letters::{DeadLetters, Selection};
pub use journal::reset_journal;
pub use queue::{LogRange, Queue, default_dead_letter_topic, existing_topic, log_ranges, resource, value};
pub use redrive::{Redrive, RedriveOptions, Tally};
pub use status::{Status, list};

#[derive(Debug, thiserror::Error)]
pub enum QueueError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("{0}")]
    Message(String),
}

/// Turns an error with this `code` into `None`.
fn unless<T>(code: ErrorCode, result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(error) if error.code() == Some(code) => Ok(None),
        result => result.map(Some),
    }
}
