//! Opens all replicas of a broker when it starts, and closes them when it stops.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_log::dir::{CleanShutdown, DirectoryError, KeptPartition, LogDirectory, PartitionDirectory, Replayed};
use raftsman_log::{FlushTicket, Log, LogConfig, LogError, LogOpening};
use raftsman_types::{BrokerEpoch, DirectoryId, Offset, TopicId, TopicIdPartition, TopicPartition, WallTime};

use crate::background::checkpoints::write_last_checkpoint;
use crate::bookkeeping::found::FlushedElsewhere;
use crate::bookkeeping::found::FoundReplicas;
use crate::bookkeeping::partitions::PartitionMap;
use crate::disk::log_memory::LogMemory;
use crate::disk::removals::Removal;
use crate::partition::Partition;
use crate::partition::core::{Core, Directory};
use crate::replicas::Replicas;
use crate::settings::TopicSettings;
use crate::startup::opening::{Checkpoints, OpenedReplica, Opening, opened_together};
use crate::startup::parallel_map::parallel_map;
use crate::startup::progress::OpeningProgress;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// The log directory has no `directory.id` yet.
    #[error("{0} is not formatted: it has no directory.id in meta.properties")]
    NotFormatted(String),
    #[error("none of the directories in log.dirs can be used: the log lines above say why")]
    NoDirectory,
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
}

/// The replicas found in one log directory. Some may be missing if the directory failed while it was being opened.
#[derive(Default)]
struct OpenedDirectory {
    /// The log directory, or `None` until its replicas are open.
    directory: Option<Arc<Directory>>,
    /// The log directory's files, if a read error has kept it from opening.
    unreadable: Option<LogDirectory>,
    replicas: Vec<OpenedReplica>,
    copies: Vec<Arc<Partition>>,
    recovery_points: BTreeMap<TopicPartition, Offset>,
    gone: BTreeSet<TopicPartition>,
    incomplete: BTreeSet<TopicPartition>,
}

struct Replay {
    id: DirectoryId,
    recovery_points: BTreeMap<TopicPartition, Offset>,
    found: Vec<PartitionDirectory>,
    replayed: Replayed,
}

/// Opens all replicas, using `num.recovery.threads.per.data.dir` threads for each log directory. With `in_parallel`,
/// all directories are opened at the same time. A directory that cannot be opened does not affect the others.
pub(crate) fn open(
    core: &Arc<Core>,
    directories: Vec<LogDirectory>,
    memory: &LogMemory,
    in_parallel: bool,
) -> Result<FoundReplicas, OpenError> {
    let mut opened = FoundReplicas {
        directories: Vec::new(),
        unusable: core.config.unusable_directories.clone(),
        partitions: PartitionMap::default(),
        corrupt: BTreeMap::new(),
        copies: Vec::new(),
        gone: BTreeSet::new(),
        incomplete: BTreeSet::new(),
        flushed_elsewhere: FlushedElsewhere::new(),
        clean_shutdown_epoch: BrokerEpoch::NONE,
    };
    let mut clean_epochs = Vec::new();
    let mut failures = Vec::new();
    let count = directories.len();
    let (parallel_directories, threads_for_each) =
        if in_parallel { (count, core.config.recovery_threads) } else { (1, 1) };
    let waiting: Vec<_> =
        directories.into_iter().map(|files| (files.path().to_owned(), Mutex::new(Some(files)))).collect();
    let parts = parallel_map(&waiting, parallel_directories, |(_, files)| {
        let mut part = OpenedDirectory::default();
        let outcome = files.lock().take().map(|files| {
            let together = opened_together(&files, parallel_directories * threads_for_each);
            part.open(core, files, memory, threads_for_each, together)
        });
        (part, outcome)
    });
    // The results are merged in the order of `log.dirs`, regardless of which directory finished first.
    for ((path, _), (mut part, outcome)) in waiting.into_iter().zip(parts) {
        let unreadable = part.unreadable.take();
        opened.add(part);
        match outcome {
            Some(Ok(mark)) => clean_epochs.push(mark.map_or(BrokerEpoch::NONE, |mark| mark.broker_epoch)),
            Some(Err(error)) => failures.push((path, error, unreadable)),
            None => {}
        }
    }
    opened.forget_unopened_elsewhere();
    opened.set_corrupt_duplicates_aside(core);
    if opened.directories.iter().all(|directory| directory.is_offline()) {
        return Err(failures.pop().map_or(OpenError::NoDirectory, |(_, error, _)| error));
    }
    for (path, error, unreadable) in failures {
        if let Some(directory) = unreadable.and_then(|files| placeholder(core, files)) {
            directory.pause(core, &error.to_string());
            opened.directories.push(directory);
            continue;
        }
        tracing::error!(directory = %path.display(), "the log directory is offline until the broker restarts: {error}");
        opened.unusable.push(path);
    }
    let first = clean_epochs.first().copied().unwrap_or(BrokerEpoch::NONE);
    if clean_epochs.iter().all(|epoch| *epoch == first) {
        opened.clean_shutdown_epoch = first;
    }
    Ok(opened)
}

/// Returns a `Directory` without replicas, as a placeholder for an unreadable log directory until `resuming` can open
/// the real one. Returns `None` if the directory's id is unknown, or if the directory has no I/O threads.
fn placeholder(core: &Arc<Core>, files: LogDirectory) -> Option<Arc<Directory>> {
    files.file_system().io_threads()?;
    let properties = files.read_meta_properties().or_else(|_| files.read_identity_copy()).ok()??;
    Some(Arc::new(Directory::new(properties.directory_id?, files, 0, core)))
}

impl FoundReplicas {
    fn add(&mut self, part: OpenedDirectory) {
        self.gone.extend(part.gone);
        self.incomplete.extend(part.incomplete);
        self.copies.extend(part.copies);
        part.replicas.into_iter().for_each(|replica| self.take(replica));
        let Some(directory) = part.directory else { return };
        let mut unopened = part.recovery_points;
        unopened.retain(|_, recovery_point| *recovery_point > 0);
        *directory.unopened.lock() = unopened;
        self.directories.push(directory);
    }

    /// Removes every opened replica from the `unopened` list of all log directories. A replica that
    /// has moved to another directory must not be treated as missing from its old one.
    fn forget_unopened_elsewhere(&mut self) {
        for replica in self.partitions.values().chain(&self.copies) {
            let name = TopicPartition { topic: Arc::clone(&replica.topic), partition: replica.at.partition };
            for directory in &self.directories {
                if let Some(flushed) = directory.unopened.lock().remove(&name)
                    && directory.id != replica.directory().id
                {
                    self.flushed_elsewhere.insert((replica.at, directory.id), flushed);
                }
            }
        }
    }

    /// If a corrupt replica has an intact copy in another log directory, renames the corrupt replica's directory to
    /// mark it as a stray.
    fn set_corrupt_duplicates_aside(&mut self, core: &Core) {
        let partitions = &self.partitions;
        let reason = "they are corrupt, and another log directory has a copy, which may be older";
        self.corrupt.retain(|at, replica| {
            !partitions.contains_key(at)
                || !replica.directory.set_aside(core, std::slice::from_ref(&replica.path), reason)
        });
    }

    fn take(&mut self, replica: OpenedReplica) {
        match replica {
            OpenedReplica::Corrupt(at, corrupt) => {
                self.corrupt.insert(at, corrupt);
            }
            OpenedReplica::Whole(partition) => match self.partitions.entry(partition.at) {
                Entry::Vacant(place) => {
                    place.insert(partition);
                }
                // A second copy of the partition. `resolve_duplicates` picks one once the metadata has arrived.
                Entry::Occupied(_) => self.copies.push(partition),
            },
        }
    }
}

impl OpenedDirectory {
    fn open(
        &mut self,
        core: &Arc<Core>,
        files: LogDirectory,
        memory: &LogMemory,
        threads: usize,
        together: usize,
    ) -> Result<Option<CleanShutdown>, OpenError> {
        let began = core.now();
        let Replay { id, recovery_points, found, replayed } = match self.replay(&files) {
            Err(OpenError::Directory(error)) if error.is_unreadable() => {
                self.unreadable = Some(files);
                return Err(error.into());
            }
            replay => replay?,
        };
        let mark = files.take_clean_shutdown()?;
        // After an unclean shutdown, sync the whole volume once, so that idle replicas need no sync
        // of their own.
        let is_synced = mark.is_none() && files.sync_volume();
        let checkpoints = Checkpoints {
            clean: mark.is_some(),
            is_synced,
            recovery_points,
            log_starts: files.read_log_start_offsets()?,
            high_watermarks: files.read_high_watermarks()?,
            compacted: files.read_compacted_offsets()?,
        };
        self.find_gone(&files, &checkpoints, &found, &replayed.unmatched)?;
        let retired = files.retired_partitions()?;
        let copies = files.future_partitions()?;
        let generation = files.read_generation()?;
        let directory = Arc::new(Directory::new(id, files, generation, core));
        for path in retired {
            match KeptPartition::of_path(&path) {
                Some(kept) => directory.kept.add(kept),
                None => directory.removals.add(Removal::Directory(path), core.now()),
            }
        }
        directory.check_space();
        let progress = OpeningProgress::begin(found.len(), began);
        let settings = Arc::new(TopicSettings::without_policy(&core.config));
        let opening =
            Opening { core, directory: &directory, checkpoints: &checkpoints, memory, progress: &progress, settings };
        self.replicas = opening.open_all(&found, threads, together);
        self.copies = opening.open_copies(copies, threads, together);
        directory.quarantine.load(&directory.files)?;
        self.recovery_points = checkpoints.recovery_points;
        tracing::info!(
            directory = %directory.path.display(),
            replicas = found.len(),
            clean = checkpoints.clean,
            replayed_bytes = replayed.bytes,
            checked_bytes = progress.checked_bytes(),
            converted_bytes = Some(progress.converted_bytes()).filter(|bytes| *bytes > 0),
            "opened the log directory in {:?}",
            core.now().since(began)
        );
        self.directory = Some(directory);
        Ok(mark)
    }

    /// Reads the files that a log directory cannot do without, and replays its journal.
    fn replay(&mut self, files: &LogDirectory) -> Result<Replay, OpenError> {
        let not_formatted = || OpenError::NotFormatted(files.path().display().to_string());
        let properties = files.read_meta_properties()?.ok_or_else(not_formatted)?;
        let id = properties.directory_id.ok_or_else(not_formatted)?;
        let recovery_points = files.read_recovery_points()?;
        let found = self.readable(files)?;
        let replayed = files.replay_journal(&found)?;
        Ok(Replay { id, recovery_points, found, replayed })
    }

    /// Lists the replicas in a log directory. A replica with a malformed topic id is not listed: its directory is
    /// renamed as a stray, and the replica is added to `gone`.
    fn readable(&mut self, files: &LogDirectory) -> Result<Vec<PartitionDirectory>, OpenError> {
        let mut readable = Vec::new();
        for mut found in files.partitions()? {
            let Some(reason) = &found.malformed else {
                files.restore_topic_id(&mut found)?;
                readable.push(found);
                continue;
            };
            let kept = files.set_strays_aside(std::slice::from_ref(&found.path))?.remove(0);
            tracing::error!(
                replica = %found.path.display(),
                kept = %kept.display(),
                "the replica has no valid topic id and is renamed; it will be copied from its leader, if there is one: {reason}; \
                 to use it, repair the file and give the directory its old name"
            );
            self.gone.insert(name_of(&found));
        }
        Ok(readable)
    }

    /// Fills `gone` with the replicas whose files are lost, and `incomplete` with those whose creation was interrupted.
    /// A replica without a directory is lost only if it was ever flushed (its recovery point is above 0), because a
    /// power failure may remove an unflushed one. A directory without a topic id is lost if it was flushed but is now
    /// empty or corrupt, or if it has records and the journal may hold more that were not replayed. Otherwise it is
    /// incomplete.
    fn find_gone(
        &mut self,
        files: &LogDirectory,
        checkpoints: &Checkpoints,
        found: &[PartitionDirectory],
        unreplayed: &BTreeSet<TopicIdPartition>,
    ) -> Result<(), OpenError> {
        let unreplayed: BTreeSet<i32> = unreplayed.iter().map(|at| at.partition).collect();
        let mut there: BTreeSet<TopicPartition> = found.iter().map(name_of).collect();
        let flushed = |name: &TopicPartition| checkpoints.recovery_points.get(name).is_some_and(|offset| *offset > 0);
        for replica in found.iter().filter(|replica| replica.topic_id.is_none()) {
            let name = name_of(replica);
            if flushed(&name) && !files.has_records(&replica.path)? {
                there.remove(&name);
            } else if let Some(error) = corruption_without_id(files, replica, checkpoints.recovery_points.get(&name))? {
                let kept = files.set_strays_aside(std::slice::from_ref(&replica.path))?.remove(0);
                tracing::error!(
                    replica = %replica.path.display(),
                    kept = %kept.display(),
                    "the replica has no partition.metadata, is corrupt, and is renamed; it will be copied from its leader, \
                     if there is one; to use it, restore that file and give the directory its old name"
                );
                tracing::debug!(%error, "the replica could not be opened");
                self.gone.insert(name);
            } else if unreplayed.contains(&replica.partition) && files.has_records(&replica.path)? {
                self.gone.insert(name);
            } else {
                self.incomplete.insert(name);
            }
        }
        let names = checkpoints.recovery_points.keys().filter(|name| flushed(name) && !there.contains(*name));
        self.gone.extend(names.cloned());
        Ok(())
    }
}

/// Checks the records of a replica without a topic id for corruption. The check runs at startup because such a replica
/// is opened only when the metadata has arrived, and the replica may have been elected leader by then.
fn corruption_without_id(
    files: &LogDirectory,
    replica: &PartitionDirectory,
    recovery_point: Option<&Offset>,
) -> Result<Option<LogError>, DirectoryError> {
    if !files.has_records(&replica.path)? {
        return Ok(None);
    }
    let fs = Arc::clone(files.file_system());
    let config = LogConfig::default();
    let recovery_point = recovery_point.copied().unwrap_or(LogOpening::NO_RECOVERY_POINT);
    match Log::open(fs, replica.path.clone(), TopicId::ZERO, config, false, recovery_point, WallTime(0)) {
        Err(LogError::Storage(error)) if !error.is_unreadable() => Err(error.into()),
        opened => Ok(opened.err()),
    }
}

fn name_of(found: &PartitionDirectory) -> TopicPartition {
    TopicPartition { topic: found.topic.as_str().into(), partition: found.partition }
}

/// Closes the logs of a directory with one sync for all of them.
fn close_logs(directory: &Arc<Directory>, replicas: &[Arc<Partition>]) -> Result<(), LogError> {
    let mut worst = Ok(());
    let mut closing = Vec::new();
    for replica in replicas.iter().filter(|r| Arc::ptr_eq(r.directory(), directory)) {
        match replica.begin_close() {
            Ok(ticket) => closing.extend(ticket.map(|ticket| (replica, ticket))),
            Err(error) => keep_worst(&mut worst, error),
        }
    }
    let tickets: Vec<&FlushTicket> = closing.iter().map(|(_, ticket)| ticket).collect();
    if let Err(error) = directory.files.sync_tickets(&tickets) {
        // Logging is enough here: each log's flush ticket carries the error to `complete_close`.
        tracing::debug!(directory = %directory.path.display(), "the last sync failed: {error}");
    }
    for (replica, ticket) in closing {
        if let Err(error) = replica.complete_close(ticket) {
            keep_worst(&mut worst, error);
        }
    }
    worst
}

/// Stores `error` in `worst` unless `worst` already holds a non-transient error, so that a full
/// disk does not hide a disk failure.
fn keep_worst(worst: &mut Result<(), LogError>, error: LogError) {
    if worst.as_ref().err().is_none_or(LogError::is_transient) {
        *worst = Err(error);
    }
}

/// Closes all replicas. Marks each log directory as cleanly shut down if all its logs were closed successfully.
pub(crate) fn close(inner: &Replicas) -> bool {
    let replicas = inner.replicas_and_copies();
    let mut all_clean = true;
    for directory in inner.directories.iter() {
        // Keep an offline directory's journal, because it may have records that the log files lack.
        let remove_journal = |()| if directory.is_offline() { Ok(()) } else { directory.files.journal().remove() };
        let closed = match close_logs(directory, &replicas).and_then(remove_journal) {
            Ok(()) => true,
            Err(error) if error.is_transient() => {
                tracing::warn!(
                    directory = %directory.path.display(),
                    "cannot close all logs, so the next startup will check their ends: {error}"
                );
                false
            }
            Err(error) => {
                directory.fail(&inner.core, &error);
                false
            }
        };
        write_last_checkpoint(inner, directory);
        let mark = CleanShutdown { broker_epoch: inner.core.broker_epoch() };
        let clean = closed
            && !directory.is_offline()
            && match directory.files.mark_clean_shutdown(mark) {
                Ok(()) => true,
                Err(error) => {
                    tracing::error!(directory = %directory.path.display(), "cannot mark the directory as cleanly closed, so the next startup will check its logs: \
                         {error}");
                    false
                }
            };
        all_clean &= clean;
    }
    all_clean
}
