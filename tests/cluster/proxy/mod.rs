//! The REST proxy in clusters of processes.

mod consumers;
mod kills;
mod memory;
mod permissions;
pub mod rig;
mod serving;
