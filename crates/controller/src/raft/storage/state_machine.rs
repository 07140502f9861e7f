use std::io::{self, Cursor};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::storage::{RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend};
use raftsman_metadata::{EntryOutcome, MetadataEntry, MetadataImage};
use raftsman_rpc::metadata::Batch;

use super::feed::MetadataFeed;
use super::shortage::shortage;
use super::snapshot_file::{self, SnapshotDirectory};
use crate::raft::types::{
    Applied, EncodedEntry, Entry, LogId, SnapshotMeta, StorageError, StorageIOError, StoredMembership, TypeConfig,
};

/// The pause before a snapshot that could not be written or read is tried again.
const RETRY: Duration = Duration::from_millis(500);
/// The size of the largest entry that is replayed on Raft's thread. Larger entries are replayed on a blocking thread,
/// so that they do not delay votes and broker heartbeats.
const MAX_INLINE_BYTES: usize = 16 << 10;

/// The metadata image in memory. At startup the image is rebuilt from the newest snapshot and the log after it.
pub(crate) struct StateMachine {
    state: AppliedState,
    snapshots: SnapshotDirectory,
    feed: Arc<MetadataFeed>,
}

#[derive(Debug, Clone, Default)]
struct AppliedState {
    image: MetadataImage,
    last_applied: Option<LogId>,
    membership: StoredMembership,
}

impl StateMachine {
    /// Creates the state machine from the newest snapshot, or with an empty image if there is no snapshot.
    ///
    /// # Errors
    /// The snapshot cannot be read. Replaying the log instead is not possible, because the entries that the snapshot
    /// covers may have been purged.
    pub(super) fn open(snapshots: SnapshotDirectory, feed: Arc<MetadataFeed>) -> io::Result<StateMachine> {
        let mut state = AppliedState::default();
        if let Some(bytes) = snapshots.read_current()? {
            let (meta, image) = snapshot_file::decode(&bytes)?;
            state = AppliedState { image, last_applied: meta.last_log_id, membership: meta.last_membership };
            feed.replace(state.image.clone());
        }
        Ok(StateMachine { state, snapshots, feed })
    }

    /// Writes a snapshot of the current state to `directory`, instead of to this state machine's own directory.
    pub(super) fn write_snapshot_to(&self, directory: &SnapshotDirectory) -> io::Result<()> {
        write_snapshot(self.state.clone(), directory).map(|_| ())
    }

    pub(super) fn applied_index(&self) -> Option<u64> {
        self.state.last_applied.map(|log_id| log_id.index)
    }

    /// Replays an entry into the image, and appends its bytes to `applied`. A stale entry, which is based on an older
    /// image version, is neither replayed nor appended.
    async fn apply_batch(&mut self, entry: EncodedEntry, applied: &mut Vec<Bytes>) -> io::Result<Applied> {
        let mut image = self.state.image.clone();
        let bytes = entry.0.clone();
        let replay = move || {
            let decoded = Batch::from_bytes(bytes).and_then(|batch| MetadataEntry::try_from(&batch));
            let outcome = image.replay(&decoded.map_err(io::Error::other)?);
            Ok((image, outcome))
        };
        let (image, outcome) = if entry.0.len() > MAX_INLINE_BYTES { off_thread(replay).await } else { replay() }?;
        self.state.image = image;
        if outcome == EntryOutcome::Applied {
            applied.push(entry.0);
        }
        Ok(Applied::Entry { outcome, version: self.state.image.version })
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        Ok((self.state.last_applied, self.state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Applied>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut batches = Vec::new();
        let mut replies = Vec::new();
        for entry in entries {
            let reply = match entry.payload {
                EntryPayload::Blank => Applied::Nothing,
                EntryPayload::Normal(encoded) => self.apply_batch(encoded, &mut batches).await
                    .map_err(|e| {
                        tracing::error!(entry = %entry.log_id, error = %e, "the metadata log cannot be replayed; this controller stops");
                        StorageIOError::apply(entry.log_id, &e)
                    })?,
                EntryPayload::Membership(membership) => {
                    self.state.membership = StoredMembership::new(Some(entry.log_id), membership);
                    Applied::Nothing
                }
            };
            self.state.last_applied = Some(entry.log_id);
            replies.push(reply);
        }
        if !batches.is_empty() {
            self.feed.advance(self.state.image.clone(), batches);
        }
        Ok(replies)
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder { state: self.state.clone(), snapshots: self.snapshots.clone() }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::new(Cursor::new(Vec::new())))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let snapshots = self.snapshots.clone();
        let bytes = Arc::new(snapshot.into_inner());
        let wanted = meta.clone();
        let installed = retry(
            "install a received snapshot",
            |error| shortage(error).is_some(),
            move || {
                let snapshots = snapshots.clone();
                let meta = wanted.clone();
                let bytes = bytes.clone();
                off_thread(move || {
                    let (_, image) = snapshot_file::decode(&bytes)?;
                    snapshots.write(&meta, &bytes)?;
                    Ok(AppliedState { image, last_applied: meta.last_log_id, membership: meta.last_membership })
                })
            },
        );
        self.state = installed.await.map_err(|error| {
            self.snapshots.give_up(&error);
            StorageIOError::write_snapshot(Some(meta.signature()), &error)
        })?;
        self.feed.replace(self.state.image.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<TypeConfig>>, StorageError> {
        let snapshots = self.snapshots.clone();
        let current = retry(
            "read the snapshot",
            |error| shortage(error).is_some(),
            move || {
                let snapshots = snapshots.clone();
                off_thread(move || {
                    let Some(bytes) = snapshots.read_current()? else { return Ok(None) };
                    let meta = snapshot_file::decode_meta(&bytes)?;
                    Ok(Some(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }))
                })
            },
        );
        Ok(current.await.map_err(|e| StorageIOError::read_snapshot(None, &e))?)
    }
}

/// Writes a snapshot of the image as it was when the builder was created.
pub(crate) struct SnapshotBuilder {
    state: AppliedState,
    snapshots: SnapshotDirectory,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    /// Retries until the snapshot is written, because openraft treats any error as fatal. Waiting is safe, because the
    /// log still has all entries.
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError> {
        let state = self.state.clone();
        let snapshots = self.snapshots.clone();
        let built = retry(
            "make a snapshot",
            |_| true,
            move || {
                let state = state.clone();
                let snapshots = snapshots.clone();
                off_thread(move || write_snapshot(state, &snapshots))
            },
        );
        Ok(built.await.map_err(|e| StorageIOError::write_snapshot(None, &e))?)
    }
}

fn write_snapshot(state: AppliedState, snapshots: &SnapshotDirectory) -> io::Result<Snapshot<TypeConfig>> {
    let last = state.last_applied.map_or_else(|| "none".to_owned(), |log_id| log_id.to_string());
    let meta = SnapshotMeta {
        last_log_id: state.last_applied,
        last_membership: state.membership,
        snapshot_id: format!("{last}-v{}", state.image.version),
    };
    let bytes = snapshot_file::encode(&meta, &state.image);
    snapshots.write(&meta, &bytes)?;
    Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) })
}

/// Retries an operation while its error is transient. Logs only the first failure.
async fn retry<T, F>(what: &str, is_transient: fn(&io::Error) -> bool, work: impl Fn() -> F) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let mut has_failed = false;
    loop {
        match work().await {
            Err(error) if is_transient(&error) => {
                if !std::mem::replace(&mut has_failed, true) {
                    tracing::warn!("cannot {what} of the metadata, retrying: {error}");
                }
                tokio::time::sleep(RETRY).await;
            }
            done => {
                if has_failed && done.is_ok() {
                    tracing::info!("a retry to {what} of the metadata succeeded");
                }
                return done;
            }
        }
    }
}

/// Runs a long computation or I/O on a blocking thread, so that it does not delay Raft's heartbeats.
async fn off_thread<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|e| Err(io::Error::other(e)))
}
