//! Conditions in a DescribeIntegrity response.

use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_integrity::{
    DescribeIntegrityResponse, DescribedCondition, DescribedFinding,
};

use crate::table::{self, ADVICE, NEWER_PROBLEM, QUEUE_BLOCKED};
use crate::{Condition, integrity};

impl From<&Condition> for DescribedCondition {
    fn from(condition: &Condition) -> DescribedCondition {
        let names = |names: &[Arc<str>]| names.iter().map(|name| Str::copy_from(name)).collect();
        DescribedCondition {
            name: condition.kind.name.into(),
            fails: condition.kind.severity.fails(),
            message: Str::copy_from(&condition.message),
            topics: names(&condition.topics),
            groups: names(&condition.groups),
            setting: condition.setting.as_deref().map(Str::copy_from),
            ends_with_command: condition.ends_with_command,
            remedy: condition.remedy.as_deref().map(Str::copy_from),
            age_ms: condition.age.map_or(-1, |age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX)),
        }
    }
}

/// The conditions of a node of any release.
pub fn reported_by(node: &DescribeIntegrityResponse) -> Vec<Condition> {
    let conditions = match node.has_conditions {
        true => Vec::from_iter(node.conditions.iter().map(of_described)),
        false => integrity::conditions(node).into_iter().chain(node.findings.iter().map(of_finding)).collect(),
    };
    conditions.into_iter().map(|condition| condition.on_node(node.node_id)).collect()
}

fn of_described(described: &DescribedCondition) -> Condition {
    // The node decides whether a condition fails the check, also if its release has another table.
    let known = table::find(&described.name).filter(|kind| kind.severity.fails() == described.fails);
    let names = |names: &[Str]| names.iter().map(|name| Arc::from(&**name)).collect();
    Condition {
        topics: names(&described.topics),
        groups: names(&described.groups),
        setting: described.setting.as_deref().map(str::to_owned),
        ends_with_command: described.ends_with_command,
        remedy: described.remedy.as_deref().map(str::to_owned),
        age: u64::try_from(described.age_ms).ok().map(Duration::from_millis),
        ..Condition::new(known.unwrap_or(if described.fails { &NEWER_PROBLEM } else { &ADVICE }), &*described.message)
    }
}

fn of_finding(finding: &DescribedFinding) -> Condition {
    Condition::new(if finding.blocks_queue { &QUEUE_BLOCKED } else { &ADVICE }, &*finding.message)
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::describe_integrity::DescribedCorruption;

    use super::*;
    use crate::table::{CORRUPT, DISK_HUNG, UNRECOVERABLE};

    #[test]
    fn a_condition_arrives_whole_and_an_unknown_one_keeps_its_verdict() {
        let sent = Condition::new(&DISK_HUNG, "run:").with_command("ls").naming_topic("t").naming_group("g");
        let sent = sent.with_remedy("Wait").aged(Duration::from_secs(3)).on_node(4);
        let sent = Condition { setting: Some("log.dirs".to_owned()), ..sent };
        let unknown = |fails| DescribedCondition { name: "future".into(), fails, ..Default::default() };
        let conditions = vec![DescribedCondition::from(&sent), unknown(true), unknown(false)];
        let node = DescribeIntegrityResponse { node_id: 4, has_conditions: true, conditions, ..Default::default() };
        let received = reported_by(&node);
        assert_eq!(received[0], sent);
        assert_eq!([received[1].kind, received[2].kind], [&NEWER_PROBLEM, &ADVICE]);
    }

    #[test]
    fn the_figures_of_an_older_release_become_conditions() {
        let range = DescribedCorruption {
            topic: "t".into(),
            start_offset: 5,
            end_offset: 8,
            is_unrecoverable: true,
            message: "run: raftsman skip-corrupt".into(),
            ..Default::default()
        };
        let node = DescribeIntegrityResponse {
            node_id: 1,
            corrupt_count: 3,
            corrupt_ranges: vec![range],
            findings: vec![DescribedFinding { blocks_queue: true, message: "a".into() }],
            ..Default::default()
        };
        let received = reported_by(&node);
        assert_eq!(
            Vec::from_iter(received.iter().map(|it| (it.kind, it.message.as_str(), it.ends_with_command))),
            [
                (&UNRECOVERABLE, "t-0 on node 1, offsets 5-7: run: raftsman skip-corrupt", true),
                (&CORRUPT, "2 more ranges on node 1", false),
                (&QUEUE_BLOCKED, "a", false),
            ]
        );
    }
}
