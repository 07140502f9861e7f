use std::ops::Range;
use std::sync::Arc;

use raftsman_log::{AbortedTransaction, ColdRead, Log, ReadData, ReadError, Transfer};
use raftsman_metadata::RemoteLog;
use raftsman_types::{BrokerId, LeaderEpoch, Offset};

use super::serving::Certainty;
use super::{Availability, LeaderRole, Partition, ReplicaState, Role};
use crate::disk::MAX_COLD_READS;
use crate::requests::waiters::ChangedPartitions;
use crate::{FetchError, FetchRead, Fetched, Isolation};

/// The aborted transactions that overlap the fetched records. `None` unless the fetch is `read_committed`.
type AbortedTransactions = Option<Vec<AbortedTransaction>>;

/// Where the records of a fetch are.
enum Source {
    /// There are no records to read yet.
    Nowhere,
    /// In the local log, within this range.
    Local(Range<Offset>),
    /// In object storage. The `Offset` is the local log start offset, from which records can be read locally.
    Remote(Arc<RemoteLog>, Offset),
}

impl Fetched {
    fn with(mut self, data: ReadData, aborted: AbortedTransactions) -> Fetched {
        self.pinned = data.pinned;
        self.chunks = data.chunks;
        self.next_offset = data.next_offset;
        self.aborted = aborted;
        self.oversized_bytes = data.oversized_bytes;
        self
    }
}

/// Reads batches and their aborted transactions without blocking on the disk. If data is not in memory, returns the
/// [`ColdRead`] that loads it.
fn read_without_waiting(
    log: &Log,
    read: FetchRead,
    range: Range<Offset>,
    transfer: Transfer,
) -> Result<Result<(ReadData, AbortedTransactions), ColdRead>, ReadError> {
    let data = match log.read_for_transfer(range.start, read.max_bytes, range.end, read.at_least_one, transfer)? {
        Ok(data) => data,
        Err(cold) => return Ok(Err(cold)),
    };
    if read.isolation == Isolation::ReadUncommitted {
        return Ok(Ok((data, None)));
    }
    let aborted = log.aborted_transactions_without_waiting(range.start, data.next_offset)?;
    Ok(aborted.map(|aborted| (data, Some(aborted))))
}

impl Partition {
    /// Reads committed records for a consumer. May wait for the disk.
    pub fn fetch(self: &Arc<Self>, read: FetchRead) -> Result<Fetched, FetchError> {
        let state = self.state.lock();
        let (fetched, source) = self.check_fetch(&state, &read)?;
        let Source::Local(range) = source else {
            drop(state);
            return self.fetch_elsewhere(source, read, fetched);
        };
        let log = &state.log;
        let outcome = log.read(range.start, read.max_bytes, range.end, read.at_least_one).and_then(|data| {
            let aborted = match read.isolation {
                Isolation::ReadUncommitted => None,
                Isolation::ReadCommitted => Some(log.aborted_transactions(range.start, data.next_offset)?),
            };
            Ok(fetched.with(data, aborted))
        });
        drop(state);
        outcome.map_err(|error| self.on_read_error(&error))
    }

    /// Like [`fetch`](Partition::fetch), but never waits for the disk. If data is not in memory,
    /// returns the [`ColdRead`] that loads it.
    pub fn fetch_without_waiting(
        self: &Arc<Self>,
        read: FetchRead,
        transfer: Transfer,
    ) -> Result<Result<Fetched, ColdRead>, FetchError> {
        let state = self.state.lock();
        let (fetched, source) = self.check_fetch(&state, &read)?;
        let Source::Local(range) = source else {
            drop(state);
            return self.fetch_elsewhere(source, read, fetched).map(Ok);
        };
        let outcome = read_without_waiting(&state.log, read, range, transfer);
        drop(state);
        match outcome {
            Ok(outcome) => Ok(outcome.map(|(data, aborted)| fetched.with(data, aborted))),
            Err(error) => Err(self.on_read_error(&error)),
        }
    }

    fn fetch_elsewhere(
        self: &Arc<Self>,
        source: Source,
        read: FetchRead,
        fetched: Fetched,
    ) -> Result<Fetched, FetchError> {
        match source {
            Source::Remote(log, local_start) => self.tiering().fetch_remote(&log, local_start, read, fetched),
            _ => Ok(fetched),
        }
    }

    /// Continues a fetch on a thread that may block. Reads the missing data without the replica's
    /// lock first, so that a slow disk does not delay appends. With [`Transfer::ZeroCopy`], the batches
    /// then count as verified, so the next consumer gets them without a copy.
    pub fn fetch_from_disk(
        self: &Arc<Self>,
        read: FetchRead,
        transfer: Transfer,
        mut cold: ColdRead,
    ) -> Result<Fetched, FetchError> {
        for _ in 0..MAX_COLD_READS {
            if !self.load_cold(&cold) {
                break;
            }
            match self.fetch_without_waiting(read, transfer)? {
                Ok(fetched) => return Ok(fetched),
                Err(next) => cold = next,
            }
        }
        let _reading = self.directory().disk.begin_read(self.core.now());
        self.fetch(read)
    }

    /// Runs [`ColdRead::load`], and times it so that a read that hangs is reported.
    pub fn load_cold(&self, cold: &ColdRead) -> bool {
        let _reading = self.directory().disk.begin_read(self.core.now());
        cold.load()
    }

    /// Validates a fetch. Returns the fetch result, still without records, and the [`Source`] to read the records from.
    fn check_fetch(&self, state: &ReplicaState, read: &FetchRead) -> Result<(Fetched, Source), FetchError> {
        let leader = match self.serving_leader(state, read.current_leader_epoch) {
            Err(FetchError::NotLeaderOrFollower) if read.allows_follower => {
                return self.check_follower_fetch(state, read);
            }
            leader => leader?,
        };
        let (start, end) = (state.start(), state.log.log_end_offset());
        let mut fetched = state.without_records(read);
        if let Some(epoch) = read.last_fetched_epoch {
            // If the log has no end offset for the client's last fetched epoch, the client has to reset its position.
            let unknown = || self.final_error(leader, FetchError::OffsetOutOfRange { start, end });
            let known = self.latest_epoch_end(&state.log, epoch, read.fetch_offset)?.ok_or_else(unknown)?;
            if known.0 < epoch || known.1 < read.fetch_offset {
                if self.certainty(leader) != Certainty::Sure {
                    return Err(FetchError::NotLeaderOrFollower);
                }
                fetched.diverging = Some(known);
                return Ok((fetched, Source::Nowhere));
            }
        }
        if read.fetch_offset > end {
            return Err(self.final_error(leader, FetchError::OffsetOutOfRange { start, end }));
        }
        if state.awaits_recovery(read.fetch_offset) {
            return Err(FetchError::Bucket);
        }
        if read.fetch_offset < start {
            return Err(FetchError::OffsetOutOfRange { start, end });
        }
        let upto = fetched.end_for(read.isolation);
        if read.fetch_offset >= upto {
            if !leader.machine.high_watermark_is_current() && read.fetch_offset > fetched.high_watermark {
                return Err(FetchError::OffsetNotAvailable);
            }
            return Ok((fetched, Source::Nowhere));
        }
        let local_start = state.log.log_start_offset();
        let source = match state.tiered().filter(|log| read.fetch_offset < log.end.min(local_start)) {
            Some(log) => Source::Remote(Arc::clone(log), local_start),
            // If the offset lies in a gap between the remote and the local log, read from the local start.
            None => Source::Local(read.fetch_offset.max(local_start)..upto),
        };
        Ok((fetched, source))
    }

    /// Like [`check_fetch`](Self::check_fetch), for a consumer that fetches from a follower (KIP-392). After any error
    /// the consumer goes back to the leader.
    fn check_follower_fetch(&self, state: &ReplicaState, read: &FetchRead) -> Result<(Fetched, Source), FetchError> {
        if !matches!(state.role, Role::Follower(_)) || !self.core.contact.is_live(self.core.now()) {
            return Err(FetchError::NotLeaderOrFollower);
        }
        let (start, end) = (state.start(), state.log.log_end_offset());
        // Send the consumer to the leader for offsets below the local log. Only the leader reads object storage and has
        // an up-to-date view of its contents.
        if state.log.config().is_tiered && read.fetch_offset < state.log.log_start_offset() {
            return Err(FetchError::NotLeaderOrFollower);
        }
        if !(start..=end).contains(&read.fetch_offset) {
            return Err(FetchError::OffsetOutOfRange { start, end });
        }
        let fetched = state.without_records(read);
        let upto = fetched.end_for(read.isolation);
        Ok((fetched, if read.fetch_offset < upto { Source::Local(read.fetch_offset..upto) } else { Source::Nowhere }))
    }

    /// The in-sync followers that have the records from this offset on. Empty if this replica does not lead.
    pub fn followers_with(&self, offset: Offset) -> Vec<BrokerId> {
        match &self.state.lock().role {
            Role::Leader(leader) => leader.machine.followers_with(offset).collect(),
            _ => Vec::new(),
        }
    }

    /// Handles a failed read, and returns the error for the client. An I/O error takes the log directory offline, as it
    /// does for a write, unless the error is a lack of file descriptors. A corrupt or unreadable batch only
    /// schedules the repair of its segment.
    pub(super) fn on_read_error(&self, error: &ReadError) -> FetchError {
        if let Some(base_offset) = error.corrupt_segment() {
            return self.on_corrupt_read(base_offset, error);
        }
        match error {
            ReadError::OutOfRange { start, end, .. } => FetchError::OffsetOutOfRange { start: *start, end: *end },
            ReadError::Corrupt { .. } => FetchError::Corrupt,
            ReadError::Storage(error) if error.is_out_of_files() => {
                self.core.ran_out_of_files(error);
                FetchError::TooManyOpenFiles
            }
            ReadError::Storage(error) if error.is_corruption() => {
                self.report_corrupt_index(error);
                FetchError::Storage
            }
            ReadError::Storage(_) => {
                self.directory().fail(&self.core, error);
                FetchError::Storage
            }
        }
    }

    /// Serves OffsetForLeaderEpoch (KIP-279): returns the largest epoch in this log that is at most `epoch`, and that
    /// epoch's end offset.
    pub fn offset_for_leader_epoch(
        &self,
        current_leader_epoch: Option<LeaderEpoch>,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, FetchError> {
        let state = self.state.lock();
        self.serving_leader(&state, current_leader_epoch)?;
        self.latest_epoch_end(&state.log, epoch, Offset::MAX)
    }

    /// Like [`Log::end_offset_for`], for a consumer at `position`. If the epoch ends in a compaction gap before that
    /// position, returns the end of the gap, because the consumer would interpret an earlier offset as a log
    /// truncation.
    fn latest_epoch_end(
        &self,
        log: &Log,
        epoch: LeaderEpoch,
        position: Offset,
    ) -> Result<Option<(LeaderEpoch, Offset)>, FetchError> {
        match log.end_offset_for(epoch) {
            Some((epoch, end)) if end < position => {
                let gap_end = log.end_of_gap_at(end).map_err(|error| self.on_read_error(&error))?;
                Ok(Some((epoch, gap_end.unwrap_or(end))))
            }
            known => Ok(known),
        }
    }

    pub fn add_reader(&self, number: u32, changed: &Arc<ChangedPartitions>) {
        self.state.lock().readers.add(number, changed);
    }

    pub fn remove_reader(&self, number: u32, changed: &Arc<ChangedPartitions>) {
        self.state.lock().readers.remove(number, changed);
    }

    /// Fails if the replica is offline or deleted, or if the client's leader epoch `current` differs from the
    /// replica's.
    pub(super) fn check_epoch(&self, state: &ReplicaState, current: Option<LeaderEpoch>) -> Result<(), FetchError> {
        match current {
            _ if matches!(state.availability, Availability::Offline | Availability::Deleted) => {
                Err(state.unavailable().into())
            }
            Some(epoch) if epoch < state.leader_epoch => Err(FetchError::FencedLeaderEpoch),
            Some(epoch) if epoch > state.leader_epoch => Err(FetchError::UnknownLeaderEpoch),
            _ => Ok(()),
        }
    }

    /// Returns the leader role if the client's leader epoch is current and this replica may serve clients. An epoch
    /// error takes precedence over `NotLeaderOrFollower`.
    pub(super) fn serving_leader<'a>(
        &self,
        state: &'a ReplicaState,
        current: Option<LeaderEpoch>,
    ) -> Result<&'a LeaderRole, FetchError> {
        self.check_epoch(state, current)?;
        self.serving(state).map(|(leader, _)| leader).ok_or(FetchError::NotLeaderOrFollower)
    }

    pub(super) fn wake_readers(&self) {
        self.state.lock().readers.wake();
    }
}

impl ReplicaState {
    fn without_records(&self, read: &FetchRead) -> Fetched {
        Fetched {
            next_offset: read.fetch_offset,
            high_watermark: self.high_watermark,
            last_stable_offset: self.last_stable_offset(),
            log_start_offset: self.start(),
            aborted: (read.isolation == Isolation::ReadCommitted).then(Vec::new),
            ..Default::default()
        }
    }

    pub(super) fn last_stable_offset(&self) -> Offset {
        self.log.last_stable_offset_below(self.high_watermark)
    }
}
