//! Share groups (KIP-932): members divide the records of their topics, not the partitions. Several members may read a
//! partition.
//!
//! As in consumer groups, all members and assignments are stored. Share groups are simpler, because no member has to
//! revoke a partition before another member gets it: each member receives its whole target assignment with its next
//! heartbeat. The delivery state of individual records is tracked by the partition leaders
//! ([`share_partition`](crate::share_partition)).
//!
//! Reading order: `state::share`, `heartbeat`, `assign`, `topics`, `added_partitions`, `serve`.

mod added_partitions;
mod assign;
mod describe;
mod heartbeat;
mod serve;
#[cfg(test)]
mod tests;
mod topics;

pub(super) use added_partitions::WatchedGroups;
pub(super) use describe::rejected_share_description;
pub(super) use serve::{rejected_share_heartbeat, share_group};
pub use topics::NewSharePartitions;
