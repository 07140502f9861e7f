//! The HTTP proxy in clusters of processes.

mod consumers;
mod kills;
mod memory;
pub mod rig;
mod rights;
mod serving;
