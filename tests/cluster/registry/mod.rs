//! The schema registry in clusters of processes.

mod kills;
pub mod rig;
mod serving;
mod tools;
mod validation;
