use std::fmt::Debug;

use raftsman_types::WallTime;

/// Suspends deletion while this broker's clock, the metadata or the ownership of the object storage
/// is in doubt. The broker implements it. No method may block.
pub trait DeletionGuard: Debug + Send + Sync + 'static {
    /// Whether retention, compaction and expiry may run.
    fn may_delete(&self) -> bool;

    /// Like [`may_delete`](Self::may_delete), for objects in object storage.
    fn may_delete_objects(&self) -> bool;

    /// Whether some logs are newer than the metadata, and no operator has confirmed that yet.
    fn is_metadata_outdated(&self) -> bool;

    /// Returns this node's time `own`, or the last known time of the majority of nodes if the two are far apart. Use it
    /// for timestamps on which an expiry is based.
    fn trusted_time(&self, own: WallTime) -> WallTime;
}
