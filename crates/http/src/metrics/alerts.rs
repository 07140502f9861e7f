//! Checks that `deploy/metrics/alerts.yml` matches the table of conditions. To generate the rule that lists the kinds
//! with their own alerts, run `WRITE_DOCS=1 cargo xtask test -p http generic_alerts`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use raftsman_conditions::table;

/// The start of the selector in the rule `raftsman:condition:generic`.
const SELECTOR: &str = "raftsman_condition{condition!~\"";

/// The alerts that belong to no kind, and why.
const WITHOUT_KIND: &[(&[&str], &str)] = &[
    (&["RaftsmanProblem", "RaftsmanWarning"], "they cover all kinds without their own alerts"),
    (
        &[
            "RaftsmanClusterDown",
            "RaftsmanClusterMissing",
            "RaftsmanNoTargets",
            "RaftsmanSeveralControllers",
            "RaftsmanConsumerLagOmitted",
            "RaftsmanConsumerLagTruncated",
        ],
        "they are about the monitoring, which a node cannot see",
    ),
    (
        &["RaftsmanFlushesSlow", "RaftsmanQueueBacklogGrows", "RaftsmanCompactionBacklogGrows"],
        "they need a rate or a history",
    ),
    (&["RaftsmanTransactionHangs", "RaftsmanTransactionHoldsUpCopying"], "they watch one transaction over time"),
    (&["RaftsmanGroupMembersTimeOut"], "it is about an application, and `health` about the cluster"),
    (
        &["RaftsmanConsumerBehind", "RaftsmanConsumerLagUnknown", "RaftsmanConsumerOutOfRange"],
        "how far a group may lag is the application's choice",
    ),
];

fn path() -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "../../deploy/metrics/alerts.yml"].iter().collect()
}

#[test]
fn the_generic_alerts_omit_exactly_the_kinds_with_their_own_alerts() {
    let rules = std::fs::read_to_string(path()).unwrap();
    let (before, rest) = rules.split_once(SELECTOR).unwrap();
    let (listed, after) = rest.split_once('"').unwrap();
    let names = BTreeSet::from_iter(table::all().filter(|kind| !kind.alerts.is_empty()).map(|kind| kind.name));
    let expected = Vec::from_iter(names).join("|");
    if std::env::var_os("WRITE_DOCS").is_some() {
        std::fs::write(path(), format!("{before}{SELECTOR}{expected}\"{after}")).unwrap();
    } else {
        assert_eq!(listed, expected, "alerts.yml is out of date: the top of alerts.rs says how to generate the rule");
    }
}

#[test]
fn every_alert_has_a_kind_or_a_reason_why_it_has_none() {
    let rules = std::fs::read_to_string(path()).unwrap();
    let alerts = BTreeSet::from_iter(rules.split("- alert: ").skip(1).filter_map(|it| it.split_whitespace().next()));
    let paired = BTreeSet::from_iter(table::all().flat_map(|kind| kind.alerts).copied());
    let explained = BTreeSet::from_iter(WITHOUT_KIND.iter().flat_map(|(names, _)| *names).copied());
    assert_eq!(&paired & &explained, [].into(), "these alerts have a kind, so remove them from WITHOUT_KIND");
    let known = &paired | &explained;
    assert_eq!(&known - &alerts, [].into(), "these alerts do not exist");
    assert_eq!(&alerts - &known, [].into(), "add these alerts to the `alerts` of a kind, or to WITHOUT_KIND");
}
