//! Takes a node over from Apache Kafka, and gives it back. The rules are in the crate `takeover`; here
//! are its files and connections.
//!
//! Reading order: `directories` (whose they are, and their marks), `kafka_log` (Kafka's metadata
//! files), `attendance` (reports to the controllers), `chair` (a controller's answers), then `arrival`,
//! `departure` and `check`, one for each command.

mod arrival;
mod attendance;
mod chair;
mod check;
mod departure;
mod directories;
mod kafka_log;
mod node;
mod wait_log;
mod wire;

use std::fmt::Display;
use std::path::Path;

pub(crate) use arrival::Arrival;
pub use check::{CheckReport, check};
pub use departure::give_back;

/// Why a node cannot change sides. The text says what to do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TakeoverError(String);

impl TakeoverError {
    fn of(error: impl Display) -> TakeoverError {
        TakeoverError(error.to_string())
    }

    /// For `map_err`, where the error does not name its file.
    fn at<E: Display>(path: &Path) -> impl FnOnce(E) -> TakeoverError {
        move |error| TakeoverError(format!("{}: {error}", path.display()))
    }
}
