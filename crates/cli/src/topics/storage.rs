//! A topic's size and retention, for `raftsman topics describe` and `raftsman topics alter`.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::{Client, ConfigEntry, ConfigSource, TopicMetadata};
use raftsman_settings::topic::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use raftsman_types::{size, span};
use serde_json::Value;

use super::lookup::resource;
use super::trim::preview_retention;

/// A broker that does not respond must not hold up the rest of the output.
const SIZE_TIMEOUT: Duration = Duration::from_secs(5);

const DAY_MS: i64 = 86_400_000;

/// The bytes of each partition on its leader's disk.
async fn partition_sizes(client: &Client, name: &str, topic: &TopicMetadata) -> Result<Vec<i64>, String> {
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for partition in &topic.partitions {
        by_leader.entry(partition.leader.ok_or("a partition has no leader")?).or_default().push(partition.index);
    }
    let requests = by_leader.iter().map(|(leader, partitions)| client.replica_sizes(*leader, name, partitions));
    let sizes = tokio::time::timeout(SIZE_TIMEOUT, try_join_all(requests)).await;
    let sizes = sizes.map_err(|_| "a leader does not respond")?.map_err(|error| error.to_string())?.concat();
    let is_complete = sizes.len() == topic.partitions.len();
    is_complete.then_some(sizes).ok_or_else(|| "the leaders do not report all partitions".to_owned())
}

/// Adds the members `size`, `size_bytes` and `retention`, which are null if they are unknown.
pub async fn add_storage(
    client: &Client,
    name: &str,
    topic: &TopicMetadata,
    settings: &[ConfigEntry],
    object: &mut Value,
) {
    let bytes = partition_sizes(client, name, topic).await.ok().map(|sizes| sizes.iter().sum::<i64>().unsigned_abs());
    object["size_bytes"] = bytes.into();
    object["size"] = bytes.map(size).into();
    object["retention"] = retention(&|key| settings.iter().find(|it| it.name == key)?.value.clone()).into();
}

fn retention(setting: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let limit = |key: &str| setting(key)?.parse::<i64>().ok().filter(|value| *value >= 0);
    let policy = setting(CLEANUP_POLICY.name())?;
    let mut limits = Vec::from_iter(policy.contains("compact").then(|| "compacted".to_owned()));
    if policy.contains("delete") {
        limits.extend(
            limit(RETENTION_MS.name())
                .map(|ms| if ms > 0 && ms % DAY_MS == 0 { format!("{} d", ms / DAY_MS) } else { span(ms) }),
        );
        limits
            .extend(limit(RETENTION_BYTES.name()).map(|bytes| format!("{} per partition", size(bytes.unsigned_abs()))));
    }
    Some(if limits.is_empty() { "unlimited".to_owned() } else { limits.join(", ") })
}

/// A setting's value once the topic no longer overrides it.
fn inherited(entry: &ConfigEntry) -> Option<String> {
    let synonym = entry.synonyms.iter().find(|it| it.source != ConfigSource::TOPIC && it.value.is_some())?;
    let unit_ms =
        [(".hours", 3_600_000), (".minutes", 60_000)].into_iter().find(|(end, _)| synonym.name.ends_with(end));
    match unit_ms {
        Some((_, unit_ms)) => Some(synonym.value.as_ref()?.parse::<i64>().ok()?.saturating_mul(unit_ms).to_string()),
        None => synonym.value.clone(),
    }
}

/// Says what the brokers can delete once the settings `set` and `deleted` are changed.
pub async fn preview_deletion(
    client: &Client,
    name: &str,
    topic: &TopicMetadata,
    set: &[(String, String)],
    deleted: &[String],
) {
    // Without the permission to read the settings, only the new values are known.
    let settings = client.describe_configs(&resource(name)).await.unwrap_or_default();
    let entry = |key: &str| settings.iter().find(|it| it.name == key);
    let old = |key: &str| entry(key)?.value.clone();
    let new = |key: &str| match set.iter().rfind(|(name, _)| name == key) {
        Some((_, value)) => Some(value.clone()),
        None if deleted.iter().any(|name| name == key) => inherited(entry(key)?),
        None => old(key),
    };
    let compacts = |policy: Option<String>| policy.is_some_and(|policy| policy.contains("compact"));
    if compacts(new(CLEANUP_POLICY.name())) && !compacts(old(CLEANUP_POLICY.name())) {
        preview_compaction(client, name).await;
    }
    let deletes = |policy: Option<String>| policy.is_none_or(|policy| policy.contains("delete"));
    if !deletes(new(CLEANUP_POLICY.name())) {
        return;
    }
    let new_limit = |key: &str| {
        let is_new = new(key) != old(key) || !deletes(old(CLEANUP_POLICY.name()));
        new(key)?.parse::<i64>().ok().filter(|limit| *limit >= 0 && is_new)
    };
    if let Some(retention_ms) = new_limit(RETENTION_MS.name()) {
        preview_retention(client, name, retention_ms).await;
    }
    if let Some(retention_bytes) = new_limit(RETENTION_BYTES.name()) {
        preview_size_limit(client, name, topic, retention_bytes).await;
    }
}

async fn preview_compaction(client: &Client, name: &str) {
    complain!("Compaction deletes all records of {name} without a key, and all but the newest record of each key.");
    // The sample only adds a count, and needs the permission Read.
    let recent = client.recent_records(name, &[]).await.unwrap_or_default();
    let without_key = recent.iter().filter(|record| record.key.is_none()).count();
    if without_key > 0 {
        complain!("Of {}, {without_key} have no key.", count(recent.len(), "recent record"));
    }
}

async fn preview_size_limit(client: &Client, name: &str, topic: &TopicMetadata, limit: i64) {
    match partition_sizes(client, name, topic).await {
        Ok(sizes) => {
            let excess = sizes.iter().map(|bytes| (bytes - limit).max(0).unsigned_abs()).sum::<u64>();
            if excess > 0 {
                complain!(
                    "The oldest {} of {name} on the brokers' disks exceed the new retention.bytes.",
                    size(excess)
                );
            }
        }
        Err(why) => complain!("WARN it is unknown how much exceeds the new retention.bytes: {why}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_names_only_the_limits_that_apply() {
        let of = |values: [&str; 3]| {
            let names = [CLEANUP_POLICY.name(), RETENTION_MS.name(), RETENTION_BYTES.name()];
            retention(&|key| Some(values[names.iter().position(|name| *name == key)?].to_owned()))
        };
        assert_eq!(of(["compact", "1000", "5"]).unwrap(), "compacted");
        assert_eq!(of(["delete", "-1", "-1"]).unwrap(), "unlimited");
        assert_eq!(of(["compact,delete", "-1", "5"]).unwrap(), "compacted, 5 B per partition");
        assert_eq!(retention(&|_| None), None);
    }
}
