//! Simulates power cuts: disks lose data that was not synced, and machines come back with a new
//! boot id.

mod boot;
mod freeze;
mod loop_disk;
mod loop_disks;

pub use boot::Boot;
pub use freeze::{freeze, thread_state};
pub use loop_disk::LoopDisk;
pub use loop_disks::LoopDisks;
