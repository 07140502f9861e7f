//! Keeps a follower from missing tombstones and transaction markers.
//!
//! Compaction removes tombstones and transaction markers after `delete.retention.ms`. Suppose a replica has the earlier
//! records, but the leader removes the tombstone or marker before the replica has received it. That replica then keeps
//! a deleted key, shows aborted records, or has a transaction open forever. Two rules prevent that:
//!
//! 1. Tombstones and markers are removed only below the offset that all replicas have flushed, in sync or not.
//! 2. A follower that reaches an offset at which one may have been removed drops its log and copies it again. The first
//!    rule does not protect a follower that was not a replica for a while, that was restored from an older copy, or that
//!    began its copy from another leader.

use raftsman_types::Offset;

use super::{Leader, SubscriptionKey};
use crate::Durability;

impl Leader {
    /// Returns the lowest flushed offset of all followers, in sync or not, capped at the high watermark. Every replica
    /// has the tombstones below this offset, so compaction may remove them. Returns 0 until every follower has reported
    /// its offset to this leader.
    pub fn replicated_offset(&self) -> Offset {
        let followers = self.replicas.iter().filter(|replica| replica.broker != self.me);
        followers
            .map(|replica| replica.stored_offset(Durability::Flushed).unwrap_or(0))
            .fold(self.high_watermark, Offset::min)
    }

    /// Whether a follower whose log ends at `end` may have records whose tombstones or markers have expired. That is
    /// impossible if it got all its records from this leader, or if it has all committed records.
    pub fn may_need_expired_deletions(&self, follower: SubscriptionKey, end: Offset) -> bool {
        let replica = self.replicas.iter().find(|replica| replica.broker == follower.broker);
        let is_new_copy = replica.is_some_and(|replica| replica.began_empty_in == Some(follower.broker_epoch));
        // A new leader's high watermark may be too low, so other followers have to reach the start of its epoch.
        let is_complete = end >= self.high_watermark && (end >= self.epoch_start || self.is_electable(follower));
        !is_new_copy && !is_complete
    }

    pub(super) fn is_electable(&self, follower: SubscriptionKey) -> bool {
        self.isr.maximal_contains(follower.broker) || self.elr.contains(&follower.broker)
    }
}
