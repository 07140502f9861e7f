//! `promote`, `failover` and `recopy`, which start an operation and then wait for the brokers to finish it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{count, say};
use raftsman_client::link_status::{
    DescribedLink, DescribedMirror, LinkNote, Summary, is_writable, known, messages, notes, problem_notes, problems,
};
use raftsman_client::{Client, ClientError};
use raftsman_metadata::{LinkAction, NoteKind};
use raftsman_schemas::registry::TOPIC as SCHEMAS_TOPIC;
use raftsman_types::listed;

use super::arguments::{Selection, Transition};
use super::describe::{
    DRY_RUN, find, find_checked, headline, missing_topic, number, print_topics, select_topics, status, table,
};
use super::local_groups::{self, is_following};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time between progress reports if they differ, and if they are the same.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
const REPEAT_INTERVAL: Duration = Duration::from_secs(15);
/// How long a broker with older metadata may still report the state from before the operation.
const METADATA_DELAY: Duration = Duration::from_secs(10);
const REASONS_SHOWN: usize = 5;

/// Succeeds only if the link reports that nothing is missing in the selected topics.
pub async fn promote(client: &Client, arguments: &Transition) -> Result<(), Failure> {
    let Selection { target, topics } = &arguments.selection;
    let link = start(client, &arguments.selection, LinkAction::Promote).await?;
    for note in notes(&link, |kind| !matches!(kind, "waiting" | "blocked")) {
        say!("Warning from the last sync: {note}");
    }
    if target.dry_run {
        let link = with_problems_of(find_checked(client, &target.name, topics).await?, topics);
        print_topics(&link);
        for (producer, partitions) in transactions(&link, |state| !is_writable(state)) {
            say!("Note: producer {producer} has an open transaction in {}", listed(partitions, 10));
        }
        local_groups::warn(client, &link, &is_following).await;
        fail_on(problems(&link), &format!("the promotion of link {} would not finish. {DRY_RUN}", link.name))?;
        say!("These topics would become writable once everything is copied. {DRY_RUN}");
        return Ok(());
    }
    if Summary::of_link(&link).read_only > 0 {
        say!("The promotion continues if you interrupt this command. `raftsman link resume` cancels it.");
    }
    wait(client, arguments, is_writable).await?;
    let before = link.topics;
    let link = with_problems_of(find_checked(client, &target.name, topics).await?, topics);
    let was_writable = BTreeSet::from_iter(before.iter().filter(|it| is_writable(&it.state)).map(|it| &it.name));
    local_groups::warn(client, &link, &|it| it.state == "promoted" && !was_writable.contains(&it.name)).await;
    print_losses(&link, |state| state == "failed-over", "was aborted");
    let mut missing = problem_notes(&link);
    let has_failed_over_topic = link.topics.iter().any(|it| it.state == "failed-over");
    if matches!(&*link.state, "failing-over" | "failed-over") {
        missing.push(format!(
            "The link was failed over, so it is unknown what the source has. To keep the topics as they are, run \
             `raftsman link delete {0}`. After a drill, run `raftsman link rewind {0}` and promote again.",
            link.name
        ));
    }
    // Only the promotion of the whole link verifies a failed-over topic.
    if has_failed_over_topic && link.state != "promoted" && is_source_unreadable(&link) {
        missing.push("The source cannot be read, so it is unknown whether it has new records.".to_owned());
    }
    fail_on(missing, &format!("the topics of link {} are writable, but something may be missing", link.name))?;
    print_writable(&link);
    Ok(())
}

/// Keeps the problems that concern the promotion of these topics.
fn with_problems_of(mut link: DescribedLink, topics: &[String]) -> DescribedLink {
    if topics.is_empty() {
        return link;
    }
    link.notes.retain(|note| !note.is_problem || concerns(note, topics));
    // A promotion has verified these topics, so they no longer need their source.
    if link.topics.iter().all(|topic| topic.state == "promoted") {
        link.sync_error = None;
        link.notes.iter_mut().filter(|note| note.kind == "unchecked").for_each(|note| note.is_problem = false);
    }
    link
}

/// Schemas and the link as a whole concern every topic.
fn concerns(note: &LinkNote, topics: &[String]) -> bool {
    let is_selected = |name: &str| topics.iter().any(|topic| topic.trim() == name);
    if NoteKind::from_name(&note.kind).is_some_and(NoteKind::is_about_group) {
        return note.topics.iter().any(|topic| is_selected(topic));
    }
    note.subject.is_empty() || note.subject == SCHEMAS_TOPIC || is_selected(&note.subject)
}

/// Whether the last comparison with the source failed as a whole.
fn is_source_unreadable(link: &DescribedLink) -> bool {
    link.notes.iter().any(|note| note.kind == "unchecked" && note.subject.is_empty())
}

fn fail_on(problems: Vec<String>, outcome: &str) -> Result<(), Failure> {
    match problems.is_empty() {
        true => Ok(()),
        false => Err(Failure::Message(format!("{outcome}\n  {}", problems.join("\n  ")))),
    }
}

/// Whether a problem keeps the promotion of these topics from finishing.
fn is_blocked(link: &DescribedLink) -> bool {
    let is_promoting = |name: &str| link.topics.iter().any(|it| it.name == name && it.state == "promoting");
    let is_any_promoting = link.state == "promoting" && link.topics.iter().all(|it| it.state != "failing-over");
    link.notes.iter().any(|it| {
        it.kind == "blocked" && if it.subject.is_empty() { is_any_promoting } else { is_promoting(&it.subject) }
    })
}

pub async fn failover(client: &Client, arguments: &Transition) -> Result<(), Failure> {
    let link = start(client, &arguments.selection, LinkAction::Failover).await?;
    // A failover ends the sync, so only the link's earlier state shows which groups were copied.
    let was_read_only = |topic: &DescribedMirror| !is_writable(&topic.state);
    if arguments.selection.target.dry_run {
        say!("{}", headline(&link));
        print_losses(&link, |state| !is_writable(state), "would be aborted");
        local_groups::warn(client, &link, &was_read_only).await;
        print_omissions(&link);
        say!("{DRY_RUN}");
    } else {
        let waited = wait(client, arguments, is_writable).await;
        if let Ok(after) = &waited {
            print_losses(after, |state| state == "failed-over", "was aborted");
        }
        local_groups::warn(client, &link, &was_read_only).await;
        print_writable(&waited?);
    }
    Ok(())
}

pub async fn recopy(client: &Client, arguments: &Transition) -> Result<(), Failure> {
    let Selection { target, topics } = &arguments.selection;
    // A topic that was deleted after its promotion is not among the link's topics yet.
    let mut link = find(client, &target.name, &[]).await?;
    client.alter_link(&arguments.selection.request(LinkAction::Recopy)).await?;
    link.topics.retain(|topic| topics.iter().any(|name| topic.name == name.trim()));
    if link.topics.len() < topics.len() && !target.dry_run {
        find_checked(client, &target.name, &[]).await?;
    }
    if target.dry_run {
        print_topics(&link);
        say!("These topics would be deleted here and copied again. {DRY_RUN}");
    } else {
        print_topics(
            &wait(client, arguments, |state| matches!(state, "following" | "paused" | "promoting" | "promoted"))
                .await?,
        );
        say!("The new copy has started. `raftsman topics deleted` shows how long the old copy can be recovered.");
    }
    Ok(())
}

/// Starts the operation, and returns the link as it was before.
async fn start(client: &Client, selection: &Selection, action: LinkAction) -> Result<DescribedLink, Failure> {
    let link = find(client, &selection.target.name, &selection.topics).await?;
    client.alter_link(&selection.request(action)).await?;
    Ok(link)
}

/// Reports progress until all selected topics are in a final state.
pub(super) async fn wait(
    client: &Client,
    arguments: &Transition,
    is_final: fn(&str) -> bool,
) -> Result<DescribedLink, Failure> {
    let Selection { target, topics } = &arguments.selection;
    let started = Instant::now();
    let mut last_running = started;
    let mut last_report = (String::new(), started);
    loop {
        let report = match find(client, &target.name, &[]).await {
            // A broker with older metadata does not list a topic that the operation has just created.
            Ok(link) if missing_topic(&link, topics).is_some() && started.elapsed() <= METADATA_DELAY => {
                "Waiting for the link's new topics".to_owned()
            }
            Ok(link) => {
                let link = select_topics(link, topics)?;
                let mut pending: Vec<&str> = link.topics.iter().map(|topic| &*topic.state).collect();
                pending.extend(topics.is_empty().then_some(&*link.state));
                pending.retain(|state| !is_final(state));
                if pending.is_empty() {
                    return Ok(link);
                }
                if is_blocked(&link) {
                    if last_running.elapsed() > METADATA_DELAY {
                        let outcome = format!(
                            "no topic of link {} was promoted. The promotion continues when these problems are fixed \
                             or accepted with `raftsman link exclude`, and `raftsman link resume` cancels it",
                            link.name
                        );
                        fail_on(problems(&link), &outcome)?;
                    }
                } else if pending
                    .iter()
                    .all(|state| matches!(*state, "promoting" | "failing-over" | "recopying" | "rewinding"))
                {
                    last_running = Instant::now();
                } else if last_running.elapsed() > METADATA_DELAY {
                    print_topics(&link);
                    let cause = problems(&link).into_iter().next().unwrap_or_else(|| "it was cancelled".to_owned());
                    return Err(Failure::Message(format!("the operation on link {} has stopped: {cause}", link.name)));
                }
                progress(&link, is_final)
            }
            Err(Failure::Client(error)) if error.is_retriable() || matches!(error, ClientError::TimedOut { .. }) => {
                last_running = Instant::now();
                format!("Waiting for the cluster: {error}")
            }
            Err(failure) => return Err(failure),
        };
        if started.elapsed() >= Duration::from_millis(arguments.timeout_ms) {
            return Err(Failure::Message(format!(
                "{report}\nnot finished after {} ms. The cluster continues the operation; repeat the command to wait for it",
                arguments.timeout_ms
            )));
        }
        let interval = if report == last_report.0 { REPEAT_INTERVAL } else { REPORT_INTERVAL };
        if last_report.0.is_empty() || last_report.1.elapsed() >= interval {
            say!("{report}");
            last_report = (report, Instant::now());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn progress(link: &DescribedLink, is_final: fn(&str) -> bool) -> String {
    let summary = Summary::of_link(link);
    let [_, lag, age] = status(&summary, &link.state);
    let done = link.topics.iter().filter(|topic| is_final(&topic.state)).count();
    let mut lines =
        vec![format!("{done} of {} done\tLag: {lag}\tLast response: {age}", count(link.topics.len(), "topic"))];
    let waits = notes(link, |kind| matches!(kind, "waiting" | "blocked" | "group" | "rewinding-group" | "unreachable"));
    for reasons in [problem_notes(link), messages(link, |_| true), waits] {
        lines.extend(reasons.into_iter().take(REASONS_SHOWN));
    }
    // A source that only throttles the fetches still responds to the link coordinator.
    let is_lost = is_source_unreadable(link) && Summary::of_topics(&link.topics).is_unavailable;
    if is_lost && link.topics.iter().any(|topic| topic.state == "promoting") {
        lines.extend(link.sync_error.as_ref().map(ToString::to_string));
        lines.push("If the source is lost, use `raftsman link failover`.".to_owned());
    }
    lines.join("\n  ")
}

/// Prints what the link did not copy. After a failover, these notes are no longer problems.
fn print_omissions(link: &DescribedLink) {
    let is_omission =
        |kind: &str| matches!(kind, "name-taken" | "permission" | "topic" | "source-grew" | "group" | "group-ahead");
    for note in problem_notes(link).into_iter().chain(notes(link, is_omission)) {
        say!("Warning: not copied: {note}");
    }
    let is_warning = |kind: &str| {
        matches!(kind, "unchecked" | "moved-group" | "local-group" | "group-settings" | "start" | "redelivery")
    };
    for note in notes(link, is_warning) {
        say!("Warning: {note}");
    }
}

fn print_writable(link: &DescribedLink) {
    print_omissions(link);
    say!(
        "{} of link {} can now be written. Restart the clients with this cluster's address.",
        count(link.topics.len(), "topic"),
        link.name
    );
}

/// Prints what a failover leaves behind in the topics whose state is selected.
fn print_losses(link: &DescribedLink, is_selected: fn(&str) -> bool, aborted: &str) {
    let topics: Vec<_> = link.topics.iter().filter(|topic| is_selected(&topic.state)).collect();
    if topics.is_empty() {
        return;
    }
    let mut table = table(&["TOPIC", "PARTITION", "COPIED-TO", "SOURCE-END", "MISSING-AT-LEAST"]);
    for topic in topics {
        for partition in &topic.partitions {
            let (end, source_end) = (known(partition.end_offset), known(partition.source_end_offset));
            let missing = end.zip(source_end).map(|(end, source_end)| (source_end - end).max(0));
            table.push([
                topic.name.to_string(),
                partition.index.to_string(),
                number(end),
                number(source_end),
                number(missing),
            ]);
        }
    }
    table.print();
    say!("Records and offset commits from after the source's last response may also be missing.");
    for (producer, partitions) in transactions(link, is_selected) {
        let partitions = partitions.join(", ");
        say!(
            "The transaction of producer {producer} {aborted} in {partitions}. It may be committed in other partitions."
        );
    }
}

/// The partitions of each producer's open transaction, or of its aborted transaction after a failover.
fn transactions(link: &DescribedLink, is_selected: fn(&str) -> bool) -> BTreeMap<i64, Vec<String>> {
    let mut found: BTreeMap<i64, Vec<String>> = BTreeMap::new();
    for topic in link.topics.iter().filter(|topic| is_selected(&topic.state)) {
        for partition in &topic.partitions {
            for producer in &partition.open_transactions {
                found.entry(*producer).or_default().push(format!("{}-{}", topic.name, partition.index));
            }
        }
    }
    found
}
