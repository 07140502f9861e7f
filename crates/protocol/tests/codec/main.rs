//! Tests the codec with itself, with malformed bytes, with the crate `kafka-protocol`, and with
//! bodies that Kafka's own classes wrote (`tests/compat/codec-oracle`).

#![allow(clippy::unwrap_used, reason = "a test's helpers fail by panicking, like the tests themselves")]

mod corpus;
mod crosscheck;
mod defaults;
mod entry;
mod golden;
mod hostile;
mod ignorable;
mod primitives;
mod random;
mod reader;
mod registry;
mod round_trip;
#[path = "../../../../xtask/src/codegen/schema.rs"]
#[allow(dead_code, reason = "the generator uses the rest")]
mod schema;
