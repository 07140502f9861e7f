//! `raftsman verify`: scrubs all replicas of some topics now, and compares them with each other.
//!
//! The command keeps all state, so the brokers stop reading when it ends. Reading order: `replica`,
//! `broker`, `comparison`, `bounds`, `live_keys`, `partition`, `report`.

mod bounds;
mod broker;
mod comparison;
mod live_keys;
mod partition;
mod progress;
mod replica;
mod report;

use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{count, say};
use raftsman_client::{Client, Metadata};
use raftsman_types::{ErrorCode, TopicIdPartition};

use broker::Round;
use partition::PartitionCheck;
use progress::Progress;
use replica::ReplicaCheck;
use report::Report;

#[derive(Debug, Args)]
#[command(
    after_help = "Exits with 0 only if every replica was read, is intact or repaired, and agrees with the others."
)]
pub struct Arguments {
    #[command(flatten)]
    target: ClusterArguments,
    /// Verify only these topics, instead of the whole cluster.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',')]
    topic: Vec<String>,
    /// Limit on each broker's read rate, such as 50MB. At least 1MB. The default is no limit.
    #[arg(long, value_name = "RATE", value_parser = crate::units::rate)]
    throttle: Option<i64>,
    /// How long to wait for a broker or a repair that makes no progress, in milliseconds.
    #[arg(long, default_value_t = 60_000, value_name = "MS")]
    timeout_ms: u32,
    /// How many keys of a compacted partition to compare in one pass. Each takes about 60 bytes per replica.
    #[arg(long, default_value = "500000", value_name = "COUNT")]
    max_keys: NonZeroUsize,
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let connection = arguments.target.resolve()?.connection;
    let flags = crate::health::connection_flags(connection.bootstrap_server()?, connection.command_config.as_deref());
    let report = connection.run("raftsman-verify", async |client| verify(&client, arguments, &flags).await)?;
    report.notes.iter().chain(&report.problems).for_each(|line| say!("{line}"));
    say!("{}", if report.problems.is_empty() { "OK" } else { "NOT OK" });
    Ok(if report.problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn verify(client: &Client, arguments: &Arguments, connection_flags: &str) -> Result<Report, Failure> {
    let metadata = client.describe_topics(None).await?;
    let mut replicas = select(&metadata, &arguments.topic)?;
    let has_names = !arguments.topic.is_empty();
    let hidden = if has_names { 0 } else { client.describe_integrity(None, true).await?.hidden_topics };
    for replica in replicas.iter_mut().filter(|replica| !metadata.brokers.contains_key(&replica.node_id)) {
        replica.give_up(Some("the broker is down"));
    }
    let (progress, timeout) = (Progress::default(), Duration::from_millis(arguments.timeout_ms.into()));
    let failed_brokers = Default::default();
    let round = Round { client, throttle: arguments.throttle, timeout, progress: &progress, failed_brokers };
    progress.expect(replicas.len(), 0);
    round.describe(replicas.iter_mut().collect()).await;
    replicas.chunk_by_mut(|a, b| a.at == b.at).for_each(comparison::plan);
    progress.expect(replicas.len(), replicas.iter().map(|replica| replica.total.size_bytes.unsigned_abs()).sum());
    round.read(replicas.iter_mut().collect()).await;
    let mut partitions = Vec::from_iter(replicas.chunk_by_mut(|a, b| a.at == b.at).map(PartitionCheck::new));
    partition::compare_bounds(&round, &mut partitions).await;
    // One partition at a time, so that the limit on keys bounds the memory.
    for partition in &mut partitions {
        partition.compare_keys(&round, arguments.max_keys.get()).await;
    }
    progress.end();
    // A topic that was deleted during the check is not a failure, unless the user named it. If this request fails, all
    // replicas are reported.
    if let Ok(current) = client.describe_topics(None).await {
        let exists = |it: &ReplicaCheck| current.topics.get(&it.topic).is_some_and(|topic| topic.id == it.at.topic_id);
        partitions.retain(|partition| has_names || exists(&partition.replicas[0]));
    }
    let mut report = Report::of(&partitions, connection_flags);
    let hidden = (hidden > 0).then(|| count(hidden as usize, "topic"));
    report.problems.extend(hidden.map(|topics| format!("Not checked: {topics} without the permission Describe")));
    Ok(report)
}

/// The replicas of the named topics, or of all topics, ordered by partition.
fn select(metadata: &Metadata, names: &[String]) -> Result<Vec<ReplicaCheck>, Failure> {
    if let Some(name) = names.iter().find(|name| !metadata.topics.contains_key(name.as_str())) {
        return Err(Failure::Message(format!(
            "Topic {name} does not exist, or you lack the permission Describe on it."
        )));
    }
    let mut replicas = Vec::new();
    for (name, topic) in
        metadata.topics.iter().filter(|(name, _)| names.is_empty() || names.iter().any(|it| **it == ***name))
    {
        if topic.error != ErrorCode::None {
            return Err(Failure::Message(format!("Cannot describe topic {name}: {}", topic.error)));
        }
        for partition in &topic.partitions {
            let at = TopicIdPartition { topic_id: topic.id, partition: partition.index };
            replicas.extend(partition.replicas.iter().map(|node_id| ReplicaCheck::new(at, name.clone(), *node_id)));
        }
    }
    replicas.sort_by_key(|replica| (replica.topic.clone(), replica.at.partition, replica.node_id));
    Ok(replicas)
}
