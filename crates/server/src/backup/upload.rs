use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use raftsman_broker::api::BrokerState;
use raftsman_broker::config::RemoteConfig;
use raftsman_broker::deletion::DeletionGuard;
use raftsman_broker::{BrokerHandle, metadata_is_current};
use raftsman_conditions::Condition;
use raftsman_conditions::table::BACKUP_FAILING;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{Instant, sleep, system_time};
use raftsman_metadata::{BrokerRegistration, MetadataImage, features};
use raftsman_tiering::{BucketError, SnapshotName};
use raftsman_types::WallTime;

use super::schedule::{self, SnapshotAges};
use super::status::BackupStatus;
use super::{Snapshot, snapshot};

/// How often a broker without `backup.interval.ms` checks whether the bucket still has backups.
const RELIST_INTERVAL: Duration = Duration::from_secs(60);

struct Uploader<'a> {
    broker: &'a BrokerHandle,
    remote: &'a RemoteConfig,
    interval_ms: i64,
    started_at: Instant,
    listed_at: Instant,
    ages: SnapshotAges,
    generation: Option<u32>,
    /// The last snapshot that this process has uploaded.
    last: Option<SnapshotName>,
}

/// Takes and expires snapshots. On the live broker with the lowest ID, `last_ms` holds the time of its last
/// snapshot, or the time at which it took over. On the other brokers it is 0.
pub(crate) async fn back_up(broker: &BrokerHandle, last_ms: &AtomicI64) {
    let Some(remote) = &broker.state().services.remote else { return };
    let Some(interval_ms) = remote.backup_interval.map(millis) else { return warn_of_backups(broker, remote).await };
    let (started_at, ages) = (Instant::now(), SnapshotAges::default());
    let mut uploader =
        Uploader { broker, remote, interval_ms, started_at, listed_at: started_at, ages, generation: None, last: None };
    let config = &broker.state().config;
    let mut status = BackupStatus::new(broker.state().services.conditions.clone(), config.node_id, interval_ms);
    let mut is_failing = false;
    loop {
        let began = now();
        // A clone of this cluster gets a different delay, and so different snapshot names.
        let delay = u64::from(remote.writer_id) % (interval_ms.unsigned_abs() / 32).clamp(1, 5000);
        let pause = schedule::next_check(began, interval_ms).0.abs_diff(began.0) + delay;
        sleep(Duration::from_millis(pause)).await;
        let (image, health) = (broker.state().metadata.load(), broker.health());
        let rank = image.brokers.keys().filter(|id| image.is_active(**id)).position(|id| *id == health.node_id);
        status.set_expected(rank.is_some());
        if rank != Some(0) {
            last_ms.store(0, Ordering::Relaxed);
        } else if last_ms.load(Ordering::Relaxed) == 0 {
            last_ms.store(now().0, Ordering::Relaxed);
        }
        // If the image lacks this process's registration, the image is older than the process.
        let own = image.brokers.get(&health.node_id).filter(|own| own.broker_epoch == health.broker_epoch);
        let (Some(rank), Some(own), true) = (rank, own, health.in_contact) else { continue };
        let before = uploader.last;
        let outcome = uploader.run(&image, own, rank).await;
        if rank == 0 && uploader.last != before {
            last_ms.store(now().0, Ordering::Relaxed);
        }
        match (&outcome, is_failing) {
            (Err(error), false) => tracing::error!(
                "backups of the metadata fail, and are retried: {error}. Until one succeeds, expired objects stay in \
                 the bucket"
            ),
            (Ok(()), true) => tracing::info!("backups of the metadata succeed again"),
            _ => {}
        }
        match &outcome {
            Ok(()) => status.restart(),
            Err(error) => status.on_failure(error),
        }
        is_failing = outcome.is_err();
    }
}

impl Uploader<'_> {
    /// `rank` is the number of live brokers with a lower id.
    async fn run(
        &mut self,
        image: &Arc<MetadataImage>,
        own: &BrokerRegistration,
        rank: usize,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        if !features::has_remote_logs(image) {
            let feature = features::RAFTSMAN_METADATA_VERSION;
            return Err(format!("upgrade all nodes, then run kafka-features upgrade --feature {feature}=2").into());
        }
        let deletion = &self.broker.state().deletion.status;
        let (bucket, taken_at) = (&*self.remote.bucket, deletion.trusted_time(now()));
        let cluster_id = image.cluster_id.as_deref().ok_or("the cluster has no id yet")?;
        let names = SnapshotName::list(bucket, cluster_id).await?;
        let elapsed_ms = millis(std::mem::replace(&mut self.listed_at, Instant::now()).elapsed());
        self.ages.update(&names, taken_at, elapsed_ms, self.interval_ms);
        // The other brokers take over in rank order when snapshots stop appearing.
        let idle_ms = self.ages.youngest_ms().unwrap_or(i64::MAX).min(millis(self.started_at.elapsed()));
        if rank > 0 && idle_ms / self.interval_ms <= rank as i64 {
            return Ok(());
        }
        let generation = match (self.generation, names.last()) {
            (known, None) => known.unwrap_or(0),
            (Some(known), Some(newest)) if known >= newest.generation => known,
            (_, Some(newest)) => newest.generation + u32::from(!self.continues(cluster_id, *newest, own).await?),
        };
        self.generation = Some(generation);
        let name = SnapshotName { generation, version: image.version, taken_at, is_legacy: false };
        let is_behind =
            names.last().is_some_and(|newest| (newest.generation, newest.version) > (generation, name.version));
        if is_behind || names.contains(&name) || !schedule::is_due(self.last, name, self.interval_ms) {
            return Ok(());
        }
        let (image, config) = (Arc::clone(image), self.broker.state().config.clone());
        let requires_authentication = config.listeners.iter().any(|it| it.security.requires_authentication());
        let bytes = spawn_blocking(move || snapshot::encode(&image, &config.raw, requires_authentication)).await?;
        // Delete immediately before the upload, so that no copier takes the freed space if object storage is full.
        let delay_ms = if deletion.may_delete_objects() { millis(self.remote.delete_delay) } else { i64::MAX };
        let expired = self.ages.expired(generation, delay_ms);
        let deleted = bucket.delete(expired.iter().rev().map(|name| name.key(cluster_id)).collect()).await;
        bucket.put(&name.key(cluster_id), vec![bytes]).await?;
        self.last = Some(name);
        Ok(deleted?)
    }

    /// Whether this broker's metadata belongs to the same generation as the snapshot `name`. Within one metadata log,
    /// every version since this broker registered contains its registration, so a later snapshot without the
    /// registration comes from another log.
    async fn continues(
        &self,
        cluster_id: &str,
        name: SnapshotName,
        own: &BrokerRegistration,
    ) -> Result<bool, BucketError> {
        // An inferred generation would change when its first snapshots expire.
        if name.is_legacy && name.generation > 0 {
            return Ok(false);
        }
        if name.version < own.broker_epoch.0.unsigned_abs() {
            return Ok(true);
        }
        match Snapshot::load(&*self.remote.bucket, cluster_id, name).await {
            Ok(Snapshot { image, .. }) => {
                Ok(image.broker(own.id).is_some_and(|then| then.incarnation == own.incarnation))
            }
            Err(error @ BucketError::Corrupt { .. }) => {
                tracing::warn!("the newest backup cannot be restored: {error}");
                Ok(name.version <= self.broker.health().metadata_version)
            }
            Err(error) => Err(error),
        }
    }
}

async fn warn_of_backups(broker: &BrokerHandle, remote: &RemoteConfig) {
    let is_current = metadata_is_current(broker.state()).wait_for(|is_current| *is_current).await.is_ok();
    let Some(cluster_id) = broker.state().metadata.load().cluster_id.clone().filter(|_| is_current) else { return };
    match SnapshotName::list(&*remote.bucket, &cluster_id).await {
        Ok(names) if names.is_empty() => return,
        Ok(_) => tracing::warn!(
            "the bucket has backups, but backup.interval.ms is not set on this broker. Expired objects are kept while a \
             backup may need them: set it on all brokers, or remove {cluster_id}/backups/ from the bucket to give \
             up all backups"
        ),
        Err(error) => return tracing::warn!("cannot check whether the bucket has backups: {error}"),
    }
    let BrokerState { config, services, .. } = &**broker.state();
    let message =
        format!("object storage has backups, but node {} takes none without backup.interval.ms", config.node_id);
    let remedy =
        format!("Set it on all brokers. To give up all backups, remove `{cluster_id}/backups/` from the bucket");
    services.conditions.raise("interval", Condition::new(&BACKUP_FAILING, message).with_remedy(remedy));
    loop {
        sleep(RELIST_INTERVAL).await;
        if SnapshotName::list(&*remote.bucket, &cluster_id).await.is_ok_and(|names| names.is_empty()) {
            return services.conditions.clear(&BACKUP_FAILING, "interval");
        }
    }
}

fn now() -> WallTime {
    system_time().into()
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
