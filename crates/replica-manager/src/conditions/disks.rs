//! Hung, full, failed and missing log directories. Nothing here waits for a disk or for a replica's lock.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::{DIRECTORY_FAILED, DIRECTORY_MISSING, DISK_FULL, DISK_HUNG, RETENTION_FAILING};
use raftsman_metadata::MetadataImage;
use raftsman_types::BrokerId;

use super::{name_of, of_partitions, span};
use crate::bookkeeping::directories::absolute;
use crate::bookkeeping::shared::assigned;
use crate::disk::watch::DiskWaits;
use crate::partition::core::Directory;
use crate::replicas::Replicas;

/// A disk is reported as hung once a write or a flush has waited for this long.
pub const MIN_HUNG_TIME: Duration = Duration::from_secs(10);
/// Like `MIN_HUNG_TIME`, for reads and background work. The limit is higher because one background call can sync a
/// whole busy volume.
const MIN_BACKGROUND_HUNG_TIME: Duration = Duration::from_secs(20);
/// Housekeeping or a removal is reported as blocked after this long without progress. Removing large files can take seconds.
const MIN_HOUSEKEEPING_BLOCKED_TIME: Duration = Duration::from_secs(60);

pub(super) fn directory_name(path: &Path, node: BrokerId) -> String {
    format!("{} of node {node}", absolute(path).display())
}

/// Returns a condition for each full or failed log directory. Scripts parse the messages of these conditions.
pub(crate) fn full_and_failed(replicas: &Replicas) -> Vec<Condition> {
    let name = |path: &Path| directory_name(path, replicas.core.me());
    let offline = replicas.directories.iter().filter(|it| it.is_offline()).map(|it| &it.path);
    let failed = offline.chain(replicas.directories.unusable()).map(|it| Condition::new(&DIRECTORY_FAILED, name(it)));
    // Without a reserve, `is_full` is true only between a failed write and the next check.
    let full = replicas.directories.online().filter(|it| it.is_full() || it.free_bytes() == Some(0)).map(|it| {
        let left = it.free_bytes().unwrap_or(0);
        let condition =
            Condition::new(&DISK_FULL, format!("{} ({left} bytes left, Produce is refused)", name(&it.path)));
        let remedy = "has no free inodes, as `df -i` shows. Remove other programs' files, or enlarge the volume";
        if it.lacks_inodes() { condition.with_remedy(format!("{} {remedy}", name(&it.path))) } else { condition }
    });
    failed.chain(full).collect()
}

pub(crate) fn missing(replicas: &Replicas, image: &MetadataImage) -> Option<Condition> {
    let me = replicas.core.me();
    // Report nothing while a directory is offline. A failed directory has its own condition, and it could be mistaken
    // for a missing one because its ID may be unknown.
    if replicas.directories.offline_count() > 0 {
        return None;
    }
    let awaits = |at: &_| image.partition(*at).is_some_and(|state| replicas.directories.awaits_directory(me, state));
    let waiting = assigned(image, me).into_iter().filter(awaits).filter(|at| !replicas.partitions.contains(*at));
    of_partitions(&DIRECTORY_MISSING, &Vec::from_iter(waiting.filter_map(|at| name_of(image, at))), |partitions| {
        format!("node {me} was started without the log directory of {partitions}, and no other replica can lead")
    })
}

/// See [`ReplicaManager::hung_disks`](crate::ReplicaManager::hung_disks).
pub(crate) fn hung(replicas: &Replicas, awake_for: Duration, is_fenced: bool) -> Vec<Condition> {
    let condition = |directory: &Directory| {
        let symptom = if directory.is_offline() {
            let has_calls = directory.io_threads().is_some_and(|threads| !threads.is_drained());
            let is_hung = directory.has_hung.load(Ordering::Acquire) && has_calls;
            is_hung.then(|| "does not respond, so the directory is offline".to_owned())
        } else {
            let longest_call = directory.io_threads().map_or(Duration::ZERO, |threads| threads.longest_wait());
            let waits = directory.disk.waits(replicas.core.now());
            symptom(DiskWaits { background: waits.background.max(longest_call), ..waits }, awake_for, is_fenced)
        };
        let name = directory_name(&directory.path, replicas.core.me());
        Some(Condition::new(&DISK_HUNG, format!("the disk with {name} {}", symptom?)))
    };
    let hung = Vec::from_iter(replicas.directories.iter().filter_map(|directory| condition(directory)));
    if hung.is_empty() { Vec::from_iter(blocked_cleanup(replicas, awake_for)) } else { hung }
}

/// Detects blocked housekeeping and blocked file removals. These can hang in calls that `DiskWatch` does not time.
fn blocked_cleanup(replicas: &Replicas, awake_for: Duration) -> Option<Condition> {
    let core = &replicas.core;
    let housekeeping = ("retention and checkpoints", *core.housekeeping_progress.lock());
    let removals = replicas.directories.online().map(|it| ("removals of deleted files", it.removals.busy_since()));
    [housekeeping].into_iter().chain(removals).find_map(|(work, since)| {
        let waited = core.now().since(since?).min(awake_for);
        (waited >= MIN_HOUSEKEEPING_BLOCKED_TIME).then(|| {
            let message = format!("{work} on node {} have been blocked for {}", core.me(), span(waited));
            Condition::new(&RETENTION_FAILING, message)
                .with_remedy("Check the node's disks, their mounts and the kernel's log")
        })
    })
}

/// Describes how a disk is hung, or returns `None` if it is not. A stall below the hung thresholds is reported only if
/// it has fenced the broker, because a fenced broker fails the health check anyway.
fn symptom(waits: DiskWaits, awake_for: Duration, is_fenced: bool) -> Option<String> {
    let acknowledged = waits.acknowledged.min(awake_for);
    let background = waits.background.min(awake_for);
    if acknowledged >= MIN_HUNG_TIME || background >= MIN_BACKGROUND_HUNG_TIME {
        return Some(format!("has not responded for {}", span(acknowledged.max(background))));
    }
    (waits.is_stalled && is_fenced)
        .then(|| "has stalled, so the broker is fenced until it has worked for a while".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_wait_of_a_running_process_or_a_fencing_stall_is_reported() {
        let is_hung = |[acknowledged, background, awake_for]: [u64; 3], is_stalled, is_fenced| {
            let [acknowledged, background] = [acknowledged, background].map(Duration::from_secs);
            let waits = DiskWaits { acknowledged, background, is_stalled };
            symptom(waits, Duration::from_secs(awake_for), is_fenced).is_some()
        };
        assert!(!is_hung([9, 19, 99], true, false), "slow for a moment");
        assert!(is_hung([10, 0, 99], false, false), "no heartbeat has checked the disk");
        assert!(is_hung([0, 20, 99], false, false));
        assert!(!is_hung([900, 900, 9], false, true), "the process has just resumed");
        assert!(is_hung([0, 0, 99], true, true));
    }
}
