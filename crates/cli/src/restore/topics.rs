//! Copies the topics' objects to the cluster's prefix in object storage, creates the topics, and
//! waits for them.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::describe_unserved;
use raftsman_cli_support::output::{count, say};
use raftsman_client::{Metadata, ReadRequest};
use raftsman_env::time::system_time;
use raftsman_metadata::RemoteLog;
use raftsman_schemas::registry::TOPIC as SCHEMAS;
use raftsman_settings::topic;
use raftsman_tiering::{Bucket, BucketError, Destination, ObjectPrefix, Piece};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, TopicPartition, is_internal_topic};
use tokio::sync::Semaphore;

use super::plan::Plan;
use super::{Restore, schemas};

/// Objects that are copied at a time. Each takes up to 32 MiB of memory.
pub(super) const TRANSFERS: usize = 8;
const TOPICS_AT_ONCE: usize = 8;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// How long leaders may take to serve a topic, besides a second for each MiB that they download.
const SERVING_TIMEOUT: Duration = Duration::from_secs(120);

struct Progress {
    transfers: Semaphore,
    copied_bytes: Cell<u64>,
    finished_topics: Cell<usize>,
}

impl Progress {
    fn add(&self, bytes: u64) {
        self.copied_bytes.set(self.copied_bytes.get() + bytes);
    }
}

/// Returns the topics that this run or an earlier one has restored.
pub(super) async fn restore_topics(restore: &Restore<'_>) -> Result<Vec<Plan>, Failure> {
    let existing = restore.client.describe_topics(None).await?;
    let plans = plans(restore, &existing).await?;
    let (topics, bytes) = (plans.len(), plans.iter().map(Plan::bytes).sum::<u64>());
    let progress =
        &Progress { transfers: Semaphore::new(TRANSFERS), copied_bytes: Cell::new(0), finished_topics: Cell::new(0) };
    let existing = &existing;
    let restoring = stream::iter(plans).map(|plan| async move {
        let outcome = restore_topic(restore, &plan, existing, progress).await;
        progress.finished_topics.set(progress.finished_topics.get() + 1);
        outcome.map_err(|error| restore.problem(format_args!("{}: {error}", plan.name))).ok().map(|()| plan)
    });
    let mut restoring = std::pin::pin!(restoring.buffer_unordered(TOPICS_AT_ONCE).collect::<Vec<Option<Plan>>>());
    loop {
        if let Ok(restored) = tokio::time::timeout(PROGRESS_INTERVAL, &mut restoring).await {
            return Ok(restored.into_iter().flatten().collect());
        }
        let (copied, finished) = (progress.copied_bytes.get().min(bytes) >> 20, progress.finished_topics.get());
        say!("{copied} of {} MiB copied, {finished} of {} done", bytes >> 20, count(topics, "topic"));
    }
}

/// Leaves out the topics whose names other topics have.
async fn plans(restore: &Restore<'_>, existing: &Metadata) -> Result<Vec<Plan>, Failure> {
    let Restore { arguments, backup, target, .. } = restore;
    let mut wanted: Vec<(&str, &str)> = match &arguments.topic {
        Some(topic) => vec![(topic, arguments.new_name.as_ref().unwrap_or(topic))],
        None => backup.image.topic_ids.keys().map(|name| (&**name, &**name)).collect(),
    };
    if arguments.topic.is_some() && !existing.topics.contains_key(SCHEMAS) && schemas::has_subjects(restore).await {
        wanted.push((SCHEMAS, SCHEMAS));
    }
    let mut plans = Vec::new();
    for (old_name, name) in wanted.into_iter().filter(|(name, _)| !is_internal_topic(name)) {
        let Some(old) = backup.image.topic_by_name(old_name) else { continue };
        let overrides = if name == SCHEMAS { &[][..] } else { &arguments.configs };
        let plan = Plan::new((&backup.image, old), name, (&backup.topic_defaults, &target.settings), overrides);
        let plan =
            plan.map_err(|error| Failure::Message(format!("the settings of {old_name} are unusable: {error}")))?;
        match existing.topics.get(name) {
            Some(other) if !plan.ids(&target.cluster_id, arguments.as_of).any(|id| id == other.id) => {
                let text = format!(
                    "{name} exists and is left alone: --topic {old_name} --as NAME restores it beside that one"
                );
                match &arguments.topic {
                    Some(_) => return Err(Failure::Message(text)),
                    // The backup is this cluster's own, or `check_schemas` says what is missing.
                    None if other.id == old.id || name == SCHEMAS => say!("{text}"),
                    None => restore.problem(text),
                }
            }
            _ => plans.push(plan),
        }
        if arguments.topic.is_some() && existing.topics.get(old_name).is_some_and(|live| live.id == old.id) {
            say!("This is the {old_name} that exists now. For an earlier topic of that name, add --as-of TIME.");
        }
    }
    Ok(plans)
}

async fn restore_topic(
    restore: &Restore<'_>,
    plan: &Plan,
    existing: &Metadata,
    progress: &Progress,
) -> Result<(), Failure> {
    let (name, brokers) = (&plan.name, restore.target.brokers);
    if let Err(why) = restore.backup.check_complete(plan.old_id) {
        restore.problem(format_args!("{name}: {why}"));
    }
    if existing.topics.contains_key(name.as_str()) {
        progress.add(plan.bytes());
        wait_until_served(restore, plan).await?;
        say!("{name}: was restored before, and stays as it is");
        return Ok(());
    }
    let topic_id = free_id(restore, plan).await?;
    say!("{name}: copying to {}/", ObjectPrefix::path_of_topic(&restore.target.cluster_id, topic_id));
    let aborted = copy(restore, plan, topic_id, progress).await?;
    restore.client.create_topic(&plan.request(topic_id, brokers, system_time().into()), false).await?;
    wait_until_served(restore, plan).await?;
    let mut notes = String::new();
    if brokers < plan.old_replicas {
        notes += &format!("; {} in place of {}", count(brokers, "replica"), plan.old_replicas);
    }
    if aborted > 0 {
        notes += &format!("; aborted {} that had not ended within the backup", count(aborted, "transaction"));
    }
    say!("{name}: {} with {} bytes{notes}", count(plan.partitions.len(), "partition"), plan.bytes());
    Ok(())
}

/// Finds an unused topic ID. This also detects, before anything is copied, whether the cluster would reject the topic.
async fn free_id(restore: &Restore<'_>, plan: &Plan) -> Result<TopicId, Failure> {
    let mut reason = String::new();
    for id in plan.ids(&restore.target.cluster_id, restore.arguments.as_of) {
        match restore.client.create_topic(&plan.request(id, restore.target.brokers, system_time().into()), true).await {
            Ok(()) => return Ok(id),
            Err(error) if error.to_string().contains(topic::RESTORE_TIMESTAMP_MS.name()) => {
                return Err(Failure::Message(format!(
                    "{error}. To restore before the upgrade is finalized, add --config retention.ms=-1"
                )));
            }
            // An ID that is in use has no error code of its own. If the error has another cause, every ID is rejected.
            Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => reason = error.to_string(),
            Err(error) => return Err(error.into()),
        }
    }
    Err(Failure::Message(format!(
        "{reason} If the topic was often restored and deleted, choose another name with --as"
    )))
}

/// Verifies and copies the objects. Returns the number of unfinished transactions.
async fn copy(restore: &Restore<'_>, plan: &Plan, topic_id: TopicId, progress: &Progress) -> Result<usize, Failure> {
    let Restore { backup, target, .. } = restore;
    let present =
        &BTreeSet::from_iter(target.bucket.list(&ObjectPrefix::path_of_topic(&target.cluster_id, topic_id)).await?);
    let turn = async |piece: &Piece| {
        let turn = progress.transfers.acquire().await;
        progress.add(piece.bytes);
        turn
    };
    let copy_log = async |partition: i32, log: &RemoteLog| {
        let prefix = ObjectPrefix::new(&target.cluster_id, TopicIdPartition { topic_id, partition });
        let stored = backup.open(TopicIdPartition { topic_id: plan.old_id, partition }, log).await?;
        stored.verify(Some(&Destination { bucket: &target.bucket, prefix, present }), &turn).await
    };
    let copies = stream::iter(plan.logs()).map(|(partition, log)| copy_log(partition, log));
    match copies.buffer_unordered(TRANSFERS).try_concat().await {
        Err(error @ BucketError::NotFound(_)) => Err(Failure::Message(format!(
            "{error}: a backup lasts for remote.delete.delay.ms while its cluster runs; take a newer one"
        ))),
        copied => Ok(copied?.len()),
    }
}

/// Also reads the first batch of one partition, which shows that brokers find the copied objects.
async fn wait_until_served(restore: &Restore<'_>, plan: &Plan) -> Result<(), Failure> {
    let at = |partition| TopicPartition { topic: plan.name.as_str().into(), partition };
    let wait_limit = SERVING_TIMEOUT + Duration::from_secs(plan.bytes() >> 20);
    let not_served = |why: String| {
        Failure::Message(format!(
            "it was created, but is not served; the brokers' logs say why, and they keep retrying. If the objects \
             went to another bucket than the cluster's, delete the topic and run this again: {why}"
        ))
    };
    let unserved = restore.client.unserved_partitions((0..).take(plan.partitions.len()).map(at), wait_limit).await;
    if let Some(why) = describe_unserved(&unserved) {
        return Err(not_served(why));
    }
    let Some((partition, log)) = plan.logs().find(|(_, log)| log.start < log.end) else { return Ok(()) };
    let first = ReadRequest { from: log.start, max_bytes: 1, max_wait: Duration::from_secs(1), read_committed: false };
    let read = async {
        loop {
            match restore.client.read_records(&at(partition), first).await {
                Ok(read) if read.next <= first.from => {}
                Ok(_) => return Ok(()),
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    say!(
                        "{}: retention has removed its oldest records; to keep them, delete the topic and restore it with \
                         --config retention.ms=-1 --config retention.bytes=-1",
                        plan.name
                    );
                    return Ok(());
                }
                Err(error) => return Err(not_served(error.to_string())),
            }
        }
    };
    let timed_out = |_| not_served(format!("its first records cannot be read from {}", restore.target.bucket.url()));
    tokio::time::timeout(SERVING_TIMEOUT, read).await.map_err(timed_out)?
}
