use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::task::yield_now;
use raftsman_env::time::{sleep, timeout};
use raftsman_metadata::{Ancestry, MetadataPosition};
use raftsman_rpc::controller as pb;
use tokio::sync::{mpsc, watch};
use tonic::Status;

use super::reply;
use crate::raft::{FeedRead, Quorum, SharedSnapshot, snapshot_parts};

const MAX_BATCHES_PER_READ: usize = 64;
/// How long to wait for this controller to catch up when a watcher already has a newer metadata version.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long an encoded snapshot is kept for further watchers.
const SNAPSHOT_RETENTION: Duration = Duration::from_secs(30);

/// The maximum number of updates that are queued for a watcher.
pub(super) const MAX_QUEUED_UPDATES: usize = 4;

/// Streams metadata updates to a watcher, such as a broker, starting from the watcher's version. Stops when the watcher
/// disconnects. Also stops when this controller's store stalls, so that the watcher switches to a controller that still
/// receives new entries.
pub(super) async fn feed_watcher(quorum: Arc<Quorum>, request: pb::WatchMetadataRequest, updates: Updates) {
    if let Some(position) = request.position
        && let Err(status) = check_history(&quorum, position.into()).await
    {
        // Sending fails if the watcher has disconnected, which is harmless.
        let _ = updates.try_send(Err(status));
        return;
    }
    let feed = quorum.node.feed().clone();
    let mut stalled = quorum.node.watch_stalls();
    drop(quorum);
    let mut version = request.from_version;
    let mut versions = feed.watch_version();
    loop {
        versions.mark_unchanged();
        let sent = match feed.read_from(version, MAX_BATCHES_PER_READ) {
            FeedRead::Batches(batches) => send_batches(batches, &updates, &mut version).await,
            FeedRead::Snapshot(snapshot) => send_snapshot(snapshot, &updates, &mut version).await,
            FeedRead::UpToDate => tokio::select! {
                changed = versions.changed() => changed.is_ok(),
                () = updates.closed() => false,
                () = wait_for_stall(&mut stalled) => {
                    // Ignore a failed send: the watcher may have disconnected, or the controller may have stopped.
                    let _ = updates.try_send(Err(reply::not_active(None)));
                    false
                }
            },
        };
        if !sent {
            return;
        }
    }
}

/// Checks that the watcher's metadata is part of this controller's history. Reports a divergence only after a majority
/// has confirmed that this controller is the leader. A controller that does not lead may itself be out of date.
async fn check_history(quorum: &Quorum, position: MetadataPosition) -> Result<(), Status> {
    let ancestry = || quorum.node.feed().image().ancestry_of(position);
    let mut versions = quorum.node.feed().watch_version();
    let caught_up = async { while ancestry() == Ancestry::Ahead && versions.changed().await.is_ok() {} };
    // Wait for this controller to reach the watcher's position. On a timeout, the checks below decide.
    let _ = timeout(CATCH_UP_TIMEOUT, caught_up).await;
    if ancestry() != Ancestry::Contained && !quorum.node.confirm_leadership().await {
        return Err(reply::not_active(quorum.node.state().leader_address.as_deref()));
    }
    if ancestry() == Ancestry::Contained {
        return Ok(());
    }
    Err(Status::failed_precondition(format!(
        "this broker has metadata version {}, which is not in the active controller's history, as after the \
         metadata was restored from a copy or the quorum was re-formed. Restart the broker: it then adopts the \
         controller's metadata, and deletes nothing until you confirm",
        position.version
    )))
}

/// Waits until the controller's metadata store stalls or the controller has stopped.
async fn wait_for_stall(stalled: &mut watch::Receiver<bool>) {
    let _ = stalled.wait_for(|stalled| *stalled).await;
}

type Updates = mpsc::Sender<Result<pb::MetadataUpdate, Status>>;

async fn send_batches(batches: Vec<Bytes>, updates: &Updates, version: &mut u64) -> bool {
    for batch in batches {
        let update = pb::metadata_update::Update::Batch(batch);
        if updates.send(Ok(pb::MetadataUpdate { update: Some(update) })).await.is_err() {
            return false;
        }
        *version += 1;
    }
    true
}

async fn encode(snapshot: Arc<SharedSnapshot>) -> Vec<Bytes> {
    let mut parts = Vec::new();
    for part in snapshot_parts(&snapshot.image) {
        parts.push(part.to_bytes());
        // The other watchers' streams run on this thread.
        yield_now().await;
    }
    raftsman_env::task::spawn(async move {
        sleep(SNAPSHOT_RETENTION).await;
        drop(snapshot);
    });
    parts
}

async fn send_snapshot(snapshot: Arc<SharedSnapshot>, updates: &Updates, version: &mut u64) -> bool {
    for part in snapshot.parts.get_or_init(|| encode(Arc::clone(&snapshot))).await {
        let update = pb::metadata_update::Update::Snapshot(part.clone());
        if updates.send(Ok(pb::MetadataUpdate { update: Some(update) })).await.is_err() {
            return false;
        }
    }
    *version = snapshot.image.version;
    true
}
