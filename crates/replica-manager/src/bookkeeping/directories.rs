//! The log directories of this broker as a whole: which are usable, how healthy their disks are, and which one gets a
//! new replica.

use std::ops::Index;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use raftsman_env::sync::{Mutex, MutexGuard};
use raftsman_env::thread;
use raftsman_metadata::{Generations, MetadataImage, PartitionImage};
use raftsman_types::{BrokerId, DirectoryId, MonotonicTime, TopicIdPartition};
use tokio::sync::watch;

use crate::bookkeeping::found::FoundReplicas;
use crate::bookkeeping::partitions::Partitions;
use crate::disk::recorded_directory;
use crate::partition::core::{Core, Directories, Directory};

pub(crate) struct LogDirectories {
    opened: Arc<Directories>,
    /// Log directories that could not be opened.
    unusable: Vec<PathBuf>,
    /// Log directories that were opened again after a pause, and wait for a new registration.
    reopened: Mutex<Vec<FoundReplicas>>,
    stuck_writes: watch::Sender<bool>,
    checkpointing: Mutex<()>,
}

impl Index<usize> for LogDirectories {
    type Output = Arc<Directory>;

    fn index(&self, index: usize) -> &Self::Output {
        &self.opened[index]
    }
}

impl LogDirectories {
    pub fn new(opened: Vec<Arc<Directory>>, unusable: Vec<PathBuf>) -> LogDirectories {
        LogDirectories {
            opened: Directories::new(opened),
            unusable,
            reopened: Mutex::default(),
            stuck_writes: watch::Sender::new(false),
            checkpointing: Mutex::default(),
        }
    }

    /// The directories whose ids are known, including the offline ones.
    pub fn opened(&self) -> &Arc<Directories> {
        &self.opened
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<Directory>> {
        self.opened.iter()
    }

    pub fn online(&self) -> impl Iterator<Item = &Arc<Directory>> {
        self.iter().filter(|directory| !directory.is_offline())
    }

    pub fn unusable(&self) -> &[PathBuf] {
        &self.unusable
    }

    pub fn offline_count(&self) -> usize {
        self.unusable.len() + self.iter().filter(|d| d.is_offline()).count()
    }

    pub fn full_paths(&self) -> Vec<PathBuf> {
        self.iter().filter(|d| d.is_full()).map(|d| d.path.clone()).collect()
    }

    pub fn has_full_disk(&self) -> bool {
        self.iter().any(|it| it.is_full() && !it.is_offline())
    }

    pub fn has_stuck_write(&self) -> bool {
        self.iter().any(|directory| directory.is_write_stuck())
    }

    /// Whether a directory keeps the files of this deleted replica.
    pub fn has_kept(&self, at: TopicIdPartition) -> bool {
        self.iter().any(|directory| directory.kept.has(at))
    }

    /// Whether the metadata places the replica in a directory that this broker was started without.
    pub fn is_in_missing_directory(&self, me: BrokerId, state: &PartitionImage) -> bool {
        let recorded = recorded_directory(state, me).filter(|id| *id != DirectoryId::ZERO);
        recorded.is_some_and(|id| self.iter().all(|own| own.id != id))
    }

    /// Whether the replica has to wait for its log directory: the metadata names a directory that this broker was
    /// started without, and the partition has no leader to copy the records from.
    pub fn awaits_directory(&self, me: BrokerId, state: &PartitionImage) -> bool {
        state.leader.is_none() && self.is_in_missing_directory(me, state)
    }

    /// Chooses the log directory for a new replica: the first of `preferred` that is online, or else the online
    /// directory with the fewest replicas.
    pub fn choose(&self, preferred: [Option<DirectoryId>; 2]) -> Option<Arc<Directory>> {
        if let Some(directory) = preferred.into_iter().flatten().find_map(|id| self.online().find(|d| d.id == id)) {
            return Some(Arc::clone(directory));
        }
        if self.opened.len() == 1 {
            return self.online().next().cloned();
        }
        // A cordoned directory should get no new replicas, so use one only if all online directories are cordoned. That
        // is rare, because the controller assigns no new replicas to such a broker.
        let any_is_open = self.online().any(|d| !d.is_cordoned());
        let online = || self.online().filter(|d| !any_is_open || !d.is_cordoned());
        // Use a full directory only if all directories are full.
        let any_has_space = online().any(|d| !d.is_full());
        let online = || online().filter(|d| !any_has_space || !d.is_full());
        online().min_by_key(|d| d.replicas.load(Ordering::Relaxed)).cloned()
    }

    /// Tells the controller that a replica cannot be created, because its log directory or all log
    /// directories have failed. The controller may have elected this broker before it knew of the
    /// failure. Without the report, the partition would have no leader until this broker restarts.
    pub fn report_failed_directory(&self, core: &Core, at: TopicIdPartition, state: &PartitionImage) {
        let me = core.me();
        let is_counted_on = state.leader == Some(me) || state.isr.contains(&me) || state.elr.contains(&me);
        let recorded = recorded_directory(state, me).unwrap_or(DirectoryId::ZERO);
        let failed = self.iter().find(|directory| directory.id == recorded).or_else(|| self.iter().next());
        let Some(failed) = failed.filter(|directory| is_counted_on && directory.is_offline()) else { return };
        if failed.id == recorded || self.iter().all(|directory| directory.is_offline()) {
            core.link.report_replica_directory(at, failed.id, DirectoryId::ZERO);
        }
    }

    /// Applies `cordoned.log.dirs`. A value in the metadata takes precedence over the node's properties file.
    pub fn apply_cordons(&self, core: &Core, image: &MetadataImage) {
        let cordoned = image.cordoned_log_dirs(core.me(), &core.config.file);
        for directory in self.iter() {
            let paths = [directory.path.clone(), absolute(&directory.path)];
            directory.set_cordoned(paths.iter().any(|path| cordoned.contains(path)));
        }
    }

    pub fn generations(&self) -> Generations {
        self.online().map(|directory| (directory.id, directory.generation.stored())).collect()
    }

    pub fn advance_generations(&self, core: &Core) {
        self.iter().for_each(|directory| directory.advance_generation(core));
    }

    /// Raises each log directory's generation above the one in the metadata. The generation is a counter stored in the
    /// directory, so a value below the metadata's reveals a restore from an older copy. Runs before the broker is
    /// unfenced.
    pub fn begin_generations(&self, core: &Core, image: &MetadataImage) {
        let recorded = image.generations.get(&core.me());
        for directory in self.iter() {
            let remembered = recorded.and_then(|recorded| recorded.get(&directory.id)).copied().unwrap_or(0);
            let generation = directory.generation.stored();
            if generation < remembered {
                tracing::warn!(
                    directory = %directory.path.display(),
                    generation,
                    remembered,
                    "the log directory is stale: it is an older copy, such as a restored snapshot, or its journal \
                     was incomplete; its replicas are not eligible to lead until they have caught up"
                );
            }
            directory.generation.begin(remembered);
        }
        self.advance_generations(core);
    }

    /// A checkpoint holds this lock while it lists the replicas and writes the files. An undelete also holds the
    /// lock, so that a concurrent checkpoint cannot overwrite the log start offsets that the undelete restores.
    pub fn lock_checkpoints(&self) -> MutexGuard<'_, ()> {
        self.checkpointing.lock()
    }

    pub fn add_reopened(&self, found: FoundReplicas) {
        self.reopened.lock().push(found);
    }

    /// Whether a directory that was opened again after a pause can go online.
    pub fn has_resumable(&self, core: &Core) -> bool {
        self.reopened.lock().iter().any(|found| is_recorded_offline(core, found))
    }

    pub fn take_resumable(&self, core: &Core) -> Vec<FoundReplicas> {
        self.reopened.lock().extract_if(.., |found| is_recorded_offline(core, found)).collect()
    }

    pub fn close_reopened(&self) {
        self.reopened.lock().clear();
    }

    /// Checks all disks, and returns whether one has stalled.
    pub fn check_disks(&self, core: &Arc<Core>, partitions: &Partitions) -> bool {
        let now = core.now();
        let directories = self.online();
        // Use `count` instead of `any`, because `is_stalled` has to run for every disk to log state changes.
        let stalled = directories.filter(|directory| directory.disk.is_stalled(now, &directory.path));
        let stalled = stalled.count() > 0;
        self.fail_waiters_of_stuck_writes(partitions);
        self.pause_hung_directories(core, now);
        stalled
    }

    pub fn watch_stuck_writes(&self) -> watch::Receiver<bool> {
        self.stuck_writes.subscribe()
    }

    /// If a write to a log directory is stuck, fails the requests that are waiting for any replica in that directory.
    /// Runs at every disk check.
    fn fail_waiters_of_stuck_writes(&self, partitions: &Partitions) {
        let any = self.has_stuck_write();
        if any {
            for partition in partitions.sorted().iter().filter(|partition| partition.directory().is_write_stuck()) {
                partition.fail_waiters();
            }
        }
        self.stuck_writes.send_if_modified(|stuck| std::mem::replace(stuck, any) != any);
    }

    /// Takes a directory offline if its disk hangs while another directory's disk works. If all disks hang, the cause
    /// is probably the host, so no directory is taken offline.
    fn pause_hung_directories(&self, core: &Arc<Core>, now: MonotonicTime) {
        for hung in self.online().filter(|directory| directory.is_hung(now)) {
            let Some(other) = self.online().find(|it| !it.disk.is_unresponsive() && !it.is_hung(now)) else { return };
            if hung.is_compared.swap(true, Ordering::AcqRel) {
                continue;
            }
            let core = Arc::clone(core);
            let directories = [hung, other].map(Arc::clone);
            let thread = thread::Builder::new().name("disk-probe".to_owned());
            if let Err(error) = thread.spawn(move || pause_if_other_works(&core, &directories)) {
                tracing::warn!(directory = %hung.path.display(), "cannot check the other disks while this one hangs: {error}");
                hung.is_compared.store(false, Ordering::Release);
            }
        }
    }
}

/// Takes the `hung` directory offline if a synced test write to the `other` directory completes in time. The write
/// proves that `other` works: while idle, it would look healthy even if it were on the same hung disk.
fn pause_if_other_works(core: &Core, [hung, other]: &[Arc<Directory>; 2]) {
    let began = core.now();
    let generation = other.generation.stored();
    other.advance_generation(core);
    let works = other.generation.stored() > generation && core.now().since(began) < core.config.disk_stall_timeout;
    if works && hung.is_hung(core.now()) {
        hung.has_hung.store(true, Ordering::Release);
        hung.pause(core, &format!("its disk hangs, while the disk of {} responds", other.path.display()));
    }
    hung.is_compared.store(false, Ordering::Release);
}

/// Whether the metadata shows that the controller has recorded the reopened directory as offline. Until then, the
/// controller would treat a new registration as a retry of the previous one.
fn is_recorded_offline(core: &Core, found: &FoundReplicas) -> bool {
    let id = found.directories[0].id;
    core.current_image().is_some_and(|image| image.broker(core.me()).is_some_and(|it| !it.directories.contains(&id)))
}

/// The path made absolute and normalized, for example without a trailing slash.
pub(crate) fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).components().collect()
}
