use std::ops::Range;

use bytes::Bytes;
use raftsman_metadata::{RemoteLog, RemoteLogChange};
use raftsman_types::{Offset, WallTime};

use crate::{Aborted, Bucket, BucketError, ListedBackups, Policy, Span};

/// The interface through which a [`Copier`](crate::Copier) uses the leader replica during one leader epoch. Once the
/// epoch has ended for the replica, the futures fail with [`CopyError::Superseded`].
pub trait Leader: Sync {
    /// A memory permit, which is held while a piece is in memory.
    type Turn: Send;

    fn bucket(&self) -> &dyn Bucket;

    fn now(&self) -> WallTime;

    /// A string of letters, digits and `-` that is unique across all calls by all processes that lead in this epoch.
    fn unique_name(&self) -> String;

    /// Waits until the broker has memory for one more piece.
    fn turn(&self) -> impl Future<Output = Result<Self::Turn, CopyError>> + Send;

    fn local_log(&self) -> impl Future<Output = Result<LocalLog, CopyError>> + Send;

    /// A metadata version that is at least the one from which the replica took its remote log.
    fn metadata_version(&self) -> u64;

    /// The listed backups. The result may be cached, because newer backups protect no more objects than older ones.
    fn backups(&self) -> impl Future<Output = Result<ListedBackups, CopyError>> + Send;

    /// Prevents or allows the start of compactions on this replica. The pause ends with the leader epoch.
    fn pause_compaction(&self, is_paused: bool);

    /// Reads the batches for one piece, starting with the batch that contains `from`. No batch extends beyond `upto`,
    /// which is at most the last stable offset.
    fn read(&self, from: Offset, upto: Offset) -> impl Future<Output = Result<Batches, CopyError>> + Send;

    /// Sends the change to the controller, and retries until this replica's metadata shows that the change was applied
    /// or can never apply. Returns the remote log in that metadata.
    fn commit(&self, change: RemoteLogChange) -> impl Future<Output = Result<Option<RemoteLog>, CopyError>> + Send;

    /// Whether records below `end` are still needed, although they exceed `retention.ms`. Asked only of such records.
    fn is_needed(&self, end: Offset) -> bool;

    /// Reports that retention has removed `offsets` from a tiered log. `reason` names the setting that caused it.
    fn retention_applied(&self, offsets: Range<Offset>, reason: &str);

    /// Empties the local log, and sets its start offset to `start`.
    fn begin_download(&self, start: Offset) -> impl Future<Output = Result<(), CopyError>> + Send;

    fn append_downloaded(&self, batches: Bytes) -> impl Future<Output = Result<(), CopyError>> + Send;

    /// Aborts all open transactions and flushes the log.
    fn end_download(&self) -> impl Future<Output = Result<(), CopyError>> + Send;
}

/// The state of a replica at one moment.
#[derive(Debug, Clone, Default)]
pub struct LocalLog {
    pub policy: Policy,
    pub remote: Option<RemoteLog>,
    pub start: Offset,
    pub end: Offset,
    pub high_watermark: Offset,
    pub last_stable_offset: Offset,
    pub bytes: u64,
    /// The segments that have uncopied records. The first span excludes the part that is already copied.
    pub uncopied: Vec<Span>,
    /// False if the remote log has records that this log has lost or replaced.
    pub continues_remote: bool,
    /// The end offset of this replica's last complete compaction.
    pub compacted_upto: Offset,
    /// Changes whenever compaction replaces segments.
    pub swaps: u64,
}

#[derive(Debug, Default)]
pub struct Batches {
    /// Each chunk consists of whole batches with valid checksums.
    pub chunks: Vec<Bytes>,
    /// The aborted transactions that have records in `chunks`, in any order and possibly duplicated.
    pub aborted: Vec<Aborted>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CopyError {
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The local log cannot be read or written.
    #[error("{0}")]
    Local(String),
    #[error(
        "{0} has tiered records that are newer than the metadata: set remote.storage.enable=true on the topic to \
         recover them, or remove that directory from object storage to give them up"
    )]
    UnknownTieredRecords(String),
    /// The replica is no longer the leader, or its log changed during the round. This is not a fault.
    #[error("the partition has changed meanwhile")]
    Superseded,
}
