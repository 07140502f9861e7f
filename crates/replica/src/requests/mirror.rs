use raftsman_records::RecordBatch;
use raftsman_types::{LeaderEpoch, Offset};

/// A snapshot of the leader's log state for one partition of a mirror topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MirrorLog {
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the mirror state that the replica enforces.
    pub mirror_epoch: i64,
    pub start: Offset,
    pub high_watermark: Offset,
    pub end: Offset,
    pub has_open_transaction: bool,
    /// Whether compaction has run on the log, although the topic is not compacted now.
    pub was_compacted: bool,
    /// Whether every in-sync follower has reported, in this leader epoch, that it has the whole log.
    pub is_replicated: bool,
}

/// An operation of a cluster link on the leader's log of a mirror topic. Clients cannot write to that log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MirrorChange {
    /// Appends the source's batches under this leader's epoch.
    Append(Vec<RecordBatch>),
    /// Deletes committed records that the source has deleted.
    AdvanceStart(Offset),
    /// Moves an empty log to a later offset. The replica leads again in the next leader epoch.
    BeginAt(Offset),
    AbortTransactions,
    /// Quarantines the records from `common_end` on, and truncates the log to `to` or below. The
    /// replica leads again in the next leader epoch.
    Rewind {
        common_end: Offset,
        to: Offset,
    },
}
