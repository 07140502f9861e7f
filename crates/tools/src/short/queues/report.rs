//! `raftsman queues list` and `raftsman queues describe`.

use raftsman_client::any_group::{self, Group, Kind};
use raftsman_client::{Client, ConfigEntry, ConfigSource};
use raftsman_settings::group;
use raftsman_types::TopicPartition;
use serde_json::{Value, json};

use super::queue::{Queue, value};
use crate::dialog::{Format, printable};
use crate::failure::Failure;
use crate::output::complain;
use crate::short::group_report::{check_all_listed, member, waiting};
use crate::short::{LogRanges, find_partitions};

const SUMMARY: [&str; 6] = ["QUEUE", "TOPICS", "WORKER-COUNT", "UNFINISHED", "DEAD-LETTERS", "DEAD-LETTER-TOPIC"];

pub async fn list(client: &Client, format: Format) -> Result<(), Failure> {
    let mut rows = Vec::new();
    let mut problems = Vec::new();
    for listed in client.list_groups(&[], &[]).await?.iter().filter(|listed| Kind::of(listed) == Kind::Share) {
        let name = &listed.group_id;
        let asked = async {
            Queue::of(client, name, Some(any_group::ask(client.clone(), name.clone(), Kind::Share).await?)).await
        };
        match asked.await {
            Ok(queue) if queue.exists() => rows.push(summary(client, &queue, &mut problems).await),
            Ok(_) => {}
            Err(why) => problems.push(format!("cannot describe the share group {name}: {why}")),
        }
    }
    format.rows(&SUMMARY, &rows);
    conclude(&problems)?;
    check_all_listed(client).await
}

pub async fn describe(client: &Client, name: &str, format: Format) -> Result<(), Failure> {
    let queue = Queue::find(client, name).await?;
    let mut problems = Vec::new();
    let mut described = summary(client, &queue, &mut problems).await;
    if let Some(group) = &queue.group {
        described["partitions"] = group.partitions().into_iter().map(|at| partition(group, at)).collect();
        described["workers"] = group.described.members.iter().map(member).collect();
    }
    let mut settings = own_settings(&format!("group {name}"), &queue.settings);
    let topics = Vec::from_iter(queue.topics());
    match client.describe_topic_configs(&topics).await {
        Ok(all) => {
            settings.extend(topics.iter().zip(all).flat_map(|(name, it)| own_settings(&format!("topic {name}"), &it)));
        }
        Err(why) => problems.push(format!("the topic settings are unknown: {why}")),
    }
    described["settings"] = settings.into();
    let sections = [
        ("partitions", &["TOPIC", "PARTITION", "UNFINISHED", "BACKOFF", "DELAYED", "BLOCKED"][..]),
        ("workers", &["MEMBER-ID", "CLIENT-ID", "HOST"]),
        ("settings", &["SETTING", "VALUE", "OF"]),
    ];
    format.sections(&described, &SUMMARY, &sections);
    conclude(&problems)
}

/// Adds to `problems` why a number is unknown.
pub async fn summary(client: &Client, queue: &Queue, problems: &mut Vec<String>) -> Value {
    let name = &queue.name;
    let group = queue.group.as_ref().filter(|group| !group.partitions().is_empty());
    let unfinished: Option<i64> =
        group.and_then(|group| group.partitions().into_iter().map(|at| group.unfinished.get(at)).sum());
    let unread = unread_jobs(client, queue).await;
    let unread = unread.map_err(|why| problems.push(format!("the jobs of {name} are unknown: {why}"))).ok();
    if group.is_none() {
        problems.push(format!("queue {name} reads no topic; start a worker, or repeat `raftsman queues create`"));
    } else if unfinished.is_none() {
        problems.push(format!("the unfinished jobs of {name} are unknown; see `raftsman health`"));
    }
    let mut dead_letters: Option<i64> = None;
    if queue.dead_letter_topic().is_some() {
        match queue.dead_letters(client).await {
            Ok(ranges) => dead_letters = Some(ranges.values().map(|range| range.end - range.start).sum()),
            Err(why) => problems.push(format!("the dead letters of {name} are unknown: {why}")),
        }
    }
    json!({
        "queue": name,
        "topics": queue.topics(),
        "worker_count": queue.group.as_ref().map_or(0, |group| group.described.members.len()),
        "unfinished": unfinished.zip(unread).map(|(known, unread)| known + unread),
        "dead_letters": dead_letters,
        "dead_letter_topic": queue.dead_letter_topic(),
    })
}

/// Counts the jobs in partitions that were added since a worker last ran. The group has no offsets for them yet.
async fn unread_jobs(client: &Client, queue: &Queue) -> Result<i64, Failure> {
    if value(&queue.settings, group::SHARE_AUTO_OFFSET_RESET.name()) != Some("earliest") {
        return Ok(0);
    }
    let known = queue.group.as_ref().map(Group::partitions).unwrap_or_default();
    let mut added = Vec::new();
    for topic in queue.topics() {
        added.extend(find_partitions(client, topic, &[]).await?.into_iter().filter(|at| !known.contains(at)));
    }
    if added.is_empty() {
        return Ok(0);
    }
    let ranges = LogRanges::ask(client, added).await?;
    ranges.check_complete()?;
    Ok(ranges.ends.values().zip(ranges.starts.values()).map(|(end, start)| end - start).sum())
}

fn partition(group: &Group, at: &TopicPartition) -> Value {
    let mut row = waiting(at, group.waiting.get(at).copied().flatten());
    row["unfinished"] = json!(group.unfinished.get(at));
    row
}

fn own_settings(owner: &str, settings: &[ConfigEntry]) -> Vec<Value> {
    let own = settings.iter().filter(|entry| [ConfigSource::GROUP, ConfigSource::TOPIC].contains(&entry.source));
    own.map(|entry| json!({ "setting": entry.name, "value": entry.value, "of": owner })).collect()
}

fn conclude(problems: &[String]) -> Result<(), Failure> {
    let Some((last, others)) = problems.split_last() else { return Ok(()) };
    others.iter().for_each(|problem| complain!("WARN {}", printable(problem)));
    Err(Failure::Message(printable(last)))
}
