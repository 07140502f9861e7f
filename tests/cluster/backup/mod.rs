//! Buckets, the settings that name them, backups, and `raftsman restore`.

mod buckets;
pub mod restores;
mod starts;
