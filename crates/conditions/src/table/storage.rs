//! Disks, corruption, replication throttles, backups and object storage.

use super::{BROKER_DOWN, DEMOTED, OFFLINE, QUORUM_LOST, REQUESTS_FAILING, UNDER_MIN_ISR, UNRESPONSIVE, UNSERVED};
use crate::Line::{Advice, Each, Joined, Labelled};

kinds! {
    METADATA_UNWRITTEN = Critical "metadata-unwritten" "A controller cannot write its deleted metadata again" {
        line: Each("Metadata deleted"),
        remedy: "Do not stop the node, which may have the only copy. Remove the named cause, and the controller retries",
        page: "disk-failures#deleted-metadata",
        causes: &[&DISK_HUNG],
    }
    DISK_HUNG = Critical "disk-hung" "A disk does not respond" {
        line: Each("Disk hung"),
        remedy: "Check the disk, its mount and the kernel's log. The node recovers automatically when the disk responds",
        page: "disk-failures#stalled-disks",
        causes: &[&BROKER_DOWN, &QUORUM_LOST, &UNRESPONSIVE, &DIRECTORY_FAILED, &BACKUP_FAILING, &ISR_UNCONFIRMED],
    }
    DISK_FULL = Critical "full" "A log directory is full" {
        line: Joined("Full directories"),
        remedy: "Never remove segment files. Enlarge the volume, or lower the retention of a large topic",
        page: "disk-failures#full-disks",
        causes: &[&DEMOTED, &OFFLINE, &UNSERVED, &METADATA_DISK_FULL, &COMPACTION_FAILING, &MOVE_FAILED, &REQUESTS_FAILING],
        alerts: &["RaftsmanDiskFull"],
    }
    DIRECTORY_FAILED = Problem "failed" "A log directory has failed" {
        line: Joined("Failed directories"),
        remedy: "Repair or replace the disk, and restart the node",
        page: "disk-failures#failed-log-directories",
        causes: &[&OFFLINE, &UNDER_MIN_ISR, &UNSERVED, &MOVE_FAILED],
        alerts: &["RaftsmanDirectoryFailed"],
    }
    DIRECTORY_MISSING = Critical "directory-missing" "Partitions wait for a missing log directory" {
        line: Each("Missing directory"),
        remedy: "Stop the node, mount the disk or correct `log.dirs`, and start it. An unclean election loses the records",
        page: "disk-failures#missing-disks",
        causes: &[&OFFLINE],
    }
    LOG_FILES_EXHAUSTED = Critical "log-files-exhausted" "A broker cannot open the files of its logs" {
        line: Each("Out of file descriptors"),
        remedy: "Raise the process's limit of open files, and restart the node",
        page: "runbook#raftsmanfilesrunout",
        causes: &[&UNSERVED, &UNDER_MIN_ISR, &COMPACTION_FAILING, &BACKUP_FAILING, &TIERING_FAILING],
    }
    UNRECOVERABLE = Critical "unrecoverable" "Some records have no intact copy" {
        line: Labelled("Unrecoverable"),
        remedy: "Start any stopped broker. If that does not help, give the records up with the printed command",
        page: "corruption#skip-records-without-an-intact-copy",
        causes: &[&PRODUCERS_WAIT, &COMPACTION_FAILING],
        alerts: &["RaftsmanRecordsUnrecoverable"],
    }
    CORRUPT = Problem "corrupt" "Corrupt records await repair" {
        line: Labelled("Corrupt"),
        remedy: "Do not remove the file. Start any stopped broker, and wait for the automatic repair",
        page: "corruption#repair-of-corrupt-records",
        causes: &[&PRODUCERS_WAIT, &UNDER_MIN_ISR, &COMPACTION_FAILING],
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
    REPLICA_THROTTLED = Problem "replica-throttled" "A throttle keeps replicas out of the ISR" {
        line: Each("Replication throttled"),
        remedy: "Unless the replicas are catching up, raise the rate above the produce rate, or run the printed command",
        page: "operations#throttle-replication",
        causes: &[&UNDER_MIN_ISR, &THROTTLE_FORGOTTEN],
    }
    REMOTE_READS_FAILING = Critical "remote-reads-failing" "Records in object storage cannot be read" {
        line: Each("Remote reads failing"),
        remedy: "Check the object storage, its credentials and its mount. Consumers continue when it responds",
        page: "tiered-storage#object-storage-outages",
        causes: &[&UNSERVED, &TIERING_FAILING, &BACKUP_FAILING],
    }
    DISK_FILLING = Warning "disk-filling" "A log directory is nearly full" {
        remedy: "Enlarge the volume, lower the retention of a large topic, or move replicas to other brokers",
        page: "disk-failures#full-disks",
        alerts: &["RaftsmanDiskFillsUp"],
    }
    METADATA_DISK_FULL = Warning "metadata-disk-full" "The metadata disk is nearly full" {
        remedy: "Enlarge the volume, or remove other programs' files from it. Never remove metadata files",
        page: "disk-failures#full-disks",
        causes: &[&SNAPSHOTS_FAILING],
    }
    METADATA_DELETED = Warning "metadata-deleted" "A running controller's metadata was deleted" {
        remedy: "Keep clean-up scripts away from the data directory. The warning ends after an hour",
        page: "disk-failures#deleted-metadata",
    }
    SNAPSHOTS_FAILING = Warning "snapshots-failing" "A controller cannot write metadata snapshots" {
        remedy: "Check the metadata disk's free space and permissions. The metadata log grows until a retry succeeds",
        page: "disk-failures#full-disks",
    }
    NOT_MOUNTED = Warning "not-mounted" "A data directory's disk may not be mounted" {
        remedy: "If the data belongs on another disk, stop the node, move the new files away, and mount the disk",
        page: "disk-failures#missing-disks",
    }
    RECORDS_LOST = Warning "records-lost" "Committed records were recently lost" {
        remedy: "Export any quarantined records before they expire, and tell the topic's owners",
        page: "troubleshooting#records-are-missing",
        alerts: &["RaftsmanUncleanLeaderElection"],
    }
    REPLICAS_LOST = Warning "replicas-lost" "Replicas were recently lost or set aside" {
        remedy: "Check the node's disks and its log. Keep `*-stray` directories until you know that no records are missing",
        page: "disk-failures#missing-disks",
    }
    MOVE_FAILED = Warning "move-failed" "A move between log directories has failed" {
        remedy: "The replica stays in its directory. Remove the cause, and repeat the reassignment",
        page: "operations#move-replicas-to-other-disks",
    }
    ISR_UNCONFIRMED = Warning "isr-unconfirmed" "A leader cannot change its ISRs" {
        remedy: "Check the quorum, and the broker's connection to the active controller",
        page: "troubleshooting#partitions-are-under-replicated",
    }
    THROTTLE_FORGOTTEN = Warning "throttle-forgotten" "A replication throttle has outlived its reassignment" {
        remedy: "Remove the throttle with the printed command",
        page: "operations#throttle-replication",
    }
    COMPACTION_FAILING = Warning "compaction-failing" "Logs are not being compacted" {
        remedy: "Read the cause in the broker's log. Compaction needs free disk space, and is retried automatically",
        page: "runbook#raftsmancompactionfails",
        alerts: &["RaftsmanCompactionFails"],
    }
    RETENTION_FAILING = Warning "retention-failing" "Expired records are not being deleted" {
        remedy: "Correct the setting with `kafka-configs`",
        page: "troubleshooting#disk-usage-keeps-growing",
    }
    SCRUB_OVERDUE = Warning "scrub-overdue" "A scrub is overdue" {
        line: Advice,
        remedy: "Raise `log.scrub.interval.ms` or `log.scrub.max.bytes.per.second`",
        page: "corruption#scrubbing-and-verification",
        alerts: &["RaftsmanScrubOverdue"],
    }
    RETENTION_HELD = Warning "retention-held" "A future timestamp holds up retention" {
        line: Advice,
        remedy: "Keep distant jobs in a separate topic, and lower `message.timestamp.after.max.ms`",
        page: "operating-queues#retention",
    }
    BACKUP_FAILING = Warning "backup-failing" "Backups are failing" {
        remedy: "Check the object storage, its credentials and its mount. The node retries automatically",
        page: "backup#enable-backups",
        alerts: &["RaftsmanBackupOld"],
    }
    TIERING_FAILING = Warning "tiering-failing" "Uploads or deletions in object storage are failing" {
        remedy: "Check the object storage, its credentials and its mount. Disks fill up until uploads succeed",
        page: "tiered-storage#object-storage-outages",
        alerts: &["RaftsmanBucketFails", "RaftsmanCopyingLags"],
    }
}
