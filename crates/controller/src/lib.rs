//! The cluster's controllers: they decide changes of the metadata, agree on them and send them to
//! the brokers.
//!
//! `decide` says what has to change (shape A), `heartbeat` which brokers are alive and `actor` when
//! requests are decided (shape B). These three are pure. `raft` stores the log and replicates it
//! between controllers, `service` is the listener, and `controller` starts everything.

pub mod actor;
mod client_metadata;
mod config;
mod controller;
pub mod decide;
mod health;
pub mod heartbeat;
#[cfg(feature = "fuzzing")]
pub mod hostile;
mod metrics;
mod raft;
mod service;

pub use config::{ControllerConfig, KafkaClients, ListenerLimits, RaftTimings, Voter};
pub use controller::{Controller, ControllerHandle, StartError};
pub use health::ControllerHealth;
pub use metrics::{ClusterMeasures, ControllerMeasures, ControllerMetrics};
pub use raft::{LastState, METADATA_FOLDERS, QuorumNode, RaftMeasures, StoppedController};
