use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::ErrorCode;

use super::activity::MarkerProgress;
use super::{EventContext, Record, Status, Timer, Transaction, Transactions};
use crate::Incident;

/// The minimum time after loading before an open transaction times out, so that its client can find the new
/// coordinator.
const GRACE: Duration = Duration::from_secs(10);
/// The backoff before retrying an abort whose record the log rejected.
const RETRY: Duration = Duration::from_secs(1);
/// The approximate maximum number of transactional ids that one expiry pass deletes. Later passes delete the rest.
const RECORDS_PER_PASS: usize = 1_000;

impl Transactions {
    /// Creates the state machine for a loaded partition, and sets the timers of its unfinished transactions.
    pub(super) fn load(ctx: &mut EventContext<'_>) -> Transactions {
        let mut loaded = Transactions::default();
        for (id, stored) in ctx.state {
            match stored.status {
                Status::Ongoing => {
                    loaded.activity(id).times_out_at = Some(ctx.now.monotonic + time_left(stored, ctx));
                }
                Status::Ending(_) => {
                    loaded.activity(id).markers = Some(MarkerProgress::lost(ctx.now.monotonic));
                }
                Status::Empty | Status::Ended(_) => continue,
            }
            loaded.finish_step(ctx, id);
        }
        loaded.schedule_expiry(ctx, None);
        loaded
    }

    /// Handles the due timeouts and retries of one transactional id.
    pub(super) fn wake(&mut self, ctx: &mut EventContext<'_>, id: &Str) {
        ctx.depend_on([id.clone()]);
        let now = ctx.now.monotonic;
        let mut current = ctx.state.get(id).cloned();
        let status = current.as_ref().map(|stored| stored.status);
        let activity = self.on_timer_fired(id, now);
        for held in activity.take_late(now) {
            ctx.reply(held.origin.request, held.request.rejection(ErrorCode::ConcurrentTransactions));
        }
        // The timeout and the marker progress are set before the corresponding record is written, so they are left over
        // if the log rejects that record. Clear them if they do not match the stored status.
        if status != Some(Status::Ongoing) {
            activity.times_out_at = None;
        }
        if !matches!(status, Some(Status::Ending(_))) {
            activity.markers = None;
        }
        let has_timed_out = activity.times_out_at.is_some_and(|at| at <= now);
        let markers = activity.markers.as_ref().filter(|markers| markers.again_at.is_some_and(|at| at <= now));
        let left = markers.map(|markers| markers.left.clone());
        match (status, current.clone(), left) {
            (Some(Status::Ongoing), Some(open), _) if has_timed_out => {
                ctx.report(Incident::TransactionTimedOut {
                    id: id.clone(),
                    producer: open.producer.id,
                    timeout_ms: open.timeout_ms,
                    partitions: open.partitions.len(),
                });
                self.activity(id).times_out_at = Some(now + RETRY);
                // Abort the timed-out transaction and bump the epoch. The old producer id and epoch are stored as
                // `previous`, so that the client, which still uses them, can abort and start a new transaction.
                self.write(ctx, id, &mut current, open.fenced(Some(open.producer), ctx.now.wall));
                self.resume(ctx, id, &mut current);
            }
            (Some(Status::Ending(end)), _, Some(Some(left))) if left.is_empty() => {
                self.end(ctx, id, &mut current, end);
            }
            (Some(Status::Ending(end)), Some(ending), Some(left)) => self.retry_markers(ctx, id, &ending, end, left),
            _ => {}
        }
        self.finish_step(ctx, id);
    }

    /// Deletes transactional ids that have been unused for `transactional.id.expiration.ms`.
    pub(super) fn expire(&mut self, ctx: &mut EventContext<'_>, first: &Str) {
        if ctx.now.is_expiry_suspended {
            return self.schedule_expiry(ctx, None);
        }
        let now = ctx.now.wall.0;
        let retention = self.expiry.retention_ms(ctx.config.id_expiration_ms);
        let is_expired = |stored: &Transaction| {
            !stored.status.is_open()
                && now.saturating_sub(stored.updated_ms) >= retention
                && !stored.deferred.iter().any(|markers| markers.is_needed(&self.image))
        };
        let expired = ctx
            .state
            .range(first.clone()..)
            .filter(|(id, stored)| is_expired(stored) && !self.activities.contains_key(*id));
        let tombstone = |id: &Str| Record { id: id.clone(), value: None, omits_tags: false };
        let records: Vec<Record> = expired.take(RECORDS_PER_PASS).map(|(id, _)| tombstone(id)).collect();
        if !records.is_empty() {
            ctx.report(Incident::TransactionalIdsExpired { ids: records.len() });
        }
        let unfinished = records.last().filter(|_| records.len() == RECORDS_PER_PASS).map(|last| last.id.clone());
        ctx.write(records);
        self.schedule_expiry(ctx, unfinished);
    }

    fn schedule_expiry(&mut self, ctx: &mut EventContext<'_>, unfinished: Option<Str>) {
        let interval = ctx.config.id_expiration_check_interval;
        self.expiry.schedule(ctx.deadlines, Timer::Expiry, ctx.now.monotonic, interval, unfinished);
    }
}

/// Returns the time until a loaded transaction times out, but at least `GRACE`. The remaining time is capped at the
/// transaction timeout, because `started_ms` comes from the previous coordinator's clock, which may have been ahead.
fn time_left(stored: &Transaction, ctx: &EventContext<'_>) -> Duration {
    let timeout = i64::from(stored.timeout_ms.max(0));
    let left = stored.started_ms.saturating_add(timeout).saturating_sub(ctx.now.wall.0).clamp(0, timeout);
    Duration::from_millis(left.unsigned_abs()).max(GRACE)
}
