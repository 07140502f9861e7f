//! Groups conditions into findings, and tells causes from their consequences.

use std::cmp::Reverse;
use std::time::Duration;

use raftsman_types::listed;

use crate::{Condition, Kind, Line, table};

const MAX_JOINED: usize = 10;

/// All conditions of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub kind: &'static Kind,
    /// The kind's title, unless the caller has a more specific one.
    pub title: String,
    pub conditions: Vec<Condition>,
    /// The kind that explains the conditions, if each of them has a cause among the other findings.
    pub cause: Option<&'static Kind>,
    /// The conditions that nothing explains, as indexes.
    unexplained: Vec<usize>,
}

/// What to do about a finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// The remedy in the table, with the command that prints the details.
    General(String),
    /// The remedy that a condition has brought.
    Specific(String),
}

/// Returns the findings that fail the check before the others, and causes before consequences. A cause ranks as high
/// as its worst consequence.
pub fn diagnose(conditions: &[Condition]) -> Vec<Finding> {
    let mut findings = Vec::from_iter(table::all().filter_map(|kind| Finding::of(kind, conditions)));
    findings.sort_by_cached_key(|finding| {
        let severity = finding.kind.severity;
        let effects = conditions.iter().filter(|it| finding.conditions.iter().any(|cause| explains(cause, it)));
        let impact = effects.map(|effect| effect.kind.severity).fold(severity, Ord::max);
        (!severity.fails(), finding.cause.is_some(), Reverse(impact))
    });
    findings
}

fn explains(cause: &Condition, effect: &Condition) -> bool {
    let is_elsewhere =
        !cause.kind.affects_peers && cause.node.zip(effect.node).is_some_and(|(one, other)| one != other);
    // A check that fails must have a remedy.
    let is_weaker = effect.kind.severity.fails() && !cause.kind.severity.fails();
    let is_of_other_group = cause.groups.first().zip(effect.groups.first()).is_some_and(|(one, other)| one != other);
    !is_elsewhere && !is_weaker && !is_of_other_group && cause.kind.explains(effect.kind)
}

impl Finding {
    fn of(kind: &'static Kind, all: &[Condition]) -> Option<Finding> {
        let conditions = Vec::from_iter(all.iter().filter(|condition| condition.kind == kind).cloned());
        let cause_of = |effect| all.iter().find(|cause| explains(cause, effect)).map(|cause| cause.kind);
        let causes = Vec::from_iter(conditions.iter().map(cause_of));
        let unexplained = Vec::from_iter((0..causes.len()).filter(|index| causes[*index].is_none()));
        let cause = causes.first()?.filter(|_| unexplained.is_empty());
        Some(Finding { kind, title: kind.title.to_owned(), conditions, cause, unexplained })
    }

    /// The distinct messages. Several nodes can report the same condition.
    fn messages(&self) -> Vec<&str> {
        distinct(self.conditions.iter().map(|condition| condition.message.as_str()))
    }

    /// The messages for JSON and the console.
    pub fn details(&self) -> Vec<String> {
        match self.kind.line {
            Line::Labelled(_) => self.lines(),
            _ => self.messages().into_iter().map(str::to_owned).collect(),
        }
    }

    /// The lines of `raftsman health`.
    pub fn lines(&self) -> Vec<String> {
        let label = self.kind.line.label();
        match self.kind.line {
            Line::Summary(_) => Vec::new(),
            Line::Joined(_) => vec![format!("{label}: {}", listed(self.messages(), MAX_JOINED))],
            Line::Each(_) | Line::Labelled(_) | Line::Advice => {
                self.messages().into_iter().map(|message| format!("{label}: {message}")).collect()
            }
        }
    }

    /// The conditions that no other finding explains.
    pub fn unexplained(&self) -> impl Iterator<Item = &Condition> {
        self.unexplained.iter().map(|index| &self.conditions[*index])
    }

    /// A consequence has no remedies.
    pub fn remedies(&self) -> Vec<Remedy> {
        let general = || format!("{} [{}]", self.kind.remedy, self.kind.docs_command());
        distinct(self.unexplained().map(|condition| match &condition.remedy {
            Some(own) => Remedy::Specific(own.clone()),
            None => Remedy::General(general()),
        }))
    }

    /// All remedies as one text.
    pub fn remedy(&self) -> Option<String> {
        let texts = self.remedies().into_iter().map(|(Remedy::General(text) | Remedy::Specific(text))| text);
        texts.reduce(|all, next| format!("{all}. {next}"))
    }

    /// The age of the oldest condition whose age is known.
    pub fn age(&self) -> Option<Duration> {
        self.conditions.iter().filter_map(|condition| condition.age).max()
    }
}

fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in items {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::*;

    /// The names of the findings. Those with a remedy are in capitals.
    fn diagnosed(conditions: &[(&'static Kind, i32)]) -> String {
        let condition = |(kind, node): &(&'static Kind, i32)| match Condition::new(kind, "") {
            condition if *node == 0 => condition,
            condition => condition.on_node(*node),
        };
        let name = |finding: Finding| match finding.remedy() {
            Some(_) => finding.kind.name.to_uppercase(),
            None => finding.kind.name.to_owned(),
        };
        let conditions = Vec::from_iter(conditions.iter().map(condition));
        Vec::from_iter(diagnose(&conditions).into_iter().map(name)).join(" ")
    }

    #[test]
    fn a_cause_comes_first_and_has_the_only_remedy() {
        let down = [(&UNDER_REPLICATED, 0), (&UNDER_MIN_ISR, 0), (&VOTER_MISSING, 2), (&BROKER_DOWN, 2)];
        assert_eq!(diagnosed(&down), "FENCED min-isr voter-missing under-replicated");
        let hung = [(&BROKER_DOWN, 2), (&UNDER_REPLICATED, 0), (&DISK_HUNG, 2)];
        assert_eq!(diagnosed(&hung), "DISK-HUNG fenced under-replicated");
        let lost = [(&STALE_METADATA, 0), (&BROKER_DOWN, 2), (&UNSERVED, 0), (&DELETION_UNKNOWN, 0), (&QUORUM_LOST, 0)];
        assert_eq!(diagnosed(&lost), "QUORUM-LOST stale fenced unserved deletion-unknown");
    }

    #[test]
    fn a_cause_explains_nothing_on_another_node() {
        assert_eq!(diagnosed(&[(&BROKER_DOWN, 2), (&BROKER_DOWN, 3), (&DISK_HUNG, 2)]), "DISK-HUNG FENCED");
        assert_eq!(diagnosed(&[(&BROKER_DOWN, 2), (&VOTER_MISSING, 3)]), "FENCED VOTER-MISSING");
    }

    #[test]
    fn a_failing_queue_explains_only_its_own_missing_workers() {
        for (group, has_remedy) in [("a", false), ("b", true)] {
            let failing = Condition::new(&JOBS_FAILING, "").naming_group("a");
            let findings = diagnose(&[failing, Condition::new(&NO_WORKERS, "").naming_group(group)]);
            assert_eq!(findings[1].remedy().is_some(), has_remedy);
        }
    }

    #[test]
    fn only_a_controller_explains_a_lost_quorum() {
        assert_eq!(diagnosed(&[(&QUORUM_LOST, 1), (&DISK_HUNG, 4), (&BROKER_DOWN, 5)]), "QUORUM-LOST DISK-HUNG fenced");
        assert_eq!(diagnosed(&[(&QUORUM_LOST, 1), (&DISK_HUNG, 1)]), "DISK-HUNG quorum-lost");
    }

    #[test]
    fn an_expired_certificate_explains_why_another_broker_does_not_return() {
        assert_eq!(diagnosed(&[(&BROKER_DOWN, 3), (&CERTIFICATE_EXPIRED, 1)]), "CERTIFICATE-EXPIRED fenced");
    }

    #[test]
    fn a_cause_ranks_as_high_as_its_worst_consequence() {
        let all = [(&BACKUP_FAILING, 1), (&WRONG_ADDRESS, 1), (&DIRECTORY_FAILED, 2)];
        assert_eq!(diagnosed(&all), "WRONG-ADDRESS FAILED BACKUP-FAILING");
        let all = [(&DIFFERENT_CLUSTER, 1), (&QUEUE_BLOCKED, 2), (&DISK_FULL, 2)];
        assert_eq!(diagnosed(&all), "FULL DIFFERENT-CLUSTER QUEUES");
        let all = [(&BUDGET_EXHAUSTED, 1), (&DELETION_SUSPENDED, 0), (&DIRECTORY_FAILED, 2), (&OFFLINE, 0)];
        assert_eq!(diagnosed(&all), "FAILED DELETION BUDGETS offline");
    }

    #[test]
    fn any_two_failing_kinds_leave_a_remedy_in_first_place() {
        for one in table::all() {
            for other in table::all().filter(|other| other.severity.fails()) {
                let first = &diagnose(&[Condition::new(one, ""), Condition::new(other, "")])[0];
                assert!(first.kind.severity.fails() && first.remedy().is_some(), "{one:?} and {other:?}");
            }
        }
    }

    #[test]
    fn a_condition_that_two_nodes_report_is_printed_once() {
        let blocked = |message, node| Condition::new(&QUEUE_BLOCKED, message).on_node(node);
        let findings = diagnose(&[blocked("a", 1), blocked("b", 2), blocked("a", 3)]);
        assert_eq!(findings[0].lines(), ["Queue blocked: a", "Queue blocked: b"]);
        assert_eq!(findings[0].remedies().len(), 1);
    }
}
