//! Queues, consumer groups and cluster links.

use crate::Line::{Labelled, Summary};

kinds! {
    QUEUE_BLOCKED = Problem "queues" "A queue is blocked" {
        line: Labelled("Queue blocked"),
        remedy: "Repair the dead-letter topic, or see the limit of waiting records",
        page: "share-groups#dead-letter-queue",
        alerts: &["RaftsmanDeadLettersBlocked"],
    }
    GROUP_STALLED = Problem "stalled" "A group is stalled" {
        line: Summary("Only in the console"),
        remedy: "Read the consumer's log, or end the open transaction",
        page: "troubleshooting#consumers-are-stuck",
    }
    GROUP_WITHOUT_MEMBERS = Warning "no-members" "A group has no members" {
        line: Summary("Only in the console"),
        remedy: "Start the application. If it is retired, delete the group",
        page: "troubleshooting#consumers-are-stuck",
        category: "no-members",
    }
    LINK_ERROR = Problem "links" "A cluster link needs attention" {
        line: Labelled("Link error"),
        remedy: "The copy lacks records or offsets. `raftsman link describe` prints the remedy",
        page: "link-problems",
        alerts: &["RaftsmanLinkFailed", "RaftsmanLinkIncomplete", "RaftsmanLinkSourceUnavailable", "RaftsmanLinkCannotWrite"],
    }
}
