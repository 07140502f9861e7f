use std::io::ErrorKind;
use std::sync::Arc;

use raftsman_log::{CleanedGroup, Compaction, CompactionError, CompactionLimits, Log, LogError, Stopped, Throttler};
use raftsman_replication::SubscriptionKey;
use raftsman_types::{ErrorCode, Offset, WallTime};

use super::cleanup::ActiveCompaction;
use super::core::SendStream;
use super::{Availability, Partition, ReplicaState, Role};
use crate::config::DEFAULT_FILE_DELETE_DELAY;
use crate::disk::removals::Removal;
use crate::metrics::CompactionBacklog;

/// A compaction of one replica, run in steps. The log can be used and changed between the steps. A
/// crash in any step leaves either the original segments or their compacted replacement.
pub(crate) struct CompactionRun {
    partition: Arc<Partition>,
    limits: CompactionLimits,
    stage: CompactionStage,
}

/// The last completed step of a compaction.
enum CompactionStage {
    Chosen,
    Begun(Box<ActiveCompaction>),
    /// The compaction has read the log's keys, and is ready for the next group of segments. All groups compacted so far
    /// have replaced their original segments.
    Swapped(Box<ActiveCompaction>),
    /// A group of segments has been compacted into new files, which are not part of the log yet.
    Written(Box<ActiveCompaction>, CleanedGroup),
    /// The swap has been recorded on disk, so crash recovery uses the compacted files instead of
    /// the original segments.
    Announced(Box<ActiveCompaction>, CleanedGroup),
    /// The directory entries that record the pending swap have been synced.
    Synced(Box<ActiveCompaction>, CleanedGroup),
    Over,
}

/// A `Throttler` that stops a running compaction once its topic's `cleanup.policy` no longer includes `compact`.
struct WhileCompacted<'a> {
    partition: &'a Partition,
    throttler: &'a dyn Throttler,
}

impl Throttler for WhileCompacted<'_> {
    fn maybe_throttle(&self, bytes: u64) -> Result<(), Stopped> {
        let is_compacted = self.partition.settings.read().log.compact;
        if is_compacted { self.throttler.maybe_throttle(bytes) } else { Err(Stopped) }
    }
}

impl CompactionRun {
    pub fn new(partition: Arc<Partition>, limits: CompactionLimits) -> CompactionRun {
        CompactionRun { partition, limits, stage: CompactionStage::Chosen }
    }

    pub fn partition(&self) -> &Arc<Partition> {
        &self.partition
    }

    /// Runs the next step of the compaction, and returns whether more steps remain. The log is locked only to begin the
    /// compaction, to record a pending segment swap on disk, and to perform the swap.
    ///
    /// # Errors
    /// Any [`CompactionError`] ends the compaction. Unexpected errors have already been logged.
    pub fn step(&mut self, throttler: &dyn Throttler) -> Result<bool, CompactionError> {
        let stage = std::mem::replace(&mut self.stage, CompactionStage::Over);
        self.stage =
            self.run_next_stage(stage, throttler).inspect_err(|error| self.partition.on_compaction_error(error))?;
        Ok(!matches!(self.stage, CompactionStage::Over))
    }

    fn run_next_stage(
        &self,
        stage: CompactionStage,
        throttler: &dyn Throttler,
    ) -> Result<CompactionStage, CompactionError> {
        let partition = &self.partition;
        let throttler = &WhileCompacted { partition, throttler };
        Ok(match stage {
            CompactionStage::Chosen => {
                let begun = partition.begin_compaction(self.limits)?;
                begun.map_or(CompactionStage::Over, |compaction| CompactionStage::Begun(Box::new(compaction)))
            }
            CompactionStage::Begun(mut compaction) => {
                compaction.pass.read_keys(throttler)?;
                CompactionStage::Swapped(compaction)
            }
            CompactionStage::Swapped(mut compaction) => match compaction.pass.next_group(throttler)? {
                Some(group) => CompactionStage::Written(compaction, group),
                None => {
                    partition.on_compaction_finished(&compaction.pass);
                    CompactionStage::Over
                }
            },
            CompactionStage::Written(compaction, group) => {
                partition.announce_swap(&compaction, &group)?;
                CompactionStage::Announced(compaction, group)
            }
            CompactionStage::Announced(compaction, group) => {
                group.sync_names()?;
                CompactionStage::Synced(compaction, group)
            }
            CompactionStage::Synced(compaction, group) => {
                partition.swap(&compaction, group)?;
                CompactionStage::Swapped(compaction)
            }
            CompactionStage::Over => CompactionStage::Over,
        })
    }
}

/// What compaction remembers about a replica.
#[derive(Debug, Default)]
pub(super) struct CompactionState {
    /// Whether the last compaction ended with an error.
    has_failed: bool,
    leaders_replicated_offset: Offset,
}

impl CompactionState {
    /// Notes the [`replicated_offset`](raftsman_replication::Leader::replicated_offset) that a leader has sent.
    pub fn on_replicated_offset(&mut self, offset: Offset) {
        self.leaders_replicated_offset = offset;
    }
}

impl Partition {
    /// Returns the log's dirty ratio, from 0 to 1, or `None` if no compaction is due.
    pub fn compaction_due(&self) -> Option<f64> {
        if !self.settings.read().log.compact || self.core.findings.has_any(self.at) {
            return None;
        }
        let state = self.state.lock();
        if state.availability != Availability::Online
            || state.move_out.pauses_compaction()
            || state.remote.pauses_compaction
        {
            return None;
        }
        match state.log.compaction_due(state.high_watermark, self.core.wall_time()) {
            Ok(plan) => plan.map(|plan| plan.dirty_ratio()),
            Err(error) => {
                tracing::warn!(partition = %self.name(), "cannot check whether the log needs compaction: {error}");
                None
            }
        }
    }

    pub(super) fn compaction_backlog(&self, state: &ReplicaState) -> Option<CompactionBacklog> {
        Some(match state.log.compaction_due(state.high_watermark, self.core.wall_time()) {
            Ok(plan) => CompactionBacklog {
                dirty_bytes: plan?.dirty_bytes,
                is_uncleanable: state.compaction.has_failed || self.core.findings.has_any(self.at),
            },
            // Do not log the error here, because the cleaner gets the same error and logs it.
            Err(_) => CompactionBacklog { dirty_bytes: state.log.size_in_bytes(), is_uncleanable: true },
        })
    }

    fn begin_compaction(&self, limits: CompactionLimits) -> Result<Option<ActiveCompaction>, CompactionError> {
        let mut state = self.state.lock();
        if state.move_out.pauses_compaction() {
            return Err(CompactionError::Superseded);
        }
        let cleanup = self.cleanup(&mut state).ok_or(CompactionError::Superseded)?;
        cleanup.begin_compaction(limits).map_err(|error| self.handle_log_error(error))
    }

    /// Ends a subscription, and tells the follower to copy the log again because of gaps below `compacted_upto`.
    pub(super) fn request_recopy(&self, log: &Log, stream: &SendStream, key: SubscriptionKey, compacted_upto: Offset) {
        let start = log.log_start_offset();
        if self.core.findings.has_any(self.at) {
            // This leader's log has corruption, so do not request a new copy. The follower would be unable to complete
            // the copy, and the repair may need the follower's records.
            return stream.reject(key.subscription, ErrorCode::KafkaStorageError, start);
        }
        let error = ErrorCode::OffsetOutOfRange;
        stream.reject_with_producers(key.subscription, error, start, log.producers_below(start), Some(compacted_upto));
    }

    fn announce_swap(&self, compaction: &ActiveCompaction, group: &CleanedGroup) -> Result<(), CompactionError> {
        let mut state = self.state.lock();
        if !state.move_out.pauses_compaction()
            && let Some(cleanup) = self.cleanup(&mut state)
            && cleanup.announce_swap(compaction, group).map_err(|error| self.handle_log_error(error))?
        {
            return Ok(());
        }
        Err(CompactionError::Superseded)
    }

    fn swap(self: &Arc<Self>, compaction: &ActiveCompaction, group: CleanedGroup) -> Result<(), CompactionError> {
        let mut state = self.state.lock();
        if let Some(cleanup) = self.cleanup(&mut state)
            && cleanup.swap(compaction, group).map_err(|error| self.handle_log_error(error))?
        {
            state.rewrites.count_swap();
            drop(state);
            self.remove_deleted_files();
            // Queue a flush, which syncs the directory and so makes the swap's renames durable.
            self.queue_flush();
            return Ok(());
        }
        Err(CompactionError::Superseded)
    }

    fn on_compaction_finished(self: &Arc<Self>, compaction: &Compaction) {
        self.with_open_log(|log| log.on_compaction_finished(compaction));
        self.state.lock().compaction.has_failed = false;
        self.core.metrics.compactions.add(1);
        self.queue_flush();
        let plan = compaction.plan();
        let stats = compaction.stats();
        tracing::info!(
            partition = %self.name(),
            from = plan.first_dirty,
            upto = compaction.end(),
            keys = stats.keys,
            bytes_before = stats.bytes_before,
            bytes_after = stats.bytes_after,
            "compacted"
        );
    }

    /// Handles the error that ended a compaction. A disk failure takes the log directory offline.
    /// After any other error the log remains usable.
    fn on_compaction_error(&self, error: &CompactionError) {
        if matches!(error, CompactionError::Corrupt { .. } | CompactionError::Storage(_)) {
            let mut state = self.state.lock();
            state.compaction.has_failed = true;
            self.core.metrics.failed_compactions.add(u64::from(state.availability == Availability::Online));
        }
        match error {
            CompactionError::Corrupt { path, offset, .. } => {
                self.report_corruption(raftsman_log::segment_base_offset(path).unwrap_or(*offset), &error.to_string());
            }
            CompactionError::Storage(error) if error.is_out_of_files() => self.core.ran_out_of_files(error),
            CompactionError::Storage(error) if error.is_out_of_space() => {
                tracing::warn!(partition = %self.name(), "cannot compact the log while the disk is full: {error}");
            }
            CompactionError::Storage(error) if error.is_corruption() => {
                self.on_read_error(&error.clone().into());
            }
            // A file is missing because the topic was deleted during the compaction.
            CompactionError::Storage(error) if error.source.kind() == ErrorKind::NotFound => {}
            CompactionError::Storage(error) => self.directory().fail(&self.core, error),
            CompactionError::Stopped(_) | CompactionError::Superseded => {
                tracing::debug!(partition = %self.name(), "the compaction was stopped");
                // Check for lost files. A compaction cannot tell a lost file from one that the log has deleted
                // meanwhile, and ends with `Superseded` in both cases.
                if matches!(error, CompactionError::Superseded) {
                    self.report_missing_segments();
                }
            }
        }
    }

    /// Converts a log error into a `CompactionError`. A transient error (a full disk or too many open files) and
    /// corruption are passed on to `on_compaction_error`. Any other error takes the log directory offline.
    fn handle_log_error(&self, error: LogError) -> CompactionError {
        match error {
            LogError::Storage(error) if error.is_transient() || error.is_corruption() => {
                CompactionError::Storage(error)
            }
            error => {
                self.directory().fail(&self.core, &error);
                CompactionError::Superseded
            }
        }
    }

    /// Queues the removal of the deleted segments whose `file.delete.delay.ms` has passed. If the disk is full, the
    /// delay is skipped, unless the operator has raised the setting above its default to keep the files.
    pub fn remove_deleted_files(&self) {
        let skips_delay = self.directory().is_full() && self.file_delete_delay() <= DEFAULT_FILE_DELETE_DELAY;
        self.remove_files_due_by(if skips_delay { WallTime(i64::MAX) } else { self.core.wall_time() });
    }

    pub fn remove_files_due_by(&self, due_by: WallTime) {
        let mut state = self.state.lock_for_visit();
        for path in state.log.take_due_deletions(due_by) {
            self.directory().removals.add(Removal::File(self.at, path), self.core.now());
        }
    }
}

impl ReplicaState {
    /// The offset up to which all replicas, in sync or not, have flushed the log, as far as this replica knows.
    pub(super) fn replicated_offset(&self) -> Offset {
        match &self.role {
            Role::Leader(leader) => leader.machine.replicated_offset(),
            _ => self.compaction.leaders_replicated_offset,
        }
    }
}
