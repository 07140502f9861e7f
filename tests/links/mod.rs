//! Cluster links between real processes, managed with `raftsman link`.

mod applications;
mod drills;
mod failures;
mod groups;
mod kills;
mod omissions;
pub mod rig;
mod security;
pub mod streams;
mod switching;
