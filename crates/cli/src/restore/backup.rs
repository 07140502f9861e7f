//! Finds the backup that the arguments mean, and reads records from it.

use std::fmt;

use chrono::{DateTime, SecondsFormat};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::count;
use raftsman_metadata::{MetadataImage, RemoteLog, StaticSettings};
use raftsman_object_storage::ObjectBucket;
use raftsman_records::{BatchError, Record, split_batches};
use raftsman_server::backup::Snapshot;
use raftsman_tiering::{Aborted, BucketError, ObjectPrefix, SnapshotName, StoredLog, is_incomplete};
use raftsman_types::{TopicId, TopicIdPartition};

use super::RestoreArguments;

pub(super) struct Backup<'a> {
    pub bucket: &'a ObjectBucket,
    pub cluster_id: String,
    name: SnapshotName,
    pub image: MetadataImage,
    pub topic_defaults: StaticSettings,
    pub requires_authentication: bool,
}

impl fmt::Display for Backup<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the backup of {} of cluster {}", time_of(self.name), self.cluster_id)
    }
}

/// In the form that `--as-of` takes.
pub(super) fn time_of(name: SnapshotName) -> String {
    DateTime::from_timestamp_millis(name.taken_at.0).unwrap_or_default().to_rfc3339_opts(SecondsFormat::Millis, true)
}

/// The last snapshot of each generation but the newest.
pub(super) fn last_of_earlier_generations(names: &[SnapshotName]) -> impl Iterator<Item = SnapshotName> + '_ {
    names.windows(2).filter(|pair| pair[0].generation != pair[1].generation).map(|pair| pair[0])
}

/// Ends the list with the snapshot closest before a time. After a clock jump, times are not in order.
fn truncate_at(names: &mut Vec<SnapshotName>, time_ms: i64) {
    if names.iter().any(|name| name.taken_at.0 >= time_ms) {
        names.retain(|name| name.taken_at.0 <= time_ms);
        let closest = names.iter().copied().max_by_key(|name| name.taken_at);
        names.retain(|name| Some(*name) <= closest);
    }
}

/// The clusters that have backups, with those up to `--as-of`.
pub(super) async fn find(
    bucket: &ObjectBucket,
    arguments: &RestoreArguments,
) -> Result<Vec<(String, Vec<SnapshotName>)>, Failure> {
    let clusters = match &arguments.cluster_id {
        Some(id) => vec![id.clone()],
        None => bucket.prefixes().await?,
    };
    let (mut found, mut oldest) = (Vec::new(), None);
    for cluster_id in clusters {
        let mut names = SnapshotName::list(bucket, &cluster_id).await?;
        oldest = oldest.into_iter().chain(names.iter().copied()).min_by_key(|name| name.taken_at);
        truncate_at(&mut names, arguments.as_of.unwrap_or(i64::MAX));
        if !names.is_empty() {
            found.push((cluster_id, names));
        }
    }
    let url = bucket.url();
    match oldest {
        _ if !found.is_empty() => Ok(found),
        Some(oldest) => {
            Err(Failure::Message(format!("{url} has no backup that old: the oldest is of {}", time_of(oldest))))
        }
        None => Err(Failure::Message(format!(
            "{url} has no backups{}: --from must be the remote.storage.url of a cluster with backup.interval.ms",
            arguments.cluster_id.as_ref().map(|id| format!(" of cluster {id}")).unwrap_or_default()
        ))),
    }
}

impl<'a> Backup<'a> {
    pub(super) async fn choose(
        bucket: &'a ObjectBucket,
        arguments: &RestoreArguments,
        target_id: Option<&str>,
    ) -> Result<Backup<'a>, Failure> {
        let (mut clusters, topic) = (find(bucket, arguments).await?, arguments.topic.as_deref());
        // A new cluster makes backups of its own into the same bucket.
        if topic.is_none() && clusters.len() > 1 {
            clusters.retain(|(id, _)| Some(id.as_str()) != target_id);
        }
        if let ([(_, names)], None, None) = (&clusters[..], topic, arguments.as_of)
            && let (Some(lost), Some(newest)) = (last_of_earlier_generations(names).last(), names.last())
        {
            if newest.is_legacy {
                return Err(Failure::Usage(format!(
                    "these backups of an earlier release are out of order: the cluster was formed again, a starting broker \
                     uploaded stale metadata, or the clock jumped. For the most advanced metadata, add --as-of {}; for \
                     the latest time, --as-of {}",
                    time_of(*names.iter().max_by_key(|name| name.version).unwrap_or(&lost)),
                    time_of(*newest)
                )));
            }
            return Err(Failure::Usage(format!(
                "the cluster was formed again with the same id, or from a copy of its metadata. For its last backup \
                 before that, add --as-of {}; for the newest, --as-of {}",
                time_of(lost),
                time_of(*newest)
            )));
        }
        let mut backups = Vec::new();
        for (cluster_id, names) in &clusters {
            backups.extend(Backup::last(bucket, cluster_id, names, topic).await?);
        }
        if backups.len() > 1 {
            let named = Vec::from_iter(backups.iter().map(Backup::to_string)).join(", ");
            return Err(Failure::Usage(format!(
                "several clusters have backups ({named}): choose one with --cluster-id"
            )));
        }
        backups.pop().ok_or_else(|| {
            Failure::Message(format!(
                "no backup has the topic {}: --list shows what there is",
                topic.unwrap_or_default()
            ))
        })
    }

    /// The last of these backups that has the topic.
    pub(super) async fn last(
        bucket: &'a ObjectBucket,
        cluster_id: &str,
        names: &[SnapshotName],
        topic: Option<&str>,
    ) -> Result<Option<Backup<'a>>, Failure> {
        for name in names.iter().rev() {
            let backup = match Backup::load(bucket, cluster_id, *name).await {
                Ok(backup) => backup,
                // It has expired since the listing.
                Err(BucketError::NotFound(_)) => continue,
                Err(error @ BucketError::Corrupt { .. }) => {
                    return Err(Failure::Message(format!(
                        "{error}; --as-of with a time before {} skips it",
                        time_of(*name)
                    )));
                }
                Err(error) => return Err(error.into()),
            };
            if topic.is_none_or(|topic| backup.image.topic_by_name(topic).is_some()) {
                return Ok(Some(backup));
            }
        }
        Ok(None)
    }

    pub(super) async fn load(
        bucket: &'a ObjectBucket,
        cluster_id: &str,
        name: SnapshotName,
    ) -> Result<Backup<'a>, BucketError> {
        let Snapshot { image, topic_defaults, requires_authentication } =
            Snapshot::load(bucket, cluster_id, name).await?;
        Ok(Backup { bucket, cluster_id: cluster_id.to_owned(), name, image, topic_defaults, requires_authentication })
    }

    /// Fails if the leader of a partition had not finished a copy when the backup was taken.
    pub(super) fn check_complete(&self, topic_id: TopicId) -> Result<(), String> {
        let partitions = self.image.topic(topic_id).into_iter().flat_map(|topic| topic.partitions.keys().copied());
        let log = |partition| self.image.remote_logs.get(&TopicIdPartition { topic_id, partition });
        let lacking = Vec::from_iter(partitions.filter(|index| log(*index).is_none_or(|log| is_incomplete(log))));
        if lacking.is_empty() {
            return Ok(());
        }
        let partitions = count(lacking.len(), "partition");
        Err(format!("the backup has no complete copy of {partitions} {lacking:?}; --as-of selects another backup"))
    }

    pub(super) async fn open(&self, at: TopicIdPartition, log: &RemoteLog) -> Result<StoredLog<'a>, BucketError> {
        StoredLog::open(self.bucket, ObjectPrefix::new(&self.cluster_id, at), log).await
    }

    /// Visits the committed records of a topic, those of each partition in order. A topic that the
    /// backup lacks has none.
    pub(super) async fn read(
        &self,
        topic: &str,
        mut visit: impl FnMut(Record) -> Result<(), String>,
    ) -> Result<(), Failure> {
        let Some(&topic_id) = self.image.topic_ids.get(topic) else { return Ok(()) };
        for (partition, log) in self.image.remote_logs_of(topic_id) {
            let stored = self.open(TopicIdPartition { topic_id, partition }, log).await?;
            let unfinished = stored.verify(None, async |_| ()).await?;
            for piece in stored.pieces() {
                let content = stored.read(piece).await?;
                let unreadable =
                    |why: String| Failure::Message(format!("{topic}-{partition} in the backup cannot be read: {why}"));
                for batch in split_batches(content.batches, false) {
                    let batch = batch.map_err(|error| unreadable(error.to_string()))?;
                    let has_it =
                        |aborted: &Aborted| aborted.contains(batch.header().producer_id.0, batch.base_offset());
                    let is_aborted = batch.is_transactional() && content.aborted.iter().chain(&unfinished).any(has_it);
                    if batch.is_control() || is_aborted {
                        continue;
                    }
                    let mut records =
                        batch.records().map(|record| record.map_err(|error: BatchError| error.to_string()));
                    records.try_for_each(|record| visit(record?)).map_err(unreadable)?;
                }
            }
        }
        Ok(())
    }
}
