//! Tests of the log through its public interface.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod conformance;
mod corruption;
