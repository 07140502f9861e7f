//! Says what the brokers can delete once a topic's settings are changed.

use raftsman_client::{
    Client, ConfigChange, ConfigEntry, ConfigSource, OffsetAt, ResetTo, ResourceKind, TopicMetadata,
};
use raftsman_queues::resource;
use raftsman_settings::topic::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use raftsman_types::{plural, size};

use crate::topics::partition_sizes;
use crate::trim::Trim;

const KEYS: [&str; 3] = [CLEANUP_POLICY.name(), RETENTION_MS.name(), RETENTION_BYTES.name()];

/// A way in which changed settings delete more than before.
#[derive(Debug, PartialEq, Eq)]
enum Risk {
    Compaction,
    MaxAge(i64),
    MaxBytes(i64),
    /// A value begins to apply that the user may not read.
    Unknown(&'static str),
}

/// A sentence for each way in which the `changes` delete more than the topic's current settings.
pub async fn losses(
    client: &Client,
    (name, topic): (&str, &TopicMetadata),
    changes: &[ConfigChange],
    now_ms: i64,
) -> Vec<String> {
    let is_relevant = |change: &ConfigChange| {
        let (ConfigChange::Set(key, _) | ConfigChange::Delete(key)) = change;
        KEYS.contains(&key.as_str())
    };
    if !changes.iter().any(is_relevant) {
        return Vec::new();
    }
    // Without the permission to read the settings, only the new values are known.
    let settings = client.describe_configs(&resource(ResourceKind::Topic, name)).await.unwrap_or_default();
    let mut sentences = Vec::new();
    for risk in risks(&settings, changes) {
        sentences.push(match risk {
            Risk::Compaction => of_compaction(client, name).await,
            Risk::MaxAge(ms) => of_age(client, (name, topic), now_ms.saturating_sub(ms).max(0), now_ms).await,
            Risk::MaxBytes(limit) => of_size(client, (name, topic), limit).await,
            Risk::Unknown(key) => format!("The {key} that will apply is unknown, and may delete records of {name}."),
        });
    }
    sentences
}

fn risks(settings: &[ConfigEntry], changes: &[ConfigChange]) -> Vec<Risk> {
    let entry = |key: &str| settings.iter().find(|it| it.name == key);
    let change = |key: &str| {
        changes.iter().rev().find_map(|change| match change {
            ConfigChange::Set(name, value) if name == key => Some(Some(value.clone())),
            ConfigChange::Delete(name) if name == key => Some(entry(key).and_then(inherited)),
            _ => None,
        })
    };
    let old = |key: &str| entry(key)?.value.clone();
    let new = |key: &str| change(key).unwrap_or_else(|| old(key));
    let [policy, ms, bytes] = KEYS;
    let unknown = KEYS.into_iter().filter(|key| change(key) == Some(None));
    let mut risks = Vec::from_iter(unknown.map(Risk::Unknown));
    let compacts = |policy: Option<String>| policy.is_some_and(|policy| policy.contains("compact"));
    risks.extend((compacts(new(policy)) && !compacts(old(policy))).then_some(Risk::Compaction));
    let limit = |value: &dyn Fn(&str) -> Option<String>, key| {
        let applies = value(policy).is_none_or(|policy| policy.contains("delete"));
        value(key)?.parse::<i64>().ok().filter(|limit| applies && (0..i64::MAX).contains(limit))
    };
    let lowered = |key| limit(&new, key).filter(|new| limit(&old, key).is_none_or(|old| *new < old));
    risks.extend(lowered(ms).map(Risk::MaxAge));
    risks.extend(lowered(bytes).map(Risk::MaxBytes));
    if settings.is_empty() && new(policy).is_some_and(|policy| policy.contains("delete")) {
        risks.extend(change(ms).is_none().then_some(Risk::Unknown(ms)));
    }
    risks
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

async fn of_compaction(client: &Client, name: &str) -> String {
    let rule =
        format!("Compaction deletes all records of {name} without a key, and all but the newest record of each key.");
    // The sample only adds a count, and needs the permission Read.
    let recent = client.recent_records(name, &[]).await.unwrap_or_default();
    match recent.iter().filter(|record| record.key.is_none()).count() {
        0 => rule,
        count => format!("{rule} Of {} recent record{}, {count} have no key.", recent.len(), plural(recent.len())),
    }
}

async fn of_age(client: &Client, (name, topic): (&str, &TopicMetadata), cutoff_ms: i64, now_ms: i64) -> String {
    let cutoff = ResetTo::Log(OffsetAt::Time(cutoff_ms));
    match Trim::preview(client, (name, topic), &[], cutoff, now_ms).await.map(|trim| trim.records()) {
        Ok(0) => format!("No record of {name} has reached the new retention.ms yet."),
        Ok(1) => format!("Up to 1 record of {name} is older than the new retention.ms."),
        Ok(records) => format!("Up to {records} records of {name} are older than the new retention.ms."),
        Err(why) => format!("It is unknown how many records of {name} are older than the new retention.ms: {why}"),
    }
}

async fn of_size(client: &Client, (name, topic): (&str, &TopicMetadata), limit: i64) -> String {
    let excess = |sizes: Vec<i64>| sizes.iter().map(|bytes| (bytes - limit).max(0).unsigned_abs()).sum::<u64>();
    match partition_sizes(client, name, topic).await.map(excess) {
        Ok(0) => format!("No partition of {name} has reached the new retention.bytes on the brokers' disks yet."),
        Ok(bytes) => {
            format!("The oldest {} of {name} on the brokers' disks exceed the new retention.bytes.", size(bytes))
        }
        Err(why) => format!("It is unknown how much of {name} exceeds the new retention.bytes: {why}"),
    }
}

#[cfg(test)]
mod tests {
    use raftsman_client::ConfigSynonym;

    use super::*;

    #[test]
    fn only_a_limit_that_is_lower_or_begins_to_apply_is_a_risk() {
        let entry = |name: &str, value: &str| ConfigEntry {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            source: ConfigSource::TOPIC,
            is_sensitive: false,
            synonyms: vec![ConfigSynonym {
                name: "log.retention.hours".to_owned(),
                value: Some("1".to_owned()),
                source: ConfigSource::DEFAULT,
            }],
        };
        let set = |key: &str, value: &str| ConfigChange::Set(key.to_owned(), value.to_owned());
        let [policy, ms, bytes] = KEYS;
        for (old_policy, change, expected) in [
            (Some("delete"), set(ms, "5000"), vec![Risk::MaxAge(5_000)]),
            (Some("delete"), set(ms, "9000001"), vec![]),
            (Some("delete"), set(ms, "-1"), vec![]),
            (Some("delete"), ConfigChange::Delete(ms.to_owned()), vec![Risk::MaxAge(3_600_000)]),
            (Some("delete"), set(bytes, "0"), vec![Risk::MaxBytes(0)]),
            (Some("delete"), set(policy, "compact,delete"), vec![Risk::Compaction]),
            (Some("compact"), set(ms, "5000"), vec![]),
            (Some("compact"), set(policy, "delete"), vec![Risk::MaxAge(9_000_000)]),
            (None, set(ms, "5000"), vec![Risk::MaxAge(5_000)]),
            (None, set(policy, "delete"), vec![Risk::Unknown(ms)]),
            (None, ConfigChange::Delete(bytes.to_owned()), vec![Risk::Unknown(bytes)]),
        ] {
            let settings = old_policy.map(|it| vec![entry(policy, it), entry(ms, "9000000"), entry(bytes, "-1")]);
            assert_eq!(risks(&settings.unwrap_or_default(), std::slice::from_ref(&change)), expected, "{change:?}");
        }
    }
}
