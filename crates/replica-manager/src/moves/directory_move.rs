use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftsman_types::{DirectoryId, MonotonicTime};

use crate::disk::{MAX_COLD_READS, recorded_directory};
use crate::moves::{Moves, ReplacedLog};
use crate::partition::core::{Core, Directories, Directory};
use crate::partition::{CopyError, CopyRead, LogVersion, Partition};

/// The most bytes that one step copies.
const MAX_STEP_BYTES: usize = 1 << 20;
/// The future replica is flushed each time it has grown by this much. This shortens the final flush, during which acks
/// have to wait.
const FLUSH_BYTES: usize = 32 << 20;
/// How long a move pauses when its quota (`replica.alter.log.dirs.io.max.bytes.per.second`) is used up.
const THROTTLED: Duration = Duration::from_millis(100);
/// How often a caught-up move checks whether the controller has recorded the replica's new log directory.
const UNRECORDED: Duration = Duration::from_millis(20);
/// The backoff after a failed attempt to replace the replica's log with its copy.
const RETRY: Duration = Duration::from_millis(50);
/// The pause while too many files are open.
const OUT_OF_FILES: Duration = Duration::from_secs(1);

/// The move of a replica to another log directory. If the move stops or the broker crashes between any two steps, the
/// complete replica is in either the old or the new directory.
pub(crate) struct DirectoryMove {
    replica: Arc<Partition>,
    copy: Arc<Partition>,
    /// The index of the destination among the broker's log directories.
    to: usize,
    stage: MoveStage,
    /// The version of the replica's log when the future replica (`copy`) was last compared with it. If the version has
    /// changed since, records that were already copied may have been removed or replaced.
    version: Option<LogVersion>,
    unflushed_bytes: usize,
}

enum MoveStage {
    /// The copy has to be compared with the replica's log, because the two may have diverged.
    Comparing,
    Copying,
    /// The copy has almost caught up and the controller has recorded its directory, so it can
    /// replace the replica's log.
    TakingOver,
    /// The copy has become the replica's log. The old log is not deleted yet.
    TakenOver {
        old: PathBuf,
        from: Arc<Directory>,
    },
}

pub(crate) enum MoveProgress {
    /// The move continues, and its next step is due at this time.
    Next(MonotonicTime),
    Over,
}

impl DirectoryMove {
    pub fn new(replica: Arc<Partition>, copy: Arc<Partition>, to: usize) -> DirectoryMove {
        replica.as_move_source().set_copied(true);
        DirectoryMove { replica, copy, to, stage: MoveStage::Comparing, version: None, unflushed_bytes: 0 }
    }

    pub fn replica(&self) -> &Arc<Partition> {
        &self.replica
    }

    pub fn copy(&self) -> &Arc<Partition> {
        &self.copy
    }

    /// Whether the copy has replaced the replica's log, so that only the old files remain to be deleted.
    pub fn has_taken_over(&self) -> bool {
        matches!(self.stage, MoveStage::TakenOver { .. })
    }

    pub fn step(&mut self, moves: &Moves, core: &Core, directories: &Arc<Directories>) -> MoveProgress {
        let wait = match std::mem::replace(&mut self.stage, MoveStage::Comparing) {
            MoveStage::Comparing => self.compare(),
            MoveStage::Copying => self.copy_some(core).and_then(|wait| self.maybe_begin_takeover(moves, core, wait)),
            MoveStage::TakingOver => self.take_over(moves, core, directories),
            MoveStage::TakenOver { old, from } => {
                if self.finish(moves, core, &old, &from) {
                    return MoveProgress::Over;
                }
                self.stage = MoveStage::TakenOver { old, from };
                Ok(OUT_OF_FILES)
            }
        };
        match wait {
            Ok(wait) => MoveProgress::Next(core.now() + wait),
            Err(error) if error.is_out_of_files() => {
                core.ran_out_of_files(&error);
                MoveProgress::Next(core.now() + OUT_OF_FILES)
            }
            Err(error) => {
                moves.failed(core, &self.replica, &self.copy, &error);
                MoveProgress::Over
            }
        }
    }

    /// Compares the copy with the replica's log, and truncates the copy where the two diverge.
    fn compare(&mut self) -> Result<Duration, CopyError> {
        let copied = self.copy.log_end();
        let comparison = self.replica.as_move_source().compare_with(copied)?;
        let is_outdated = match self.version {
            Some(earlier) => comparison.version.was_rewritten_since(earlier),
            // The copy was made before a restart, so a copy of a compacted log counts as outdated. Tombstones may have
            // expired in the meantime, for example while the copy's disk was missing.
            None => comparison.may_be_compacted && copied.start < copied.end,
        };
        if is_outdated {
            self.copy.as_future().restart(comparison.log_start_offset, &comparison.producers)?;
        }
        self.version = Some(comparison.version);
        if self.copy.as_future().agree(&comparison)? {
            self.stage = MoveStage::Copying;
        }
        Ok(Duration::ZERO)
    }

    /// Copies the next records to the future replica. Returns how long to wait before the next step, or `None` if the
    /// future replica has caught up.
    fn copy_some(&mut self, core: &Core) -> Result<Option<Duration>, CopyError> {
        let Some(version) = self.version else { return Ok(Some(Duration::ZERO)) };
        let allowance = core.throttle.move_allowance(core.now());
        if allowance == 0 {
            self.stage = MoveStage::Copying;
            return Ok(Some(THROTTLED));
        }
        let from = self.copy.log_end().end;
        match self.read(from, allowance.min(MAX_STEP_BYTES), version)? {
            CopyRead::Changed => Ok(Some(Duration::ZERO)),
            // The records are still not in the page cache after several loads, so retry in the next step.
            CopyRead::Cold(_) => {
                self.stage = MoveStage::Copying;
                Ok(Some(Duration::ZERO))
            }
            CopyRead::Records { chunks, log_start_offset, high_watermark, more } => {
                let bytes = chunks.iter().map(|chunk| chunk.len()).sum();
                self.copy.as_future().check_space(bytes)?;
                self.copy.as_future().append(chunks, log_start_offset, high_watermark)?;
                core.throttle.record_bytes(bytes, core.now());
                self.unflushed_bytes += bytes;
                if self.unflushed_bytes >= FLUSH_BYTES {
                    self.flush()?;
                }
                self.stage = MoveStage::Copying;
                Ok(more.then_some(Duration::ZERO))
            }
        }
    }

    /// Reads from the replica's log. Records that are not in memory are loaded first, without
    /// holding the replica's lock.
    fn read(&self, from: i64, max_bytes: usize, version: LogVersion) -> Result<CopyRead, CopyError> {
        for _ in 0..MAX_COLD_READS {
            match self.replica.as_move_source().read_for_copy(from, max_bytes, version, false)? {
                CopyRead::Cold(cold) if self.replica.load_cold(&cold) => {}
                CopyRead::Cold(_) => break,
                read => return Ok(read),
            }
        }
        self.replica.as_move_source().read_for_copy(from, max_bytes, version, true)
    }

    fn flush(&mut self) -> Result<(), CopyError> {
        self.unflushed_bytes = 0;
        self.copy.as_future().flush()
    }

    /// Once the future replica has caught up (`wait` is `None`), reports the new directory to the controller. Copying
    /// continues until the metadata has the new directory. The future replica can then replace the replica's log.
    fn maybe_begin_takeover(
        &mut self,
        moves: &Moves,
        core: &Core,
        wait: Option<Duration>,
    ) -> Result<Duration, CopyError> {
        if let Some(wait) = wait {
            return Ok(wait);
        }
        // Wait until any earlier move of this partition has deleted its old log, because this copy may be renamed to
        // that log's path.
        if moves.has_earlier_move(&self.copy) {
            return Ok(RETRY);
        }
        let (at, target) = (self.copy.at, self.copy.directory().id);
        if moves.announced(at) != Some(target) {
            // Checkpoint the future replica's recovery point as evidence that the replica existed. If the old directory
            // is lost later, the next startup then knows that the future replica may be incomplete.
            self.flush()?;
            self.copy.queue_checkpoint();
            moves.announce(&self.copy);
        }
        let image = core.image();
        let recorded = image.partition(at).and_then(|state| recorded_directory(state, core.me()));
        if recorded == Some(target) {
            self.stage = MoveStage::TakingOver;
            return Ok(Duration::ZERO);
        }
        core.link.report_replica_directory(at, target, recorded.unwrap_or(DirectoryId::ZERO));
        Ok(UNRECORDED)
    }

    /// Replaces the replica's log with the future replica. The partition's acks are held back during the final flush of
    /// the future replica. To keep that flush short, an earlier flush syncs most of the data.
    fn take_over(&mut self, moves: &Moves, core: &Core, directories: &Arc<Directories>) -> Result<Duration, CopyError> {
        let Some(version) = self.version else { return Ok(Duration::ZERO) };
        self.flush()?;
        self.copy_some(core)?;
        self.replica.as_move_source().hold_flushes();
        let from = Arc::clone(self.replica.directory());
        let flushed = self.copy_some(core).and_then(|_| self.flush());
        let taken =
            flushed.and_then(|()| self.replica.as_move_source().take_over(&self.copy, version, (directories, self.to)));
        self.replica.as_move_source().release_flushes();
        match taken? {
            Some(old) => {
                moves.forget(&self.copy);
                self.stage = MoveStage::TakenOver { old, from };
                Ok(Duration::ZERO)
            }
            None => Ok(RETRY),
        }
    }

    /// Completes a move after the future replica's directory was renamed to replace the old log. Makes that rename
    /// durable, and then deletes the old log. Returns false if the caller has to retry.
    fn finish(&self, moves: &Moves, core: &Core, old: &Path, from: &Arc<Directory>) -> bool {
        let to = self.replica.directory();
        match to.files.sync_names() {
            Err(error) if error.is_out_of_files() => {
                core.ran_out_of_files(&error);
                return false;
            }
            Err(error) => {
                to.fail(core, &error);
                let replaced =
                    ReplacedLog { at: self.replica.at, path: old.to_owned(), from: Arc::clone(from), to: to.id };
                moves.state.lock().replaced.push(replaced);
            }
            Ok(()) => {
                tracing::info!(
                    partition = %self.replica.name(),
                    from = %from.path.display(),
                    to = %to.path.display(),
                    "moved the replica to another log directory"
                );
                if !from.is_offline() {
                    from.retire(core, &[old.to_path_buf()], self.replica.file_delete_delay());
                }
            }
        }
        true
    }
}
