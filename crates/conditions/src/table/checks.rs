//! Checks without a result.

use crate::Line::{Advice, Each, Joined, Labelled};

kinds! {
    CHECK_FAILED = Problem "check-failed" "Some checks got no result" {
        line: Labelled("Check failed"),
        remedy: "Repeat the check, then read the node's log",
        page: "troubleshooting#before-you-start",
        category: "unchecked",
    }
    CORRUPTION_UNKNOWN = Problem "corruption-unknown" "A broker did not report on its records" {
        line: Labelled("Corruption unknown"),
        remedy: "Repeat the check, then read the broker's log",
        page: "troubleshooting#before-you-start",
        category: "unchecked",
    }
    LINKS_UNKNOWN = Problem "links-unknown" "The state of the cluster links is unknown" {
        line: Labelled("Links unknown"),
        remedy: "Repeat the check, then read the broker's log",
        page: "troubleshooting#before-you-start",
        category: "unchecked",
    }
    DELETION_UNKNOWN = Problem "deletion-unknown" "It is unknown whether deletion is suspended" {
        line: Labelled("Deletion unknown"),
        remedy: "Repeat the check",
        page: "recovery#suspended-deletion",
        category: "deletion",
    }
    PERMISSION_DENIED = Problem "permission-denied" "Missing permissions hide a part of the cluster" {
        line: Labelled("Permission denied"),
        remedy: "Allow `Describe` on the cluster and all topics, or check one node with `raftsman health --server-only`",
        page: "monitoring#health-checks",
        category: "unchecked",
    }
    HIDDEN = Unknown "hidden" "Not everything was checked" {
        line: Advice,
        remedy: "Upgrade older nodes, and run the check with all permissions where it reaches all advertised addresses",
        page: "monitoring#health-checks",
    }
    NOT_CHECKED = Unknown "not-checked" "Some brokers cannot be reached from here" {
        line: Joined("Not checked, unreachable from here"),
        remedy: "That is normal inside a container. If applications run on this host, they cannot reach these brokers \
                 either: correct `advertised.listeners`",
        page: "troubleshooting#clients-connect-then-time-out",
    }
    LISTENERS_UNKNOWN = Warning "listeners-unknown" "The listeners were not checked" {
        line: Advice,
        remedy: "Allow `DescribeConfigs` on the cluster",
        page: "monitoring#health-checks",
    }
    CONDITIONS_UNKNOWN = Warning "conditions-unknown" "Some nodes did not report their conditions" {
        remedy: "Upgrade these nodes to release 0.6.0 or later. Controllers must also allow the brokers `Describe` on the \
                 cluster",
        page: "upgrading#rolling-upgrade",
    }
    NEWER_PROBLEM = Problem "newer-problem" "A node of a newer release reports a problem" {
        line: Each("Problem"),
        remedy: "Run `raftsman health` of that release",
        page: "upgrading#rolling-upgrade",
    }
    ADVICE = Warning "advice" "A node of another release has a warning" {
        line: Advice,
        remedy: "Follow the line",
        page: "upgrading#rolling-upgrade",
    }
}
