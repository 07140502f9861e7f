//! The task that keeps a broker's copy of the registry in sync with `_schemas`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_conditions::Condition;
use raftsman_conditions::table::REGISTRY_FAILING;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_metadata::MetadataImage;
use raftsman_records::{BatchError, split_batches};
use raftsman_rpc::schemas::{Position, ReadReply};
use raftsman_schemas::registry::{Registry, Skipped, TOPIC};
use raftsman_types::TopicId;
use tokio::sync::watch;

use super::topic::{Location, locate};
use super::{RETRY, SchemaService, Unavailable, WAIT_TIMEOUT};

/// How long a broker that has caught up with `_schemas` waits before it starts a long poll for new records. Each call
/// of [`SchemaService::fresh`] cancels a running poll. Without this delay, a burst of calls would start and cancel one
/// poll per call.
const QUIET: Duration = Duration::from_millis(20);
/// If the leader of `_schemas` has not responded for this long, this broker rebuilds the registry from the start of the
/// topic. In the meantime, compaction may have removed tombstones that this broker has not read.
const RELOAD_AFTER: Duration = Duration::from_secs(600);
/// How long to wait for the controllers to confirm that `_schemas` does not exist.
const CONTROLLER_WAIT: Duration = Duration::from_secs(1);

/// The subject of the condition about failed reads.
const READING: &str = "reading";

/// The state that the follower task publishes to readers of the registry.
#[derive(Default)]
pub(super) struct Progress {
    /// The registry as of the last time that the follower task reached the log end of `_schemas`.
    pub registry: Option<Arc<Registry>>,
    /// The sequence number of the latest completed refresh. A reader requests a refresh (see [`SchemaService::fresh`])
    /// to get an up-to-date registry. The refresh completes when this broker has read all records that were in
    /// `_schemas` at the time of the request, or has found `_schemas` unusable.
    pub completed_refresh: u64,
    pub failure: Option<Unavailable>,
}

struct Follower {
    service: SchemaService,
    refresh_requests: watch::Receiver<u64>,
    images: watch::Receiver<Arc<MetadataImage>>,
    replayed: Replayed,
    /// When the leader of `_schemas` last responded to a read.
    read_at: Instant,
    /// Whether the last step reached the end of the log.
    is_complete: bool,
}

pub(super) async fn run(service: SchemaService) {
    let refresh_requests = service.0.refresh_requests.subscribe();
    let images = service.0.metadata.subscribe();
    let replayed = Replayed::default();
    let read_at = Instant::now();
    let mut follower = Follower { service, refresh_requests, images, replayed, read_at, is_complete: false };
    let mut failing_since = None;
    let mut is_logged = false;
    loop {
        let asked = *follower.refresh_requests.borrow_and_update();
        let Err(failure) = follower.step(asked).await else {
            if failing_since.take().is_some() {
                follower.service.0.services.conditions.clear(&REGISTRY_FAILING, READING);
            }
            if std::mem::take(&mut is_logged) {
                tracing::info!("the schema registry is available again");
            }
            continue;
        };
        let is_unfit = matches!(failure, Unavailable::Unfit(_));
        let lasts = failing_since.get_or_insert_with(Instant::now).elapsed() > WAIT_TIMEOUT;
        if !is_logged && (is_unfit || (lasts && failure != Unavailable::NotJoined)) {
            tracing::warn!("the schema registry is not available: {failure}");
            is_logged = true;
        }
        follower.report(&failure);
        follower.is_complete = false;
        follower.service.0.progress.send_modify(|progress| {
            if is_unfit {
                progress.registry = None;
                progress.completed_refresh = asked;
            }
            progress.failure = Some(failure);
        });
        let _ = timeout(RETRY, follower.images.changed()).await;
    }
}

impl Follower {
    /// Raises a condition for a failure to read `_schemas`. A broker that serves no registry raises none, because
    /// `_schemas` may belong to an external registry. A missing leader and a broker that has not joined its cluster are
    /// not reported here, because other health checks report them.
    fn report(&self, failure: &Unavailable) {
        let super::Shared { config, services, .. } = &*self.service.0;
        if !config.serves_schemas || matches!(failure, Unavailable::NotJoined | Unavailable::NoLeader) {
            return services.conditions.clear(&REGISTRY_FAILING, READING);
        }
        let message = format!("broker {} cannot load the schemas: {failure}", config.node_id);
        services.conditions.raise_after(WAIT_TIMEOUT, READING, Condition::new(&REGISTRY_FAILING, message));
    }

    /// Reads once from the leader of `_schemas`, and applies the records. If this broker has caught up, waits for new
    /// records, a refresh request or a leader change. `asked` is the number of the latest refresh request.
    async fn step(&mut self, asked: u64) -> Result<(), Unavailable> {
        let service = self.service.clone();
        if !service.0.broker_status.is_admitted() {
            return Err(Unavailable::NotJoined);
        }
        let locate = |image: &MetadataImage| locate(image, &service.0.config);
        let location = locate(&self.images.borrow_and_update().clone())?;
        let topic = location.map(|location| location.at.topic_id);
        if self.replayed.topic != topic || self.read_at.elapsed() > RELOAD_AFTER {
            self.replayed = Replayed { topic, ..Replayed::default() };
            self.read_at = Instant::now();
            self.is_complete = false;
        }
        let is_idle = self.is_complete && service.0.progress.borrow().completed_refresh == asked;
        let position = self.replayed.position;
        let read = async {
            match (location, is_idle) {
                (Some(location), false) => service.read(location, position, false).await.map(Some),
                (Some(location), true) => {
                    sleep(QUIET).await;
                    service.read(location, position, true).await.map(Some)
                }
                (None, false) => {
                    await_current_metadata(&service).await;
                    Ok(None)
                }
                (None, true) => std::future::pending().await,
            }
        };
        let moved = async { drop(self.images.wait_for(|image| locate(image) != Ok(location)).await) };
        let reply = tokio::select! {
            biased;
            () = moved => return Ok(()),
            _ = self.refresh_requests.changed(), if is_idle => return Ok(()),
            reply = read => reply.map_err(Unavailable::Unreadable)?,
        };
        self.read_at = Instant::now();
        self.is_complete = match (reply, location) {
            (Some(reply), Some(location)) => self.replay(reply, location).await?,
            _ => locate(&service.0.metadata.load()) == Ok(None),
        };
        if self.is_complete {
            let registry = Some(Arc::new(self.replayed.registry.clone()));
            service.0.progress.send_replace(Progress { registry, completed_refresh: asked, failure: None });
        }
        Ok(())
    }

    /// Applies the records in the leader's response. Returns whether this broker has reached the log end of `_schemas`.
    async fn replay(&mut self, reply: ReadReply, location: Location) -> Result<bool, Unavailable> {
        if reply.has_diverged {
            tracing::warn!(leader = %location.leader, "{TOPIC} has lost records that this broker had read: loading it again");
            self.replayed = Replayed { topic: self.replayed.topic, ..Replayed::default() };
        } else if !reply.batches.is_empty() {
            // Move the registry to the blocking task and back, instead of cloning it. Applying records to a clone would
            // copy most of the registry's indexes after every read of `_schemas`.
            let mut replayed = std::mem::take(&mut self.replayed);
            let replaying = spawn_blocking(move || (replayed.replay(reply.batches), replayed));
            let (result, replayed) = replaying.await.map_err(|error| Unavailable::Unreadable(error.to_string()))?;
            self.replayed = replayed;
            result.map_err(|error| Unavailable::Unreadable(error.to_string()))?;
        }
        Ok(reply.is_complete)
    }
}

/// Waits until this broker has the controllers' latest metadata, which shows whether another broker has just created
/// `_schemas`. Gives up if the controllers do not respond, or their metadata does not arrive, within `CONTROLLER_WAIT`.
/// Then the caller uses the local metadata.
async fn await_current_metadata(service: &SchemaService) {
    if let Ok(Ok(quorum)) = timeout(CONTROLLER_WAIT, service.0.controller.describe_quorum()).await {
        service.0.metadata.wait_for_version(quorum.metadata_version, CONTROLLER_WAIT).await;
    }
}

/// The registry state built from the records of `_schemas` that have been replayed so far.
#[derive(Default)]
struct Replayed {
    topic: Option<TopicId>,
    registry: Registry,
    position: Option<Position>,
}

impl Replayed {
    fn replay(&mut self, batches: Bytes) -> Result<(), BatchError> {
        let mut skipped = Vec::new();
        for batch in split_batches(batches, false) {
            let batch = batch?;
            for record in batch.records().filter(|_| !batch.is_control()) {
                let record = record?;
                if record.offset < self.registry.next_offset() {
                    continue;
                }
                let key = record.key.as_deref().unwrap_or_default();
                match self.registry.replay(record.offset, key, record.value.as_deref()) {
                    None | Some(Skipped::UnknownKind) => {}
                    Some(why) => skipped.push((record.offset, why)),
                }
            }
            let leader_epoch = batch.header().partition_leader_epoch.0;
            self.position = Some(Position { next_offset: batch.last_offset() + 1, leader_epoch });
        }
        if let Some((offset, why)) = skipped.first() {
            let records = skipped.len();
            tracing::warn!(records, "the schema registry skips records of {TOPIC}, first at offset {offset}: {why}");
        }
        Ok(())
    }
}
