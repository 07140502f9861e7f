//! The system tests of plain `cargo test`: real processes on loopback addresses. They must be cheap
//! without optimization, and need no privileges. All other system tests are in `tests/`.

mod cluster_command;
mod dead_letters;
mod demo;
mod docs;
mod short_commands;
mod tools;
mod transactions;
mod unoptimized;
