//! Keeps compaction from removing tombstones and transaction markers that another replica still needs.
//!
//! Compaction removes tombstones and transaction markers after `delete.retention.ms`. Suppose a replica has the earlier
//! records, but the leader removes the tombstone or marker before the replica has received it. That replica then keeps
//! a deleted key, shows aborted records, or has a transaction open forever. Two rules prevent that:
//!
//! 1. Tombstones and markers are removed only below the offset that all replicas have flushed, in sync or not.
//! 2. A follower that may have missed a removed tombstone or marker drops its log and copies it again. The first rule
//!    does not protect a follower that was not a replica for a while, or that began its copy from another leader (see
//!    [`is_sole_source_of`](crate::Leader::is_sole_source_of)).

use std::ops::Range;

use raftsman_types::Offset;

/// Tracks, for one replica, the offset below which compaction may remove tombstones and transaction markers.
#[derive(Debug, Clone)]
pub struct CompactionGuard {
    replicated_offset: Offset,
    /// Compaction may already have removed tombstones and markers below this offset. Unlike `replicated_offset`, which
    /// can decrease when a replica is added, this offset never decreases.
    removable_below: Offset,
}

impl CompactionGuard {
    /// Creates the guard for a log that was just opened. Earlier compactions may have removed any tombstone or marker
    /// below `compacted_upto`.
    pub fn new(compacted_upto: Offset) -> CompactionGuard {
        CompactionGuard { replicated_offset: 0, removable_below: compacted_upto }
    }

    /// Tombstones and markers may be removed below this offset.
    pub fn replicated_offset(&self) -> Offset {
        self.replicated_offset
    }

    /// Records the leader's [`replicated_offset`](crate::Leader::replicated_offset).
    pub fn set_replicated_offset(&mut self, offset: Offset) {
        self.replicated_offset = offset;
        self.removable_below = self.removable_below.max(offset);
    }

    /// Whether compaction may have removed tombstones or markers that a follower with log end offset `end` still needs.
    /// `compacted` is the offset range of this log that has been compacted.
    pub fn may_have_removed_after(&self, end: Offset, compacted: Range<Offset>) -> bool {
        compacted.start < end && end < compacted.end.min(self.removable_below)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_continues_unless_something_it_lacks_may_be_removed() {
        let mut guard = CompactionGuard::new(0);
        guard.set_replicated_offset(50);
        guard.set_replicated_offset(0);
        assert!(guard.may_have_removed_after(49, 10..90));
        assert!(!guard.may_have_removed_after(50, 10..90), "everything that it lacks was kept");
        assert!(!guard.may_have_removed_after(20, 10..20), "nothing that it lacks is compacted");
        assert!(!guard.may_have_removed_after(10, 10..90), "it has no records");
        assert!(CompactionGuard::new(90).may_have_removed_after(50, 10..90), "after a restart");
    }
}
