//! Share groups (KIP-932): members divide the records of their topics, not the partitions. Several members may read a
//! partition.
//!
//! Like consumer groups, they are durable as a whole. They are simpler, because no member has to revoke a partition
//! before another member gets it: with its next heartbeat, each member has what the newest epoch gives it. The delivery
//! state of individual records is tracked by the partition leaders ([`share_partition`](crate::share_partition)).
//!
//! Reading order: `state::share`, `heartbeat`, `assign`, `topics`, `serve`.

mod assign;
mod describe;
mod heartbeat;
mod serve;
#[cfg(test)]
mod tests;
mod topics;

pub(super) use describe::rejected_share_description;
pub(super) use serve::{rejected_share_heartbeat, share_group};
pub use topics::NewSharePartitions;
