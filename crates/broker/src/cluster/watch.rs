use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::task::{spawn_blocking, yield_now};
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::{MetadataEntry, MetadataImage, MetadataRecord};
use raftsman_rpc::ConvertError;
use raftsman_rpc::controller::controller_client::ControllerClient as Rpc;
use raftsman_rpc::controller::{MetadataUpdate, SnapshotPart, WatchMetadataRequest, metadata_update::Update};
use raftsman_rpc::metadata::Batch;
use tokio::sync::watch;
use tonic::Streaming;

use super::BrokerStatus;
use super::controller::{AttemptError, Controllers, Purpose, classify};

/// Metadata entries up to this size are replayed on the thread that sends heartbeats. Larger entries are replayed on a
/// blocking thread.
const MAX_INLINE_BYTES: usize = 16 << 10;
/// The maximum size of one metadata update. Snapshot chunks and log entries are much smaller than this.
const MAX_UPDATE_BYTES: usize = 16 << 20;

/// Replicates the cluster metadata to this broker: applies the snapshots and records that a controller streams, and
/// passes each resulting image to the publisher.
///
/// Any controller can serve the stream, active or not. If the stream ends, the broker resumes from its current
/// `MetadataImage::version` on the next controller. If the stream lags behind the version that the active controller
/// reports in heartbeat responses, the broker switches to the active controller.
pub(crate) struct MetadataWatch {
    controllers: Arc<Controllers>,
    broker_status: Arc<BrokerStatus>,
    image: MetadataImage,
    offered: watch::Sender<Arc<MetadataImage>>,
    snapshot: Vec<MetadataRecord>,
}

/// Why a stream of updates ended.
#[derive(Debug, thiserror::Error)]
enum WatchError {
    #[error("{0:?}")]
    Attempt(AttemptError),
    #[error("it sent metadata this broker cannot read: {0}")]
    Unreadable(#[from] ConvertError),
    #[error(
        "it lacks metadata that the active controller has; a network partition may separate it from the other \
         controllers"
    )]
    Outdated,
    #[error("it skipped from version {have} to {got}")]
    Gap { have: u64, got: u64 },
    #[error("its snapshot has version {got}, this broker is at {have} already")]
    Backwards { have: u64, got: u64 },
}

impl MetadataWatch {
    /// Creates a watch that has no metadata yet. The returned receiver always sees the newest image, but may skip
    /// intermediate images.
    pub(crate) fn new(
        controllers: Arc<Controllers>,
        broker_status: Arc<BrokerStatus>,
    ) -> (MetadataWatch, watch::Receiver<Arc<MetadataImage>>) {
        let (offered, images) = watch::channel(Arc::default());
        let watch = MetadataWatch {
            controllers,
            broker_status,
            image: MetadataImage::default(),
            offered,
            snapshot: Vec::new(),
        };
        (watch, images)
    }

    /// Applies metadata updates until a fatal error occurs, such as a record that this release does not understand and
    /// must not ignore. Returns the error message. The broker must then stop.
    pub(crate) async fn follow(mut self) -> String {
        let mut search = self.controllers.search();
        loop {
            // The broker can do nothing without metadata, so the search for a controller has a very long deadline.
            let deadline = Instant::now() + Duration::from_secs(3600);
            let Some(address) = self.controllers.next_address(&mut search, deadline).await else {
                return "no controller is configured: set controller.quorum.voters or controller.quorum.bootstrap.servers"
                    .to_owned();
            };
            let error = self.follow_one(&address).await;
            self.snapshot.clear();
            match error {
                WatchError::Unreadable(ConvertError::UnknownRecord | ConvertError::UnknownRecordVersion(_)) => {
                    return format!("the metadata from {address} cannot be followed: {error}");
                }
                WatchError::Attempt(AttemptError::Denied(why)) => {
                    return format!("the controllers rejected this broker's metadata request: {why}");
                }
                WatchError::Attempt(error) => {
                    tracing::debug!("the metadata stream ended: {error:?}");
                    self.controllers.on_failure(Purpose::Watch, &address, &error, &mut search);
                }
                WatchError::Outdated => {
                    tracing::info!("metadata no longer comes from the controller at {address}, because {error}");
                    search = self.controllers.search();
                }
                error => {
                    tracing::warn!(controller = address, "the metadata stream was closed: {error}");
                    let again = AttemptError::Unknown(error.to_string());
                    self.controllers.on_failure(Purpose::Watch, &address, &again, &mut search);
                }
            }
        }
    }

    async fn follow_one(&mut self, address: &str) -> WatchError {
        let mut updates = match self.open(address).await {
            Ok(updates) => updates,
            Err(error) => return WatchError::Attempt(error),
        };
        tracing::debug!(controller = address, version = self.image.version, "following metadata");
        let controllers = self.controllers.clone();
        let offered = self.offered.subscribe();
        let mut outdated = pin!(controllers.outdated(address, || offered.borrow().version));
        loop {
            let message = tokio::select! {
                message = updates.message() => message,
                () = &mut outdated => return WatchError::Outdated,
            };
            match message {
                Ok(Some(update)) => {
                    if let Err(error) = self.apply(update).await {
                        return error;
                    }
                    controllers.set_broker_count(self.image.brokers.len());
                }
                Ok(None) => return WatchError::Attempt(AttemptError::Unknown("the stream ended".to_owned())),
                Err(status) => return WatchError::Attempt(classify(address, &status)),
            }
        }
    }

    async fn open(&self, address: &str) -> Result<Streaming<MetadataUpdate>, AttemptError> {
        let channel = self.controllers.connect(Purpose::Watch, address).await?;
        let request = WatchMetadataRequest {
            cluster_id: self.broker_status.cluster_id().as_deref().unwrap_or_default().to_owned(),
            broker_id: self.broker_status.node_id.0,
            from_version: self.image.version,
            position: self.image.position().map(Into::into),
        };
        let mut rpc = Rpc::new(channel).max_decoding_message_size(MAX_UPDATE_BYTES);
        match timeout(self.controllers.timers.attempt_timeout(), rpc.watch_metadata(request)).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(classify(address, &status)),
            Err(_) => Err(AttemptError::Unknown(format!("{address}: the request timed out"))),
        }
    }

    async fn apply(&mut self, update: MetadataUpdate) -> Result<(), WatchError> {
        // `update.update` is `None` for a kind of update that only a newer release knows. Skipping it would be unsafe.
        match update.update.ok_or(ConvertError::UnknownRecord)? {
            Update::Snapshot(part) => self.take_snapshot_part(SnapshotPart::from_bytes(part)?).await?,
            Update::Batch(batch) => {
                let image = self.image.clone();
                self.image = if batch.len() > MAX_INLINE_BYTES {
                    off_thread(move || replay(image, batch)).await?
                } else {
                    replay(image, batch)?
                };
            }
        }
        self.offer();
        // Yield so that heartbeats, which run on this thread, are not delayed by a backlog of updates.
        yield_now().await;
        Ok(())
    }

    async fn take_snapshot_part(&mut self, part: SnapshotPart) -> Result<(), WatchError> {
        let have = self.image.version;
        if part.version < have {
            return Err(WatchError::Backwards { have, got: part.version });
        }
        for record in &part.records {
            self.snapshot.push(MetadataRecord::try_from(record)?);
        }
        if !part.last {
            return Ok(());
        }
        let version = part.version;
        let records = std::mem::take(&mut self.snapshot);
        self.image = off_thread(move || Ok(MetadataImage::from_snapshot(version, records))).await?;
        Ok(())
    }

    fn offer(&self) {
        if self.offered.borrow().version != self.image.version {
            self.offered.send_replace(Arc::new(self.image.clone()));
        }
    }
}

fn replay(mut image: MetadataImage, batch: Bytes) -> Result<MetadataImage, WatchError> {
    let entry = MetadataEntry::try_from(&Batch::from_bytes(batch)?)?;
    let is_activation = matches!(entry.records[..], [MetadataRecord::Activate { .. }]);
    if entry.base_version > image.version && !is_activation {
        return Err(WatchError::Gap { have: image.version, got: entry.base_version });
    }
    image.replay(&entry);
    Ok(image)
}

/// Runs `build` on a blocking thread, because a large metadata change would delay the heartbeats on the current thread.
async fn off_thread(
    build: impl FnOnce() -> Result<MetadataImage, WatchError> + Send + 'static,
) -> Result<MetadataImage, WatchError> {
    let built = spawn_blocking(build).await;
    built.map_err(|error| WatchError::Attempt(AttemptError::Unknown(error.to_string())))?
}
