//! Replication throttles, set through topic and broker settings (KIP-73).

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use raftsman_cli_support::failure::Failure;
use raftsman_client::{Client, ClientError, ConfigChange, ConfigEntry, ConfigResource, ConfigSource, ResourceKind};
use raftsman_kafka_tools::reassign_partitions::plan::Plan as Assignment;
use raftsman_kafka_tools::reassign_partitions::throttle::{
    FOLLOWERS, LEADERS, RATES, delete_on_broker, is_down, throttled_replicas,
};
use raftsman_types::ErrorCode;

/// How often the cluster is asked which moves are over.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long requests are retried while the cluster does not respond.
pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Topics whose settings are asked for at once.
const TOPICS_AT_ONCE: usize = 200;

/// Limits what each broker sends and receives for these partitions. `current` has their replicas now.
pub async fn set(client: &Client, wanted: &Assignment, current: &Assignment, rate: i64) -> Result<(), Failure> {
    let replicas = throttled_replicas(wanted, current);
    let names: Vec<&str> = replicas.keys().copied().collect();
    let known = settings_of(client, &names).await?;
    for (topic, (leaders, followers)) in replicas {
        let entries = known.get(topic).map_or(&[][..], Vec::as_slice);
        let changes = [(LEADERS, leaders), (FOLLOWERS, followers)].into_iter().filter_map(|(name, listed)| {
            let before = entries.iter().find(|entry| entry.name == name).and_then(|entry| entry.value.as_deref());
            let listed = merged(before.unwrap_or_default(), &listed)?;
            Some(ConfigChange::Set(name.to_owned(), listed))
        });
        let changes: Vec<ConfigChange> = changes.collect();
        if !changes.is_empty() {
            alter(client, &of(ResourceKind::Topic, topic), &changes).await?;
        }
    }
    let live = client.metadata().brokers.keys().copied().collect::<BTreeSet<i32>>();
    let concerned: BTreeSet<i32> = wanted.values().chain(current.values()).flatten().copied().collect();
    for id in concerned.intersection(&live) {
        let changes = RATES.map(|name| ConfigChange::Set(name.to_owned(), rate.to_string()));
        alter(client, &of(ResourceKind::Broker, &id.to_string()), &changes).await?;
    }
    Ok(())
}

/// Changes settings, and repeats that while the outcome is unknown or no controller responds.
async fn alter(client: &Client, resource: &ConfigResource, changes: &[ConfigChange]) -> Result<(), ClientError> {
    let began = Instant::now();
    loop {
        match client.alter_configs(resource, changes).await {
            Err(ClientError::Server { code: ErrorCode::RequestTimedOut | ErrorCode::NotController, .. })
                if began.elapsed() < WAIT_TIMEOUT =>
            {
                tokio::time::sleep(LOOK_EVERY).await;
            }
            result => return result,
        }
    }
}

/// Returns the list `before` with the replicas in `more` added, or `None` if the list already covers all of them.
fn merged(before: &str, more: &[String]) -> Option<String> {
    let known: Vec<&str> = before.split(',').map(str::trim).filter(|replica| !replica.is_empty()).collect();
    let missing: Vec<&str> = more.iter().map(String::as_str).filter(|replica| !known.contains(replica)).collect();
    let is_complete = known.contains(&"*") || missing.is_empty();
    (!is_complete).then(|| [known, missing].concat().join(","))
}

/// Removes the throttles of individual brokers and replicas, including those that an earlier command has left behind.
/// Throttles for all brokers, and for all replicas of a topic (`*`), are kept, because they were not set for a
/// reassignment. Returns whether there were any throttles to remove.
pub async fn remove(client: &Client) -> Result<bool, Failure> {
    let metadata = client.describe_topics(None).await?;
    let mut found = false;
    for id in metadata.brokers.keys() {
        let resource = of(ResourceKind::Broker, &id.to_string());
        let entries = match client.describe_configs(&resource).await {
            Ok(entries) => entries,
            Err(error) if is_down(&error) => {
                delete_on_broker(client, *id, &RATES).await?;
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        let limited = |entry: &&ConfigEntry| entry.source == ConfigSource::BROKER && RATES.contains(&&*entry.name);
        match delete(client, &resource, entries.iter().filter(limited)).await {
            Err(Failure::Client(error)) if is_down(&error) => delete_on_broker(client, *id, &RATES).await?,
            deleted => found |= deleted?,
        }
    }
    let names: Vec<&str> = metadata.topics.keys().map(|name| &**name).collect();
    for (topic, entries) in settings_of(client, &names).await? {
        let limited = |entry: &&ConfigEntry| {
            let value = entry.value.as_deref().unwrap_or_default().trim();
            [LEADERS, FOLLOWERS].contains(&&*entry.name) && !["", "*"].contains(&value)
        };
        found |= delete(client, &of(ResourceKind::Topic, topic), entries.iter().filter(limited)).await?;
    }
    Ok(found)
}

async fn delete(
    client: &Client,
    resource: &ConfigResource,
    entries: impl Iterator<Item = &ConfigEntry>,
) -> Result<bool, Failure> {
    let changes: Vec<ConfigChange> = entries.map(|entry| ConfigChange::Delete(entry.name.clone())).collect();
    if !changes.is_empty() {
        alter(client, resource, &changes).await?;
    }
    Ok(!changes.is_empty())
}

/// The settings of topics by name. One that is deleted meanwhile is left out.
async fn settings_of<'a>(client: &Client, names: &[&'a str]) -> Result<BTreeMap<&'a str, Vec<ConfigEntry>>, Failure> {
    let mut settings = BTreeMap::new();
    for some in names.chunks(TOPICS_AT_ONCE) {
        match client.describe_topic_configs(some).await {
            Ok(found) => settings.extend(some.iter().copied().zip(found)),
            Err(_) => {
                for name in some {
                    let one = client.describe_configs(&of(ResourceKind::Topic, name)).await;
                    match one {
                        Ok(entries) => drop(settings.insert(*name, entries)),
                        Err(ClientError::Server {
                            code: raftsman_types::ErrorCode::UnknownTopicOrPartition, ..
                        }) => {}
                        Err(error) => return Err(error.into()),
                    }
                }
            }
        }
    }
    Ok(settings)
}

fn of(kind: ResourceKind, name: &str) -> ConfigResource {
    ConfigResource { kind, name: name.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_join_those_that_are_limited_already() {
        let more = ["0:1".to_owned(), "0:2".to_owned()];
        assert_eq!(merged("", &more).as_deref(), Some("0:1,0:2"));
        assert_eq!(merged("3:1, 0:1", &more).as_deref(), Some("3:1,0:1,0:2"));
        assert_eq!(merged("0:2,0:1", &more), None);
        assert_eq!(merged(" * ", &more), None);
    }
}
