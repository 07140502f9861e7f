//! `raftsman topics trim`, and the preview of what a lower retention deletes.

use clap::Args;
use raftsman_cli_support::dialog::{Format, confirm};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::{Client, OffsetAt, Offsets, ResetTo};
use raftsman_metadata::Operation;
use raftsman_schemas::readable::timestamp_text;
use serde_json::json;

use super::lookup::{LogRanges, check_not_recreated, cleanup_policy, find_partitions, find_topic, is_internal};
use crate::position::{now_ms, plan, position};

#[derive(Debug, Args)]
pub struct Trim {
    pub topic: String,
    /// Delete the records before this position: end, an offset (42), the last offsets of each partition (-5), an age
    /// (-2h, -7d), or a time (2025-05-17T08:30, in UTC unless it has a zone).
    #[arg(long, value_name = "POSITION", value_parser = past_position, allow_hyphen_values = true)]
    before: ResetTo,
    /// Trim only these partitions.
    #[arg(short, long, value_delimiter = ',')]
    partition: Vec<i32>,
    /// Only show what would be deleted.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl Trim {
    pub fn operations(&self) -> Vec<Operation> {
        let is_time = matches!(self.before, ResetTo::Log(OffsetAt::Time(_)));
        [Operation::Delete].into_iter().chain(is_time.then_some(Operation::Read)).collect()
    }
}

/// Rejects the typos that would delete far more than was meant.
fn past_position(text: &str) -> Result<ResetTo, &'static str> {
    match position(text)? {
        ResetTo::Log(OffsetAt::Time(time)) if time > now_ms() => {
            Err("this time is in the future; `end` deletes all records")
        }
        position => Ok(position),
    }
}

/// The first and the new first offset of each partition.
async fn new_starts(client: &Client, topic: &str, numbers: &[i32], before: ResetTo) -> Result<[Offsets; 2], Failure> {
    let partitions = find_partitions(client, topic, numbers).await?;
    if matches!(before, ResetTo::Offset(_)) && numbers.is_empty() && partitions.len() > 1 {
        let why = "each partition has its own offsets, so a number needs --partition. A Unix time begins with @";
        return Err(Failure::Usage(why.to_owned()));
    }
    let ranges = LogRanges::ask(client, partitions.clone()).await?;
    ranges.check_complete()?;
    let origin = if matches!(before, ResetTo::Shift(1..)) { &ranges.starts } else { &ranges.ends };
    let (plan, beyond) = plan(client, partitions, before, origin).await?;
    if let Some(why) = beyond {
        return Err(Failure::Message(format!("{why}. Nothing was deleted; `--before end` deletes all records")));
    }
    Ok([ranges.starts, plan.into_iter().map(|(at, (offset, _))| (at, offset)).collect()])
}

/// Transaction markers and compacted records also have offsets, so this is an upper bound.
fn deleted_records([old, new]: &[Offsets; 2]) -> usize {
    old.values().zip(new.values()).map(|(old, new)| usize::try_from(new - old).unwrap_or(0)).sum()
}

pub async fn trim(client: &Client, arguments: &Trim, servers: &str, format: Format) -> Result<(), Failure> {
    let topic = &arguments.topic;
    let found = find_topic(client, topic).await?;
    if is_internal(topic, &found) {
        return Err(Failure::Message(format!("the cluster keeps its own state in {topic}, so it is not trimmed")));
    } else if cleanup_policy(client, topic).await.is_some_and(|policy| !policy.contains("delete")) {
        // Brokers delete by offset or age only with the policy `delete`. If the policy is not readable, they decide.
        return Err(Failure::Message(format!(
            "{topic} is compacted, and can be trimmed only if its cleanup.policy includes delete"
        )));
    }
    if let ResetTo::Log(OffsetAt::Time(time)) = arguments.before {
        complain!("This keeps the records from {} on.", timestamp_text(time).unwrap_or_default());
    }
    let starts = new_starts(client, topic, &arguments.partition, arguments.before).await?;
    let records = count(deleted_records(&starts), "record");
    let [old, mut new] = starts;
    let rows = old.iter().zip(new.values()).map(
        |((at, old), new)| json!({ "partition": at.partition, "start_offset": old, "new_start_offset": new.max(old) }),
    );
    format.rows(&["PARTITION", "START-OFFSET", "NEW-START-OFFSET"], &Vec::from_iter(rows));
    new.retain(|at, offset| old.get(at).is_some_and(|old| *offset > *old));
    if new.is_empty() || arguments.dry_run {
        complain!(
            "{}",
            if new.is_empty() {
                "There is nothing to delete.".to_owned()
            } else {
                format!("This would delete up to {records}.")
            }
        );
        return Ok(());
    }
    confirm(arguments.yes, &format!("This cannot be undone. Delete up to {records} of {topic} from {servers}"))?;
    check_not_recreated(client, topic, &found, "nothing was deleted").await?;
    let results = client.delete_records(&new).await;
    let mut failures = results.into_iter().filter_map(|(at, result)| Some((at, result.err()?))).peekable();
    if let Some(cause) = failures.peek().map(|(_, error)| error.to_string()) {
        let partitions = raftsman_types::listed(failures.map(|(at, _)| at), 10);
        return Err(Failure::Message(format!("trimming {partitions} failed: {cause}")));
    }
    complain!("Deleted up to {records} of {topic}.");
    Ok(())
}

/// Says which records a new `retention.ms` lets the brokers delete.
pub async fn preview_retention(client: &Client, topic: &str, retention_ms: i64) {
    let cutoff = ResetTo::Log(OffsetAt::Time(now_ms().saturating_sub(retention_ms).max(0)));
    match new_starts(client, topic, &[], cutoff).await.map(|starts| deleted_records(&starts)) {
        Ok(0) => {}
        Ok(records) => complain!("Up to {} of {topic} are older than the new retention.ms.", count(records, "record")),
        Err(why) => complain!("WARN it is unknown how many records are older than the new retention.ms: {why}"),
    }
}
