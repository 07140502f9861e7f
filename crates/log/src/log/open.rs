use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use raftsman_types::{Offset, TopicId, WallTime};

use super::conversion::{Converter, MAX_SEGMENT_BYTES};
use super::epoch_recovery::restore_epochs;
use super::inspection::read_evidence;
use super::partition_files::{Caps, base_offset_of, is_replica_file, read_caps, read_topic_id, snapshots_among};
use super::recovery::{Keeping, LoadedSegments, Recovery, SegmentLoader};
use super::recovery_snapshot::RecoverySnapshot;
use super::rewriting::rewrite_rolled_files;
use super::side_files::{Change, SideFiles};
use super::summaries::Summaries;
use super::swap_recovery::finish_swaps;
use super::{Log, TailCache};
use crate::atomic_file::{TEMPORARY_SUFFIX, remove_if_exists};
use crate::compaction::CleanedFiles;
use crate::config::LogConfig;
use crate::epoch_cache::EpochCache;
use crate::epoch_file::{EPOCH_FILE_NAME, EpochFile};
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{DirectoryEntry, FileSystem, Link, ListedFs, OpenMode};
use crate::journal::{DEFERRED_NAME, replay_deferred};
use crate::segment::Segment;
use crate::storage::LogStorage;
use crate::verdict::{Checkpoint, Evidence, Rebuild, Verdict, judge};

/// How the last process that used a log ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PreviousShutdown {
    /// The process closed the log.
    Clean,
    /// The process was killed or lost power.
    Unclean,
    /// The process was killed, and its volume has been synced since (`dir::LogDirectory::sync_volume`).
    UncleanSynced,
}

/// The parameters for opening a log. Unlike [`Log::open`], [`LogOpening::open`] reports its progress.
/// [`Log::open_unsynced`] and [`Log::open_synced`] describe the effect of `shutdown`.
#[derive(Debug, Clone)]
pub struct LogOpening {
    pub fs: Arc<dyn FileSystem>,
    pub directory: PathBuf,
    pub topic_id: TopicId,
    pub config: Arc<LogConfig>,
    pub shutdown: PreviousShutdown,
    /// Everything below this offset was flushed. May be [`LogOpening::NO_RECOVERY_POINT`].
    pub recovery_point: Offset,
    /// The high watermark in the directory's checkpoint file, or 0 if there is none. Opening lowers the value if the
    /// log was truncated or recreated after the checkpoint. [`Log::known_high_watermark`] returns the adjusted value.
    pub high_watermark: Offset,
    pub now: WallTime,
}

/// Progress in opening a log, in bytes since the last report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpeningWork {
    /// Bytes of batches whose CRCs were checked.
    Checked(u64),
    /// Bytes of messages from before Kafka 0.11 that were converted.
    Converted(u64),
}

impl LogOpening {
    /// The recovery point of a log that has no entry in the checkpoint file.
    pub const NO_RECOVERY_POINT: Offset = -1;

    /// Opens the log, and calls `report` repeatedly during a long recovery or conversion.
    ///
    /// # Errors
    /// As for [`Log::open_unsynced`].
    pub fn open(self, report: &dyn Fn(OpeningWork)) -> Result<(Log, Recovery), LogError> {
        self.open_keeping(report, Keeping::default())
    }

    pub(super) fn open_keeping(
        self,
        report: &dyn Fn(OpeningWork),
        keeping: Keeping<'_>,
    ) -> Result<(Log, Recovery), LogError> {
        let checked = |bytes| report(OpeningWork::Checked(bytes));
        match Log::load_log(self.clone(), 0, &checked, keeping) {
            Err(LogError::LegacyFormat { .. }) => {
                let storage = LogStorage::new(Arc::clone(&self.fs), self.directory.as_path());
                let converted = |bytes| report(OpeningWork::Converted(bytes));
                let converter =
                    Converter { storage: &storage, max_segment_bytes: MAX_SEGMENT_BYTES, converted: &converted };
                Log::load_log(self, converter.convert_all()?, &checked, keeping)
            }
            opened => opened,
        }
    }
}

impl Log {
    /// Opens a partition's log, creating it if its directory does not exist. After an unclean shutdown, the segments
    /// from `recovery_point` on are checked batch by batch and truncated after the last valid batch. The remaining
    /// batches are written again and synced before this returns, so the whole log counts as flushed.
    ///
    /// # Errors
    /// As for [`Log::open_unsynced`].
    pub fn open(
        fs: Arc<dyn FileSystem>,
        directory: PathBuf,
        topic_id: TopicId,
        config: impl Into<Arc<LogConfig>>,
        clean_shutdown: bool,
        recovery_point: Offset,
        now: WallTime,
    ) -> Result<(Log, Recovery), LogError> {
        let (mut log, recovery) =
            Log::open_unsynced(fs, directory, topic_id, config, clean_shutdown, recovery_point, now)?;
        if log.flushed_offset < log.log_end_offset {
            log.flush(now)?;
            log.release_files();
        }
        Ok((log, recovery))
    }

    /// Like [`Log::open`], but leaves the sync after an unclean shutdown to the next flush. Until then only records
    /// below `recovery_point` count as flushed. This lets a broker open many logs and then sync them together.
    ///
    /// # Errors
    /// `CorruptBelowRecoveryPoint` if flushed data is corrupt or missing, `LegacyFormat` for messages from before v2
    /// that cannot be converted, `TopicIdMismatch` if the directory belongs to another topic, or an I/O error. Nothing
    /// is truncated in these cases.
    pub fn open_unsynced(
        fs: Arc<dyn FileSystem>,
        directory: PathBuf,
        topic_id: TopicId,
        config: impl Into<Arc<LogConfig>>,
        clean_shutdown: bool,
        recovery_point: Offset,
        now: WallTime,
    ) -> Result<(Log, Recovery), LogError> {
        let shutdown = if clean_shutdown { PreviousShutdown::Clean } else { PreviousShutdown::Unclean };
        let config = config.into();
        LogOpening { fs, directory, topic_id, config, shutdown, recovery_point, high_watermark: 0, now }.open(&|_| ())
    }

    /// Like [`Log::open_unsynced`] after an unclean shutdown, but a log that ends at its recovery point usually needs no
    /// flush; see [`Log::is_flushed`]. The caller must first sync the volume with `LogDirectory::sync_volume`.
    ///
    /// # Errors
    /// As for [`Log::open_unsynced`].
    pub fn open_synced(
        fs: Arc<dyn FileSystem>,
        directory: PathBuf,
        topic_id: TopicId,
        config: impl Into<Arc<LogConfig>>,
        recovery_point: Offset,
        now: WallTime,
    ) -> Result<(Log, Recovery), LogError> {
        let config = config.into();
        let shutdown = PreviousShutdown::UncleanSynced;
        LogOpening { fs, directory, topic_id, config, shutdown, recovery_point, high_watermark: 0, now }.open(&|_| ())
    }

    // tidy: long because the order of the steps is what makes recovery safe
    pub(super) fn load_log(
        opening: LogOpening,
        converted: usize,
        checked: &dyn Fn(u64),
        keeping: Keeping<'_>,
    ) -> Result<(Log, Recovery), LogError> {
        let LogOpening { fs, directory, topic_id, config, shutdown, recovery_point, high_watermark, now } = opening;
        let mut storage = LogStorage::new(Arc::clone(&fs), directory);
        let entries = match storage.fs.list(&storage.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Ok((create(storage, topic_id, config, now)?, Recovery::default()));
            }
            listed => listed.context("list", &storage.directory)?,
        };
        let (entries, shutdown) = finish_replay(&storage, entries, shutdown)?;
        let shutdown = check_links(&storage, &entries, shutdown)?;
        storage.fs = Arc::new(ListedFs::new(Arc::clone(&fs), Arc::clone(&storage.directory), entries.clone()));
        let caps = read_caps(&storage)?;
        let checkpoint = Checkpoint {
            recovery_point: (recovery_point != LogOpening::NO_RECOVERY_POINT).then_some(recovery_point.max(0)),
            high_watermark,
            cap: caps.map(|caps| caps.recovery_point),
        };
        let recovery_point = checkpoint.trusted_recovery_point();
        let entries = finish_swaps(&storage, entries, recovery_point)?;
        let stored_id = if keeping.topic_id { Some(topic_id) } else { read_topic_id(&*fs, &storage.directory)? };
        let topic_id = check_topic_id(&storage, stored_id, topic_id)?;
        let stored_epochs = EpochFile::new(&storage.directory).read(&*storage.fs)?;
        let is_clean = shutdown == PreviousShutdown::Clean;
        let is_corrupt = keeping.corrupt_segments || keeping.masked.is_some();
        let snapshot = RecoverySnapshot::open(&storage, &entries, caps, is_corrupt)?;
        let prefix = snapshot.as_ref().map(|snapshot| snapshot.prefix);
        let (has_topic_id, recovery_snapshot) = (stored_id.is_some(), prefix.map(|prefix| prefix.end));
        let known = Evidence { is_clean, checkpoint, has_topic_id, recovery_snapshot, ..Evidence::default() };
        let evidence = read_evidence(&storage, &entries, topic_id, stored_epochs.as_ref(), known)?;
        match judge(&evidence, None) {
            Verdict::Rebuild(Rebuild::Log) => {
                for entry in entries.iter().filter(|entry| is_replica_file(entry)) {
                    remove_if_exists(&*fs, &storage.directory.join(&entry.name))?;
                }
                let log = create(LogStorage::new(fs, storage.directory), topic_id, config, now)?;
                return Ok((log, Recovery::default()));
            }
            Verdict::Rebuild(Rebuild::Files(names)) => {
                tracing::info!(log = %storage.directory.display(), "rebuilding {}", names.join(", "));
            }
            Verdict::Repair(offset) => {
                let path = Segment::log_path(&storage, offset);
                let reason = "the file is missing, and no deletion of its records is recorded".to_owned();
                return Err(LogError::CorruptBelowRecoveryPoint { path, position: 0, offset, recovery_point, reason });
            }
            // The journal has been replayed, and no batch has been read yet.
            Verdict::Intact | Verdict::Stale(_) | Verdict::Rebuild(Rebuild::Tail) => {}
        }
        let mut side_files = SideFiles::open(&storage, caps, &evidence);
        if stored_id.is_none() && topic_id != TopicId::ZERO {
            side_files.write_topic_id(&storage, topic_id)?;
        }
        let removed_later = postponed_removals(&storage, &entries)?;
        let files = remove_leftovers(&storage, &entries, &evidence, &removed_later)?;
        side_files.on_written(rewrite_rolled_files(&storage, &evidence)?);
        let loader = SegmentLoader {
            storage: &storage,
            config: &config,
            clean_shutdown: is_clean,
            recovery_point,
            checkpointed: checkpoint.recovery_point.unwrap_or(0),
            flushed_end: evidence.flushed_end(),
            evidence: &evidence,
            snapshot: snapshot.as_ref(),
            summaries: &Summaries::read(&storage, &entries)?,
            now,
            epochs: stored_epochs.as_ref(),
            checked,
            keeping,
        };
        let mut loaded = loader.load(&files)?;
        loaded.recovery.converted_segments = converted;
        if recovery_snapshot > Some(loaded.log_end_offset) {
            // The disk has lost synced batches that no checkpoint had covered yet.
            side_files.remove_recovery_snapshot(&storage)?;
            side_files.sync_directory(&storage)?;
        }
        let has_none = loaded.segments.is_empty();
        if has_none {
            // A crash interrupted `Log::reset_to` after it removed all segments. Cap the now stale checkpoints at 0.
            side_files.apply(&storage, Change { caps: Some(Caps::default()), ..Change::default() })?;
            loaded.segments.push(Segment::create(&storage, 0, now, &config)?);
            storage.sync_directory()?;
            if shutdown != PreviousShutdown::UncleanSynced {
                side_files.mark_new(&storage);
            }
        }
        let recovery = loaded.recovery;
        let was_scanned = loaded.scanned_from.is_some();
        let prefix = prefix.filter(|_| loaded.is_resumed || !was_scanned);
        let log = Log::of_segments(storage, side_files, loaded, stored_epochs, recovery_point, shutdown, now)?;
        let mut log = Log { topic_id, config, ..log };
        // The checkpointed high watermark may be that of an earlier partition of the same name, so apply the cap to it.
        let cap = if has_none { Some(0) } else { checkpoint.cap };
        log.on_high_watermark_updated(high_watermark.min(cap.unwrap_or(Offset::MAX)));
        log.stored_progress = evidence.compaction_progress.intact().unwrap_or(0);
        log.count_bytes_after(prefix);
        log.restore_corruption_marks(&entries)?;
        if !was_scanned {
            log.check_index_of_closed_log()?;
        }
        let fs = keeping.masked.map_or(fs, |masked| log.unmask(masked));
        log.restore_producers(snapshots_among(&entries))?;
        // Close the files, because startup opens many logs and most of them are not used soon.
        log.segments.iter_mut().for_each(Segment::close_file);
        log.storage.fs = fs;
        log.rewrite_batches(evidence.synced_end())?;
        log.restore_start(&entries, &evidence, now)?;
        log.resume_deletions(&removed_later, now);
        Ok((log, recovery))
    }

    /// Creates a log from the loaded segments and restores its leader epochs. The caller restores the producer state.
    fn of_segments(
        storage: LogStorage,
        mut side_files: SideFiles,
        mut loaded: LoadedSegments,
        stored: Option<EpochCache>,
        recovery_point: Offset,
        shutdown: PreviousShutdown,
        now: WallTime,
    ) -> Result<Log, StorageError> {
        let log_start_offset = loaded.segments[0].base_offset;
        let log_end_offset = loaded.log_end_offset;
        let epochs = restore_epochs(&storage, stored.clone(), &loaded)?;
        let changed = stored.as_ref() != Some(&epochs) && !(stored.is_none() && epochs.entries().is_empty());
        let was_scanned = loaded.scanned_from.is_some();
        // A volume sync proves nothing about what was written after the recovery point; see `rewriting`.
        let is_unsynced =
            was_scanned && (shutdown != PreviousShutdown::UncleanSynced || log_end_offset > recovery_point);
        let has_unsynced_epoch = was_scanned && epochs.latest().is_some_and(|it| it.start_offset >= recovery_point);
        side_files.on_written(loaded.side_files);
        if was_scanned {
            side_files.on_names_changed();
        }
        if changed || (has_unsynced_epoch && is_unsynced) {
            side_files.on_epochs_changed();
        }
        if has_unsynced_epoch && !is_unsynced {
            side_files.on_empty_epoch_changed();
        }
        // A log without a recovery point may never have been flushed.
        if is_unsynced && recovery_point <= 0 {
            side_files.mark_new(&storage);
        }
        if is_unsynced {
            // Make the next flush sync `leader-epoch-checkpoint` too. Otherwise a power failure could drop an epoch
            // from the file. If that epoch has only one batch, recovery would take the batch for corrupt and truncate
            // it.
            side_files.on_written([storage.directory.join(EPOCH_FILE_NAME)]);
        } else {
            // Count all segments as synced. If recovery truncated a torn tail, it has already synced that truncation.
            loaded.segments.iter_mut().for_each(|segment| segment.synced_size = segment.size);
        }
        let flushed_offset = if is_unsynced { recovery_point.clamp(0, log_end_offset) } else { log_end_offset };
        Ok(Log {
            segments: loaded.segments,
            log_start_offset,
            log_end_offset,
            flushed_offset,
            synced_offset: flushed_offset,
            epochs,
            checkpointed_recovery_point: recovery_point.clamp(0, log_end_offset),
            ..Log::blank(storage, side_files, now)
        })
    }

    fn blank(storage: LogStorage, side_files: SideFiles, now: WallTime) -> Log {
        Log {
            storage,
            topic_id: TopicId::ZERO,
            config: Arc::default(),
            segments: Vec::new(),
            log_start_offset: 0,
            is_start_confirmed: false,
            log_end_offset: 0,
            flushed_offset: 0,
            synced_offset: 0,
            journal: None,
            last_journal_ticket: None,
            sync_failure: Arc::default(),
            last_flush: now,
            generation: 0,
            side_files,
            snapshot_progress: Default::default(),
            failed_summaries: 0,
            epochs: EpochCache::default(),
            producers: crate::producer::ProducerState::default(),
            has_lost_snapshot: false,
            undecided: Vec::new(),
            tail: TailCache::default(),
            defers_writes: false,
            deferral_budget: None,
            checkpointed_recovery_point: 0,
            compacted_upto: 0,
            first_dirty: 0,
            stored_progress: 0,
            harmless_gaps: Default::default(),
            compactions: 0,
            deleted: Vec::new(),
            offline: None,
        }
    }
}

/// Creates an empty log. Nothing is synced, because nothing has been acknowledged yet. The first flush syncs the new
/// directory and its files together with the first batches.
///
/// The checkpoint file may still have an entry for an earlier partition of the same name. This function therefore
/// writes a `recovery-point-cap` file that limits the recovery point to 0.
fn create(storage: LogStorage, topic_id: TopicId, config: Arc<LogConfig>, now: WallTime) -> Result<Log, LogError> {
    let directory = Arc::clone(&storage.directory);
    storage.fs.create_directories(&directory).context("create", &directory)?;
    let mut side_files = SideFiles::create(&storage)?;
    let mut segment = Segment::create(&storage, 0, now, &config)?;
    segment.close_file();
    side_files.write_topic_id(&storage, topic_id)?;
    Ok(Log {
        topic_id,
        producers: crate::producer::ProducerState::new(config.producer_budget.as_ref()),
        config,
        segments: vec![segment],
        ..Log::blank(storage, side_files, now)
    })
}

/// Returns the directory's topic id. The stored id must equal `expected`, unless `expected` is `TopicId::ZERO`
/// (unknown). Returns `expected` if the directory has no topic id.
fn check_topic_id(storage: &LogStorage, stored: Option<TopicId>, expected: TopicId) -> Result<TopicId, LogError> {
    match stored {
        Some(found) if found == expected || expected == TopicId::ZERO => Ok(found),
        Some(found) => Err(LogError::TopicIdMismatch { path: storage.directory.to_path_buf(), expected, found }),
        None => Ok(expected),
    }
}

/// Removes the leftovers of a crash: deleted segments, temporary files, and indexes without a `.log` file. Returns the
/// lengths of the remaining segments by base offset.
fn remove_leftovers(
    storage: &LogStorage,
    entries: &[DirectoryEntry],
    evidence: &Evidence,
    removed_later: &[&DirectoryEntry],
) -> Result<BTreeMap<Offset, u64>, StorageError> {
    let mut deleted = evidence.segments.clone();
    let segments = deleted.split_off(&evidence.deleted_below());
    for base_offset in deleted.into_keys() {
        CleanedFiles { storage, base_offset }.remove("")?;
    }
    for entry in entries {
        let name = entry.name.as_str();
        let index_of = [".index", ".timeindex", ".txnindex"].iter().find_map(|suffix| base_offset_of(name, suffix));
        let orphan = index_of.is_some_and(|base| !segments.contains_key(&base));
        let left_over = [TEMPORARY_SUFFIX, ".deleted"].iter().any(|suffix| name.ends_with(suffix));
        if (orphan || left_over) && is_replica_file(entry) && removed_later.binary_search(&entry).is_err() {
            remove_if_exists(&*storage.fs, &storage.directory.join(name))?;
        }
    }
    Ok(segments)
}

/// Removing a file of 1 GiB can take a second, so opening leaves large deleted segments to [`Log::take_due_deletions`],
/// unless recovery or clients may need their space.
fn postponed_removals<'a>(
    storage: &LogStorage,
    entries: &'a [DirectoryEntry],
) -> Result<Vec<&'a DirectoryEntry>, StorageError> {
    const MIN_FILE_BYTES: u64 = 512 << 10;
    const MIN_FREE_BYTES: u64 = 2 << 30;
    let deleted = entries.iter().filter(|entry| base_offset_of(&entry.name, ".log.deleted").is_some());
    let large = Vec::from_iter(deleted.filter(|entry| entry.length > MIN_FILE_BYTES));
    let free_bytes = || storage.fs.space(&storage.directory).context("measure", &storage.directory).map(|it| it.free);
    Ok(if large.is_empty() || free_bytes()? < MIN_FREE_BYTES { Vec::new() } else { large })
}

/// Checks the symbolic links among a log's files. Fails on a dangling link, which recovery would mistake for a corrupt
/// file. If there are links, returns `Unclean` in place of `UncleanSynced`, because a linked file may be on a volume
/// that was not synced.
fn check_links(
    storage: &LogStorage,
    entries: &[DirectoryEntry],
    shutdown: PreviousShutdown,
) -> Result<PreviousShutdown, StorageError> {
    let is_needed = |name: &str| [".log", "index", ".snapshot", ".swap"].iter().any(|suffix| name.ends_with(suffix));
    for entry in entries.iter().filter(|entry| entry.link == Some(Link::Dangling) && is_needed(&entry.name)) {
        let path = storage.directory.join(&entry.name);
        storage.fs.open(&path, OpenMode::Read).context("open", &path)?;
    }
    let has_links = entries.iter().any(|entry| entry.link.is_some());
    Ok(if has_links && shutdown == PreviousShutdown::UncleanSynced { PreviousShutdown::Unclean } else { shutdown })
}

/// Replays the log's deferred journal entries, if it has any. Returns the listing and shutdown that apply afterwards.
fn finish_replay(
    storage: &LogStorage,
    entries: Vec<DirectoryEntry>,
    shutdown: PreviousShutdown,
) -> Result<(Vec<DirectoryEntry>, PreviousShutdown), LogError> {
    if !entries.iter().any(|entry| entry.name == DEFERRED_NAME) {
        return Ok((entries, shutdown));
    }
    replay_deferred(&*storage.fs, &storage.directory, false)?;
    Ok((storage.list()?, PreviousShutdown::Unclean))
}
