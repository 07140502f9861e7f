//! Writes replicas' offsets to the checkpoint files of their log directories. A checkpoint normally covers only
//! recently used replicas. It covers all replicas after startup, at shutdown and after an error.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use raftsman_log::dir::{CheckpointEntry, DirectoryError};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_types::TopicPartition;

use crate::partition::Partition;
use crate::partition::core::Directory;
use crate::replicas::Replicas;

/// The first `raftsman.metadata.version` at which every release reads the change logs (`.changes` files) of checkpoint
/// files. Below this level, the cluster may still be downgraded to a release that ignores them.
const CHANGE_LOG_LEVEL: i16 = 4;

type Step = fn(&Replicas, &Arc<Directory>, &[Arc<Partition>]) -> Result<(), DirectoryError>;

/// Checkpoints all offsets of these replicas. In a directory whose last checkpoint failed, checkpoints all replicas.
pub(crate) fn checkpoint_replicas(inner: &Replicas, replicas: &[Arc<Partition>]) {
    let step: Step = |inner, directory, replicas| write_offsets(inner, directory, replicas, false);
    inner.directories.iter().for_each(|directory| run_step(inner, directory, replicas, step));
}

/// Checkpoints only the log start offsets of these replicas, so that DeleteRecords waits for one file write only.
pub(crate) fn checkpoint_log_starts(inner: &Replicas, replicas: &[Arc<Partition>]) {
    inner.directories.iter().for_each(|directory| run_step(inner, directory, replicas, write_log_starts));
}

/// Merges the change logs into a directory's checkpoint files, and rewrites corrupt files.
pub(crate) fn consolidate_checkpoints(inner: &Replicas, directory: &Arc<Directory>) {
    run_step(inner, directory, &[], |_, directory, _| directory.files.consolidate_checkpoints());
}

/// Writes complete checkpoint files without change logs at shutdown, so that Kafka and earlier releases can read them.
pub(crate) fn write_last_checkpoint(inner: &Replicas, directory: &Arc<Directory>) {
    run_step(inner, directory, &[], |inner, directory, _| write_offsets(inner, directory, &[], true));
    consolidate_checkpoints(inner, directory);
}

/// Runs `step` for those `replicas` that are online in `directory`.
fn run_step(inner: &Replicas, directory: &Arc<Directory>, replicas: &[Arc<Partition>], step: Step) {
    if directory.is_offline() {
        return;
    }
    let _exclusive = inner.directories.lock_checkpoints();
    directory.disk.set_checkpoint_since(Some(inner.core.now()));
    let replicas: Vec<_> = replicas.iter().filter(|replica| replica.is_online_in(directory)).cloned().collect();
    if let Err(error) = step(inner, directory, &replicas) {
        // Retry with a full checkpoint at the next interval. No data is lost meanwhile: outdated checkpoint files only
        // make crash recovery scan more.
        directory.needs_full_checkpoint.store(true, Ordering::Release);
        directory.write_failed(&inner.core, &error);
    }
    directory.disk.set_checkpoint_since(None);
}

fn write_offsets(
    inner: &Replicas,
    directory: &Arc<Directory>,
    replicas: &[Arc<Partition>],
    at_shutdown: bool,
) -> Result<(), DirectoryError> {
    let is_full = directory.needs_full_checkpoint.swap(false, Ordering::AcqRel) || at_shutdown;
    let all = is_full.then(|| inner.replicas_and_copies());
    let here = all.as_deref().unwrap_or(replicas).iter().filter(|replica| Arc::ptr_eq(replica.directory(), directory));
    let checkpoints: Vec<_> = here.filter_map(|replica| Some((replica, replica.checkpoint()?))).collect();
    let mut entries: Vec<_> = checkpoints.iter().map(|(replica, it)| (name_of(replica), it.entry())).collect();
    let mut unopened = directory.unopened.lock();
    // `unopened` keeps the recovery points of replicas that were not opened at startup. Drop such an entry if an open
    // replica now has the same name, because that replica's recovery point replaces it.
    for (name, _) in &entries {
        unopened.remove(name);
    }
    if is_full {
        let entry = |offset| CheckpointEntry { recovery_point: Some(offset), ..CheckpointEntry::default() };
        entries.extend(unopened.iter().map(|(name, recovery_point)| (name.clone(), entry(*recovery_point))));
    }
    drop(unopened);
    // If the directory has just failed, its replicas are offline and missing from `entries`, so write nothing.
    if directory.is_offline() {
        return Ok(());
    }
    let files = &directory.files;
    let has_new_records =
        if is_full { files.write_checkpoints(&entries)? } else { files.update_checkpoints(&entries)? };
    keep_downgrade_safe(inner, directory)?;
    if has_new_records {
        directory.generation.advance(files)?;
    }
    for (replica, checkpoint) in checkpoints {
        replica.checkpointed(checkpoint, at_shutdown);
        detect_removal(directory, replica);
    }
    // After a crash, the entry of a removed replica would make it look lost, so do not wait for the next interval.
    if !is_full && directory.needs_full_checkpoint.load(Ordering::Acquire) {
        return write_offsets(inner, directory, &[], false);
    }
    Ok(())
}

fn write_log_starts(
    inner: &Replicas,
    directory: &Arc<Directory>,
    replicas: &[Arc<Partition>],
) -> Result<(), DirectoryError> {
    let mut starts = Vec::new();
    for replica in replicas {
        match replica.start_to_checkpoint(directory) {
            Some(start) => starts.push((replica, start)),
            None => replica.queue_checkpoint(),
        }
    }
    if starts.is_empty() {
        return Ok(());
    }
    let entries: Vec<_> = starts.iter().map(|(replica, (start, _))| (name_of(replica), *start)).collect();
    directory.files.update_log_start_offsets(&entries)?;
    keep_downgrade_safe(inner, directory)?;
    for (replica, start) in starts {
        replica.on_start_checkpointed(directory, start);
        detect_removal(directory, replica);
    }
    Ok(())
}

/// Merges the log start offsets from the change log into the checkpoint file, if a downgrade is still possible. An
/// earlier release does not read the change log, so deleted records could otherwise reappear after a downgrade.
fn keep_downgrade_safe(inner: &Replicas, directory: &Directory) -> Result<(), DirectoryError> {
    if inner.core.image().feature_level(RAFTSMAN_METADATA_VERSION) >= CHANGE_LOG_LEVEL {
        return Ok(());
    }
    directory.files.merge_log_start_changes()
}

/// Schedules a checkpoint of all replicas if `replica` was removed while its offsets were being checkpointed. The files
/// may then have an entry for the removed replica, and a full checkpoint drops that entry.
fn detect_removal(directory: &Arc<Directory>, replica: &Partition) {
    if !replica.is_online_in(directory) {
        directory.needs_full_checkpoint.store(true, Ordering::Release);
    }
}

fn name_of(replica: &Partition) -> TopicPartition {
    TopicPartition { topic: Arc::clone(&replica.topic), partition: replica.at.partition }
}
