//! `raftsman groups history`, and the part of it that `groups describe` shows.

use raftsman_cli_support::dialog::{Format, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, say};
use raftsman_client::Client;
use raftsman_client::any_group::Group;
use raftsman_client::applications::{BlockingTransaction, Finding};
use raftsman_client::group_lag::GroupLags;
use raftsman_schemas::readable::timestamp_text;
use raftsman_types::ErrorCode;
use serde_json::{Value, json};

pub async fn history(client: &Client, group: &str, format: Format) -> Result<(), Failure> {
    let history = client.describe_group_history(group).await?;
    if history.response.events.is_empty() {
        super::existing(client, group).await?;
    }
    let mut described = history.to_json();
    if format.json {
        described["group"] = group.into();
        say!("{}", Format::json_line(&described));
        return Ok(());
    }
    match described["events"].as_array().filter(|events| !events.is_empty()) {
        Some(events) => {
            format.rows(&["TIME", "EVENT", "CLIENT", "HOST", "DETAIL"], &Vec::from_iter(events.iter().map(row)))
        }
        None => say!("No events are known."),
    }
    history.findings().iter().flat_map(finding_lines).for_each(|line| say!("{line}"));
    let (since, complete) = (history.response.coordinator_since_ms, history.response.complete_since_ms);
    let why = match complete > since {
        true => "Earlier events were dropped to save memory".to_owned(),
        false => {
            format!("Earlier events are unknown, because broker {} became the coordinator then", history.coordinator)
        }
    };
    say!("\nThe history starts at {}. {why}.", time(complete));
    Ok(())
}

fn time(ms: i64) -> String {
    timestamp_text(ms - ms.rem_euclid(1_000)).unwrap_or_default().replace(".000", "")
}

fn row(event: &Value) -> Value {
    let mut row = event.clone();
    row["time"] = time(event["time_ms"].as_i64().unwrap_or_default()).into();
    row["client"] = event["client_id"].clone();
    row
}

/// What keeps a group from working.
pub struct Causes {
    findings: Vec<Finding>,
    transactions: Vec<BlockingTransaction>,
}

impl Causes {
    /// Kafka and older releases keep no history.
    pub async fn find(client: &Client, group: &Group, lags: &GroupLags) -> Causes {
        let name = &group.described.group_id;
        let history = client.describe_group_history(name).await.inspect_err(|error| {
            if error.code() != Some(ErrorCode::UnsupportedVersion) {
                complain!("WARN the history of group {} is unknown: {error}", printable(name));
            }
        });
        let pending = history.as_ref().map_or(&[][..], |history| &history.response.pending_producer_ids);
        let transactions = client.blocking_transactions(group, lags, pending).await;
        Causes { findings: history.map(|history| history.findings()).unwrap_or_default(), transactions }
    }

    /// Adds the members `findings` and `blocking_transactions`, if there are any.
    pub fn add_to(&self, object: &mut Value) {
        if !self.findings.is_empty() {
            object["findings"] = self.findings.iter().map(Finding::to_json).collect();
        }
        if !self.transactions.is_empty() {
            object["blocking_transactions"] =
                json!(Vec::from_iter(self.transactions.iter().map(BlockingTransaction::to_json)));
        }
    }

    pub fn warn(&self, group: &str) {
        self.transactions.iter().for_each(|it| complain!("WARN {}", printable(&it.text())));
        self.findings.iter().for_each(|it| complain!("WARN {} {}", printable(&it.text), printable(&it.advice)));
        if !self.findings.is_empty() {
            complain!("`raftsman groups history {}` shows the events.", printable(group));
        }
    }
}

pub fn finding_lines(finding: &Finding) -> [String; 3] {
    [String::new(), printable(&finding.text), printable(&finding.advice)]
}
