//! `raftsman queues list` and `raftsman queues describe`.

use raftsman_cli_support::dialog::{Format, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count, say};
use raftsman_client::any_group::Group;
use raftsman_client::{Client, ResourceKind};
use raftsman_queues::Status;
use raftsman_types::{ErrorCode, TopicPartition};
use serde_json::{Value, json};

use super::lookup::find;
use crate::groups::report::{check_all_listed, member, waiting};

const STATES: [&str; 7] = ["READY", "RUNNING", "SCHEDULED", "RETRYING", "BEHIND-KEY", "OLDEST-DUE-MS", "REMOVED"];
const SUMMARY: [&str; 6] = ["QUEUE", "TOPICS", "WORKER-COUNT", "UNFINISHED", "DEAD-LETTERS", "DEAD-LETTER-TOPIC"];

pub async fn list(client: &Client, format: Format) -> Result<(), Failure> {
    let configured = match client.list_config_resources(ResourceKind::Group).await {
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Vec::new(),
        names => names?,
    };
    let Status { json, problems } = raftsman_queues::list(client, configured, &|_| true, usize::MAX).await?;
    let rows = json.as_array().map_or(&[][..], Vec::as_slice);
    format.rows(&SUMMARY, rows);
    rows.iter().for_each(warn_of_removed);
    conclude(&problems)?;
    check_all_listed(client).await
}

pub async fn describe(client: &Client, name: &str, format: Format) -> Result<(), Failure> {
    let queue = find(client, name).await?;
    let mut status = Status::of(client, &queue).await;
    status.add_settings(client, &queue).await;
    let Status { json: mut described, problems } = status;
    if let Some(group) = &queue.group {
        described["partitions"] = group.partitions().into_iter().map(|at| partition(group, at)).collect();
        described["workers"] = group.described.members.iter().map(member).collect();
    }
    let sections = [
        ("partitions", &["TOPIC", "PARTITION", "UNFINISHED", "BACKOFF", "DELAYED", "BLOCKED"][..]),
        ("workers", &["MEMBER-ID", "CLIENT-ID", "HOST"]),
        ("settings", &["SETTING", "VALUE", "OF"]),
    ];
    format.sections(&described, &SUMMARY, &[]);
    if !format.json {
        say!("");
        format.rows(&STATES, std::slice::from_ref(&described));
        format.lists(&described, &sections);
    }
    warn_of_removed(&described);
    conclude(&problems)
}

fn warn_of_removed(queue: &Value) {
    if let Some(removed @ 1..) = queue["removed"].as_u64() {
        complain!(
            "WARN retention or DeleteRecords removed up to {} of {}; remove the topic's shortened retention.ms or \
             its retention.bytes, and submit them again",
            count(removed as usize, "unfinished job"),
            printable(queue["queue"].as_str().unwrap_or_default())
        );
    }
}

fn partition(group: &Group, at: &TopicPartition) -> Value {
    let mut row = waiting(at, group.waiting.get(at).copied().flatten());
    row["unfinished"] = json!(group.unfinished.get(at));
    row
}

fn conclude(problems: &[String]) -> Result<(), Failure> {
    let Some((last, others)) = problems.split_last() else { return Ok(()) };
    others.iter().for_each(|problem| complain!("WARN {}", printable(problem)));
    Err(Failure::Message(printable(last)))
}
