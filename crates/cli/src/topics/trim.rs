//! `raftsman topics trim`.

use clap::Args;
use raftsman_changes::trim;
use raftsman_cli_support::dialog::{Format, confirm};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::{Client, OffsetAt, ResetTo};
use raftsman_metadata::Operation;
use raftsman_schemas::readable::timestamp_text;
use serde_json::json;

use super::lookup::find_topic;
use crate::position::{beyond_end, now_ms, position};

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

pub async fn trim(client: &Client, arguments: &Trim, servers: &str, format: Format) -> Result<(), Failure> {
    let topic = &arguments.topic;
    let found = find_topic(client, topic).await?;
    trim::check_topic(client, topic).await?;
    if let ResetTo::Log(OffsetAt::Time(time)) = arguments.before {
        complain!("This keeps the records from {} on.", timestamp_text(time).unwrap_or_default());
    }
    let preview = trim::Trim::preview(client, (topic, &found), &arguments.partition, arguments.before, now_ms()).await;
    let preview = preview.map_err(beyond_end("Nothing was deleted; `--before end` deletes all records"))?;
    preview.note.iter().for_each(|note| complain!("{note}"));
    let rows = preview
        .starts
        .iter()
        .zip(preview.new_starts.values())
        .map(|((at, old), new)| json!({ "partition": at.partition, "start_offset": old, "new_start_offset": new }));
    format.rows(&["PARTITION", "START-OFFSET", "NEW-START-OFFSET"], &Vec::from_iter(rows));
    let records = count(preview.records(), "record");
    if preview.records() == 0 {
        complain!("There is nothing to delete.");
    } else if arguments.dry_run {
        complain!("This would delete up to {records}.");
    } else {
        confirm(arguments.yes, &format!("This cannot be undone. Delete up to {records} of {topic} from {servers}"))?;
        trim::apply(client, topic, found.id, &preview.cuts()).await?;
        complain!("Deleted up to {records} of {topic}.");
    }
    Ok(())
}
