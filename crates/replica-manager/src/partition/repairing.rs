//! The steps of a segment repair that access the replica's state. `crate::integrity::repair` drives the repair.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::dir::QuarantineKind;
use raftsman_log::{CopiedRange, Log, LogError, ProducerWait, ReadError, RepairedSegment, SegmentRepair};
use raftsman_records::BatchHeader;
use raftsman_types::{LeaderEpoch, Offset, ProducerId};

use super::{Availability, LeaderRole, Partition, ReplicaState, Role};
use crate::incidents::Incident;
use crate::{AppendError, FetchError};

impl Partition {
    /// Schedules a check of the segment with this offset, and its repair if it is corrupt. Does not lock the replica.
    pub fn report_corruption(&self, offset: Offset, cause: &str) {
        if self.core.findings.report((self.at, offset), &self.topic, cause) {
            tracing::error!(partition = %self.name(), "a segment is corrupt: {cause}");
        }
    }

    /// Schedules the repair of the segments that this replica's log knows to be corrupt.
    pub fn report_corrupt_segments(&self, log: &Log) {
        for base_offset in log.corrupt_segments() {
            let cause = format!("{}/{base_offset:020}.log has corrupt or missing batches", log.directory().display());
            self.report_corruption(base_offset, &cause);
        }
    }

    /// Reports a segment as corrupt after a failed read, and returns the error for the client.
    pub(super) fn on_corrupt_read(&self, base_offset: Offset, error: &ReadError) -> FetchError {
        self.report_corruption(base_offset, &error.to_string());
        match self.core.findings.is_unrecoverable((self.at, base_offset)) {
            true => FetchError::Corrupt,
            false => FetchError::Repairing,
        }
    }

    /// Reports the sealed segments whose files are missing. Locks the replica for one segment at a time.
    pub(super) fn report_missing_segments(&self) {
        let check_previous = |log: &mut Log, end: Offset| {
            let base_offset = log.segment_of(end - 1)?;
            let path = log.directory().join(format!("{base_offset:020}.log"));
            if self.directory().files.file_system().exists(&path).is_ok_and(|exists| !exists) {
                self.report_corruption(base_offset, &format!("{} is missing", path.display()));
            }
            Some(base_offset)
        };
        let mut next = self.with_open_log(|log| log.segment_of(log.log_end_offset() - 1));
        while let Some(end) = next.flatten() {
            next = self.with_open_log(|log| check_previous(log, end));
        }
    }

    /// Runs `work` on the locked log, unless the replica is closed or offline.
    pub fn with_open_log<T>(&self, work: impl FnOnce(&mut Log) -> T) -> Option<T> {
        let mut state = self.state.lock();
        (state.availability == Availability::Online).then(|| work(&mut state.log))
    }

    /// Whether the log was opened with corrupt or missing batches that are not repaired yet.
    pub fn is_incomplete(&self) -> bool {
        self.state.lock().log.incomplete_segments().next().is_some()
    }

    /// Called for a leader. If the log lacks producer state, begins the wait during which producers' batches may be
    /// rejected (see [`Log::must_wait`]).
    pub(super) fn begin_producer_wait(&self, log: &Log) -> Option<Box<ProducerWait>> {
        log.lacks_producer_state().then(|| {
            // Report the corrupt segments here, because a reopened replica can become the leader before it has done so.
            self.report_corrupt_segments(log);
            self.incident(Incident::ProducersWait);
            // The next repair attempt transfers the leadership to an intact replica.
            self.core.findings.retry_now(self.at);
            let first_new_producer = ProducerId(self.core.image().next_producer_id);
            Box::new(ProducerWait {
                began_at: self.core.now(),
                began_at_wall: self.core.wall_time(),
                first_new_producer,
            })
        })
    }

    /// Whether the first of `batches` has to wait for a repair or another leader: see [`Log::must_wait`].
    pub(super) fn awaits_producer_state(&self, state: &ReplicaState, batches: impl FnOnce() -> Bytes) -> bool {
        let Role::Leader(LeaderRole { producer_wait: Some(wait), .. }) = &state.role else { return false };
        BatchHeader::parse(&batches()).is_ok_and(|header| state.log.must_wait(&header, wait, self.core.now()))
    }

    /// Ends or begins a leader's `ProducerWait` after a repair. A wait can begin here, because replaying the log after
    /// the repair can find that another segment is corrupt.
    fn update_producer_wait(&self, state: &mut ReplicaState) {
        if let Role::Leader(leader) = &mut state.role {
            let running = leader.producer_wait.take().filter(|_| state.log.lacks_producer_state());
            leader.producer_wait = running.or_else(|| self.begin_producer_wait(&state.log));
        }
    }

    /// Begins the repair of the segment at `base_offset`: see [`Log::begin_repair`].
    pub fn begin_repair(self: &Arc<Self>, base_offset: Offset) -> Result<Option<SegmentRepair>, LogError> {
        let mut state = self.state.lock();
        if state.availability != Availability::Online {
            return Ok(None);
        }
        let begun = state.log.begin_repair(base_offset, self.core.wall_time())?;
        // `begin_repair` has flushed the log. Report that progress, because acks may be waiting for it.
        self.update_durable_log_start(&mut state);
        self.count_flushed(&mut state);
        self.state.mark_active();
        Ok(begun)
    }

    /// Rebuilds a segment's indexes with [`Log::rebuild_indexes`]. Returns `None` if the replica is closed or offline.
    pub fn rebuild_segment_indexes(self: &Arc<Self>, base_offset: Offset) -> Option<Result<(), ReadError>> {
        self.with_open_log(|log| log.rebuild_indexes(base_offset)).inspect(|_| self.queue_flush())
    }

    /// Replaces a corrupt segment with its repaired version: see [`Log::swap_repaired`].
    pub fn swap_repaired(
        self: &Arc<Self>,
        repair: &SegmentRepair,
        repaired: RepairedSegment,
    ) -> Result<bool, LogError> {
        let mut state = self.state.lock();
        if state.availability != Availability::Online || !state.log.swap_repaired(repair, repaired)? {
            return Ok(false);
        }
        state.rewrites.count_swap();
        self.update_producer_wait(&mut state);
        self.report_corrupt_segments(&state.log);
        state.readers.wake();
        drop(state);
        self.queue_flush();
        Ok(true)
    }

    /// Reads batches that another replica needs for a repair. If the read finds corruption, a local
    /// repair is scheduled.
    pub fn read_range(&self, wanted: Range<Offset>, max_bytes: usize) -> Result<Option<CopiedRange>, FetchError> {
        let read = self.with_open_log(|log| log.read_range(wanted, max_bytes)).ok_or(FetchError::Storage)?;
        read.map_err(|error| self.on_read_error(&error))
    }

    /// Whether the record at `offset` is committed and has leader epoch `epoch`. Also true for an offset below the log
    /// start offset, whose epoch is not checked.
    pub fn has_committed(&self, offset: Offset, epoch: LeaderEpoch) -> bool {
        let state = self.state.lock();
        // A copy of a compacted log can begin with a gap, which belongs to its oldest epoch.
        let is_known = |epoch| state.log.known_end_offset_for(epoch).is_some();
        let oldest = || (is_known(epoch) && !is_known(LeaderEpoch(epoch.0 - 1))).then_some(epoch);
        offset < state.high_watermark
            && (offset < state.log.log_start_offset() || state.log.epoch_of(offset).or_else(oldest) == Some(epoch))
    }

    /// Makes a corrupt follower stop following, so that it cannot join the ISR while its files are replaced with a new
    /// copy from the leader. Returns false for a leader.
    pub fn withdraw(self: &Arc<Self>) -> bool {
        let mut state = self.state.lock();
        state.is_withdrawn = !matches!(state.role, Role::Leader(_));
        if state.is_withdrawn {
            self.leave_role(&mut state, &AppendError::NotLeaderOrFollower);
        }
        state.is_withdrawn
    }

    /// Undoes [`withdraw`](Self::withdraw). The replica follows again the next time that its metadata is applied.
    pub fn end_withdrawal(&self) {
        self.state.lock().is_withdrawn = false;
    }

    /// Copies the records at and after `from` to the quarantine directory. Call it before
    /// truncating committed records.
    pub(super) fn quarantine_tail(&self, state: &mut ReplicaState, from: Offset) -> Result<(), LogError> {
        self.quarantine(state, from, QuarantineKind::Truncated)
    }

    /// Empties a follower's log, so that it is copied from offset `at` on. Committed records stay in quarantine
    /// until then, because the leader's copy may turn out to be corrupt.
    pub(super) fn restart_log(&self, state: &mut ReplicaState, at: Offset) -> Result<(), LogError> {
        if at < state.high_watermark {
            self.quarantine(state, Offset::MIN, QuarantineKind::Replaced)?;
        }
        state.log.reset_to(at)
    }

    fn quarantine(&self, state: &mut ReplicaState, from: Offset, kind: QuarantineKind) -> Result<(), LogError> {
        if from.max(state.log.log_start_offset()) >= state.log.log_end_offset() {
            return Ok(());
        }
        let directory = self.directory();
        let now = self.core.wall_time();
        let entry = (self.at, &self.topic, kind);
        directory.quarantine.add(&directory.files, entry, now, |path, _| state.log.copy_tail(from, path, now))?;
        self.core.findings.wake.notify_one();
        Ok(())
    }

    /// Truncates a follower's log to `to`. If that removes committed records, first copies the removed records to the
    /// quarantine directory.
    pub(super) fn truncate_to_leader(&self, state: &mut ReplicaState, to: Offset) -> Result<(), LogError> {
        if to < state.high_watermark {
            // If a cluster link's rewind has emptied a mirror's log, quarantine only the records from `common_end` on.
            // The link's source cluster has the earlier records.
            let mirror = self.settings.read().mirror.as_ref().map(|mirror| mirror.offsets_of(self.at.partition));
            let emptied = mirror.filter(|it| it.old_end > 0 && it.new_end < it.common_end && it.source_start == 0);
            self.quarantine_tail(state, emptied.map_or(to, |it| it.common_end.max(to)))?;
        }
        self.truncate_follower(state, to)
    }
}
