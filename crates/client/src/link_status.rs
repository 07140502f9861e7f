//! Summarizes cluster links in the same way for `raftsman link`, `health`, the metrics and the console.

use std::collections::BTreeMap;

pub use raftsman_protocol::messages::describe_links::{DescribedLink, DescribedMirror, DescribedMirrorPartition};
use raftsman_types::listed;

/// A source that has been silent for this long is unavailable, even if no request has failed yet.
const SILENCE_MS: i64 = 30_000;

/// Notes with the same message share a line, which names this many of their subjects.
const SUBJECTS_SHOWN: usize = 20;

/// Totals over the partitions of a topic or link. Partitions that are writable do not affect the lag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Summary {
    pub partitions: usize,
    pub read_only: usize,
    pub failed: usize,
    pub is_unavailable: bool,
    /// `None` if the lag of any partition is unknown, or if no partition is read-only.
    pub lag: Option<i64>,
    /// The greatest age of the source's last response.
    pub last_response_age_ms: Option<i64>,
}

impl Summary {
    pub fn of_topics(topics: &[DescribedMirror]) -> Summary {
        let all = topics.iter().flat_map(|topic| &topic.partitions);
        let mirrors: Vec<_> = all.clone().filter(|partition| !is_writable(&partition.state)).collect();
        let lag = mirrors.iter().try_fold(0, |sum, partition| Some(known(partition.lag)?.saturating_add(sum)));
        Summary {
            partitions: all.count(),
            read_only: mirrors.len(),
            failed: mirrors.iter().filter(|partition| partition.is_failed).count(),
            is_unavailable: mirrors.iter().any(|partition| is_unavailable(partition)),
            lag: lag.filter(|_| !mirrors.is_empty()),
            last_response_age_ms: mirrors.iter().filter_map(|partition| known(partition.last_response_age_ms)).max(),
        }
    }

    pub fn of_topic(topic: &DescribedMirror) -> Summary {
        Summary::of_topics(std::slice::from_ref(topic))
    }

    pub fn of_link(link: &DescribedLink) -> Summary {
        let topics = Summary::of_topics(&link.topics);
        Summary {
            is_unavailable: topics.is_unavailable || link.sync_error.is_some(),
            last_response_age_ms: topics.last_response_age_ms.or(known(link.last_sync_age_ms)),
            ..topics
        }
    }

    /// The state to display. A topic or link is `following` only if it has no problem.
    pub fn state<'a>(&self, stored: &'a str) -> &'a str {
        match stored {
            "following" if self.failed > 0 => "failed",
            "following" if self.is_unavailable => "unavailable",
            _ => stored,
        }
    }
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
        "following" | "checking" | "promoting" => partition.last_response_age_ms >= SILENCE_MS,
        state => state == "unavailable",
    }
}

/// What keeps a link from copying, with the remedies. Empty if the link is healthy or only paused.
pub fn problems(link: &DescribedLink) -> Vec<String> {
    let mut problems = messages(link, |partition| partition.is_failed || is_unavailable(partition));
    let sync_error = link.sync_error.as_ref();
    problems.extend(sync_error.map(|error| format!("cannot copy topic settings and group offsets: {error}")));
    problems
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

/// The notes whose kind is selected. Notes say what the link leaves out or waits for.
pub fn notes(link: &DescribedLink, is_selected: fn(&str) -> bool) -> Vec<String> {
    let mut subjects: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for note in link.notes.iter().filter(|note| is_selected(&note.kind)) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_silent_partition_makes_the_lag_unknown() {
        for ((state, lag, age_ms), expected) in [
            (("following", 2, 70), ("following", Some(7), Some(70), 0)),
            (("promoted", -1, -1), ("following", Some(5), Some(10), 0)),
            (("paused", -1, 90_000), ("following", None, Some(90_000), 0)),
            (("following", -1, SILENCE_MS), ("unavailable", None, Some(SILENCE_MS), 1)),
            (("unavailable", -1, -1), ("unavailable", None, Some(10), 1)),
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
}
