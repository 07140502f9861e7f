use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_log::LogError;
use raftsman_log::dir::{DirectoryError, LogDirectory};
use raftsman_log::fs::IoThreads;
use raftsman_types::{DirectoryId, MonotonicTime, Offset, TopicPartition};

use crate::disk::flush_queue::{FlushEntry, FlushQueue};
use crate::disk::generation::Generation;
use crate::disk::kept::KeptReplicas;
use crate::disk::removals::{Removal, Removals};
use crate::disk::space::{DiskSpace, SpaceLevel};
use crate::disk::turn_schedule::TurnSchedule;
use crate::disk::watch::DiskWatch;
use crate::disk::writers::Writers;
use crate::incidents::{Incident, UNKNOWN_TOPIC};
use crate::integrity::quarantine::entries::Quarantine;
use crate::settings::DeletionPermit;
use crate::{AppendError, ReplicaConfig};

/// What a log directory needs from its broker.
pub(crate) trait DirectoryOwner: Sized {
    type Replica;

    fn config(&self) -> &ReplicaConfig;
    fn now(&self) -> MonotonicTime;
    fn deletion_permit(&self) -> Option<DeletionPermit>;
    fn incident(&self, incident: Incident, example: impl FnOnce() -> String);
    fn replica_set_aside(&self, name: Option<TopicPartition>, reason: &'static str);
    /// This is not a disk failure, so the directory stays online and the operation may be retried.
    fn ran_out_of_files(&self, error: &dyn std::fmt::Display);
    /// Reports the failed directory to the controller, and takes the directory's replicas offline on another thread.
    fn directory_failed(&self, directory: Arc<Directory<Self>>);
}

/// One log directory of the broker. It is online until a write or a flush in it fails, or its disk hangs.
pub(crate) struct Directory<O: DirectoryOwner> {
    pub id: DirectoryId,
    pub path: PathBuf,
    /// Access to the directory's own files, such as checkpoints and the journal, but not to the files of partitions.
    pub files: LogDirectory,
    pub flushes: FlushQueue<Arc<O::Replica>>,
    /// The replicas from `flushes` that cannot use the journal.
    pub segment_flushes: FlushQueue<Arc<O::Replica>>,
    /// The replicas that need a recovery snapshot or segment summaries.
    pub snapshots: FlushQueue<Arc<O::Replica>>,
    pub writers: Writers,
    pub turns: TurnSchedule,
    /// Blocks the release of journal space. Held while the broker closes the replicas of a deleted topic. Those
    /// replicas are kept so that the topic can be undeleted, and until they are closed, the journal may have the only
    /// copy of their last records.
    pub journal_pin: Mutex<()>,
    pub disk: DiskWatch,
    /// True while this directory's disk hangs and a `disk-probe` thread tests another disk, to find out whether only
    /// this disk is affected.
    pub is_compared: AtomicBool,
    /// Whether the directory was taken offline because its disk hung.
    pub has_hung: AtomicBool,
    /// The earliest time to open the directory again, if it is offline only because its disk hung or a read failed.
    pub reopen_at: Mutex<Option<MonotonicTime>>,
    /// The directory that has replaced this one after a pause. An offline `Directory` never goes online again.
    pub successor: OnceLock<Arc<Directory<O>>>,
    pub generation: Generation,
    /// Whether the next checkpoint has to cover all replicas, because the checkpoint files may have missing or stale
    /// entries.
    pub needs_full_checkpoint: AtomicBool,
    /// The recovery points of replicas that have flushed data but could not be opened. They are kept in the checkpoint
    /// file, so that the next startup still knows that these replicas existed.
    pub unopened: Mutex<BTreeMap<TopicPartition, Offset>>,
    pub removals: Removals,
    pub kept: KeptReplicas,
    pub quarantine: Quarantine,
    /// The number of replicas in this directory, including future replicas of moves between directories.
    pub replicas: AtomicUsize,
    owner: Weak<O>,
    space: DiskSpace,
    had_meta_properties: bool,
    offline: AtomicBool,
    cordoned: AtomicBool,
}

/// The lower bound of [`Directory::max_logs_per_flush`], which applies if the open file limit is very low. A flush may
/// sync the whole volume, which is too expensive to do for only a few logs.
const MIN_FLUSHED_TOGETHER: usize = 16;

impl<O: DirectoryOwner> Directory<O> {
    pub fn new(id: DirectoryId, files: LogDirectory, generation: u64, owner: &Arc<O>) -> Self {
        Directory {
            id,
            path: files.path().to_owned(),
            had_meta_properties: files.has_meta_properties().unwrap_or(true),
            files,
            flushes: FlushQueue::default(),
            segment_flushes: FlushQueue::default(),
            snapshots: FlushQueue::default(),
            writers: Writers::new(owner.config().io_threads),
            turns: TurnSchedule::default(),
            journal_pin: Mutex::default(),
            disk: DiskWatch::new(owner.config().disk_stall_timeout),
            is_compared: AtomicBool::new(false),
            has_hung: AtomicBool::new(false),
            reopen_at: Mutex::default(),
            successor: OnceLock::new(),
            generation: Generation::new(generation),
            needs_full_checkpoint: AtomicBool::new(true),
            unopened: Mutex::default(),
            removals: Removals::default(),
            kept: KeptReplicas::default(),
            quarantine: Quarantine::default(),
            replicas: AtomicUsize::new(0),
            owner: Arc::downgrade(owner),
            space: DiskSpace::new(owner.config().reserved_bytes),
            offline: AtomicBool::new(false),
            cordoned: AtomicBool::new(false),
        }
    }

    pub fn is_offline(&self) -> bool {
        self.offline.load(Ordering::Acquire)
    }

    /// Makes the directory's threads exit.
    pub fn stop_threads(&self)
    where
        Arc<O::Replica>: FlushEntry,
    {
        [&self.flushes, &self.segment_flushes, &self.snapshots].iter().for_each(|queue| queue.stop());
        self.turns.stop();
        self.removals.stop();
    }

    /// The threads that run this directory's blocking disk calls. `None` if the broker has only one log directory.
    pub fn io_threads(&self) -> Option<&IoThreads> {
        self.files.file_system().io_threads()
    }

    /// Whether a disk operation has been blocked for so long that this directory should be taken offline.
    pub fn is_hung(&self, now: MonotonicTime) -> bool {
        self.io_threads().is_some_and(|threads| self.disk.is_hung(now, threads.longest_wait()))
    }

    /// Whether a write hangs on the disk, possibly while it holds a replica's lock. Always false once the directory is
    /// offline, because going offline unblocks the writing thread.
    pub fn is_write_stuck(&self) -> bool {
        self.disk.is_write_stuck() && !self.is_offline()
    }

    /// Whether the directory gets no new replicas (KIP-1066).
    pub fn is_cordoned(&self) -> bool {
        self.cordoned.load(Ordering::Acquire)
    }

    pub fn set_cordoned(&self, is_cordoned: bool) {
        if self.cordoned.swap(is_cordoned, Ordering::AcqRel) != is_cordoned {
            let change = if is_cordoned { "cordoned: it gets no new replicas" } else { "not cordoned any more" };
            tracing::info!(directory = %self.path.display(), "the log directory is {change}");
        }
    }

    /// Whether there is disk space to write `bytes`. The broker's own writes may use a part of the reserved
    /// space, but clients' writes may not. Call it before each write.
    pub fn has_space(&self, bytes: usize, for_client: bool) -> bool {
        let needed = if for_client { SpaceLevel::Sufficient } else { SpaceLevel::Reserve };
        self.space.before_write(bytes).unwrap_or_else(|| self.check_space_for(bytes)) >= needed
    }

    /// Whether a file of `bytes` fits on the disk without using the reserved space. Blocks on the disk.
    pub fn fits_above_reserve(&self, bytes: u64) -> bool {
        self.check_space_for(bytes as usize);
        let space = self.files.file_system().space(&self.path);
        space.map_or(true, |space| space.free >= self.space.reserve_of(space.total) + bytes)
    }

    /// Whether `bytes` more would bring the disk close to its reserve. Frees no space. Blocks on the disk.
    pub fn is_short_of(&self, bytes: u64) -> bool {
        let space = self.files.file_system().space(&self.path);
        self.is_full() || space.is_ok_and(|space| space.free < 2 * self.space.reserve_of(space.total) + bytes)
    }

    /// Whether the last disk space check found too little space for clients' writes.
    pub fn is_full(&self) -> bool {
        self.space.last_level() < SpaceLevel::Sufficient
    }

    /// Whether the directory is full because no file can be created.
    pub fn lacks_inodes(&self) -> bool {
        self.space.lacks_inodes()
    }

    /// Free bytes at the last disk space check, if there was one.
    pub fn free_bytes(&self) -> Option<u64> {
        self.space.free_bytes()
    }

    /// The volume's size at the last disk space check, or 0.
    pub fn total_bytes(&self) -> u64 {
        self.space.total_bytes()
    }

    /// Raises and stores the directory's [`Generation`]. The controller remembers the highest generation, so a lower
    /// one later shows that the directory was restored from an older copy. If the disk is full, the generation is
    /// unchanged until the next checkpoint.
    pub fn advance_generation(self: &Arc<Self>, owner: &O) {
        if !self.is_offline()
            && let Err(error) = self.generation.advance(&self.files)
        {
            self.write_failed(owner, &error);
        }
    }

    /// Handles a failed write of a directory-level file, such as a checkpoint file.
    pub fn write_failed(self: &Arc<Self>, owner: &O, error: &DirectoryError) {
        if error.is_out_of_space() {
            self.out_of_space();
        } else if error.is_out_of_files() {
            owner.ran_out_of_files(error);
        } else {
            self.fail(owner, error);
        }
    }

    /// Takes the directory offline if its `meta.properties` has disappeared. Appends do not detect a vanished
    /// directory, because open files stay writable.
    pub fn check_presence(self: &Arc<Self>, owner: &O) {
        match self.files.has_meta_properties() {
            Ok(false) if self.had_meta_properties => {
                self.fail(owner, &"its meta.properties has disappeared; check that the disk is still mounted");
            }
            Err(error) if error.kind() != std::io::ErrorKind::OutOfMemory => self.fail(owner, &error),
            _ => {}
        }
    }

    pub fn check_space(&self) {
        self.check_space_for(0);
    }

    /// Checks the disk space for a write of `bytes`. If space is short, first removes deleted replicas and segments and
    /// redundant quarantined files, so that the write need not be rejected.
    fn check_space_for(&self, bytes: usize) -> SpaceLevel {
        let permit = || self.owner.upgrade()?.deletion_permit();
        let make_space = || {
            !self.is_offline()
                && (self.kept.make_space(&self.files, &self.removals, permit)
                    || self.quarantine.release(&self.files, &self.removals, |entry| entry.is_redundant))
        };
        self.space.check(&**self.files.file_system(), &self.path, bytes, &make_space)
    }

    /// Records that a write failed because the disk is full. Nothing was left half-written, and the
    /// write may be tried again.
    pub fn out_of_space(&self) {
        self.space.mark_exhausted(&self.path);
    }

    /// Returns the error for a client's write that was rejected because the disk is full.
    pub fn disk_full_error(&self) -> AppendError {
        AppendError::DiskFull {
            directory: self.path.display().to_string(),
            free_bytes: self.space.free_bytes().unwrap_or(0),
        }
    }

    /// Returns how many logs may be flushed together. The open file limit bounds this number, because each log keeps
    /// its files open until all the logs are synced.
    pub fn max_logs_per_flush(&self) -> usize {
        let bound = self.files.file_system().open_files().map_or(usize::MAX, |files| files.limit() / 2);
        bound.max(MIN_FLUSHED_TOGETHER)
    }

    /// Handles an error of a log operation. Takes the directory offline, unless the disk is full, too many files are
    /// open, or only a read has failed.
    pub fn log_failed(self: &Arc<Self>, owner: &O, error: &LogError) {
        if error.is_out_of_files() {
            owner.ran_out_of_files(error);
        } else if error.is_out_of_space() {
            tracing::debug!(directory = %self.path.display(), "postponed until the disk has space: {error}");
            self.out_of_space();
        } else if matches!(error, LogError::Storage(error) if error.is_unreadable()) {
            tracing::warn!(directory = %self.path.display(), "postponed until the file is repaired: {error}");
        } else {
            self.fail(owner, error);
        }
    }

    /// Renames the directories of deleted replicas, and schedules the removal of their files after `delay`. Returns
    /// whether the original paths can be reused.
    pub fn retire(self: &Arc<Self>, owner: &O, replicas: &[PathBuf], delay: Duration) -> bool {
        let Ok(retired) = self.files.retire_partitions(replicas).inspect_err(|error| self.fail(owner, error)) else {
            return false;
        };
        let due = owner.now() + delay;
        retired.into_iter().for_each(|path| self.removals.add(Removal::Directory(path), due));
        true
    }

    /// Renames the directories of stray replicas (those whose topics are not in the metadata) instead of deleting them.
    /// Returns whether that succeeded, so that new replicas can use the original paths.
    pub fn set_strays_aside(self: &Arc<Self>, owner: &O, replicas: &[PathBuf]) -> bool {
        self.set_aside(owner, replicas, UNKNOWN_TOPIC)
    }

    /// Like [`set_strays_aside`](Self::set_strays_aside), but logs `reason` as the cause.
    pub fn set_aside(self: &Arc<Self>, owner: &O, replicas: &[PathBuf], reason: &'static str) -> bool {
        let Ok(kept) = self.files.set_strays_aside(replicas).inspect_err(|error| self.fail(owner, error)) else {
            return false;
        };
        kept.iter().for_each(|path| owner.incident(Incident::SetAside(reason), || path.display().to_string()));
        replicas.iter().for_each(|path| owner.replica_set_aside(partition_at(path), reason));
        true
    }

    /// Takes the directory offline until the broker restarts. After a failed write or flush the state of the disk is
    /// unknown, and a retry could report success although data was lost. The partitions go offline later, on the
    /// housekeeping thread, because the caller may hold a partition's lock.
    pub fn fail(self: &Arc<Self>, owner: &O, reason: &dyn std::fmt::Display) {
        if self.offline.swap(true, Ordering::AcqRel) {
            return;
        }
        tracing::error!(
            directory = %self.path.display(),
            "the log directory is offline until the broker restarts: {reason}"
        );
        self.abandon(owner);
    }

    /// Takes the directory offline until its pending calls have returned. `startup::resuming` then opens it again.
    pub fn pause(self: &Arc<Self>, owner: &O, reason: &str) {
        if !self.offline.swap(true, Ordering::AcqRel) {
            tracing::error!(directory = %self.path.display(), "the log directory is offline until its disk responds: {reason}");
            self.abandon(owner);
            *self.reopen_at.lock() = Some(owner.now());
        }
    }

    fn abandon(self: &Arc<Self>, owner: &O) {
        if let Some(threads) = self.io_threads() {
            threads.abandon();
        }
        owner.directory_failed(Arc::clone(self));
    }
}

/// The partition whose directory is `path`, or `None` for a future replica.
fn partition_at(path: &Path) -> Option<TopicPartition> {
    let (topic, partition) = path.file_name()?.to_str()?.rsplit_once('-')?;
    Some(TopicPartition { topic: topic.into(), partition: partition.parse().ok()? })
}
