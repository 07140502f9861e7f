//! Operations that fail and are retried. Each cause is logged once while it lasts, the end of the failures is logged
//! with their number, and lasting failures are one condition for all their subjects.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::ops::Range;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_types::{
    LogLimiter, MonotonicTime, Recurrence, Streak, Streaks, TopicPartition, is_internal_topic, listed, plural, span,
};

use crate::{Condition, Kind};

/// A cause that has not recurred for a minute is logged again if it returns.
const CAUSES: Recurrence = Recurrence::of_seconds(60, 0);
/// Limits the log if the causes differ, for example because each names its file.
const MAX_LINES_PER_MINUTE: u32 = 10;
/// For causes, and for subjects that clients may choose.
const MAX_TRACKED: usize = 100;
const MAX_NAMED: usize = 3;

/// Something that a node retries until it works.
#[derive(Debug, Clone, Copy)]
pub struct Operation {
    /// Follows "cannot". `{}` stands for the subject. It also identifies the operation.
    pub action: &'static str,
    /// The kind of a lasting failure. `None` if another condition shows it, or if clients can cause it.
    pub kind: Option<&'static Kind>,
    /// Replaces the kind's remedy.
    pub remedy: Option<&'static str>,
    pub recurrence: Recurrence,
    /// Whether brief failures are normal, so that only lasting ones are logged.
    pub is_quiet: bool,
}

impl Operation {
    /// An operation whose failures are only logged.
    pub const fn new(action: &'static str) -> Operation {
        Operation { action, kind: None, remedy: None, recurrence: Recurrence::RETRIES, is_quiet: false }
    }

    fn on(&self, subject: &dyn Display) -> String {
        self.action.replace("{}", &subject.to_string())
    }
}

/// What an operation has failed for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Node,
    Partition(TopicPartition),
    /// Every user who sees the condition may see this name.
    Name(String),
}

impl Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Node => Ok(()),
            Subject::Partition(partition) => partition.fmt(f),
            Subject::Name(name) => name.fmt(f),
        }
    }
}

/// The failures of a node, or of a component that has its own clock.
#[derive(Default)]
pub struct Failures(Mutex<BTreeMap<&'static str, Failing>>);

struct Failing {
    operation: &'static Operation,
    /// With the last cause of each.
    subjects: Streaks<Subject, String>,
    logged_causes: Streaks<String>,
    limiter: LogLimiter,
    /// The subject of the last log line, if that was about a failure.
    awaits_recovery: Option<Subject>,
}

impl Failures {
    pub fn failed(
        &self,
        attempt: Range<MonotonicTime>,
        operation: &'static Operation,
        subject: Subject,
        cause: &dyn Display,
    ) {
        if let Some(line) = self.record(attempt, operation, subject, cause.to_string()) {
            tracing::warn!("{line}");
        }
    }

    /// Also for a subject that no longer needs the operation.
    pub fn succeeded(&self, now: MonotonicTime, operation: &Operation, subject: &Subject) {
        if let Some(line) = self.end(now, operation, subject) {
            tracing::info!("{line}");
        }
    }

    /// Logs the end of the failures that have not recurred, if no success was reported. Call it regularly.
    pub fn log_ended(&self, now: MonotonicTime) {
        self.ended(now).iter().for_each(|line| tracing::info!("{line}"));
    }

    fn ended(&self, now: MonotonicTime) -> Vec<String> {
        let line = |failing: &mut Failing| {
            let is_over = |_: &mut Subject| {
                failing.subjects.current(now).next().is_none() && failing.logged_causes.current(now).next().is_none()
            };
            let subject = failing.awaits_recovery.take_if(is_over)?;
            Some(format!("no longer fails to {}, or no longer tries", failing.operation.on(&subject)))
        };
        self.0.lock().values_mut().filter_map(line).collect()
    }

    /// One condition for each operation that keeps failing for some subjects that are still relevant.
    pub fn conditions(
        &self,
        node: i32,
        now: MonotonicTime,
        is_relevant: impl Fn(&Operation, &Subject) -> bool,
    ) -> Vec<Condition> {
        let describe = |Failing { operation, subjects, .. }: &Failing| {
            let lasting = subjects.lasting(now).filter(|(subject, _)| is_relevant(operation, subject));
            condition(node, now, operation, &Vec::from_iter(lasting))
        };
        self.0.lock().values().filter_map(describe).collect()
    }

    /// Returns the line to log, if any.
    fn record(
        &self,
        attempt: Range<MonotonicTime>,
        operation: &'static Operation,
        subject: Subject,
        cause: String,
    ) -> Option<String> {
        let now = attempt.end;
        let mut all = self.0.lock();
        let failing = all.entry(operation.action).or_insert_with(|| Failing {
            operation,
            subjects: Streaks::new(if operation.kind.is_some() { usize::MAX } else { MAX_TRACKED }),
            logged_causes: Streaks::new(MAX_TRACKED),
            limiter: LogLimiter::new(MAX_LINES_PER_MINUTE, Duration::from_mins(1)),
            awaits_recovery: None,
        });
        let streak = failing.subjects.record_attempt(attempt, operation.recurrence, subject.clone(), cause.clone());
        if operation.is_quiet && !streak.is_some_and(|streak| streak.is_lasting) {
            return None;
        }
        let is_new = failing.logged_causes.get(now, &cause).is_none();
        if is_new {
            failing.limiter.admit(now)?;
            failing.awaits_recovery = Some(subject.clone());
        }
        let line = is_new.then(|| format!("cannot {}: {cause}", operation.on(&subject)));
        failing.logged_causes.record(now, CAUSES, cause, ());
        line
    }

    /// Returns the line to log, if any.
    fn end(&self, now: MonotonicTime, operation: &Operation, subject: &Subject) -> Option<String> {
        let mut all = self.0.lock();
        let failing = all.get_mut(operation.action)?;
        let Streak { since, count, .. } = failing.subjects.end(subject)?;
        let is_over = failing.subjects.current(now).next().is_none() && failing.awaits_recovery.take().is_some();
        is_over.then(|| {
            let time = span(i64::try_from(now.since(since).as_millis()).unwrap_or(i64::MAX));
            let attempts = format!("{count} failed attempt{} in {time}", plural(count as usize));
            format!("no longer fails to {}, after {attempts}", operation.on(subject))
        })
    }
}

fn condition(
    node: i32,
    now: MonotonicTime,
    operation: &Operation,
    lasting: &[(&Subject, &Streak<String>)],
) -> Option<Condition> {
    let (kind, since) = (operation.kind?, lasting.iter().map(|(_, streak)| streak.since).min()?);
    let message = |subjects: &str| format!("node {node} cannot {}: {}", operation.on(&subjects), lasting[0].1.latest);
    let partitions = Vec::from_iter(lasting.iter().filter_map(|(subject, _)| match subject {
        Subject::Partition(partition) => Some(partition.clone()),
        Subject::Node | Subject::Name(_) => None,
    }));
    let of_others = || Condition::new(kind, message(&listed(lasting.iter().map(|(subject, _)| subject), MAX_NAMED)));
    let condition = of_partitions(kind, &partitions, message).unwrap_or_else(of_others);
    Some(Condition { remedy: operation.remedy.map(str::to_owned), ..condition.aged(now.since(since)) })
}

/// Returns one condition for all `partitions`, or `None` if there are none. `message` is called with a text that has
/// the number of partitions and the names of the first few.
pub fn of_partitions(
    kind: &'static Kind,
    partitions: &[TopicPartition],
    message: impl FnOnce(&str) -> String,
) -> Option<Condition> {
    let count = partitions.len();
    (count > 0).then(|| {
        let text = format!("{count} partition{} ({})", plural(count), listed(partitions, MAX_NAMED));
        let named = partitions.iter().take(MAX_NAMED).filter(|name| !is_internal_topic(&name.topic));
        named.fold(Condition::new(kind, message(&text)), |condition, name| condition.naming_topic(name.topic.clone()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::TASK_FAILING;

    static COPY: Operation = Operation { kind: Some(&TASK_FAILING), ..Operation::new("copy {}") };

    fn at(seconds: u64) -> MonotonicTime {
        MonotonicTime::from_millis(1000 * seconds)
    }

    fn partition(partition: i32) -> Subject {
        Subject::Partition(TopicPartition { topic: "orders".into(), partition })
    }

    #[test]
    fn an_outage_is_one_line_one_condition_and_one_recovery() {
        let failures = Failures::default();
        let shown = |now| Vec::from_iter(failures.conditions(1, at(now), |_, _| true).into_iter().map(|it| it.message));
        let mut lines = Vec::new();
        for now in 0..600 {
            lines.extend((0..4).filter_map(|it| failures.record(at(now)..at(now), &COPY, partition(it), "why".into())));
            assert_eq!(shown(now).len(), usize::from(now >= 15));
        }
        assert_eq!(lines, ["cannot copy orders-0: why"]);
        assert_eq!(failures.end(at(600), &COPY, &partition(0)), None);
        assert_eq!(shown(600), ["node 1 cannot copy 3 partitions (orders-1, orders-2, orders-3): why"]);
        assert_eq!(shown(620), [""; 0], "the retries have ended");
        let lines = Vec::from_iter((1..4).filter_map(|it| failures.end(at(600), &COPY, &partition(it))));
        assert_eq!(lines, ["no longer fails to copy orders-3, after 600 failed attempts in 10 min"]);
    }

    #[test]
    fn failures_that_do_not_recur_have_one_last_line() {
        let failures = Failures::default();
        failures.record(at(0)..at(0), &COPY, partition(0), "why".into());
        let lines = Vec::from_iter((0..200).flat_map(|now| failures.ended(at(now))));
        assert_eq!(lines, ["no longer fails to copy orders-0, or no longer tries"]);
    }

    #[test]
    fn new_causes_are_logged_up_to_a_limit() {
        let failures = Failures::default();
        let is_logged = |now, cause: u32| failures.record(at(now)..at(now), &COPY, Subject::Node, cause.to_string());
        assert_eq!((0..1000).filter_map(|cause| is_logged(0, cause)).count(), 10);
        assert!(is_logged(59, 0).is_none() && is_logged(60, 0).is_none() && is_logged(60, 999).is_some());
    }

    #[test]
    fn a_quiet_operation_is_logged_once_its_failure_lasts() {
        static LOAD: Operation = Operation { is_quiet: true, ..Operation::new("load") };
        let failures = Failures::default();
        let lines = [0, 10, 20].map(|now| failures.record(at(now)..at(now), &LOAD, Subject::Node, "why".into()));
        assert_eq!(lines, [None, None, Some("cannot load: why".to_owned())]);
        assert_eq!(failures.conditions(1, at(20), |_, _| true), []);
    }
}
