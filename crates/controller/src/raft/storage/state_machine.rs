use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use raftsman_env::task::spawn_blocking;
use raftsman_metadata::{EntryOutcome, MetadataEntry, MetadataImage};
use raftsman_net::overload::sleep;
use raftsman_rpc::metadata::Batch;

use super::feed::MetadataFeed;
use super::shortage::shortage;
use super::snapshot_file::{self, SnapshotDirectory};
use crate::raft::types::{Applied, EncodedEntry, Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};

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

    pub(super) fn snapshots(&self) -> &SnapshotDirectory {
        &self.snapshots
    }

    pub(super) fn applied_index(&self) -> Option<u64> {
        self.state.last_applied.map(|log_id| log_id.index)
    }

    /// Applies committed entries, and publishes the resulting image.
    pub(super) async fn apply_entries(&mut self, entries: Vec<Entry>) -> io::Result<Vec<Applied>> {
        let mut batches = Vec::new();
        let mut replies = Vec::new();
        for Entry { log_id, payload } in entries {
            replies.push(match payload {
                EntryPayload::Blank => Applied::Nothing,
                EntryPayload::Normal(encoded) => self.apply_batch(encoded, &mut batches).await.inspect_err(|error| {
                    tracing::error!(entry = %log_id, %error, "the metadata log cannot be replayed; this controller stops");
                })?,
                EntryPayload::Membership(membership) => {
                    self.state.membership = StoredMembership::new(Some(log_id), membership);
                    Applied::Nothing
                }
            });
            self.state.last_applied = Some(log_id);
        }
        if !batches.is_empty() {
            self.feed.advance(self.state.image.clone(), batches);
        }
        Ok(replies)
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
    type SnapshotData = Bytes;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.state.last_applied, self.state.membership.clone()))
    }

    /// Responds only after the new image is published, so that a proposer finds its own change.
    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let (entries, responders): (Vec<_>, Vec<_>) = entries.try_collect().await?;
        for (reply, responder) in self.apply_entries(entries).await?.into_iter().zip(responders) {
            if let Some(responder) = responder {
                responder.send(reply);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder { state: self.state.clone(), snapshots: self.snapshots.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, bytes: Bytes) -> io::Result<()> {
        let snapshots = self.snapshots.clone();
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
                    snapshots.progress().record_attempt(snapshots.write(&meta, &bytes))?;
                    Ok(AppliedState { image, last_applied: meta.last_log_id, membership: meta.last_membership })
                })
            },
        );
        self.state = installed.await.inspect_err(|error| self.snapshots.give_up(error))?;
        self.feed.replace(self.state.image.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let snapshots = self.snapshots.clone();
        let current = retry(
            "read the snapshot",
            |error| shortage(error).is_some(),
            move || {
                let snapshots = snapshots.clone();
                off_thread(move || {
                    let Some(bytes) = snapshots.read_current()? else { return Ok(None) };
                    let meta = snapshot_file::decode_meta(&bytes)?;
                    Ok(Some(Snapshot { meta, snapshot: bytes.into() }))
                })
            },
        );
        current.await
    }
}

/// Writes a snapshot of the image as it was when the builder was created.
pub(crate) struct SnapshotBuilder {
    state: AppliedState,
    snapshots: SnapshotDirectory,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = Bytes;

    /// Retries until the snapshot is written, because openraft treats any error as fatal. Waiting is safe, because the
    /// log still has all entries.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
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
        built.await
    }
}

fn write_snapshot(state: AppliedState, snapshots: &SnapshotDirectory) -> io::Result<Snapshot> {
    let meta = SnapshotMeta { last_log_id: state.last_applied, last_membership: state.membership };
    let bytes = snapshot_file::encode(&meta, &state.image);
    snapshots.progress().record_attempt(snapshots.write(&meta, &bytes))?;
    Ok(Snapshot { meta, snapshot: bytes.into() })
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
                sleep(RETRY).await;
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
    spawn_blocking(work).await.unwrap_or_else(|e| Err(io::Error::other(e)))
}
