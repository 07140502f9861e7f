//! The operations that are retried until they succeed.

use raftsman_conditions::table::{
    BACKUP_FAILING, ISR_UNCONFIRMED, LOG_FILES_EXHAUSTED, REMOTE_READS_FAILING, RETENTION_FAILING, TIERING_FAILING,
};
use raftsman_conditions::{Condition, Kind, Operation, Subject};
use raftsman_metadata::{MetadataImage, RemoteLogUse};
use raftsman_settings::topic::REMOTE_STORAGE_ENABLE;
use raftsman_types::{Recurrence, TopicIdPartition};

use crate::partition::core::Core;

const QUICK_RETRIES: Recurrence = Recurrence::of_seconds(10, 5);
/// Longer than `QUICK_RETRIES`, because ISR changes fail during each controller election.
const ISR_RETRIES: Recurrence = Recurrence::of_seconds(10, 15);
const RARE_RETRIES: Recurrence = Recurrence::of_seconds(600, 0);

const fn operation(action: &'static str, kind: &'static Kind, recurrence: Recurrence) -> Operation {
    Operation { kind: Some(kind), recurrence, ..Operation::new(action) }
}

pub(crate) static OPEN_FILE: Operation =
    operation("open another file, so it rejects or postpones reads and writes", &LOG_FILES_EXHAUSTED, QUICK_RETRIES);
pub(crate) static CHANGE_ISR: Operation = operation("change the ISRs of its partitions", &ISR_UNCONFIRMED, ISR_RETRIES);
pub(crate) static REMOVE_SEGMENTS: Operation = Operation {
    remedy: Some("Check the disk, and the permissions of the partition's directory"),
    ..operation("remove deleted segments of {}", &RETENTION_FAILING, RARE_RETRIES)
};
pub(crate) static READ_REMOTE: Operation =
    operation("read {} from object storage, so consumers wait", &REMOTE_READS_FAILING, QUICK_RETRIES);
pub(crate) static COMMIT_REMOTE: Operation = Operation::new("record the remote log of {}");
pub(crate) static PURGE_REMOTE: Operation = Operation {
    remedy: Some("Check the object storage, and that its credentials allow deletions"),
    ..operation("remove deleted topics from object storage", &TIERING_FAILING, RARE_RETRIES)
};
static RESTORE: Operation = operation("restore {}", &REMOTE_READS_FAILING, RARE_RETRIES);
static TIER: Operation = operation("update the tiered logs of {}", &TIERING_FAILING, RARE_RETRIES);
static BACK_UP: Operation = operation("update the backups of {}", &BACKUP_FAILING, RARE_RETRIES);
pub(crate) static COPIES: [&Operation; 3] = [&RESTORE, &TIER, &BACK_UP];

/// What a partition's copier is doing.
pub(crate) fn copy_of(image: &MetadataImage, at: TopicIdPartition) -> &'static Operation {
    let is_tiered = |name: &str| image.topic_setting(name, REMOTE_STORAGE_ENABLE) == Some(true);
    match image.remote_logs.get(&at).map(|log| log.usage) {
        Some(RemoteLogUse::Restoring) => &RESTORE,
        Some(RemoteLogUse::Tiered) => &TIER,
        _ if image.topic(at.topic_id).is_some_and(|topic| is_tiered(&topic.name)) => &TIER,
        _ => &BACK_UP,
    }
}

/// Omits deleted partitions, and the work that has passed to another leader.
pub(crate) fn describe(core: &Core, image: &MetadataImage) -> Vec<Condition> {
    core.failures.conditions(core.me().0, core.now(), |operation, subject| {
        let Subject::Partition(name) = subject else { return true };
        let partition = image.topic_by_name(&name.topic).and_then(|topic| topic.partition(name.partition));
        partition.is_some_and(|it| it.leader == Some(core.me()) || operation.action == REMOVE_SEGMENTS.action)
    })
}
