use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raftsman_env::task::yield_now;
use raftsman_env::time::{Instant, timeout_at};
use raftsman_log::Transfer;
use raftsman_net::Reservation;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest};
use raftsman_replica_manager::{FetchError, FetchRead, Fetched, Isolation};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, TopicIdPartition};

use super::empty_batches::{append_records, fetch_records, remove_empty};
use super::nearest::nearest;
use super::resolver::{ResolvedPartition, Resolver};
use crate::api::Context;
use crate::api::data::delays::DueReader;
use crate::api::data::down_conversion;
use crate::api::fetch_memory::await_memory;
use crate::api::fetch_sessions::{PartitionNumber, Session};
use crate::reserved_read::{lacks_first_batch, read_reserved, within_reservation};

/// The first Fetch version with a size limit for the whole response. The first batch may exceed the limit (KIP-74).
const RESPONSE_LIMIT_FROM: i16 = 3;
/// The first Fetch version whose clients understand the error KAFKA_STORAGE_ERROR (KIP-112).
const STORAGE_ERROR_FROM: i16 = 6;
/// The first Fetch version whose clients can read from followers (KIP-392).
const FOLLOWERS_FROM: i16 = 11;
/// After reading this many bytes, a fetch yields to the other connections of its network thread.
const YIELD_AFTER_BYTES: usize = 512 << 10;
/// A fetch that waits for `fetch.min.bytes` holds memory for the records that it has already read. At this interval, it
/// checks whether the response budget is exhausted or the client has left, and if so responds early to free that memory.
const MEMORY_CHECK: Duration = Duration::from_millis(500);
/// For each part that a response has already pinned, the response leaves this many bytes of the budget for pinned pages
/// to other responses. Pinned pages stay charged to a consumer until its next request, so a consumer that pauses must
/// not hold the whole budget.
const HEADROOM_PER_PINNED_PART: usize = 1 << 20;

/// The parameters that apply to all partitions of a request.
#[derive(Clone, Copy)]
pub(super) struct FetchParameters<'a> {
    pub version: i16,
    /// The client's rack, if it has one.
    rack: &'a str,
    pub isolation: Isolation,
    pub max_bytes: usize,
    bytes_min: usize,
    /// When `fetch.max.wait.ms` expires, and the response is sent even without records.
    deadline: Instant,
    /// Whether this is an incremental fetch (KIP-227), whose response may omit partitions.
    is_incremental: bool,
    ignores_delay: bool,
    /// Whether the records reach the socket as they are stored, without encryption or down-conversion.
    allows_zero_copy: bool,
}

impl<'a> FetchParameters<'a> {
    /// Extracts the parameters from a Fetch request. `space` is the number of bytes that the client may still fetch
    /// without exceeding its quota.
    pub fn new(
        ctx: &Context,
        request: &FetchRequest,
        rack: &'a str,
        version: i16,
        space: usize,
    ) -> FetchParameters<'a> {
        let max_bytes = (request.max_bytes.max(0) as usize).min(ctx.state.config.fetch_max_bytes).min(space);
        let is_plaintext = ctx.state.config.listener(&ctx.peer.listener).is_some_and(|it| it.security.tls.is_none());
        FetchParameters {
            version,
            rack,
            isolation: if request.isolation_level == 1 { Isolation::ReadCommitted } else { Isolation::ReadUncommitted },
            max_bytes,
            bytes_min: (request.min_bytes.max(0) as usize).min(max_bytes),
            deadline: Instant::now() + Duration::from_millis(request.max_wait_ms.max(0) as u64),
            is_incremental: request.session_epoch > 0,
            ignores_delay: request.ignores_delay,
            allows_zero_copy: is_plaintext && down_conversion::format_of(version).is_none(),
        }
    }
}

/// The result of reading one partition.
pub(super) struct PartitionRead {
    /// The resolved partition, or `None` if it does not exist or the client is not authorized to read it.
    pub at: Option<TopicIdPartition>,
    pub result: Result<Fetched, ErrorCode>,
    /// The preferred read replica (KIP-392).
    pub nearest: Option<BrokerId>,
    /// Whether the next batch exceeds the client's size limits, so that this fetch need not read the partition again.
    is_full: bool,
}

pub(super) type PartitionReads = HashMap<PartitionNumber, PartitionRead, raftsman_env::random::FastHashState>;

/// The result of one pass, in which the fetch reads each partition that may have new data.
#[derive(Default)]
struct Pass {
    /// The bytes of all records in the response, including those of earlier passes.
    bytes: usize,
    /// Whether to respond immediately, because a partition has an error, a diverging epoch or a preferred read replica.
    is_urgent: bool,
    has_remote_records: bool,
    /// Whether records are still being loaded from object storage, or are held back by `delivery.delay.ms`.
    is_pending: bool,
    /// Whether records were left out because the broker's memory budget for responses (`ResponseBudget`) was exhausted.
    lacks_memory: bool,
}

/// The limits of one read of a partition, for which memory is reserved.
struct ReadPlan {
    resolved: ResolvedPartition,
    read: FetchRead,
    transfer: Transfer,
    /// False if the read only checks the partition's state and offsets.
    wants_records: bool,
    /// Whether the memory budget, rather than the client, has limited the read.
    lacks_memory: bool,
}

/// The result of a read, and whether its records fit into the memory budget.
type ReadOutcome = Result<(Fetched, bool), FetchError>;

/// Reads the partitions that may have new data, until there is enough for a response or the deadline passes.
pub(super) async fn read(
    ctx: &Context,
    session: &mut Session,
    params: FetchParameters<'_>,
    memory: &mut Reservation,
) -> PartitionReads {
    // An incremental fetch may stop long before it has read all due partitions.
    let capacity = if params.is_incremental { 0 } else { session.partitions.due_count() };
    let mut reader = Reader {
        ctx,
        params,
        delays: DueReader::new(),
        memory,
        responses: PartitionReads::with_capacity_and_hasher(capacity, Default::default()),
        pass: Pass::default(),
        pinned_parts: 0,
    };
    loop {
        session.make_changed_due();
        reader.read_due(session).await;
        let pass = &reader.pass;
        reader.memory.keep(pass.bytes);
        if pass.lacks_memory && pass.bytes == 0 && !pass.is_urgent && await_memory(reader.memory, params.deadline).await
        {
            continue;
        }
        let is_enough = pass.is_urgent || pass.bytes >= params.bytes_min || session.partitions.len() == 0;
        let blocks_memory = || ctx.state.responses.is_exhausted() || ctx.connection.is_closed.load(Ordering::Relaxed);
        let holds_up_others = ctx.connection.lookups.exist() || (pass.bytes > 0 && blocks_memory());
        // As in Kafka, a completed read from object storage does not wait for `fetch.min.bytes`.
        let is_complete = pass.lacks_memory || (pass.has_remote_records && !pass.is_pending);
        let now = Instant::now();
        if is_enough || holds_up_others || is_complete || now >= params.deadline {
            return reader.responses;
        }
        if !session.watches {
            // Watching partitions has a cost, so a one-off fetch starts watching only if it has to wait. The fetch then
            // reads again, because records that were committed before the watch started cause no wakeup.
            session.watches = true;
            continue;
        }
        // If this wait reaches the deadline, the loop reads once more and then responds.
        let until = if pass.bytes > 0 { params.deadline.min(now + MEMORY_CHECK) } else { params.deadline };
        let woken = timeout_at(reader.delays.take_wakeup(ctx, until), session.waiter.woken());
        ctx.connection.lookups.interrupt(woken).await;
    }
}

/// Collects the records for one fetch response. A waiting fetch makes a pass over its partitions after each wakeup, and
/// adds the new records to those already read.
struct Reader<'a> {
    ctx: &'a Context,
    params: FetchParameters<'a>,
    delays: DueReader,
    memory: &'a mut Reservation,
    responses: PartitionReads,
    pass: Pass,
    pinned_parts: usize,
}

impl Reader<'_> {
    /// Reads each partition that is due (may have new data) once, within the size limits. A partition that was read to
    /// its end is skipped until `session.waiter` reports a change. An incremental fetch stops when its response is
    /// full.
    async fn read_due(&mut self, session: &mut Session) {
        let Reader { ctx, params, .. } = *self;
        self.pass = Pass { bytes: self.pass.bytes, ..Pass::default() };
        // Only the first pass may stop when the response is full. A later pass has to recheck every partition that is
        // already in `responses`.
        let may_stop = params.is_incremental && self.responses.is_empty();
        let mut resolver = Resolver::new(ctx, params.ignores_delay);
        let mut unfinished = Vec::new();
        let mut is_full = false;
        let mut bytes_at_last_pause = self.pass.bytes;
        while !is_full && let Some(number) = session.partitions.next_due() {
            if self.pass.bytes >= bytes_at_last_pause + YIELD_AFTER_BYTES {
                bytes_at_last_pause = self.pass.bytes;
                yield_now().await;
            }
            let Some(wanted) = session.partitions.get(number) else { continue };
            let partition = &wanted.partition;
            let resolved = resolver.resolve(&wanted.topic, partition.partition);
            if let Ok(resolved) = resolved
                && session.watches
            {
                session.waiter.watch(&ctx.state.replicas, resolved.at, number);
            }
            let earlier = self.responses.remove(&number);
            let response = self.read_partition(resolved, partition, earlier).await;
            let pass = &mut self.pass;
            let is_finished = response.result.as_ref().is_ok_and(|it| is_at_end(partition, it, params.isolation));
            if !(session.watches && is_finished && response.nearest.is_none()) {
                unfinished.push(number);
            }
            match &response.result {
                Ok(fetched) => {
                    let bytes = fetched.bytes();
                    let is_last = params.max_bytes.saturating_sub(pass.bytes) <= limit_of(partition);
                    pass.bytes += bytes;
                    pass.has_remote_records |= fetched.is_remote && bytes > 0;
                    pass.is_pending |= fetched.is_pending;
                    pass.is_urgent |= fetched.diverging.is_some() || response.nearest.is_some();
                    let is_enough = response.is_full && is_last && pass.bytes >= params.bytes_min;
                    is_full = may_stop && pass.bytes > 0 && (is_enough || pass.lacks_memory);
                }
                Err(_) => pass.is_urgent = true,
            }
            self.responses.insert(number, response);
        }
        session.partitions.put_back(&unfinished);
    }

    /// Reads a partition, and returns the records in `earlier` (from previous passes) followed by the new records. The
    /// caller adds their combined size to `pass.bytes`.
    async fn read_partition(
        &mut self,
        resolved: Result<ResolvedPartition, ErrorCode>,
        partition: &FetchPartition,
        earlier: Option<PartitionRead>,
    ) -> PartitionRead {
        let Reader { ctx, params, .. } = *self;
        #[cfg(test)]
        super::PARTITIONS_READ.set(super::PARTITIONS_READ.get() + 1);
        let at = resolved.ok().map(|resolved| resolved.at);
        let nearest = resolved.ok().and_then(|resolved| nearest(ctx, resolved, partition.fetch_offset, params.rack));
        let is_continued = nearest.is_none() && earlier.as_ref().is_some_and(|earlier| earlier.at == at);
        let was_full = is_continued && earlier.as_ref().is_some_and(|earlier| earlier.is_full);
        let earlier = earlier.and_then(|earlier| earlier.result.ok()).filter(|it| !it.is_empty());
        self.pass.bytes -= earlier.as_ref().map_or(0, Fetched::bytes);
        let mut earlier = earlier.filter(|_| is_continued);
        let mut response = PartitionRead { at, result: Ok(Fetched::default()), nearest, is_full: was_full };
        let wants_records = nearest.is_none() && !was_full;
        let mut plan =
            match resolved.and_then(|resolved| self.plan(resolved, partition, earlier.as_ref(), wants_records)) {
                Ok(plan) => plan,
                Err(error) => return PartitionRead { result: Err(error), ..response },
            };
        plan.read.allows_follower |= nearest.is_some();
        let outcome = match self.read_cached(&plan) {
            Some(outcome) => outcome,
            None => {
                let fetch = |read| fetch_records(ctx, &self.delays, plan.resolved, read, plan.transfer);
                Box::pin(read_reserved(self.memory, plan.read, fetch)).await
            }
        };
        response.result = self.record_outcome(&plan, outcome, &mut response.is_full);
        if response.result.as_ref().is_ok_and(|more| more.log_start_offset > partition.fetch_offset)
            && earlier.take().is_some()
        {
            // The records that this fetch has already read (`earlier`) were deleted from the log while the fetch
            // waited.
            response.result = Err(ErrorCode::OffsetOutOfRange);
        }
        if !plan.resolved.is_in_sync && matches!(response.result, Err(ErrorCode::OffsetOutOfRange)) {
            // The log of a replica that has fallen behind must not make the consumer reset its offset.
            response.result = Err(ErrorCode::NotLeaderOrFollower);
        }
        if let (Some(earlier), Ok(more)) = (earlier, &mut response.result) {
            prepend(earlier, more);
        }
        response
    }

    /// Plans the read of the records that follow `earlier`, within the client's size limits and the memory budget for
    /// responses.
    fn plan(
        &mut self,
        resolved: ResolvedPartition,
        partition: &FetchPartition,
        earlier: Option<&Fetched>,
        wants_records: bool,
    ) -> Result<ReadPlan, ErrorCode> {
        let Reader { ctx, params, .. } = *self;
        down_conversion::check(ctx, resolved.at, params.version)?;
        let kept = earlier.map_or(0, Fetched::bytes);
        let space = params.max_bytes.saturating_sub(self.pass.bytes + kept);
        let wanted = if wants_records { space.min(limit_of(partition).saturating_sub(kept)) } else { 0 };
        // The response's first batch is sent even if it exceeds the size limits, or the consumer would be stuck
        // (KIP-74). Before version 3, this applies to the first batch of each partition, because those consumers do not
        // rotate the order of their partitions.
        let is_first = self.pass.bytes == 0 || (params.version < RESPONSE_LIMIT_FROM && space > 0);
        let needs_one = wants_records && kept == 0 && is_first;
        let allowed = if self.pass.lacks_memory { 0 } else { self.memory.reserve(wanted.max(needs_one.into())) };
        // Only the first read of a partition may use zero-copy. The response sends zero-copy (`pinned`) batches before
        // all copied batches, so zero-copy batches from a later read would be sent out of order.
        let transfer = if earlier.is_none() && self.may_pin() { Transfer::ZeroCopy } else { Transfer::Copy };
        let read = FetchRead {
            fetch_offset: earlier.map_or(partition.fetch_offset, |earlier| earlier.next_offset),
            current_leader_epoch: epoch(partition.current_leader_epoch),
            last_fetched_epoch: epoch(partition.last_fetched_epoch).filter(|_| earlier.is_none()),
            max_bytes: allowed.min(wanted),
            at_least_one: needs_one && allowed > 0,
            isolation: params.isolation,
            allows_follower: params.version >= FOLLOWERS_FROM && resolved.is_in_sync,
        };
        let lacks_memory = allowed < wanted || (needs_one && allowed == 0);
        Ok(ReadPlan { resolved, read, transfer, wants_records, lacks_memory })
    }

    /// Performs a read that needs only one access to memory, as almost all do. Returns `None` if the read needs the
    /// disk or a larger reservation, or has to skip delayed or empty batches.
    fn read_cached(&mut self, plan: &ReadPlan) -> Option<ReadOutcome> {
        if plan.resolved.delay_ms.is_some() {
            return None;
        }
        let replicas = &self.ctx.state.replicas;
        let mut fetched = match replicas.fetch_cached(plan.resolved.at, within_reservation(plan.read), plan.transfer)? {
            Ok(fetched) => fetched,
            Err(error) => return Some(Err(error)),
        };
        let has_only_empty_batches = remove_empty(&mut fetched.chunks).is_some() && fetched.is_empty();
        if has_only_empty_batches || lacks_first_batch(&plan.read, &fetched) {
            return None;
        }
        let fits = self.memory.fill(fetched.bytes());
        Some(Ok((fetched, fits)))
    }

    /// Drops the records that do not fit into the memory budget, and notes which limit has ended the read.
    fn record_outcome(
        &mut self,
        plan: &ReadPlan,
        outcome: ReadOutcome,
        is_full: &mut bool,
    ) -> Result<Fetched, ErrorCode> {
        let (params, read) = (self.params, &plan.read);
        let (mut fetched, fits) = outcome.map_err(|error| error_for_version(params.version, error.error_code()))?;
        #[cfg(test)]
        crate::share::BYTES_READ.set(crate::share::BYTES_READ.get() + fetched.bytes());
        if !fits {
            fetched.pinned.clear();
            fetched.chunks = Default::default();
            fetched.next_offset = read.fetch_offset;
            fetched.aborted.iter_mut().for_each(Vec::clear);
        }
        let has_more = fetched.diverging.is_none()
            && !fetched.is_pending
            && fetched.next_offset < fetched.end_for(params.isolation);
        // An `at_least_one` read ignores the size limit for its first batch. If it still returns nothing, the cause is
        // a gap in the log, not a limit.
        let is_limited = has_more && !(fits && read.at_least_one && fetched.is_empty());
        let lacks_memory = !fits || plan.lacks_memory;
        self.pass.lacks_memory |= is_limited && lacks_memory;
        *is_full |= is_limited && plan.wants_records && !lacks_memory;
        self.pinned_parts += fetched.pinned.len();
        Ok(fetched)
    }

    /// Whether the next read may use zero-copy, which pins pages. Zero-copy is not used while response memory is
    /// scarce, because disconnecting a client on the same machine would not unpin that client's pages.
    fn may_pin(&self) -> bool {
        let state = &self.ctx.state;
        let headroom = self.pinned_parts * HEADROOM_PER_PINNED_PART;
        self.params.allows_zero_copy
            && !state.responses.is_scarce()
            && state.services.zero_copy.pinned_bytes() + headroom < state.config.memory.pinned_pages
    }
}

/// Returns the client's `max.partition.fetch.bytes` for this partition.
fn limit_of(partition: &FetchPartition) -> usize {
    partition.partition_max_bytes.max(0) as usize
}

/// Inserts the records of `earlier` before those of `more`, which is the next read of the same partition.
fn prepend(mut earlier: Fetched, more: &mut Fetched) {
    append_records(&mut earlier, std::mem::take(&mut more.chunks));
    more.pinned = earlier.pinned;
    more.chunks = earlier.chunks;
    if let (Some(mut known), Some(aborted)) = (earlier.aborted, &mut more.aborted) {
        // Remove duplicates: an aborted transaction that spans both reads is reported by each of them.
        aborted.retain(|it| it.first_offset >= earlier.next_offset || !known.contains(it));
        known.append(aborted);
        *aborted = known;
    }
    more.is_remote |= earlier.is_remote;
    more.is_pending = false;
}

/// Whether the fetch offset has reached the end of the records visible at this isolation level. False if the client's
/// log has diverged.
fn is_at_end(partition: &FetchPartition, fetched: &Fetched, isolation: Isolation) -> bool {
    fetched.diverging.is_none() && partition.fetch_offset >= fetched.end_for(isolation)
}

/// Replaces errors that this version does not know with NOT_LEADER_OR_FOLLOWER, so that the client refreshes its
/// metadata.
fn error_for_version(version: i16, code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::KafkaStorageError | ErrorCode::OffsetNotAvailable if version < STORAGE_ERROR_FROM => {
            ErrorCode::NotLeaderOrFollower
        }
        code => code,
    }
}

/// Converts a leader epoch from a request to an `Option`. The protocol uses -1 for "not given".
fn epoch(value: i32) -> Option<LeaderEpoch> {
    (value >= 0).then_some(LeaderEpoch(value))
}
