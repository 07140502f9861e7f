//! Simulates power cuts: disks lose data that was not synced, and machines come back with a new
//! boot id.

mod boot;
mod drive;
mod fuse;
mod loop_disk;
mod loop_disks;

pub use boot::Boot;
pub use drive::Drive;
pub use loop_disk::{DiskFormat, LoopDisk};
pub use loop_disks::LoopDisks;
