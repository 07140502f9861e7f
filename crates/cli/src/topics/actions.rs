//! `raftsman topics`, except for the actions on deleted topics.

use std::collections::BTreeSet;

use clap::{ArgGroup, Args, Subcommand};
use raftsman_changes::retention::losses;
use raftsman_changes::topics::{LogRanges, check_not_recreated, is_internal};
use raftsman_cli_support::addressing::Target;
use raftsman_cli_support::dialog::{Format, confirm};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::{Client, ConfigChange, ConfigSource, NewTopic, TopicMetadata};
use raftsman_metadata::{Operation, Resource};
use raftsman_settings::TopicConfig;
use raftsman_settings::syntax::similar;
use raftsman_types::{ErrorCode, TopicPartition};
use serde_json::{Value, json};

use super::lookup::{find_topic, resource};
use super::storage::add_storage;
use super::trim::{Trim, trim};
use crate::denial::{Need, explained};
use crate::position::now_ms;
use crate::units::per_second;
use crate::units::setting_with_units;

const SUMMARY: [&str; 5] = ["TOPIC", "PARTITION-COUNT", "REPLICATION-FACTOR", "UNDER-REPLICATED", "OFFLINE"];

#[derive(Debug, Subcommand)]
pub enum Action {
    /// List topics.
    #[command(alias = "ls")]
    List {
        /// Include internal topics.
        #[arg(short, long)]
        all: bool,
    },
    /// Create topics.
    Create(Create),
    /// Show a topic's partitions, offsets and settings.
    Describe {
        topic: String,
        /// Include settings that have their default values.
        #[arg(short, long)]
        all: bool,
    },
    /// Change a topic's settings, or add partitions.
    Alter(Alter),
    /// Delete the oldest records of a topic, or all of them.
    Trim(Trim),
    /// Delete topics.
    Delete {
        #[arg(required = true, value_name = "TOPIC")]
        topics: Vec<String>,
        /// Also delete internal topics, and with them all committed offsets, transactions or schemas.
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub struct Create {
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    /// Number of partitions. By default, the cluster's num.partitions.
    #[arg(short, long, value_name = "COUNT")]
    partitions: Option<i32>,
    /// Number of replicas. By default, the cluster's default.replication.factor.
    #[arg(short, long, alias = "replicas", value_name = "COUNT")]
    replication_factor: Option<i16>,
    /// A topic setting, such as cleanup.policy=compact or retention.ms=7d; may be repeated.
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = setting_with_units)]
    config: Vec<(String, String)>,
    /// Succeed if the topic exists, and leave it unchanged.
    #[arg(long)]
    if_not_exists: bool,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true))]
pub struct Alter {
    topic: String,
    /// The new number of partitions, which can only grow.
    #[arg(short, long, value_name = "COUNT", group = "change")]
    partitions: Option<i32>,
    /// Set a topic setting; may be repeated.
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = setting_with_units, group = "change")]
    config: Vec<(String, String)>,
    /// Return a setting to its default; may be repeated.
    #[arg(long, value_name = "KEY", group = "change")]
    delete_config: Vec<String>,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub fn run(action: &Action, target: &Target, format: Format) -> Result<(), Failure> {
    block_on(async {
        let client = &target.admin_for(matches!(action, Action::List { .. } | Action::Describe { .. })).await?;
        let servers = target.connection.bootstrap_server()?;
        let outcome = match action {
            Action::List { all } => list(client, *all, format).await,
            Action::Create(arguments) => create(client, arguments, format).await,
            Action::Describe { topic, all } => describe(client, topic, *all, format).await,
            Action::Alter(arguments) => alter(client, arguments, servers, format).await,
            Action::Trim(arguments) => trim(client, arguments, servers, format).await,
            Action::Delete { topics, force, yes } => {
                let question = format!("Delete {} with all records from {servers}", topics.join(", "));
                delete(client, topics, *force, || confirm(*yes, &question), format).await
            }
        };
        explained(client, &action.needs(), outcome).await
    })
}

impl Action {
    fn needs(&self) -> Vec<Need<'_>> {
        let (operations, topics) = match self {
            Action::List { .. } => return Vec::new(),
            Action::Create(arguments) => (vec![Operation::Create], &arguments.topics[..]),
            Action::Describe { topic, .. } => (vec![Operation::Describe], std::slice::from_ref(topic)),
            Action::Alter(Alter { topic, partitions, config, delete_config, .. }) => {
                let of_settings = (config.len() + delete_config.len() > 0).then_some(Operation::AlterConfigs);
                let of_topic = if partitions.is_some() { Operation::Alter } else { Operation::Describe };
                (of_settings.into_iter().chain([of_topic]).collect(), std::slice::from_ref(topic))
            }
            Action::Trim(arguments) => (arguments.operations(), std::slice::from_ref(&arguments.topic)),
            Action::Delete { topics, .. } => (vec![Operation::Delete], &topics[..]),
        };
        topics
            .iter()
            .flat_map(|topic| operations.iter().map(|operation| (*operation, Resource::Topic(topic))))
            .collect()
    }
}

async fn delete(
    client: &Client,
    topics: &[String],
    includes_internal: bool,
    confirm: impl FnOnce() -> Result<(), Failure>,
    format: Format,
) -> Result<(), Failure> {
    let mut confirmed = Vec::new();
    for topic in topics {
        let found = find_topic(client, topic).await?;
        if is_internal(topic) && !includes_internal {
            return Err(Failure::Message(format!(
                "{topic} is an internal topic, in which the cluster keeps its own state, so nothing was deleted. To \
                 remove a group or a subject, use `raftsman groups delete` or `raftsman schemas delete`. --force \
                 deletes the topic anyway"
            )));
        }
        confirmed.push((topic, found));
    }
    confirm()?;
    for (topic, found) in confirmed {
        check_not_recreated(client, topic, found.id, "it was not deleted").await?;
        client.delete_topic(topic).await?;
        format.done("Deleted", "topic", topic);
    }
    Ok(())
}

fn summary(name: &str, topic: &TopicMetadata) -> Value {
    json!({
        "topic": name,
        "id": topic.id.to_string(),
        "partition_count": topic.partitions.len(),
        "replication_factor": topic.partitions.iter().map(|it| it.replicas.len()).min(),
        "under_replicated": topic.partitions.iter().filter(|it| it.isr.len() < it.replicas.len()).count(),
        "offline": topic.partitions.iter().filter(|it| it.leader.is_none()).count(),
    })
}

async fn list(client: &Client, shows_all: bool, format: Format) -> Result<(), Failure> {
    let mut topics = client.describe_topics(None).await?.topics;
    topics.retain(|name, _| shows_all || !is_internal(name));
    format.rows(&SUMMARY, &Vec::from_iter(topics.iter().map(|(name, topic)| summary(name, topic))));
    Ok(())
}

async fn create(client: &Client, arguments: &Create, format: Format) -> Result<(), Failure> {
    for name in &arguments.topics {
        let topic = NewTopic {
            name: name.clone(),
            partitions: arguments.partitions,
            replication_factor: arguments.replication_factor,
            configs: arguments.config.iter().cloned().collect(),
            ..NewTopic::default()
        };
        let result = match client.create_topic(&topic, false).await {
            Err(error) if arguments.if_not_exists && error.code() == Some(ErrorCode::TopicAlreadyExists) => "Kept",
            Err(error) if error.code() == Some(ErrorCode::InvalidReplicationFactor) => {
                let brokers = count(client.metadata().brokers.len(), "running broker");
                return Err(Failure::Message(format!(
                    "{error}\nEach replica needs its own broker. The cluster has {brokers}."
                )));
            }
            created => created.map(|()| "Created")?,
        };
        format.done(result, "topic", name);
    }
    Ok(())
}

async fn describe(client: &Client, name: &str, shows_all: bool, format: Format) -> Result<(), Failure> {
    let topic = find_topic(client, name).await?;
    let at = |partition| TopicPartition { topic: name.into(), partition };
    let ranges = LogRanges::ask(client, topic.partitions.iter().map(|it| at(it.index)).collect()).await?;
    let in_sync = BTreeSet::from_iter(topic.partitions.iter().flat_map(|partition| partition.isr.clone()));
    let traffic = client.traffic(&Vec::from_iter(in_sync), Some(name), 0).await;
    let sums = traffic.partitions();
    let partitions = topic.partitions.iter().map(|partition| {
        let is_known = traffic.periods(&partition.isr) > 0;
        let rates = is_known.then(|| sums.get(&at(partition.index)).cloned().unwrap_or_default());
        let (written, read) = rates.map(|rates| (rates.written, rates.read)).unzip();
        json!({
            "partition": partition.index,
            "leader": partition.leader,
            "replicas": partition.replicas,
            "isr": partition.isr,
            "start_offset": ranges.starts.get(&at(partition.index)),
            "end_offset": ranges.ends.get(&at(partition.index)),
            "in": written.map(per_second),
            "out": read.map(per_second),
            "in_bytes_per_second": written,
            "out_bytes_per_second": read,
        })
    });
    let mut described = summary(name, &topic);
    described["partitions"] = partitions.collect();
    let settings = client.describe_configs(&resource(name)).await;
    add_storage(client, name, &topic, settings.as_deref().unwrap_or_default(), &mut described).await;
    let (entries, failure) = match settings {
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
            complain!("WARN the settings are not shown, because they need the permission DescribeConfigs");
            (None, None)
        }
        Err(error) => (None, Some(Failure::Message(format!("the settings are unknown: {error}")))),
        Ok(entries) => (Some(entries), None),
    };
    described["settings"] = entries.map_or(Value::Null, |entries| {
        let shown = entries.into_iter().filter(|entry| shows_all || entry.source != ConfigSource::DEFAULT);
        shown.map(|it| json!({ "setting": it.name, "value": it.value, "source": it.source.name() })).collect()
    });
    let sections = [
        ("partitions", &["PARTITION", "LEADER", "REPLICAS", "ISR", "START-OFFSET", "END-OFFSET", "IN", "OUT"][..]),
        ("settings", &["SETTING", "VALUE", "SOURCE"]),
    ];
    format.sections(&described, &[&SUMMARY[..], &["SIZE", "RETENTION"]].concat(), &sections);
    ranges.check_complete()?;
    failure.map_or(Ok(()), Err)
}

/// Brokers accept the deletion of any name. A setting of a vendor or a plugin is known if the topic has it.
async fn check_deleted_settings(client: &Client, topic: &str, deleted: &[String]) -> Result<(), Failure> {
    for name in deleted.iter().filter(|name| TopicConfig::key(name).is_none()) {
        if client.describe_configs(&resource(topic)).await?.iter().all(|entry| entry.name != *name) {
            let meant = similar(name, TopicConfig::KEYS.iter().map(|key| key.name));
            let tip = meant.map(|meant| format!("; did you mean {meant}?")).unwrap_or_default();
            return Err(Failure::Usage(format!("{name} is not a known topic setting{tip}")));
        }
    }
    Ok(())
}

async fn alter(client: &Client, arguments: &Alter, servers: &str, format: Format) -> Result<(), Failure> {
    let name = &arguments.topic;
    let found = find_topic(client, name).await?;
    let present = i32::try_from(found.partitions.len()).unwrap_or(i32::MAX);
    check_deleted_settings(client, name, &arguments.delete_config).await?;
    let count = arguments.partitions.unwrap_or(present);
    if count < present {
        return Err(Failure::Usage(format!("topic {name} has {present} partitions, and their number can only grow")));
    }
    if count > present {
        confirm(arguments.yes, &format!("Keys will map to other partitions. Add partitions to {name} on {servers}"))?;
    }
    let set = arguments.config.iter().map(|(key, value)| ConfigChange::Set(key.clone(), value.clone()));
    let changes = Vec::from_iter(set.chain(arguments.delete_config.iter().cloned().map(ConfigChange::Delete)));
    let losses = losses(client, (name, &found), &changes, now_ms()).await;
    if !losses.is_empty() {
        losses.iter().for_each(|loss| complain!("{loss}"));
        confirm(arguments.yes, &format!("This can delete records. Change the settings of {name} on {servers}"))?;
    }
    check_not_recreated(client, name, found.id, "nothing was changed").await?;
    if !changes.is_empty() {
        client.alter_configs(&resource(name), &changes).await?;
    }
    if count > present {
        let done = if changes.is_empty() { "" } else { "the settings were changed, but " };
        let added = client.create_partitions(name, count).await;
        added.map_err(|error| Failure::Message(format!("{done}adding partitions failed: {error}")))?;
    }
    format.done("Altered", "topic", name);
    Ok(())
}
