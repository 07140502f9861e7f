use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_coordinator::share_partition::{
    AcquireRequest, Acquired, BatchRange, DeliveryRules, Limits, SharePartition,
};
use raftsman_net::Reservation;
use raftsman_records::{RecordBatch, split_batches};
use raftsman_replica_manager::{DataWaker, FetchError, FetchRead, Fetched};
use raftsman_types::{ErrorCode, MonotonicTime, Offset};

use super::decoding::{self, count_acquired, decoded_bytes, is_mostly_skipped, only_acquired};
use super::{Driver, ShareGroupSettings};
use crate::quotas::CallerQuotas;
use crate::reserved_read::read_reserved;

/// The maximum number of attempts to acquire records from one partition before a share fetch moves on to the next
/// partition. Another attempt follows if a read finds nothing deliverable, for example only aborted records.
const MAX_READ_ATTEMPTS: usize = 10;
/// The size of a fetch's first read, which is used to estimate the record size.
const FIRST_READ: usize = 16 * 1024;
/// Caps the estimated size of the next read at this multiple of the bytes read so far. The cap is needed because the
/// estimate comes from the first records, which may be unusually large.
const MAX_GROWTH: usize = 8;
/// The maximum bytes that [`Driver::read_ahead`] reads to inspect the keys and timestamps of upcoming records. The
/// first batch may exceed this size.
const MAX_INSPECTED_BYTES: usize = 1 << 20;
/// [`Driver::read_ahead`] may decode this many records even if the member wants fewer. Some of the records may turn out
/// to be delayed, or blocked by an earlier record with the same key.
const MIN_INSPECTED_RECORDS: usize = 256;

#[cfg(test)]
thread_local! {
    /// The bytes that fetches and share fetches on this thread have read from logs.
    pub(crate) static BYTES_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// A member's request for records of one partition.
pub(crate) struct PartitionFetch<'a> {
    pub settings: &'a ShareGroupSettings,
    pub rules: DeliveryRules,
    pub request: AcquireRequest<'a>,
    /// The duration of the acquisition locks. It can exceed the group's setting; see module `pace`.
    pub lock: Duration,
    pub max_bytes: usize,
    /// The bytes of records already in the response. If the response is still empty, the first batch may exceed
    /// `max_bytes`.
    pub response_bytes: usize,
    pub quotas: &'a CallerQuotas,
}

/// Records that a member has acquired.
#[derive(Debug, Default)]
pub(crate) struct AcquiredBatches {
    /// The batches that contain the acquired records, and possibly other records.
    pub records: Vec<Bytes>,
    pub acquired: Vec<Acquired>,
    /// Whether the partition's next batch did not fit into the response.
    pub is_response_full: bool,
}

impl AcquiredBatches {
    pub fn bytes(&self) -> usize {
        self.records.iter().map(Bytes::len).sum()
    }

    pub fn count(&self) -> i64 {
        self.acquired.iter().map(|acquired| acquired.last - acquired.first + 1).sum()
    }
}

/// The progress of reading one partition in steps of increasing size, until enough records are found. A single read up
/// to the request's byte limit would usually return far more records than the member can acquire. How many bytes to
/// read is not known in advance, because it depends on the record size.
struct Reading {
    /// The offset of the next read.
    next: Offset,
    /// How many offsets to read, not counting aborted batches. Reading stops when `seen` reaches this number.
    wanted: usize,
    seen: usize,
    max_bytes: usize,
    at_least_one: bool,
    bytes: usize,
    /// Set if reading has to stop even though it may not have reached `wanted`.
    stop: Option<Stop>,
    batches: Vec<RecordBatch>,
    found: Vec<BatchRange>,
    log_start: Offset,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stop {
    /// No more records are readable now, usually because the high watermark or last stable offset was reached.
    End,
    /// The next batch does not fit into the response.
    Full,
    /// The next batch is deleted or corrupt.
    Unreadable,
}

impl Reading {
    fn new(from: Offset, offsets: i64, max_bytes: usize, at_least_one: bool) -> Reading {
        Reading {
            next: from,
            wanted: usize::try_from(offsets).unwrap_or(0),
            seen: 0,
            max_bytes,
            at_least_one,
            bytes: 0,
            stop: None,
            batches: Vec::new(),
            found: Vec::new(),
            log_start: 0,
        }
    }

    /// Returns the size limit of the next read and whether its first batch may exceed the limit, or `None` if reading
    /// is finished.
    fn step(&self) -> Option<(usize, bool)> {
        if self.stop.is_some() || self.seen >= self.wanted {
            return None;
        }
        let estimate = self.bytes.div_ceil(self.seen.max(1)).saturating_mul(self.wanted - self.seen);
        let step = estimate.min(self.bytes.saturating_mul(MAX_GROWTH)) + FIRST_READ;
        let space = self.max_bytes.saturating_sub(self.bytes);
        Some((step.min(space), step < space || self.takes_any_size()))
    }

    /// Whether reading made progress: it found batches, or found that the offset `next` is below the log start offset.
    fn has_progressed(&self) -> bool {
        !self.found.is_empty() || self.next < self.log_start
    }

    /// Excludes transaction markers from delivery. A queue's small fetches would otherwise often consist of a single
    /// marker, which librdkafka never acknowledges. This also applies to a group with a dead-letter topic, because
    /// redrives write markers to the topics that the group reads.
    fn hide_markers(&mut self) {
        for (found, batch) in self.found.iter_mut().zip(&self.batches) {
            found.is_visible &= !batch.is_control();
        }
    }

    fn takes_any_size(&self) -> bool {
        self.bytes == 0 && self.at_least_one
    }

    /// Adds the batches of one read, and sets `stop` if no further read is possible. `end` is the high watermark or the
    /// last stable offset, depending on the group's isolation level.
    fn add(&mut self, fetched: &Fetched, end: Offset) -> Result<(), ErrorCode> {
        self.log_start = fetched.log_start_offset;
        if fetched.bytes() == 0 {
            let was_limited = self.step().is_some_and(|(_, at_least_one)| !at_least_one);
            self.stop =
                Some(if was_limited && self.next < end && !fetched.is_pending { Stop::Full } else { Stop::End });
            return Ok(());
        }
        if self.bytes + fetched.bytes() > self.max_bytes && !self.takes_any_size() {
            self.stop = Some(Stop::Full);
            return Ok(());
        }
        for batch in batches(fetched)? {
            let found = found(&batch, fetched);
            if found.is_visible {
                self.seen += usize::try_from(found.last - found.first.max(self.next) + 1).unwrap_or(0);
            }
            self.found.push(found);
            self.batches.push(batch);
        }
        self.next = fetched.next_offset;
        self.bytes += fetched.bytes();
        self.stop = if self.next >= end {
            Some(Stop::End)
        } else if self.bytes >= self.max_bytes {
            Some(Stop::Full)
        } else {
            None
        };
        Ok(())
    }
}

impl Driver {
    /// Acquires the next available records for a member, if any. Also returns how long the caller may wait before it
    /// calls this method again, or `None` if it can wait for a wake-up. `news` is woken when a change of the share
    /// partition's state makes records available.
    pub async fn fetch(
        self: &Arc<Self>,
        fetch: &PartitionFetch<'_>,
        news: DataWaker,
        memory: &mut Reservation,
    ) -> Result<(AcquiredBatches, Option<Duration>), ErrorCode> {
        let turn = self.fetching.lock().await;
        let limits = self.watch(fetch.request.member, news, fetch.settings.limits);
        if !self.is_usable() {
            // The next call gets the driver that replaces this one.
            return Ok((AcquiredBatches::default(), Some(Duration::ZERO)));
        }
        for _ in 0..MAX_READ_ATTEMPTS {
            // If `read_ahead` fails, return its error only once there is nothing left to acquire. The records before
            // the failing offset are delivered first.
            let ahead = match fetch.rules.needs_inspection() {
                true => Box::pin(self.read_ahead(fetch, &limits, memory)).await,
                false => Ok(None),
            };
            let plan = |machine: &mut SharePartition, now: MonotonicTime| {
                machine.set_rules(fetch.rules);
                machine.expire(now, &limits);
                let max_records = machine.limit_request(&limits, fetch.request).max_records;
                let next =
                    machine.next_offset(&limits).map(|from| (from, machine.offsets_to_read(&limits, max_records)));
                (next, machine.may_wait(&limits), machine.next_wake_up(now, &limits))
            };
            let (next, may_wait, wake_up) = self.change(plan).0;
            let reading = if let Some((from, offsets)) = next {
                let mut reading = Reading::new(from, offsets, fetch.max_bytes, fetch.response_bytes == 0);
                self.read(fetch.settings, &mut reading, memory).await?;
                if self.is_lost() {
                    return Err(ErrorCode::NotLeaderOrFollower);
                }
                if may_wait || limits.keeps_dead_letters {
                    reading.hide_markers();
                }
                let (acquired, _) = self.change(|machine, now| {
                    machine.trim(reading.log_start, may_wait);
                    machine.acquire(now, &Limits { lock: fetch.lock, ..limits }, fetch.request, from, &reading.found)
                });
                if !acquired.is_empty() {
                    drop(turn);
                    return Ok((select(reading, acquired, may_wait, fetch.quotas).await?, Some(Duration::ZERO)));
                }
                reading
            } else {
                let Some(reading) = ahead? else { return Ok((AcquiredBatches::default(), wake_up)) };
                reading
            };
            if !reading.has_progressed() {
                let is_response_full = reading.stop == Some(Stop::Full);
                let look_again = if reading.stop == Some(Stop::End) { wake_up } else { Some(Duration::ZERO) };
                return Ok((AcquiredBatches { is_response_full, ..AcquiredBatches::default() }, look_again));
            }
        }
        Ok((AcquiredBatches::default(), Some(Duration::ZERO)))
    }

    /// Reads upcoming records without acquiring them, and passes their keys and timestamps to the share partition,
    /// which needs them for delays and per-key ordering. Returns the `Reading` without its batches, or `None` if the
    /// limits allow no further read-ahead.
    async fn read_ahead(
        self: &Arc<Self>,
        &PartitionFetch { settings, rules, quotas, response_bytes, .. }: &PartitionFetch<'_>,
        limits: &Limits,
        memory: &mut Reservation,
    ) -> Result<Option<Reading>, ErrorCode> {
        let (next, _) = self.change(|machine, _| {
            machine.set_rules(rules);
            machine.next_to_inspect(limits)
        });
        let Some((from, offsets)) = next else { return Ok(None) };
        let mut reading = Reading::new(from, offsets, MAX_INSPECTED_BYTES, true);
        self.read(settings, &mut reading, memory).await?;
        let batches = std::mem::take(&mut reading.batches);
        let found = reading.found.clone();
        let bytes = batches.iter().map(decoded_bytes).sum();
        let max_records = reading.wanted.max(MIN_INSPECTED_RECORDS);
        let wall = self.shared.replicas.wall_time();
        let inspect = move || decoding::inspect((&batches, &found), from, max_records, rules, wall);
        let inspection = decoding::run(bytes, quotas, inspect).await?.map_err(|_| ErrorCode::CorruptMessage)?;
        memory.keep(response_bytes);
        self.change(|machine, _| {
            machine.trim(reading.log_start, machine.may_wait(limits));
            machine.inspect(limits, &inspection);
        });
        Ok(Some(reading))
    }

    async fn read(
        &self,
        terms: &ShareGroupSettings,
        reading: &mut Reading,
        memory: &mut Reservation,
    ) -> Result<(), ErrorCode> {
        while let Some((wanted, at_least_one)) = reading.step() {
            let allowed = memory.reserve(wanted.max(1));
            let read = FetchRead {
                fetch_offset: reading.next,
                current_leader_epoch: Some(self.leader_epoch),
                last_fetched_epoch: None,
                max_bytes: allowed.min(wanted),
                at_least_one: at_least_one && allowed > 0 && (allowed >= wanted || reading.takes_any_size()),
                isolation: terms.isolation,
                allows_follower: false,
            };
            match read_reserved(memory, read, |read| self.shared.replicas.await_fetch(self.at, read)).await {
                Ok((fetched, fits)) => {
                    #[cfg(test)]
                    BYTES_READ.set(BYTES_READ.get() + fetched.bytes());
                    let end = fetched.end_for(terms.isolation);
                    let is_limited = allowed < wanted.max(1) && !read.at_least_one;
                    if !fits || (is_limited && fetched.bytes() == 0 && reading.next < end && !fetched.is_pending) {
                        reading.log_start = fetched.log_start_offset;
                        reading.stop = Some(Stop::Full);
                    } else {
                        reading.add(&fetched, end)?;
                    }
                }
                Err(FetchError::OffsetOutOfRange { start, .. }) if reading.next < start => {
                    reading.log_start = start;
                    reading.stop = Some(Stop::Unreadable);
                }
                // Stop at the unreadable batch, and deliver the records before it. A later fetch reports the error.
                Err(FetchError::Corrupt | FetchError::Repairing | FetchError::Bucket) if !reading.found.is_empty() => {
                    reading.stop = Some(Stop::Unreadable)
                }
                Err(error) => return Err(error.error_code()),
            }
        }
        Ok(())
    }
}

/// Selects the batches to send. `may_wait` means that backoffs, delays or per-key ordering can hold records back, so
/// the acquired offsets may have gaps. In that case, a batch with few acquired records is rewritten to contain only
/// those records.
async fn select(
    reading: Reading,
    acquired: Vec<Acquired>,
    may_wait: bool,
    quotas: &CallerQuotas,
) -> Result<AcquiredBatches, ErrorCode> {
    let is_response_full = reading.stop == Some(Stop::Full);
    let batches = with_any(reading.batches, &acquired);
    if !may_wait {
        let records = batches.into_iter().map(RecordBatch::into_bytes).collect();
        return Ok(AcquiredBatches { records, acquired, is_response_full });
    }
    let bytes = batches.iter().filter(|batch| is_mostly_skipped(batch, &acquired)).map(decoded_bytes).sum();
    let cut = move || {
        let records = batches.iter().map(|batch| only_acquired(batch, &acquired)).collect();
        AcquiredBatches { records, acquired, is_response_full }
    };
    decoding::run(bytes, quotas, cut).await
}

/// Parses the fetched bytes into batches.
///
/// # Errors
/// CORRUPT_MESSAGE if a batch cannot be parsed.
pub(super) fn batches(fetched: &Fetched) -> Result<Vec<RecordBatch>, ErrorCode> {
    let batches = fetched.chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false));
    batches.collect::<Result<_, _>>().map_err(|_| ErrorCode::CorruptMessage)
}

/// Returns a batch's offset range and whether the batch may be delivered. Under `read_committed`, batches of aborted
/// transactions are not delivered. Transaction markers are delivered, and clients acknowledge them as gaps.
pub(super) fn found(batch: &RecordBatch, fetched: &Fetched) -> BatchRange {
    let (first, last) = (batch.base_offset(), batch.last_offset());
    let producer = batch.header().producer_id;
    let is_aborted = batch.is_transactional()
        && !batch.is_control()
        && fetched.aborted.iter().flatten().any(|aborted| {
            aborted.producer_id == producer && (aborted.first_offset..=aborted.last_offset).contains(&first)
        });
    BatchRange { first, last, is_visible: !is_aborted }
}

/// The batches that contain at least one acquired record.
fn with_any(mut batches: Vec<RecordBatch>, acquired: &[Acquired]) -> Vec<RecordBatch> {
    batches.retain(|batch| count_acquired(acquired, batch.base_offset(), batch.last_offset()) > 0);
    batches
}

#[cfg(test)]
mod tests {
    use raftsman_records::{BatchBuilder, Compression};
    use raftsman_types::LeaderEpoch;

    use super::*;

    /// Simulates reading a long log in which each batch has ten records of 1,000 bytes. Returns the number of records
    /// that were kept, and the number of reads.
    fn read(offsets: i64, max_bytes: usize, at_least_one: bool) -> (usize, usize) {
        let batch_at = |offset| {
            let mut builder = BatchBuilder::new(Compression::None);
            for _ in 0..10 {
                builder.append(0, None, Some(&[0; 1000]), &[]);
            }
            builder.build(offset, LeaderEpoch(0))
        };
        let (mut reading, mut reads) = (Reading::new(0, offsets, max_bytes, at_least_one), 0);
        while let Some((step, at_least_one)) = reading.step() {
            let count = (step / batch_at(0).len()).max(usize::from(at_least_one)) as i64;
            let chunks = (0..count).map(|index| batch_at(reading.next + 10 * index)).collect();
            let fetched = Fetched { chunks, next_offset: reading.next + 10 * count, ..Fetched::default() };
            reading.add(&fetched, 1_000_000).unwrap();
            reads += 1;
        }
        (10 * reading.batches.len(), reads)
    }

    #[test]
    fn little_more_is_read_than_can_be_acquired() {
        assert_eq!(read(1, 50 << 20, true), (10, 1));
        assert_eq!(read(500, 50 << 20, true), (510, 3));
    }

    #[test]
    fn only_the_first_batch_of_a_response_may_exceed_its_bytes() {
        assert_eq!(read(500, 35_000, false).0, 30);
        assert_eq!(read(500, 100, true).0, 10);
        assert_eq!(read(500, 100, false).0, 0);
    }
}
