//! Buckets, the settings that name them, backups, and `raftsman restore`.

mod buckets;
mod restores;
mod starts;
