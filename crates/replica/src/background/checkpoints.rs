//! Writes the checkpoint files of a log directory.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raftsman_log::dir::DirectoryError;
use raftsman_types::{MonotonicTime, TopicPartition};

use crate::disk::directory::CheckpointedOffsets;
use crate::manager::Replicas;
use crate::partition::Partition;
use crate::partition::core::{Core, Directory};

/// Rate-limits [`EarlyCheckpoints`]: the pause after one is this duration times the broker's number of replicas.
const PAUSE_PER_REPLICA: Duration = Duration::from_micros(100);

/// Writes checkpoints ahead of the regular interval when replicas receive their first records. A checkpoint
/// visits all replicas, so the pause between early checkpoints grows with the number of replicas.
pub(crate) struct EarlyCheckpoints {
    directories: Vec<Arc<Directory>>,
    not_before: MonotonicTime,
}

impl EarlyCheckpoints {
    pub fn new(now: MonotonicTime) -> EarlyCheckpoints {
        EarlyCheckpoints { directories: Vec::new(), not_before: now }
    }

    pub fn request(&mut self, directory: Arc<Directory>) {
        if !self.directories.iter().any(|known| Arc::ptr_eq(known, &directory)) {
            self.directories.push(directory);
        }
    }

    pub fn due_at(&self) -> Option<MonotonicTime> {
        (!self.directories.is_empty()).then_some(self.not_before)
    }

    pub fn write_due(&mut self, inner: &Replicas) {
        let now = inner.core.now();
        if self.due_at().is_some_and(|due| due <= now) {
            let replicas = checkpoint_directories(inner, &std::mem::take(&mut self.directories));
            self.not_before = now + PAUSE_PER_REPLICA * u32::try_from(replicas).unwrap_or(u32::MAX);
        }
    }
}

/// Writes the checkpoint files of these directories. Returns the number of replicas visited.
pub(crate) fn checkpoint_directories(inner: &Replicas, directories: &[Arc<Directory>]) -> usize {
    let _exclusive = inner.checkpointing.lock();
    let replicas = inner.replicas_and_copies();
    directories.iter().for_each(|directory| write_in(inner, directory, &replicas, write_checkpoints));
    replicas.len()
}

/// Checkpoints only the log start offsets of these replicas, so that DeleteRecords does not visit
/// all others.
pub(crate) fn checkpoint_log_starts(inner: &Replicas, replicas: Vec<Arc<Partition>>) {
    if replicas.is_empty() {
        return;
    }
    let _exclusive = inner.checkpointing.lock();
    let mut by_directory = vec![Vec::new(); inner.directories.len()];
    for replica in replicas {
        let directory = replica.directory();
        if let Some(index) = inner.directories.iter().position(|known| Arc::ptr_eq(known, directory)) {
            by_directory[index].push(Arc::clone(&replica));
        }
    }
    for (directory, replicas) in inner.directories.iter().zip(by_directory).filter(|(_, it)| !it.is_empty()) {
        write_in(inner, directory, &replicas, write_log_starts);
    }
}

type WriteFiles = fn(&Arc<Directory>, &[Arc<Partition>], &Core);

fn write_in(inner: &Replicas, directory: &Arc<Directory>, replicas: &[Arc<Partition>], write: WriteFiles) {
    directory.disk.set_checkpoint_since(Some(inner.core.now()));
    write(directory, replicas, &inner.core);
    directory.disk.set_checkpoint_since(None);
}

/// Whether a checkpoint file that this process wrote is missing or corrupt. The next checkpoint then writes all
/// checkpoint files.
pub(crate) fn find_corrupt_checkpoints(directory: &Arc<Directory>, core: &Core) -> bool {
    let mut last = directory.checkpointed.lock();
    if last.is_none() || directory.is_offline() {
        return false;
    }
    match directory.files.has_intact_checkpoints() {
        Ok(true) => {}
        Ok(false) => {
            tracing::warn!(directory = %directory.path.display(), "rewriting a missing or corrupt checkpoint file");
            *last = None;
        }
        Err(error) => directory.write_failed(core, &error),
    }
    last.is_none()
}

/// Writes the checkpoint files of a directory, if its replicas' offsets have changed.
pub(crate) fn write_checkpoints(directory: &Arc<Directory>, replicas: &[Arc<Partition>], core: &Core) {
    // Clear the flag first, so that a request that arrives too late for this checkpoint queues another one.
    directory.checkpoint_queued.store(false, Ordering::Release);
    let mut offsets = CheckpointedOffsets::default();
    let mut checkpoints = Vec::new();
    for replica in replicas.iter().filter(|r| Arc::ptr_eq(r.directory(), directory)) {
        if let Some(checkpoint) = replica.checkpoint() {
            checkpoints.push((replica, checkpoint));
            let name = TopicPartition { topic: Arc::clone(&replica.topic), partition: replica.at.partition };
            offsets.recovery_points.insert(name.clone(), checkpoint.recovery_point);
            if checkpoint.log_start_offset > 0 {
                offsets.log_starts.insert(name.clone(), checkpoint.log_start_offset);
            }
            if checkpoint.compacted_upto > 0 {
                offsets.compacted.insert(name.clone(), checkpoint.compacted_upto);
            }
            offsets.high_watermarks.insert(name, checkpoint.high_watermark);
        }
    }
    let mut unopened = directory.unopened.lock();
    // Drop the recovery point of an unopened replica once a new replica with the same name exists.
    unopened.retain(|name, _| !offsets.recovery_points.contains_key(name));
    offsets.recovery_points.extend(unopened.iter().map(|(name, recovery_point)| (name.clone(), *recovery_point)));
    drop(unopened);
    if directory.is_offline() {
        return;
    }
    let mut last = directory.checkpointed.lock();
    if last.as_ref() != Some(&offsets) {
        // After a failure, the next interval tries again. Nothing is lost: with the older files,
        // recovery after a crash only has more to check.
        if let Err(error) = write_changed(directory, &offsets, last.as_ref()) {
            core.activity.note();
            return directory.write_failed(core, &error);
        }
        *last = Some(offsets);
    }
    drop(last);
    for (replica, checkpoint) in checkpoints {
        replica.checkpointed(checkpoint);
    }
}

/// Changes these replicas' entries in `log-start-offset-checkpoint`, and keeps the others as they
/// were last written.
fn write_log_starts(directory: &Arc<Directory>, replicas: &[Arc<Partition>], core: &Core) {
    let mut starts = Vec::new();
    for replica in replicas {
        match replica.start_to_checkpoint(directory) {
            Some(start) => starts.push((replica, start)),
            None => replica.directory().queue_checkpoint(core),
        }
    }
    if starts.is_empty() || directory.is_offline() {
        return;
    }
    let mut last = directory.checkpointed.lock();
    let Some(offsets) = &mut *last else { return directory.queue_checkpoint(core) };
    for (replica, (start, _)) in &starts {
        let name = TopicPartition { topic: Arc::clone(&replica.topic), partition: replica.at.partition };
        offsets.log_starts.insert(name, *start);
    }
    if let Err(error) = directory.files.write_log_start_offsets(&offsets.log_starts) {
        // Forget what was written, so that the next periodic checkpoint rewrites all files.
        *last = None;
        core.activity.note();
        return directory.write_failed(core, &error);
    }
    drop(last);
    starts.into_iter().for_each(|(replica, start)| replica.on_start_checkpointed(directory, start));
}

/// Writes the files whose content has changed.
fn write_changed(
    directory: &Directory,
    now: &CheckpointedOffsets,
    last: Option<&CheckpointedOffsets>,
) -> Result<(), DirectoryError> {
    let files = &directory.files;
    if last.is_none_or(|last| last.recovery_points != now.recovery_points) {
        files.write_recovery_points(&now.recovery_points)?;
    }
    if last.is_none_or(|last| last.log_starts != now.log_starts) {
        files.write_log_start_offsets(&now.log_starts)?;
    }
    if last.is_none_or(|last| last.compacted != now.compacted) {
        files.write_compacted_offsets(&now.compacted)?;
    }
    if last.is_none_or(|last| last.high_watermarks != now.high_watermarks) {
        files.write_high_watermarks(&now.high_watermarks)?;
        directory.generation.advance(files)?;
    }
    Ok(())
}
