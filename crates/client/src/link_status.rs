//! Summarizes cluster links in the same way for `raftsman link`, `health`, the metrics and the console.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub use raftsman_protocol::messages::describe_links::{
    DescribedLink, DescribedMirror, DescribedMirrorPartition, LinkNote,
};
use raftsman_types::{listed, span};

/// A source that has not responded for this long is unavailable, even if no request has failed yet.
const SOURCE_TIMEOUT_MS: i64 = 30_000;

/// Notes with the same message share a line, which names this many of their subjects.
const SUBJECTS_SHOWN: usize = 20;

/// Totals over the partitions of a topic or link. Partitions that are writable do not affect the lag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Summary {
    pub partitions: usize,
    pub read_only: usize,
    pub failed: usize,
    pub is_unavailable: bool,
    /// Why a topic, or every topic of a link, is not being copied although nothing has failed.
    pub idle_state: Option<&'static str>,
    /// Whether the link's notes have a problem.
    pub is_incomplete: bool,
    /// `None` if the lag of any partition is unknown, if no partition is read-only, or if a topic is not copied.
    pub lag: Option<i64>,
    /// The greatest age of the source's last response. `None` if it is unknown for any partition.
    pub last_response_age_ms: Option<i64>,
}

impl Summary {
    pub fn of_topics(topics: &[DescribedMirror]) -> Summary {
        let all = topics.iter().flat_map(|topic| &topic.partitions);
        let mirrors: Vec<_> = all.clone().filter(|partition| !is_writable(&partition.state)).collect();
        let lag = mirrors.iter().try_fold(0, |sum, partition| Some(known(partition.lag)?.saturating_add(sum)));
        let age = mirrors.iter().try_fold(0, |age, partition| Some(known(partition.last_response_age_ms)?.max(age)));
        Summary {
            idle_state: (!mirrors.is_empty() && mirrors.iter().all(|it| it.state == "paused")).then_some("paused"),
            is_incomplete: false,
            partitions: all.count(),
            read_only: mirrors.len(),
            failed: mirrors.iter().filter(|partition| partition.is_failed).count(),
            is_unavailable: mirrors.iter().any(|partition| is_unavailable(partition)),
            lag: lag.filter(|_| !mirrors.is_empty()),
            last_response_age_ms: age.filter(|_| !mirrors.is_empty()),
        }
    }

    pub fn of_topic(link: &DescribedLink, topic: &DescribedMirror) -> Summary {
        let summary = Summary::of_topics(std::slice::from_ref(topic));
        // For example, the link cannot add the source's new partitions.
        let is_incomplete =
            summary.read_only > 0 && link.notes.iter().any(|note| lacks_topic(note) && note.subject == topic.name);
        let has_state = |state: &&str| topic.partitions.iter().any(|partition| partition.state == *state);
        Summary {
            is_incomplete,
            idle_state: ["stalled", "checking"].into_iter().find(has_state),
            lag: summary.lag.filter(|_| !is_incomplete),
            ..summary
        }
    }

    pub fn of_link(link: &DescribedLink) -> Summary {
        let topics = Summary::of_topics(&link.topics);
        let lacks_topics = link.notes.iter().any(lacks_topic);
        Summary {
            is_unavailable: topics.is_unavailable || link.sync_error.is_some(),
            is_incomplete: link.notes.iter().any(|note| note.is_problem),
            lag: topics.lag.filter(|_| !lacks_topics && is_checked(link)),
            last_response_age_ms: topics
                .last_response_age_ms
                .or(known(link.last_sync_age_ms).filter(|_| topics.read_only == 0)),
            ..topics
        }
    }

    /// The state to display. A topic or link is `following` only if it has no problem.
    pub fn state<'a>(&self, stored: &'a str) -> &'a str {
        match stored {
            "following" if self.failed > 0 => "failed",
            "following" if self.is_incomplete => "incomplete",
            "following" if self.is_unavailable => "unavailable",
            "following" => self.idle_state.unwrap_or(stored),
            _ => stored,
        }
    }
}

fn lacks_topic(note: &LinkNote) -> bool {
    note.is_problem && note.kind != "group-ahead"
}

/// Brokers report an unknown offset, lag or age as -1.
pub fn known(number: i64) -> Option<i64> {
    (number >= 0).then_some(number)
}

/// Whether a link, topic or partition in this state has finished its promotion or failover.
pub fn is_writable(state: &str) -> bool {
    matches!(state, "promoted" | "failed-over")
}

fn is_unavailable(partition: &DescribedMirrorPartition) -> bool {
    match &*partition.state {
        "following" | "checking" | "promoting" => partition.last_response_age_ms >= SOURCE_TIMEOUT_MS,
        state => state == "unavailable",
    }
}

/// Whether the link coordinator has compared the link with its source since it started. Until then, it is unknown
/// which topics and groups are missing.
pub fn is_checked(link: &DescribedLink) -> bool {
    link.check_age_ms >= 0
}

/// Whether the last comparison started within this time.
pub fn is_checked_within(link: &DescribedLink, time: Duration) -> bool {
    u64::try_from(link.check_age_ms).is_ok_and(|ms| Duration::from_millis(ms) <= time)
}

/// Everything that the link fails to copy or cannot verify, with the remedies. Empty if the link is healthy or only
/// paused.
pub fn problems(link: &DescribedLink) -> Vec<String> {
    let mut problems = messages(link, |partition| partition.is_failed || is_unavailable(partition));
    problems.extend(problem_notes(link));
    let sync_error = link.sync_error.as_ref();
    problems.extend(sync_error.map(|error| format!("cannot copy topic settings and group offsets: {error}")));
    if !is_checked(link) && sync_error.is_none() {
        problems.push("the link has not compared its topics and groups with the source yet".to_owned());
    }
    problems
}

/// The problems of topics and groups that the link does not copy.
pub fn problem_notes(link: &DescribedLink) -> Vec<String> {
    note_lines(link.notes.iter().filter(|note| note.is_problem))
}

/// How many topics and groups are in each state, as in "3 following, 1 excluded".
pub fn totals(link: &DescribedLink) -> [String; 2] {
    let (mut topics, mut groups) = (BTreeMap::new(), BTreeMap::new());
    topics.extend(link.topics.iter().map(|topic| (&topic.name, Summary::of_topic(link, topic).state(&topic.state))));
    let copied = if link.topics.iter().all(|it| is_writable(&it.state)) { "promoted" } else { "following" };
    groups.extend(link.following_groups.iter().map(|id| (id, copied)));
    for note in link.notes.iter().filter(|note| !note.subject.is_empty()) {
        match &*note.kind {
            "group" | "group-ahead" => groups.insert(&note.subject, "with a problem"),
            "excluded-group" => groups.insert(&note.subject, "excluded"),
            "local-group" => groups.insert(&note.subject, "with members here"),
            "moved-group" => groups.insert(&note.subject, "moved"),
            _ if note.is_problem => topics.insert(&note.subject, "with a problem"),
            "excluded" | "deleted" => Some(*topics.entry(&note.subject).or_insert(&note.kind)),
            _ => None,
        };
    }
    [topics, groups].map(|states| {
        let count = |state: &str| format!("{} {state}", states.values().filter(|it| **it == state).count());
        match BTreeSet::from_iter(states.values().copied()) {
            _ if !is_checked(link) => "unknown".to_owned(),
            distinct if distinct.is_empty() && link.sync_error.is_some() => "unknown".to_owned(),
            distinct if distinct.is_empty() => "none".to_owned(),
            distinct => Vec::from_iter(distinct.into_iter().map(count)).join(", "),
        }
    })
}

/// The messages of the selected partitions. Partitions with the same state and message share a line.
pub fn messages(link: &DescribedLink, is_selected: fn(&DescribedMirrorPartition) -> bool) -> Vec<String> {
    let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for topic in &link.topics {
        for partition in topic.partitions.iter().filter(|partition| is_selected(partition)) {
            let silence = is_unavailable(partition).then_some("the source is not responding");
            if let Some(message) = partition.message.as_deref().or(silence) {
                // Failures sort first.
                let key = (!partition.is_failed, &*partition.state, message);
                groups.entry(key).or_default().push(format!("{}-{}", topic.name, partition.index));
            }
        }
    }
    groups
        .into_iter()
        .map(|((_, state, message), names)| format!("{} ({state}): {message}", listed(names, 3)))
        .collect()
}

/// The notes whose kind is selected, other than problems. Notes say what the link leaves out or waits for.
pub fn notes(link: &DescribedLink, is_selected: fn(&str) -> bool) -> Vec<String> {
    note_lines(link.notes.iter().filter(|note| !note.is_problem && is_selected(&note.kind)))
}

fn note_lines<'a>(notes: impl Iterator<Item = &'a LinkNote>) -> Vec<String> {
    let mut subjects: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for note in notes {
        subjects.entry(&note.message).or_default().push(&note.subject);
    }
    subjects.into_iter().map(|(message, subjects)| note_text(&listed(subjects, SUBJECTS_SHOWN), message)).collect()
}

/// Whether a kind of note matters outside a promotion. Active consumers on the source are normal until then.
pub fn is_general(kind: &str) -> bool {
    kind != "active-group"
}

/// A note about the whole link has an empty subject.
pub fn note_text(subject: &str, message: &str) -> String {
    if subject.is_empty() { message.to_owned() } else { format!("{subject}: {message}") }
}

/// The first line of `link describe`, which `health` also prints.
pub fn headline(link: &DescribedLink) -> String {
    let [state, lag, age] = status(&Summary::of_link(link), &link.state);
    format!("Link: {}\tStatus: {state}\tLag: {lag}\tLast response: {age}", link.name)
}

/// The state, the lag and the age of the last response.
pub fn status(summary: &Summary, stored_state: &str) -> [String; 3] {
    let lag = if summary.read_only == 0 && !summary.is_incomplete { "-".to_owned() } else { number(summary.lag) };
    let is_age_unknown = summary.read_only > 0 && summary.last_response_age_ms.is_none();
    let age = if is_age_unknown { number(None) } else { age(summary.last_response_age_ms) };
    [summary.state(stored_state).to_owned(), lag, age]
}

pub fn number(value: Option<i64>) -> String {
    value.map_or_else(|| "unknown".to_owned(), |value| value.to_string())
}

pub fn age(ms: Option<i64>) -> String {
    ms.map_or_else(|| "-".to_owned(), |ms| format!("{} ago", span(ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_silent_partition_makes_the_lag_unknown() {
        for ((state, lag, age_ms), expected) in [
            (("following", 2, 70), ("following", Some(7), Some(70), 0)),
            (("promoted", -1, -1), ("following", Some(5), Some(10), 0)),
            (("checking", -1, -1), ("following", None, None, 0)),
            (("paused", -1, 90_000), ("following", None, Some(90_000), 0)),
            (("following", -1, SOURCE_TIMEOUT_MS), ("unavailable", None, Some(SOURCE_TIMEOUT_MS), 1)),
            (("unavailable", -1, -1), ("unavailable", None, None, 1)),
        ] {
            let partition = |state: &'static str, lag, last_response_age_ms| DescribedMirrorPartition {
                state: state.into(),
                lag,
                last_response_age_ms,
                ..Default::default()
            };
            let partitions = vec![partition("following", 5, 10), partition(state, lag, age_ms)];
            let link = DescribedLink {
                topics: vec![DescribedMirror { partitions, ..Default::default() }],
                ..Default::default()
            };
            let summary = Summary::of_link(&link);
            assert_eq!(
                (summary.state("following"), summary.lag, summary.last_response_age_ms, problems(&link).len()),
                expected
            );
        }
        assert_eq!(Summary::of_link(&DescribedLink::default()).lag, None);
    }

    #[test]
    fn a_topic_is_following_only_while_all_of_it_is_being_copied() {
        for (state, has_problem, expected) in [
            ("following", false, "following"),
            ("checking", false, "checking"),
            ("stalled", false, "stalled"),
            ("following", true, "incomplete"),
        ] {
            let partitions =
                ["following", state].map(|it| DescribedMirrorPartition { state: it.into(), ..Default::default() });
            let topic = DescribedMirror { name: "a".into(), partitions: partitions.into(), ..Default::default() };
            let notes = vec![LinkNote { subject: "a".into(), is_problem: has_problem, ..Default::default() }];
            let link = DescribedLink { notes, ..Default::default() };
            assert_eq!(Summary::of_topic(&link, &topic).state("following"), expected);
        }
    }

    #[test]
    fn a_topic_that_is_not_copied_makes_the_link_incomplete() {
        let partitions = vec![DescribedMirrorPartition { state: "following".into(), lag: 0, ..Default::default() }];
        let topics =
            vec![DescribedMirror { name: "a".into(), state: "following".into(), partitions, ..Default::default() }];
        let note = |kind: &'static str, is_problem| LinkNote {
            kind: kind.into(),
            subject: "b".into(),
            is_problem,
            ..Default::default()
        };
        for (note, check_age_ms, expected) in [
            (note("excluded", false), 5, ("following", Some(0), 0, "1 excluded, 1 following")),
            (note("name-taken", true), 5, ("incomplete", None, 1, "1 following, 1 with a problem")),
            (note("setting", false), -1, ("following", None, 1, "unknown")),
        ] {
            let link = DescribedLink { topics: topics.clone(), notes: vec![note], check_age_ms, ..Default::default() };
            let summary = Summary::of_link(&link);
            assert_eq!((summary.state("following"), summary.lag, problems(&link).len(), &*totals(&link)[0]), expected);
        }
    }
}
