//! Cluster links between real processes, managed with `raftsman link`.

mod applications;
mod drills;
mod failures;
mod groups;
mod kills;
mod omissions;
mod quarantine;
pub mod rig;
mod security;
pub mod streams;
mod switching;
