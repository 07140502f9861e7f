//! A queue's numbers, as the commands print them and the console shows them.

use std::collections::BTreeSet;

use futures::future::{BoxFuture, join_all};
use raftsman_client::any_group::{Group, Kind};
use raftsman_client::{Client, ClientError, ConfigEntry, ConfigSource, Jobs};
use raftsman_protocol::redrive::RECORD_SUFFIX;
use serde_json::{Value, json};

use crate::queue::{default_dead_letter_topic, partitions, ranges_of};
use crate::{DeadLetters, Queue, QueueError};

const MAX_CONCURRENT_QUEUES: usize = 16;
const MAX_DEAD_LETTER_READS: usize = 8;

/// JSON in which unknown numbers are null, and why they are unknown.
#[derive(Debug, Default)]
pub struct Status {
    pub json: Value,
    pub problems: Vec<String>,
}

/// The first `limit` queues whose names `is_wanted` accepts. `configured` names the groups that have settings, because
/// brokers do not list a group without offsets.
pub async fn list(
    client: &Client,
    configured: Vec<String>,
    is_wanted: &(dyn Fn(&str) -> bool + Sync),
    limit: usize,
) -> Result<Status, ClientError> {
    let mut names = BTreeSet::from_iter(configured);
    for listed in client.list_groups(&[], &[]).await? {
        if Kind::of(&listed) != Kind::Share {
            names.remove(&listed.group_id);
        } else if !listed.group_id.strip_suffix(RECORD_SUFFIX).is_some_and(|queue| names.contains(queue)) {
            names.insert(listed.group_id);
        }
    }
    names.retain(|name| is_wanted(name));
    let mut rows = Vec::new();
    let mut problems = Vec::new();
    for names in Vec::from_iter(names).chunks(MAX_CONCURRENT_QUEUES) {
        for status in join_all(Vec::from_iter(names.iter().map(|name| listed(client, name)))).await {
            rows.extend(Some(status.json).filter(Value::is_object));
            problems.extend(status.problems);
        }
        if rows.len() > limit {
            rows.truncate(limit);
            problems.push(format!("only the first {limit} queues are shown; filter them by name"));
            break;
        }
    }
    Ok(Status { json: rows.into(), problems })
}

async fn listed(client: &Client, name: &str) -> Status {
    match Queue::load(client, name).await {
        Ok(queue) if queue.exists() && (queue.group.is_some() || queue.lacks_offsets) => {
            Status::of(client, &queue).await
        }
        Ok(_) => Status::default(),
        // Brokers would not have listed this group.
        Err(ClientError::Server { code: raftsman_types::ErrorCode::GroupAuthorizationFailed, .. })
            if client.describe_share_group(name).await.is_err() =>
        {
            Status::default()
        }
        Err(why) => {
            Status { json: Value::Null, problems: vec![format!("cannot describe the share group {name}: {why}")] }
        }
    }
}

impl Status {
    pub fn of<'a>(client: &'a Client, queue: &'a Queue) -> BoxFuture<'a, Status> {
        Box::pin(summarize(client, queue))
    }

    /// Adds what is set for the queue's group and topics.
    pub async fn add_settings(&mut self, client: &Client, queue: &Queue) {
        let mut settings = own_settings(&format!("group {}", queue.name), &queue.settings);
        let topics = Vec::from_iter(queue.topics());
        match client.describe_topic_configs(&topics).await {
            Ok(all) => {
                settings
                    .extend(topics.iter().zip(all).flat_map(|(name, it)| own_settings(&format!("topic {name}"), &it)));
            }
            Err(why) => self.problems.push(format!("the topic settings are unknown: {why}")),
        }
        self.json["settings"] = settings.into();
    }
}

async fn summarize(client: &Client, queue: &Queue) -> Status {
    let name = &queue.name;
    let mut problems = Vec::new();
    let unread = unread_jobs(client, queue).await;
    let unread = unread.map_err(|why| problems.push(format!("the jobs of {name} are unknown: {why}"))).ok();
    let mut json = count_jobs(queue, unread.filter(|_| !queue.topics().is_empty()));
    if queue.topics().is_empty() {
        problems.push(format!("queue {name} reads no topic; start a worker, or repeat `raftsman queues create`"));
    } else if unread.is_some() && json["unfinished"].is_null() {
        problems.push(format!("the unfinished jobs of {name} are unknown; see `raftsman health`"));
    }
    if queue.dead_letter_topic().is_some() {
        match count_dead_letters(client, queue).await {
            Ok(count) => json["dead_letters"] = count.into(),
            Err(why) => problems.push(format!("the dead letters of {name} are unknown: {why}")),
        }
    }
    Status { json, problems }
}

/// Reads the dead letters only if their topic's name suggests that it is shared.
async fn count_dead_letters(client: &Client, queue: &Queue) -> Result<i64, QueueError> {
    let is_own = queue.dead_letter_topic() == Some(&default_dead_letter_topic(&queue.name));
    let max_reads = if is_own { 0 } else { MAX_DEAD_LETTER_READS };
    Ok(DeadLetters::load(client, queue).await?.count_own(client, queue, None, max_reads).await?)
}

fn count_jobs(queue: &Queue, unread: Option<i64>) -> Value {
    let partitions = || queue.group.iter().flat_map(|group| group.partitions().into_iter().map(move |at| (group, at)));
    let unfinished: Option<i64> =
        partitions().map(|(group, at)| group.unfinished.get(at).copied()).chain([unread]).sum();
    let each = |number: fn(&Jobs) -> Option<i64>| {
        let all: Option<Vec<i64>> = partitions().map(|(group, at)| number(group.jobs.get(at)?)).collect();
        all.filter(|_| unread == Some(0))
    };
    let sum = |number| each(number).map(|all| all.iter().sum::<i64>());
    json!({
        "queue": queue.name,
        "topics": queue.topics(),
        "worker_count": queue.group.as_ref().map_or(0, |group| group.described.members.len()),
        "unfinished": unfinished,
        "ready": sum(|jobs| jobs.ready),
        "running": sum(|jobs| Some(jobs.running)),
        "scheduled": sum(|jobs| jobs.scheduled),
        "retrying": sum(|jobs| Some(jobs.retrying)),
        "behind_key": sum(|jobs| Some(jobs.behind_key)),
        "removed": sum(|jobs| Some(jobs.removed)),
        "oldest_due_ms": each(|jobs| jobs.oldest_due_ms).map(|all| all.into_iter().max().unwrap_or(0)),
        "dead_letters": null,
        "dead_letter_topic": queue.dead_letter_topic(),
    })
}

/// Counts the jobs in the partitions for which the group has no offsets yet.
async fn unread_jobs(client: &Client, queue: &Queue) -> Result<i64, QueueError> {
    if !queue.starts_at_earliest() {
        return Ok(0);
    }
    let known = queue.group.as_ref().map(Group::partitions).unwrap_or_default();
    let mut added = Vec::new();
    for topic in queue.topics() {
        added.extend(partitions(client, topic).await?.into_iter().filter(|at| !known.contains(at)));
    }
    if added.is_empty() {
        return Ok(0);
    }
    Ok(ranges_of(client, added).await?.values().map(|log| log.end - log.start).sum())
}

fn own_settings(owner: &str, settings: &[ConfigEntry]) -> Vec<Value> {
    let own = settings.iter().filter(|entry| [ConfigSource::GROUP, ConfigSource::TOPIC].contains(&entry.source));
    own.map(|entry| json!({ "setting": entry.name, "value": entry.value, "of": owner })).collect()
}
