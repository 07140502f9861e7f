use std::ops::Range;

use bytes::Bytes;
use raftsman_metadata::{RemoteLog, RemoteLogChange};
use raftsman_types::{Offset, WallTime};

use crate::{Aborted, Bucket, BucketError, ListedBackups, Policy, Span};

/// A replica that leads in one epoch, as its [`Copier`](crate::Copier) uses it. Once that epoch is
/// over for the replica, its futures fail with [`CopyError::Superseded`].
pub trait Leader: Sync {
    /// Held while a piece is in memory.
    type Turn: Send;

    fn bucket(&self) -> &dyn Bucket;

    fn now(&self) -> WallTime;

    /// Letters, digits and `-`, different in each call of any process that leads in this epoch.
    fn unique_name(&self) -> String;

    /// Waits until the broker has memory for one more piece.
    fn turn(&self) -> impl Future<Output = Result<Self::Turn, CopyError>> + Send;

    fn local_log(&self) -> impl Future<Output = Result<LocalLog, CopyError>> + Send;

    /// At least the version of the metadata from which the replica has its remote log.
    fn metadata_version(&self) -> u64;

    /// The result may be cached: newer backups protect no more than older ones.
    fn backups(&self) -> impl Future<Output = Result<ListedBackups, CopyError>> + Send;

    /// While paused, no compaction of this replica begins. The pause ends with the leader epoch.
    fn pause_compaction(&self, is_paused: bool);

    /// Reads the batches of one piece, from the one with `from` on. None reaches beyond `upto`,
    /// which is at most the last stable offset.
    fn read(&self, from: Offset, upto: Offset) -> impl Future<Output = Result<Batches, CopyError>> + Send;

    /// Asks the controller, again and again if need be, until this replica's metadata shows the
    /// change or that it can never apply. Returns the remote log that the metadata has then.
    fn commit(&self, change: RemoteLogChange) -> impl Future<Output = Result<Option<RemoteLog>, CopyError>> + Send;

    /// Reports that retention has removed these offsets from a tiered log, because of this setting.
    fn retention_applied(&self, offsets: Range<Offset>, reason: &str);

    /// Empties the local log, which then starts at this offset.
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
    /// The segments with records that are not copied, the first without its copied part.
    pub uncopied: Vec<Span>,
    /// False if the remote log has records that this log has lost or replaced.
    pub continues_remote: bool,
    /// The end of this replica's last complete compaction.
    pub compacted_upto: Offset,
    /// Changes whenever compaction replaces segments.
    pub swaps: u64,
}

#[derive(Debug, Default)]
pub struct Batches {
    /// Each has whole batches whose checksums match.
    pub chunks: Vec<Bytes>,
    /// The aborted transactions with records among them, in any order and perhaps repeated.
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
    /// The replica no longer leads, or its log has changed under the round. Nothing is wrong.
    #[error("the partition has changed meanwhile")]
    Superseded,
}
