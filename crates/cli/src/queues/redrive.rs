//! `raftsman queues redrive`.

use std::io::{IsTerminal, stderr};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use raftsman_cli_support::dialog::{Format, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count, say};
use raftsman_cli_support::signals::EndSignals;
use raftsman_client::Client;
use raftsman_queues::{Queue, RedriveOptions, Selection, Tally};
use serde_json::json;

use super::lookup::{find, no_such_job, one_job, other_users};
use crate::status_line::StatusLine;

/// How often the progress is printed without a terminal.
const LOG_INTERVAL: Duration = Duration::from_secs(5);
/// How long the search for other readers may delay a redrive.
const READERS_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
#[command(
    after_help = "Each job returns to the end of its partition, with all attempts. Every group that reads the topic
gets it again. The dead letters stay in their topic, and the group QUEUE.redrive records which were
redriven. Transactions add each job once, even if the command is killed or runs twice at the same time.
If your permissions or the group's isolation level rule them out, that can repeat up to 100 jobs."
)]
pub struct Redrive {
    pub(super) queue: String,
    /// Redrive at most this many jobs.
    #[arg(short = 'n', long, value_name = "COUNT")]
    max_jobs: Option<usize>,
    /// Redrive only the dead letter at this position of the dead-letter topic.
    #[arg(long, value_name = "PARTITION:OFFSET", value_parser = one_job)]
    job: Option<Selection>,
    /// Only count the jobs.
    #[arg(long)]
    dry_run: bool,
    /// Use no transactions, for example while their coordinator is unavailable.
    #[arg(long)]
    no_transactions: bool,
}

pub async fn redrive(client: &Client, arguments: &Redrive, format: Format) -> Result<ExitCode, Failure> {
    let name = &arguments.queue;
    let queue = &find(client, name).await?;
    let options = RedriveOptions {
        selection: arguments.job.clone(),
        max_jobs: arguments.max_jobs,
        is_dry_run: arguments.dry_run,
        without_transactions: arguments.no_transactions.then(|| "--no-transactions is set".to_owned()),
    };
    let mut run = raftsman_queues::Redrive::new(client, queue, options).await?;
    if run.remaining() > 0 {
        warn_of_readers(client, queue).await;
    }
    let signals = EndSignals::listen()?;
    let outcome = run_to_end(&mut run, &signals).await;
    let Tally { redriven, skipped, .. } = run.tally;
    if format.json {
        say!("{}", json!({ "queue": name, "jobs": redriven, "skipped": skipped, "dry_run": arguments.dry_run }));
    } else {
        say!("{} {} to {name}.", if arguments.dry_run { "Would redrive" } else { "Redrove" }, count(redriven, "job"));
    }
    outcome?;
    if let Some(code) = signals.exit_code().filter(|_| run.remaining() > 0) {
        complain!(
            "Interrupted with {} left; repeat the command to continue.",
            count(run.remaining() as usize, "dead letter")
        );
        return Ok(code);
    }
    match skipped {
        0 if redriven == 0 && arguments.job.is_some() => Err(no_such_job()),
        0 => Ok(ExitCode::SUCCESS),
        _ => Err(Failure::Message(format!("{} cannot be redriven", count(skipped, "dead letter")))),
    }
}

async fn run_to_end(run: &mut raftsman_queues::Redrive<'_>, signals: &EndSignals) -> Result<(), Failure> {
    let mut progress = StatusLine::on_stderr(true);
    let mut logged = Instant::now();
    while signals.exit_code().is_none() {
        let has_more = run.step().await;
        for warning in run.tally.warnings.drain(..) {
            complain!("WARN {}", printable(&warning));
        }
        if !has_more? {
            break;
        }
        let waiting = if run.is_waiting() { "; waiting for another redrive" } else { "" };
        let status = || format!("{} redriven, {} left{waiting}", count(run.tally.redriven, "job"), run.remaining());
        progress.show(status);
        if logged.elapsed() >= LOG_INTERVAL && !stderr().is_terminal() {
            complain!("{}", status());
            logged = Instant::now();
        }
    }
    Ok(run.finish().await?)
}

async fn warn_of_readers(client: &Client, queue: &Queue) {
    let Ok(Ok(users)) = tokio::time::timeout(READERS_TIMEOUT, other_users(client, queue)).await else {
        return complain!("WARN any other group that reads the queue's topic gets the jobs again");
    };
    for (topic, group) in queue.topics().into_iter().filter_map(|topic| users.get_key_value(topic)) {
        complain!("WARN group {} also reads {topic}, and gets the jobs again", printable(group));
    }
}
