//! Runs a whole cluster in one thread, under a scheduler that a seed determines.
//!
//! Brokers and controllers are the product's code: [`raftsman_replica::sim`] replicas on
//! [`raftsman_log::sim::MemoryFs`], and the controller's actor with its `decide` and sessions. The
//! work of tasks, threads and sockets is done here, one step at a time. Only Raft is a stand-in,
//! behind `raft::SimRaft`.
//!
//! Reading order: `world` (the loop, machines and faults), `environment` (time, events, the
//! network and the bucket), `broker` and `controller` (the shell around the product's code),
//! `client`, then `invariants` and `history` (what must hold). `docs/testing.md` says how to run,
//! replay and shrink.

mod broker;
mod client;
mod controller;
mod environment;
mod history;
pub mod invariants;
mod raft;
mod run;
mod scenario;
mod shrink;
mod world;

pub use invariants::Violation;
pub use run::{Failover, RunReport, run};
pub use scenario::topics::Cleanup;
pub use scenario::{Fault, LastingFault, Scenario};
pub use shrink::{shrink, shrink_by, smaller_scenarios};
