//! `raftsman queues purge`. It moves only the queue's own offsets, so other readers of the topics lose nothing.

use std::collections::BTreeMap;

use clap::Args;
use raftsman_changes::groups::check_inactive;
use raftsman_cli_support::dialog::{Format, confirm};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{count, say};
use raftsman_client::Client;
use raftsman_queues::{DeadLetters, Selection, Status, log_ranges};
use serde_json::json;

use super::lookup::{find, no_such_job, one_job};

/// Limits how long counting delays the confirmation prompt if there are very many dead letters.
const MAX_COUNT_READS: usize = 400;

#[derive(Debug, Args)]
#[command(
    after_help = "Unfinished jobs include those that are scheduled or wait for a retry. Stop the workers before you
discard them. Dead letters can be discarded at any time."
)]
pub struct Purge {
    pub(super) queue: String,
    /// Discard the dead letters instead of the unfinished jobs.
    #[arg(long)]
    pub(super) dead_letters: bool,
    /// Discard only the dead letter at this position of the dead-letter topic.
    #[arg(long, value_name = "PARTITION:OFFSET", value_parser = one_job, requires = "dead_letters")]
    job: Option<Selection>,
    /// Only count the jobs.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl Purge {
    fn describe(&self, jobs: i64) -> String {
        let noun = if self.dead_letters { "dead letter" } else { "unfinished job" };
        format!("{} of {}", count(jobs as usize, noun), self.queue)
    }
}

/// Jobs that arrive while the confirmation prompt is shown are kept.
pub async fn purge(client: &Client, arguments: &Purge, servers: &str, format: Format) -> Result<(), Failure> {
    let name = &arguments.queue;
    let queue = find(client, name).await?;
    let ask = |jobs| confirm(arguments.yes, &format!("Discard {} in {servers}", arguments.describe(jobs)));
    let jobs = if arguments.dead_letters {
        let mut letters = DeadLetters::load(client, &queue).await?;
        let jobs = letters.count_own(client, &queue, arguments.job.as_ref(), MAX_COUNT_READS).await?;
        if jobs == 0 && arguments.job.is_some() {
            return Err(no_such_job());
        }
        if !arguments.dry_run {
            ask(jobs)?;
            letters.purge(client, arguments.job.as_ref()).await?;
        }
        jobs
    } else {
        let mut ends = BTreeMap::new();
        for topic in queue.topics() {
            ends.extend(log_ranges(client, topic).await?.into_iter().map(|(at, log)| (at, log.position(log.end))));
        }
        let status = Status::of(client, &queue).await;
        let jobs = status.json["unfinished"].as_i64().ok_or_else(|| Failure::Message(status.problems.join("; ")))?;
        if !arguments.dry_run {
            queue.group.iter().try_for_each(check_inactive)?;
            ask(jobs)?;
            client.write_share_offsets(name, ends, false).await?;
        }
        jobs
    };
    if format.json {
        say!("{}", json!({ "queue": name, "jobs": jobs, "dry_run": arguments.dry_run }));
    } else {
        say!("{} {}.", if arguments.dry_run { "Would purge" } else { "Purged" }, arguments.describe(jobs));
    }
    Ok(())
}
