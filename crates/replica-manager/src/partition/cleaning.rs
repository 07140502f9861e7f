//! Runs the compactions of one replica.

use std::io::ErrorKind;
use std::sync::Arc;

use raftsman_log::{CleanedGroup, Compaction, CompactionError, CompactionLimits, LogError, Stopped, Throttler};
use raftsman_types::Offset;

use super::cleanup::ActiveCompaction;
use super::{Availability, Partition, ReplicaState, Role};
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
            self.run_next_stage(stage, throttler).inspect_err(|error| self.partition.compactor().on_error(error))?;
        Ok(!matches!(self.stage, CompactionStage::Over))
    }

    fn run_next_stage(
        &self,
        stage: CompactionStage,
        throttler: &dyn Throttler,
    ) -> Result<CompactionStage, CompactionError> {
        let compactor = self.partition.compactor();
        let throttler = &WhileCompacted { partition: &self.partition, throttler };
        Ok(match stage {
            CompactionStage::Chosen => {
                let begun = compactor.begin(self.limits)?;
                begun.map_or(CompactionStage::Over, |compaction| CompactionStage::Begun(Box::new(compaction)))
            }
            CompactionStage::Begun(mut compaction) => {
                compaction.pass.read_keys(throttler)?;
                CompactionStage::Swapped(compaction)
            }
            CompactionStage::Swapped(mut compaction) => match compaction.pass.next_group(throttler)? {
                Some(group) => CompactionStage::Written(compaction, group),
                None => {
                    compactor.on_finished(&compaction.pass);
                    CompactionStage::Over
                }
            },
            CompactionStage::Written(compaction, group) => {
                compactor.announce_swap(&compaction, &group)?;
                CompactionStage::Announced(compaction, group)
            }
            CompactionStage::Announced(compaction, group) => {
                group.sync_names()?;
                CompactionStage::Synced(compaction, group)
            }
            CompactionStage::Synced(compaction, group) => {
                compactor.swap(&compaction, group)?;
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

/// The steps of a compaction that lock the replica.
#[derive(Clone, Copy)]
pub(crate) struct Compactor<'a> {
    partition: &'a Arc<Partition>,
}

impl Partition {
    pub fn compactor(self: &Arc<Self>) -> Compactor<'_> {
        Compactor { partition: self }
    }
}

impl Compactor<'_> {
    /// Returns the log's dirty ratio, from 0 to 1, or `None` if no compaction is due.
    pub fn dirty_ratio(self) -> Option<f64> {
        if !self.partition.settings.read().log.compact || self.partition.core.findings.has_any(self.partition.at) {
            return None;
        }
        let state = self.partition.state.lock();
        if state.availability != Availability::Online
            || state.move_out.pauses_compaction()
            || state.remote.pauses_compaction
        {
            return None;
        }
        match state.log.compaction_due(state.high_watermark, self.partition.core.wall_time()) {
            Ok(plan) => plan.map(|plan| plan.dirty_ratio()),
            Err(error) => {
                tracing::warn!(partition = %self.partition.name(), "cannot check whether the log needs compaction: {error}");
                None
            }
        }
    }

    pub(super) fn backlog(self, state: &ReplicaState) -> Option<CompactionBacklog> {
        Some(match state.log.compaction_due(state.high_watermark, self.partition.core.wall_time()) {
            Ok(plan) => CompactionBacklog {
                dirty_bytes: plan?.dirty_bytes,
                is_uncleanable: state.compaction.has_failed || self.partition.core.findings.has_any(self.partition.at),
            },
            // Do not log the error here, because the cleaner gets the same error and logs it.
            Err(_) => CompactionBacklog { dirty_bytes: state.log.size_in_bytes(), is_uncleanable: true },
        })
    }

    fn begin(self, limits: CompactionLimits) -> Result<Option<ActiveCompaction>, CompactionError> {
        let mut state = self.partition.state.lock();
        if state.move_out.pauses_compaction() {
            return Err(CompactionError::Superseded);
        }
        let cleanup = self.partition.cleanup(&mut state).ok_or(CompactionError::Superseded)?;
        cleanup.begin_compaction(limits).map_err(|error| self.handle_log_error(error))
    }

    fn announce_swap(self, compaction: &ActiveCompaction, group: &CleanedGroup) -> Result<(), CompactionError> {
        let mut state = self.partition.state.lock();
        if !state.move_out.pauses_compaction()
            && let Some(cleanup) = self.partition.cleanup(&mut state)
            && cleanup.announce_swap(compaction, group).map_err(|error| self.handle_log_error(error))?
        {
            return Ok(());
        }
        Err(CompactionError::Superseded)
    }

    fn swap(self, compaction: &ActiveCompaction, group: CleanedGroup) -> Result<(), CompactionError> {
        let mut state = self.partition.state.lock();
        if let Some(cleanup) = self.partition.cleanup(&mut state)
            && cleanup.swap(compaction, group).map_err(|error| self.handle_log_error(error))?
        {
            state.rewrites.count_swap();
            drop(state);
            self.partition.remove_deleted_files();
            // Queue a flush, which syncs the directory and so makes the swap's renames durable.
            self.partition.queue_flush();
            return Ok(());
        }
        Err(CompactionError::Superseded)
    }

    fn on_finished(self, compaction: &Compaction) {
        self.partition.with_open_log(|log| log.on_compaction_finished(compaction));
        self.partition.state.lock().compaction.has_failed = false;
        self.partition.core.metrics.compactions.add(1);
        self.partition.queue_flush();
        let plan = compaction.plan();
        let stats = compaction.stats();
        tracing::info!(
            partition = %self.partition.name(),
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
    fn on_error(self, error: &CompactionError) {
        if matches!(error, CompactionError::Corrupt { .. } | CompactionError::Storage(_)) {
            let mut state = self.partition.state.lock();
            state.compaction.has_failed = true;
            self.partition.core.metrics.failed_compactions.add(u64::from(state.availability == Availability::Online));
        }
        match error {
            CompactionError::Corrupt { path, offset, .. } => {
                self.partition
                    .report_corruption(raftsman_log::segment_base_offset(path).unwrap_or(*offset), &error.to_string());
            }
            CompactionError::Storage(error) if error.is_out_of_files() => self.partition.core.ran_out_of_files(error),
            CompactionError::Storage(error) if error.is_out_of_space() => {
                tracing::warn!(partition = %self.partition.name(), "cannot compact the log while the disk is full: {error}");
            }
            CompactionError::Storage(error) if error.is_corruption() => {
                self.partition.on_read_error(&error.clone().into());
            }
            // A file is missing because the topic was deleted during the compaction.
            CompactionError::Storage(error) if error.source.kind() == ErrorKind::NotFound => {}
            CompactionError::Storage(error) => self.partition.directory().fail(&self.partition.core, error),
            CompactionError::Stopped(_) | CompactionError::Superseded => {
                tracing::debug!(partition = %self.partition.name(), "the compaction was stopped");
                // Check for lost files. A compaction cannot tell a lost file from one that the log has deleted
                // meanwhile, and ends with `Superseded` in both cases.
                if matches!(error, CompactionError::Superseded) {
                    self.partition.report_missing_segments();
                }
            }
        }
    }

    /// Converts a log error into a `CompactionError`. A transient error (a full disk or too many open files) and
    /// corruption are passed on to `on_error`. Any other error takes the log directory offline.
    fn handle_log_error(self, error: LogError) -> CompactionError {
        match error {
            LogError::Storage(error) if error.is_transient() || error.is_corruption() => {
                CompactionError::Storage(error)
            }
            error => {
                self.partition.directory().fail(&self.partition.core, &error);
                CompactionError::Superseded
            }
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
