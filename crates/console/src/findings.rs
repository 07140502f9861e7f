//! The findings of `raftsman health`, checked with the permissions of the console user.

use std::collections::BTreeSet;

use axum::extract::State;
use raftsman_client::Client;
use raftsman_client::group_lag::{Stall, StallCause};
use raftsman_conditions::table::{GROUP_STALLED, GROUP_WITHOUT_MEMBERS, HIDDEN, NO_WORKERS};
use raftsman_conditions::{Condition, Finding, Kind, Remedy, diagnose};
use raftsman_health::{Check, Report, Strictness, View, is_from_metadata, with_timeout};
use raftsman_http::query::Query;
use raftsman_http::response::{HandlerResult, Json};
use raftsman_metadata::Resource;
use raftsman_settings::group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME;
use raftsman_types::{listed, span};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::Shared;
use crate::feed::now_ms;
use crate::records::Turns;
use crate::user::ConsoleUser;

/// A check holds a copy of the metadata, and connects to every broker.
static CHECKS: Semaphore = Semaphore::const_new(4);

const MAX_NAMED_GROUPS: usize = 10;

/// With `quick`, responds immediately with only the findings that the metadata shows.
pub(crate) async fn health(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    console.history.open().await;
    let _turn = Turns::take(&CHECKS).await?;
    let bootstrap_servers = console.clients.bootstrap.as_str();
    let options = with_timeout(user.client.options().clone(), user.client.options().api_timeout);
    let server = &Client::unconnected(bootstrap_servers, options.clone())?;
    let mut view = View::read(server).await?;
    let may_check = user.may_describe(Resource::Cluster);
    let mut report = if may_check && query.get("quick").is_none() {
        let client = &Client::connect(bootstrap_servers, options).await?;
        let connection_flags = "--bootstrap-server HOST:PORT";
        Check { server, client, bootstrap_servers, connection_flags, strictness: Strictness::default() }
            .run(&mut view)
            .await?
    } else {
        Report::of(&view.cluster, &view.topics)
    };
    let denied = "Checking the quorum, disks and links needs Describe on the cluster";
    report.conditions.extend((!may_check).then(|| Condition::new(&HIDDEN, denied)));
    let image = console.metadata.load();
    let is_hidden = |name: &str| image.topic_by_name(name).is_some() && !user.may_describe(Resource::Topic(name));
    let with_queues = |finding: &Finding| {
        let groups = BTreeSet::from_iter(finding.conditions.iter().flat_map(|it| &it.groups).map(|name| &**name));
        let is_queue = |name: &&str| image.group_setting(name, ERRORS_DEADLETTERQUEUE_TOPIC_NAME).is_some();
        let queues = groups.into_iter().filter(is_queue).filter(|name| user.may_describe(Resource::Group(name)));
        let mut view = describe(finding, &is_hidden);
        view["queues"] = queues.take(MAX_NAMED_GROUPS).collect();
        view
    };
    let mut findings = Vec::from_iter(report.findings().iter().map(with_queues));
    let unattended = report.conditions.iter().filter(|condition| condition.kind == &NO_WORKERS);
    let unattended = Vec::from_iter(unattended.flat_map(|condition| &condition.groups));
    let mut stalled = console.history.stalled_groups(&user);
    stalled.retain(|(name, _)| unattended.iter().all(|queue| ***queue != **name));
    findings.extend(describe_stalls(stalled, now_ms()));
    Ok(Json(json!({ "findings": findings, "spareNodes": report.spare_nodes() })))
}

fn describe(finding: &Finding, is_hidden: &dyn Fn(&str) -> bool) -> Value {
    let lines = finding.details();
    let mut details = Vec::from_iter(lines.iter().map(|line| redact(line, is_hidden)));
    details.dedup();
    let remedies = finding.remedies().into_iter().map(|remedy| match remedy {
        Remedy::General(_) => finding.kind.remedy.to_owned(),
        Remedy::Specific(text) => text,
    });
    json!({
        "condition": finding.kind.name,
        "kind": finding.kind.category(),
        "severity": finding.kind.severity.name(),
        "title": finding.title,
        "details": details,
        "remedy": remedies.reduce(|all, next| format!("{all}. {next}")),
        "manual": finding.kind.docs_command(),
        "isFromMetadata": is_from_metadata(finding.kind),
    })
}

/// The findings of the console alone, because they need the history.
fn describe_stalls(groups: Vec<(String, Vec<Stall>)>, now_ms: i64) -> Vec<Value> {
    let (inactive, stalled): (Vec<_>, Vec<_>) =
        groups.into_iter().partition(|(_, stalls)| stalls.iter().all(|stall| stall.cause == StallCause::NoMembers));
    let kinds = [
        (stalled, &GROUP_STALLED, ["is stalled", "are stalled"]),
        (inactive, &GROUP_WITHOUT_MEMBERS, ["has no members", "have no members"]),
    ];
    let describe_kind = |(groups, kind, verbs): (Vec<_>, _, _)| describe_groups(&groups, kind, verbs, now_ms);
    kinds.into_iter().filter_map(describe_kind).collect()
}

/// The member `groups` has the names of the first details.
fn describe_groups(
    groups: &[(String, Vec<Stall>)],
    kind: &'static Kind,
    [singular, plural]: [&str; 2],
    now_ms: i64,
) -> Option<Value> {
    let title = match groups {
        [] => return None,
        [(name, _)] => format!("Group {name} {singular}"),
        _ => format!("{} groups {plural}", groups.len()),
    };
    let named = &groups[..groups.len().min(MAX_NAMED_GROUPS)];
    let place = |stall: &Stall| match stall.cause {
        StallCause::OpenTransaction(offset) => {
            format!("{} (blocked by an open transaction at offset {offset})", stall.at)
        }
        StallCause::NoProgress | StallCause::NoMembers => stall.at.to_string(),
    };
    let detail = |(name, stalls): &(String, Vec<Stall>)| {
        let waited = span(now_ms - stalls.iter().map(|stall| stall.since_ms).min().unwrap_or(now_ms));
        format!("{name}: no progress in {} for at least {waited}", listed(stalls.iter().map(place), 3))
    };
    let mut details = Vec::from_iter(named.iter().map(detail));
    details.extend((groups.len() > named.len()).then(|| format!("and {} more", groups.len() - named.len())));
    let conditions = Vec::from_iter(details.into_iter().map(|detail| Condition::new(kind, detail)));
    let mut finding = diagnose(&conditions).pop()?;
    finding.title = title;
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
    use raftsman_types::TopicPartition;

    use super::*;

    #[test]
    fn a_group_without_members_is_a_warning_and_an_open_transaction_is_named() {
        let group = |name: &str, cause| {
            let at = TopicPartition { topic: "t".into(), partition: 0 };
            (name.to_owned(), vec![Stall { at, committed: Some(7), since_ms: 0, cause }])
        };
        let groups = vec![group("nightly", StallCause::NoMembers), group("shop", StallCause::OpenTransaction(7))];
        let findings = describe_stalls(groups, 60_000);
        let headings = Value::from_iter(findings.iter().map(|it| json!([it["severity"], it["title"]])));
        assert_eq!(
            headings,
            json!([["problem", "Group shop is stalled"], ["warning", "Group nightly has no members"]])
        );
        assert!(findings[0]["details"].to_string().contains("open transaction at offset 7"));
    }

    #[test]
    fn a_line_that_names_a_hidden_topic_is_replaced() {
        for (line, is_shown) in
            [("Corrupt: pay-3 on node 1", false), ("topics: a, pay", false), ("of pay.", false), ("pay-day-0", true)]
        {
            assert_eq!(redact(line, &|name| name == "pay") == line, is_shown, "{line}");
        }
    }
}
