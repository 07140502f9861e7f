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
use serde::{Deserialize, Serialize};

use super::undo_log::UndoLog;

/// How often the cluster is asked which moves are over.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long requests are retried while the cluster does not respond.
pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Topics whose settings are asked for at once.
const TOPICS_AT_ONCE: usize = 200;

/// The throttles that this command or a killed one has set, so that it can undo exactly those.
pub struct Throttles {
    changes: Changes,
    log: UndoLog,
}

#[derive(Default, Serialize, Deserialize)]
struct Changes {
    /// The replicas that were added, by topic and by the name of the list.
    replicas: BTreeMap<String, BTreeMap<String, BTreeSet<String>>>,
    /// The changed rates, by broker and by name.
    rates: BTreeMap<i32, BTreeMap<String, Rate>>,
}

#[derive(Serialize, Deserialize)]
struct Rate {
    before: Option<String>,
    /// Each value that was or was about to be set. Any other value is a later change by the operator.
    set: BTreeSet<String>,
}

impl Throttles {
    /// Takes over the throttles of a killed command, and with `from_running` also those of a running one.
    pub async fn open(client: &Client, from_running: bool) -> Result<Throttles, Failure> {
        let log = UndoLog::open(&client.describe_cluster().await?.cluster_id);
        let changes = if log.is_own() || from_running { log.read()? } else { Changes::default() };
        Ok(Throttles { changes, log })
    }

    pub fn is_empty(&self) -> bool {
        self.changes.replicas.is_empty() && self.changes.rates.is_empty()
    }

    /// Limits what each broker sends and receives for these partitions. `current` has their replicas now.
    pub async fn set(
        &mut self,
        client: &Client,
        wanted: &Assignment,
        current: &Assignment,
        rate: i64,
    ) -> Result<(), Failure> {
        let replicas = throttled_replicas(wanted, current);
        let known = settings_of(client, &Vec::from_iter(replicas.keys().copied())).await?;
        let mut alterations = Vec::new();
        for (topic, (leaders, followers)) in replicas {
            let mut changes = Vec::new();
            for (name, mut added) in [(LEADERS, leaders), (FOLLOWERS, followers)] {
                let before = listed(known.get(topic), name);
                added.retain(|replica| !before.contains(replica));
                if !added.is_empty() && !is_for_all(&before) {
                    let lists = self.changes.replicas.entry(topic.to_owned()).or_default();
                    lists.entry(name.to_owned()).or_default().extend(added.iter().cloned());
                    changes.push(ConfigChange::Set(name.to_owned(), [before, added].concat().join(",")));
                }
            }
            alterations.push((of(ResourceKind::Topic, topic), changes));
        }
        let live = client.metadata().brokers.keys().copied().collect::<BTreeSet<i32>>();
        let concerned: BTreeSet<i32> = wanted.values().chain(current.values()).flatten().copied().collect();
        for id in concerned.intersection(&live) {
            let broker = of(ResourceKind::Broker, &id.to_string());
            let entries = client.describe_configs(&broker).await?;
            for name in RATES {
                let (now, rates) = (own_value(&entries, name), self.changes.rates.entry(*id).or_default());
                rates.retain(|other, it| other != name || !it.is_replaced_by(now.as_ref()));
                let changed = rates.entry(name.to_owned()).or_insert(Rate { before: now, set: BTreeSet::new() });
                changed.set.insert(rate.to_string());
            }
            alterations.push((broker, RATES.map(|name| ConfigChange::Set(name.to_owned(), rate.to_string())).into()));
        }
        self.log.write(&self.changes)?;
        for (resource, changes) in alterations {
            alter(client, &resource, &changes).await?;
        }
        Ok(())
    }

    /// Removes the added replicas from the lists as they are now, and gives the brokers their earlier rates.
    pub async fn undo(&self, client: &Client) -> Result<(), Failure> {
        let change = |name: &str, value: Option<String>| match value {
            Some(value) => ConfigChange::Set(name.to_owned(), value),
            None => ConfigChange::Delete(name.to_owned()),
        };
        // A drained broker may have been unregistered since a killed command throttled it.
        let registered = if self.changes.rates.is_empty() { Vec::new() } else { client.registered_brokers().await? };
        for (id, rates) in self.changes.rates.iter().filter(|(id, _)| registered.iter().any(|it| it.node_id == **id)) {
            let broker = of(ResourceKind::Broker, &id.to_string());
            let entries = match client.describe_configs(&broker).await {
                Err(error) if is_down(&error) => Vec::new(),
                entries => entries?,
            };
            let kept = rates.iter().filter(|(name, rate)| !rate.is_replaced_by(own_value(&entries, name).as_ref()));
            let changes = Vec::from_iter(kept.map(|(name, rate)| change(name, rate.before.clone())));
            match alter(client, &broker, &changes).await {
                Err(error) if is_down(&error) => client.alter_configs_through(None, &broker, &changes).await?,
                altered => altered?,
            }
        }
        let topics = Vec::from_iter(self.changes.replicas.keys().map(String::as_str));
        for (topic, entries) in settings_of(client, &topics).await? {
            let changes = self.changes.replicas[topic].iter().map(|(name, added)| {
                let mut kept = listed(Some(&entries), name);
                kept.retain(|replica| !added.contains(replica));
                change(name, (!kept.is_empty()).then(|| kept.join(",")))
            });
            alter(client, &of(ResourceKind::Topic, topic), &Vec::from_iter(changes)).await?;
        }
        self.log.clear()
    }

    /// The topics that throttle individual followers, as reassignments do, apart from these changes.
    pub async fn other_topics(&self, client: &Client) -> Result<Vec<String>, Failure> {
        let metadata = client.describe_topics(None).await?;
        let mut settings = settings_of(client, &Vec::from_iter(metadata.topics.keys().map(|name| &**name))).await?;
        settings.retain(|topic, entries| {
            let added = self.changes.replicas.get(*topic).and_then(|lists| lists.get(FOLLOWERS));
            let followers = listed(Some(entries), FOLLOWERS);
            !is_for_all(&followers) && followers.iter().any(|follower| added.is_none_or(|it| !it.contains(follower)))
        });
        Ok(settings.into_keys().map(str::to_owned).collect())
    }
}

impl Rate {
    fn is_replaced_by(&self, now: Option<&String>) -> bool {
        now.is_some_and(|now| !self.set.contains(now))
    }
}

/// The value that is set for this very broker.
fn own_value(entries: &[ConfigEntry], name: &str) -> Option<String> {
    entries.iter().find(|it| it.name == name && it.source == ConfigSource::BROKER)?.value.clone()
}

/// The replicas in one of a topic's lists.
fn listed(settings: Option<&Vec<ConfigEntry>>, name: &str) -> Vec<String> {
    let list = settings.into_iter().flatten().find(|entry| entry.name == name).and_then(|entry| entry.value.as_deref());
    list.unwrap_or_default().split(',').map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

fn is_for_all(listed: &[String]) -> bool {
    listed.iter().any(|replica| replica == "*")
}

/// Changes settings, and repeats that while the outcome is unknown or no controller responds.
async fn alter(client: &Client, resource: &ConfigResource, changes: &[ConfigChange]) -> Result<(), ClientError> {
    if changes.is_empty() {
        return Ok(());
    }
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

/// Removes the throttles of individual replicas, as reassignments use them, also those that a killed command has left.
/// The brokers' rates go with them, unless a topic throttles all its replicas. Returns whether there were any.
pub async fn remove_leftovers(client: &Client) -> Result<bool, Failure> {
    let metadata = client.describe_topics(None).await?;
    let (mut found, mut needs_rates) = (false, false);
    for (topic, entries) in settings_of(client, &Vec::from_iter(metadata.topics.keys().map(|name| &**name))).await? {
        let mut changes = Vec::new();
        for name in [LEADERS, FOLLOWERS] {
            let replicas = listed(Some(&entries), name);
            needs_rates |= is_for_all(&replicas);
            if !replicas.is_empty() && !is_for_all(&replicas) {
                changes.push(ConfigChange::Delete(name.to_owned()));
            }
        }
        found |= !changes.is_empty();
        alter(client, &of(ResourceKind::Topic, topic), &changes).await?;
    }
    for id in metadata.brokers.keys().filter(|_| found && !needs_rates) {
        delete_on_broker(client, *id, &RATES).await?;
    }
    Ok(found)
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
