//! `raftsman queues`. A queue is a share group with its settings and topics. The code that this command shares with the
//! console is in the crate `queues`.

mod alter;
mod create;
mod delete;
mod lookup;
mod permissions;
mod purge;
mod redrive;
mod report;
mod topic_changes;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::Format;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_client::Client;

use crate::denial::explained;
use permissions::Names;

#[derive(Debug, Args)]
#[command(
    after_help = "The queue NAME consists of the topic NAME, the share group NAME and the dead-letter topic dlq.NAME.

Any producer adds jobs to the topic. A worker is a share consumer (KafkaShareConsumer in Java,
ShareConsumer in confluent-kafka) that subscribes to the topic, with these properties:
  group.id=NAME
  share.acknowledgement.mode=explicit
  max.poll.records=1      (or as many jobs as it can finish within one job timeout)
  share.acquire.mode=record_limit      (only in Java, which otherwise gets jobs and a job timeout from each broker)
It acknowledges each job with ACCEPT, with RELEASE to retry it, or with REJECT to fail it.

Examples:
  raftsman queues create emails --attempts 3 --backoff 10s --job-timeout 5m --max-delay 7d
  echo welcome | raftsman produce emails
  echo reminder | raftsman produce emails --delay 2h
  raftsman queues describe emails
  raftsman consume dlq.emails
  raftsman queues redrive emails
  raftsman queues alter emails --attempts 5
  raftsman queues purge emails --dead-letters"
)]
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
    /// Create a queue with retries and a dead-letter topic.
    Create(create::Create),
    /// List queues, with their unfinished jobs and the dead letters that were not redriven.
    #[command(alias = "ls")]
    List,
    /// Show a queue's jobs, workers and settings.
    Describe { queue: String },
    /// Add the jobs that have failed since the last redrive to the queue again.
    Redrive(redrive::Redrive),
    /// Change a queue's settings, while its workers run.
    Alter(alter::Alter),
    /// Discard a queue's unfinished jobs or its dead letters. The topics keep their records.
    Purge(purge::Purge),
    /// Delete a queue with its jobs and dead letters.
    Delete(delete::Delete),
}

pub fn run(Arguments { action, format, cluster }: &Arguments) -> Result<ExitCode, Failure> {
    let target = cluster.resolve()?;
    block_on(async {
        let client = &target.admin_for(matches!(action, Action::List | Action::Describe { .. })).await?;
        let outcome = perform(client, action, target.connection.bootstrap_server()?, *format).await;
        match Names::of(action) {
            Some(names) => explained(client, &names.needs(action), outcome).await,
            None => outcome,
        }
    })
}

async fn perform(client: &Client, action: &Action, servers: &str, format: Format) -> Result<ExitCode, Failure> {
    match action {
        Action::Create(arguments) => create::create(client, arguments, format).await?,
        Action::List => report::list(client, format).await?,
        Action::Describe { queue } => report::describe(client, queue, format).await?,
        Action::Redrive(arguments) => return redrive::redrive(client, arguments, format).await,
        Action::Alter(arguments) => alter::alter(client, arguments, format).await?,
        Action::Purge(arguments) => purge::purge(client, arguments, servers, format).await?,
        Action::Delete(arguments) => delete::delete(client, arguments, servers, format).await?,
    }
    Ok(ExitCode::SUCCESS)
}
