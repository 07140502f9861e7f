//! The steps of a segment repair that access the replica's state. `crate::integrity::repair` drives the repair.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::{CopiedRange, Log, LogError, ProducerWait, ReadError, RepairedSegment, SegmentRepair};
use raftsman_records::BatchHeader;
use raftsman_types::{LeaderEpoch, Offset, ProducerId};

use super::{Availability, LeaderRole, Partition, ReplicaState, Role};
use crate::incidents::Incident;
use crate::{AppendError, FetchError};

/// What a repair remembers about a replica.
#[derive(Debug, Default)]
pub(super) struct RepairState {
    is_withdrawn: bool,
}

impl RepairState {
    /// Whether this follower has stopped replicating because its log is corrupt. It then drops out of the ISR, after
    /// which its log can be replaced.
    pub fn is_withdrawn(&self) -> bool {
        self.is_withdrawn
    }
}

/// A replica that is being repaired, or that provides batches for the repair of another.
#[derive(Clone, Copy)]
pub(crate) struct Repair<'a> {
    partition: &'a Arc<Partition>,
}

impl Partition {
    pub fn repair(self: &Arc<Self>) -> Repair<'_> {
        Repair { partition: self }
    }
}

impl Repair<'_> {
    /// Called for a leader. If the log lacks producer state, begins the wait during which producers' batches may be
    /// rejected (see [`Log::must_wait`]).
    pub(super) fn begin_producer_wait(self, log: &Log) -> Option<Box<ProducerWait>> {
        log.lacks_producer_state().then(|| {
            // Report the corrupt segments here, because a reopened replica can become the leader before it has done so.
            self.partition.report_corrupt_segments(log);
            self.partition.incident(Incident::ProducersWait);
            // The next repair attempt transfers the leadership to an intact replica.
            self.partition.core.findings.retry_now(self.partition.at);
            let first_new_producer = ProducerId(self.partition.core.image().next_producer_id);
            Box::new(ProducerWait {
                began_at: self.partition.core.now(),
                began_at_wall: self.partition.core.wall_time(),
                first_new_producer,
            })
        })
    }

    /// Whether the first of `batches` has to wait for a repair or another leader: see [`Log::must_wait`].
    pub(super) fn awaits_producer_state(self, state: &ReplicaState, batches: impl FnOnce() -> Bytes) -> bool {
        let Role::Leader(LeaderRole { producer_wait: Some(wait), .. }) = &state.role else { return false };
        BatchHeader::parse(&batches()).is_ok_and(|header| state.log.must_wait(&header, wait, self.partition.core.now()))
    }

    /// Ends or begins a leader's `ProducerWait`. A wait can begin here, because replaying the log after the repair can
    /// find that another segment is corrupt.
    fn on_repaired(self, state: &mut ReplicaState) {
        if let Role::Leader(leader) = &mut state.role {
            let running = leader.producer_wait.take().filter(|_| state.log.lacks_producer_state());
            leader.producer_wait = running.or_else(|| self.begin_producer_wait(&state.log));
        }
        self.partition.report_corrupt_segments(&state.log);
        state.readers.wake();
    }

    /// Begins the repair of the segment at `base_offset`: see [`Log::begin_repair`].
    pub fn begin(self, base_offset: Offset) -> Result<Option<SegmentRepair>, LogError> {
        let mut state = self.partition.state.lock();
        if state.availability != Availability::Online {
            return Ok(None);
        }
        let begun = state.log.begin_repair(base_offset, self.partition.core.wall_time())?;
        // `begin_repair` has flushed the log. Report that progress, because acks may be waiting for it.
        self.partition.update_durable_log_start(&mut state);
        self.partition.count_flushed(&mut state);
        self.partition.state.mark_active();
        Ok(begun)
    }

    /// Rebuilds a segment's indexes with [`Log::rebuild_indexes`]. Returns `None` if the replica is closed or offline.
    pub fn rebuild_indexes(self, base_offset: Offset) -> Option<Result<(), ReadError>> {
        let rebuild =
            |log: &mut Log| log.rebuild_indexes(base_offset).inspect(|()| self.partition.report_corrupt_segments(log));
        self.partition.with_open_log(rebuild).inspect(|_| self.partition.queue_flush())
    }

    /// Replaces a corrupt segment with its repaired version: see [`Log::swap_repaired`].
    pub fn swap(self, repair: &SegmentRepair, repaired: RepairedSegment) -> Result<bool, LogError> {
        let mut state = self.partition.state.lock();
        if state.availability != Availability::Online || !state.log.swap_repaired(repair, repaired)? {
            return Ok(false);
        }
        state.rewrites.count_swap();
        self.on_repaired(&mut state);
        drop(state);
        self.partition.queue_flush();
        Ok(true)
    }

    /// See [`Log::replace_lost_snapshot`].
    pub fn replace_lost_snapshot(self, offset: Offset, snapshot: &[u8]) -> Result<bool, LogError> {
        let mut state = self.partition.state.lock();
        if state.availability != Availability::Online || !state.log.replace_lost_snapshot(offset, snapshot)? {
            return Ok(false);
        }
        self.on_repaired(&mut state);
        drop(state);
        self.partition.queue_flush();
        Ok(true)
    }

    /// Reads batches that another replica needs for a repair. If the read finds corruption, a local
    /// repair is scheduled.
    pub fn read_range(self, wanted: Range<Offset>, max_bytes: usize) -> Result<Option<CopiedRange>, FetchError> {
        let read = self.partition.with_open_log(|log| log.read_range(wanted, max_bytes)).ok_or(FetchError::Storage)?;
        read.map_err(|error| self.partition.on_read_error(&error))
    }

    /// Whether the record at `offset` is committed and has leader epoch `epoch`. Also true for an offset below the log
    /// start offset, whose epoch is not checked.
    pub fn has_committed(self, offset: Offset, epoch: LeaderEpoch) -> bool {
        let state = self.partition.state.lock();
        // A copy of a compacted log can begin with a gap, which belongs to its oldest epoch.
        let is_known = |epoch| state.log.known_end_offset_for(epoch).is_some();
        let oldest = || (is_known(epoch) && !is_known(LeaderEpoch(epoch.0 - 1))).then_some(epoch);
        offset < state.high_watermark
            && (offset < state.log.log_start_offset() || state.log.epoch_of(offset).or_else(oldest) == Some(epoch))
    }

    /// Makes a corrupt follower stop following, so that it cannot join the ISR while its files are replaced with a new
    /// copy from the leader. Returns false for a leader.
    pub fn withdraw(self) -> bool {
        let mut state = self.partition.state.lock();
        state.repair.is_withdrawn = !matches!(state.role, Role::Leader(_));
        if state.repair.is_withdrawn {
            self.partition.leave_role(&mut state, &AppendError::NotLeaderOrFollower);
        }
        state.repair.is_withdrawn
    }

    /// Undoes [`withdraw`](Self::withdraw). The replica follows again the next time that its metadata is applied.
    pub fn end_withdrawal(self) {
        self.partition.state.lock().repair.is_withdrawn = false;
    }
}
