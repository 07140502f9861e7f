//! Runs whole nodes and their clients in one process, under a seed. The crate's README says how.
//!
//! Reading order: `scenarios`, `cluster`, `faults`, `accidents`, `workloads`.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod accidents;
mod cluster;
mod faults;
mod scenarios;
mod workloads;
