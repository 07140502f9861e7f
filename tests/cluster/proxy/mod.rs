//! The HTTP proxy in clusters of processes.

mod consumers;
mod kills;
pub mod rig;
mod rights;
mod serving;
