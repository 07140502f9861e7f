//! Migrates a node from Apache Kafka in place, and rolls it back. The rules are in the crate
//! `takeover`; this module does the I/O.
//!
//! Reading order: `directories` (ownership and marks), `kafka_log` (Kafka's metadata files),
//! `barrier_client` (reports to the controllers), `barrier_service` (a controller's responses),
//! then `from_kafka`, `to_kafka` and `check`, one for each command. `listeners` is the part of the check
//! that tries TLS and SASL.

mod barrier_client;
mod barrier_service;
mod check;
mod directories;
mod from_kafka;
mod kafka_log;
mod listeners;
mod node;
mod share_states;
mod to_kafka;
mod wait_reasons;
mod warnings;
mod wire;

use std::fmt::Display;
use std::path::Path;

pub use check::{CheckReport, check};
pub(crate) use from_kafka::FromKafka;
pub use to_kafka::give_back;

/// Why a takeover or rollback cannot proceed. The message says what to do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TakeoverError(String);

impl TakeoverError {
    fn of(error: impl Display) -> TakeoverError {
        TakeoverError(error.to_string())
    }

    /// Prefixes an error with a path. For use with `map_err` where the error does not name its file.
    fn at<E: Display>(path: &Path) -> impl FnOnce(E) -> TakeoverError {
        move |error| TakeoverError(format!("{}: {error}", path.display()))
    }
}
