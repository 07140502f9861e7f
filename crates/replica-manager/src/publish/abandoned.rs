//! Deletes the objects of permanently deleted topics. Only the key prefixes in `MetadataImage::abandoned_prefixes` are
//! deleted. Objects are never deleted merely because their topic id is unknown.

use raftsman_conditions::Subject;
use raftsman_tiering::{Bucket, BucketError, ObjectPrefix};
use raftsman_types::TopicId;

use crate::conditions::retries::PURGE_REMOTE;
use crate::partition::core::Core;

/// The maximum number of key prefixes emptied in one call, so that progress is reported to the controller early.
const MAX_PREFIXES_PER_CALL: usize = 100;
/// The most objects in one delete request, so that the request completes within its timeout.
const MAX_OBJECTS_PER_DELETE: usize = 1000;

/// See [`ReplicaManager::empty_abandoned_prefixes`](crate::ReplicaManager::empty_abandoned_prefixes).
pub(crate) async fn empty_abandoned_prefixes(core: &Core) -> Vec<TopicId> {
    let Some(image) = core.deletion_permit() else { return Vec::new() };
    if !core.may_delete_objects() {
        return Vec::new();
    }
    let lowest_live_broker = image.brokers.keys().find(|id| image.is_active(**id));
    if lowest_live_broker != Some(&core.me()) {
        return Vec::new();
    }
    let (Some(remote), Some(cluster_id)) = (&core.remote, &image.cluster_id) else {
        return Vec::new();
    };
    let delay_ms = i64::try_from(remote.config.delete_delay.as_millis()).unwrap_or(i64::MAX);
    let until = core.wall_time().0.saturating_sub(delay_ms);
    let due = image.abandoned_prefixes.iter().filter(|(_, deleted_at)| deleted_at.0 <= until);
    let due: Vec<TopicId> = due.map(|(topic_id, _)| *topic_id).collect();
    let mut emptied = Vec::new();
    let since = remote.abandoned_since(&image);
    for topic_id in due {
        let outcome = match remote.listed_backups(core).await {
            Ok(_) if emptied.len() == MAX_PREFIXES_PER_CALL => break,
            Ok(backups) if backups.may_need(since[&topic_id]) => continue,
            Ok(_) => empty(&*remote.config.bucket, &ObjectPrefix::path_of_topic(cluster_id, topic_id)).await,
            Err(error) => Err(error),
        };
        match outcome {
            Ok(objects) => tracing::info!(%topic_id, objects, "removed a deleted topic from object storage"),
            Err(error) => {
                core.failed(&PURGE_REMOTE, Subject::Node, &error);
                return emptied;
            }
        }
        emptied.push(topic_id);
    }
    core.succeeded(&PURGE_REMOTE, &Subject::Node);
    emptied
}

async fn empty(bucket: &dyn Bucket, directory: &str) -> Result<usize, BucketError> {
    let keys = bucket.list(directory).await?;
    for some in keys.chunks(MAX_OBJECTS_PER_DELETE) {
        bucket.delete(some.to_vec()).await?;
    }
    Ok(keys.len())
}
