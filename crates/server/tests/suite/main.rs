//! Tests of nodes that run in the test's own process.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod broker_settings;
mod closed;
mod live_settings;
mod read_committed;
mod server;
mod support;
