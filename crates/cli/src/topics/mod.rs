//! `raftsman topics`: lists and recovers deleted topics. `actions` has the other actions.

pub mod actions;
pub mod lookup;
mod storage;
mod trim;

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::Format;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{Table, TableStyle, describe_unserved};
use raftsman_cli_support::output::say;
use raftsman_client::{Client, NewTopic};
use raftsman_metadata::TopicSource;
use raftsman_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
};
use raftsman_types::{TopicId, TopicPartition, Uuid, WallTime};
use serde_json::{Value, json};

use crate::units::span;

const DESCRIBE_CONFIGS_VERSION: i16 = 4;
/// How long the brokers may take to open the replicas.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  raftsman topics create orders -p 6 -r 3
  raftsman topics list --json
  raftsman topics describe orders
  raftsman topics alter orders -c retention.ms=7d
  raftsman topics trim orders --before -1d --dry-run
  raftsman topics delete orders
  raftsman topics undelete orders")]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    format: Format,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

#[derive(Debug, Subcommand)]
enum Action {
    #[command(flatten)]
    Live(crate::topics::actions::Action),
    /// List the deleted topics that can be recovered.
    Deleted,
    /// Recover a deleted topic with its records and settings.
    Undelete {
        /// Name of the deleted topic.
        name: String,
        /// Recover the topic under this name, for example because the original name is in use.
        #[arg(long = "as", value_name = "NEW_NAME")]
        new_name: Option<String>,
        /// Topic ID, if several deleted topics had the same name.
        #[arg(long, value_name = "ID", allow_hyphen_values = true)]
        topic_id: Option<String>,
    },
}

struct DeletedTopic {
    id: TopicId,
    name: String,
    partitions: i32,
    /// The number of partitions whose records no broker has in full.
    lost: i32,
    deleted_ms: i64,
    expires_ms: i64,
}

pub fn run(Arguments { action, format, cluster }: &Arguments) -> Result<ExitCode, Failure> {
    let target = cluster.resolve()?;
    target.connection.bootstrap_server()?;
    if let Action::Live(action) = action {
        return crate::topics::actions::run(action, &target, *format).map(|()| ExitCode::SUCCESS);
    }
    target.connection.run("admin", async |client| {
        let deleted = deleted_topics(&client).await?;
        match action {
            Action::Undelete { name, new_name, topic_id } => {
                let topic = choose(&deleted, name, topic_id.as_deref())?;
                undelete(&client, topic, new_name.as_ref().unwrap_or(name), *format).await?;
            }
            _ if format.json => say!("{}", deleted.iter().map(to_json).collect::<Value>()),
            _ if deleted.is_empty() => say!("There is no deleted topic that can be brought back."),
            _ => table(deleted.iter()).print(),
        }
        Ok(ExitCode::SUCCESS)
    })
}

fn to_json(topic: &DeletedTopic) -> Value {
    json!({
        "topic": topic.name,
        "id": topic.id.to_string(),
        "partition_count": topic.partitions,
        "lost_partitions": topic.lost,
        "deleted_ms": topic.deleted_ms,
        "expires_ms": topic.expires_ms,
    })
}

/// The deleted topics that the user may see, the last deletion first.
async fn deleted_topics(client: &Client) -> Result<Vec<DeletedTopic>, Failure> {
    let resource_type = TopicSource::DELETED_TOPICS_RESOURCE_TYPE;
    let resources = vec![DescribeConfigsResource { resource_type, ..Default::default() }];
    let request = DescribeConfigsRequest { resources, ..Default::default() };
    let response = client.any_connection().await?.request(&request, DESCRIBE_CONFIGS_VERSION).await?;
    let result = response.results.first().filter(|result| result.error_code == 0);
    let topics: Option<Vec<_>> = result.and_then(|result| result.configs.iter().map(parse).collect());
    let unsupported = "the broker keeps no deleted topics: it is Apache Kafka, or another release of Raftsman";
    let mut topics = topics.ok_or_else(|| Failure::Message(unsupported.to_owned()))?;
    topics.sort_by_key(|topic| std::cmp::Reverse(topic.deleted_ms));
    Ok(topics)
}

fn parse(entry: &DescribeConfigsResourceResult) -> Option<DeletedTopic> {
    let mut words = entry.value.as_ref()?.split(' ');
    Some(DeletedTopic {
        id: TopicId(entry.name.parse::<Uuid>().ok()?),
        name: words.next()?.to_owned(),
        partitions: words.next()?.parse().ok()?,
        lost: words.next()?.parse().ok()?,
        deleted_ms: words.next()?.parse().ok()?,
        expires_ms: words.next()?.parse().ok()?,
    })
}

fn table<'a>(topics: impl Iterator<Item = &'a DeletedTopic>) -> Table {
    let now_ms = WallTime::from(SystemTime::now()).0;
    let titles = ["TOPIC", "TOPIC-ID", "PARTITIONS", "DELETED", "KEPT-FOR", "RECORDS"];
    let mut table = Table::new(TableStyle::Blanks, &titles.map(|title| (title, 0)));
    for topic in topics {
        table.push([
            topic.name.clone(),
            topic.id.to_string(),
            topic.partitions.to_string(),
            format!("{} ago", span(now_ms.saturating_sub(topic.deleted_ms))),
            span(topic.expires_ms.saturating_sub(now_ms)),
            if topic.lost == 0 {
                "complete".to_owned()
            } else {
                format!("gone in {} of {} partitions", topic.lost, topic.partitions)
            },
        ]);
    }
    table
}

/// Chooses the deleted topic to recover. Never guesses if several have the name, because the most recent one may be an
/// empty topic that a client's request created automatically.
fn choose<'a>(deleted: &'a [DeletedTopic], name: &str, id: Option<&str>) -> Result<&'a DeletedTopic, Failure> {
    let is_meant = |topic: &&DeletedTopic| topic.name == name && id.is_none_or(|id| topic.id.to_string() == id);
    match deleted.iter().filter(is_meant).collect::<Vec<_>>()[..] {
        [only] => Ok(only),
        [] => Err(Failure::Message(format!(
            "no deleted topic {name}{} can be recovered; `raftsman topics deleted` lists those that can. They are \
             kept for deleted.topic.retention.ms, once raftsman.metadata.version is 2. If there is a backup, use \
             raftsman restore",
            id.map(|id| format!(" with the id {id}")).unwrap_or_default()
        ))),
        ref several => {
            let lines = table(several.iter().copied()).lines().join("\n");
            Err(Failure::Message(format!(
                "several deleted topics had the name {name}: choose one with --topic-id\n{lines}"
            )))
        }
    }
}

async fn undelete(client: &Client, topic: &DeletedTopic, name: &str, format: Format) -> Result<(), Failure> {
    let configs: BTreeMap<_, _> = TopicSource::Deleted(topic.id).to_entries().into_iter().collect();
    client.create_topic(&NewTopic { name: name.to_owned(), configs, ..NewTopic::default() }, false).await?;
    // A broker may have just removed the topic's files. It then does not serve the partition, not even as an empty one.
    let partitions = (0..topic.partitions).map(|partition| TopicPartition { topic: name.into(), partition });
    if let Some(unserved) = describe_unserved(&client.unserved_partitions(partitions, WAIT_TIMEOUT).await) {
        return Err(Failure::Message(format!(
            "topic {name} exists again, but no broker serves {unserved}. `raftsman health` shows whether a disk \
             is unreadable. Those that stay without a leader have lost their \
             records: kafka-topics --describe --unavailable-partitions shows them"
        )));
    }
    if format.json {
        format.done("Undeleted", "topic", name);
        return Ok(());
    }
    say!("Topic {name} is back, with {} partitions.", topic.partitions);
    Ok(())
}
