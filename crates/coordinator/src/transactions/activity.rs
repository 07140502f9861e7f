use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, MonotonicTime};

use super::{EventContext, Partition, Record, Request, Status, Timer, Transactions};
use crate::runtime::{Deadlines, Origin, RequestId, TransactionalProducer};

/// How long a request is held while the previous transaction's markers are written. After that it fails with
/// CONCURRENT_TRANSACTIONS, and the client retries.
const WAIT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long an AddPartitionsToTxn request from a broker waits for a transaction to end. The timeout is short because
/// one such request can cover many transactions, and the slowest transaction delays the whole response.
const BROKERS_TIMEOUT: Duration = Duration::from_millis(100);
/// The first version of AddPartitionsToTxn that brokers send.
const OF_BROKERS_FROM: i16 = 4;

/// How long the coordinator remembers that a producer tried to commit before it had written any records.
const EARLY_COMMIT: Duration = Duration::from_secs(10);
/// The minimum delay between handling an event for a transactional id and firing that id's timer. One step of the state
/// machine may handle each id only once, and the delay moves the timer to a later step.
const TICK: Duration = Duration::from_millis(1);

/// The work in progress for one transactional id: waiting requests, the transaction timeout and marker writes. It is
/// not persisted, because a new coordinator resumes the work from the stored transaction.
///
/// Some fields are set before the corresponding record is appended, so they are wrong if the log rejects the record.
/// When `Timer::Wake` fires, the coordinator therefore checks them against the stored transaction.
#[derive(Debug, Default)]
pub(super) struct Activity {
    /// The requests that cannot be handled yet, in arrival order.
    pub held: Vec<HeldRequest>,
    /// Whether a request for a new producer id is in flight.
    pub awaits_producer_id: bool,
    /// The time at which the open transaction times out and is aborted.
    pub times_out_at: Option<MonotonicTime>,
    /// The markers of the transaction that is ending.
    pub markers: Option<MarkerProgress>,
    /// Set if a producer tried to commit a transaction that has no records yet. Holds the producer and the time of its
    /// first attempt. See `reject_early_commit`.
    early_commit: Option<(TransactionalProducer, MonotonicTime)>,
    /// When the timer of this transactional id fires.
    wakes_at: Option<MonotonicTime>,
    /// When the coordinator last handled an event for this transactional id. The id's timer fires no sooner than one
    /// `TICK` after this time.
    looked_at: MonotonicTime,
}

/// A request that waits for transaction markers or for a new producer id.
#[derive(Debug)]
pub(super) struct HeldRequest {
    pub origin: Origin,
    pub request: Request,
    pub came_at: MonotonicTime,
    /// Whether the request waits for a new producer id. This wait has no timeout, because the allocation always returns
    /// a result.
    pub awaits_producer_id: bool,
}

impl HeldRequest {
    /// When the request times out and the client is told to retry. `None` while it waits for a producer id.
    fn until(&self) -> Option<MonotonicTime> {
        let is_of_broker = matches!(self.request, Request::AddPartitions(_)) && self.origin.version >= OF_BROKERS_FROM;
        let max_wait = if is_of_broker { BROKERS_TIMEOUT } else { WAIT_TIMEOUT };
        (!self.awaits_producer_id).then(|| self.came_at + max_wait)
    }
}

/// The progress of writing a transaction's markers.
#[derive(Debug)]
pub(super) struct MarkerProgress {
    /// The partitions that still lack a marker. `None` until a marker request has returned a result.
    pub left: Option<Vec<Partition>>,
    /// When to resend the missing markers. `None` while a marker request is known to be in flight.
    pub again_at: Option<MonotonicTime>,
    /// The backoff before the next retry.
    pub pause: Duration,
    /// Whether the PrepareCommit or PrepareAbort record has yet to be accepted by the log. The first WriteTxnMarkers
    /// request is not sent before that.
    pub awaits_record: bool,
}

impl MarkerProgress {
    /// Creates the progress for a transaction for which it is unknown which markers were written, for example after the
    /// coordinator has loaded it. All markers are then resent at `now`.
    pub fn lost(now: MonotonicTime) -> MarkerProgress {
        MarkerProgress { left: None, again_at: Some(now), pause: Duration::ZERO, awaits_record: false }
    }

    fn is_complete(&self) -> bool {
        self.left.as_ref().is_some_and(Vec::is_empty)
    }
}

impl Activity {
    /// Returns the time of this transactional id's next timeout or retry, if any.
    fn next_time(&self) -> Option<MonotonicTime> {
        let held = self.held.iter().filter_map(HeldRequest::until).min();
        let again_at = self.markers.as_ref().and_then(|markers| markers.again_at);
        let early_commit = self.early_commit.map(|(_, first)| first + EARLY_COMMIT);
        let next = [held, self.times_out_at, again_at, early_commit].into_iter().flatten().min();
        next.map(|next| next.max(self.looked_at + TICK))
    }

    fn is_over(&self) -> bool {
        self.held.is_empty() && !self.awaits_producer_id && self.markers.is_none() && self.wakes_at.is_none()
    }

    /// Returns the error for a commit of a transaction that has no records. For `WAIT_TIMEOUT` after the producer's
    /// first attempt, the error is retriable, because the records may still arrive.
    pub fn reject_early_commit(&mut self, sender: TransactionalProducer, now: MonotonicTime) -> ErrorCode {
        let first = match self.early_commit {
            Some((known, first)) if known == sender => first,
            _ => now,
        };
        self.early_commit = Some((sender, first));
        if now < first + WAIT_TIMEOUT { ErrorCode::ConcurrentTransactions } else { ErrorCode::InvalidTxnState }
    }

    /// Removes and returns the held requests that have timed out.
    pub fn take_late(&mut self, now: MonotonicTime) -> Vec<HeldRequest> {
        self.held.extract_if(.., |held| held.until().is_some_and(|until| until <= now)).collect()
    }
}

impl Transactions {
    /// The in-memory state of a transactional id, created if there is none.
    pub(super) fn activity(&mut self, id: &Str) -> &mut Activity {
        self.activities.entry(id.clone()).or_default()
    }

    /// Reschedules the transactional id's timer at the end of a step.
    pub(super) fn finish_step(&mut self, ctx: &mut EventContext<'_>, id: &Str) {
        if let Some(activity) = self.activities.get_mut(id) {
            activity.looked_at = ctx.now.monotonic;
            self.set_timer(id, ctx.deadlines);
        }
    }

    fn set_timer(&mut self, id: &Str, deadlines: &mut Deadlines<Timer>) {
        let Some(activity) = self.activities.get_mut(id) else { return };
        let next = activity.next_time();
        if activity.wakes_at != next {
            if let Some(wakes_at) = activity.wakes_at {
                deadlines.cancel(wakes_at, id, Timer::Wake);
            }
            if let Some(next) = next {
                deadlines.set(next, id, Timer::Wake);
            }
            activity.wakes_at = next;
        }
        if activity.is_over() {
            self.activities.remove(id);
        }
    }

    /// Called once the log has accepted `record`. Cancels the retries that were scheduled in case the append failed.
    pub(super) fn on_record_written(&mut self, record: &Record, deadlines: &mut Deadlines<Timer>) {
        let Some(activity) = self.activities.get_mut(&record.id) else { return };
        match record.value.as_ref().map(|transaction| transaction.status) {
            Some(Status::Ending(_)) => {
                activity.times_out_at = None;
                if let Some(markers) = &mut activity.markers
                    && std::mem::take(&mut markers.awaits_record)
                {
                    markers.again_at = None;
                }
            }
            _ if activity.markers.as_ref().is_some_and(MarkerProgress::is_complete) => activity.markers = None,
            _ => return,
        }
        self.set_timer(&record.id, deadlines);
    }

    /// Records that the transactional id's timer has fired, and clears `early_commit` if it has expired.
    pub(super) fn on_timer_fired(&mut self, id: &Str, now: MonotonicTime) -> &mut Activity {
        let activity = self.activity(id);
        activity.wakes_at = None;
        activity.early_commit.take_if(|(_, first)| *first + EARLY_COMMIT <= now);
        activity
    }

    /// Cleans up after the log has rejected the records that an event produced for `id`. The event's calls to other
    /// brokers were then never sent. Requests in `held` may be waiting for those calls, so they are removed and
    /// returned. Unsent WriteTxnMarkers requests need no cleanup, because `Timer::Wake` resends them.
    pub(super) fn forget_calls(&mut self, ctx: &mut EventContext<'_>, id: &Str) -> Vec<RequestId> {
        let activity = self.activity(id);
        activity.awaits_producer_id = false;
        let held = std::mem::take(&mut activity.held);
        self.finish_step(ctx, id);
        held.into_iter().map(|held| held.origin.request).collect()
    }

    /// Discards the in-memory state of all transactional ids, and returns the requests that were waiting.
    pub(super) fn forget_all(&mut self) -> Vec<RequestId> {
        self.activities.drain().flat_map(|(_, activity)| activity.held).map(|held| held.origin.request).collect()
    }
}
