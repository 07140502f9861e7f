//! `raftsman groups reset`.

use clap::Args;
use raftsman_changes::groups::{check_inactive, find};
use raftsman_changes::reset::{self, ResetRequest};
use raftsman_cli_support::dialog::{Format, confirm};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::{Client, ResetTo};
use serde_json::json;

use crate::position::{beyond_end, now_ms, position};
use crate::topics::lookup::find_topic;

#[derive(Debug, Args)]
pub struct Reset {
    pub group: String,
    /// start, end, an offset (42), a shift (-5, +5), an age (-10m, -2h, -7d), a time
    /// (2025-05-17T08:30, in UTC unless it has a zone), or a Unix time (@1747470600).
    #[arg(long, value_name = "POSITION", value_parser = position, allow_hyphen_values = true)]
    to: ResetTo,
    /// Reset these topics. By default, all topics for which the group has offsets.
    #[arg(short, long, value_delimiter = ',')]
    pub topic: Vec<String>,
    /// Reset only these partitions.
    #[arg(short, long, value_delimiter = ',', requires = "topic")]
    partition: Vec<i32>,
    /// Only show the new offsets.
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub async fn reset(client: &Client, arguments: &Reset, servers: &str, format: Format) -> Result<(), Failure> {
    let name = &arguments.group;
    let group = find(client, name).await?;
    for topic in &arguments.topic {
        find_topic(client, topic).await?;
    }
    if !arguments.dry_run {
        group.iter().try_for_each(check_inactive)?;
    }
    let request =
        ResetRequest { group: name, to: arguments.to, topics: &arguments.topic, partitions: &arguments.partition };
    let reset = reset::Reset::preview(client, &request, group.as_ref(), now_ms()).await;
    let reset = reset.map_err(beyond_end("Nothing was changed; `--to end` skips all records"))?;
    if group.is_none() {
        complain!("WARN there is no group {name}, so the reset creates a consumer group");
    }
    reset.notes.iter().for_each(|note| complain!("{note}"));
    let rows = reset.moves.iter().map(|(at, planned)| {
        json!({
            "topic": &*at.topic,
            "partition": at.partition,
            "offset": planned.current,
            "new_offset": planned.offset,
            "note": planned.adjustment.map(|adjustment| adjustment.to_string()),
        })
    });
    format.rows(&["TOPIC", "PARTITION", "OFFSET", "NEW-OFFSET", "NOTE"], &Vec::from_iter(rows));
    if arguments.dry_run {
        return Ok(());
    }
    confirm(arguments.yes, &format!("Reset group {name} on {servers}"))?;
    reset.apply(client, name).await?;
    complain!("Reset {} of group {name}.", count(reset.moves.len(), "offset"));
    Ok(())
}
