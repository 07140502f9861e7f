//! Cluster links between real processes, managed with `raftsman link`.

mod failures;
mod kills;
pub mod rig;
mod security;
mod switching;
