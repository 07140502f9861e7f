//! Metadata backups. Leaders copy their records to object storage, and a metadata snapshot refers to those copies,
//! which makes the snapshot the backup. `raftsman restore` reads it.

mod schedule;
mod snapshot;
mod status;
pub(crate) mod upload;

pub use snapshot::Snapshot;
