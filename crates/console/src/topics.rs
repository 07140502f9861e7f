//! Topics: the list, and one with its partitions and settings.

use axum::extract::State;
use axum::http::StatusCode;
use raftsman_changes::topics::is_internal;
use raftsman_client::{ByPartition, ConfigEntry, ConfigSource, ListedOffset, OffsetAt};
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_metadata::{
    ConfigResource, ConfigResourceType, MetadataImage, Operation, RemoteLog, RemoteLogUse, Resource, TopicImage,
};
use raftsman_settings::{ConfigKey, TopicConfig, group, node};
use raftsman_types::{BrokerId, TopicIdPartition, TopicPartition};
use serde_json::{Value, json};

use crate::Shared;
use crate::disks::Disks;
use crate::partition_health::PartitionHealth;
use crate::user::ConsoleUser;

/// Topics in one response. The page asks to type a part of the name if there are more.
const TOPICS: usize = 2_000;
/// Partitions of one topic whose offsets are looked up.
const PARTITIONS: usize = 2_000;

/// The topics whose names contain `find`, by name.
pub(crate) async fn topics(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let find = query.get("find").unwrap_or_default().trim().to_lowercase();
    console.history.open().await;
    let disks = user.disks().await;
    let image = user.image();
    let names = image.topic_ids.iter().filter(|(name, _)| name.to_lowercase().contains(&find));
    let found: Vec<&TopicImage> = names.filter_map(|(_, id)| image.topic(*id).map(|topic| &**topic)).collect();
    let row = |topic: &&TopicImage| {
        let mut row = summary(&image, topic, &disks);
        row["rate"] = console.history.rate(&topic.name).into();
        row["retention"] = retention(&console, &user, &image, &topic.name).into();
        row
    };
    let shown: Vec<Value> = found.iter().take(TOPICS).map(row).collect();
    Ok(Json(json!({ "topics": shown, "found": found.len() })))
}

/// `None` if the user may not see the topic's settings. A limit that does not apply is null.
fn retention(console: &Shared, user: &ConsoleUser, image: &MetadataImage, topic: &str) -> Option<Value> {
    let may_see = console.authorizer.permits(image, &user.caller, Operation::DescribeConfigs, Resource::Topic(topic));
    let config = may_see.then(|| image.topic_config(topic, Some(console.node_id), &console.static_settings))?.ok()?;
    let limit = |value: i64| Some(value).filter(|value| config.cleanup_policy.delete && (0..i64::MAX).contains(value));
    let (ms, bytes) = (limit(config.retention_ms), limit(config.retention_bytes));
    Some(json!({ "ms": ms, "bytes": bytes, "isCompacted": config.cleanup_policy.compact }))
}

fn summary(image: &MetadataImage, topic: &TopicImage, disks: &Disks) -> Value {
    let health = topic.partitions.values().map(|partition| PartitionHealth::of(image, topic, partition));
    let (mut under_replicated, mut read_only, mut leaderless, mut moving) = (0, 0, 0, 0);
    for partition in health {
        under_replicated += usize::from(partition.is_under_replicated);
        read_only += usize::from(partition.is_read_only);
        leaderless += usize::from(partition.is_leaderless);
        moving += usize::from(partition.is_moving);
    }
    let bytes = topic.partitions.keys().map(|index| disks.bytes(&at(topic, *index)));
    let remote = || topic.partitions.keys().filter_map(|index| remote_log(image, topic, *index));
    json!({
        "name": &*topic.name,
        "isInternal": is_internal(&topic.name),
        "partitions": topic.partitions.len(),
        "replicas": topic.partitions.values().map(|p| p.replicas.len().saturating_sub(p.adding_replicas.len())).max(),
        "bytes": bytes.sum::<Option<i64>>(),
        "bucketBytes": remote().map(|log| log.bytes).reduce(u64::saturating_add),
        "isTiered": remote().any(|log| log.usage == RemoteLogUse::Tiered),
        "isMirror": image.read_only_mirror(topic.id).is_some(),
        "underReplicated": under_replicated,
        "readOnly": read_only,
        "leaderless": leaderless,
        "moving": moving,
        "ownSettings": image.configs.get(&ConfigResource::topic(topic.name.clone())).map_or(0, |own| own.len()),
    })
}

fn at(topic: &TopicImage, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.name.clone(), partition }
}

fn remote_log<'a>(image: &'a MetadataImage, topic: &TopicImage, partition: i32) -> Option<&'a RemoteLog> {
    image.remote_logs.get(&TopicIdPartition { topic_id: topic.id, partition }).map(|log| &**log)
}

/// One topic with its partitions.
pub(crate) async fn topic(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let image = console.metadata.load();
    let topic = find(&image, query.need("name")?)?;
    let led = topic.partitions.iter().filter(|(_, partition)| partition.leader.is_some());
    let asked: Vec<TopicPartition> = led.take(PARTITIONS).map(|(index, _)| at(topic, *index)).collect();
    let is_tiered = |index| remote_log(&image, topic, index).is_some_and(|log| log.usage == RemoteLogUse::Tiered);
    let tiered: Vec<TopicPartition> = asked.iter().filter(|at| is_tiered(at.partition)).cloned().collect();
    let (first, first_local, last, disks) = tokio::join!(
        user.client.list_offsets(asked.clone(), OffsetAt::Earliest),
        user.client.list_offsets(tiered, OffsetAt::EarliestLocal),
        user.client.list_offsets(asked, OffsetAt::Latest),
        user.disks(),
    );
    let offset = |offsets: &ByPartition<Option<ListedOffset>>, at: &TopicPartition| {
        offsets.get(at).and_then(|found| found.as_ref().ok()).and_then(|found| *found).map(|found| found.offset)
    };
    let ids = |brokers: &[BrokerId]| brokers.iter().map(|id| id.0).collect::<Vec<_>>();
    let in_bucket = |log: &RemoteLog| json!({ "first": log.start, "end": log.next_offset(), "bytes": log.bytes });
    let partitions = topic.partitions.iter().map(|(index, partition)| {
        let (at, health) = (at(topic, *index), PartitionHealth::of(&image, topic, partition));
        json!({
            "index": index,
            "leader": partition.leader.map(|id| id.0),
            "replicas": ids(&partition.replicas),
            "isr": ids(&partition.isr),
            "adding": ids(&partition.adding_replicas),
            "removing": ids(&partition.removing_replicas),
            "epoch": partition.leader_epoch.0,
            "isReadOnly": health.is_read_only,
            "first": offset(&first, &at),
            "end": offset(&last, &at),
            "firstLocal": offset(if is_tiered(*index) { &first_local } else { &first }, &at),
            "bucket": remote_log(&image, topic, *index).map(in_bucket),
            "bytes": disks.bytes(&at),
            "sizes": disks.replicas(&at).iter().map(|r| json!([r.broker, r.bytes, r.lag])).collect::<Vec<_>>(),
        })
    });
    let mut view = summary(&image, topic, &disks);
    view["id"] = topic.id.to_string().into();
    view["recoveryMs"] = node::DELETED_TOPIC_RETENTION_MS.value_in(&console.static_settings).into();
    view["queues"] = queues_of(&image, &user, &topic.name).into();
    view["partitionList"] = partitions.collect();
    Ok(Json(view))
}

/// The queues that are named after the topic, or keep their dead letters in it.
fn queues_of(image: &MetadataImage, user: &ConsoleUser, topic: &str) -> Vec<String> {
    let uses_topic = |queue: &String| {
        image
            .group_setting(queue, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)
            .is_some_and(|it| it == topic || queue == topic)
    };
    let groups = image.configs_of(ConfigResourceType::Group).map(|(name, _)| name.to_string());
    groups.filter(uses_topic).filter(|queue| user.may_describe(Resource::Group(queue))).collect()
}

/// # Errors
/// There is no such topic.
pub(super) fn find<'a>(image: &'a MetadataImage, name: &str) -> Result<&'a TopicImage, Failure> {
    let missing = || Failure::not_found(format!("there is no topic {name:?}; it may have been deleted"));
    image.topic_by_name(name).map(|topic| &**topic).ok_or_else(missing)
}

/// Like [`find`], but fails if the page has shown an earlier topic of this name, whose ID is `shown`.
pub(super) fn find_same<'a>(
    image: &'a MetadataImage,
    name: &str,
    shown: Option<&str>,
) -> Result<&'a TopicImage, Failure> {
    let topic = find(image, name)?;
    if shown.is_some_and(|id| id != topic.id.to_string()) {
        return Err(Failure::new(
            StatusCode::CONFLICT,
            format!("the topic {name} was recreated meanwhile, so this is out of date"),
        ));
    }
    Ok(topic)
}

/// The settings of a topic.
pub(crate) async fn settings(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("name")?;
    find(&console.metadata.load(), name)?;
    let entries = user.client.describe_topic_configs(&[name]).await?;
    let own = |entry: &ConfigEntry| entry.source == ConfigSource::TOPIC;
    Ok(Json(describe_settings(entries.first().map_or(&[], Vec::as_slice), TopicConfig::key, own)))
}

/// Settings with their documentation, ordered by name. `is_own` marks those that were set for this
/// resource.
pub(super) fn describe_settings(
    entries: &[ConfigEntry],
    key: impl Fn(&str) -> Option<&'static ConfigKey>,
    is_own: impl Fn(&ConfigEntry) -> bool,
) -> Value {
    let describe = |entry: &ConfigEntry| {
        let key = key(&entry.name);
        json!({
            "name": entry.name,
            "value": entry.value,
            "source": entry.source.name(),
            "isOwn": is_own(entry),
            "isDefault": entry.source == ConfigSource::DEFAULT,
            "isSecret": entry.is_sensitive,
            "hasEffect": key.is_none_or(|key| key.has_effect),
            "about": key.map(|key| key.documentation),
        })
    };
    let mut entries: Vec<&ConfigEntry> = entries.iter().collect();
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    json!({ "settings": entries.into_iter().map(describe).collect::<Vec<_>>() })
}

#[cfg(test)]
mod tests {
    use super::super::sample::image;
    use super::*;

    #[test]
    fn a_topic_is_summed_up_without_sizes_if_no_broker_tells_them() {
        let image = image(&[("orders", &[[1, 2, 3], [2, 3, 1]])]);
        let view = summary(&image, find(&image, "orders").unwrap(), &Disks::default());
        assert_eq!((view["partitions"].as_i64(), view["replicas"].as_i64()), (Some(2), Some(3)));
        assert_eq!((&view["bytes"], &view["isInternal"]), (&Value::Null, &json!(false)));
        assert!(find(&image, "order").is_err());
    }

    #[test]
    fn own_settings_are_told_from_defaults_and_documented() {
        let entry = |name: &str, source| ConfigEntry {
            name: name.to_owned(),
            value: Some("1".to_owned()),
            source,
            is_sensitive: false,
            synonyms: Vec::new(),
        };
        let entries = [entry("segment.ms", ConfigSource::DEFAULT), entry("retention.ms", ConfigSource::TOPIC)];
        let view = describe_settings(&entries, TopicConfig::key, |entry| entry.source == ConfigSource::TOPIC);
        let first = &view["settings"][0];
        assert_eq!((first["name"].as_str(), first["isOwn"].as_bool()), (Some("retention.ms"), Some(true)));
        assert!(first["about"].as_str().is_some_and(|about| !about.is_empty()));
        assert_eq!(view["settings"][1]["isDefault"], json!(true));
    }
}
