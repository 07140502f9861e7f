use std::sync::Arc;

use raftsman_log::{LargestTimestamp, ReadError, TimestampLookup};
use raftsman_net::panics::contain;
use raftsman_types::{LeaderEpoch, Offset};
use tokio::sync::oneshot;

use super::{LeaderRole, Partition, ReplicaState, Role};
use crate::activity::CheckedGuard;
use crate::disk::MAX_COLD_READS;
use crate::requests::waiters::CommitOutcome;
use crate::{FetchError, Isolation, ListedOffset, OffsetReader};

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
pub(super) const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// How many times a timestamp lookup is tried without the replica's lock before it runs under the lock. An attempt has
/// to be repeated if the log is truncated concurrently.
const MAX_LOOKUPS: usize = 3;

type FoundRecord = (Offset, i64, LeaderEpoch);

/// Runs `find`, which may decompress batches, and converts a panic to an error. Catching the panic is safe because
/// `find` only reads.
fn search<T>(find: impl FnOnce() -> T) -> Result<T, FetchError> {
    contain("a search for a timestamp", find).map_err(|_| FetchError::Panicked)
}

impl Partition {
    /// Whether ListOffsets has to read batches for this timestamp, which may take long.
    pub fn is_lookup(timestamp: i64) -> bool {
        timestamp >= 0 || timestamp == MAX_TIMESTAMP
    }

    /// Returns a receiver that completes when all records acknowledged with acks=1 are committed. A consumer that reads
    /// to the log end afterwards sees those records. Returns `None` if they are already committed, or if this broker
    /// cannot tell whether they will be.
    pub fn wait_for_acked(self: &Arc<Self>) -> Option<oneshot::Receiver<CommitOutcome>> {
        let state = self.state.lock();
        let Role::Leader(leader) = &state.role else { return None };
        let acked_end = state.acked_end.min(state.log.log_end_offset());
        if state.high_watermark >= acked_end {
            return None;
        }
        let leader_epoch = leader.machine.leader_epoch();
        drop(state);
        let waiting = self.wait_for_commit(leader_epoch, acked_end - 1).ok().flatten()?;
        self.queue_flush();
        Some(waiting)
    }

    /// Serves ListOffsets for one timestamp, but searches only the local log. Reads from the disk and
    /// decompresses batches without the replica's lock.
    pub fn list_offset(
        &self,
        timestamp: i64,
        reader: OffsetReader,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<ListedOffset, FetchError> {
        let query = OffsetQuery { reader, current_leader_epoch };
        let found = match Self::is_lookup(timestamp) {
            true if timestamp == MAX_TIMESTAMP => self.look_up_largest(query),
            true => self.look_up(timestamp, query),
            false => Ok((self.state.lock(), None)),
        };
        let (state, found) = found?;
        let leader = self.check_offset_query(&state, query)?;
        // A new leader's high watermark may still be behind the previous leader's (KIP-207).
        let knows_end = leader.is_none_or(|leader| leader.machine.high_watermark_is_current());
        let readable = match reader {
            OffsetReader::Consumer(Isolation::ReadUncommitted) => state.high_watermark,
            OffsetReader::Consumer(Isolation::ReadCommitted) => state.last_stable_offset(),
            OffsetReader::Debugger => state.log.log_end_offset(),
        };
        let none = ListedOffset { offset: -1, timestamp_ms: -1, leader_epoch: LeaderEpoch::NONE };
        let local_start = state.log.log_start_offset();
        let at = |offset: Offset| match offset < local_start {
            true => ListedOffset { offset, ..none },
            false => {
                ListedOffset { offset, leader_epoch: state.log.epoch_of(offset).unwrap_or(state.leader_epoch), ..none }
            }
        };
        match timestamp {
            LATEST if !knows_end => Err(FetchError::OffsetNotAvailable),
            LATEST => Ok(ListedOffset { offset: readable, timestamp_ms: -1, leader_epoch: state.leader_epoch }),
            EARLIEST => Ok(at(state.start())),
            EARLIEST_LOCAL => Ok(at(local_start)),
            LATEST_TIERED => Ok(match state.tiered().filter(|log| log.start < log.end) {
                Some(log) => ListedOffset { offset: log.end - 1, leader_epoch: log.last_epoch, ..none },
                None => none,
            }),
            EARLIEST_PENDING_UPLOAD if state.log.config().is_tiered => {
                Ok(at(state.tiered().map_or(local_start, |log| log.next_offset().max(local_start))))
            }
            special if !Self::is_lookup(special) => Ok(none),
            asked => match found {
                Some((offset, timestamp_ms, leader_epoch)) if offset < readable => {
                    Ok(ListedOffset { offset, timestamp_ms, leader_epoch })
                }
                Some(_) if asked >= 0 && !knows_end => Err(FetchError::OffsetNotAvailable),
                _ => Ok(none),
            },
        }
    }

    /// Checks that this replica may serve the query. Returns the leader role if the query requires a leader.
    fn check_offset_query<'a>(
        &self,
        state: &'a ReplicaState,
        query: OffsetQuery,
    ) -> Result<Option<&'a LeaderRole>, FetchError> {
        match query.reader {
            OffsetReader::Consumer(_) => self.serving_leader(state, query.current_leader_epoch).map(Some),
            OffsetReader::Debugger => self.check_epoch(state, query.current_leader_epoch).map(|()| None),
        }
    }

    /// Finds the first record with the largest timestamp. Returns the lock guard of the replica's state, and the record
    /// if there is one.
    fn look_up_largest(
        &self,
        query: OffsetQuery,
    ) -> Result<(CheckedGuard<'_, ReplicaState>, Option<FoundRecord>), FetchError> {
        if let (state, Some(found)) = self.look_up(MAX_TIMESTAMP, query)? {
            return Ok((state, Some(found)));
        }
        // No record was found, because the one with the log's largest known timestamp was deleted. Scan the remaining
        // records for their largest timestamp.
        let mut largest = LargestTimestamp::default();
        loop {
            let next = self.state.lock().log.next_scan(&mut largest);
            let Some(scan) = next.map_err(|error| self.on_read_error(&error))? else { break };
            let scanned = search(|| scan.largest())?;
            if !self.state.lock().log.is_still_valid(scan.lookup()) {
                return Err(FetchError::OffsetNotAvailable);
            }
            largest.add(scanned.map_err(|error| self.on_read_error(&error))?);
        }
        largest.found().map_or_else(|| Ok((self.state.lock(), None)), |timestamp| self.look_up(timestamp, query))
    }

    /// Finds the first record whose timestamp is at least `timestamp`. `MAX_TIMESTAMP` stands for the log's largest
    /// known timestamp. Returns the lock guard of the replica's state, and the record if there is one.
    fn look_up(
        &self,
        timestamp: i64,
        query: OffsetQuery,
    ) -> Result<(CheckedGuard<'_, ReplicaState>, Option<FoundRecord>), FetchError> {
        for _ in 0..MAX_LOOKUPS {
            let lookup = match self.begin_lookup(timestamp, query)? {
                LookupStart::Lookup(lookup) => lookup,
                LookupStart::Nothing => return Ok((self.state.lock(), None)),
                LookupStart::TooCold => break,
            };
            let found = search(|| lookup.find())?;
            let state = self.state.lock();
            if !state.log.is_still_valid(&lookup) {
                continue;
            }
            match found {
                // The matching records in the searched segment were deleted, but a later segment may have one. Fall
                // back to the search under the lock below.
                Ok(None) if timestamp != MAX_TIMESTAMP => break,
                Ok(found) => return Ok((state, found)),
                Err(error) => {
                    drop(state);
                    return Err(self.on_read_error(&error));
                }
            }
        }
        let state = self.state.lock();
        self.check_offset_query(&state, query)?;
        let Some(timestamp) = lookup_timestamp(&state, timestamp) else { return Ok((state, None)) };
        match search(|| state.log.offset_for_timestamp(timestamp))? {
            Ok(found) => Ok((state, found)),
            Err(error) => {
                drop(state);
                Err(self.on_read_error(&error))
            }
        }
    }

    /// Finds the batches that a lookup of `timestamp` has to search. An index that is not in memory is loaded without
    /// the replica's lock.
    fn begin_lookup(&self, timestamp: i64, query: OffsetQuery) -> Result<LookupStart, FetchError> {
        for _ in 0..=MAX_COLD_READS {
            let state = self.state.lock();
            self.check_offset_query(&state, query)?;
            let Some(timestamp) = lookup_timestamp(&state, timestamp) else { return Ok(LookupStart::Nothing) };
            let begun = state.log.timestamp_lookup_without_waiting(timestamp);
            drop(state);
            match begun {
                Ok(Ok(Some(lookup))) => return Ok(LookupStart::Lookup(lookup)),
                Ok(Ok(None)) => return Ok(LookupStart::Nothing),
                Ok(Err(cold)) if self.load_cold(&cold) => {}
                Ok(Err(_)) => return Ok(LookupStart::TooCold),
                Err(error) => return Err(self.on_read_error(&error)),
            }
        }
        Ok(LookupStart::TooCold)
    }

    pub fn local_start(&self) -> Offset {
        self.state.lock().log.log_start_offset()
    }

    /// Serves ListOffsets version 0. Returns, in descending order, the base offsets of the segments last modified at or
    /// before `timestamp`. The log end counts as a segment modified now. Offsets are capped at the high watermark.
    pub fn list_segment_offsets(&self, timestamp: i64, max_offsets: usize) -> Result<Vec<Offset>, FetchError> {
        let state = self.state.lock();
        self.serving_leader(&state, None)?;
        let high_watermark = state.high_watermark;
        let segments = state.log.segment_times().map_err(|error: ReadError| self.on_read_error(&error))?;
        let mut known: Vec<Offset> = segments.iter().map(|segment| segment.start).collect();
        // Records in object storage are reported as part of the oldest local segment.
        known[0] = known[0].min(state.start());
        if segments.last().is_some_and(|newest| !newest.is_empty) {
            known.push(state.log.log_end_offset());
        }
        drop(state);
        match timestamp {
            LATEST => {}
            EARLIEST => known.truncate(1),
            timestamp => {
                while let Some(last) = known.len().checked_sub(1) {
                    let written = match segments.get(last) {
                        Some(segment) => segment.modified_ms().map_err(|error| self.on_read_error(&error))?,
                        None => Some(self.core.wall_time().0),
                    };
                    if written.is_some_and(|written| written <= timestamp) {
                        break;
                    }
                    known.pop();
                }
            }
        }
        let mut offsets: Vec<Offset> = known.into_iter().rev().take(max_offsets).collect();
        // Cap the offsets at the high watermark, because consumers must not see uncommitted records.
        if offsets.iter().any(|offset| *offset > high_watermark) {
            offsets.retain(|offset| *offset < high_watermark);
            offsets.insert(0, high_watermark);
        }
        Ok(offsets)
    }
}

/// The sender of a ListOffsets request, and the leader epoch that it expects, if any (KIP-320).
#[derive(Clone, Copy)]
struct OffsetQuery {
    reader: OffsetReader,
    current_leader_epoch: Option<LeaderEpoch>,
}

enum LookupStart {
    Lookup(TimestampLookup),
    /// No record has this timestamp or a later one.
    Nothing,
    /// The index could not be loaded without the replica's lock, so the lookup has to run under the lock. Either the
    /// index did not stay in memory, or the operating system cannot tell whether it is cached.
    TooCold,
}

/// Returns the timestamp to search for, resolving `MAX_TIMESTAMP` to the log's largest timestamp.
fn lookup_timestamp(state: &ReplicaState, timestamp: i64) -> Option<i64> {
    if timestamp == MAX_TIMESTAMP { state.log.largest_timestamp() } else { Some(timestamp) }
}
