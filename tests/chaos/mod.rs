//! Clusters of real processes under faults. `cargo xtask chaos` runs a campaign over all faults and
//! workloads; the ordinary tests run a small selection.
//!
//! Reading order: [`fault`] (what happens to the cluster), [`workload`] (what clients do meanwhile,
//! and what must be true afterwards), [`run`] (one fault under one workload), then [`campaign`] and
//! [`selection`]. [`operator`] is a model-based test of administrative operations on the same rig.

mod aims;
pub mod campaign;
mod fault;
mod health;
mod kills;
mod nemesis;
mod operator;
mod run;
mod selection;
mod table;
mod timings;
mod workload;

pub use workload::Waits;
