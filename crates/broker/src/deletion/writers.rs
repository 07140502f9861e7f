//! Prevents the deletion of objects while a second writer, such as a copy of this cluster, uses the same object
//! storage. Each broker announces itself by storing a [`WriterMarker`] object.
//!
//! A broker stores its marker before any other object, and lists all markers before each deletion. So a broker that has
//! seen an object written by a copy of the cluster also sees that copy's marker.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use raftsman_conditions::Condition;
use raftsman_conditions::table::{BACKUP_FAILING, TIERING_FAILING};
use raftsman_env::random::random;
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_metadata::{MetadataImage, RemoteLogUse, SuspensionCause};
use raftsman_records::crc32c;
use raftsman_replica_manager::{DeletionGuard, RemoteConfig};
use raftsman_tiering::{Bucket, BucketError, BucketFuture, WriterMarker, WriterOrigin};
use raftsman_types::{IncarnationId, span};
use tokio::sync::Mutex;

use super::DeletionStatus;
use crate::cluster::{BrokerStatus, MetadataCache};
use crate::config::BrokerConfig;

/// Writer markers are checked every `remote.log.manager.task.interval.ms`, clamped to these limits.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(10);
/// The timeout for listing the writer markers when an operator confirms a suspension.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// Object storage is reported once no check has succeeded for this long. A listing times out only after minutes.
const MIN_OUTAGE: Duration = Duration::from_secs(30);

pub(super) struct GuardedBucket {
    bucket: Arc<dyn Bucket>,
    status: Arc<DeletionStatus>,
    broker: Arc<BrokerStatus>,
    metadata: MetadataCache,
    interval: Duration,
    session_timeout: Duration,
    /// A checksum of a log directory's inode and path, to recognize a copied disk. See [`WriterMarker::storage`].
    storage: u32,
    has_backups: bool,
    is_marked: AtomicBool,
    /// The state of the checks for a second writer. The lock is held during a check. All deletions that queue for the
    /// lock meanwhile share the result of the next check.
    checks: Mutex<Checks>,
    outage: raftsman_env::sync::Mutex<Outage>,
}

/// Whether the checks of object storage are failing or hanging. Unlike [`Checks`], this can be read while a check
/// hangs.
#[derive(Default)]
struct Outage {
    /// The start time of the oldest check that is still running, or whose listing has failed with no successful listing
    /// since.
    since: Option<Instant>,
    /// The error of the last listing.
    error: Option<String>,
}

#[derive(Default)]
struct Checks {
    /// When the last check began, and its outcome.
    last: Option<(Instant, Result<Checked, BucketError>)>,
    /// The IDs of the writer markers left by earlier processes with this broker ID, as found by the first listing.
    predecessors: Option<Vec<u64>>,
    /// The broker processes whose writer markers show newer metadata than this broker has. The value is when this
    /// broker first noticed that while it was in contact with the controllers.
    ahead_since: BTreeMap<IncarnationId, Instant>,
}

#[derive(Clone)]
struct Checked {
    /// Whether every writer marker in object storage is known to come from this cluster.
    is_sole_writer: bool,
    /// The result of storing this broker's writer marker, or `Ok` if no write was needed. A failure must not block
    /// deletions. Otherwise full object storage, which rejects the marker, could never be freed.
    marked: Result<(), BucketError>,
}

/// The writer markers found by one listing of object storage, grouped by how they must be handled.
#[derive(Default)]
struct Sorted {
    own: Vec<WriterMarker>,
    obsolete: Vec<WriterMarker>,
    foreign: Vec<WriterMarker>,
    has_undecided: bool,
}

impl GuardedBucket {
    pub fn new(
        config: &BrokerConfig,
        remote: &RemoteConfig,
        status: &Arc<DeletionStatus>,
        broker: &Arc<BrokerStatus>,
        metadata: &MetadataCache,
    ) -> GuardedBucket {
        let identify = |path: &PathBuf| Some(format!("{} {}", path.metadata().ok()?.ino(), path.display()));
        GuardedBucket {
            bucket: Arc::clone(&remote.bucket),
            status: Arc::clone(status),
            broker: Arc::clone(broker),
            metadata: metadata.clone(),
            interval: remote.task_interval.clamp(MIN_INTERVAL, MAX_INTERVAL),
            session_timeout: Duration::from_millis(config.session_timeout_ms),
            storage: crc32c(config.log_dirs.iter().find_map(identify).unwrap_or_default().as_bytes()),
            has_backups: remote.backup_interval.is_some(),
            is_marked: AtomicBool::new(false),
            checks: Mutex::default(),
            outage: raftsman_env::sync::Mutex::default(),
        }
    }

    /// Reports object storage that is in use, but fails the checks or does not respond to them.
    pub fn outage(&self, now: Instant) -> Option<Condition> {
        let image = self.metadata.received();
        let outage = self.outage.lock();
        let lasted = now.saturating_duration_since(outage.since?);
        if lasted < MIN_OUTAGE || !(self.has_backups || has_objects(&image)) {
            return None;
        }
        let is_tiered = !self.has_backups || image.remote_logs.values().any(|log| log.usage == RemoteLogUse::Tiered);
        let message = format!(
            "node {} has been unable to use its object storage for {}: {}",
            self.broker.node_id,
            span(i64::try_from(lasted.as_millis()).unwrap_or(i64::MAX)),
            outage.error.as_deref().unwrap_or("it does not respond"),
        );
        Some(Condition::new(if is_tiered { &TIERING_FAILING } else { &BACKUP_FAILING }, message).aged(lasted))
    }

    pub async fn check_regularly(&self, is_in_contact: impl Fn() -> bool) {
        loop {
            let is_current = is_in_contact();
            if !is_current {
                // This broker's metadata lags for as long as the controllers are unreachable. A marker with newer
                // metadata is no evidence of a second writer during that time, so restart the measurement.
                self.checks.lock().await.ahead_since.clear();
            }
            let mut check = std::pin::pin!(self.check(is_current));
            let outcome = match timeout(MIN_OUTAGE, &mut check).await {
                Ok(outcome) => outcome,
                Err(_) => {
                    tracing::warn!("the object storage has not responded for {} s", MIN_OUTAGE.as_secs());
                    check.await
                }
            };
            let outcome = outcome.and_then(|checked| checked.marked);
            // Debug level is enough, because uploads and backups already log an outage of the object storage.
            if let Err(error) = &outcome {
                tracing::debug!("cannot check the object storage for a second writer: {error}");
            }
            sleep(if outcome.is_ok() { self.interval } else { MIN_INTERVAL }).await;
        }
    }

    /// Returns the IDs of all writer markers in object storage. When an operator resumes deletion, these markers are
    /// confirmed, so that they no longer count as evidence of a second writer. If the listing fails, returns no IDs,
    /// and another cluster's marker will then suspend deletion again.
    pub async fn marker_ids(&self) -> Vec<u64> {
        let cluster_id = self.broker.cluster_id().unwrap_or_default();
        let listed = timeout(LIST_TIMEOUT, self.markers(&cluster_id)).await;
        match listed.unwrap_or_else(|_| Err(BucketError::Failed("the listing timed out".to_owned()))) {
            Ok(markers) => markers.iter().map(|marker| marker.id).collect(),
            Err(error) => {
                tracing::warn!("the confirmation does not cover the object storage: {error}");
                Vec::new()
            }
        }
    }

    async fn markers(&self, cluster_id: &str) -> Result<Vec<WriterMarker>, BucketError> {
        let keys = self.bucket.list(&WriterMarker::prefix(cluster_id)).await?;
        Ok(keys.iter().filter_map(|key| WriterMarker::parse(key)).collect())
    }

    /// Checks object storage for a second writer. `is_current` means that this broker is known to be in contact with
    /// the controllers. If `is_current` is false, reuses the result of any check that began while this call waited for
    /// the lock.
    async fn check(&self, is_current: bool) -> Result<Checked, BucketError> {
        let requested = Instant::now();
        let mut checks = self.checks.lock().await;
        if !is_current
            && let Some((began, outcome)) = &checks.last
            && *began > requested
        {
            return outcome.clone();
        }
        let began = Instant::now();
        self.outage.lock().since.get_or_insert(began);
        let outcome = self.inspect(&mut checks, is_current).await;
        let mut outage = self.outage.lock();
        outage.since = outage.since.filter(|_| outage.error.is_some());
        checks.last = Some((began, outcome.clone()));
        outcome
    }

    async fn inspect(&self, checks: &mut Checks, is_current: bool) -> Result<Checked, BucketError> {
        let unregistered = || BucketError::Failed("this broker is not registered".to_owned());
        let cluster_id = self.broker.cluster_id().ok_or_else(unregistered)?;
        let listed = self.markers(&cluster_id).await;
        self.outage.lock().error = listed.as_ref().err().map(ToString::to_string);
        let markers = listed?;
        let image = self.metadata.received();
        let next = self.next_marker(&image).ok_or_else(unregistered)?;
        let with_own_id = markers.iter().filter(|marker| marker.broker == next.broker).map(|marker| marker.id);
        let has_predecessor = !checks.predecessors.get_or_insert_with(|| with_own_id.collect()).is_empty();
        let Sorted { mut own, mut obsolete, foreign, has_undecided } =
            self.sort(markers, &next, &image, checks, is_current);
        if let Some(marker) = foreign.first() {
            let message = format!(
                "the object storage has a second writer: broker {} of another cluster with the same ID has written to \
                 it, or this cluster was started from copies of its disks",
                marker.broker
            );
            self.status.suspend_for_second_writer(marker.id, &message);
        }
        let next = WriterMarker { is_contested: !foreign.is_empty(), ..next };
        let is_up_to_date = |own: &mut WriterMarker| {
            own.is_contested == next.is_contested && (!is_current || own.position == next.position)
        };
        let is_needed = next.is_contested || self.has_backups || has_objects(&image);
        let is_stored = !is_needed || own.extract_if(.., is_up_to_date).next().is_some();
        let marked = if is_stored { Ok(()) } else { self.bucket.put(&next.key(&cluster_id), Vec::new()).await };
        if marked.is_ok() {
            self.is_marked.store(is_needed, Ordering::Release);
            obsolete.append(&mut own);
        }
        // A marker from an earlier process with this broker ID may mean that this broker runs on a copied disk, while
        // the original broker is still running. Delay deletions, so that the original has time to see this broker's
        // marker and to report the conflict in its own marker (`is_contested`).
        let delay = if has_predecessor { 2 * self.interval + MIN_INTERVAL } else { Duration::ZERO };
        self.status.allow_deleting_objects(delay);
        if !obsolete.is_empty()
            && let Err(error) =
                self.bucket.delete(obsolete.iter().map(|marker| marker.key(&cluster_id)).collect()).await
        {
            tracing::debug!("obsolete writer markers stay until the next check: {error}");
        }
        Ok(Checked { is_sole_writer: foreign.is_empty() && !has_undecided, marked })
    }

    fn next_marker(&self, image: &MetadataImage) -> Option<WriterMarker> {
        let own = image.broker(self.broker.node_id).filter(|own| own.incarnation == self.broker.incarnation)?;
        let addresses = Vec::from_iter(own.listeners.iter().map(|it| format!("{}:{}", it.host, it.port)));
        Some(WriterMarker {
            address: crc32c(addresses.join(",").as_bytes()),
            storage: self.storage,
            id: random(),
            broker: own.id,
            broker_epoch: own.broker_epoch,
            incarnation: own.incarnation,
            directory: *own.directories.first()?,
            position: image.position()?,
            is_contested: false,
        })
    }

    fn sort(
        &self,
        markers: Vec<WriterMarker>,
        next: &WriterMarker,
        image: &MetadataImage,
        checks: &mut Checks,
        is_current: bool,
    ) -> Sorted {
        let mut sorted = Sorted::default();
        let suspensions = self.status.suspensions();
        let ahead_since = std::mem::take(&mut checks.ahead_since);
        let is_in_place = markers.iter().any(|other| next.is_vouched_for_by(other, image));
        for marker in markers {
            let has_own_id = marker.broker == self.broker.node_id;
            let is_predecessor = checks.predecessors.iter().flatten().any(|id| *id == marker.id);
            match marker.origin(image) {
                WriterOrigin::Registered if has_own_id => sorted.own.push(marker),
                WriterOrigin::Registered => {}
                // An operator has resumed deletion despite this marker, so delete the marker. If its writer is still
                // running, that writer stores a new marker and is detected again.
                _ if suspensions.is_confirmed(marker.id) => sorted.obsolete.push(marker),
                WriterOrigin::Earlier | WriterOrigin::Unrelated if !has_own_id => {}
                WriterOrigin::Earlier if is_in_place || !next.is_copy_of(&marker) => sorted.obsolete.push(marker),
                WriterOrigin::Unrelated if is_predecessor => sorted.obsolete.push(marker),
                // Deletion is already suspended because older metadata was restored. The restore also explains why this
                // marker does not match the metadata, so do not report a second writer.
                _ if suspensions.has(SuspensionCause::NewerLogs) && !marker.is_contested => sorted.has_undecided = true,
                WriterOrigin::Ahead if !has_own_id => {
                    let since = ahead_since.get(&marker.incarnation).copied().unwrap_or_else(Instant::now);
                    if is_current || ahead_since.contains_key(&marker.incarnation) {
                        checks.ahead_since.insert(marker.incarnation, since);
                    }
                    // This broker's metadata lags by at most a session timeout while it is in contact with the
                    // controllers. A writer whose metadata stays newer for much longer belongs to another cluster.
                    match is_current && since.elapsed() > 2 * self.session_timeout + self.interval {
                        true => sorted.foreign.push(marker),
                        false => sorted.has_undecided = true,
                    }
                }
                _ => sorted.foreign.push(marker),
            }
        }
        sorted
    }
}

/// Whether this cluster may have tiered data. The metadata records a remote log before its first object is written.
fn has_objects(image: &MetadataImage) -> bool {
    !image.remote_logs.is_empty()
        || !image.abandoned_prefixes.is_empty()
        || image.deleted_topics.values().any(|deleted| !deleted.remote_logs.is_empty())
}

impl Bucket for GuardedBucket {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()> {
        Box::pin(async move {
            if !self.is_marked.load(Ordering::Acquire) {
                self.check(false).await?.marked?;
            }
            self.bucket.put(key, parts).await
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
        self.bucket.get(key, range)
    }

    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
        Box::pin(async move {
            if keys.is_empty() {
                return Ok(());
            }
            let is_sole_writer = self.check(false).await?.is_sole_writer;
            if !is_sole_writer || !self.status.may_delete_objects() {
                return Err(BucketError::Failed("deletion is suspended".to_owned()));
            }
            self.bucket.delete(keys).await
        })
    }

    fn list<'a>(&'a self, directory: &'a str) -> BucketFuture<'a, Vec<String>> {
        self.bucket.list(directory)
    }
}

impl fmt::Debug for GuardedBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.bucket.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Poll;

    use futures::FutureExt;
    use raftsman_metadata::{BrokerRegistration, BrokerState};
    use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, Uuid};

    use super::*;

    /// The stored keys, and the result of all listings if they do not work. `Pending` makes them hang.
    #[derive(Debug, Default)]
    struct Keys(raftsman_env::sync::Mutex<Vec<String>>, raftsman_env::sync::Mutex<Option<Poll<BucketError>>>);

    impl Bucket for Keys {
        fn put<'a>(&'a self, key: &'a str, _: Vec<Bytes>) -> BucketFuture<'a, ()> {
            self.0.lock().push(key.to_owned());
            Box::pin(async { Ok(()) })
        }

        fn get<'a>(&'a self, _: &'a str, _: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
            Box::pin(async { Ok(Bytes::new()) })
        }

        fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
            self.0.lock().retain(|key| !keys.contains(key));
            Box::pin(async { Ok(()) })
        }

        fn list<'a>(&'a self, _: &'a str) -> BucketFuture<'a, Vec<String>> {
            let fault = self.1.lock().clone();
            let listed = fault.map_or_else(|| Poll::Ready(Ok(self.0.lock().clone())), |fault| fault.map(Err));
            Box::pin(std::future::poll_fn(move |_| listed.clone()))
        }
    }

    fn registration(id: BrokerId) -> Arc<BrokerRegistration> {
        Arc::new(BrokerRegistration {
            id,
            broker_epoch: BrokerEpoch(1),
            incarnation: IncarnationId::ZERO,
            listeners: Vec::new(),
            inter_broker_listener: "L".into(),
            rack: None,
            directories: vec![DirectoryId(Uuid([1; 16]))],
            offline_directories: Vec::new(),
            state: BrokerState::Unfenced,
            features: Vec::new(),
            boot_id: "".into(),
            log_durability: Default::default(),
            is_cordoned: false,
        })
    }

    #[tokio::test]
    async fn object_storage_in_use_is_reported_while_its_listings_hang_or_fail() {
        let (me, keys) = (BrokerId(1), Arc::<Keys>::default());
        let brokers = [(me, registration(me))].into_iter().collect();
        let image = Arc::new(MetadataImage { version: 5, controller: Some((me, 1)), brokers, ..Default::default() });
        let broker = Arc::new(BrokerStatus::new(me, IncarnationId::ZERO, Some("c".into())));
        let (remote, metadata) = (RemoteConfig::new(keys.clone()), MetadataCache::new(image));
        let mut guarded = GuardedBucket::new(&BrokerConfig::default(), &remote, &Arc::default(), &broker, &metadata);
        let began = Instant::now();
        let report = |guarded: &GuardedBucket| guarded.outage(Instant::now() + MIN_OUTAGE).map(|it| it.message);
        *keys.1.lock() = Some(Poll::Pending);
        assert!(guarded.check(true).now_or_never().is_none());
        assert_eq!(report(&guarded), None, "nothing needs the object storage");
        guarded.has_backups = true;
        assert_eq!(guarded.outage(began + MIN_OUTAGE / 2), None);
        assert!(report(&guarded).unwrap().ends_with("it does not respond"));
        *keys.1.lock() = Some(Poll::Ready(BucketError::Failed("timed out".to_owned())));
        assert!(guarded.check(true).await.is_err());
        assert!(report(&guarded).unwrap().ends_with("timed out"));
        *keys.1.lock() = None;
        guarded.check(true).await.unwrap();
        assert_eq!(report(&guarded), None);
    }

    #[tokio::test]
    async fn time_without_a_controller_does_not_make_a_restarted_broker_a_second_writer() {
        let [me, restarted] = [1, 2].map(BrokerId);
        let brokers = [me, restarted].map(|id| (id, registration(id))).into_iter().collect();
        let image = Arc::new(MetadataImage { version: 5, controller: Some((me, 1)), brokers, ..Default::default() });
        let broker = Arc::new(BrokerStatus::new(me, IncarnationId::ZERO, Some("c".into())));
        let (remote, metadata) = (RemoteConfig::new(Arc::<Keys>::default()), MetadataCache::new(image.clone()));
        let config = BrokerConfig { session_timeout_ms: 600_000, ..BrokerConfig::default() };
        let guarded = GuardedBucket::new(&config, &remote, &Arc::default(), &broker, &metadata);
        let mut marker = guarded.next_marker(&image).unwrap();
        (marker.broker, marker.incarnation, marker.position.version) = (restarted, IncarnationId(Uuid([2; 16])), 9);
        remote.bucket.put(&marker.key("c"), Vec::new()).await.unwrap();
        for is_in_contact in [false, true, false] {
            assert!(guarded.check_regularly(|| is_in_contact).now_or_never().is_none());
            assert!(!guarded.check(false).await.unwrap().is_sole_writer, "no object is deleted meanwhile");
            assert_eq!(guarded.checks.lock().await.ahead_since.len(), usize::from(is_in_contact));
        }
    }
}
