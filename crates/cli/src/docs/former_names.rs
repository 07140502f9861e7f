//! The names that pages and sections had in earlier releases. Runbooks, scripts and the messages of older nodes use them.
//!
//! When you remove or rename a released page or heading, add its name here. Also add a removed page to `book.toml`.

/// Each current name with its former names, as `PAGE` or `PAGE#ANCHOR`. A section needs no entry if it has kept its
/// heading and moved together with its page.
const FORMER_NAMES: &[(&str, &[&str])] = &[
    ("CHANGELOG", &["upgrading#until-the-upgrade-is-complete"]),
    (
        "CHANGELOG#040",
        &[
            "CHANGELOG#brokers-and-controllers",
            "CHANGELOG#commands-and-console",
            "CHANGELOG#fixes-for-lost-or-wrong-data",
            "CHANGELOG#highlights",
            "CHANGELOG#speed-compared-with-030",
        ],
    ),
    ("CHANGELOG#050", &["CHANGELOG#050-unreleased"]),
    (
        "CHANGELOG#earlier-releases",
        &[
            "CHANGELOG#010",
            "CHANGELOG#020",
            "CHANGELOG#030",
            "CHANGELOG#backups-and-tiered-storage",
            "CHANGELOG#data-loss-in-010",
            "CHANGELOG#deleted-topics",
            "CHANGELOG#disks",
            "CHANGELOG#from-30cb773-or-d5a8b3b",
            "CHANGELOG#from-any-010-release",
            "CHANGELOG#from-d5a8b3b",
            "CHANGELOG#restarts-and-settings",
            "CHANGELOG#security",
            "CHANGELOG#security-settings",
            "CHANGELOG#upgrading-from-010",
        ],
    ),
    ("cluster-linking#secure-a-link", &["link-security", "link-security#securing-a-cluster-link"]),
    ("connect-a-client", &["replication#client-settings"]),
    ("connect-a-client#librdkafka", &["replication#admin-clients"]),
    ("corruption", &["corruption#corrupt-and-missing-files"]),
    ("corruption#scrubbing-and-verification", &["scrubbing"]),
    ("corruption#the-background-scrubber", &["scrubbing#monitor-scrubs-and-repairs"]),
    ("docker", &["image#docker-image"]),
    ("docker#advertised-address", &["image#advertised-address"]),
    ("docker#docker-compose", &["README#docker-compose"]),
    ("docker#testcontainers", &["image#testcontainers"]),
    (
        "guarantees#how-the-guarantees-are-tested",
        &[
            "testing",
            "testing#commands",
            "testing#fault-injection",
            "testing#kinds-of-tests",
            "testing#other-suites",
            "testing#planted-bugs",
            "testing#scheduled-checks",
            "testing#testing",
            "testing#the-simulator",
            "testing#upgrades",
            "testing#what-counts-as-a-failure",
        ],
    ),
    ("known-issues", &["limits#known-weaknesses"]),
    ("known-issues#risks-of-data-loss", &["limits#risks-of-data-loss"]),
    ("known-issues#untested", &["kubernetes#test-coverage"]),
    ("link-failover", &["link-failover#standby-clusters-and-failback"]),
    ("link-failover#troubleshoot-a-link", &["link-problems", "link-problems#troubleshooting-a-cluster-link"]),
    ("memory-limits#client-budgets", &["client-budgets"]),
    ("memory-limits#partition-budget", &["topic-limits#partition-budget"]),
    ("moving-from-kafka#groups-and-transactions-after-a-takeover", &["coordinators#after-a-takeover-from-kafka"]),
    ("operating-queues#metrics-and-alerts", &["queues#monitor-a-queue"]),
    ("operating-queues#see-what-waits", &["queues#see-what-waits"]),
    (
        "performance#running-benchmarks",
        &[
            "performance#consumers-at-the-tail",
            "performance#long-links-and-large-brokers",
            "performance#syncing-many-files",
        ],
    ),
    ("production#the-hardened-systemd-unit", &["upgrading#the-hardened-systemd-unit"]),
    ("queues", &["share-groups", "share-groups#share-groups"]),
    ("queues#group-settings", &["share-groups#settings"]),
    ("queues#job-queues", &["queues#retries-delays-and-order-by-key"]),
    ("quotas", &["quotas#quotas"]),
    ("quotas#topic-limits", &["topic-limits", "topic-limits#replication-factor-and-partition-count"]),
    ("replication", &["replication#replication"]),
    ("replication#coordinator-failover", &["coordinators#failover"]),
    ("replication#coordinators", &["coordinators", "coordinators#logging", "coordinators#writes"]),
    (
        "replication#demotion",
        &[
            "fault-handling#demotion",
            "fault-handling#slow-disk-or-cpu",
            "fault-handling#unreachable-brokers",
            "fault-handling#when-a-broker-is-demoted",
            "fault-handling#when-it-returns",
            "fault-handling#which-isrs-it-leaves",
        ],
    ),
    ("replication#silent-failures", &["replication#stalled-transactions"]),
    ("runbook#nodes-and-the-quorum", &["monitoring#outage-and-certificate-alerts"]),
    ("scaling", &["balancing"]),
    ("scaling#change-the-controller-quorum", &["quorum-changes", "quorum-changes#changing-the-controller-quorum"]),
    ("security/identity-provider", &["identity-provider"]),
    ("storage#disk-faults", &["fault-handling", "fault-handling#fault-handling"]),
    ("tools", &["tools#command-line-tools"]),
    ("troubleshooting#slow-full-and-unreachable-nodes", &["slow-nodes"]),
];

/// The current page and anchor for a former page, or for one of its sections if `anchor` is not empty.
pub(super) fn of_page<'a>(page: &str, anchor: &'a str) -> Option<(&'static str, &'a str)> {
    let current = |anchor: &str| find(|former| former.0.eq_ignore_ascii_case(page) && former.1 == anchor);
    current(anchor).or_else(|| Some((current("")?.0, anchor)))
}

/// The current page and anchor for a former section that is named without its page.
pub(super) fn of_section(anchor: &str) -> Option<(&'static str, &'static str)> {
    find(|former| !anchor.is_empty() && former.1 == anchor)
}

fn find(is_wanted: impl Fn((&str, &str)) -> bool) -> Option<(&'static str, &'static str)> {
    let (current, _) = FORMER_NAMES.iter().find(|(_, names)| names.iter().any(|name| is_wanted(split(name))))?;
    Some(split(current))
}

fn split(name: &str) -> (&str, &str) {
    name.split_once('#').unwrap_or((name, ""))
}
