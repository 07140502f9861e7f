//! The findings of `raftsman health`, checked with the permissions of the console user.

use axum::extract::State;
use raftsman_client::Client;
use raftsman_client::group_lag::Stall;
use raftsman_health::{Check, Finding, Report, Severity, View, with_timeout};
use raftsman_metadata::Resource;
use raftsman_types::{listed, span};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::Shared;
use super::feed::now_ms;
use super::query::Query;
use super::records::Turns;
use super::response::{HandlerResult, Json};
use super::user::ConsoleUser;

/// A check holds a copy of the metadata, and connects to every broker.
static CHECKS: Semaphore = Semaphore::const_new(4);

const MAX_NAMED_GROUPS: usize = 10;

/// With `quick`, responds immediately with only the findings that the metadata shows.
pub(crate) async fn health(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let _turn = Turns::take(&CHECKS).await?;
    let bootstrap_servers = console.clients.bootstrap.as_str();
    let options = with_timeout(user.client.options().clone(), user.client.options().api_timeout);
    let server = &Client::unconnected(bootstrap_servers, options.clone())?;
    let mut view = View::read(server).await?;
    let may_check = user.may_describe(Resource::Cluster);
    let report = if may_check && query.get("quick").is_none() {
        let client = &Client::connect(bootstrap_servers, options).await?;
        let connection_flags = "--bootstrap-server HOST:PORT";
        Check { server, client, bootstrap_servers, connection_flags, is_strict: false }.run(&mut view).await?
    } else {
        Report::of(&view.cluster, &view.topics)
    };
    let mut findings = report.findings();
    findings.extend((!may_check).then(|| Finding {
        kind: "hidden",
        severity: Severity::Unknown,
        title: "Not everything was checked".to_owned(),
        details: vec!["Checking the quorum, disks and links needs Describe on the cluster".to_owned()],
        is_from_metadata: false,
    }));
    let image = console.metadata.load();
    let is_hidden = |name: &str| image.topic_by_name(name).is_some() && !user.may_describe(Resource::Topic(name));
    let mut findings = Vec::from_iter(findings.iter().map(|finding| describe(finding, &is_hidden)));
    findings.extend(describe_stalls(&console.history.stalled_groups(&user), now_ms()));
    Ok(Json(json!({ "findings": findings, "spareNodes": report.spare_nodes() })))
}

fn describe(finding: &Finding, is_hidden: &dyn Fn(&str) -> bool) -> Value {
    let mut details = Vec::from_iter(finding.details.iter().map(|line| redact(line, is_hidden)));
    details.dedup();
    json!({
        "kind": finding.kind,
        "severity": finding.severity.name(),
        "title": finding.title,
        "details": details,
        "isFromMetadata": finding.is_from_metadata,
    })
}

/// A finding of the console alone, because it needs the history. `groups` has the names of the first details.
fn describe_stalls(groups: &[(String, Vec<Stall>)], now_ms: i64) -> Option<Value> {
    let title = match groups {
        [] => return None,
        [(name, _)] => format!("Group {name} is stalled"),
        _ => format!("{} groups are stalled", groups.len()),
    };
    let named = &groups[..groups.len().min(MAX_NAMED_GROUPS)];
    let detail = |(name, stalls): &(String, Vec<Stall>)| {
        let waited = span(now_ms - stalls.iter().map(|stall| stall.since_ms).min().unwrap_or(now_ms));
        format!("{name}: no progress in {} for at least {waited}", listed(stalls.iter().map(|stall| &stall.at), 3))
    };
    let mut details = Vec::from_iter(named.iter().map(detail));
    details.extend((groups.len() > named.len()).then(|| format!("and {} more", groups.len() - named.len())));
    let finding = Finding { kind: "stalled", severity: Severity::Problem, title, details, is_from_metadata: false };
    let mut view = describe(&finding, &|_| false);
    view["groups"] = named.iter().map(|(name, _)| name.as_str()).collect();
    Some(view)
}

/// Brokers name any topic to a user who may describe the cluster, but the console does not.
fn redact<'a>(line: &'a str, is_hidden: &dyn Fn(&str) -> bool) -> &'a str {
    let mut words = line.split(|sign: char| !sign.is_ascii_alphanumeric() && !"._-".contains(sign));
    let names_topic = |word: &str| {
        let partition = word.rsplit_once('-').filter(|(_, index)| index.starts_with(|it: char| it.is_ascii_digit()));
        is_hidden(word) || is_hidden(partition.map_or(word.trim_end_matches('.'), |(topic, _)| topic))
    };
    if words.any(names_topic) { "This concerns topics that you may not describe" } else { line }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_names_a_hidden_topic_is_replaced() {
        for (line, is_shown) in
            [("Corrupt: pay-3 on node 1", false), ("topics: a, pay", false), ("of pay.", false), ("pay-day-0", true)]
        {
            assert_eq!(redact(line, &|name| name == "pay") == line, is_shown, "{line}");
        }
    }
}
