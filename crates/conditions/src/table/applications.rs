//! Queues, consumer groups and cluster links.

use crate::Line::{Advice, Each, Labelled, Summary};

/// A queue is failing only if at least this many different jobs fail.
pub const MIN_FAILING_JOBS: usize = 10;

kinds! {
    REQUESTS_FAILING = Critical "requests-failing" "A broker rejects all requests of one kind" {
        line: Each("Requests failing"),
        remedy: "Look up the error. `raftsman clients` shows all clients that get it",
        page: "troubleshooting#producers-get-errors",
    }
    CLIENT_FAILING = Warning "client-failing" "All requests of one kind fail for an application" {
        remedy: "Look up the error. `raftsman clients` shows all clients that get it",
        page: "troubleshooting#producers-get-errors",
    }
    QUEUE_BLOCKED = Problem "queues" "A queue is blocked" {
        line: Labelled("Queue blocked"),
        remedy: "Repair the dead-letter topic, or see the limit of waiting records",
        page: "queues#dead-letter-queue",
        alerts: &["RaftsmanDeadLettersBlocked", "RaftsmanQueueAtLimit"],
    }
    JOBS_FAILING = Critical "jobs-failing" "Every job of a queue fails" {
        line: Each("Jobs failing"),
        remedy: "Read the workers' logs, and fix or stop the workers. Then run `raftsman queues redrive`",
        page: "operating-queues#failing-jobs",
        causes: &[&NO_WORKERS],
        alerts: &["RaftsmanJobsFailing"],
    }
    SHARE_SESSIONS_EXHAUSTED = Critical "share-sessions" "A broker rejects new workers" {
        line: Each("Workers rejected"),
        remedy: "Stop the workers that you do not need, or raise `group.share.max.share.sessions`",
        page: "queues#group-settings",
    }
    JOBS_FAILING_ON_NODE = Warning "jobs-failing-on-node" "Every job of a queue fails on one broker" {
        remedy: "Read the workers' logs. Look for a key or a partition that the failed jobs have in common",
        page: "operating-queues#failing-jobs",
        causes: &[&NO_WORKERS],
    }
    JOBS_DIED = Warning "jobs-died" "Some jobs have become dead letters" {
        remedy: "Read the dead letters and the workers' logs. Then run `raftsman queues redrive`",
        page: "operating-queues#failing-jobs",
        alerts: &["RaftsmanJobsDying"],
    }
    JOBS_ABANDONED = Warning "jobs-abandoned" "Failed jobs were not kept" {
        remedy: "Set the group's `errors.deadletterqueue.topic.name`. The broker's log has the offsets of the jobs",
        page: "queues#dead-letter-queue",
        alerts: &["RaftsmanJobsAbandoned"],
    }
    DEAD_LETTERS_EXPIRING = Warning "dead-letters-expiring" "Dead letters will expire" {
        remedy: "Run `raftsman queues redrive` or `raftsman queues purge --dead-letters`, or remove the shortened \
                 `retention.ms` of the dead-letter topic",
        page: "operating-queues#retention",
    }
    DEAD_LETTERS_OVERDUE = Warning "dead-letters-overdue" "Dead letters keep expired records" {
        remedy: "Run `raftsman queues redrive` or `raftsman queues purge --dead-letters` for each of these queues",
        page: "operating-queues#retention",
    }
    NO_WORKERS = Warning "no-workers" "A queue has due jobs and no worker" {
        remedy: "Start the workers. If the queue is retired, delete it",
        page: "operating-queues#stalled-queues",
        causes: &[&JOBS_EXPIRING],
        alerts: &["RaftsmanQueueBehind"],
    }
    WAITING_LIMIT = Warning "waiting-limit" "Too many jobs of a queue wait" {
        line: Advice,
        remedy: "Raise the group's `share.partition.max.waiting.records`, or keep distant jobs in a separate topic",
        page: "queues#limits",
    }
    JOBS_EXPIRING = Warning "jobs-expiring" "Retention will remove unfinished jobs" {
        line: Advice,
        remedy: "Start more workers, or remove the topic's shortened `retention.ms` or its `retention.bytes`",
        page: "operating-queues#retention",
    }
    JOBS_REMOVED = Warning "jobs-removed" "Unfinished jobs were removed" {
        line: Advice,
        remedy: "Remove the topic's shortened `retention.ms` or its `retention.bytes`, and submit the jobs again",
        page: "operating-queues#retention",
        alerts: &["RaftsmanJobsDeleted"],
    }
    GROUP_STALLED = Problem "stalled" "A group is stalled" {
        line: Summary(""),
        remedy: "Read the consumer's log, or end the open transaction",
        page: "troubleshooting#consumers-are-stuck",
    }
    GROUP_WITHOUT_MEMBERS = Warning "no-members" "A group has no members" {
        line: Summary(""),
        remedy: "Start the application. If it is retired, delete the group",
        page: "troubleshooting#consumers-are-stuck",
        category: "no-members",
    }
    LINK_ERROR = Problem "links" "A cluster link needs attention" {
        line: Labelled("Link error"),
        remedy: "The copy lacks records or offsets. `raftsman link describe` prints the remedy",
        page: "link-failover#troubleshoot-a-link",
        alerts: &["RaftsmanLinkFailed", "RaftsmanLinkIncomplete", "RaftsmanLinkSourceUnavailable", "RaftsmanLinkCannotWrite"],
    }
    LINK_PAUSED = Warning "link-paused" "A cluster link is paused" {
        remedy: "A failover would lose the records since the pause. Run `raftsman link resume`",
        page: "cluster-linking#monitor-a-link",
    }
    LINK_STALLED = Warning "link-stalled" "A cluster link is not keeping up" {
        remedy: "Raise the link's throttle, and check the source's quotas and the network",
        page: "cluster-linking#monitor-a-link",
        alerts: &["RaftsmanLinkLagGrows", "RaftsmanLinkOffsetsOld"],
    }
    FAILOVER_OFFSETS = Warning "failover-offsets" "A failover did not check the group offsets" {
        remedy: "Reset any offset that `raftsman groups describe` shows beyond the end of its partition",
        page: "link-failover#fail-over",
    }
}
