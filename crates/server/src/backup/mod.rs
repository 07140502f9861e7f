//! Backups of the metadata. Leaders copy their records to object storage; a snapshot of the
//! metadata names those copies, and so is the backup. `raftsman restore` reads it.

mod schedule;
mod snapshot;
pub(crate) mod upload;

pub use snapshot::Snapshot;
