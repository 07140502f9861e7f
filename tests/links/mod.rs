//! Cluster links between real processes, managed with `raftsman link`.

mod failures;
mod kills;
mod omissions;
pub mod rig;
mod security;
mod switching;
