use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime};

use raftsman_broker::BrokerHandle;
use raftsman_broker::config::RemoteConfig;
use raftsman_metadata::{MetadataImage, features};
use raftsman_types::WallTime;

use super::{SnapshotName, schedule, snapshot};

/// Takes the snapshots while this is the live broker with the lowest id. Meanwhile `last_ms` has
/// the time of the last one, or that at which the broker took over; otherwise it is 0.
pub(crate) async fn back_up(broker: &BrokerHandle, last_ms: &AtomicI64) {
    let Some(remote) = &broker.state().config.remote else { return };
    let Some(interval_ms) = remote.backup_interval.map(millis) else { return };
    let (mut last, mut is_failing) = (None, false);
    loop {
        let began = now();
        let pause = schedule::next_look(began, interval_ms).0.abs_diff(began.0);
        tokio::time::sleep(Duration::from_millis(pause)).await;
        let (image, health) = (broker.state().metadata.load(), broker.health());
        let lowest = image.brokers.keys().find(|id| image.is_active(**id));
        if lowest != Some(&health.node_id) {
            last_ms.store(0, Ordering::Relaxed);
            continue;
        }
        let name = SnapshotName { taken_at: now(), version: image.version };
        if last_ms.load(Ordering::Relaxed) == 0 {
            last_ms.store(name.taken_at.0, Ordering::Relaxed);
        }
        // Without contact, the metadata may be older than another broker's snapshot.
        if !health.in_contact || !schedule::is_due(last, name, interval_ms) {
            continue;
        }
        let outcome = async {
            let cluster_id = upload(broker, remote, image, name).await?;
            last = Some(name);
            last_ms.store(name.taken_at.0, Ordering::Relaxed);
            delete_expired(remote, &cluster_id).await
        };
        let outcome = outcome.await;
        match (&outcome, is_failing) {
            (Err(error), false) => tracing::error!("backups of the metadata fail, and are tried again: {error}"),
            (Ok(()), true) => tracing::info!("backups of the metadata succeed again"),
            _ => {}
        }
        is_failing = outcome.is_err();
    }
}

/// Returns the cluster's id.
async fn upload(
    broker: &BrokerHandle,
    remote: &RemoteConfig,
    image: Arc<MetadataImage>,
    name: SnapshotName,
) -> Result<Arc<str>, String> {
    if !features::has_remote_logs(&image) {
        let feature = features::RAFTSMAN_METADATA_VERSION;
        return Err(format!("upgrade all nodes, then run kafka-features upgrade --feature {feature}=2"));
    }
    let cluster_id = image.cluster_id.clone().ok_or("the cluster has no id yet")?;
    let config = broker.state().config.clone();
    let bytes = tokio::task::spawn_blocking(move || snapshot::encode(&image, &config.raw)).await;
    let bytes = bytes.map_err(|error| error.to_string())?;
    remote.bucket.put(&name.key(&cluster_id), vec![bytes]).await.map_err(|error| error.to_string())?;
    Ok(cluster_id)
}

async fn delete_expired(remote: &RemoteConfig, cluster_id: &str) -> Result<(), String> {
    let names = SnapshotName::list(&*remote.bucket, cluster_id).await.map_err(|error| error.to_string())?;
    let expired = schedule::expired(&names, now(), millis(remote.delete_delay));
    let keys = expired.into_iter().map(|name| name.key(cluster_id)).collect();
    remote.bucket.delete(keys).await.map_err(|error| error.to_string())
}

fn now() -> WallTime {
    WallTime(millis(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()))
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
