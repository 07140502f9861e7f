//! Staged faults beside default applications, with an oracle for what `raftsman health` must report.
//!
//! Reading order: [`oracle`], then the faults in [`brokers`], [`storage`], [`security`], [`settings`] and
//! [`workloads`]. [`quiet`] has the clusters that must raise nothing, and [`extremes`] looks for faults that
//! nobody has staged.

mod applications;
mod brokers;
pub mod check;
mod extremes;
mod firewall;
pub mod oracle;
mod quiet;
mod security;
mod settings;
mod storage;
mod workloads;
