//! Disks, corruption, replication throttles, backups and object storage.

use super::{BROKER_DOWN, DEMOTED, OFFLINE, QUORUM_LOST, UNDER_MIN_ISR, UNRESPONSIVE, UNSERVED};
use crate::Line::{Each, Joined, Labelled};

kinds! {
    DISK_HUNG = Critical "disk-hung" "A disk does not respond" {
        line: Each("Disk hung"),
        remedy: "Check the disk and its mount, and the kernel's log. Writes continue when the disk responds again",
        page: "disk-failures",
        causes: &[&BROKER_DOWN, &QUORUM_LOST, &UNRESPONSIVE],
    }
    DISK_FULL = Critical "full" "A log directory is full" {
        line: Joined("Full directories"),
        remedy: "Never remove segment files. Enlarge the volume, or lower the retention of a large topic",
        page: "disk-failures#full-disks",
        causes: &[&DEMOTED],
        alerts: &["RaftsmanDiskFull"],
    }
    DIRECTORY_FAILED = Problem "failed" "A log directory has failed" {
        line: Joined("Failed directories"),
        remedy: "Repair or replace the disk, and restart the node",
        page: "disk-failures#failed-log-directories",
        causes: &[&OFFLINE, &UNDER_MIN_ISR, &UNSERVED],
        alerts: &["RaftsmanDirectoryFailed"],
    }
    UNRECOVERABLE = Critical "unrecoverable" "Some records have no intact copy" {
        line: Labelled("Unrecoverable"),
        remedy: "Start any stopped broker. If that does not help, give the records up with the printed command",
        page: "corruption#skip-records-without-an-intact-copy",
        causes: &[&PRODUCERS_WAIT],
        alerts: &["RaftsmanRecordsUnrecoverable"],
    }
    CORRUPT = Problem "corrupt" "Corrupt records await repair" {
        line: Labelled("Corrupt"),
        remedy: "Do not remove the file. Start any stopped broker, and wait for the automatic repair",
        page: "corruption#repair-of-corrupt-records",
        causes: &[&PRODUCERS_WAIT, &UNDER_MIN_ISR],
        alerts: &["RaftsmanRepairStuck", "RaftsmanCorruptionFound"],
    }
    PRODUCERS_WAIT = Critical "producers-wait" "Producers wait for a repair" {
        line: Each("Producers wait"),
        remedy: "Start any stopped broker. If no copy is intact, skip the corrupt records",
        page: "corruption#skip-records-without-an-intact-copy",
    }
    DELETION_SUSPENDED = Problem "deletion" "Deletion needs attention" {
        line: Labelled("Deletion suspended"),
        remedy: "Resuming too early can delete records. Remove the cause, then run `raftsman resume-deletion` if asked",
        page: "recovery#suspended-deletion",
        alerts: &["RaftsmanDeletionSuspended"],
    }
    SCRUB_OVERDUE = Warning "scrub-overdue" "A scrub is overdue" {
        remedy: "Raise `log.scrub.interval.ms` or `log.scrub.max.bytes.per.second`",
        page: "scrubbing",
        alerts: &["RaftsmanScrubOverdue"],
    }
    RETENTION_HELD = Warning "retention-held" "A future timestamp holds up retention" {
        remedy: "Keep distant jobs in a separate topic, and lower `message.timestamp.after.max.ms`",
        page: "operating-queues#retention",
    }
    BACKUP_FAILING = Warning "backup-failing" "Backups are failing" {
        remedy: "Check the object storage, its credentials and its mount. The node retries automatically",
        page: "backup",
        alerts: &["RaftsmanBackupOld"],
    }
}
