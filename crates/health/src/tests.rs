use std::sync::Arc;

use raftsman_client::{ClusterDescription, Metadata, NodeDescription, PartitionMetadata, TopicMetadata};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{
    BACKUP_FAILING, DIRECTORY_FAILED, DISK_FULL, DISK_HUNG, HIDDEN, LINK_ERROR, NOT_CHECKED, UNSERVED,
};
use raftsman_types::{ErrorCode, TopicId};

use crate::leaders::below_min_in_sync;
use crate::node_reports::NodeReports;
use crate::quorum::Quorum;
use crate::{Report, Strictness};

pub const STRICT: Strictness = Strictness { fails_on_unknown: true, fails_on_warnings: false };

pub fn cluster(fenced: bool, controller: Option<i32>) -> ClusterDescription {
    let broker = |node_id, is_fenced| NodeDescription {
        node_id,
        host: "h".to_owned(),
        port: 9092,
        is_fenced,
        ..Default::default()
    };
    ClusterDescription {
        cluster_id: "c".to_owned(),
        controller_id: controller,
        brokers: vec![broker(2, fenced), broker(1, false)],
        ..Default::default()
    }
}

pub fn topics(leader: Option<i32>, isr: &[i32]) -> Metadata {
    let partition = PartitionMetadata {
        index: 0,
        error: ErrorCode::None,
        leader,
        leader_epoch: 0,
        replicas: vec![1, 2],
        isr: isr.to_vec(),
        offline: Vec::new(),
    };
    let topic =
        TopicMetadata { error: ErrorCode::None, id: TopicId::ZERO, is_internal: false, partitions: vec![partition] };
    Metadata { topics: [(Arc::from("t"), topic)].into(), ..Metadata::default() }
}

fn healthy_with(conditions: impl IntoIterator<Item = Condition>) -> Report {
    let mut report = Report::of(&cluster(false, Some(1)), &topics(Some(1), &[1, 2]));
    report.conditions.extend(conditions);
    report
}

/// The lines after the summary of two brokers.
fn printed(report: &Report) -> Vec<String> {
    report.lines(&cluster(false, Some(1))).split_off(4)
}

fn with_quorum(mut report: Report, quorum: Quorum) -> Report {
    report.conditions.extend(quorum.conditions(&NodeReports::default()));
    Report { quorum: Some(quorum), ..report }
}

#[test]
fn anything_amiss_is_not_ok() {
    assert!(Report::of(&cluster(false, Some(1)), &topics(Some(1), &[1, 2])).is_well());
    for (cluster, topics) in [
        (cluster(true, Some(1)), topics(Some(1), &[1, 2])),
        (cluster(false, None), topics(Some(1), &[1, 2])),
        (cluster(false, Some(1)), topics(Some(1), &[1])),
        (cluster(false, Some(1)), topics(None, &[1, 2])),
    ] {
        let report = Report::of(&cluster, &topics);
        assert!(!report.is_well());
        assert_eq!(report.lines(&cluster).last().unwrap(), "NOT OK");
    }
}

#[test]
fn failed_and_full_directories_are_named() {
    let lines = printed(&healthy_with([
        Condition::new(&DIRECTORY_FAILED, "/b of node 2"),
        Condition::new(&DIRECTORY_FAILED, "/c of node 2"),
        Condition::new(&DISK_FULL, "/a of node 1 (7 bytes left)"),
    ]));
    assert_eq!(
        lines[..2],
        ["Full directories: /a of node 1 (7 bytes left)", "Failed directories: /b of node 2, /c of node 2"]
    );
    assert_eq!(lines.last().unwrap(), "NOT OK");
}

#[test]
fn a_leader_that_does_not_serve_is_not_ok() {
    let quorum = Quorum::Known { voters: (1..=3).collect(), leader: 1, missing: Vec::new() };
    let mut report = Report { spare_replicas: Some(2), ..with_quorum(healthy_with([]), quorum) };
    assert_eq!(printed(&report)[1..], ["Failures it survives: 1\tOf voters: 1\tOf brokers: 2", "OK"]);
    report.conditions.push(Condition::new(&UNSERVED, "t-0"));
    let lines = printed(&report);
    assert_eq!([&lines[0], &lines[2]], ["Not served: t-0", "Failures it survives: 0\tOf voters: 1\tOf brokers: 0"]);
    assert_eq!(lines.last().unwrap(), "NOT OK");
}

#[test]
fn hidden_parts_fail_only_on_request() {
    let mut report =
        healthy_with([Condition::new(&HIDDEN, "an older release"), Condition::new(&NOT_CHECKED, "node 1")]);
    let lines = printed(&report);
    assert_eq!(lines[..2], ["Warning: an older release", "Not checked, unreachable from here: node 1"]);
    assert!(lines[2].starts_with("Advice: ") && lines[3] == "OK", "{lines:?}");
    report.strictness.fails_on_warnings = true;
    assert!(!report.is_well());
    let lines = printed(&Report { strictness: STRICT, ..report });
    assert_eq!([&lines[0], lines.last().unwrap()], ["an older release", "NOT OK"]);
}

#[test]
fn a_warning_has_advice_and_fails_only_on_request() {
    let mut report = Report { strictness: STRICT, ..healthy_with([Condition::new(&BACKUP_FAILING, "a\nOK\x1b[2J")]) };
    let labels =
        |report: &Report| Vec::from_iter(printed(report).iter().map(|it| it.split(':').next().unwrap().to_owned()));
    assert_eq!(printed(&report)[0], "Warning: a?OK?[2J");
    assert_eq!(labels(&report), ["Warning", "Advice", "OK"]);
    report.strictness.fails_on_warnings = true;
    assert_eq!(labels(&report), ["Warning", "Remedy", "NOT OK"]);
}

#[test]
fn a_node_is_up_only_on_current_evidence() {
    for (is_stale, missing, expected) in [
        (false, vec![], ["2", "up", "up", "OK"]),
        (true, vec![], ["unknown", "up", "unknown", "NOT OK"]),
        (false, vec![(1, None), (2, None)], ["2", "up", "unknown", "NOT OK"]),
    ] {
        let cluster = ClusterDescription { is_stale, ..cluster(false, Some(2)) };
        let report = Report::of(&cluster, &topics(Some(2), &[1, 2]));
        let mut report = with_quorum(report, Quorum::Known { voters: (1..=5).collect(), leader: 3, missing });
        report.responsive.insert(1);
        let lines = report.lines(&cluster);
        assert_eq!([0, 1, 2, lines.len() - 1].map(|index| lines[index].rsplit(": ").next().unwrap()), expected);
    }
}

#[test]
fn a_broken_link_fails_the_check_even_if_all_replicas_are_in_sync() {
    let mut cluster = cluster(false, Some(1));
    cluster.brokers[0].unreachable_from = vec![1];
    let lines = Report::of(&cluster, &topics(Some(1), &[1, 2])).lines(&cluster);
    assert_eq!(lines[4], "Broken link: broker 1 cannot connect to broker 2");
    assert_eq!(lines.last().unwrap(), "NOT OK");
}

#[test]
fn each_cause_of_a_demotion_has_a_remedy() {
    use raftsman_metadata::DemotionCause::{DiskFull, Flapping, Slow, Unreachable};
    use raftsman_metadata::{SlowResource, Slowness};
    let slow = |resource| Slow(Slowness { resource, delay_ms: 500, peer_delay_ms: 1 });
    for cause in [slow(SlowResource::Disk), slow(SlowResource::Cpu), Unreachable, DiskFull, Flapping] {
        let mut cluster = cluster(false, Some(1));
        cluster.brokers[0].demotion_reason = Some(cause.to_string());
        cluster.brokers[0].demotion_cause = Some(cause.name().to_owned());
        let lines = Report::of(&cluster, &topics(Some(1), &[1, 2])).lines(&cluster);
        assert!(lines[4].starts_with("Demoted: broker 2") && lines[5].starts_with("Remedy: "), "{lines:?}");
        assert_eq!(lines[6], "NOT OK");
    }
}

#[test]
fn nodes_are_listed_in_order() {
    let report = Report::of(&cluster(false, Some(1)), &topics(Some(1), &[1]));
    let lines = report.lines(&cluster(false, Some(1)));
    assert!(lines[1].starts_with("Node: 1\t") && lines[2].starts_with("Node: 2\t"), "{lines:?}");
    assert!(lines.contains(&"Under-replicated: t-0".to_owned()), "{lines:?}");
}

#[test]
fn a_dead_broker_comes_first_and_hides_no_other_finding() {
    let topics = topics(Some(1), &[1]);
    let quorum = Quorum::Known { voters: (1..=3).collect(), leader: 1, missing: vec![(2, None)] };
    let mut report = with_quorum(Report::of(&cluster(true, Some(1)), &topics), quorum);
    report.conditions.push(Condition::new(&LINK_ERROR, "east"));
    report.add_below_min_in_sync(&below_min_in_sync(&topics, &[("t".to_owned(), "2".to_owned())].into()));
    let expected = [
        ("Broker 2 is down", true),
        ("A cluster link needs attention", true),
        ("1 partition is rejecting writes with acks=all", false),
        ("The quorum survives no further failure", false),
        ("1 partition is under-replicated", false),
    ];
    let findings = report.findings();
    assert_eq!(Vec::from_iter(findings.iter().map(|it| (it.title.as_str(), it.remedy().is_some()))), expected);

    report.conditions.push(Condition::new(&DISK_HUNG, "/data").on_node(2));
    assert!(!printed(&report).concat().contains("Start the broker"));
}

#[test]
fn a_lost_quorum_prints_one_remedy() {
    let report = Report::of_view(&cluster(true, None), &topics(None, &[1]), true, "");
    let lines = printed(&with_quorum(report, Quorum::Silent(String::new())));
    let remedies = Vec::from_iter(lines.iter().filter(|line| line.starts_with("Remedy:")));
    assert!(matches!(remedies[..], [only] if only.contains("The quorum is not responding")), "{lines:#?}");
}
