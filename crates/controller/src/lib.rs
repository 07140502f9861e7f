//! The cluster's controllers, which decide metadata changes, replicate them with Raft, and send them to the brokers.
//!
//! `decide` computes the metadata changes for a request, `heartbeat` tracks which brokers are alive, and `actor`
//! schedules the decisions. These three modules do no I/O. `raft` stores the log and replicates it between controllers,
//! `service` is the gRPC interface, and `controller` starts everything.
//!
//! # Rules for changes to `raft`
//!
//! - Nothing may rely on the leader's lease, because `election/succession.rs` ends it early. Confirm the leadership with
//!   a majority instead.
//! - A new kind of request between controllers is a new method, never a flag. An earlier release would ignore the flag,
//!   and for example take a pre-vote for a vote.
//! - If a different Raft member responds at the leader's address, and this node was connected to the leader before, the
//!   leader is dead. A controller that restarts with an empty disk responds, but as a new member.
//! - openraft assumes that no member loses an entry or a vote. After such a loss, it fails an assertion in debug
//!   builds, and merges diverged histories in release builds. Every request therefore passes `verification`
//!   first, and no controller starts as a leader.
//! - Connections from other nodes run on Raft's thread. Decisions and Kafka clients run on other
//!   threads, so that they never delay a vote.
//! - Time, tasks, random numbers and connections come from `env`, and every `select!` is `biased`. Otherwise the
//!   simulation cannot replay a seed.
//! - openraft's clock is slowed down between distant controllers (`pace.rs`), because its lease is fixed at startup.
//! - Stored values stay below 4 KiB. A sled page holds up to 20 values, and pages over 128 KiB go
//!   into separate files (`blobs/`) that are not flushed. A store with larger values is rewritten
//!   when it is opened.
//! - The log is purged only up to a snapshot that is on disk. openraft requests the purge while a
//!   received snapshot is still being installed.

mod actor;
mod client_metadata;
mod config;
mod controller;
pub mod decide;
mod health;
mod heartbeat;
pub mod hostile;
mod metrics;
mod raft;
mod readiness;
mod rebuild;
mod service;
mod start_error;

pub use config::{ControllerConfig, KafkaClients, ListenerLimits, RaftTimings, SecondaryListener, Voter};
pub use controller::{Controller, ControllerHandle};
pub use health::ControllerHealth;
pub use metrics::{ClusterMeasures, ControllerMeasures, ControllerMetrics};
pub use raft::{
    Inspection, LastState, METADATA_DIRECTORIES, MemoryStore, QuorumNode, RaftMeasures, Reclaim, Restoration,
    RunningController, StoppedController,
};
pub use start_error::StartError;
