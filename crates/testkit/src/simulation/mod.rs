//! Runs a whole cluster in one thread, under a scheduler that a seed determines.
//!
//! Brokers and controllers are the product's code: [`raftsman_replica::stepped`] replicas on
//! [`raftsman_log::fs::MemoryFs`], and the controller's actor with its `decide` and sessions. The
//! work of tasks, threads and sockets is done here, one step at a time. Only Raft is a stand-in,
//! behind `raft::SimRaft`.
//!
//! Reading order: `world` (the loop, machines and faults), `environment` (time, events and the
//! network), `broker` and `controller` (the shell around the product's code), `client`, then
//! `invariants` and `history` (what must hold). `docs/testing.md` says how to run, replay and
//! shrink.

mod broker;
mod client;
mod controller;
mod cuts;
mod event;
mod fabric;
mod group_history;
mod history;
mod invariants;
mod last_act;
mod nemesis;
mod network;
mod node;
mod partings;
mod raft;
mod reshaping;
mod rest;
mod scenario;
mod schedule;
mod share_history;
mod shares;
mod shrink;
mod time;
mod topics;
mod trace;
mod transaction_history;
mod transactions;
mod world;

pub use invariants::Violation;
pub use nemesis::Fault;
pub use scenario::Scenario;
pub use shrink::shrink;

use world::World;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// A hash of all events and of the final state.
    pub trace_hash: u64,
    pub events: u64,
    pub faults: u32,
    /// Records that were acknowledged by all in-sync replicas.
    pub acked: u64,
    /// Records that consumers read.
    pub read: u64,
    /// The first rule that was broken, if one was.
    pub violation: Option<Violation>,
}

/// Runs a scenario to its end, or to the first broken rule. Prints the trace if `shows`.
pub fn run(scenario: &Scenario, shows: bool) -> Report {
    let mut world = World::new(scenario.clone(), shows);
    // The product's assertions count as rules, too.
    let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| world.run()));
    let violation = match ended {
        Ok(checked) => checked.err(),
        Err(panic) => Some(Violation::new("nothing panics", panic_message(&*panic))),
    };
    if violation.is_none() {
        world.seal();
    }
    let (acked, read) = world.history.counts();
    Report {
        trace_hash: world.fabric.trace.hash(),
        events: world.fabric.trace.events(),
        faults: world.faults_struck,
        acked,
        read,
        violation,
    }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned())).unwrap_or_default()
}
